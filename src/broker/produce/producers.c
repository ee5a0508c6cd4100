/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves producer names. A known name is a lookup in this shard's copy of the catalogue. The
 * first use of a name, and the first use of an unowned name by an API key, need a catalogue
 * change. */
#include "broker/produce/producers_private.h"

#include "broker/metadata/change_batch.h"
#include "observe/limits.h"

#include <stdlib.h>

/* A producer's use is written to the catalogue at most once per idle timeout divided by this: once
 * an hour for 7 days. */
#define REPORT_FRACTION 168

static enum esk_err fail_not_owner(struct esk_slice name, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_FORBIDDEN, "producer_id '%.*s' belongs to another key or user",
                    (int)name.size, (const char *)name.data);
}

int64_t eski_producers_time_ms(const struct esk_broker *broker) {
    return esk_partition_time_ms(
        esk_log_shard_find(broker->shards[0].owned->log, ESK_CATALOGUE_GROUP));
}

int64_t eski_producer_report_interval_ms(const struct esk_broker *broker) {
    return (int64_t)(broker->options.producer_idle_ms / REPORT_FRACTION);
}

/* Records a use of the producer for the next expiry round (producers_idle.c). The idle time is
 * measured by the catalogue's clock, like the expiry. now_ms, the machine's time, is only shown in
 * listings. */
static void touch(struct esk_broker_shard *shard, struct esk_producer *producer, int64_t now_ms) {
    int64_t since_ms = eski_catalogue_time_ms(shard->broker) - producer->used_ms;
    producer->seen_ms = now_ms;
    if ((since_ms < 0 || since_ms >= eski_producer_report_interval_ms(shard->broker)) &&
        esk_list_empty(&producer->touched)) {
        esk_list_append(&shard->catalogue.producers.touched, &producer->touched);
        if (since_ms >= (int64_t)shard->broker->options.producer_idle_ms / 2) {
            eski_producers_expedite(shard);
        }
    }
}

enum esk_err eski_producer_resolve(struct esk_broker_shard *shard, struct esk_slice name,
                                   uint64_t owner, int64_t now_ms, uint64_t *id,
                                   struct esk_error *error) {
    struct esk_producer *producer = esk_producer_find(&shard->catalogue.producers, name);
    if (producer == nullptr || (producer->owner == 0 && owner != 0)) {
        return ESK_ERR_AGAIN;
    }
    if (producer->owner != owner) {
        return fail_not_owner(name, error);
    }
    touch(shard, producer, now_ms);
    *id = producer->id;
    return ESK_OK;
}

static enum esk_err check_count(const struct esk_producers *producers, uint64_t owner,
                                struct esk_error *error) {
    if (esk_producers_owned(producers, owner) < ESK_PRODUCERS_PER_OWNER) {
        return ESK_OK;
    }
    esk_limit_refuse(ESK_LIMIT_PRODUCER_IDS_PER_KEY);
    return esk_fail(error, ESK_ERR_FORBIDDEN,
                    "this user has %d producer ids; unused ones are forgotten after 7 days; reuse "
                    "ids, or let an admin remove some with esk producer forget",
                    ESK_PRODUCERS_PER_OWNER);
}

static enum esk_err decide_producer(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct eski_producer_use *use = ESK_CONTAINER(change, struct eski_producer_use, change);
    const struct esk_producers *producers = &catalogue->producers;
    const struct esk_producer *producer = esk_producer_find(producers, use->name);
    use->block = false;
    if (!esk_change_claim(change, ESK_CLAIM_PRODUCER, use->name)) {
        return ESK_ERR_AGAIN;
    }
    if (producer != nullptr && producer->owner == use->owner) {
        use->id = producer->id;
        return ESK_OK; /* A concurrent request has already registered the name. */
    }
    if (producer != nullptr && producer->owner != 0) {
        return fail_not_owner(use->name, error);
    }
    bool needs_block = producer == nullptr && change->batch->next_producer_id == producers->end_id;
    if ((needs_block && esk_change_postpone(change)) ||
        esk_change_postpone_at_limit(change, esk_producers_owned(producers, use->owner),
                                     ESK_PRODUCERS_PER_OWNER)) {
        return ESK_ERR_AGAIN;
    }
    enum esk_err err = check_count(producers, use->owner, error);
    if (err != ESK_OK) {
        return err;
    }
    if (producer != nullptr) {
        use->id = producer->id;
        entry->kind = ESK_CATALOGUE_PRODUCER_OWNED;
        entry->producer_owned = (struct esk_catalogue_producer_owned){producer->id, use->owner};
    } else if (needs_block) {
        use->block = true;
        entry->kind = ESK_CATALOGUE_PRODUCER_BLOCK;
        entry->producer_block =
            (struct esk_catalogue_producer_block){producers->next_block, ESK_PRODUCER_BLOCK, 1};
    } else {
        use->id = change->batch->next_producer_id++;
        entry->kind = ESK_CATALOGUE_PRODUCER_CREATED;
        entry->producer_created = (struct esk_catalogue_producer_created){
            use->id, use->owner, eski_producers_time_ms(use->shard->broker), use->name};
    }
    return ESK_OK;
}

static void changed(struct esk_change *change, enum esk_err err) {
    struct eski_producer_use *use = ESK_CONTAINER(change, struct eski_producer_use, change);
    if (err == ESK_OK && use->block) {
        esk_change_submit(use->shard, change);
        return;
    }
    use->done(use, err);
}

void eski_producer_use_start(struct eski_producer_use *use) {
    use->change.decide = decide_producer;
    use->change.done = changed;
    use->change.may_batch = true;
    use->change.is_decided_locally = true;
    esk_change_submit(use->shard, &use->change);
}
