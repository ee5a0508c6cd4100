/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a start, which run in the main thread, mostly before the loops run. */
#pragma once

#include "broker/lifecycle/layout.h"
#include "broker/metadata/changes_private.h"
#include "broker/rpc/rpc.h"

/* Posts `run` to every shard, and waits until each has called eski_shard_step_done (start.c).
 * Returns false if the broker has failed. */
bool eski_run_in_shards(struct esk_broker *broker, void (*run)(struct esk_mail *mail));
/* Does the same only in the shards that have a journal. */
bool eski_run_in_owners(struct esk_broker *broker, void (*run)(struct esk_mail *mail));
void eski_shard_step_done(void *shard);

extern const struct eski_effects eski_catalogue_effects; /* Defined in effects.c. */

/* The steps for a cluster node only (node.c). A result of false means that the broker has
 * failed. */
void eski_node_create(struct esk_broker *broker);
bool eski_node_start(struct esk_broker *broker); /* Blocks until the catalogue has caught up. */
bool eski_node_disconnect(struct esk_broker *broker);

/* Determines the broker's cluster and node id, joining a cluster if necessary (node_identity.c).
 * `layout` is nullptr for an empty folder. */
enum esk_err eski_node_identity_load(struct esk_broker *broker, const struct eski_layout *layout,
                                     struct esk_error *error);
/* Turns a standalone broker's folder into the first node of a cluster, if the options have a
 * network. Called after recovery. */
enum esk_err eski_node_identity_found_cluster(struct esk_broker *broker, struct esk_error *error);
enum esk_err eski_node_identity_end_refounding(struct esk_broker *broker, struct esk_error *error);
/* Writes esker.meta with the broker's identity and layout. */
enum esk_err eski_node_identity_store(const struct esk_broker *broker, struct esk_error *error);
/* Makes older releases refuse a standalone broker's data, which uses this release's formats from
 * now on. `loaded` is what esker.meta had at the start. A full disk leaves it to the next start. */
enum esk_err eski_node_identity_raise_level(const struct esk_broker *broker,
                                            const struct eski_layout *loaded,
                                            struct esk_error *error);

/* --- Another cluster that expects a member at this node's address (other_cluster.c) --- */
/* Implements other_cluster_called of struct esk_cluster_events. */
void eski_other_cluster_called(void *shard0, struct esk_uuid cluster, const char *caller);
/* Returns ESK_ERR_CONFLICT if such a call has stopped this folder's node. Sets former_uuid. */
enum esk_err eski_other_cluster_check(struct esk_broker *broker, struct esk_error *error);
/* Records, at the end of a refounding, that calls from the cluster broker->uuid are ignored. */
enum esk_err eski_other_cluster_give_up(const struct esk_broker *broker, struct esk_error *error);

/* --- Handling damage that a start finds (damage.c) --- */
struct esk_salvage;
/* Returns whether this error of eski_layout_load means that esker.meta is missing or damaged. */
bool eski_meta_is_damaged(struct esk_platform *platform, const char *folder, enum esk_err err);
/* Works like eski_layout_load, but restores a damaged esker.meta from esker.node. Also creates a
 * node's struct eski_integrity. */
enum esk_err eski_layout_load_or_restore(struct esk_broker *broker, struct eski_layout *layout,
                                         struct esk_error *error);
/* Rewrites esker.node if it exists. A start that turns the folder into a new cluster (a refounding)
 * removes the file instead. */
enum esk_err eski_node_state_renew(struct esk_broker *broker, struct esk_error *error);
bool eski_damage_is_tolerated(const struct esk_broker *broker, struct esk_salvage *salvage);
/* Appends advice for the operator to the error of a start that found a stored file damaged or
 * missing. Both are ESK_ERR_CORRUPT from then on, because waiting brings no such file back. */
enum esk_err eski_damage_explain(const struct esk_broker *broker, struct esk_error *error);
/* Returns whether esker.node marks the Raft group's local replica as lost, which means that it may
 * lack acknowledged entries and must be rebuilt. */
bool eski_is_marked_lost(const struct esk_broker *broker, uint64_t group_id);
/* Returns false, and marks the catalogue as untrusted, if the recovered catalogue replica is
 * lost. */
bool eski_catalogue_check_trust(struct esk_broker *broker);
/* Loads every replica found in the journals or folders, because a lost catalogue may not list
 * them. */
enum esk_err eski_recover_without_catalogue(struct esk_broker *broker,
                                            const struct esk_raft_group_state *carried,
                                            size_t carried_count, struct esk_error *error);
/* Copies into lost/ each journal from which this start drops entries. */
enum esk_err eski_journals_preserve(struct esk_broker *broker, struct esk_error *error);

/* --- The steps of `esker recover` (recovery_plan.c) --- */
/* Appends to each replica the batches that follow a lost entry in its journal. */
enum esk_err eski_replicas_complete(struct esk_broker *broker, struct esk_error *error);
/* These two add a note to the plan, if there is something to say. */
void eski_plan_lost_entries(const struct esk_broker *broker, const struct esk_partition *partition);
void eski_plan_unknown_group(const struct esk_broker *broker, uint64_t group_id);

/* --- Moving files that cannot be opened to lost/ (unopenable.c) --- */
/* Covers esker.node, node.copy and esker.meta. Call it only if the node's state was loaded. */
enum esk_err eski_unopenable_node_files_set_aside(const struct esk_broker *broker,
                                                  struct esk_error *error);
/* Covers the journals of all shards. Call it only if damage is tolerated. */
enum esk_err eski_unopenable_journal_files_set_aside(const struct esk_broker *broker,
                                                     struct esk_error *error);

/* Creates the broker's shards, still empty (shards.c). */
void eski_shards_create(struct esk_broker *broker, uint32_t journal_count);
void eski_shards_destroy(struct esk_broker *broker);
/* Copies shard 0's catalogue, including the tombstones of deleted topics, to every other shard. The
 * copies share shard 0's round-robin cursors. */
void eski_catalogue_copy(struct esk_broker *broker);

/* Opens the storage, creates the shards, and recovers everything into the layout that the options
 * specify (recovery.c). */
enum esk_err eski_layout_recover(struct esk_broker *broker, struct esk_error *error);

/* Every kind of RPC, by its number (rpc_kinds.c). */
extern const struct esk_rpc_kind *const eski_rpc_kinds[ESK_RPC_NUMBER_LIMIT];

/* --- start_room.c --- */

/* Allocates the first file of each recovered journal, if necessary at the cost of the broker's
 * spare files. Blocks. The text of ESK_ERR_NO_SPACE says how much to free. */
enum esk_err eski_start_room_reserve(const struct esk_broker *broker, struct esk_error *error);
