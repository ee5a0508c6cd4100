/* SPDX-License-Identifier: Apache-2.0 */
/* Shared definitions of the tiered storage scenario: an object store that injects faults and checks
 * deletions (tier_store.c), one client with a model of the log (tier_client.c), and the broker's
 * restarts (tier_scenario.c). */
#pragma once

#include "base/time_units.h"
#include "broker/broker.h"
#include "broker/tier/tier.h"
#include "run.h"

#define TIER_INTERVAL_MS 50
#define TIER_TIMEOUT_MS 200
#define TIER_DELAY_MS 1000 /* The deletion delay, which stands for a day. */
#define TIER_RECORDS_MAX 4096

struct tier_object {
    struct esk_remote_path path;
    struct esk_buffer bytes;
    uint64_t lands_ns; /* When a PUT in flight takes effect; otherwise 0. */
    /* Its records' end offset, once a manifest copy has listed it; otherwise 0. */
    uint64_t end_offset;
    uint64_t unnamed_ns; /* Since when the manifest copies no longer need it; 0 while they do. */
};

enum tier_store_mode {
    STORE_HEALTHY,
    STORE_FLAKY,  /* Refusals, lost responses, late PUTs, and corruption in both directions. */
    STORE_BUSY,   /* Every call is throttled, as with HTTP 503. */
    STORE_FROZEN, /* Calls do not return while the mode lasts. */
};

struct tier_store {
    struct esk_store store;
    struct sim_run *run;
    struct tier_object *objects;
    size_t count;
    enum tier_store_mode mode;
    bool has_checksums;
    int64_t lag_ms;      /* How far the store's clock lags. */
    bool is_forbidden;   /* The broker has seen a rival cluster's claim and must not write. */
    uint64_t gone_ns;    /* When the topic was deleted; otherwise 0. */
    size_t loose_count;  /* The objects outside pages in the last manifest copy. */
    uint64_t copied_end; /* The end offset of that copy. */
};

void tier_store_init(struct tier_store *store, struct sim_run *run);
struct tier_object *tier_store_add(struct tier_store *store, const char *name);
struct tier_object *tier_store_find(struct tier_store *store, const char *name);
size_t tier_store_count(const struct tier_store *store, const char *part_of_name);

/* A record's value is derived from its offset. */
struct tier_record {
    uint64_t offset;
    uint64_t sent_ns;
};

struct tier_client {
    struct sim_run *run;
    struct esk_broker_shard *shard;
    struct tier_record records[TIER_RECORDS_MAX];
    size_t count;
    uint64_t end_offset; /* The offset after the last acknowledged record. */
    struct esk_uuid cluster;
    int64_t retention_ms, retention_bytes;
    uint64_t excused_offset; /* A start offset already justified by a trim or an earlier check. */
    bool start_is_stable;
};

/* The functions below block the calling thread. A failed check fails the run and does not
 * return. */
#define TIER_REQUIRE(run, holds, ...)                                                              \
    ((holds) ? (void)0                                                                             \
             : (sim_run_fail(run, __VA_ARGS__),                                                    \
                esk_pause(&(run)->world.platform, 1000 * ESK_NS_PER_S)))

void tier_create_topic(struct tier_client *client);
void tier_delete_topic(struct tier_client *client);
void tier_produce(struct tier_client *client);
void tier_trim(struct tier_client *client, uint64_t offset);
/* Reads and checks records, and advances *offset. Returns false and sets *error if tiered storage
 * failed. */
bool tier_consume(struct tier_client *client, uint64_t *offset, struct esk_error *error);
enum esk_err tier_operate(struct tier_client *client, struct esk_tier_operation *operation);
/* Fills *status, checks the only partition's start offset, and returns its stats. */
struct esk_tier_stats tier_get_stats(struct tier_client *client, struct esk_tier_status *status);
