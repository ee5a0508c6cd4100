/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates producer ids. The catalogue records only whole blocks of ids. A request for one id that
 * finds no spare id allocates a block and takes its first id. Shard 0 keeps the rest in memory, so
 * a restart skips them. */
#include "broker/produce/producer_ids.h"

#include "broker/core/broker_private.h"

static enum esk_err decide_ids(struct esk_change *change, const struct esk_catalogue *catalogue,
                               struct esk_catalogue_change *entry, struct esk_error *) {
    struct esk_producer_ids *ids = ESK_CONTAINER(change, struct esk_producer_ids, change);
    struct esk_producers *producers = &ids->shard->broker->shards[0].catalogue.producers;
    if (!ids->is_block && producers->spare_id < producers->spare_end &&
        producers->spare_id >= ids->first_min) {
        ids->first = producers->spare_id++;
        return ESK_OK;
    }
    ids->first = catalogue->producers.next_block;
    entry->kind = ESK_CATALOGUE_PRODUCER_BLOCK;
    entry->producer_block =
        (struct esk_catalogue_producer_block){ids->first, ESK_PRODUCER_BLOCK, 0};
    return ESK_OK;
}

static void keep_spare_ids(struct esk_change *change, struct esk_catalogue *catalogue) {
    const struct esk_producer_ids *ids = ESK_CONTAINER(change, struct esk_producer_ids, change);
    catalogue->producers.spare_id = ids->first + 1;
    catalogue->producers.spare_end = ids->first + ESK_PRODUCER_BLOCK;
}

static void ids_taken(struct esk_change *change, enum esk_err err) {
    struct esk_producer_ids *ids = ESK_CONTAINER(change, struct esk_producer_ids, change);
    ids->done(ids, err);
}

void esk_broker_take_producer_ids(struct esk_broker_shard *shard, struct esk_producer_ids *ids) {
    ids->shard = shard;
    ids->change = (struct esk_change){
        .decide = decide_ids,
        .applied = ids->is_block ? nullptr : keep_spare_ids,
        .done = ids_taken,
        .is_decided_locally = true,
    };
    esk_change_submit(shard, &ids->change);
}
