/* SPDX-License-Identifier: Apache-2.0 */
/* Reads below the local start, by referencing blocks of the shard's tier cache. A read that waits
 * for a block restarts its step when it is woken, so only a log start applied in the meantime can
 * make it skip offsets. */
#include "partition/log/read/segment_read_private.h"
#include "partition/log/tier.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "model/node_label.h"
#include "partition/log/name.h"

#include <inttypes.h>

static enum esk_err look_up(struct esk_partition *partition, struct esk_tier_cache_lookup *lookup,
                            struct esk_error *error) {
    const struct esk_log_shard *shard = partition->shard;
    lookup->manifest = eski_manifest_of(partition);
    lookup->end_offset = partition->segments[0]->base_offset;
    lookup->holes = &partition->producers.holes;
    lookup->log_start = partition->log_start;
    if (esk_manifest_item_at(lookup->manifest, lookup->offset) == nullptr) {
        lookup->offset = lookup->end_offset; /* Only a restore's gap precedes the local files. */
        return ESK_OK;
    }
    if (shard->reads.tier == nullptr) {
        esk_error_set(
            error, ESK_ERR_COLD_STORAGE,
            "offset %" PRIu64 " is in tiered storage, and %s runs without --tier", lookup->offset,
            esk_node_label(shard->options.node, eski_node_name(shard, shard->options.node)).text);
        return ESK_ERR_COLD_STORAGE;
    }
    ESK_ASSERT(lookup->end_offset <= eski_files_start(partition));
    lookup->location = (struct esk_remote_location){.tier = shard->reads.tier,
                                                    .owner = lookup->manifest->owner,
                                                    .storage = shard->options.storage,
                                                    .group_id = partition->group_id};
    return esk_tier_cache_find(shard->reads.tier_cache, lookup, error);
}

bool esk_partition_watch_remote(struct esk_partition *partition, uint64_t offset,
                                struct esk_watch *watch) {
    struct esk_tier_cache_lookup lookup = {.offset = offset};
    if (!eski_is_serving(partition) || !eski_is_remote(partition, offset) ||
        look_up(partition, &lookup, nullptr) != ESK_ERR_AGAIN) {
        return false;
    }
    esk_list_append(&lookup.waiters->watches, &watch->link);
    return true;
}

static void end_wait(struct esk_read *read) {
    read->waiting = false;
    esk_list_remove(&read->link);
    esk_timer_stop(read->partition->shard->loop, &read->timer);
}

void eski_remote_wake(struct esk_tier_cache_waiters *waiters) {
    struct esk_link *link;
    while ((link = esk_list_first(&waiters->reads)) != nullptr) {
        struct esk_read *read = ESK_CONTAINER(link, struct esk_read, link);
        end_wait(read);
        eski_read_later(&read->partition->shard->reads.queue, read);
    }
    while ((link = esk_list_first(&waiters->watches)) != nullptr) {
        struct esk_watch *watch = ESK_CONTAINER(link, struct esk_watch, link);
        esk_list_remove(link);
        watch->changed(watch);
    }
}

static void on_timeout(struct esk_timer *timer) {
    struct esk_read *read = ESK_CONTAINER(timer, struct esk_read, timer);
    end_wait(read);
    if (read->next_offset < read->partition->log_start) {
        eski_read_later(&read->partition->shard->reads.queue, read);
        return;
    }
    eski_read_finish(read, esk_fail(&read->error, ESK_ERR_COLD_STORAGE,
                                    "tiered storage has not delivered offset %" PRIu64 " in time",
                                    read->next_offset));
}

/* Waits for a download from the object store. A read that already has records waits only a tenth of
 * the object store's timeout. */
static void await_cache_entry(struct esk_read *read, struct esk_tier_cache_waiters *waiters) {
    const struct esk_log_shard *shard = read->partition->shard;
    uint64_t deadline_ns = shard->reads.tier->options.timeout_ms * ESK_NS_PER_MS;
    eski_read_release_idle(read);
    read->waiting = true;
    read->timer.run = on_timeout;
    esk_list_append(&waiters->reads, &read->link);
    esk_timer_start(shard->loop, &read->timer,
                    esk_loop_now_ns(shard->loop) + deadline_ns / (read->part_count > 0 ? 10 : 1));
}

bool eski_read_remote(struct esk_read *read) {
    struct esk_tier_cache_lookup lookup = {.offset = read->next_offset, .since_ms = read->since_ms};
    enum esk_err err = look_up(read->partition, &lookup, &read->error);
    read->next_offset = lookup.offset;
    read->is_backlog = true;
    /* Other readers must not wait for this read's memory while it waits for a download. */
    bool may_hold_parts = !read->as_stored && esk_reservation_transient_bytes(&read->memory) == 0;
    if (err == ESK_ERR_AGAIN && (may_hold_parts || read->part_count == 0)) {
        await_cache_entry(read, lookup.waiters);
    } else if (err != ESK_OK) {
        /* Return the batches found so far, because other partitions wait for this read. */
        eski_read_finish(read, err);
    } else if (lookup.block != nullptr) {
        ESK_REACHED(TIER_READ);
        esk_counter_add(&read->partition->shard->metrics.reads[ESK_READ_PATH_TIER], 1);
        eski_read_add_block(read, lookup.block);
    }
    return err == ESK_OK;
}
