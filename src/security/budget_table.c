/* SPDX-License-Identifier: Apache-2.0 */
/* A map of token buckets behind one lock; see budget_table.h. */
#include "security/budget_table.h"

#include "base/map.h"
#include "base/memory.h"
#include "base/time_units.h"
#include "security/budget.h"

#include <pthread.h>
#include <stdlib.h>

#define SWEEP_COUNT_MIN 1024

struct bucket {
    struct esk_budget budget;
    uint64_t rate;
    bool forgets;
    /* If the bucket forgets: the bytes of each of the latest seconds, up to `second`. */
    uint64_t second;
    uint64_t bytes[ESK_BUDGET_WINDOW_S];
};

struct esk_budget_table {
    pthread_mutex_t lock;
    struct esk_u64_map buckets;
    /* The size at which full buckets are dropped. It is twice what the last sweep kept, so that a
     * sweep costs a constant time for each new bucket. */
    size_t sweep_count;
};

struct esk_budget_table *esk_budget_table_create(void) {
    struct esk_budget_table *table = esk_alloc_zeroed(1, sizeof(*table));
    pthread_mutex_init(&table->lock, nullptr);
    esk_u64_map_init(&table->buckets);
    table->sweep_count = SWEEP_COUNT_MIN;
    return table;
}

void esk_budget_table_destroy(struct esk_budget_table *table) {
    if (table == nullptr) {
        return;
    }
    size_t position = 0;
    void *bucket;
    while (esk_u64_map_next(&table->buckets, &position, nullptr, &bucket)) {
        free(bucket);
    }
    esk_u64_map_fini(&table->buckets);
    pthread_mutex_destroy(&table->lock);
    free(table);
}

/* Forgives the debt that the bytes within the window cannot account for. */
static void forget_old_bytes(struct bucket *bucket, uint64_t now_ns) {
    uint64_t second = now_ns / ESK_NS_PER_S, recent_bytes = 0;
    if (!bucket->forgets || second <= bucket->second) {
        return;
    }
    for (uint64_t age = 0; age < ESK_BUDGET_WINDOW_S && age <= second; age++) {
        uint64_t *bytes = &bucket->bytes[(second - age) % ESK_BUDGET_WINDOW_S];
        *bytes = second - age > bucket->second ? 0 : *bytes;
        recent_bytes += *bytes;
    }
    bucket->second = second;
    esk_budget_forgive_beyond(&bucket->budget, bucket->rate, recent_bytes, now_ns);
}

static void drop_full_buckets(struct esk_budget_table *table, uint64_t now_ns) {
    struct esk_u64_map kept;
    size_t position = 0;
    uint64_t id;
    void *bucket;
    esk_u64_map_init(&kept);
    while (esk_u64_map_next(&table->buckets, &position, &id, &bucket)) {
        forget_old_bytes(bucket, now_ns);
        if (esk_budget_spent_percent(&((struct bucket *)bucket)->budget, now_ns) > 0) {
            esk_u64_map_put(&kept, id, bucket);
        } else {
            free(bucket);
        }
    }
    esk_u64_map_fini(&table->buckets);
    table->buckets = kept;
    table->sweep_count = SWEEP_COUNT_MIN + 2 * kept.count;
}

/* Returns the bucket, which is created if needed. The caller holds the lock. */
static struct bucket *open_bucket(struct esk_budget_table *table, uint64_t id, uint64_t rate,
                                  uint64_t now_ns, bool forgets) {
    struct bucket *bucket = esk_u64_map_get(&table->buckets, id);
    if (bucket == nullptr) {
        if (table->buckets.count >= table->sweep_count) {
            drop_full_buckets(table, now_ns);
        }
        bucket = esk_alloc_zeroed(1, sizeof(*bucket));
        esk_u64_map_put(&table->buckets, id, bucket);
    }
    if (bucket->rate != rate) {
        *bucket = (struct bucket){.rate = rate, .forgets = forgets};
    }
    forget_old_bytes(bucket, now_ns);
    return bucket;
}

static uint64_t debt_ns(const struct bucket *bucket, uint64_t now_ns) {
    uint64_t wait_ns = 0;
    (void)esk_budget_has(&bucket->budget, now_ns, &wait_ns);
    return wait_ns;
}

static void take(struct bucket *bucket, uint64_t bytes, uint64_t now_ns) {
    bucket->bytes[bucket->second % ESK_BUDGET_WINDOW_S] += bytes;
    esk_budget_charge(&bucket->budget, bucket->rate, bytes, now_ns);
}

/* Bytes that the bucket has forgotten, or that it held before it was reset, are not put back. */
static void put_back(struct bucket *bucket, const struct esk_budget_hold *hold) {
    uint64_t *counted = &bucket->bytes[hold->second % ESK_BUDGET_WINDOW_S];
    if (hold->rate == bucket->rate && hold->second + ESK_BUDGET_WINDOW_S > bucket->second &&
        *counted >= hold->bytes) {
        *counted -= hold->bytes;
        esk_budget_refund(&bucket->budget, bucket->rate, hold->bytes);
    }
}

static uint64_t charge(struct esk_budget_table *table, uint64_t id, uint64_t rate, uint64_t bytes,
                       uint64_t now_ns, bool forgets) {
    pthread_mutex_lock(&table->lock);
    struct bucket *bucket = open_bucket(table, id, rate, now_ns, forgets);
    take(bucket, bytes, now_ns);
    uint64_t wait_ns = debt_ns(bucket, now_ns);
    pthread_mutex_unlock(&table->lock);
    return wait_ns;
}

bool esk_budget_table_exchange(struct esk_budget_table *table,
                               const struct esk_budget_hold *returned,
                               struct esk_budget_hold *taken, uint64_t debt_max_ns, uint64_t now_ns,
                               uint64_t *wait_ns) {
    pthread_mutex_lock(&table->lock);
    struct bucket *bucket = open_bucket(table, taken->id, taken->rate, now_ns, true);
    if (returned != nullptr && returned->id == taken->id) {
        put_back(bucket, returned);
    }
    bool is_taken = debt_ns(bucket, now_ns) <= debt_max_ns;
    if (is_taken) {
        take(bucket, taken->bytes, now_ns);
        taken->second = bucket->second;
    }
    *wait_ns = debt_ns(bucket, now_ns);
    pthread_mutex_unlock(&table->lock);
    return is_taken;
}

uint64_t esk_budget_table_charge(struct esk_budget_table *table, uint64_t id, uint64_t rate,
                                 uint64_t bytes, uint64_t now_ns) {
    return charge(table, id, rate, bytes, now_ns, false);
}

uint64_t esk_budget_table_charge_in_window(struct esk_budget_table *table, uint64_t id,
                                           uint64_t rate, uint64_t bytes, uint64_t now_ns) {
    return charge(table, id, rate, bytes, now_ns, true);
}

size_t esk_budget_table_count(struct esk_budget_table *table) {
    pthread_mutex_lock(&table->lock);
    size_t count = table->buckets.count;
    pthread_mutex_unlock(&table->lock);
    return count;
}
