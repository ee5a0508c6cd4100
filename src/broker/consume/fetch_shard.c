/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a shard fetch in the shard that owns its partitions, examining the items in `due` one at a
 * time. An item that has reached the end of its log watches the partition, and is examined again
 * when the partition changes. An item that fails or has more records than fit ends the wait,
 * because the client can act on it now. A fetch that would end without any record first waits for
 * the batches that write caching has acknowledged before it. */
#include "broker/consume/fetch_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "broker/metadata/replica_set.h"
#include "broker/metadata/stalled_leader.h"
#include "broker/offsets/offsets_view.h"
#include "model/limits.h"
#include "model/offset_range.h"
#include "model/record_batch.h"
#include "partition/prefetch.h"
#include "partition/tier.h"
#include "partition/transactions.h"
#include "partition/write_caching.h"

#define ITEMS_PER_ITERATION 512
/* A shard fetch stops reading once it has discarded this many bytes because they exceeded the
 * fetch's byte limits. */
#define UNFIT_BYTES_MAX (16u << 20)
/* The most bytes of the offsets view in one read, because its batches are built in the loop. */
#define VIEW_BYTES_MAX ESK_MIB
#define EXPECTED_FETCHES 2 /* With only one, the disk would be idle at the end of each fetch. */

static void resume(struct eski_shard_fetch *shard_fetch) {
    if (shard_fetch->is_waiting) {
        shard_fetch->is_waiting = false;
        eski_post(shard_fetch->owner, &shard_fetch->mail, eski_shard_fetch_run);
    }
}

void eski_shard_fetch_recall(struct eski_shard_fetch *shard_fetch) {
    shard_fetch->may_wait = false;
    resume(shard_fetch);
}

static void on_changed(struct esk_watch *watch) {
    struct eski_shard_fetch *shard_fetch =
        ESK_CONTAINER(watch, struct esk_fetch_item, watch)->shard_fetch;
    esk_list_append(&shard_fetch->due, &watch->link);
    resume(shard_fetch);
}

/* Stops further reads if the remaining room is less than this backlogged partition's limit, because
 * the next partition's batches would probably not fit. */
static void close_if_nearly_full(struct eski_shard_fetch *shard_fetch,
                                 const struct esk_fetch_item *item) {
    if (item->offset < eski_fetch_end(item) && shard_fetch->bytes > shard_fetch->bytes_max / 2 &&
        (uint64_t)shard_fetch->bytes + item->bytes_max > shard_fetch->bytes_max) {
        shard_fetch->bytes_max = shard_fetch->bytes;
    }
}

/* Metadata sends the client back to a stalled leader, so an immediate refusal would only make it
 * repeat the fetch without a pause. */
static bool awaits_stall_end(const struct esk_fetch_item *item,
                             const struct esk_partition *partition) {
    const struct esk_broker_shard *owner = item->shard_fetch->owner;
    return item->err == ESK_ERR_NOT_LEADER && partition != nullptr &&
           esk_broker_stalled_leader(owner, item->group_id) == esk_broker_node(owner);
}

/* Finishes examining an item: watches its partition if the fetch may still wait, and otherwise ends
 * the wait. `partition` may be nullptr if the item has an error. */
static void watch_or_end(struct esk_fetch_item *item, struct esk_partition *partition) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    shard_fetch->is_full |= item->err == ESK_OK && item->offset < eski_fetch_end(item) &&
                            item->bytes + eski_fetch_room(item) < item->bytes_max;
    close_if_nearly_full(shard_fetch, item);
    item->watch.changed = on_changed;
    bool is_at_end = item->err == ESK_OK && item->offset >= eski_fetch_end(item);
    bool needs_watch = shard_fetch->may_wait || shard_fetch->fetch->keeps_watches;
    bool may_wait = is_at_end || awaits_stall_end(item, partition);
    if (!may_wait || (needs_watch && !esk_partition_watch(partition, &item->watch))) {
        shard_fetch->may_wait = false;
        shard_fetch->lacks_watch = true;
    }
}

static void on_read(struct esk_read *read, enum esk_err err) {
    struct eski_shard_fetch *shard_fetch = ESK_CONTAINER(read, struct eski_shard_fetch, read);
    struct esk_fetch_item *item = shard_fetch->current;
    struct esk_partition *partition =
        esk_log_shard_find(shard_fetch->owner->owned->log, item->group_id);
    item->start_offset = read->start_offset;
    item->high_watermark = read->high_watermark;
    /* A read silently skips records that retention deleted meanwhile, but a Kafka client must get
     * OFFSET_OUT_OF_RANGE. */
    item->err = partition == nullptr                ? eski_missing_partition(shard_fetch->owner)
                : item->offset < read->start_offset ? ESK_ERR_OUT_OF_RANGE
                                                    : err;
    if ((item->err == ESK_ERR_OUT_OF_RANGE || item->err == ESK_ERR_NOT_LEADER) &&
        eski_fetch_is_at_follower(item, partition)) {
        item->err = eski_fetch_send_to_leader(item, ESK_ERR_NOT_LEADER);
    }
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_IO) {
        ESK_LOG(shard_fetch->owner->broker->options.log, ESK_LOG_ERROR, "read-failed",
                read->error.text, esk_field_u64("offset", item->offset));
    }
    uint32_t bytes_before = shard_fetch->bytes;
    uint32_t taken = 0;
    eski_fetch_note_refusal(item);
    while (taken < read->part_count && eski_fetch_take_records(item, &read->parts[taken])) {
        taken++;
    }
    bool is_in_gap = item->err == ESK_OK && item->bytes == 0 && taken == read->part_count &&
                     read->next_offset > item->offset;
    bool reads_again = is_in_gap && eski_fetch_cross_gap(item, read->next_offset);
    esk_aborted_fini(&shard_fetch->aborted);
    item->stable_offset = partition == nullptr ? 0 : esk_partition_stable_offset(partition);
    shard_fetch->unfit_bytes += shard_fetch->bytes == bytes_before ? read->bytes : 0;
    if (shard_fetch->unfit_bytes > UNFIT_BYTES_MAX) {
        shard_fetch->bytes_max = shard_fetch->bytes;
    }
    esk_read_release(read);
    if (shard_fetch->bytes == bytes_before) { /* No batch of this read was kept. */
        memcpy(read->memory.used, shard_fetch->used_before, sizeof read->memory.used);
    }
    if (reads_again) {
        /* The item keeps its turn, because only the fetch's first batch may be oversized. */
        esk_list_prepend(&shard_fetch->due, &item->watch.link);
    } else {
        watch_or_end(item, partition);
    }
    shard_fetch->is_reading = false;
    if (!shard_fetch->is_read_early) {
        eski_post(shard_fetch->owner, &shard_fetch->mail, eski_shard_fetch_run);
    }
}

static void start_read(struct esk_fetch_item *item, struct esk_partition *partition) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    shard_fetch->current = item;
    shard_fetch->read.offset = item->offset;
    shard_fetch->read.bytes_max =
        esk_partition_fitting_bytes(partition, item->offset, eski_fetch_room(item));
    shard_fetch->read.records_max = UINT32_MAX;
    shard_fetch->read.as_stored = shard_fetch->read.is_for_consumer = true;
    shard_fetch->read.never_waits = shard_fetch->read.lists_origins = true;
    shard_fetch->read.first_need = shard_fetch->bytes == 0 ? ESK_ESSENTIAL : ESK_OPTIONAL;
    shard_fetch->read.done = on_read;
    memcpy(shard_fetch->used_before, shard_fetch->read.memory.used,
           sizeof shard_fetch->used_before);
    shard_fetch->aborted = esk_aborted_view(esk_partition_aborted(partition), item->offset);
    shard_fetch->is_reading = shard_fetch->is_read_early = true;
    esk_partition_read(partition, &shard_fetch->read);
    shard_fetch->is_read_early = false;
}

static void on_read_barrier(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct eski_shard_fetch *shard_fetch =
        ESK_CONTAINER(read_barrier, struct eski_shard_fetch, read_barrier);
    struct esk_fetch_item *item = shard_fetch->current;
    if (err == ESK_OK) {
        item->is_confirmed = true;
        esk_list_prepend(&shard_fetch->due, &item->watch.link);
    } else {
        item->err = ESK_ERR_OFFSET_NOT_AVAILABLE;
        shard_fetch->may_wait = false;
    }
    shard_fetch->is_reading = false;
    eski_post(shard_fetch->owner, &shard_fetch->mail, eski_shard_fetch_run);
}

/* Confirms the log's bounds, and then examines the item again (model/offset_range.h). */
static void start_read_barrier(struct esk_fetch_item *item, struct esk_partition *partition) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    shard_fetch->current = item;
    shard_fetch->is_reading = true;
    shard_fetch->read_barrier.done = on_read_barrier;
    esk_partition_read_barrier(partition, &shard_fetch->read_barrier);
}

static enum esk_err check_offset(const struct esk_fetch_item *item) {
    bool needs_no_barrier =
        item->shard_fetch->owner->transport == nullptr && !item->has_early_batches;
    return esk_offset_check(item->offset, item->start_offset, item->high_watermark,
                            item->is_confirmed || needs_no_barrier);
}

static void note_early_batches(struct esk_fetch_item *item, const struct esk_partition *partition) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    item->has_early_batches = esk_partition_has_early_batches(partition, ESK_EARLY_MARK_NOW) &&
                              !ESK_MUTATED(FETCH_SKIPS_EARLY);
    if (item->has_early_batches && shard_fetch->early_mark == 0) {
        shard_fetch->early_mark = esk_log_shard_early_mark(shard_fetch->owner->owned->log);
    }
}

static void examine_next(struct esk_fetch_item *item) {
    esk_list_remove(&item->watch.link);
    esk_list_prepend(&item->shard_fetch->due, &item->watch.link);
}

static void on_early_batches(struct esk_read_barrier *wait, enum esk_err err) {
    struct eski_shard_fetch *shard_fetch =
        ESK_CONTAINER(wait, struct eski_shard_fetch, read_barrier);
    struct esk_fetch_item *item = shard_fetch->current;
    if (err == ESK_OK) {
        examine_next(item);
    } else {
        esk_list_remove(&item->watch.link);
        item->err = ESK_ERR_NOT_LEADER;
        shard_fetch->lacks_watch = true;
    }
    shard_fetch->is_reading = false;
    eski_post(shard_fetch->owner, &shard_fetch->mail, eski_shard_fetch_run);
}

/* Returns true if a fetch without records has begun to wait for the early batches of an item. */
static bool awaits_early_batches(struct eski_shard_fetch *shard_fetch) {
    if (shard_fetch->early_mark == 0 || atomic_load(&shard_fetch->fetch->found_bytes) > 0) {
        return false;
    }
    for (struct esk_fetch_item *item = shard_fetch->items; item != nullptr; item = item->next) {
        struct esk_partition *partition =
            item->has_early_batches && item->err == ESK_OK && item->offset >= eski_fetch_end(item)
                ? esk_log_shard_find(shard_fetch->owner->owned->log, item->group_id)
                : nullptr;
        /* An item without a watch has not noticed if the batches were applied meanwhile. */
        if (partition != nullptr &&
            (esk_partition_has_early_batches(partition, shard_fetch->early_mark) ||
             (!item->has_awaited && esk_partition_end_offset(partition) > item->high_watermark))) {
            item->has_awaited = shard_fetch->is_reading = true;
            shard_fetch->current = item;
            shard_fetch->read_barrier.done = on_early_batches;
            esk_partition_await_early_batches(partition, &shard_fetch->read_barrier);
            return true;
        }
    }
    return false;
}

static enum esk_err check_position(struct esk_fetch_item *item, struct esk_partition *partition) {
    if (partition != nullptr) {
        item->start_offset = esk_partition_start_offset(partition);
        item->high_watermark = esk_partition_end_offset(partition);
        item->stable_offset = esk_partition_stable_offset(partition);
    }
    if (eski_fetch_is_at_follower(item, partition)) {
        /* No watch reports that a follower has become stale, so each fetch must check again.
         * A fetch with a rack does so anyway, and its quota must know that it has caught up. */
        item->shard_fetch->lacks_watch |= item->shard_fetch->fetch->rack_nodes == nullptr;
        return eski_fetch_check_follower(item, partition);
    }
    enum esk_err err = eski_check_leader(item->shard_fetch->owner, partition, item->leader_epoch);
    if (err != ESK_OK) {
        return err;
    }
    note_early_batches(item, partition);
    return check_offset(item);
}

/* Returns like esk_partition_span. */
static enum esk_err take_span(struct esk_fetch_item *item, struct esk_partition *partition) {
    struct esk_fetch_part part = {0};
    enum esk_err err =
        item->shard_fetch->fetch->takes_spans
            ? esk_partition_span(partition, item->offset, eski_fetch_room(item), &part.span)
            : ESK_ERR_NOT_FOUND;
    return err == ESK_OK && !eski_fetch_take(item, part, esk_partition_aborted(partition))
               ? ESK_ERR_NOT_FOUND
               : err;
}

static bool is_readable(const struct esk_fetch_item *item) {
    return item->offset < eski_fetch_end(item) &&
           (eski_fetch_room(item) > ESK_BATCH_HEADER_BYTES || item->shard_fetch->bytes == 0);
}

static enum esk_err read_offsets_view(struct esk_fetch_item *item,
                                      const struct esk_partition *partition) {
    struct esk_broker_shard *owner = item->shard_fetch->owner;
    enum esk_err err = eski_check_leader(owner, partition, item->leader_epoch);
    if (err != ESK_OK) {
        return err;
    }
    const struct esk_commit_log *log = esk_offsets_view_open(owner, item->group_id);
    if (log == nullptr) {
        return ESK_ERR_NOT_LEADER;
    }
    item->start_offset = log->start_offset;
    item->high_watermark = item->stable_offset = log->end_offset;
    if (is_readable(item)) {
        uint32_t room = ESK_MIN(eski_fetch_room(item), VIEW_BYTES_MAX);
        (void)eski_fetch_take_built(item, esk_commit_log_read(log, item->offset, room));
    }
    return item->offset < item->start_offset ? ESK_OK : check_offset(item);
}

/* Returns false if the item must be examined again in the next iteration of the loop. */
static bool read_item(struct esk_fetch_item *item) {
    struct eski_shard_fetch *shard_fetch = item->shard_fetch;
    if (!item->is_examined) {
        item->is_examined = true;
        item->is_confirmed = item->lacks_memory = item->has_awaited = false;
        item->first_offset = item->offset;
        item->next = shard_fetch->items;
        shard_fetch->items = item;
    }
    struct esk_partition *partition =
        esk_log_shard_find(shard_fetch->owner->owned->log, item->group_id);
    bool is_view = esk_offsets_view_has_group(shard_fetch->owner, item->group_id);
    item->has_early_batches = false;
    item->err = is_view ? read_offsets_view(item, partition) : check_position(item, partition);
    if (item->err == ESK_ERR_AGAIN) {
        start_read_barrier(item, partition);
        return true;
    }
    /* Only the leader has the offsets view. */
    if (item->err == ESK_OK && !is_view && eski_fetch_send_to_follower(item, partition)) {
        shard_fetch->may_wait = false;
        return true;
    }
    enum esk_err span_err =
        item->err == ESK_OK && !is_view && is_readable(item) ? take_span(item, partition) : ESK_OK;
    if (span_err == ESK_OK) {
        watch_or_end(item, partition);
    } else if (span_err == ESK_ERR_NOT_FOUND) {
        item->watch.changed = on_changed;
        if (!esk_partition_watch_remote(partition, item->offset, &item->watch)) {
            start_read(item, partition);
        }
    }
    return span_err != ESK_ERR_AGAIN;
}

static void prefetch_due(const struct eski_shard_fetch *shard_fetch) {
    uint64_t group_ids[ESK_PREFETCH_PARTITIONS_MAX];
    size_t count = 0;
    for (struct esk_link *link = shard_fetch->due.next;
         link != &shard_fetch->due && count < ESK_PREFETCH_PARTITIONS_MAX; link = link->next) {
        group_ids[count++] = ESK_CONTAINER(link, struct esk_fetch_item, watch.link)->group_id;
    }
    if (count > 1) {
        esk_log_shard_prefetch(shard_fetch->owner->owned->log, group_ids, count);
    }
}

/* Releases the memory of a shard fetch that begins to wait. The items keep their counts. */
static void drop_batches(struct eski_shard_fetch *shard_fetch) {
    for (struct esk_fetch_item *item = shard_fetch->items; item != nullptr; item = item->next) {
        uint32_t bytes = item->bytes;
        esk_fetch_item_release(item);
        item->bytes = bytes;
    }
    shard_fetch->has_dropped_batches = true;
    esk_reservation_release(&shard_fetch->read.memory);
}

static void read_dropped_batches(struct eski_shard_fetch *shard_fetch) {
    shard_fetch->has_dropped_batches = shard_fetch->may_wait = false;
    shard_fetch->read.is_repeated = true;
    shard_fetch->bytes = 0;
    for (struct esk_fetch_item *item = shard_fetch->items; item != nullptr; item = item->next) {
        if (item->bytes > 0) {
            esk_fetch_item_release(item);
            item->bytes = 0;
            item->offset = item->first_offset;
            esk_list_remove(&item->watch.link);
            esk_list_prepend(&shard_fetch->due, &item->watch.link);
        }
    }
    memset(shard_fetch->read.memory.used, 0, sizeof shard_fetch->read.memory.used);
    eski_post(shard_fetch->owner, &shard_fetch->mail, eski_shard_fetch_run);
}

/* After a full fetch, lets the disk load the next ones while the client receives this one. Sessions
 * and most clients continue after the last partition that had records. */
static void expect_next_fetches(const struct eski_shard_fetch *shard_fetch) {
    const struct esk_fetch *fetch = shard_fetch->fetch;
    const struct esk_fetch_item *item = shard_fetch->is_full ? shard_fetch->items : nullptr;
    while (item != nullptr && item->bytes == 0) {
        item = item->next;
    }
    int64_t left_bytes = item != nullptr ? (int64_t)shard_fetch->bytes * EXPECTED_FETCHES : 0;
    for (size_t i = 0; i < fetch->count && left_bytes > 0; i++) {
        item = item + 1 < fetch->items + fetch->count ? item + 1 : fetch->items;
        if (item->shard_fetch == shard_fetch && item->err == ESK_OK &&
            item->offset < eski_fetch_end(item)) {
            left_bytes -= esk_partition_expect_read(
                esk_log_shard_find(shard_fetch->owner->owned->log, item->group_id), item->offset,
                item->bytes_max);
        }
    }
}

void eski_shard_fetch_run(struct esk_mail *mail) {
    struct eski_shard_fetch *shard_fetch = ESK_CONTAINER(mail, struct eski_shard_fetch, mail);
    struct esk_fetch *fetch = shard_fetch->fetch;
    struct esk_link *link;
    for (unsigned seen = 0; (link = esk_list_first(&shard_fetch->due)) != nullptr; seen++) {
        if (seen == ITEMS_PER_ITERATION) {
            eski_post(shard_fetch->owner, mail, eski_shard_fetch_run);
            return;
        }
        if (seen % ESK_PREFETCH_PARTITIONS_MAX == 0) {
            prefetch_due(shard_fetch);
        }
        esk_list_remove(link);
        if (!read_item(ESK_CONTAINER(link, struct esk_fetch_item, watch.link))) {
            esk_list_prepend(&shard_fetch->due, link);
            eski_post(shard_fetch->owner, mail, eski_shard_fetch_run);
            return;
        }
        if (shard_fetch->is_reading) {
            return;
        }
    }
    shard_fetch->is_waiting =
        shard_fetch->may_wait && atomic_load(&fetch->found_bytes) < fetch->bytes_min;
    if (shard_fetch->is_waiting) {
        if (esk_reservation_is_held(&shard_fetch->read.memory)) {
            drop_batches(shard_fetch);
        }
    } else if (shard_fetch->has_dropped_batches) {
        read_dropped_batches(shard_fetch);
    } else if (!awaits_early_batches(shard_fetch)) {
        expect_next_fetches(shard_fetch);
        for (struct esk_fetch_item *item = shard_fetch->items; item != nullptr; item = item->next) {
            item->is_examined = false;
            if (!fetch->keeps_watches) {
                esk_list_remove(&item->watch.link);
            } else if (item->has_early_batches) {
                examine_next(item); /* The next fetch must wait for them too. */
            }
        }
        eski_post(fetch->home, mail, shard_fetch->back);
    }
}

void eski_shard_fetch_unwatch(struct esk_mail *mail) {
    struct eski_shard_fetch *shard_fetch = ESK_CONTAINER(mail, struct eski_shard_fetch, mail);
    struct esk_fetch *fetch = shard_fetch->fetch;
    for (struct esk_fetch_item *item = fetch->items; item < fetch->items + fetch->count; item++) {
        if (item->shard_fetch == shard_fetch) {
            esk_list_remove(&item->watch.link);
        }
    }
    eski_post(fetch->home, mail, shard_fetch->back);
}
