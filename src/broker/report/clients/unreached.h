/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the Kafka clients that were given a node's address and have not arrived there. Any thread
 * may call these functions. */
#pragma once

#include "broker/report/clients/referrals.h"
#include "broker/report/clients/rows.h"

struct esk_unreached {
    const char *client_id, *host, *address;
    struct esk_client_hashes client;
    uint32_t node;
    /* For how long the client has kept asking without arriving; 0 if it does not keep asking. */
    uint64_t futile_ms;
    /* It is known to have work for the node. Otherwise an idle client would look the same. */
    bool is_warning;
};

/* It has one item for each client and node. */
struct esk_unreached_list {
    struct esk_unreached *items;
    size_t count;
};

/* Judges the reports of all nodes that have responded, and sorts their sightings. The result and
 * its texts are in the arena. */
struct esk_unreached_list esk_unreached_find(struct esk_referral_report *reports, size_t count,
                                             struct esk_arena *arena);
/* Returns the part of the list that is about the row's client. */
struct esk_unreached_list esk_unreached_of_row(struct esk_unreached_list all,
                                               const struct esk_clients_row *row);
/* Appends a remark in whole sentences. */
void esk_unreached_explain(struct esk_buffer *out, const struct esk_unreached *unreached);
