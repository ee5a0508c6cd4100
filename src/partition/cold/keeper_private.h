/* SPDX-License-Identifier: Apache-2.0 */
/* A keeper does one partition's chores, one at a time and by turns. What is due follows from the
 * ledger, so a new leader goes on where the last one was, and a keeper may be lost at any time. It
 * never holds its partition while the store works: that may be removed, or lose its lead. */
#ifndef ESK_PARTITION_COLD_KEEPER_PRIVATE_H
#define ESK_PARTITION_COLD_KEEPER_PRIVATE_H

#include "partition/log/cold.h"

#define ESKI_CHORES 8

struct eski_keeper;

/* A part of a chore; the first member of the chore's own struct. */
struct eski_task {
    struct eski_keeper *keeper;
    struct esk_cold_place place;
    enum esk_err (*work)(struct eski_task *task); /* in a worker */
    /* Then in the loop. partition NULL: it is gone, or in another term. May free the task. */
    void (*conclude)(struct eski_task *task, struct esk_partition *partition);
    enum esk_err err;
    struct esk_error error;
    struct esk_mail mail;
};

struct eski_keeper {
    struct esk_upkeep *upkeep;
    struct esk_tier *tier;
    uint64_t group_id;
    struct esk_upkeep_orders orders;
    char *topic_name;
    /* keeper.c */
    uint64_t round;       /* in which it was last tended */
    struct esk_link link; /* among all, by that */
    struct esk_link line; /* among those that wait for their turn */
    uint64_t term;
    unsigned chore; /* the last one begun */
    unsigned out;   /* its tasks and entries */
    bool has_failed;
    unsigned failures[ESKI_CHORES]; /* in a row */
    uint64_t retry_ns[ESKI_CHORES];
    struct esk_cold_figures figures; /* as of this sum of what they follow from: */
    uint64_t figures_version;
    /* uploads.c: what BEGIN named and is not DONE, in order */
    struct eski_shipment *shipments[ESK_LEDGER_BEGUN_MAX];
    size_t shipment_count;
    /* lists.c */
    struct eski_copied {
        uint64_t start_offset, end_offset, item_count;
        uint64_t time_ns; /* 0: not in this term */
        bool is_repeated;
    } copied;
    struct esk_cold_items mirrored; /* heads of the pages that have a file here */
    /* deletions.c */
    uint64_t claim_asked_ns; /* 0: it waits for none */
    uint64_t deletes_until_ns;
};

/* --- keeper.c. A chore lasts until all that it began with these two has ended. --- */

/* worker NULL: one of the uploaders. */
void eski_keeper_work(struct eski_keeper *keeper, struct eski_task *task,
                      struct esk_executor *worker);
/* `then`, unless NULL, is called when the entry was applied. */
void eski_keeper_submit(struct eski_keeper *keeper, struct esk_partition *partition,
                        struct esk_ledger_entry entry, void (*then)(struct eski_keeper *keeper));

/* --- the chores: each begins its work if that is due --- */

typedef void eski_chore(struct eski_keeper *keeper, struct esk_partition *partition);

eski_chore eski_chore_upload;                                                      /* uploads.c */
eski_chore eski_chore_copy, eski_chore_open_page, eski_chore_mirror;               /* lists.c */
eski_chore eski_chore_adopt, eski_chore_mark, eski_chore_delete, eski_chore_sweep; /* deletions.c */

/* Frees the first `count`. */
void eski_shipments_drop(struct eski_keeper *keeper, size_t count);

#endif
