/* SPDX-License-Identifier: Apache-2.0 */
/* A node's tiered storage state, shared by all shards: the object store, dedicated threads that may
 * block on it, the throttling backoff, the store's clock, and whether this node may write. */
#pragma once

#include "base/min_max.h"
#include "base/time_units.h"
#include "observe/log.h"
#include "platform/platform.h"
#include "tier/manifest_items.h"

/* If the machine's clock and the object store's differ by more than these 15 minutes, the skew that
 * request signatures allow, no object counts as old enough to delete. */
#define ESK_TIER_SKEW_MS_MAX 900000
#define ESK_TIER_UPLOADERS 4
#define ESK_TIER_READERS 8
#define ESK_TIER_FAILURES_MIN 3 /* This many failures in a row show in the cluster's health. */

/* Where a data directory is, as two hashes that are always odd. */
struct esk_tier_place {
    uint64_t in_boot; /* No copy has this value, but it changes when the machine boots. */
    uint64_t on_host; /* This value survives a boot, but a clone of the whole machine has it too. */
};

struct esk_tier_options {
    struct esk_store *store; /* Borrowed. */
    uint64_t timeout_ms;     /* How long a read from the object store may wait without progress. */
    /* The least time between two uploads of a metadata copy (of a manifest, for example) that keeps
     * changing. */
    uint64_t interval_ms;
    /* How long an object stays in the object store after it is no longer needed. Comments call this
     * delay "a day", its default. */
    uint64_t delete_delay_ms;
    /* The age at which the active segment is sealed, so that it can be uploaded, if its topic has
     * no segment_ms. */
    uint64_t seal_ms;
    uint64_t object_bytes; /* Segments are combined into one object up to this size. */
    uint32_t page_items;
    bool is_rehearsal; /* The broker never claims the store, and so only reads it. */
    /* Returns the place of the data directory of the node at `address`, which may be nullptr.
     * Blocks. Without this function, the broker makes no inquiry (broker/tier/inquiry_private.h).
     */
    struct esk_tier_place (*locate)(struct esk_platform *platform, const char *folder,
                                    const char *address);
};
#define ESK_TIER_DEFAULTS                                                                          \
    ((struct esk_tier_options){.timeout_ms = 10000,                                                \
                               .interval_ms = 30000,                                               \
                               .delete_delay_ms = 86400000,                                        \
                               .seal_ms = 86400000,                                                \
                               .object_bytes = 64u << 20,                                          \
                               .page_items = ESK_MANIFEST_PAGE_ITEMS})

enum esk_tier_claim_state {
    /* This node has not confirmed the cluster's claim (its ownership mark in the object store)
     * since startup. */
    ESK_TIER_UNCHECKED,
    ESK_TIER_CLAIMED,
    /* The object store has a claim that is not in the catalogue, so another cluster may be writing
     * there. */
    ESK_TIER_CONTESTED,
    ESK_TIER_MISSING,   /* The store no longer has any claim of this cluster. */
    ESK_TIER_INQUIRING, /* This data directory may be a copy, and waits for its original's answer.
                         */
    ESK_TIER_REHEARSAL,
};

/* The work whose failures are judged apart, so that no success hides another's failure. */
enum esk_tier_duty {
    ESK_TIER_DUTY_LIST_CLAIMS,
    ESK_TIER_DUTY_WRITE_CLAIM,
    ESK_TIER_DUTY_COPY_CATALOGUE,
    ESK_TIER_DUTY_COPY_COMMITS,
    ESK_TIER_DUTY_CLEAR_TOPICS,
    ESK_TIER_DUTY_COUNT,
};

/* Any thread may update these metrics. */
struct esk_tier_metrics {
    struct esk_counter uploads, uploaded_bytes, downloaded_bytes, deletions, errors;
    struct esk_counter cache_bytes;
    struct esk_counter is_writable;
};

struct esk_tier {
    struct esk_tier_options options;
    struct esk_platform *platform;
    const struct esk_log *log;
    struct esk_executor *uploaders, *readers;
    struct esk_tier_metrics metrics;
    /* Written by the tier manager (broker/tier): */
    _Atomic enum esk_tier_claim_state claim_state;
    _Atomic uint64_t claim;
    /* When the attempt to write the current claim to the object store began. */
    _Atomic uint64_t claimed_ns;
    /* Set to make the tier manager write a new claim, which checks the cluster's ownership before
     * objects are deleted. */
    atomic_bool wants_claim;
    /* Another broker may be the original, so no object is deleted (broker/tier/objections.c). */
    atomic_bool is_objected_to;
    atomic_bool has_failed[ESK_TIER_DUTY_COUNT]; /* Whether each duty's last run has failed. */
    /* The partitions with a task that keeps failing. Each shard's tier scheduler adds its own. */
    atomic_uint failing_partitions;
    /* Private to tier.c: */
    atomic_uint calls_out;
    atomic_uint failed_calls, failed_reads; /* Since the last one that succeeded. */
    _Atomic uint64_t read_failed_ns;
    _Atomic uint64_t lacks_object_until_ns; /* Set by a read whose object is missing. */
    _Atomic uint64_t pause_ns, paused_until_ns;
    _Atomic int64_t clock_ms; /* The store's clock minus the monotonic clock; 0 if unknown. */
    /* Added to the monotonic clock, this gives a lower bound on the current time that a majority of
     * nodes confirms; 0 if unknown. */
    _Atomic int64_t cluster_ms;
    _Atomic uint64_t failure_log_ns, retry_log_ns; /* When the next such line may be logged. */
    _Atomic(struct esk_tier_failure *) last_failure;
};

/* The most recent failure. */
struct esk_tier_failure {
    int64_t time_ms; /* 0 if nothing has failed. */
    struct esk_error error;
};

/* --- tier.c; any thread --- */

struct esk_tier *esk_tier_create(const struct esk_tier_options *options,
                                 struct esk_platform *platform, const struct esk_log *log);
void esk_tier_destroy(struct esk_tier *tier); /* nullptr is allowed. */

static inline void esk_tier_count(struct esk_counter *counter, uint64_t more) {
    atomic_fetch_add_explicit(&counter->value, more, memory_order_relaxed);
}
static inline bool esk_tier_is_closing(const struct esk_tier *tier) {
    return atomic_load(&tier->options.store->is_closing);
}
static inline bool esk_tier_is_writable(const struct esk_tier *tier) {
    return atomic_load(&tier->claim_state) == ESK_TIER_CLAIMED && !esk_tier_is_closing(tier);
}
/* Returns the interval at which tiered storage polls for work. */
static inline uint64_t esk_tier_tick_ns(const struct esk_tier *tier) {
    uint64_t interval_ms = tier->options.interval_ms;
    return ESK_MIN(interval_ms, 1000) * ESK_NS_PER_MS;
}
/* Returns the least time between the end of one change of an object and the next. It is a second
 * if the store demands that, unless --tier-interval asks for more frequent uploads. */
static inline uint64_t esk_tier_rewrite_pause_ns(const struct esk_tier *tier) {
    return tier->options.store->limits_rewrites ? esk_tier_tick_ns(tier) : 0;
}

/* Sets *skew_ms to the machine's clock minus the store's. Returns false if the store's time is not
 * known yet. */
bool esk_tier_skew(const struct esk_tier *tier, int64_t *skew_ms);
/* Sets the earliest time that a majority of the nodes confirms, as an offset from the monotonic
 * clock. esk_tier_stamp_ms and esk_tier_horizon_ms then also respect that time. This matters for a
 * folder store, whose clock is only this machine's. */
void esk_tier_set_cluster_time(struct esk_tier *tier, int64_t earliest_offset_ms);
/* Returns the latest of the machine's, the object store's and the cluster's time, for recording
 * when an event happened. */
int64_t esk_tier_stamp_ms(const struct esk_tier *tier);
/* Returns a time such that anything whose esk_tier_stamp_ms is at or before it is certainly at
 * least age_ms old. Returns INT64_MIN if the clocks disagree, the store's clock is unknown, or
 * `tier` is nullptr. */
int64_t esk_tier_horizon_ms(const struct esk_tier *tier, uint64_t age_ms);

/* Counts a failure and keeps it for the status. Logs at most one failure per interval_ms. */
void esk_tier_report_failure(struct esk_tier *tier, const struct esk_error *error);
struct esk_tier_failure esk_tier_last_failure(struct esk_tier *tier);
/* Records the outcome of a duty for the health, and returns `err`. */
enum esk_err esk_tier_record_duty(struct esk_tier *tier, enum esk_tier_duty duty, enum esk_err err);
/* Records the outcome of a download for a consumer. */
void esk_tier_record_read(struct esk_tier *tier, enum esk_err err);
/* Returns whether a recent download has found its object missing. */
bool esk_tier_lacks_object(const struct esk_tier *tier);
/* Returns whether the calls, the recent reads, a duty or a partition's task keep failing, an object
 * is missing, or the store's claim forbids uploads. */
bool esk_tier_is_failing(const struct esk_tier *tier);

/* Calls the object store from a worker, after waiting out any throttling backoff. Repeats the call
 * after a transient failure, with growing pauses. Only the last outcome counts. It
 * gives up after ten attempts, or when failures have lasted for twice the timeout; an urgent call
 * does so sooner. A write is not repeated after the claim was lost. An error names the object. */
enum esk_err esk_tier_call(struct esk_tier *tier, struct esk_store_call *call,
                           struct esk_error *error);
/* Returns whether to read again after `err`, because the bytes may have been damaged on their way.
 * Increments *reads, which starts at 0. */
bool esk_tier_rereads(enum esk_err err, unsigned *reads);
