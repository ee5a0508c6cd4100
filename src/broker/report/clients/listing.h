/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the clients of all nodes. A listing is an operation as described in broker.h, and cannot
 * fail. It shows every user, topic and group, so only admins may see the result. */
#pragma once

#include "broker/report/clients/unreached.h"

/* Returns the memory that the table of one shard may use. */
uint64_t esk_broker_client_table_bytes(const struct esk_broker_shard *shard);
/* Returns the table that all shards share. */
struct esk_referrals *esk_broker_referrals(const struct esk_broker_shard *shard);

struct esk_clients_listing {
    struct esk_clients_query query;
    void (*done)(struct esk_clients_listing *listing);
    /* Output; the caller zeroes it first, and frees the arena after `done`. */
    struct esk_arena arena;
    struct esk_clients_rows clients;
    /* Of all clients, whatever the filters. It is empty if the query names a topic or group. */
    struct esk_unreached_list unreached;
    /* The nodes whose clients are missing, because they did not respond. */
    struct esk_node_set missed;
};
void esk_broker_list_clients(struct esk_broker_shard *shard, struct esk_clients_listing *listing);

extern const struct esk_rpc_kind esk_clients_rpc;
