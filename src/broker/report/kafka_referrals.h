/* SPDX-License-Identifier: Apache-2.0 */
/* Evidence that Kafka clients cannot use a node's advertised address. The broker cannot see a
 * failed connection, but it sees a client that keeps being sent to a node (a referral), and whether
 * that node ever gets a request that only a leader or coordinator would get (an arrival).
 *
 * A client that only asks for metadata has no referrals, because it has no reason to go anywhere.
 * Any thread may call these functions; they hold a lock briefly. */
#ifndef ESK_BROKER_REPORT_KAFKA_REFERRALS_H
#define ESK_BROKER_REPORT_KAFKA_REFERRALS_H

#include "base/serde.h"

#define ESK_ARRIVAL_BYTES 1024

struct esk_referral {
    uint32_t node;
    bool is_to_coordinator; /* Otherwise, it is to a leader of a topic that the client named. */
    struct esk_slice listener, client_id, client_host, address;
    /* Outputs: the referrals that have followed each other without a long pause. */
    uint32_t count;
    uint64_t first_age_ms, last_age_ms;
};

/* What one node has seen since its start. */
struct esk_referral_report {
    uint64_t uptime_ms;
    uint8_t
        arrivals[ESK_ARRIVAL_BYTES]; /* A set of hashes, which can hide a fault but not add one. */
    struct esk_referral *referrals;
    size_t count;
};

struct esk_referrals;
struct esk_referrals *esk_referrals_create(void);
void esk_referrals_destroy(struct esk_referrals *referrals);

/* The table has a fixed size, and a referral may replace that of another client. */
void esk_referrals_add(struct esk_referrals *referrals, const struct esk_referral *referral,
                       uint64_t now_ms);
void esk_referrals_arrive(struct esk_referrals *referrals, struct esk_slice listener,
                          struct esk_slice client_id);
/* Fills in all of the report but uptime_ms, with the referrals that are still being repeated. */
void esk_referrals_report(struct esk_referrals *referrals, uint64_t now_ms, struct esk_arena *arena,
                          struct esk_referral_report *report);
void esk_referral_report_serde(struct esk_serde *serde, struct esk_referral_report *report);

/* Returns for how long the client has in vain been sent to the node of the report `target`. Returns
 * 0 if it may have arrived. */
uint64_t esk_referral_futile_ms(const struct esk_referral *referral,
                                const struct esk_referral_report *target);

/* Both use the broker's table, in the shard's loop. */
struct esk_broker_shard;
void esk_broker_refer(const struct esk_broker_shard *shard, const struct esk_referral *referral);
void esk_broker_note_arrival(const struct esk_broker_shard *shard, struct esk_slice listener,
                             struct esk_slice client_id);

#endif
