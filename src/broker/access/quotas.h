/* SPDX-License-Identifier: Apache-2.0 */
/* Byte-rate quotas of API keys, shared by all shards and protocols. Bytes are counted as record
 * sizes (decoded key, value and headers). Each quota has a budget, a token bucket that holds one
 * second of traffic. A caller without a key shares the budget of the key that has its name. A
 * nullptr caller, and every caller while authentication is off, has no quota and is not counted.
 * These functions run in the caller's loop. */
#pragma once

#include "broker/access/caller.h"

/* Takes `bytes` from the produce budget; call this before writing. Returns ESK_ERR_THROTTLED, with
 * the seconds (at least 1) until the budget suffices in *retry_after_s, or ESK_ERR_TOO_LARGE if
 * `bytes` exceeds the whole budget. */
enum esk_err esk_quota_take_produce(const struct esk_caller *caller, uint64_t bytes,
                                    uint64_t now_ns, uint32_t *retry_after_s,
                                    struct esk_error *error);

/* Settles a produce after its write: of the `taken` bytes that esk_quota_take_produce charged,
 * counts `written` as produced and refunds the rest. */
void esk_quota_complete_produce(const struct esk_caller *caller, uint64_t taken, uint64_t written);

/* Returns ESK_ERR_THROTTLED while the consume budget is empty or negative. Call this before a
 * read. */
enum esk_err esk_quota_check_consume(const struct esk_caller *caller, uint64_t now_ns,
                                     uint32_t *retry_after_s, struct esk_error *error);
/* Charges the records that a read sends to the client to the consume budget. */
void esk_quota_charge_consume(const struct esk_caller *caller, uint64_t bytes, uint64_t now_ns);

enum esk_quota { ESK_QUOTA_PRODUCE, ESK_QUOTA_CONSUME };
bool esk_quota_applies(const struct esk_caller *caller, enum esk_quota quota);
/* Returns the rate of the key that the caller uses or shares, or 0 if there is no such quota. With
 * a rate, sets *key_id. */
uint64_t esk_quota_rate(const struct esk_caller *caller, enum esk_quota quota, uint64_t *key_id);
/* Charges `bytes`, as measured on the wire, even if the budget goes negative. This is for protocols
 * that delay a client instead of refusing it. The bytes burden the key's budget for at most
 * ESK_BUDGET_WINDOW_S. Returns the budget's debt in nanoseconds. */
uint64_t esk_quota_charge_wire(const struct esk_caller *caller, enum esk_quota quota,
                               uint64_t bytes, uint64_t now_ns);
/* Counts a request that the key's quota has delayed. The caller must have such a quota. */
void esk_quota_count_delay(const struct esk_caller *caller, enum esk_quota quota);
