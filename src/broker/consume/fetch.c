/* SPDX-License-Identifier: Apache-2.0 */
/* The home shard's side of a fetch. Each shard that owns requested partitions gets a shard fetch,
 * which reads and waits in that shard. When the first shard fetch returns or the timer fires, the
 * others are recalled. The overall byte limit is applied at the end. */
#include "broker/consume/fetch_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/fetch_memory.h"
#include "model/limits.h"
#include "storage/segment/loan.h"

#include <stdlib.h>

/* A shard fetch may read at least this many bytes, unless the whole fetch's limit is lower. This is
 * clients' usual limit for one partition. */
#define SHARD_FETCH_BYTES_MIN ESK_MIB
/* The longest that a fetch waits for records while request memory is short, because waiting fetches
 * hold memory. */
#define SCARCE_WAIT_MS_MAX 500

void esk_fetch_item_release(struct esk_fetch_item *item) {
    if (item->parts.data == NULL && item->aborted.data == NULL) {
        return; /* Most partitions of a fetch have no new batches. */
    }
    size_t count;
    const struct esk_fetch_part *parts = esk_fetch_parts(item, &count);
    for (size_t i = 0; i < count; i++) {
        esk_block_release(parts[i].memory.block);
        if (parts[i].span.segment != NULL) {
            esk_segment_return(parts[i].span.segment);
        }
    }
    esk_buffer_fini(&item->parts);
    esk_buffer_fini(&item->aborted);
    item->bytes = 0;
}

/* Drops the items that exceed the byte limits. Each shard fetch may return one oversized batch, but
 * only the first batch of the whole fetch may be oversized. */
static void apply_limits(struct esk_fetch *fetch) {
    uint64_t bytes = 0;
    bool has_more = false;
    for (struct esk_fetch_item *item = fetch->items; item < fetch->items + fetch->count; item++) {
        if (item->err != ESK_OK || (bytes > 0 && (item->bytes > item->bytes_max ||
                                                  bytes + item->bytes > fetch->bytes_max))) {
            has_more |= item->err == ESK_OK && item->bytes > 0;
            esk_fetch_item_release(item);
        }
        bytes += item->bytes;
        has_more |=
            item->err == ESK_OK &&
            item->offset < (fetch->ends_at_stable ? item->stable_offset : item->high_watermark);
    }
    if (fetch->is_shrunk && has_more && bytes > fetch->bytes_max / 2) {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
    }
}

static void count_mail_back(struct esk_fetch *fetch) {
    if (--fetch->mails_out == 0) {
        free(fetch->shard_fetches);
        apply_limits(fetch);
        eski_operation_end(fetch->home);
        fetch->done(fetch);
    }
}

static void on_recall_done(struct esk_mail *mail) {
    count_mail_back(ESK_CONTAINER(mail, struct eski_shard_fetch, recall)->fetch);
}

static void recall_run(struct esk_mail *mail) {
    struct eski_shard_fetch *shard_fetch = ESK_CONTAINER(mail, struct eski_shard_fetch, recall);
    eski_shard_fetch_recall(shard_fetch);
    eski_post(shard_fetch->fetch->home, mail, on_recall_done);
}

void esk_fetch_expedite(struct esk_fetch *fetch) {
    if (fetch->is_ending) {
        return;
    }
    fetch->is_ending = true;
    esk_timer_stop(fetch->home->loop, &fetch->timer);
    for (uint32_t i = 0; i < fetch->home->broker->shard_count; i++) {
        struct eski_shard_fetch *shard_fetch = &fetch->shard_fetches[i];
        if (shard_fetch->is_out) {
            fetch->mails_out++;
            eski_post(shard_fetch->owner, &shard_fetch->recall, recall_run);
        }
    }
}

static void on_shard_fetch_done(struct esk_mail *mail) {
    struct eski_shard_fetch *shard_fetch = ESK_CONTAINER(mail, struct eski_shard_fetch, mail);
    shard_fetch->is_out = false;
    esk_fetch_expedite(shard_fetch->fetch);
    count_mail_back(shard_fetch->fetch);
}

static void on_wait_over(struct esk_timer *timer) {
    esk_fetch_expedite(ESK_CONTAINER(timer, struct esk_fetch, timer));
}

static struct eski_shard_fetch *open_shard_fetch(struct esk_fetch *fetch,
                                                 struct esk_broker_shard *owner) {
    struct eski_shard_fetch *shard_fetch = &fetch->shard_fetches[owner->index];
    if (!shard_fetch->is_out) {
        shard_fetch->is_out = true;
        shard_fetch->fetch = fetch;
        shard_fetch->owner = owner;
        shard_fetch->back = on_shard_fetch_done;
        esk_list_init(&shard_fetch->due);
        fetch->mails_out++;
    }
    return shard_fetch;
}

static void assign_items_to_shards(struct esk_fetch *fetch) {
    for (struct esk_fetch_item *item = fetch->items; item < fetch->items + fetch->count; item++) {
        if (item->err != ESK_OK) {
            fetch->is_ending = true;
            continue;
        }
        item->shard_fetch =
            open_shard_fetch(fetch, eski_owner(fetch->home->broker, item->group_id));
        item->next = item->shard_fetch->items;
        item->shard_fetch->items = item;
        esk_list_append(&item->shard_fetch->due, &item->watch.link);
    }
}

static uint32_t at_most(uint64_t bytes, uint32_t most) {
    return bytes < most ? (uint32_t)bytes : most;
}

void esk_broker_fetch(struct esk_broker_shard *shard, struct esk_fetch *fetch) {
    const struct esk_broker *broker = shard->broker;
    fetch->home = shard;
    fetch->shard_fetches = esk_alloc_zeroed(broker->shard_count, sizeof *fetch->shard_fetches);
    fetch->bytes_max = at_most(broker->options.fetch_bytes_max, fetch->bytes_max);
    uint64_t allowance = esk_fetch_memory_allowance(shard);
    fetch->is_shrunk = allowance < fetch->bytes_max;
    fetch->bytes_max = at_most(allowance, fetch->bytes_max);
    /* A response cannot grow to a minimum above its limit. */
    fetch->bytes_min =
        fetch->is_shrunk ? at_most(allowance / 2, fetch->bytes_min) : fetch->bytes_min;
    if (atomic_load(&shard->memory_used) > broker->memory_share / 2) {
        fetch->wait_ms = at_most(SCARCE_WAIT_MS_MAX, fetch->wait_ms);
    }
    fetch->is_ending = fetch->wait_ms == 0 || fetch->bytes_min == 0 || fetch->count == 0;
    assign_items_to_shards(fetch);
    if (fetch->mails_out == 0) {
        /* No shard has work. Use an empty shard fetch, so that `done` does not run inside this
         * call. */
        (void)open_shard_fetch(fetch, shard);
    }
    if (!fetch->is_ending) {
        fetch->timer.run = on_wait_over;
        esk_timer_start(shard->loop, &fetch->timer,
                        esk_loop_now_ns(shard->loop) + (uint64_t)fetch->wait_ms * ESK_NS_PER_MS);
    }
    eski_operation_begin(shard);
    uint32_t share = fetch->bytes_max / ESK_MAX(fetch->mails_out, 1);
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        struct eski_shard_fetch *shard_fetch = &fetch->shard_fetches[i];
        if (shard_fetch->is_out) {
            shard_fetch->bytes_max = share > SHARD_FETCH_BYTES_MIN
                                         ? share
                                         : at_most(SHARD_FETCH_BYTES_MIN, fetch->bytes_max);
            shard_fetch->may_wait = !fetch->is_ending;
            eski_post(shard_fetch->owner, &shard_fetch->mail, eski_shard_fetch_run);
        }
    }
}
