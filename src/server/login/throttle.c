/* SPDX-License-Identifier: Apache-2.0 */
/* The token buckets of failed logins; see throttle_private.h. */
#include "server/login/throttle_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

struct rate {
    uint64_t burst, interval_ns;
};
static const struct rate of_address = {30, ESK_NS_PER_S / 5}, of_user = {10, ESK_NS_PER_S};
/* The part of an address's bucket that is open to a user with a recent failure. */
static const struct rate of_address_again = {20, ESK_NS_PER_S / 5};
#define RECENT_NS (600 * ESK_NS_PER_S)

struct eski_login_source eski_throttle_source(const struct eski_throttle *throttle,
                                              const uint8_t address[ESK_CLIENT_ADDRESS_BYTES],
                                              struct esk_slice user) {
    bool is_ipv4_or_loopback = esk_load_u64(address) == 0;
    const struct esk_slice network =
        esk_slice(address, is_ipv4_or_loopback ? ESK_CLIENT_ADDRESS_BYTES : sizeof(uint64_t));
    const struct eski_digest alone = eski_digest_of(&throttle->known, network, esk_slice("", 0));
    const struct eski_digest both = eski_digest_of(&throttle->known, network, user);
    return (struct eski_login_source){both, esk_load_u16(alone.bytes), esk_load_u16(both.bytes)};
}

static bool has_token(uint64_t full_ns, struct rate rate, uint64_t now_ns) {
    return full_ns + rate.interval_ns <= now_ns + rate.burst * rate.interval_ns;
}

static void take_token(atomic_uint_fast64_t *bucket, struct rate rate, uint64_t now_ns) {
    uint_fast64_t full_ns = atomic_load(bucket);
    while (has_token(full_ns, rate, now_ns) &&
           !atomic_compare_exchange_weak(bucket, &full_ns,
                                         ESK_MAX(full_ns, now_ns) + rate.interval_ns)) {
    }
}

static struct rate address_rate(const struct eski_throttle *throttle,
                                const struct eski_login_source *source, uint64_t now_ns) {
    uint64_t full_ns = throttle->by_user[source->user_bucket];
    return full_ns != 0 && now_ns < full_ns + RECENT_NS ? of_address_again : of_address;
}

bool eski_throttle_admits(struct eski_throttle *throttle, const struct eski_login_source *source,
                          uint64_t now_ns) {
    const struct rate rate = address_rate(throttle, source, now_ns);
    return has_token(throttle->by_user[source->user_bucket], of_user, now_ns) &&
           (has_token(throttle->by_address[source->address_bucket], rate, now_ns) ||
            eski_digests_have(&throttle->known, &source->digest));
}

void eski_throttle_record(struct eski_throttle *throttle, const struct eski_login_source *source,
                          bool is_success, uint64_t now_ns) {
    if (is_success) {
        eski_digests_add(&throttle->known, &source->digest);
        return;
    }
    take_token(&throttle->by_address[source->address_bucket],
               address_rate(throttle, source, now_ns), now_ns);
    take_token(&throttle->by_user[source->user_bucket], of_user, now_ns);
}
