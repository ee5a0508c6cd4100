/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates three kinds of writer. A plain writer never retries, and relies on errors that mean
 * "not written". A named producer and an idempotent Kafka producer retry until they succeed, and
 * sometimes repeat a request after that. */
#include "cluster.h"

#include "broker/metadata/replica_set.h"
#include "broker/produce/append.h"
#include "broker/produce/producer_ids.h"
#include "model/record_batch.h"

#define RECORDS_MAX 4

struct sent_batch {
    struct esk_append append;
    struct writer *writer;
};

struct writer {
    struct cluster_actor actor;
    bool repeats;
    uint32_t ids[RECORDS_MAX], count;
    int32_t sequence; /* The sequence of the first record in `ids`. */
    bool is_open;     /* These records are not acknowledged yet. */
    struct history_bytes bytes[RECORDS_MAX];

    struct esk_produce produce;
    struct esk_produce_record records[RECORDS_MAX];
    struct esk_produce_header headers[RECORDS_MAX];

    struct esk_producer_ids producer;
    bool has_producer;
    struct sent_batch batches[RECORDS_MAX]; /* One record each, all in flight at once. */
    uint32_t batches_out;
    enum esk_err batches_err;
};

static void draw_records(struct writer *writer) {
    struct cluster *cluster = writer->actor.cluster;
    if (writer->repeats && writer->count > 0 &&
        (writer->is_open || sim_one_in(cluster->random, 4))) {
        return;
    }
    uint32_t last = writer->count > 0 ? writer->ids[writer->count - 1] : 0;
    /* The first record is sent alone, since a partition accepts any sequence from a new
     * producer. */
    bool is_first = writer->count == 0;
    writer->sequence += (int32_t)writer->count;
    writer->count = is_first ? 1 : (uint32_t)sim_between(cluster->random, 1, RECORDS_MAX);
    writer->is_open = true;
    const uint32_t one_in = writer->actor.log->largest_one_in;
    const bool is_largest = one_in > 0 && sim_one_in(cluster->random, one_in);
    for (uint32_t i = 0; i < writer->count; i++) {
        last = writer->ids[i] = history_record_create(
            &cluster->model, writer->actor.log, writer->repeats || i > 0 ? last : 0, is_largest);
    }
}

/* --- through any node --- */

static void take_answer(struct esk_produce *produce, enum esk_err err) {
    struct writer *writer = ESK_CONTAINER(produce, struct writer, produce);
    struct history *model = &writer->actor.cluster->model;
    for (uint32_t i = 0; i < writer->count; i++) {
        if (err == ESK_OK) {
            history_record_acknowledge(model, writer->ids[i], writer->records[i].written_offset);
        } else if (!writer->repeats && err != ESK_ERR_OUTCOME_UNKNOWN && err != ESK_ERR_AGAIN) {
            history_record_refuse(model, writer->ids[i]);
        }
    }
    writer->is_open &= err != ESK_OK;
    cluster_actor_done(&writer->actor, err);
}

static void produce_records(struct cluster_actor *actor) {
    struct writer *writer = (struct writer *)actor;
    draw_records(writer);
    for (uint32_t i = 0; i < writer->count; i++) {
        struct history_bytes *bytes = &writer->bytes[i];
        writer->headers[i] = (struct esk_produce_header){esk_slice_text("id"),
                                                         esk_slice(bytes->id, sizeof(bytes->id))};
        writer->records[i] = (struct esk_produce_record){
            .key = esk_slice(bytes->key, sizeof(bytes->key)),
            .value = history_record_bytes(&actor->cluster->model, writer->ids[i], bytes),
            .headers = &writer->headers[i],
            .header_count = 1,
            .partition = (int32_t)actor->log->partition,
            .sequence = writer->repeats ? writer->sequence + (int32_t)i : ESK_SEQUENCE_NONE,
        };
    }
    writer->produce = (struct esk_produce){
        .topic = esk_slice_text(actor->log->topic),
        .producer_id = writer->repeats ? esk_slice_text(actor->name) : esk_slice(nullptr, 0),
        .records = writer->records,
        .record_count = writer->count,
        .is_unordered = writer->repeats, /* As over HTTP; plain writers act as over ES01. */
        .done = take_answer,
    };
    esk_broker_produce(actor->shard, &writer->produce);
}

/* --- at the leader --- */

static void take_producer_id(struct esk_producer_ids *ids, enum esk_err err) {
    struct writer *writer = ESK_CONTAINER(ids, struct writer, producer);
    writer->has_producer = err == ESK_OK;
    cluster_actor_done(&writer->actor, err == ESK_OK ? ESK_ERR_AGAIN : err);
}

static void take_offset(struct esk_append *append, enum esk_err err) {
    struct sent_batch *batch = ESK_CONTAINER(append, struct sent_batch, append);
    struct writer *writer = batch->writer;
    if (err == ESK_OK) {
        history_record_acknowledge(&writer->actor.cluster->model,
                                   writer->ids[batch - writer->batches], append->base_offset);
    } else if (writer->batches_err == ESK_OK || writer->batches_err == ESK_ERR_SEQUENCE_GAP) {
        writer->batches_err = err; /* A sequence gap is expected after a refused batch. */
    }
    if (--writer->batches_out == 0) {
        writer->is_open &= writer->batches_err != ESK_OK;
        cluster_actor_done(&writer->actor, writer->batches_err);
    }
}

static struct esk_block *build_batch(const struct writer *writer, uint32_t i) {
    struct esk_batch_builder builder;
    struct history_bytes bytes;
    struct esk_slice value =
        history_record_bytes(&writer->actor.cluster->model, writer->ids[i], &bytes);
    const struct esk_record_header id = {esk_slice_text("id"),
                                         esk_slice(bytes.id, sizeof(bytes.id))};
    esk_batch_builder_begin(&builder, 1700000000000, 0);
    builder.producer_id = (int64_t)writer->producer.first;
    builder.producer_epoch = 0;
    builder.base_sequence = writer->sequence + (int32_t)i;
    ESK_ASSERT(esk_batch_builder_add(&builder, esk_slice(bytes.key, sizeof(bytes.key)), value, &id,
                                     1) == ESK_OK);
    struct esk_block *block = esk_batch_builder_finish(&builder);
    return esk_block_grow(block, block->size + ESK_APPEND_SPARE_BYTES);
}

static void append_batches(struct cluster_actor *actor) {
    struct writer *writer = (struct writer *)actor;
    uint64_t group_id;
    if (!writer->has_producer) {
        writer->producer = (struct esk_producer_ids){.done = take_producer_id};
        esk_broker_take_producer_ids(actor->shard, &writer->producer);
    } else if (cluster_actor_find_group(actor, &group_id)) {
        draw_records(writer);
        actor->preferred_node =
            cluster_node_of(actor->cluster, esk_broker_leader(actor->shard, group_id));
        writer->batches_out = writer->count;
        writer->batches_err = ESK_OK;
        for (uint32_t i = 0; i < writer->count; i++) {
            writer->batches[i] = (struct sent_batch){{.group_id = group_id,
                                                      .batch = build_batch(writer, i),
                                                      .may_wait = writer->count % 2 == 0,
                                                      .done = take_offset},
                                                     writer};
            esk_broker_append(actor->shard, &writer->batches[i].append);
        }
    }
}

void cluster_add_writers(struct cluster *cluster) {
    for (size_t i = 0; i < cluster->log_count + 2; i++) {
        static const char *const kinds[] = {"named", "numbering", "plain"};
        struct history_log *log =
            &cluster->logs[i < cluster->log_count ? i
                                                  : sim_below(cluster->random, CLUSTER_SINGLE_LOG)];
        uint64_t kind = sim_below(cluster->random, log->compacts ? 2 : 3);
        char *name =
            esk_text_format("%s writer %zu of %s/%u", kinds[kind], i, log->topic, log->partition);
        struct writer *writer = cluster_actor_create(cluster, sizeof(*writer), name,
                                                     kind == 1 ? append_batches : produce_records,
                                                     100u << sim_below(cluster->random, 4));
        writer->actor.log = log;
        writer->actor.seeks_leader = kind == 1;
        writer->repeats = kind < 2;
    }
}
