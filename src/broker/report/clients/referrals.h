/* SPDX-License-Identifier: Apache-2.0 */
/* Evidence that Kafka clients cannot use a node's advertised address. The broker cannot see a
 * failed connection. It sees that a client is given a node's address (a referral), and whether that
 * node gets a request that only a leader or coordinator would get (an arrival). unreached.h judges
 * the reports of all nodes.
 *
 * A client is a listener, a host and the stem of a client id. Evidence expires after
 * ESK_CLIENTS_WINDOW_MS. The table is bounded, and a full one can hide a fault but not add one. Any
 * thread may call these functions; they hold a lock briefly. */
#pragma once

#include "base/serde.h"

/* A connection reports at most one arrival in this time. */
#define ESK_ARRIVAL_INTERVAL_MS 1000
/* A longer pause ends a streak of referrals. Clients retry a connection at least every 10 s, and
 * refresh metadata far less often. */
#define ESK_REFERRAL_PAUSE_MS_MAX 15000
#define ESK_AGE_NEVER UINT64_MAX

struct esk_referred_client {
    struct esk_slice listener, id, host;
};

/* Hashes of a client's three parts, which are equal on all nodes. */
struct esk_client_hashes {
    uint32_t listener, stem, host;
};
struct esk_client_hashes esk_client_hashes_of(const struct esk_referred_client *client);

/* Nodes send these numbers to each other. A higher one is a better reason to go to the node. */
enum esk_referral_kind : uint8_t {
    ESK_REFERRAL_BROKER = 0, /* The client has asked for metadata without naming a topic. */
    ESK_REFERRAL_LEADER = 1,
    ESK_REFERRAL_COORDINATOR = 2,
};

struct esk_referral {
    struct esk_referred_client client;
    enum esk_referral_kind kind;
    uint32_t node;
    struct esk_slice address;
    /* Outputs, for the last streak. */
    uint32_t count;
    uint64_t first_age_ms, last_age_ms;
};

/* A client that has sent a request to a node. */
struct esk_sighting {
    struct esk_client_hashes client;
    bool was_referred;
    uint64_t arrival_age_ms; /* Of its last arrival, or ESK_AGE_NEVER. */
};

/* What one node has seen. */
struct esk_referral_report {
    uint32_t node;
    uint64_t complete_ms; /* The sightings lack no arrival that is younger than this. */
    struct esk_referral *referrals;
    struct esk_sighting *sightings;
    size_t referral_count, sighting_count;
};

struct esk_referrals;
struct esk_referrals *esk_referrals_create(void);
void esk_referrals_destroy(struct esk_referrals *referrals); /* Accepts nullptr. */

void esk_referrals_add(struct esk_referrals *referrals, const struct esk_referral *referral,
                       uint64_t now_ms);
void esk_referrals_arrive(struct esk_referrals *referrals, const struct esk_referred_client *client,
                          uint64_t now_ms);
/* The report points into the arena. The caller sets its node. */
struct esk_referral_report esk_referrals_report(struct esk_referrals *referrals, uint64_t uptime_ms,
                                                uint64_t now_ms, struct esk_arena *arena);
void esk_referral_report_serde(struct esk_serde *serde, struct esk_referral_report *report);
