/* SPDX-License-Identifier: Apache-2.0 */
/* The state of one run of `esker recover`, and the steps by which it collects replicas from several
 * sources; collector.c has their order. All functions block. */
#pragma once

#include "base/map.h"
#include "broker/cluster/copies/declarations.h"
#include "broker/cluster/copies/inventory.h"
#include "broker/cluster/copies/restore_plan.h"
#include "broker/lifecycle/copies/recover.h"
#include "broker/lifecycle/merge_private.h"
#include "observe/progress.h"

#define ESKI_OWN 0              /* The data directory comes first, and so wins all ties. */
#define ESKI_COPY ESK_NODES_MAX /* In a plan, the chosen replica as the data directory has it. */
/* Exists once `groups` has only the files of chosen replicas. */
#define ESKI_CLEARED_FOLDER "%s/" ESKI_COLLECTED_PARTS_FOLDER "/cleared/"
/* Has the replicas of the data directory that are not chosen, but have records that others lack. */
#define ESKI_HELD_FOLDER "collected.own"

/* A data directory, or one node's part of a backup. */
struct eski_source {
    const char *folder, *groups_folder;
    bool is_part; /* It has only the replicas that have a folder. */
    struct esk_file *lock;
    struct eski_layout layout;
    struct eski_inventory inventory;
    size_t chosen_count;
};

/* The arrays are indexed like the sources, and have nullptr for what is absent. */
struct eski_choice {
    uint64_t group_id;
    const struct eski_volume_replica *replicas[ESK_NODES_MAX];
    const struct esk_replica_audit *audits[ESKI_PLAN_REPLICAS_MAX];
    size_t best;     /* The source with the best replica by term and index. */
    size_t chosen;   /* The source whose replica the recovery takes. */
    bool holds_own;  /* The own replica is not chosen, and goes to ESKI_HELD_FOLDER. */
    bool is_patched; /* The copy has changed since its audit. */
};

struct eski_collector {
    struct esk_broker_options options;
    struct esk_platform *platform; /* The overlay. */
    const char *folder, *groups_folder, *held_folder;
    struct eski_declarations *declarations;
    struct esk_error *error;

    struct eski_source sources[ESK_NODES_MAX];
    size_t source_count;
    /* The parts of the newest backup of a cluster, beside which are its offset partitions. */
    const char *offsets_folder;
    int64_t offsets_ms;
    struct esk_u64_map choices; /* Maps each group id to its struct eski_choice. */
    bool is_resumed;            /* An earlier attempt has stored its choices. */
    bool is_cleared;            /* An earlier attempt has created ESKI_CLEARED_FOLDER. */
    uint64_t fetched_bytes;     /* The size of all files that come from other sources. */
    uint64_t extension_bytes;   /* The size of all pieces that extend logs. */
    struct esk_arena arena;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `choice` is declared here. */
#define ESKI_CHOICES_EACH(choice, collector)                                                       \
    for (size_t eski_position = 0, eski_once = 1; eski_once; eski_once = 0)                        \
        for (struct eski_choice * choice;                                                          \
             (choice = eski_collector_next_choice(collector, &eski_position)) != nullptr;)
/* NOLINTEND(bugprone-macro-parentheses) */

static inline struct eski_choice *eski_collector_next_choice(const struct eski_collector *collector,
                                                             size_t *position) {
    void *value;
    return esk_u64_map_next(&collector->choices, position, nullptr, &value) ? value : nullptr;
}

/* Durably records this stage of the recovery (recover.c). */
enum esk_err eski_collector_record(struct eski_collector *collector, enum eski_restore_stage stage);

/* --- collector.c --- */

/* Leaves the data directory at the stage ESKI_RESTORE_COLLECTED. */
enum esk_err eski_collector_run(struct eski_collector *collector,
                                const struct esk_recover_request *request);
/* Creates the folders of a path in the data directory, up to its last slash. */
enum esk_err eski_collector_make_folders(const struct eski_collector *collector, char *path);
/* Removes a folder of the data directory with its contents, if it exists. */
enum esk_err eski_collector_remove_folder(const struct eski_collector *collector, const char *name);

/* --- lost_meta.c --- */

/* Rebuilds the esker.meta of a single broker's folder if that file is missing or damaged. */
enum esk_err eski_lost_meta_rebuild(const struct eski_collector *collector, const char *folder);

/* --- sources.c --- */

/* Locks a data directory without changing it. Leaves *lock nullptr if it has no file to lock. */
enum esk_err eski_source_lock(struct esk_platform *platform, const char *folder,
                              struct esk_file **lock, struct esk_error *error);
/* Fills in the sources with their inventories, and checks that they are of one cluster. */
enum esk_err eski_sources_open(struct eski_collector *collector,
                               const struct esk_recover_request *request);

struct eski_audit_scope {
    size_t source;
    const char *folder; /* Has that source's journals. */
    /* Returns the folder that has the Raft group's folder, or nullptr to leave the group out. */
    const char *(*groups_folder_of)(void *scope, uint64_t group_id);
    struct eski_collector *collector;
};
/* Audits the replicas, and files each audit under its group's choice at `index`. */
enum esk_err eski_source_audit(struct eski_audit_scope scope, size_t index, const char *step);

/* --- choice.c: these steps change no replica --- */

enum esk_err eski_choices_rank(struct eski_collector *collector);
enum esk_err eski_choices_audit(struct eski_collector *collector);
enum esk_err eski_choices_plan(struct eski_collector *collector);
enum esk_err eski_choices_store(struct eski_collector *collector);
/* Returns whether the recovery takes the source's files of this group, which may be
 * ESKI_INVENTORY_ALL_GROUPS. */
bool eski_is_chosen(const struct eski_collector *collector, size_t source, uint64_t group_id);

/* --- fetch.c --- */

enum esk_err eski_own_replicas_clear(struct eski_collector *collector);
enum esk_err eski_parts_fetch(struct eski_collector *collector);
/* Moves the replicas in ESKI_HELD_FOLDER to lost/. */
enum esk_err eski_held_replicas_set_aside(const struct eski_collector *collector);
/* Copies a source's file into the data directory, where it gets its name once it is durable. */
enum esk_err eski_file_fetch(const struct eski_collector *collector, const char *from, char *to);
/* Returns the path of `name` among the collected parts, which the caller frees. */
[[gnu::format(printf, 2, 3)]]
char *eski_parts_path(const struct eski_collector *collector, const char *name, ...);

/* --- repair.c --- */

enum esk_err eski_copies_verify(struct eski_collector *collector);
enum esk_err eski_copies_patch(struct eski_collector *collector);
/* Stores the pieces that extend the logs, and notes in the plan what does not fit. */
enum esk_err eski_copies_complete(struct eski_collector *collector);
