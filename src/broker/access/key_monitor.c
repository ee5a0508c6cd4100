/* SPDX-License-Identifier: Apache-2.0 */
/* Ends the sessions of expired keys, and records in the catalogue when keys were last used. A shard
 * checks its keys periodically, from its first login with a key on.
 *
 * An expired key stays in the catalogue, and each node judges it by its own clock. A wrong clock
 * therefore does no lasting harm. A use that cannot be recorded is tried again at the next check.
 */
#include "broker/access/keys_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

#define CHECK_MS 30000 /* Also bounds how late a session ends after the clock was set forward. */
#define BATCH_MS 1000  /* The uses within this time share one catalogue entry. */
#define SEEN_PRECISION_MS 60000 /* Keeps busy shards from writing to the same word. */
#define RECORDED_PRECISION_MS 3600000

struct eski_key_monitor {
    struct esk_broker_shard *shard;
    struct esk_timer timer;
    uint64_t due_ns;
    struct esk_change change; /* In flight while change.done is not nullptr. */
    struct esk_buffer uses;
};

static bool has_unrecorded_use(const struct esk_key *key) {
    return esk_key_last_used_ms(key) - key->about.used_ms >= RECORDED_PRECISION_MS;
}

static enum esk_err decide_uses(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *) {
    struct esk_buffer *uses = &ESK_CONTAINER(change, struct eski_key_monitor, change)->uses;
    void *value;
    uses->size = 0;
    for (size_t position = 0;
         esk_u64_map_next(&catalogue->keys.by_id, &position, nullptr, &value);) {
        const struct esk_key *key = value;
        if (has_unrecorded_use(key)) {
            esk_buffer_u64(uses, key->about.id);
            esk_buffer_u64(uses, (uint64_t)esk_key_last_used_ms(key));
        }
    }
    if (uses->size > 0) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_KEYS_USED,
                                               .keys_used = {esk_buffer_slice(uses)}};
    }
    return ESK_OK;
}

static void on_recorded(struct esk_change *change, enum esk_err) {
    esk_buffer_fini(&ESK_CONTAINER(change, struct eski_key_monitor, change)->uses);
    change->done = nullptr;
}

static void record_uses(struct eski_key_monitor *monitor) {
    struct esk_broker_shard *shard = monitor->shard;
    if (monitor->change.done == nullptr && esk_broker_has_room(shard->broker) &&
        esk_broker_leader(shard, ESK_CATALOGUE_GROUP) != 0) {
        esk_buffer_init(&monitor->uses);
        monitor->change = (struct esk_change){
            .decide = decide_uses, .done = on_recorded, .reach = ESK_REACH_THIS_NODE};
        esk_change_submit(shard, &monitor->change);
    }
}

static void check_within(struct eski_key_monitor *monitor, int64_t delay_ms) {
    struct esk_loop *loop = monitor->shard->loop;
    uint64_t due_ns = esk_loop_now_ns(loop) + (uint64_t)ESK_MIN(delay_ms, CHECK_MS) * ESK_NS_PER_MS;
    if (due_ns < monitor->due_ns && !monitor->shard->stopping) {
        monitor->due_ns = due_ns;
        esk_timer_start(loop, &monitor->timer, due_ns);
    }
}

/* Returns whether a client uses the key without logging in again: it has a Kafka connection or a
 * waiting request, or has transferred records since the last check. */
static bool has_active_session(struct esk_key *key) {
    uint64_t bytes = key->usage->produced_bytes + key->usage->consumed_bytes;
    return atomic_exchange(&key->usage->used_bytes, bytes) != bytes ||
           !esk_list_empty(&key->watches);
}

static void check_keys(struct esk_timer *timer) {
    struct eski_key_monitor *monitor = ESK_CONTAINER(timer, struct eski_key_monitor, timer);
    const struct esk_broker_shard *shard = monitor->shard;
    int64_t now_ms = esk_wall_ms(shard->broker->options.platform);
    bool must_record = false;
    void *value;
    monitor->due_ns = UINT64_MAX;
    check_within(monitor, CHECK_MS);
    for (size_t at = 0; esk_u64_map_next(&shard->catalogue.keys.by_id, &at, nullptr, &value);) {
        struct esk_key *key = value;
        if (esk_key_has_expired(key, now_ms)) {
            esk_key_revoke(key);
        } else if (has_active_session(key)) {
            key->usage->used_ms = now_ms;
        }
        if (key->about.expires_ms > now_ms) {
            check_within(monitor, key->about.expires_ms - now_ms);
        }
        must_record |= has_unrecorded_use(key);
    }
    if (must_record) {
        record_uses(monitor);
    }
}

enum esk_err esk_broker_key_use(struct esk_broker_shard *shard, struct esk_key *key,
                                struct esk_error *error) {
    int64_t now_ms = esk_wall_ms(shard->broker->options.platform);
    if (esk_key_has_expired(key, now_ms)) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "the key has expired");
    }
    if (shard->key_monitor == nullptr) {
        shard->key_monitor = esk_alloc(sizeof *shard->key_monitor);
        *shard->key_monitor = (struct eski_key_monitor){
            .shard = shard, .timer.run = check_keys, .due_ns = UINT64_MAX};
    }
    if (key->revoked) { /* The key seemed expired until the clock was corrected. */
        key->revoked = false;
    }
    if (now_ms - key->usage->used_ms >= SEEN_PRECISION_MS) {
        key->usage->used_ms = now_ms;
        check_within(shard->key_monitor, has_unrecorded_use(key) ? BATCH_MS : CHECK_MS);
    }
    check_within(shard->key_monitor,
                 key->about.expires_ms != 0 ? key->about.expires_ms - now_ms : CHECK_MS);
    return ESK_OK;
}

void eski_key_monitor_stop(struct esk_broker_shard *shard) {
    if (shard->key_monitor != nullptr) {
        esk_timer_stop(shard->loop, &shard->key_monitor->timer);
    }
}
