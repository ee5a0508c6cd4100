/* SPDX-License-Identifier: Apache-2.0 */
/* Deleting from the store: only names that the ledger dropped or gave up, never what a listing
 * shows, and only behind a new claim. */
#include "partition/cold/keeper_private.h"

#include "base/mutation.h"

#include <stdlib.h>

#define MARKS_PER_DELAY (ESK_LEDGER_MARKS_MAX / 2)
#define DELETIONS_MAX 128 /* in one chore: uploads wait meanwhile */

struct deleting {
    struct eski_task task;
    struct esk_cold_items items; /* the first of the list: objects, or one page */
    uint64_t due_offset;
    struct esk_ledger_entry entry; /* that says what was deleted */
};

void eski_chore_adopt(struct eski_keeper *keeper, struct esk_partition *partition) {
    if (eski_ledger_of(partition)->is_borrowed && keeper->orders.is_adopted) {
        eski_keeper_submit(keeper, partition, (struct esk_ledger_entry){.verb = ESK_LEDGER_ADOPTED},
                           NULL);
    }
}

void eski_chore_mark(struct eski_keeper *keeper, struct esk_partition *partition) {
    const struct esk_ledger *ledger = eski_ledger_of(partition);
    struct esk_ledger_mark last = {ledger->gone_offset, INT64_MIN};
    last = ledger->mark_count > 0 ? ledger->marks[ledger->mark_count - 1] : last;
    uint64_t start = keeper->copied.start_offset;
    if (start > last.offset && ledger->items.count > 0 && !ledger->is_borrowed &&
        last.time_ms < esk_tier_horizon_ms(keeper->tier, keeper->tier->options.delete_delay_ms /
                                                             MARKS_PER_DELAY)) {
        const struct esk_ledger_entry copied = {
            .verb = ESK_LEDGER_COPIED, .offset = start, .time_ms = esk_tier_stamp_ms(keeper->tier)};
        eski_keeper_submit(keeper, partition, copied, NULL);
    }
}

static bool has_waited(const struct eski_keeper *keeper, int64_t since_ms) {
    return since_ms <= esk_tier_horizon_ms(keeper->tier, keeper->tier->options.delete_delay_ms);
}

/* Asks for a new claim; true once there is one, and for an interval after that. */
static bool obtain_claim(struct eski_keeper *keeper) {
    struct esk_tier *tier = keeper->tier;
    uint64_t now_ns = esk_monotonic_ns(tier->platform);
    if (keeper->claim_asked_ns == 0 && now_ns >= keeper->deletes_until_ns) {
        keeper->claim_asked_ns = now_ns;
    }
    if (atomic_load(&tier->claimed_ns) < keeper->claim_asked_ns) {
        atomic_store(&tier->wants_claim, true);
        return false;
    }
    if (keeper->claim_asked_ns > 0) {
        keeper->deletes_until_ns =
            keeper->claim_asked_ns + tier->options.interval_ms * ESK_TIER_NS_PER_MS;
        keeper->claim_asked_ns = 0;
    }
    return true;
}

static enum esk_err delete_named(struct eski_task *task, const struct esk_cold_name *name) {
    struct esk_tier *tier = task->place.tier;
    if (!esk_tier_is_writable(tier)) {
        return esk_fail(&task->error, ESK_ERR_UNAVAILABLE, "the claim to the store is lost");
    }
    enum esk_err err =
        esk_tier_delete(tier, esk_cold_path(&task->place.owner, name).text, &task->error);
    esk_tier_count(&tier->metrics.deletions, err == ESK_OK);
    return err;
}

static void conclude_deleting(struct eski_task *task, struct esk_partition *partition) {
    struct deleting *deleting = (struct deleting *)task;
    if (partition != NULL &&
        (task->err == ESK_OK || deleting->entry.offset > eski_ledger_of(partition)->gone_offset)) {
        deleting->entry.time_ms = esk_tier_stamp_ms(task->place.tier);
        eski_keeper_submit(task->keeper, partition, deleting->entry, NULL);
    }
    esk_cold_items_fini(&deleting->items);
    free(deleting);
}

/* --- what the log start has passed --- */

static enum esk_err delete_dropped(struct eski_task *task) {
    struct deleting *deleting = (struct deleting *)task;
    struct esk_cold_items *items = &deleting->items;
    uint64_t *gone_offset = &deleting->entry.offset;
    enum esk_err err = ESK_OK;
    if (items->at[0].name.is_page) {
        const struct esk_cold_item head = items->at[0];
        esk_cold_items_fini(items);
        err = esk_cold_get_page(&task->place, &head, items, NULL, &task->error);
        if (err == ESK_ERR_NOT_FOUND && head.end_offset <= deleting->due_offset) {
            *gone_offset = head.end_offset; /* by the cluster that this one was restored from */
            return ESK_OK;
        }
    }
    size_t first = esk_cold_items_find(items, *gone_offset);
    for (size_t i = first; i < items->count && i < first + DELETIONS_MAX && err == ESK_OK; i++) {
        if (items->at[i].end_offset > deleting->due_offset) {
            *gone_offset = deleting->due_offset;
            break;
        }
        ESK_REACHED(COLD_DELETED);
        err = delete_named(task, &items->at[i].name);
        *gone_offset = err == ESK_OK ? items->at[i].end_offset : *gone_offset;
    }
    return err;
}

void eski_chore_delete(struct eski_keeper *keeper, struct esk_partition *partition) {
    const struct esk_ledger *ledger = eski_ledger_of(partition);
    uint64_t due_offset = ESK_MUTATED(COLD_DELETED_AT_ONCE) ? partition->log_start : 0;
    for (size_t i = 0; i < ledger->mark_count && has_waited(keeper, ledger->marks[i].time_ms);
         i++) {
        due_offset = ledger->marks[i].offset;
    }
    if (due_offset <= ledger->gone_offset || ledger->items.count == 0 || !obtain_claim(keeper)) {
        return;
    }
    ESK_ASSERT(due_offset <= partition->log_start);
    struct deleting *deleting = esk_alloc(sizeof(*deleting));
    *deleting = (struct deleting){
        .task = {.work = delete_dropped, .conclude = conclude_deleting},
        .due_offset = due_offset,
        .entry = {.verb = ESK_LEDGER_GONE, .offset = ledger->gone_offset},
    };
    esk_cold_items_append(&deleting->items, ledger->items.at,
                          ledger->items.count < DELETIONS_MAX ? ledger->items.count
                                                              : DELETIONS_MAX);
    eski_keeper_work(keeper, &deleting->task, NULL);
}

/* --- names that were given up --- */

static enum esk_err delete_strays(struct eski_task *task) {
    const struct esk_ledger_entry *swept = &((struct deleting *)task)->entry;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < swept->name_count && err == ESK_OK; i++) {
        err = delete_named(task, &swept->names[i]);
    }
    return err;
}

void eski_chore_sweep(struct eski_keeper *keeper, struct esk_partition *partition) {
    const struct esk_ledger *ledger = eski_ledger_of(partition);
    if (ledger->stray_count == 0 || ledger->is_borrowed) {
        return;
    }
    struct esk_ledger_entry swept = {.verb = ESK_LEDGER_SWEPT};
    int64_t horizon_ms = esk_tier_horizon_ms(keeper->tier, keeper->tier->options.delete_delay_ms);
    for (size_t i = 0; i < ledger->stray_count && swept.name_count < ESK_LEDGER_BEGUN_MAX; i++) {
        if (ledger->strays[i].deleted_ms <= horizon_ms) {
            swept.names[swept.name_count++] = ledger->strays[i].name;
        }
    }
    if (swept.name_count > 0 && obtain_claim(keeper)) {
        struct deleting *deleting = esk_alloc(sizeof(*deleting));
        *deleting = (struct deleting){
            .task = {.work = delete_strays, .conclude = conclude_deleting}, .entry = swept};
        eski_keeper_work(keeper, &deleting->task, NULL);
    }
}
