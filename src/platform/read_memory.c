/* SPDX-License-Identifier: Apache-2.0 */
/* The pools of read memory; read_memory.h defines the terms. One mutex guards all pools. Waiters
 * are granted their bytes under that mutex, in order of arrival, and are notified after it is
 * unlocked.
 */
#include "platform/read_memory.h"

#include "base/assert.h"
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
    struct esk_link waiters;
};

struct pool {
    uint64_t bytes_max;
    struct size_class classes[2];
};

struct esk_read_memory {
    pthread_mutex_t mutex;
    struct pool pools[ESK_READ_POOLS];
};

struct esk_read_memory *esk_read_memory_create(const uint64_t bytes_max[ESK_READ_POOLS]) {
    struct esk_read_memory *memory = esk_alloc_zeroed(1, sizeof *memory);
    pthread_mutex_init(&memory->mutex, NULL);
    for (unsigned i = 0; i < ESK_READ_POOLS; i++) {
        memory->pools[i].bytes_max = bytes_max[i];
        esk_list_init(&memory->pools[i].classes[ORDINARY].waiters);
        esk_list_init(&memory->pools[i].classes[OVERSIZED].waiters);
    }
    return memory;
}

void esk_read_memory_destroy(struct esk_read_memory *memory) {
    if (memory != NULL) {
        pthread_mutex_destroy(&memory->mutex);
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

/* --- Granting memory, with the mutex locked --- */

static uint64_t held_bytes(const struct esk_reservation *reservation, unsigned pool) {
    return reservation->held[pool][ORDINARY] + reservation->held[pool][OVERSIZED];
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
    reservation->memory->pools[pool].classes[kind].used += bytes;
    reservation->held[pool][kind] += bytes;
}

/* Appends the waiters that get their memory now to the chain of mails at **end. */
static void grant_waiters(struct pool *pool, enum size_kind kind, struct esk_mail ***end) {
    struct esk_link *link;
    while ((link = esk_list_first(&pool->classes[kind].waiters)) != NULL) {
        struct esk_reservation *waiter = ESK_CONTAINER(link, struct esk_reservation, link);
        if (!fits_essential(pool, kind, 0, waiter->wanted_bytes)) {
            return;
        }
        esk_list_remove(link);
        hold(waiter, waiter->wanted_pool, kind, waiter->wanted_bytes);
        waiter->credit_bytes = waiter->wanted_bytes;
        waiter->wanted_bytes = 0;
        waiter->mail.next = NULL;
        **end = &waiter->mail;
        *end = &waiter->mail.next;
    }
}

static void unlock_and_grant(struct esk_read_memory *memory) {
    struct esk_mail *granted = NULL, **end = &granted;
    for (struct pool *pool = memory->pools; pool < memory->pools + ESK_READ_POOLS; pool++) {
        grant_waiters(pool, ORDINARY, &end);
        grant_waiters(pool, OVERSIZED, &end);
    }
    pthread_mutex_unlock(&memory->mutex);
    for (struct esk_mail *next; granted != NULL; granted = next) {
        next = granted->next;
        esk_post(ESK_CONTAINER(granted, struct esk_reservation, mail)->waiter, granted);
    }
}

/* --- Reserving and releasing --- */

static bool needs_no_more(const struct esk_reservation *reservation, unsigned pool,
                          uint64_t bytes) {
    return reservation->memory == NULL || bytes <= held_bytes(reservation, pool) ||
           (bytes <= ESK_UNRESERVED_BYTES && !reservation->reserves_all);
}

static bool grow(struct esk_reservation *reservation, enum esk_read_pool index, uint64_t bytes,
                 enum esk_urgency need) {
    struct esk_read_memory *memory = reservation->memory;
    const struct pool *pool = &memory->pools[index];
    uint64_t held = held_bytes(reservation, index), more = bytes - held;
    enum size_kind kind = need == ESK_ESSENTIAL ? size_kind_of(pool, bytes) : ORDINARY;
    more = need == ESK_ESSENTIAL ? more : ESK_MAX(more, STEP_BYTES);
    pthread_mutex_lock(&memory->mutex);
    bool fits =
        esk_list_empty(&pool->classes[kind].waiters) &&
        (need == ESK_ESSENTIAL ? fits_essential(pool, kind, reservation->held[index][kind], more)
                               : fits_optional(pool, held, more));
    fits |=
        need == ESK_ESSENTIAL && index < ESK_TRANSIENT_POOLS && bytes <= reservation->credit_bytes;
    if (fits) {
        hold(reservation, index, kind, more);
    } else if (pool->classes[kind].used > reservation->held[index][kind]) {
        reservation->is_contended = true;
    }
    pthread_mutex_unlock(&memory->mutex);
    return fits;
}

bool esk_reserve(struct esk_reservation *reservation, enum esk_read_pool pool, uint64_t bytes,
                 enum esk_urgency need) {
    bytes += reservation->used[pool];
    if (needs_no_more(reservation, pool, bytes) || grow(reservation, pool, bytes, need)) {
        reservation->used[pool] = bytes;
        return true;
    }
    if (need == ESK_OPTIONAL) {
        reservation->is_shrunk = true;
    } else {
        /* The credit of the wait must cover the reads that the reader will repeat. */
        reservation->wanted_pool = pool;
        reservation->wanted_bytes = ESK_MAX(bytes, esk_reservation_transient_bytes(reservation));
    }
    return false;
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
    return bytes > 0;
}

void esk_reservation_merge(struct esk_reservation *to, struct esk_reservation *from) {
    for (unsigned i = 0; i < ESK_READ_POOLS; i++) {
        to->used[i] += from->used[i];
        to->held[i][ORDINARY] += from->held[i][ORDINARY];
        to->held[i][OVERSIZED] += from->held[i][OVERSIZED];
    }
    to->memory = to->memory != NULL ? to->memory : from->memory;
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
    release_pools(reservation, ESK_READ_POOLS);
}

/* --- Waiting --- */

void esk_reservation_wait(struct esk_reservation *reservation, struct esk_executor *waiter,
                          void (*run)(struct esk_mail *mail)) {
    ESK_ASSERT(reservation->wanted_bytes > 0);
    struct esk_read_memory *memory = reservation->memory;
    struct pool *pool = &memory->pools[reservation->wanted_pool];
    esk_reservation_release(reservation);
    reservation->waiter = waiter;
    reservation->mail.run = run;
    esk_list_init(&reservation->link);
    pthread_mutex_lock(&memory->mutex);
    esk_list_append(&pool->classes[size_kind_of(pool, reservation->wanted_bytes)].waiters,
                    &reservation->link);
    unlock_and_grant(memory);
}

void esk_reservation_expedite(struct esk_reservation *reservation) {
    pthread_mutex_lock(&reservation->memory->mutex);
    bool is_waiting = reservation->wanted_bytes > 0;
    if (is_waiting) {
        esk_list_remove(&reservation->link);
        reservation->wanted_bytes = 0;
    }
    unlock_and_grant(reservation->memory);
    if (is_waiting) {
        esk_post(reservation->waiter, &reservation->mail);
    }
}
