/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of --declare-copy. They block, and run in the starting thread, which holds the lock of
 * the data directory. ESK_ERR_AGAIN means that a step waits for the other nodes or the operator. */
#pragma once

#include "broker/cluster/copies/audit_message.h"
#include "broker/cluster/copies/copy_port.h"
#include "broker/cluster/copies/inventory.h"
#include "broker/lifecycle/layout.h"
#include "observe/progress.h"
#include "platform/file.h"
#include "transport/join_request.h"

/* Here the collector keeps those of its own replicas that have records which the donors lack. */
#define ESKI_HELD_FOLDER "collected.own"

/* A node with data that has answered at an address of --join. */
struct eski_copy_peer {
    char address[ESK_ADDRESS_BYTES_MAX + 1]; /* The address that it advertises. */
    struct eski_copy_response state;
};

struct eski_declaring {
    struct esk_platform *platform;
    const char *folder;
    char *groups_folder, *held_folder;
    struct eski_copy_port port;
    bool is_port_open;
    struct eski_declarations declarations;
    struct eski_layout layout;
    struct eski_inventory inventory; /* It is empty in a move. */
    struct esk_buffer encoded_inventory;
    bool has_damaged_journal;
    bool is_audit_wanted;
    struct esk_buffer encoded_audits; /* A donor's. It is empty until its audit has ended. */
    struct esk_arena arena;
    struct eski_copy_peer peers[ESK_NODES_MAX - 1];
    size_t peer_count;
};

/* Durably records the declaration, and this stage of it (declare.c). */
enum esk_err eski_declaring_record(struct eski_declaring *declaring, enum eski_restore_stage stage,
                                   struct esk_error *error);

/* --- A node's own data directory (donor.c) --- */

/* Fills in the inventory, and describes it in port.own. Changes no file. */
enum esk_err eski_donor_take_inventory(struct eski_declaring *declaring, struct esk_error *error);
/* Audits all replicas, if the collector has asked for that and it is not done yet. */
enum esk_err eski_donor_audit_if_wanted(struct eski_declaring *declaring, struct esk_error *error);
/* Implements `serve` of struct eski_copy_port. */
enum esk_err eski_donor_serve(struct eski_copy_port *port, const struct eski_copy_request *request,
                              struct esk_buffer *payload, struct esk_error *error);
/* Deletes the replicas and the identity, so that the node joins like an empty one. */
enum esk_err eski_donor_empty(const struct eski_declaring *declaring, struct esk_error *error);
/* Removes a folder of the data directory with its contents, if it exists. */
enum esk_err eski_declaring_remove_folder(const struct eski_declaring *declaring, const char *name,
                                          struct esk_error *error);

/* --- The records on a node's own volume (volume.c) --- */

struct eski_audit_scope {
    const char *folder; /* Has esker.meta and the journals. */
    /* Returns the folder that has the Raft group's folder, or nullptr to leave the group out. */
    const char *(*groups_folder_of)(void *context, uint64_t group_id);
    void *context;
};

/* Audits the replicas into the arena, and answers the other nodes meanwhile. */
enum esk_err eski_volume_audit(struct eski_declaring *declaring,
                               const struct eski_audit_scope *scope, struct eski_audits *audits,
                               struct esk_error *error);
/* Returns the size of the segment files that such an audit reads at most. */
uint64_t eski_inventory_segment_bytes(const struct eski_inventory *inventory,
                                      const struct eski_audit_scope *scope);
/* Works like esk_run_read, with this node's journals. */
enum esk_err eski_volume_read(const struct eski_declaring *declaring,
                              const struct esk_storage *storage, uint64_t group_id,
                              const struct esk_run *part, struct esk_buffer *out,
                              struct esk_error *error);
/* These two durably replace and remove the file `uncollected`. */
enum esk_err eski_uncollected_store(const struct eski_declaring *declaring, struct esk_slice bytes,
                                    struct esk_error *error);
enum esk_err eski_uncollected_remove(const struct eski_declaring *declaring,
                                     struct esk_error *error);
/* Durably puts the records that this file lists into lost/, and logs them. Takes all records if the
 * file is damaged, or is missing despite `needs_list`. May be repeated after a crash. */
enum esk_err eski_volume_set_aside(struct eski_declaring *declaring, const char *groups_folder,
                                   bool needs_list, struct esk_error *error);

/* Fetches the replicas that are better than this node's, and releases the donors (collector.c). */
enum esk_err eski_collector_run(struct eski_declaring *declaring, struct esk_error *error);
