/* SPDX-License-Identifier: Apache-2.0 */
/* Calls the object store with retries and a shared backoff, compares clocks, and records failures.
 */
#include "tier/tier.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "observe/progress.h"

#include <stdlib.h>

#define PAUSE_NS_MIN (20 * ESK_NS_PER_MS)
/* How often a worker that waits out a throttling backoff checks for shutdown. */
#define PAUSE_SLICE_NS (50 * ESK_NS_PER_MS)
/* A clock skew up to this counts as none, to allow for the Date header's whole seconds and for
 * latency. */
#define DATE_MS_ERROR 2000
/* Only clients repeat reads, so failed ones count for this many times interval_ms. */
#define FAILED_READ_INTERVALS 2
#define READS_MAX 3 /* How often bytes that arrive damaged are read. */
/* The attempts at one call. The pauses between them add up to about 10 s, or 0.4 s if urgent. */
#define ATTEMPTS_MAX 10
#define URGENT_ATTEMPTS_MAX 5

struct esk_tier *esk_tier_create(const struct esk_tier_options *options,
                                 struct esk_platform *platform, const struct esk_log *log) {
    struct esk_tier *tier = esk_alloc(sizeof(*tier));
    *tier = (struct esk_tier){.options = *options, .platform = platform, .log = log};
    tier->uploaders = esk_worker_create(platform, "uploader", ESK_TIER_UPLOADERS);
    tier->readers = esk_worker_create(platform, "remote reader", ESK_TIER_READERS);
    return tier;
}

void esk_tier_destroy(struct esk_tier *tier) {
    if (tier != nullptr) {
        esk_worker_destroy(tier->platform, tier->uploaders);
        esk_worker_destroy(tier->platform, tier->readers);
        free(atomic_load(&tier->last_failure));
        free(tier);
    }
}

/* --- Comparing the clocks of the machine, the object store and the cluster --- */

static int64_t steady_ms(const struct esk_tier *tier) {
    return (int64_t)(esk_monotonic_ns(tier->platform) / ESK_NS_PER_MS);
}

static bool read_clocks(const struct esk_tier *tier, int64_t *wall_ms, int64_t *skew_ms) {
    int64_t clock_ms = atomic_load(&tier->clock_ms);
    *wall_ms = esk_wall_ms(tier->platform);
    *skew_ms = *wall_ms - (clock_ms + steady_ms(tier));
    if (clock_ms == 0 || llabs(*skew_ms) <= DATE_MS_ERROR) {
        *skew_ms = 0;
    }
    return clock_ms != 0;
}

bool esk_tier_skew(const struct esk_tier *tier, int64_t *skew_ms) {
    int64_t wall_ms;
    return read_clocks(tier, &wall_ms, skew_ms);
}

void esk_tier_set_cluster_time(struct esk_tier *tier, int64_t earliest_offset_ms) {
    atomic_store(&tier->cluster_ms, earliest_offset_ms);
}

int64_t esk_tier_stamp_ms(const struct esk_tier *tier) {
    int64_t wall_ms, skew_ms;
    read_clocks(tier, &wall_ms, &skew_ms);
    int64_t stamp_ms = esk_tier_later_ms(wall_ms, wall_ms - skew_ms);
    int64_t offset_ms = atomic_load(&tier->cluster_ms);
    return offset_ms != 0 ? esk_tier_later_ms(stamp_ms, offset_ms + steady_ms(tier)) : stamp_ms;
}

int64_t esk_tier_horizon_ms(const struct esk_tier *tier, uint64_t age_ms) {
    int64_t wall_ms, skew_ms;
    if (tier == nullptr || !read_clocks(tier, &wall_ms, &skew_ms)) {
        return INT64_MIN;
    }
    skew_ms = ESK_MUTATED(TIER_CLOCKS_NOT_COMPARED) ? 0 : skew_ms;
    int64_t earlier_ms = esk_tier_later_ms(0, wall_ms - esk_tier_later_ms(0, skew_ms));
    int64_t offset_ms = atomic_load(&tier->cluster_ms);
    if (offset_ms != 0 && offset_ms + steady_ms(tier) < earlier_ms) {
        earlier_ms = offset_ms + steady_ms(tier);
    }
    return llabs(skew_ms) > ESK_TIER_SKEW_MS_MAX ? INT64_MIN : earlier_ms - (int64_t)age_ms;
}

/* --- Recording failures; a thread owns last_failure after swapping the pointer out --- */

/* Returns true at most once in interval_ms. */
static bool may_log(const struct esk_tier *tier, _Atomic uint64_t *next_ns) {
    uint64_t now_ns = esk_monotonic_ns(tier->platform), due_ns = atomic_load(next_ns);
    return now_ns >= due_ns &&
           atomic_compare_exchange_strong(next_ns, &due_ns,
                                          now_ns + tier->options.interval_ms * ESK_NS_PER_MS);
}

void esk_tier_report_failure(struct esk_tier *tier, const struct esk_error *error) {
    if (esk_tier_is_closing(tier)) {
        return;
    }
    struct esk_tier_failure *last_failure = esk_alloc(sizeof(*last_failure));
    *last_failure = (struct esk_tier_failure){esk_wall_ms(tier->platform), *error};
    free(atomic_exchange(&tier->last_failure, last_failure));
    esk_tier_count(&tier->metrics.errors, 1);
    if (may_log(tier, &tier->failure_log_ns)) {
        esk_log_line(tier->log, ESK_LOG_WARN, "tier-failed", error->text, nullptr, 0);
    }
}

struct esk_tier_failure esk_tier_last_failure(struct esk_tier *tier) {
    struct esk_tier_failure *last_failure = atomic_exchange(&tier->last_failure, nullptr),
                            *none = nullptr;
    struct esk_tier_failure copy =
        last_failure != nullptr ? *last_failure : (struct esk_tier_failure){0};
    if (!atomic_compare_exchange_strong(&tier->last_failure, &none, last_failure)) {
        free(last_failure);
    }
    return copy;
}

/* Adds failures to a series, or ends the series if `count` is 0. */
static void count_failures(atomic_uint *failures, unsigned count) {
    if (count > 0) {
        atomic_fetch_add(failures, count);
    } else {
        atomic_store(failures, 0);
    }
}

enum esk_err esk_tier_record_duty(struct esk_tier *tier, enum esk_tier_duty duty,
                                  enum esk_err err) {
    atomic_store(&tier->has_failed[duty], err != ESK_OK && !esk_tier_is_closing(tier));
    return err;
}

/* Returns for how long a failed read counts. */
static uint64_t failed_read_ns(const struct esk_tier *tier) {
    return FAILED_READ_INTERVALS * tier->options.interval_ms * ESK_NS_PER_MS;
}

void esk_tier_record_read(struct esk_tier *tier, enum esk_err err) {
    /* No retry finds a missing object, and reads of other objects say nothing about it. */
    if (err == ESK_ERR_NOT_FOUND) {
        atomic_store(&tier->lacks_object_until_ns,
                     esk_monotonic_ns(tier->platform) + failed_read_ns(tier));
    }
    if (err != ESK_OK) {
        atomic_store(&tier->read_failed_ns, esk_monotonic_ns(tier->platform));
    }
    count_failures(&tier->failed_reads, err != ESK_OK);
}

static bool are_reads_failing(const struct esk_tier *tier) {
    return atomic_load(&tier->failed_reads) >= ESK_TIER_FAILURES_MIN &&
           esk_monotonic_ns(tier->platform) <
               atomic_load(&tier->read_failed_ns) + failed_read_ns(tier);
}

bool esk_tier_lacks_object(const struct esk_tier *tier) {
    return esk_monotonic_ns(tier->platform) < atomic_load(&tier->lacks_object_until_ns);
}

bool esk_tier_is_failing(const struct esk_tier *tier) {
    for (size_t duty = 0; duty < ESK_TIER_DUTY_COUNT; duty++) {
        if (atomic_load(&tier->has_failed[duty])) {
            return true;
        }
    }
    enum esk_tier_claim_state claim_state = atomic_load(&tier->claim_state);
    return atomic_load(&tier->failed_calls) >= ESK_TIER_FAILURES_MIN || are_reads_failing(tier) ||
           atomic_load(&tier->failing_partitions) > 0 || claim_state == ESK_TIER_CONTESTED ||
           claim_state == ESK_TIER_MISSING || esk_tier_lacks_object(tier);
}

/* --- Calling the object store, with backoff --- */

/* Returns a little more than twice the previous pause, up to half of the timeout. */
static uint64_t longer_pause_ns(const struct esk_tier *tier, uint64_t previous_ns) {
    uint64_t most_ns = tier->options.timeout_ms * ESK_NS_PER_MS / 2;
    uint64_t pause_ns = 2 * previous_ns + PAUSE_NS_MIN;
    return ESK_MIN(pause_ns, most_ns);
}

/* Returns when a pause that begins now ends, after subtracting a jitter of up to half. */
static uint64_t end_of_pause_ns(const struct esk_tier *tier, uint64_t pause_ns) {
    uint64_t chance;
    esk_random_bytes(tier->platform, &chance, sizeof(chance));
    return esk_monotonic_ns(tier->platform) + pause_ns - chance % (pause_ns / 2);
}

/* Makes all calls back off. Calls that are throttled during one pause count once. */
static void begin_pause(struct esk_tier *tier) {
    if (esk_monotonic_ns(tier->platform) >= atomic_load(&tier->paused_until_ns)) {
        uint64_t pause_ns = longer_pause_ns(tier, atomic_load(&tier->pause_ns));
        atomic_store(&tier->pause_ns, pause_ns);
        atomic_store(&tier->paused_until_ns, end_of_pause_ns(tier, pause_ns));
    }
}

/* Waits for until_ns and for the end of the shared backoff, unless the broker stops. */
static void wait_for_turn(struct esk_tier *tier, uint64_t until_ns) {
    uint64_t shared_ns = atomic_load(&tier->paused_until_ns), now_ns;
    until_ns = ESK_MAX(until_ns, shared_ns);
    while (!esk_tier_is_closing(tier) && (now_ns = esk_monotonic_ns(tier->platform)) < until_ns) {
        esk_pause(tier->platform, ESK_MIN(until_ns - now_ns, PAUSE_SLICE_NS));
    }
}

static bool is_cancelled(const struct esk_store_call *call) {
    return call->is_cancelled != nullptr && atomic_load(call->is_cancelled);
}

static enum esk_err attempt_call(struct esk_tier *tier, struct esk_store_call *call,
                                 struct esk_error *error) {
    static const char *const verbs[] = {"put", "get", "delete", "list", "list"};
    call->is_transient = call->is_checked = false; /* An earlier attempt says nothing about this. */
    call->date_ms = 0;
    if (esk_tier_is_closing(tier)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the broker is stopping");
    }
    if (is_cancelled(call)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s: the upload was cancelled", call->name);
    }
    atomic_fetch_add(&tier->calls_out, 1);
    enum esk_err err = tier->options.store->call(tier->options.store, call, error);
    if (err == ESK_OK) {
        esk_progress_count(0, 0);
    }
    atomic_fetch_sub(&tier->calls_out, 1);
    /* A long GET's Date header may be stale. */
    if (call->date_ms > 0 && call->method != ESK_STORE_GET) {
        atomic_store(&tier->clock_ms, call->date_ms - steady_ms(tier));
    }
    if (err == ESK_OK) {
        atomic_store(&tier->pause_ns, atomic_load(&tier->pause_ns) / 4);
        return ESK_OK;
    }
    if (err == ESK_ERR_THROTTLED) {
        begin_pause(tier);
    }
    call->is_transient |= err == ESK_ERR_THROTTLED || err == ESK_ERR_TIMEOUT;
    esk_wrap(error, "%s %s", verbs[call->method],
             *call->name != '\0' ? call->name : "the top level");
    return err;
}

/* Returns whether a call has been tried enough. failing_ns is the time since its first failure. */
static bool is_exhausted(const struct esk_tier *tier, const struct esk_store_call *call,
                         enum esk_err err, unsigned attempts, uint64_t failing_ns) {
    uint64_t timeout_ns = tier->options.timeout_ms * ESK_NS_PER_MS;
    return call->is_urgent ? attempts >= URGENT_ATTEMPTS_MAX || err == ESK_ERR_TIMEOUT ||
                                 failing_ns >= timeout_ns / 2
                           : attempts >= ATTEMPTS_MAX || failing_ns >= 2 * timeout_ns;
}

enum esk_err esk_tier_call(struct esk_tier *tier, struct esk_store_call *call,
                           struct esk_error *error) {
    bool needs_claim = esk_tier_is_writable(tier) && call->receive == nullptr;
    uint64_t pause_ns = 0, first_failure_ns = 0;
    wait_for_turn(tier, 0);
    for (unsigned attempts = 1;; attempts++) {
        enum esk_err err = attempt_call(tier, call, error);
        uint64_t now_ns = esk_monotonic_ns(tier->platform);
        first_failure_ns = attempts == 1 ? now_ns : first_failure_ns;
        if (err == ESK_OK || !call->is_transient ||
            is_exhausted(tier, call, err, attempts, now_ns - first_failure_ns) ||
            (call->receive != nullptr && !call->rewind(call))) {
            bool is_fine = err == ESK_OK || err == ESK_ERR_NOT_FOUND || esk_tier_is_closing(tier);
            if (!is_cancelled(call)) {
                count_failures(&tier->failed_calls, is_fine ? 0 : attempts);
            }
            return err;
        }
        if (may_log(tier, &tier->retry_log_ns)) {
            esk_log_line(tier->log, ESK_LOG_INFO, "tier-retried", error->text, nullptr, 0);
        }
        pause_ns = longer_pause_ns(tier, pause_ns);
        wait_for_turn(tier, end_of_pause_ns(tier, pause_ns));
        if (needs_claim && !esk_tier_is_writable(tier)) {
            return err; /* Another cluster may own the store by now. */
        }
    }
}

bool esk_tier_rereads(enum esk_err err, unsigned *reads) {
    return err == ESK_ERR_CORRUPT && ++*reads < READS_MAX;
}
