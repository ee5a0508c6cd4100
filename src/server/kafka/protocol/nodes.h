/* SPDX-License-Identifier: Apache-2.0 */
/* The brokers that are advertised to Kafka clients: all nodes with the listener that the client
 * used, except those whose process has ended or that have long been silent. */
#pragma once

#include "broker/metadata/replica_set.h"
#include "broker/report/clients/referrals.h"
#include "server/kafka/protocol/call.h"

struct esk_kafka_node {
    int32_t id;
    struct esk_slice host;
    int32_t port;
    struct esk_slice rack; /* A null slice if the node has no rack. */
    bool is_alive;
};

struct esk_kafka_nodes {
    int32_t count;
    struct esk_kafka_node items[ESK_NODES_MAX];
};

/* Returns the advertised brokers, in the call's arena. */
const struct esk_kafka_nodes *esk_kafka_nodes(struct esk_kafka_call *call);
/* Like esk_kafka_nodes, but includes the nodes that it omits. */
const struct esk_kafka_nodes *esk_kafka_registered_nodes(struct esk_kafka_call *call);
/* Returns the broker with this id, or nullptr if `nodes` does not contain it. */
const struct esk_kafka_node *esk_kafka_node(const struct esk_kafka_nodes *nodes, uint32_t id);

/* Returns the advertised brokers in `rack`, in the call's arena, or nullptr if there are none. */
const struct esk_node_set *esk_kafka_nodes_in_rack(struct esk_kafka_call *call,
                                                   struct esk_slice rack);

/* Fills a response array, whose items have host, port and rack, with the advertised brokers. */
#define ESK_KAFKA_FILL_NODES(call, array, id_field)                                                \
    do {                                                                                           \
        const struct esk_kafka_nodes *all_ = esk_kafka_nodes(call);                                \
        typeof(((void)0, *(array).items)) *out_;                                                   \
        (array).count = all_->count;                                                               \
        (array).items = ESK_KAFKA_NEW(call, out_, all_->count);                                    \
        for (int32_t i_ = 0; i_ < all_->count; i_++) {                                             \
            out_[i_].id_field = all_->items[i_].id;                                                \
            out_[i_].host = all_->items[i_].host;                                                  \
            out_[i_].port = all_->items[i_].port;                                                  \
            out_[i_].rack = all_->items[i_].rack;                                                  \
        }                                                                                          \
    } while (0)

/* Provides the leader hint (KIP-951) for a partition that failed with `err`. If `err` is a
 * leadership error and the leader is known, sets *leader and *epoch and returns true. The response
 * must then also list the brokers' endpoints. */
bool esk_kafka_name_leader(const struct esk_kafka_call *call, uint64_t group_id, enum esk_err err,
                           int32_t *leader, int32_t *epoch);

/* Both gather evidence on the advertised addresses; see broker/report/clients/referrals.h. The
 * first is called for each request from session->next_arrival_ns on. The second is called when a
 * response gives the address of `node`. */
void esk_kafka_note_arrival(struct esk_kafka_call *call, int16_t api_key);
void esk_kafka_note_referral(struct esk_kafka_call *call, const struct esk_kafka_node *node,
                             enum esk_referral_kind kind);
