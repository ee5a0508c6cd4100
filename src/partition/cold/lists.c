/* SPDX-License-Identifier: Apache-2.0 */
/* The list beyond the log: its copy in the store, for a restore, and its pages here, so that a cold
 * read need not ask the store for them. A page's file is only ever a copy of the store's. */
#include "partition/cold/keeper_private.h"

#include <stdlib.h>

#define REPEATS_PER_DELAY 24 /* an hour */

/* --- the copy --- */

struct copying {
    struct eski_task task;
    struct esk_cold_path path;
    uint64_t serial;
    struct esk_buffer bytes;
    struct eski_copied state;
};

static enum esk_err send_copy(struct eski_task *task) {
    struct copying *copying = (struct copying *)task;
    return esk_tier_put_copy(task->place.tier, copying->path, copying->serial,
                             esk_buffer_slice(&copying->bytes), &task->error);
}

static void conclude_copy(struct eski_task *task, struct esk_partition *partition) {
    struct copying *copying = (struct copying *)task;
    if (task->err == ESK_OK && partition != NULL) {
        task->keeper->copied = copying->state;
    }
    esk_buffer_fini(&copying->bytes);
    free(copying);
}

/* At once behind uploads, now and then for the log start, and once more when all is quiet: an
 * earlier leader's may have landed on it. */
void eski_chore_copy(struct eski_keeper *keeper, struct esk_partition *partition) {
    const struct esk_tier_options *options = &keeper->tier->options;
    const struct esk_ledger *ledger = eski_ledger_of(partition);
    const struct eski_copied *last = &keeper->copied;
    struct eski_copied now = {partition->log_start, ledger->end_offset, ledger->items.count,
                              esk_loop_now_ns(partition->shard->loop), false};
    uint64_t age_ms = (now.time_ns - last->time_ns) / ESK_TIER_NS_PER_MS;
    if (last->time_ns > 0 && now.end_offset == last->end_offset &&
        now.item_count == last->item_count) {
        now.is_repeated = now.start_offset == last->start_offset;
        if (age_ms < options->interval_ms ||
            (now.is_repeated &&
             (last->is_repeated || age_ms < options->delete_delay_ms / REPEATS_PER_DELAY))) {
            return;
        }
    }
    struct copying *copying = esk_alloc(sizeof(*copying));
    *copying = (struct copying){
        .task = {.work = send_copy, .conclude = conclude_copy},
        .path = esk_cold_list_path(keeper->orders.cluster, &keeper->orders.owner),
        .serial = partition->applied_index,
        .state = now,
    };
    esk_partition_cold_list(partition, true, &copying->bytes);
    eski_keeper_work(keeper, &copying->task, NULL);
}

/* --- pages --- */

struct paging {
    struct eski_task task;
    struct esk_cold_item head;
    struct esk_cold_items objects;
    struct esk_buffer fetched; /* from the store, for its file */
};

static void begin_paging(struct eski_keeper *keeper, const struct esk_cold_item *head,
                         enum esk_err (*work)(struct eski_task *task),
                         void (*conclude)(struct eski_task *task,
                                          struct esk_partition *partition)) {
    struct paging *paging = esk_alloc(sizeof(*paging));
    *paging = (struct paging){.task = {.work = work, .conclude = conclude}, .head = *head};
    eski_keeper_work(keeper, &paging->task, NULL);
}

static void end_paging(struct eski_task *task, struct esk_partition *partition) {
    struct paging *paging = (struct paging *)task;
    (void)partition;
    esk_cold_items_fini(&paging->objects);
    esk_buffer_fini(&paging->fetched);
    free(paging);
}

static enum esk_err load_page(struct eski_task *task) {
    struct paging *paging = (struct paging *)task;
    return esk_cold_get_page(&task->place, &paging->head, &paging->objects, &paging->fetched,
                             &task->error);
}

static void keep_open(struct eski_task *task, struct esk_partition *partition) {
    struct paging *paging = (struct paging *)task;
    struct esk_ledger *ledger = partition != NULL ? eski_ledger_of(partition) : NULL;
    if (task->err == ESK_OK && ledger != NULL && ledger->items.count > 0) { /* else forgotten */
        esk_cold_items_fini(&ledger->open_page);
        ledger->open_page = paging->objects;
        paging->objects = (struct esk_cold_items){0};
        task->keeper->figures_version = 0;
    }
    end_paging(task, partition);
}

void eski_chore_open_page(struct eski_keeper *keeper, struct esk_partition *partition) {
    const struct esk_cold_item *first =
        esk_ledger_item_at(eski_ledger_of(partition), partition->log_start);
    if (first != NULL && first->name.is_page && esk_partition_leads(partition)) {
        begin_paging(keeper, first, load_page, keep_open);
    }
}

static enum esk_err load_unless_here(struct eski_task *task) {
    char *path = esk_cold_page_file(&task->place, ((struct paging *)task)->head.name.id);
    struct esk_file *file = NULL;
    enum esk_err err =
        esk_file_open(task->place.storage->platform, path, ESK_FILE_READ, &file, NULL);
    esk_file_close(file);
    free(path);
    return err == ESK_OK ? ESK_OK : load_page(task);
}

static enum esk_err write_page_file(struct eski_task *task) {
    struct paging *paging = (struct paging *)task;
    const struct esk_slice bytes = esk_buffer_slice(&paging->fetched);
    char *path = esk_cold_page_file(&task->place, paging->head.name.id);
    struct esk_replacement replacement = {.path = path, .slices = &bytes, .count = 1};
    enum esk_err err = esk_file_replace(task->place.storage->platform, &replacement, &task->error);
    paging->fetched.size = 0;
    free(path);
    return err;
}

static enum esk_err remove_page_file(struct eski_task *task) {
    char *path = esk_cold_page_file(&task->place, ((struct paging *)task)->head.name.id);
    (void)esk_path_remove(task->place.storage->platform, path, NULL);
    free(path);
    return ESK_OK;
}

/* The shard's writer makes the file, since it also removes the folder. */
static void conclude_mirror(struct eski_task *task, struct esk_partition *partition) {
    struct paging *paging = (struct paging *)task;
    if (task->err == ESK_OK && partition != NULL && paging->fetched.size > 0) {
        task->work = write_page_file;
        eski_keeper_work(task->keeper, task, partition->shard->writer);
        return;
    }
    if (task->err == ESK_OK && partition != NULL) {
        esk_cold_items_append(&task->keeper->mirrored, &paging->head, 1);
    }
    end_paging(task, partition);
}

void eski_chore_mirror(struct eski_keeper *keeper, struct esk_partition *partition) {
    const struct esk_cold_items *items = &eski_ledger_of(partition)->items;
    struct esk_cold_items *mirrored = &keeper->mirrored;
    size_t first = esk_cold_items_find(items, partition->log_start);
    size_t next = first + mirrored->count;
    if (mirrored->count > 0 &&
        (first == items->count || items->at[first].name.id != mirrored->at[0].name.id)) {
        begin_paging(keeper, &mirrored->at[0], remove_page_file, end_paging);
        esk_cold_items_remove(mirrored, 0, 1);
    } else if (next < items->count && items->at[next].name.is_page &&
               partition->checkpoint.snapshot_index > 0) { /* so it has a folder */
        begin_paging(keeper, &items->at[next], load_unless_here, conclude_mirror);
    }
}
