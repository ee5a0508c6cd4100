/* SPDX-License-Identifier: Apache-2.0 */
/* The state and the steps of the collector of a restore; collector.c has their order. They block.
 */
#pragma once

#include "base/map.h"
#include "broker/cluster/copies/restore_plan.h"
#include "broker/lifecycle/copies/declare_private.h"
#include "broker/lifecycle/merge_private.h"

#define ESKI_OWN 0              /* The collector comes first, and so wins all ties. */
#define ESKI_COPY ESK_NODES_MAX /* In a plan, the chosen replica as the collector now has it. */
/* Exists once `groups` has only the files of chosen replicas. */
#define ESKI_CLEARED_FOLDER "%s/" ESKI_COLLECTED_PARTS_FOLDER "/cleared/"

/* A volume that takes part in the restore. */
struct eski_source {
    const struct eski_copy_peer *peer; /* nullptr for the collector itself. */
    uint32_t node;
    struct eski_inventory inventory;
    size_t chosen_count;
    struct esk_buffer left; /* The struct eski_record_range that its node must set aside. */
    /* The last READ covered the positions [read_position, read_end), and returned these bytes. */
    uint64_t read_position, read_end;
    struct esk_slice read_bytes;
};

/* A Raft group. The arrays are indexed like the sources, and have nullptr for what is absent. */
struct eski_choice {
    uint64_t group_id;
    const struct eski_volume_replica *replicas[ESK_NODES_MAX];
    const struct esk_replica_audit *audits[ESKI_PLAN_REPLICAS_MAX];
    size_t best;   /* The source with the best replica by term and index. */
    size_t chosen; /* The source whose replica the restore takes. */
    bool is_salvaged_needed;
    bool holds_own;  /* The collector's replica is not chosen, but is kept until the end. */
    bool is_patched; /* The copy has changed since its audit. */
};

/* Returns whether the group's last acknowledged entries may have been only in lost journals. */
static inline bool eski_choice_is_uncertain(const struct eski_choice *choice) {
    return choice->is_salvaged_needed || choice->replicas[choice->chosen]->may_be_salvaged;
}

struct eski_collector {
    struct eski_declaring *declaring;
    struct eski_source sources[ESK_NODES_MAX];
    size_t source_count;
    struct esk_u64_map choices; /* Maps each group id to its struct eski_choice. */
    bool is_resumed;            /* An earlier attempt has stored its choices. */
    bool is_cleared;            /* An earlier attempt has created ESKI_CLEARED_FOLDER. */
    uint64_t fetched_bytes;     /* The size of all files that come from donors. */
    uint64_t extension_bytes;   /* The size of all pieces that extend logs. */
    struct esk_arena arena;
    struct esk_error *error;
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

/* --- collector.c --- */

/* Repeats the request until the donor has served it, so that its restart wastes no transfer. The
 * result is valid until the next call. */
struct esk_slice eski_collector_call(struct eski_collector *collector,
                                     const struct eski_copy_peer *peer,
                                     struct eski_copy_request request);
/* These two take a path in the data directory. The first creates its folders, up to the last slash.
 */
enum esk_err eski_collector_make_folders(const struct eski_collector *collector, char *path);
bool eski_collector_has_folder(const struct eski_collector *collector, const char *path);

/* --- choice.c: these steps change no replica --- */

enum esk_err eski_choices_rank(struct eski_collector *collector);
enum esk_err eski_choices_audit(struct eski_collector *collector);
enum esk_err eski_choices_plan(struct eski_collector *collector);
enum esk_err eski_choices_store(struct eski_collector *collector);
/* Returns whether the restore takes the source's files of this group, which may be
 * ESKI_INVENTORY_ALL_GROUPS. */
bool eski_is_chosen(const struct eski_collector *collector, const struct eski_source *source,
                    uint64_t group_id);
/* Files each audit under its group, at this index. */
void eski_choices_add_audits(struct eski_collector *collector, size_t index,
                             const struct eski_audits *audits);

/* --- fetch.c --- */

enum esk_err eski_own_replicas_clear(struct eski_collector *collector);
enum esk_err eski_parts_fetch(struct eski_collector *collector);
/* Returns the folder of the source's part, which the caller frees. */
char *eski_part_folder(const struct eski_collector *collector, const struct eski_source *source);

/* --- repair.c --- */

enum esk_err eski_copies_verify(struct eski_collector *collector);
enum esk_err eski_copies_patch(struct eski_collector *collector);
/* Stores the pieces that extend the logs, and fills in each source's `left`. */
enum esk_err eski_copies_complete(struct eski_collector *collector);
