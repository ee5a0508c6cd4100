/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one node's referrals and sightings; see referrals.h. Nothing runs on a timer: old entries
 * are freed when a map is full, and before a report. */
#include "broker/report/clients/referrals.h"

#include "base/hash.h"
#include "broker/report/clients/table_private.h"
#include "model/client_id.h"

#include <pthread.h>
#include <stdlib.h>

#define STREAKS_MAX 512
#define VISITORS_MAX 4096
#define SWEEP_INTERVAL_MS 1000

/* Both kinds of entry begin with the time of their last use. */
struct streak {
    uint64_t last_ms, first_ms;
    uint32_t node, count;
    enum esk_referral_kind kind;
    char listener[64], client_id[ESKI_CLIENT_ID_BYTES], host[48], address[272];
};

struct visitor {
    uint64_t last_ms, arrived_ms;
    struct esk_client_hashes client;
    bool was_referred, has_arrived;
};

struct entries {
    struct esk_u64_map map;
    uint64_t swept_ms;
};

struct esk_referrals {
    pthread_mutex_t mutex; /* Guards the members that follow. */
    struct entries streaks, visitors;
    uint64_t overflowed_ms; /* When a visitor last found no room; 0 if none has. */
};

/* FNV-1a over as much as a streak keeps. esk_hash64 differs between processes. */
static uint32_t hash_text(struct esk_slice text, size_t size_max) {
    uint32_t hash = 0x811c9dc5;
    for (size_t i = 0; i < ESK_MIN(text.size, size_max); i++) {
        hash = (hash ^ text.data[i]) * 0x01000193;
    }
    return hash;
}

struct esk_client_hashes esk_client_hashes_of(const struct esk_referred_client *client) {
    const struct streak *kept = nullptr;
    char id[sizeof kept->client_id];
    eski_client_keep_text(id, sizeof id, client->id);
    return (struct esk_client_hashes){hash_text(client->listener, sizeof kept->listener - 1),
                                      hash_text(esk_client_id_stem(esk_slice_text(id)), sizeof id),
                                      hash_text(client->host, sizeof kept->host - 1)};
}

static uint64_t age_ms(uint64_t now_ms, uint64_t time_ms) {
    return now_ms - ESK_MIN(now_ms, time_ms);
}

static void sweep(struct entries *entries, uint64_t idle_ms, uint64_t now_ms) {
    uint64_t key;
    void *entry;
    entries->swept_ms = now_ms;
    for (size_t at = 0; esk_u64_map_next(&entries->map, &at, &key, &entry);) {
        if (age_ms(now_ms, *(const uint64_t *)entry) >= idle_ms) {
            free(esk_u64_map_remove(&entries->map, key));
        }
    }
}

struct esk_referrals *esk_referrals_create(void) {
    struct esk_referrals *referrals = esk_alloc_zeroed(1, sizeof(*referrals));
    pthread_mutex_init(&referrals->mutex, nullptr);
    return referrals;
}

void esk_referrals_destroy(struct esk_referrals *referrals) {
    if (referrals != nullptr) {
        sweep(&referrals->streaks, 0, 0);
        sweep(&referrals->visitors, 0, 0);
        esk_u64_map_fini(&referrals->streaks.map);
        esk_u64_map_fini(&referrals->visitors.map);
        pthread_mutex_destroy(&referrals->mutex);
        free(referrals);
    }
}

struct bounds {
    size_t entry_size, count_max;
    uint64_t idle_ms; /* A full map drops the entries that have been unused for this long. */
};

/* Finds the entry, or creates a zeroed one. Returns nullptr if there is no room. */
static void *find(struct entries *entries, struct bounds bounds, uint64_t key, uint64_t now_ms) {
    void *entry = esk_u64_map_get(&entries->map, key);
    if (entry == nullptr && entries->map.count == bounds.count_max &&
        now_ms >= entries->swept_ms + SWEEP_INTERVAL_MS) {
        sweep(entries, bounds.idle_ms, now_ms);
    }
    if (entry == nullptr && entries->map.count < bounds.count_max) {
        entry = esk_alloc_zeroed(1, bounds.entry_size);
        (void)esk_u64_map_put(&entries->map, key, entry);
    }
    return entry;
}

static void note_visitor(struct esk_referrals *referrals, struct esk_client_hashes client,
                         bool is_arrival, uint64_t now_ms) {
    const struct bounds bounds = {sizeof(struct visitor), VISITORS_MAX, ESK_CLIENTS_WINDOW_MS};
    struct visitor *visitor =
        find(&referrals->visitors, bounds, esk_hash64(&client, sizeof client), now_ms);
    if (visitor == nullptr) {
        referrals->overflowed_ms = is_arrival ? now_ms : referrals->overflowed_ms;
        return;
    }
    visitor->client = client;
    visitor->last_ms = now_ms;
    visitor->was_referred |= !is_arrival;
    visitor->has_arrived |= is_arrival;
    visitor->arrived_ms = is_arrival ? now_ms : visitor->arrived_ms;
}

void esk_referrals_arrive(struct esk_referrals *referrals, const struct esk_referred_client *client,
                          uint64_t now_ms) {
    const struct esk_client_hashes hashes = esk_client_hashes_of(client);
    pthread_mutex_lock(&referrals->mutex);
    note_visitor(referrals, hashes, true, now_ms);
    pthread_mutex_unlock(&referrals->mutex);
}

static void extend(struct streak *streak, const struct esk_referral *referral, uint64_t now_ms) {
    if (streak->count == 0 || now_ms > streak->last_ms + ESK_REFERRAL_PAUSE_MS_MAX) {
        *streak =
            (struct streak){.first_ms = now_ms, .node = referral->node, .kind = referral->kind};
        eski_client_keep_text(streak->listener, sizeof streak->listener, referral->client.listener);
        eski_client_keep_text(streak->client_id, sizeof streak->client_id, referral->client.id);
        eski_client_keep_text(streak->host, sizeof streak->host, referral->client.host);
    }
    eski_client_keep_text(streak->address, sizeof streak->address, referral->address);
    streak->last_ms = ESK_MAX(streak->last_ms, now_ms);
    streak->count += streak->count < UINT32_MAX;
}

void esk_referrals_add(struct esk_referrals *referrals, const struct esk_referral *referral,
                       uint64_t now_ms) {
    const struct bounds bounds = {sizeof(struct streak), STREAKS_MAX, ESK_REFERRAL_PAUSE_MS_MAX};
    const struct esk_client_hashes client = esk_client_hashes_of(&referral->client);
    const uint32_t key[] = {client.listener, client.stem, client.host, referral->node,
                            referral->kind};
    pthread_mutex_lock(&referrals->mutex);
    note_visitor(referrals, client, false, now_ms);
    struct streak *streak = find(&referrals->streaks, bounds, esk_hash64(key, sizeof key), now_ms);
    if (streak != nullptr) {
        extend(streak, referral, now_ms);
    }
    pthread_mutex_unlock(&referrals->mutex);
}

struct esk_referral_report esk_referrals_report(struct esk_referrals *referrals, uint64_t uptime_ms,
                                                uint64_t now_ms, struct esk_arena *arena) {
    struct esk_referral_report report = {.complete_ms = ESK_MIN(uptime_ms, ESK_CLIENTS_WINDOW_MS)};
    const struct esk_u64_map *streaks = &referrals->streaks.map;
    const struct esk_u64_map *visitors = &referrals->visitors.map;
    uint64_t key;
    void *entry;
    pthread_mutex_lock(&referrals->mutex);
    sweep(&referrals->streaks, ESK_CLIENTS_WINDOW_MS, now_ms);
    sweep(&referrals->visitors, ESK_CLIENTS_WINDOW_MS, now_ms);
    if (referrals->overflowed_ms != 0) {
        report.complete_ms = ESK_MIN(report.complete_ms, age_ms(now_ms, referrals->overflowed_ms));
    }
    report.referrals = esk_arena_alloc_array(arena, streaks->count, sizeof *report.referrals);
    for (size_t at = 0; esk_u64_map_next(streaks, &at, &key, &entry);) {
        const struct streak *streak = entry;
        report.referrals[report.referral_count++] = (struct esk_referral){
            .client = {esk_arena_copy(arena, esk_slice_text(streak->listener)),
                       esk_arena_copy(arena, esk_slice_text(streak->client_id)),
                       esk_arena_copy(arena, esk_slice_text(streak->host))},
            .kind = streak->kind,
            .node = streak->node,
            .address = esk_arena_copy(arena, esk_slice_text(streak->address)),
            .count = streak->count,
            .first_age_ms = age_ms(now_ms, streak->first_ms),
            .last_age_ms = age_ms(now_ms, streak->last_ms),
        };
    }
    report.sightings = esk_arena_alloc_array(arena, visitors->count, sizeof *report.sightings);
    for (size_t at = 0; esk_u64_map_next(visitors, &at, &key, &entry);) {
        const struct visitor *visitor = entry;
        uint64_t arrival_ms = age_ms(now_ms, visitor->arrived_ms);
        bool is_recent = visitor->has_arrived && arrival_ms < ESK_CLIENTS_WINDOW_MS;
        report.sightings[report.sighting_count++] = (struct esk_sighting){
            visitor->client, visitor->was_referred, is_recent ? arrival_ms : ESK_AGE_NEVER};
    }
    pthread_mutex_unlock(&referrals->mutex);
    return report;
}

void esk_referral_report_serde(struct esk_serde *serde, struct esk_referral_report *report) {
    ESK_SERDE(serde, report->node);
    ESK_SERDE(serde, report->complete_ms);
    ESK_SERDE_ARRAY(serde, report->referrals, report->referral_count);
    for (size_t i = 0; i < report->referral_count; i++) {
        struct esk_referral *referral = &report->referrals[i];
        esk_serde_bytes(serde, &referral->client.listener);
        esk_serde_bytes(serde, &referral->client.id);
        esk_serde_bytes(serde, &referral->client.host);
        ESK_SERDE(serde, referral->kind);
        ESK_SERDE(serde, referral->node);
        esk_serde_bytes(serde, &referral->address);
        ESK_SERDE(serde, referral->count);
        ESK_SERDE(serde, referral->first_age_ms);
        ESK_SERDE(serde, referral->last_age_ms);
    }
    ESK_SERDE_ARRAY(serde, report->sightings, report->sighting_count);
    for (size_t i = 0; i < report->sighting_count; i++) {
        struct esk_sighting *sighting = &report->sightings[i];
        ESK_SERDE(serde, sighting->client.listener);
        ESK_SERDE(serde, sighting->client.stem);
        ESK_SERDE(serde, sighting->client.host);
        ESK_SERDE(serde, sighting->was_referred);
        ESK_SERDE(serde, sighting->arrival_age_ms);
    }
}
