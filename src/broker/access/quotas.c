/* SPDX-License-Identifier: Apache-2.0 */
/* Enforces and counts the byte-rate quotas of API keys; see quotas.h. */
#include "broker/access/quotas.h"

#include "base/time_units.h"
#include "catalogue/access/keys.h"
#include "observe/limits.h"
#include "security/budget_queue.h"
#include "security/budget_table.h"
#include "security/usage.h"

#include <inttypes.h>

static struct esk_usage *usage_of(const struct esk_caller *caller, enum esk_quota quota) {
    if (caller != nullptr && caller->keys != nullptr) {
        return esk_keys_find_quota(caller->keys, esk_caller_name(caller),
                                   quota == ESK_QUOTA_PRODUCE);
    }
    return caller != nullptr && caller->key != nullptr ? caller->key->usage : nullptr;
}

uint64_t esk_quota_rate(const struct esk_caller *caller, enum esk_quota quota, uint64_t *key_id) {
    const struct esk_usage *usage = usage_of(caller, quota);
    if (usage == nullptr) {
        return 0;
    }
    *key_id = usage->key_id;
    return quota == ESK_QUOTA_PRODUCE ? usage->produce_rate : usage->consume_rate;
}

bool esk_quota_applies(const struct esk_caller *caller, enum esk_quota quota) {
    uint64_t key_id;
    return esk_quota_rate(caller, quota, &key_id) != 0;
}

static void count(atomic_uint_fast64_t *counter, uint64_t more) {
    atomic_fetch_add_explicit(counter, more, memory_order_relaxed);
}

/* A caller that only shares the key's budget must not make the key look used. */
static void count_bytes(const struct esk_caller *caller, atomic_uint_fast64_t *counter,
                        uint64_t bytes) {
    if (caller->key != nullptr) {
        count(counter, bytes);
    }
}

static enum esk_err throttle(struct esk_usage *usage, const char *field, uint64_t rate,
                             uint64_t wait_ns, uint32_t *retry_after_s, struct esk_error *error) {
    uint64_t seconds = (wait_ns + ESK_NS_PER_S - 1) / ESK_NS_PER_S;
    *retry_after_s = seconds > 1 ? (uint32_t)seconds : 1;
    count(&usage->throttled, 1);
    esk_limit_refuse(ESK_LIMIT_KEY_QUOTA);
    return esk_fail(error, ESK_ERR_THROTTLED,
                    "over the user's quota, %s of %" PRIu64 "; try again in %" PRIu32 " s", field,
                    rate, *retry_after_s);
}

enum esk_err esk_quota_take_produce(const struct esk_caller *caller, uint64_t bytes,
                                    uint64_t now_ns, uint32_t *retry_after_s,
                                    struct esk_error *error) {
    struct esk_usage *usage = usage_of(caller, ESK_QUOTA_PRODUCE);
    if (usage == nullptr) {
        return ESK_OK;
    }
    uint64_t rate = usage->produce_rate;
    uint64_t wait_ns;
    if (rate != 0 && bytes > rate) {
        return esk_fail(error, ESK_ERR_TOO_LARGE,
                        "the request's records have %" PRIu64
                        " bytes, but the user's quota produce_bytes_per_sec allows only %" PRIu64
                        " at once; send smaller requests",
                        bytes, rate);
    }
    if (rate != 0 && !esk_budget_queue_take(esk_usage_produce_queue(usage), &usage->produce, rate,
                                            bytes, now_ns, &wait_ns)) {
        return throttle(usage, "produce_bytes_per_sec", rate, wait_ns, retry_after_s, error);
    }
    return ESK_OK;
}

void esk_quota_complete_produce(const struct esk_caller *caller, uint64_t taken, uint64_t written) {
    struct esk_usage *usage = usage_of(caller, ESK_QUOTA_PRODUCE);
    if (usage == nullptr) {
        return;
    }
    uint64_t rate = usage->produce_rate;
    if (rate != 0 && written < taken) {
        esk_budget_refund(&usage->produce, rate, taken - written);
    }
    count_bytes(caller, &usage->produced_bytes, written);
}

enum esk_err esk_quota_check_consume(const struct esk_caller *caller, uint64_t now_ns,
                                     uint32_t *retry_after_s, struct esk_error *error) {
    struct esk_usage *usage = usage_of(caller, ESK_QUOTA_CONSUME);
    uint64_t wait_ns;
    if (usage == nullptr || usage->consume_rate == 0 ||
        esk_budget_has(&usage->consume, now_ns, &wait_ns)) {
        return ESK_OK;
    }
    return throttle(usage, "consume_bytes_per_sec", usage->consume_rate, wait_ns, retry_after_s,
                    error);
}

void esk_quota_charge_consume(const struct esk_caller *caller, uint64_t bytes, uint64_t now_ns) {
    struct esk_usage *usage = usage_of(caller, ESK_QUOTA_CONSUME);
    if (usage == nullptr || bytes == 0) {
        return;
    }
    uint64_t rate = usage->consume_rate;
    if (rate != 0) {
        esk_budget_charge(&usage->consume, rate, bytes, now_ns);
    }
    count_bytes(caller, &usage->consumed_bytes, bytes);
}

uint64_t esk_quota_charge_wire(const struct esk_caller *caller, enum esk_quota quota,
                               uint64_t bytes, uint64_t now_ns) {
    struct esk_usage *usage = usage_of(caller, quota);
    if (usage == nullptr) {
        return 0;
    }
    bool produces = quota == ESK_QUOTA_PRODUCE;
    struct esk_budget *budget = produces ? &usage->produce : &usage->consume;
    uint64_t rate = produces ? usage->produce_rate : usage->consume_rate;
    count_bytes(caller, produces ? &usage->produced_bytes : &usage->consumed_bytes, bytes);
    if (rate == 0) {
        return 0;
    }
    uint64_t wait_ns = 0;
    esk_budget_charge_within(budget, rate, bytes, now_ns, ESK_BUDGET_WINDOW_S * ESK_NS_PER_S);
    (void)esk_budget_has(budget, now_ns, &wait_ns);
    return wait_ns;
}

void esk_quota_count_delay(const struct esk_caller *caller, enum esk_quota quota) {
    count(&usage_of(caller, quota)->throttled, 1);
    esk_limit_refuse(ESK_LIMIT_KEY_QUOTA);
}
