/* SPDX-License-Identifier: Apache-2.0 */
/* Queues, loads and evicts cache entries. Valid entries are evicted only from mails and the timer,
 * never during a lookup, so a lookup's result stays valid until its caller returns to the loop. */
#include "tier/cache_entry_private.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "observe/limits.h"
#include "tier/object.h"

#include <stdlib.h>

#define QUEUED_MAX 16384
/* This many manifest pages and object indexes may be cached even beyond their pool's memory limit,
 * since a reader needs a page and an index at once. */
#define LISTS_MIN 8
#define LISTS_SHARE 8
#define UNREAD_TICKS 30
/* eski_cache_count_unread examines at most this many ranges, most recently used first. */
#define COUNTED_MAX 1024
/* Queued loads that wait for memory are retried this many times per esk_tier_tick_ns. */
#define POLLS_PER_TICK 16

static struct eski_cache_pool *pool_of(const struct eski_cache_entry *entry) {
    return entry->kind == ESKI_CACHE_RANGE ? &entry->cache->ranges : &entry->cache->lists;
}

static uint64_t now_ns(const struct esk_tier_cache *cache) {
    return esk_loop_now_ns(cache->options.loop);
}

static uint64_t cost_of(const struct eski_cache_entry *entry) {
    return sizeof(*entry) + entry->bytes;
}

static void drop_entry(struct eski_cache_entry *entry) {
    struct esk_tier_cache *cache = entry->cache;
    struct eski_cache_entry *first = esk_u64_map_remove(&cache->by_id, entry->item.name.id);
    struct eski_cache_entry **location = &first;
    while (*location != entry) {
        location = &(*location)->sibling;
    }
    *location = entry->sibling;
    if (first != nullptr) {
        esk_u64_map_put(&cache->by_id, entry->item.name.id, first);
    }
    if (entry->state == ESKI_CACHE_QUEUED) {
        cache->queued--;
    } else {
        pool_of(entry)->bytes -= cost_of(entry);
        pool_of(entry)->count--;
        esk_tier_count(&cache->options.tier->metrics.cache_bytes, -cost_of(entry));
    }
    esk_list_remove(&entry->link);
    eski_cache_entry_destroy(entry);
}

static bool has_room_for(const struct eski_cache_entry *entry) {
    const struct eski_cache_pool *pool = pool_of(entry);
    return pool->bytes + cost_of(entry) <= pool->bytes_max ||
           pool->count < (entry->kind == ESKI_CACHE_RANGE ? 1 : LISTS_MIN) ||
           esk_tier_is_closing(entry->cache->options.tier); /* The load will fail at once. */
}

static bool is_pinned(const struct eski_cache_entry *entry) {
    return entry->until_ns > now_ns(entry->cache);
}

/* Returns whether the entry is not fully read and is recent enough that a slow reader may
 * return. */
static bool is_unread(const struct eski_cache_entry *entry) {
    uint64_t timeout_ns = UNREAD_TICKS * esk_tier_tick_ns(entry->cache->options.tier);
    return entry->until_ns != 0 && entry->until_ns + timeout_ns > now_ns(entry->cache);
}

static bool make_room_for(const struct eski_cache_entry *entry,
                          bool (*stays)(const struct eski_cache_entry *old)) {
    struct esk_link *held = &pool_of(entry)->held;
    for (struct esk_link *link = held->next; link != held && !has_room_for(entry);) {
        struct eski_cache_entry *old = ESK_CONTAINER(link, struct eski_cache_entry, link);
        link = link->next;
        if (!stays(old)) {
            ESK_REACHED(TIER_EVICTION);
            drop_entry(old);
        }
    }
    return has_room_for(entry);
}

static void serve_queues(struct esk_tier_cache *cache);

static void entry_loaded(struct esk_mail *mail) {
    struct eski_cache_entry *entry = ESK_CONTAINER(mail, struct eski_cache_entry, mail);
    struct esk_tier_cache *cache = entry->cache;
    cache->loading--;
    entry->state = entry->error == nullptr ? ESKI_CACHE_READY : ESKI_CACHE_FAILED;
    entry->until_ns = now_ns(cache) + esk_tier_tick_ns(cache->options.tier);
    if (entry->kind == ESKI_CACHE_RANGE) { /* The load may have been partial. */
        size_t last = entry->index.size / ESK_OBJECT_INDEX_ENTRY_BYTES - 1;
        entry->end_offset =
            esk_object_index_entry(esk_buffer_slice(&entry->index), last).end_offset;
        entry->overhang_bytes = entry->overhang != nullptr ? entry->overhang_bytes : 0;
    }
    esk_list_append(&pool_of(entry)->held, &entry->link);
    cache->options.wake(&entry->waiters);
    serve_queues(cache);
    --*cache->options.operations;
}

static void load_in_worker(struct esk_mail *mail) {
    struct eski_cache_entry *entry = ESK_CONTAINER(mail, struct eski_cache_entry, mail);
    eski_cache_entry_load(entry);
    mail->run = entry_loaded;
    esk_post(&entry->cache->options.loop->executor, mail);
}

static void begin_load(struct eski_cache_entry *entry) {
    struct esk_tier_cache *cache = entry->cache;
    esk_list_remove(&entry->link);
    cache->queued--;
    cache->loading++;
    ++*cache->options.operations;
    pool_of(entry)->bytes += cost_of(entry);
    pool_of(entry)->count++;
    esk_tier_count(&cache->options.tier->metrics.cache_bytes, cost_of(entry));
    entry->state = ESKI_CACHE_LOADING;
    entry->mail.run = load_in_worker;
    esk_post(cache->options.readers, &entry->mail);
}

static bool is_abandoned(const struct eski_cache_entry *entry) {
    return entry->until_ns < now_ns(entry->cache) && esk_list_empty(&entry->waiters.reads) &&
           esk_list_empty(&entry->waiters.watches);
}

static void serve_queue(struct esk_tier_cache *cache, struct eski_cache_pool *pool) {
    struct esk_link *link;
    while (cache->loading < ESK_TIER_READERS && (link = esk_list_first(&pool->queue)) != nullptr) {
        struct eski_cache_entry *entry = ESK_CONTAINER(link, struct eski_cache_entry, link);
        if (is_abandoned(entry)) {
            drop_entry(entry);
        } else if (make_room_for(entry, is_unread) || make_room_for(entry, is_pinned)) {
            begin_load(entry);
        } else {
            esk_timer_start(cache->options.loop, &cache->timer,
                            now_ns(cache) + esk_tier_tick_ns(cache->options.tier) / POLLS_PER_TICK);
            return;
        }
    }
}

static void serve_queues(struct esk_tier_cache *cache) {
    serve_queue(cache, &cache->ranges);
    serve_queue(cache, &cache->lists);
}

static void serve_on_timer(struct esk_timer *timer) {
    serve_queues(ESK_CONTAINER(timer, struct esk_tier_cache, timer));
}

static void serve_on_mail(struct esk_mail *mail) {
    struct esk_tier_cache *cache = ESK_CONTAINER(mail, struct esk_tier_cache, mail);
    cache->is_posted = false;
    serve_queues(cache);
    --*cache->options.operations;
}

static void serve_soon(struct esk_tier_cache *cache) {
    if (!cache->is_posted && cache->queued > 0) {
        cache->is_posted = true;
        ++*cache->options.operations;
        esk_post(&cache->options.loop->executor, &cache->mail);
    }
}

/* --- Functions that cache_lookup.c calls --- */

static void mark_used(struct eski_cache_entry *entry) {
    const struct esk_tier *tier = entry->cache->options.tier;
    if (entry->state == ESKI_CACHE_QUEUED) {
        entry->until_ns = now_ns(entry->cache) + tier->options.timeout_ms * ESK_NS_PER_MS;
    } else if (entry->state == ESKI_CACHE_READY) {
        esk_list_remove(&entry->link);
        esk_list_append(&pool_of(entry)->held, &entry->link);
    }
}

size_t eski_cache_count_unread(const struct esk_tier_cache *cache) {
    const struct esk_link *held = &cache->ranges.held;
    struct esk_link *link = held->previous;
    size_t count = cache->loading + cache->queued;
    for (size_t i = 0; i < COUNTED_MAX && link != held; i++, link = link->previous) {
        count += is_unread(ESK_CONTAINER(link, struct eski_cache_entry, link));
    }
    return count;
}

void eski_cache_unpin(struct eski_cache_entry *entry) {
    ESK_ASSERT(entry->state == ESKI_CACHE_READY);
    entry->until_ns = 0;
    serve_soon(entry->cache);
}

struct eski_cache_entry *eski_cache_get(struct esk_tier_cache *cache,
                                        const struct esk_manifest_item *item,
                                        enum eski_cache_entry_kind kind, uint64_t offset) {
    struct eski_cache_entry *entry = esk_u64_map_get(&cache->by_id, item->name.id);
    while (entry != nullptr &&
           (entry->kind != kind || offset < entry->base_offset || offset >= entry->end_offset)) {
        entry = entry->sibling;
    }
    if (entry != nullptr && entry->state == ESKI_CACHE_FAILED && entry->until_ns < now_ns(cache)) {
        drop_entry(entry);
        return nullptr;
    }
    if (entry != nullptr) {
        mark_used(entry);
    }
    return entry;
}

struct eski_cache_entry *eski_cache_add(struct esk_tier_cache *cache,
                                        struct eski_cache_entry *entry) {
    entry->cache = cache;
    struct eski_cache_pool *pool = pool_of(entry);
    if (cache->queued >= QUEUED_MAX || (entry->is_ahead && !esk_list_empty(&pool->queue))) {
        eski_cache_entry_destroy(entry);
        return nullptr;
    }
    esk_list_init(&entry->waiters.reads);
    esk_list_init(&entry->waiters.watches);
    entry->sibling = esk_u64_map_put(&cache->by_id, entry->item.name.id, entry);
    esk_list_append(&pool->queue, &entry->link);
    cache->queued++;
    esk_limit_record_peak(ESK_LIMIT_COLD_STORAGE_READS, cache->queued, QUEUED_MAX);
    mark_used(entry);
    serve_soon(cache);
    return entry;
}

/* --- Creating, stopping and destroying the cache --- */

static void init_pool(struct eski_cache_pool *pool, uint64_t bytes_max) {
    esk_list_init(&pool->queue);
    esk_list_init(&pool->held);
    pool->bytes_max = bytes_max;
}

struct esk_tier_cache *esk_tier_cache_create(const struct esk_tier_cache_options *options) {
    struct esk_tier_cache *cache = esk_alloc(sizeof(*cache));
    *cache = (struct esk_tier_cache){
        .options = *options, .timer.run = serve_on_timer, .mail.run = serve_on_mail};
    esk_u64_map_init(&cache->by_id);
    init_pool(&cache->lists, options->bytes_max / LISTS_SHARE);
    init_pool(&cache->ranges, options->bytes_max - cache->lists.bytes_max);
    return cache;
}

void esk_tier_cache_stop(struct esk_tier_cache *cache) {
    ESK_ASSERT(esk_tier_is_closing(cache->options.tier));
    esk_timer_stop(cache->options.loop, &cache->timer);
    serve_queues(cache);
}

void esk_tier_cache_destroy(struct esk_tier_cache *cache) {
    ESK_ASSERT(cache->loading == 0);
    size_t position = 0;
    for (void *first; esk_u64_map_next(&cache->by_id, &position, nullptr, &first);) {
        for (struct eski_cache_entry *entry = first, *next; entry != nullptr; entry = next) {
            next = entry->sibling;
            eski_cache_entry_destroy(entry);
        }
    }
    esk_u64_map_fini(&cache->by_id);
    free(cache);
}
