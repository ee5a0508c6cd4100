/* SPDX-License-Identifier: Apache-2.0 */
/* Implements kafka_referrals.h. Clients are told apart by their client ids and not by their
 * addresses, because NAT can give one client another address at each node. */
#include "broker/report/kafka_referrals.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "model/client_id.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define SLOT_COUNT 256
#define REPEATS_MIN 5
/* Clients retry a connection at least every 10 s, and refresh metadata far less often. */
#define PAUSE_MS_MAX 15000

struct slot {
    uint64_t key, first_ms, last_ms;
    uint32_t node, count;
    bool is_to_coordinator;
    char listener[64], client_id[64], client_host[48], address[128];
};

struct esk_referrals {
    pthread_mutex_t mutex; /* Guards the members that follow. */
    uint8_t arrivals[ESK_ARRIVAL_BYTES];
    struct slot slots[SLOT_COUNT];
};

struct esk_referrals *esk_referrals_create(void) {
    struct esk_referrals *referrals = esk_alloc_zeroed(1, sizeof(*referrals));
    pthread_mutex_init(&referrals->mutex, NULL);
    return referrals;
}

void esk_referrals_destroy(struct esk_referrals *referrals) {
    if (referrals != NULL) {
        pthread_mutex_destroy(&referrals->mutex);
        free(referrals);
    }
}

void esk_broker_refer(const struct esk_broker_shard *shard, const struct esk_referral *referral) {
    esk_referrals_add(shard->broker->referrals, referral,
                      esk_loop_now_ns(shard->loop) / ESK_NS_PER_MS);
}

void esk_broker_note_arrival(const struct esk_broker_shard *shard, struct esk_slice listener,
                             struct esk_slice client_id) {
    esk_referrals_arrive(shard->broker->referrals, listener, client_id);
}

/* All nodes must compute the same hash, so it is FNV-1a, over as much as a slot keeps. */
static uint64_t hash_text(uint64_t hash, struct esk_slice text) {
    for (size_t i = 0; i < ESK_MIN(text.size, sizeof(((struct slot *)0)->client_id) - 1); i++) {
        hash = (hash ^ text.data[i]) * UINT64_C(0x100000001b3);
    }
    return (hash ^ 0xff) * UINT64_C(0x100000001b3);
}

static uint64_t listener_hash(struct esk_slice listener) {
    return hash_text(UINT64_C(0xcbf29ce484222325), listener);
}

static uint64_t client_hash(struct esk_slice listener, struct esk_slice client_id) {
    client_id.size = ESK_MIN(client_id.size, sizeof(((struct slot *)0)->client_id) - 1);
    return hash_text(listener_hash(listener), esk_client_id_stem(client_id));
}

static size_t bit_of(uint64_t hash) {
    return (size_t)(hash >> 32) % ((size_t)ESK_ARRIVAL_BYTES * 8);
}

void esk_referrals_arrive(struct esk_referrals *referrals, struct esk_slice listener,
                          struct esk_slice client_id) {
    const size_t bits[] = {bit_of(listener_hash(listener)),
                           bit_of(client_hash(listener, client_id))};
    pthread_mutex_lock(&referrals->mutex);
    for (size_t i = 0; i < 2; i++) {
        referrals->arrivals[bits[i] / 8] |= (uint8_t)(1u << bits[i] % 8);
    }
    pthread_mutex_unlock(&referrals->mutex);
}

#define KEEP_TEXT(field, text)                                                                     \
    snprintf(field, sizeof(field), "%.*s", (int)ESK_MIN((text).size, sizeof(field) - 1),           \
             (text).size > 0 ? (const char *)(text).data : "")

void esk_referrals_add(struct esk_referrals *referrals, const struct esk_referral *referral,
                       uint64_t now_ms) {
    uint64_t key = (client_hash(referral->listener, referral->client_id) >> 16) +
                   2 * (uint64_t)referral->node + referral->is_to_coordinator;
    struct slot *slot = &referrals->slots[key % SLOT_COUNT];
    pthread_mutex_lock(&referrals->mutex);
    if (slot->count == 0 || slot->key != key || now_ms > slot->last_ms + PAUSE_MS_MAX) {
        *slot = (struct slot){.key = key,
                              .first_ms = now_ms,
                              .node = referral->node,
                              .is_to_coordinator = referral->is_to_coordinator};
        KEEP_TEXT(slot->listener, referral->listener);
        KEEP_TEXT(slot->client_id, referral->client_id);
        KEEP_TEXT(slot->client_host, referral->client_host);
    }
    KEEP_TEXT(slot->address, referral->address);
    slot->last_ms = ESK_MAX(slot->last_ms, now_ms);
    slot->count += slot->count < UINT32_MAX;
    pthread_mutex_unlock(&referrals->mutex);
}

void esk_referrals_report(struct esk_referrals *referrals, uint64_t now_ms, struct esk_arena *arena,
                          struct esk_referral_report *report) {
    report->referrals = esk_arena_alloc_array(arena, SLOT_COUNT, sizeof(*report->referrals));
    report->count = 0;
    pthread_mutex_lock(&referrals->mutex);
    memcpy(report->arrivals, referrals->arrivals, ESK_ARRIVAL_BYTES);
    for (const struct slot *slot = referrals->slots; slot < referrals->slots + SLOT_COUNT; slot++) {
        if (slot->count >= REPEATS_MIN && now_ms <= slot->last_ms + PAUSE_MS_MAX) {
            report->referrals[report->count++] = (struct esk_referral){
                .node = slot->node,
                .is_to_coordinator = slot->is_to_coordinator,
                .listener = esk_arena_copy(arena, esk_slice_text(slot->listener)),
                .client_id = esk_arena_copy(arena, esk_slice_text(slot->client_id)),
                .client_host = esk_arena_copy(arena, esk_slice_text(slot->client_host)),
                .address = esk_arena_copy(arena, esk_slice_text(slot->address)),
                .count = slot->count,
                .first_age_ms = now_ms - ESK_MIN(now_ms, slot->first_ms),
                .last_age_ms = now_ms - ESK_MIN(now_ms, slot->last_ms),
            };
        }
    }
    pthread_mutex_unlock(&referrals->mutex);
}

void esk_referral_report_serde(struct esk_serde *serde, struct esk_referral_report *report) {
    ESK_SERDE(serde, report->uptime_ms);
    esk_serde_fixed(serde, report->arrivals, ESK_ARRIVAL_BYTES);
    ESK_SERDE_ARRAY(serde, report->referrals, report->count);
    for (size_t i = 0; i < report->count; i++) {
        struct esk_referral *referral = &report->referrals[i];
        ESK_SERDE(serde, referral->node);
        ESK_SERDE(serde, referral->is_to_coordinator);
        esk_serde_bytes(serde, &referral->listener);
        esk_serde_bytes(serde, &referral->client_id);
        esk_serde_bytes(serde, &referral->client_host);
        esk_serde_bytes(serde, &referral->address);
        ESK_SERDE(serde, referral->count);
        ESK_SERDE(serde, referral->first_age_ms);
        ESK_SERDE(serde, referral->last_age_ms);
    }
}

/* A client must go to its coordinator. It may have no use for a topic's leader, so that counts only
 * if no client at all has arrived there. */
uint64_t esk_referral_futile_ms(const struct esk_referral *referral,
                                const struct esk_referral_report *target) {
    size_t bit =
        bit_of(referral->is_to_coordinator ? client_hash(referral->listener, referral->client_id)
                                           : listener_hash(referral->listener));
    uint64_t first_age_ms = ESK_MIN(referral->first_age_ms, target->uptime_ms);
    bool has_arrived = (target->arrivals[bit / 8] >> bit % 8) & 1;
    return has_arrived ? 0 : first_age_ms - ESK_MIN(first_age_ms, referral->last_age_ms);
}
