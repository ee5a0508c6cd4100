/* SPDX-License-Identifier: Apache-2.0 */
/* The pools of read memory; read_memory.h defines the terms. One mutex guards all pools. Waiters
 * are granted their bytes under that mutex, and are notified after it is unlocked.
 *
 * Waiters are ordered by fair queuing. A pool's clock counts the bytes that each waiter would have
 * got if all grants had been divided equally, and a waiter is due when that covers its request. So
 * a small request passes a crowd of large ones, and a large one is not passed for ever. */
#include "platform/read_memory.h"

#include "base/assert.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <pthread.h>
#include <stdlib.h>

/* A reservation grows by at least this much, so that most batches need no lock. */
#define STEP_BYTES (UINT64_C(64) << 10)
/* Beyond half of a pool, a reader's optional bytes may be this many times what it leaves to others.
 * Responses so shrink gradually, and a fast reader gets about as much as each slow one. */
#define SHARE_FACTOR 4

enum size_kind { ORDINARY, OVERSIZED };

struct size_class {
    uint64_t used;
    struct esk_link waiters; /* The waiter that is due first comes first. */
    uint64_t waiter_count;
    uint64_t clock;
};

struct shared_block {
    struct esk_block *block; /* A reference. */
    struct size_class *charged;
    uint64_t reader_count;
};

struct eski_block_use {
    struct shared_block *shared;
    struct eski_block_use *next;
};

struct pool {
    uint64_t bytes_max;
    struct size_class classes[2];
};

struct esk_read_memory {
    pthread_mutex_t mutex;
    struct pool pools[ESK_READ_POOLS];
    struct esk_u64_map shared; /* Each struct shared_block, by the address of its block. */
};

struct esk_read_memory *esk_read_memory_create(const uint64_t bytes_max[ESK_READ_POOLS]) {
    struct esk_read_memory *memory = esk_alloc_zeroed(1, sizeof *memory);
    pthread_mutex_init(&memory->mutex, nullptr);
    for (unsigned i = 0; i < ESK_READ_POOLS; i++) {
        memory->pools[i].bytes_max = bytes_max[i];
        esk_list_init(&memory->pools[i].classes[ORDINARY].waiters);
        esk_list_init(&memory->pools[i].classes[OVERSIZED].waiters);
    }
    return memory;
}

void esk_read_memory_destroy(struct esk_read_memory *memory) {
    if (memory != nullptr) {
        pthread_mutex_destroy(&memory->mutex);
        esk_u64_map_fini(&memory->shared);
        free(memory);
    }
}

uint64_t esk_read_memory_used(struct esk_read_memory *memory, enum esk_read_pool pool) {
    const struct size_class *classes = memory->pools[pool].classes;
    pthread_mutex_lock(&memory->mutex);
    uint64_t used = classes[ORDINARY].used + classes[OVERSIZED].used;
    pthread_mutex_unlock(&memory->mutex);
    return used;
}

bool esk_read_memory_is_awaited(struct esk_read_memory *memory) {
    uint64_t count = 0;
    pthread_mutex_lock(&memory->mutex);
    for (unsigned i = ESK_TRANSIENT_POOLS; i < ESK_READ_POOLS; i++) {
        const struct size_class *classes = memory->pools[i].classes;
        count += classes[ORDINARY].waiter_count + classes[OVERSIZED].waiter_count;
    }
    pthread_mutex_unlock(&memory->mutex);
    return count > 0;
}

bool esk_read_memory_is_short(struct esk_read_memory *memory) {
    bool is_short = esk_read_memory_is_awaited(memory);
    pthread_mutex_lock(&memory->mutex);
    for (unsigned i = ESK_TRANSIENT_POOLS; i < ESK_READ_POOLS; i++) {
        is_short |= memory->pools[i].classes[ORDINARY].used > memory->pools[i].bytes_max / 2;
    }
    pthread_mutex_unlock(&memory->mutex);
    return is_short;
}

/* --- Granting memory, with the mutex locked --- */

static uint64_t held_bytes(const struct esk_reservation *reservation, unsigned pool) {
    return reservation->held[pool][ORDINARY] + reservation->held[pool][OVERSIZED];
}

static uint64_t shared_bytes(const struct esk_reservation *reservation,
                             const struct size_class *charged) {
    uint64_t bytes = 0;
    for (const struct eski_block_use *use = reservation->shared; use != nullptr; use = use->next) {
        bytes += use->shared->charged == charged ? use->shared->block->size : 0;
    }
    return bytes;
}

static struct esk_reservation *waiter_of(struct esk_link *link) {
    return ESK_CONTAINER(link, struct esk_reservation, link);
}

static bool is_due_first(const struct size_class *queue, uint64_t bytes) {
    return queue->waiter_count == 0 || queue->clock + bytes < waiter_of(queue->waiters.next)->due;
}

static enum size_kind size_kind_of(const struct pool *pool, uint64_t essential_bytes) {
    return essential_bytes > pool->bytes_max / 2 ? OVERSIZED : ORDINARY;
}

static bool fits_essential(const struct pool *pool, enum size_kind kind, uint64_t own,
                           uint64_t more) {
    uint64_t used = pool->classes[kind].used;
    return kind == OVERSIZED ? used == own : used + more <= pool->bytes_max;
}

/* The last quarter of a pool is left for essential bytes. */
static bool fits_optional(const struct pool *pool, uint64_t own, uint64_t more) {
    uint64_t used = pool->classes[ORDINARY].used + more, most = pool->bytes_max / 4 * 3;
    return used <= pool->bytes_max / 2 ||
           (used <= most && own + more <= SHARE_FACTOR * (most - used));
}

static void hold(struct esk_reservation *reservation, unsigned pool, enum size_kind kind,
                 uint64_t bytes) {
    struct size_class *charged = &reservation->memory->pools[pool].classes[kind];
    charged->used += bytes;
    charged->clock += charged->waiter_count > 0 ? bytes / (charged->waiter_count + 1) : 0;
    reservation->held[pool][kind] += bytes;
}

/* Appends the waiters that get their memory now to the chain of mails at **end. */
static void grant_waiters(struct pool *pool, enum size_kind kind, struct esk_mail ***end) {
    struct esk_link *link;
    while ((link = esk_list_first(&pool->classes[kind].waiters)) != nullptr) {
        struct esk_reservation *waiter = waiter_of(link);
        if (!fits_essential(pool, kind, 0, waiter->wanted_bytes)) {
            return;
        }
        esk_list_remove(link);
        pool->classes[kind].waiter_count--;
        hold(waiter, waiter->wanted_pool, kind, waiter->wanted_bytes);
        waiter->credit_bytes = waiter->wanted_bytes;
        waiter->wanted_bytes = 0;
        waiter->mail.next = nullptr;
        **end = &waiter->mail;
        *end = &waiter->mail.next;
    }
}

static void unlock_and_grant(struct esk_read_memory *memory) {
    struct esk_mail *granted = nullptr, **end = &granted;
    for (struct pool *pool = memory->pools; pool < memory->pools + ESK_READ_POOLS; pool++) {
        grant_waiters(pool, ORDINARY, &end);
        grant_waiters(pool, OVERSIZED, &end);
    }
    pthread_mutex_unlock(&memory->mutex);
    for (struct esk_mail *next; granted != nullptr; granted = next) {
        next = granted->next;
        esk_post(ESK_CONTAINER(granted, struct esk_reservation, mail)->waiter, granted);
    }
}

/* --- Reserving and releasing --- */

static bool needs_no_more(const struct esk_reservation *reservation, unsigned pool,
                          uint64_t bytes) {
    return reservation->memory == nullptr || bytes <= held_bytes(reservation, pool) ||
           (bytes <= ESK_UNRESERVED_BYTES && !reservation->reserves_all);
}

/* Raises the bytes that are held to `bytes`, or notes the refusal. The mutex is locked. */
static bool grow(struct esk_reservation *reservation, enum esk_read_pool index, uint64_t bytes,
                 enum esk_urgency need) {
    const struct pool *pool = &reservation->memory->pools[index];
    const enum size_kind kind = need == ESK_ESSENTIAL ? size_kind_of(pool, bytes) : ORDINARY;
    const struct size_class *charged = &pool->classes[kind];
    const uint64_t held = held_bytes(reservation, index),
                   shared = shared_bytes(reservation, charged);
    const uint64_t own = reservation->held[index][kind] + shared;
    const uint64_t more = need == ESK_ESSENTIAL ? bytes - held : ESK_MAX(bytes - held, STEP_BYTES);
    bool fits = need == ESK_ESSENTIAL
                    ? is_due_first(charged, more) && fits_essential(pool, kind, own, more)
                    : charged->waiter_count == 0 && fits_optional(pool, held + shared, more);
    fits |=
        need == ESK_ESSENTIAL && index < ESK_TRANSIENT_POOLS && bytes <= reservation->credit_bytes;
    if (fits) {
        hold(reservation, index, kind, more);
        return true;
    }
    reservation->is_contended |= charged->used > own;
    if (need == ESK_OPTIONAL) {
        reservation->is_shrunk = true;
    } else {
        /* The credit of the wait must cover the reads that the reader will repeat. */
        reservation->wanted_pool = index;
        reservation->wanted_bytes = ESK_MAX(bytes, esk_reservation_transient_bytes(reservation));
    }
    return false;
}

bool esk_reserve(struct esk_reservation *reservation, enum esk_read_pool pool, uint64_t bytes,
                 enum esk_urgency need) {
    bool fits = needs_no_more(reservation, pool, reservation->used[pool] + bytes);
    if (!fits) {
        pthread_mutex_lock(&reservation->memory->mutex);
        fits = grow(reservation, pool, reservation->used[pool] + bytes, need);
        pthread_mutex_unlock(&reservation->memory->mutex);
    }
    reservation->used[pool] += fits ? bytes : 0;
    return fits;
}

/* Turns bytes that the reservation holds into the charge of a block. The mutex is locked. */
static struct shared_block *share(struct esk_reservation *reservation, enum esk_read_pool pool,
                                  struct esk_block *block) {
    struct size_class *classes = reservation->memory->pools[pool].classes;
    uint64_t *held = reservation->held[pool];
    const uint64_t oversized = ESK_MIN(held[OVERSIZED], (uint64_t)block->size);
    struct shared_block *shared = esk_alloc(sizeof *shared);
    *shared = (struct shared_block){esk_block_retain(block),
                                    &classes[oversized > 0 ? OVERSIZED : ORDINARY], 0};
    held[OVERSIZED] -= oversized;
    held[ORDINARY] -= block->size - oversized;
    classes[ORDINARY].used -= block->size - oversized;
    shared->charged->used += block->size - oversized;
    esk_u64_map_put(&reservation->memory->shared, (uintptr_t)block, shared);
    return shared;
}

bool esk_reserve_shared(struct esk_reservation *reservation, enum esk_read_pool pool,
                        struct esk_block *block, enum esk_urgency need) {
    struct esk_read_memory *memory = reservation->memory;
    const uint64_t bytes = reservation->used[pool] + block->size;
    if (memory == nullptr) {
        return true;
    }
    pthread_mutex_lock(&memory->mutex);
    struct shared_block *shared = esk_u64_map_get(&memory->shared, (uintptr_t)block);
    if (shared == nullptr &&
        (bytes <= held_bytes(reservation, pool) || grow(reservation, pool, bytes, need))) {
        shared = share(reservation, pool, block);
    }
    if (shared != nullptr) {
        struct eski_block_use *use = esk_alloc(sizeof *use);
        *use = (struct eski_block_use){shared, reservation->shared};
        reservation->shared = use;
        shared->reader_count++;
    }
    pthread_mutex_unlock(&memory->mutex);
    return shared != nullptr;
}

static void release_shared(struct esk_reservation *reservation) {
    struct eski_block_use *use = reservation->shared;
    struct shared_block *shared = use->shared;
    reservation->shared = use->next;
    free(use);
    pthread_mutex_lock(&reservation->memory->mutex);
    const bool is_last = --shared->reader_count == 0;
    if (is_last) {
        shared->charged->used -= shared->block->size;
        esk_u64_map_remove(&reservation->memory->shared, (uintptr_t)shared->block);
    }
    unlock_and_grant(reservation->memory);
    if (is_last) {
        esk_block_release(shared->block);
        free(shared);
    }
}

void esk_reservation_correct(struct esk_reservation *reservation, enum esk_read_pool pool,
                             uint64_t bytes) {
    reservation->used[pool] = bytes;
    if (!needs_no_more(reservation, pool, bytes)) {
        struct esk_read_memory *memory = reservation->memory;
        pthread_mutex_lock(&memory->mutex);
        hold(reservation, pool, size_kind_of(&memory->pools[pool], bytes),
             bytes - held_bytes(reservation, pool));
        pthread_mutex_unlock(&memory->mutex);
    }
}

uint64_t esk_reservation_transient_bytes(const struct esk_reservation *reservation) {
    uint64_t bytes = 0;
    for (unsigned i = 0; i < ESK_TRANSIENT_POOLS; i++) {
        bytes += reservation->used[i];
    }
    return bytes;
}

bool esk_reservation_is_held(const struct esk_reservation *reservation) {
    uint64_t bytes = 0;
    for (unsigned i = 0; i < ESK_READ_POOLS; i++) {
        bytes += held_bytes(reservation, i);
    }
    return bytes > 0 || reservation->shared != nullptr;
}

uint64_t esk_reservation_awaited_bytes(const struct esk_reservation *reservation) {
    struct esk_read_memory *memory = reservation->memory;
    uint64_t bytes = 0;
    if (!esk_reservation_is_held(reservation)) {
        return 0;
    }
    pthread_mutex_lock(&memory->mutex);
    for (unsigned i = ESK_TRANSIENT_POOLS; i < ESK_READ_POOLS; i++) {
        for (unsigned kind = ORDINARY; kind <= OVERSIZED; kind++) {
            bytes +=
                memory->pools[i].classes[kind].waiter_count > 0 ? reservation->held[i][kind] : 0;
        }
    }
    for (const struct eski_block_use *use = reservation->shared; use != nullptr; use = use->next) {
        if (use->shared->charged->waiter_count > 0) {
            bytes += ESK_MAX(use->shared->block->size / use->shared->reader_count, UINT64_C(1));
        }
    }
    pthread_mutex_unlock(&memory->mutex);
    return bytes;
}

void esk_reservation_merge(struct esk_reservation *to, struct esk_reservation *from) {
    for (unsigned i = 0; i < ESK_READ_POOLS; i++) {
        to->used[i] += from->used[i];
        to->held[i][ORDINARY] += from->held[i][ORDINARY];
        to->held[i][OVERSIZED] += from->held[i][OVERSIZED];
    }
    while (from->shared != nullptr) {
        struct eski_block_use *use = from->shared;
        from->shared = use->next;
        use->next = to->shared;
        to->shared = use;
    }
    to->memory = to->memory != nullptr ? to->memory : from->memory;
    to->is_shrunk |= from->is_shrunk;
    to->is_contended |= from->is_contended;
    to->credit_bytes = ESK_MAX(to->credit_bytes, from->credit_bytes);
    if (from->wanted_bytes > 0) {
        to->wanted_pool = from->wanted_pool;
        to->wanted_bytes = from->wanted_bytes;
    }
    *from = (struct esk_reservation){.memory = from->memory, .reserves_all = from->reserves_all};
}

void esk_reservation_trim(struct esk_reservation *reservation) {
    bool is_locked = false;
    for (unsigned i = 0; i < ESK_READ_POOLS; i++) {
        uint64_t held = held_bytes(reservation, i);
        uint64_t spare = held - ESK_MIN(held, reservation->used[i]);
        for (unsigned kind = ORDINARY; spare > 0; kind++) {
            uint64_t bytes = ESK_MIN(spare, reservation->held[i][kind]);
            if (!is_locked) {
                pthread_mutex_lock(&reservation->memory->mutex);
                is_locked = true;
            }
            reservation->memory->pools[i].classes[kind].used -= bytes;
            reservation->held[i][kind] -= bytes;
            spare -= bytes;
        }
    }
    if (is_locked) {
        unlock_and_grant(reservation->memory);
    }
}

static void release_pools(struct esk_reservation *reservation, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        reservation->used[i] = 0;
    }
    reservation->credit_bytes = 0;
    esk_reservation_trim(reservation);
}

void esk_reservation_release_transient(struct esk_reservation *reservation) {
    release_pools(reservation, ESK_TRANSIENT_POOLS);
}

void esk_reservation_release(struct esk_reservation *reservation) {
    while (reservation->shared != nullptr) {
        release_shared(reservation);
    }
    release_pools(reservation, ESK_READ_POOLS);
}

/* --- Waiting --- */

static struct size_class *queue_of(const struct esk_reservation *waiter) {
    struct pool *pool = &waiter->memory->pools[waiter->wanted_pool];
    return &pool->classes[size_kind_of(pool, waiter->wanted_bytes)];
}

void esk_reservation_wait(struct esk_reservation *reservation, struct esk_executor *waiter,
                          void (*run)(struct esk_mail *mail)) {
    ESK_ASSERT(reservation->wanted_bytes > 0);
    struct esk_read_memory *memory = reservation->memory;
    struct size_class *queue = queue_of(reservation);
    esk_reservation_release(reservation);
    reservation->waiter = waiter;
    reservation->mail.run = run;
    esk_list_init(&reservation->link);
    pthread_mutex_lock(&memory->mutex);
    reservation->due = queue->clock + reservation->wanted_bytes;
    struct esk_link *before = queue->waiters.previous;
    while (before != &queue->waiters && waiter_of(before)->due > reservation->due) {
        before = before->previous;
    }
    esk_list_prepend(before, &reservation->link);
    queue->waiter_count++;
    unlock_and_grant(memory);
}

void esk_reservation_expedite(struct esk_reservation *reservation) {
    pthread_mutex_lock(&reservation->memory->mutex);
    bool is_waiting = reservation->wanted_bytes > 0;
    if (is_waiting) {
        esk_list_remove(&reservation->link);
        queue_of(reservation)->waiter_count--;
        reservation->wanted_bytes = 0;
    }
    unlock_and_grant(reservation->memory);
    if (is_waiting) {
        esk_post(reservation->waiter, &reservation->mail);
    }
}
