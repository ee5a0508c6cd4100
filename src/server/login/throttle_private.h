/* SPDX-License-Identifier: Apache-2.0 */
/* Limits failed logins by client address, across all shards and protocols.
 *
 * An address has a token bucket for all its failures, and a smaller one for each user name. Only
 * attempts that both buckets admit are charged, so one client with an outdated password cannot
 * empty the bucket of an address that it shares with others. A user who has already logged in from
 * an address is subject only to the smaller bucket. An IPv6 address counts as its /64 network.
 *
 * Many such clients cannot empty it either, although SCRAM hides that they repeat one password. The
 * last third of the address's bucket is kept for the names that have not failed there recently.
 *
 * The buckets are fixed arrays, indexed by keyed digests. Clients that collide share a bucket, and
 * nothing is ever evicted. Any thread may call these functions. Times are monotonic. */
#pragma once

#include "security/principal.h"
#include "server/login/digests_private.h"

#include <stdatomic.h>

#define ESKI_THROTTLE_BUCKETS 65536

struct eski_throttle {
    struct eski_digests known; /* The pairs of address and user that have logged in. */
    /* Each bucket is the time at which it is full again. */
    atomic_uint_fast64_t by_address[ESKI_THROTTLE_BUCKETS], by_user[ESKI_THROTTLE_BUCKETS];
};

/* One user name at one address. */
struct eski_login_source {
    struct eski_digest digest;
    uint16_t address_bucket, user_bucket;
};

/* `user` is empty for keys and tokens. */
struct eski_login_source eski_throttle_source(const struct eski_throttle *throttle,
                                              const uint8_t address[ESK_CLIENT_ADDRESS_BYTES],
                                              struct esk_slice user);
bool eski_throttle_admits(struct eski_throttle *throttle, const struct eski_login_source *source,
                          uint64_t now_ns);
/* Records the result of an attempt that was admitted. */
void eski_throttle_record(struct eski_throttle *throttle, const struct eski_login_source *source,
                          bool is_success, uint64_t now_ns);
