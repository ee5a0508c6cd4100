/* SPDX-License-Identifier: Apache-2.0 */
/* Test fixture: an in-memory broker with one topic, "orders", of two partitions. It completes
 * operations by mail, as the real broker does, and fails or waits when a test configures it to.
 * Include it in only one source file of a program. */
#pragma once

#include "base/list.h"
#include "broker/broker.h"
#include "broker/core/memory.h"
#include "model/limits.h"
#include "model/record_batch.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define SHARDS 2

struct esk_broker_shard {
    struct esk_loop *loop;
};
struct later {
    struct esk_mail mail;
    void (*run)(void *operation, enum esk_err err);
    void *operation;
    enum esk_err err;
};

static struct {
    struct esk_broker_shard shards[SHARDS];
    struct esk_broker_options options;
    struct esk_compute_pool *compute;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct esk_block *batches[2][16];
    uint32_t batch_count[2];
    uint64_t next_offset[2];
    enum esk_err failure; /* The result of the next produce. */
    uint64_t taken;
    struct esk_consume *waiting; /* The consume that waits in a long poll. */
    struct esk_broker_shard *waiting_at;
    bool cancelled;
    uint32_t produced;
    bool refuses_memory;                        /* Makes every esk_broker_memory_acquire fail. */
    bool holds_back[ESK_MEMORY_KINDS];          /* Makes reservations of that kind wait. */
    struct esk_memory_reservation *reservation; /* The latest reservation that waits. */
    struct esk_broker_shard *claimed_at;
} fake;

static inline void run_later(struct esk_mail *mail) {
    struct later *later = ESK_CONTAINER(mail, struct later, mail);
    later->run(later->operation, later->err);
    free(later);
}

static inline void answer_later(struct esk_broker_shard *shard, void *operation, enum esk_err err,
                                void (*run)(void *operation, enum esk_err err)) {
    struct later *later = esk_alloc(sizeof *later);
    *later = (struct later){{nullptr, run_later}, run, operation, err};
    esk_post(&shard->loop->executor, &later->mail);
}

static bool is_orders(struct esk_slice name) {
    return esk_slice_equal(name, esk_slice_text("orders"));
}

struct esk_broker_shard *esk_broker_shard(struct esk_broker *, uint32_t shard) {
    return &fake.shards[shard];
}
struct esk_loop *esk_broker_shard_loop(const struct esk_broker_shard *shard) {
    return shard->loop;
}
struct esk_compute_pool *esk_broker_compute_pool(const struct esk_broker_shard *) {
    return fake.compute;
}
const struct esk_broker_options *esk_broker_shard_options(const struct esk_broker_shard *) {
    return &fake.options;
}
bool esk_broker_is_standalone(const struct esk_broker_shard *) {
    return true;
}
bool esk_broker_is_isolated(const struct esk_broker_shard *) {
    return false;
}
bool esk_broker_topic_is_unconfirmed(const struct esk_broker_shard *shard, struct esk_slice topic,
                                     int64_t partition) {
    (void)shard, (void)topic, (void)partition;
    return false;
}
bool esk_broker_has_room(const struct esk_broker *) {
    return true;
}

bool esk_broker_ready(const struct esk_broker *) {
    return true;
}
bool esk_broker_memory_acquire(struct esk_broker_shard *, uint64_t bytes) {
    if (__atomic_load_n(&fake.refuses_memory, __ATOMIC_SEQ_CST)) {
        return false;
    }
    __atomic_add_fetch(&fake.taken, bytes, __ATOMIC_RELAXED);
    return true;
}
void esk_broker_memory_release(struct esk_broker_shard *, uint64_t bytes) {
    __atomic_sub_fetch(&fake.taken, bytes, __ATOMIC_RELAXED);
}
bool esk_broker_memory_charge(struct esk_broker_shard *shard, uint64_t *charged_bytes,
                              uint64_t bytes) {
    uint64_t total = *charged_bytes + bytes;
    esk_broker_memory_release(shard, *charged_bytes);
    bool is_given = esk_broker_memory_acquire(shard, total);
    *charged_bytes = is_given ? total : 0;
    return is_given;
}
bool esk_broker_memory_reserve(struct esk_broker_shard *shard,
                               struct esk_memory_reservation *reservation) {
    pthread_mutex_lock(&fake.mutex);
    reservation->is_granted = !fake.holds_back[reservation->kind];
    if (!reservation->is_granted) {
        fake.reservation = reservation;
        fake.claimed_at = shard;
        pthread_cond_broadcast(&fake.changed);
    }
    pthread_mutex_unlock(&fake.mutex);
    return reservation->is_granted && esk_broker_memory_acquire(shard, reservation->bytes);
}
bool esk_broker_memory_acquire_more(struct esk_broker_shard *shard,
                                    const struct esk_memory_reservation *, uint64_t bytes) {
    return esk_broker_memory_acquire(shard, bytes);
}
void esk_broker_memory_unreserve(struct esk_broker_shard *shard,
                                 struct esk_memory_reservation *reservation) {
    if (reservation->is_granted) {
        reservation->is_granted = false;
        esk_broker_memory_release(shard, reservation->bytes);
    }
    pthread_mutex_lock(&fake.mutex);
    if (fake.reservation == reservation) {
        fake.reservation = nullptr;
        pthread_cond_broadcast(&fake.changed);
    }
    pthread_mutex_unlock(&fake.mutex);
}
