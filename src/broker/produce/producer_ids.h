/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates numeric ids for Kafka producers, which have no names. No id is ever issued twice. This
 * is an asynchronous operation as described in broker.h. */
#pragma once

#include "broker/metadata/changes.h"

struct esk_producer_ids {
    bool is_block;      /* Allocates ESK_PRODUCER_BLOCK consecutive ids instead of one id. */
    uint64_t first_min; /* Lower spare ids are skipped. */
    /* change.error has the message of an error. */
    void (*done)(struct esk_producer_ids *ids, enum esk_err err);
    uint64_t first; /* Output. */
    /* Internal state: */
    struct esk_change change;
    struct esk_broker_shard *shard;
};
void esk_broker_take_producer_ids(struct esk_broker_shard *shard, struct esk_producer_ids *ids);
