/* SPDX-License-Identifier: Apache-2.0 */
/* The home shard's side of a fetch. Each shard that owns requested partitions gets a shard fetch,
 * which reads and waits in that shard. When the first shard fetch returns or the timer fires, the
 * others are recalled. The overall byte limit is applied at the end.
 *
 * The callbacks stand for this sequential code:
 *
 *   start a shard fetch in each shard, and the timer     // start, send_out
 *   await the first shard fetch or the timer             // on_shard_fetch_done, on_wait_over
 *   recall the other shard fetches, and await them       // esk_fetch_expedite, count_mail_back
 *   cut the result to the byte limit                     // apply_limits
 */
#include "broker/consume/fetch_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "model/limits.h"
#include "observe/limits.h"
#include "storage/segment/loan.h"

#include <stdlib.h>

/* A shard fetch may read at least this many bytes, unless the whole fetch's limit is lower. This is
 * clients' usual limit for one partition. */
#define SHARD_FETCH_BYTES_MIN ESK_MIB
/* The longest that a fetch waits for records while the budget for the state of fetches is short. */
#define SCARCE_WAIT_MS_MAX 500

void esk_fetch_item_release(struct esk_fetch_item *item) {
    if (item->parts.data == nullptr && item->aborted.data == nullptr) {
        return; /* Most partitions of a fetch have no new batches. */
    }
    size_t count;
    const struct esk_fetch_part *parts = esk_fetch_parts(item, &count);
    for (size_t i = 0; i < count; i++) {
        esk_block_release(parts[i].memory.block);
        esk_segment_release(parts[i].origin);
        if (parts[i].span.segment != nullptr) {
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
    for (struct esk_fetch_item *item = fetch->examined; item != nullptr; item = item->next) {
        fetch->is_caught_up &= item->err == ESK_OK && item->preferred_node == 0;
        if (item->err != ESK_OK || (bytes > 0 && (item->bytes > item->bytes_max ||
                                                  bytes + item->bytes > fetch->bytes_max))) {
            has_more |= item->err == ESK_OK && item->bytes > 0;
            fetch->is_full |= bytes + item->bytes > fetch->bytes_max;
            esk_fetch_item_release(item);
        }
        bytes += item->bytes;
        has_more |=
            item->err == ESK_OK &&
            item->offset < (fetch->ends_at_stable ? item->stable_offset : item->high_watermark);
    }
    fetch->is_caught_up &= !has_more;
}

/* Takes the shards' memory. Clients and sessions put the partitions first that have waited longest,
 * so only the first item with records can make the fetch wait for memory. */
static void collect_memory(struct esk_fetch *fetch) {
    const struct esk_fetch_item *first = fetch->examined;
    while (first != nullptr &&
           (first->err != ESK_OK || (first->bytes == 0 && !first->lacks_memory))) {
        first = first->next;
    }
    const struct eski_shard_fetch *starved =
        first && first->bytes == 0 ? first->shard_fetch : nullptr;
    fetch->starved_group_id = starved != nullptr ? first->group_id : 0;
    for (uint32_t i = 0; i < fetch->home->broker->shard_count; i++) {
        struct eski_shard_fetch *shard_fetch = &fetch->shard_fetches[i];
        struct esk_reservation *memory = &shard_fetch->read.memory;
        if (shard_fetch->owner != nullptr) {
            memory->wanted_pool = shard_fetch->wanted_pool;
            memory->wanted_bytes = shard_fetch == starved ? shard_fetch->wanted_bytes : 0;
            esk_reservation_merge(&fetch->memory, memory);
        }
    }
    if (fetch->memory.is_contended) {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
    }
}

/* Takes the shards' results. Only a continued fetch uses their order of the items, because the
 * caller gave no order for it. */
static void collect_items(struct esk_fetch *fetch) {
    struct esk_fetch_item **end = &fetch->examined;
    fetch->is_caught_up = true;
    fetch->is_full = false;
    for (uint32_t i = 0; i < fetch->home->broker->shard_count; i++) {
        fetch->is_caught_up &= !fetch->shard_fetches[i].lacks_watch;
        fetch->is_full |= fetch->shard_fetches[i].is_full;
        *end = fetch->is_continued ? fetch->shard_fetches[i].items : nullptr;
        while (*end != nullptr) {
            end = &(*end)->next;
        }
    }
    for (size_t i = 0; i < fetch->count && !fetch->is_continued; i++) {
        *end = &fetch->items[i];
        end = &fetch->items[i].next;
    }
    *end = nullptr;
}

static void count_mail_back(struct esk_fetch *fetch) {
    if (--fetch->mails_out == 0) {
        collect_items(fetch);
        collect_memory(fetch);
        if (!fetch->keeps_watches) {
            free(fetch->shard_fetches);
        }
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
    if (shard_fetch->owner == nullptr) {
        shard_fetch->fetch = fetch;
        shard_fetch->owner = owner;
        shard_fetch->back = on_shard_fetch_done;
        shard_fetch->read.memory.memory = owner->broker->read_memory;
        esk_list_init(&shard_fetch->due);
        fetch->owner_count++;
    }
    return shard_fetch;
}

static uint32_t at_most(uint64_t bytes, uint32_t most) {
    return (uint32_t)ESK_MIN(bytes, most);
}

/* Sends each shard fetch to its owner, where `run` gets it. */
static void send_out(struct esk_fetch *fetch, void (*run)(struct esk_mail *mail)) {
    uint32_t share = fetch->bytes_max / fetch->owner_count;
    fetch->mails_out = fetch->owner_count;
    atomic_store(&fetch->found_bytes, 0);
    eski_operation_begin(fetch->home);
    for (uint32_t i = 0; i < fetch->home->broker->shard_count; i++) {
        struct eski_shard_fetch *shard_fetch = &fetch->shard_fetches[i];
        if (shard_fetch->owner != nullptr) {
            shard_fetch->is_out = true;
            shard_fetch->items = nullptr;
            shard_fetch->bytes = 0;
            shard_fetch->early_mark = 0;
            shard_fetch->unfit_bytes = shard_fetch->wanted_bytes = 0;
            shard_fetch->read.is_repeated = shard_fetch->is_full = false;
            shard_fetch->bytes_max =
                ESK_MAX(share, at_most(SHARD_FETCH_BYTES_MIN, fetch->bytes_max));
            shard_fetch->may_wait = !fetch->is_ending;
            eski_post(shard_fetch->owner, &shard_fetch->mail, run);
        }
    }
}

static void start(struct esk_fetch *fetch, bool may_wait) {
    struct esk_broker_shard *shard = fetch->home;
    const struct esk_broker *broker = shard->broker;
    fetch->bytes_max = at_most(broker->options.fetch_bytes_max, fetch->bytes_max);
    fetch->memory.is_contended = false;
    fetch->memory.wanted_bytes = 0;
    if (esk_request_memory_is_short(shard, ESK_BUDGET_FETCHES)) {
        fetch->wait_ms = at_most(SCARCE_WAIT_MS_MAX, fetch->wait_ms);
    }
    fetch->is_ending = !may_wait || fetch->wait_ms == 0 || fetch->bytes_min == 0;
    if (!fetch->is_ending) {
        fetch->timer.run = on_wait_over;
        esk_timer_start(shard->loop, &fetch->timer,
                        esk_loop_now_ns(shard->loop) + (uint64_t)fetch->wait_ms * ESK_NS_PER_MS);
    }
    send_out(fetch, eski_shard_fetch_run);
}

void esk_broker_fetch(struct esk_broker_shard *shard, struct esk_fetch *fetch) {
    bool may_wait = fetch->count > 0;
    fetch->home = shard;
    fetch->shard_fetches =
        esk_alloc_zeroed(shard->broker->shard_count, sizeof *fetch->shard_fetches);
    fetch->owner_count = 0;
    for (struct esk_fetch_item *item = fetch->items; item < fetch->items + fetch->count; item++) {
        if (item->err != ESK_OK) {
            may_wait = false;
            continue;
        }
        item->shard_fetch = open_shard_fetch(fetch, eski_owner(shard->broker, item->group_id));
        esk_list_append(&item->shard_fetch->due, &item->watch.link);
        if (item->group_id == fetch->starved_group_id) {
            esk_reservation_merge(&item->shard_fetch->read.memory, &fetch->memory);
        }
    }
    esk_reservation_release(&fetch->memory); /* The starved item may have an error by now. */
    if (fetch->owner_count == 0) {
        /* No shard has work. Use an empty shard fetch, so that `done` does not run inside this
         * call. */
        (void)open_shard_fetch(fetch, shard);
    }
    start(fetch, may_wait);
}

void esk_fetch_continue(struct esk_fetch *fetch) {
    ESK_ASSERT(fetch->keeps_watches);
    ESK_ASSERT(fetch->is_caught_up);
    fetch->is_continued = true;
    start(fetch, true);
}

void esk_fetch_unwatch(struct esk_fetch *fetch) {
    ESK_ASSERT(fetch->keeps_watches);
    fetch->keeps_watches = false;
    fetch->is_continued = true;
    send_out(fetch, eski_shard_fetch_unwatch);
}
