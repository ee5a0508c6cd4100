/* SPDX-License-Identifier: Apache-2.0 */
#include "broker_clients.h"

#include "broker/offsets/queries.h"
#include "broker/produce/append.h"
#include "broker/produce/producer_ids.h"

#include <inttypes.h>
#include <stdlib.h>

#define VALUE_MAX 400

struct action {
    struct sim_client *client;
    struct model_topic *topic;
    struct model_request *request;
    struct esk_append append;
    struct esk_producer_ids ids;
    struct esk_offset_queries queries;
    struct esk_offset_query query;
};

static struct action *action_begin(struct sim_client *client, struct model_topic *topic) {
    struct action *action = esk_alloc_zeroed(1, sizeof(*action));
    action->client = client;
    action->topic = topic;
    client->in_flight++;
    client->broker_sim->in_flight++;
    return action;
}

static void action_end(struct action *action, const char *what, enum esk_err err) {
    struct broker_sim *broker_sim = action->client->broker_sim;
    sim_trace(&broker_sim->run->world, what, action->topic->name, err, 0);
    if (err != ESK_OK && !broker_sim_tolerates(broker_sim, err, action->topic)) {
        sim_run_fail(broker_sim->run, "%s, %s: %s", what, action->topic->name, esk_err_name(err));
    }
    action->client->in_flight--;
    broker_sim->in_flight--;
    free(action);
}

/* --- batches --- */

static void record_offsets(struct broker_sim *broker_sim, struct model_request *request,
                           uint64_t base_offset) {
    request->strict = request->answered = true;
    for (uint32_t i = 0; i < request->count && !request->topic->deleted; i++) {
        struct model_record *record = &request->records[i];
        int64_t offset = (int64_t)(base_offset + i);
        if (record->offset < 0) {
            record->partition = record->asked;
            record->offset = offset;
            model_answered_record(&broker_sim->model, request, i);
        } else if (record->offset != offset) {
            sim_run_fail(broker_sim->run,
                         "%s: record %" PRIu64 ".%u is at %" PRId64 ", its repeat at %" PRId64,
                         request->topic->name, request->id, i, record->offset, offset);
        }
    }
}

static void appended(struct esk_append *append, enum esk_err err) {
    struct action *action = ESK_CONTAINER(append, struct action, append);
    struct broker_sim *broker_sim = action->client->broker_sim;
    if (err == ESK_OK) {
        broker_sim->kafka_writer.begun = true;
        record_offsets(broker_sim, action->request, append->base_offset);
    } else {
        broker_sim->kafka_writer.sent = 0;
    }
    bool follows_refusal =
        err == ESK_ERR_SEQUENCE_GAP && broker_sim_tolerates(broker_sim, ESK_ERR_NO_SPACE, nullptr);
    action_end(action, "appended", follows_refusal ? ESK_OK : err);
}

static struct esk_block *build_batch(const struct kafka_producer *producer,
                                     const struct kafka_producer_batch *batch) {
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, (int64_t)(sim_mix(batch->request->id) % 1000) - 1, 0);
    builder.producer_id = (int64_t)producer->id;
    builder.producer_epoch = producer->epoch;
    builder.base_sequence = batch->sequence;
    for (uint32_t i = 0; i < batch->request->count; i++) {
        uint8_t key[8], value[MODEL_VALUE_MIN + VALUE_MAX];
        model_value(batch->request, i, value);
        const struct esk_record_header id = {esk_slice_text("id"),
                                             esk_slice(value, MODEL_VALUE_MIN)};
        bool is_null = model_is_tombstone(batch->request, i);
        if (esk_batch_builder_add(&builder, model_key(batch->request, i, key),
                                  is_null ? esk_slice(nullptr, 0)
                                          : esk_slice(value, batch->request->records[i].size),
                                  &id, is_null) != ESK_OK) {
            abort();
        }
    }
    struct esk_block *block = esk_batch_builder_finish(&builder);
    return esk_block_grow(block, block->size + ESK_APPEND_SPARE_BYTES);
}

static void send_batch(struct sim_client *client, const struct kafka_producer_batch *batch) {
    const struct kafka_producer *producer = &client->broker_sim->kafka_writer;
    struct esk_topic_view view;
    if (!esk_broker_topic_find(client->shard, esk_slice_text(producer->topic->name), &view)) {
        sim_run_fail(client->broker_sim->run, "%s is gone", producer->topic->name);
        return;
    }
    for (uint32_t i = 0; i < batch->request->count; i++) {
        struct model_record *record = &batch->request->records[i];
        record->offset = record->dead ? -1 : record->offset; /* A restart may have lost it. */
        record->dead = false;
    }
    struct action *action = action_begin(client, producer->topic);
    action->request = batch->request;
    action->append = (struct esk_append){
        .group_id = esk_partition_group(&view.groups, producer->partition),
        .batch = build_batch(producer, batch),
        .may_wait = batch->sequence % 3 != 0,
        .done = appended,
    };
    sim_trace(&client->broker_sim->run->world, "append", producer->topic->name, batch->request->id,
              (uint64_t)batch->sequence);
    esk_broker_append(client->shard, &action->append);
}

static void draw_batch(struct sim_client *client, struct kafka_producer *producer) {
    struct sim_random *random = &client->broker_sim->run->random;
    struct model_request *request =
        model_request_create(&client->broker_sim->model, producer->topic, client->id);
    request->count = (uint32_t)sim_scaled(random, MODEL_RECORDS);
    for (uint32_t i = 0; i < request->count; i++) {
        request->records[i] = (struct model_record){
            .size = MODEL_VALUE_MIN + (uint32_t)sim_scaled(random, VALUE_MAX),
            .asked = (int32_t)producer->partition,
            .offset = -1,
        };
    }
    if (producer->count == KAFKA_PRODUCER_BATCHES) {
        memmove(producer->queue, producer->queue + 1,
                --producer->count * sizeof(producer->queue[0]));
        producer->sent--;
    }
    producer->queue[producer->count++] =
        (struct kafka_producer_batch){request, producer->next_sequence};
    producer->next_sequence =
        (int32_t)(((uint32_t)producer->next_sequence + request->count) & INT32_MAX);
}

static void write_on(struct sim_client *client, struct kafka_producer *producer) {
    struct sim_random *random = &client->broker_sim->run->random;
    if (producer->begun && client->in_flight == 0 && sim_one_in(random, 30)) {
        producer->epoch++;
        producer->next_sequence = 0;
        producer->count = producer->sent = 0;
    }
    bool has_room = producer->begun && (producer->count < KAFKA_PRODUCER_BATCHES ||
                                        producer->queue[0].request->answered);
    if (producer->count == 0 || (producer->sent == producer->count && has_room)) {
        draw_batch(client, producer);
    }
    if (producer->sent < producer->count) {
        send_batch(client, &producer->queue[producer->sent++]);
    }
    if (sim_one_in(random, 2)) {
        size_t back = sim_one_in(random, 2) ? 0 : (size_t)sim_below(random, producer->sent);
        send_batch(client, &producer->queue[producer->sent - 1 - back]);
    }
}

/* --- ids --- */

static void id_taken(struct esk_producer_ids *ids, enum esk_err err) {
    struct action *action = ESK_CONTAINER(ids, struct action, ids);
    struct broker_sim *broker_sim = action->client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    if (err == ESK_OK && ids->first <= broker_sim->kafka_writer.id) {
        sim_run_fail(broker_sim->run, "producer id %" PRIu64 " follows %" PRIu64, ids->first,
                     broker_sim->kafka_writer.id);
    } else if (err == ESK_OK) {
        broker_sim->kafka_writer =
            (struct kafka_producer){.topic = action->topic, .id = ids->first};
        broker_sim->kafka_writer.partition = (uint32_t)sim_below(random, action->topic->partitions);
        broker_sim->kafka_writer.next_sequence = sim_one_in(random, 2) ? 0 : INT32_MAX - 10;
    }
    action_end(action, "producer id", err);
}

/* --- trims and searches --- */

static void queried(struct esk_offset_queries *queries) {
    struct action *action = ESK_CONTAINER(queries, struct action, queries);
    const struct esk_offset_query *query = &action->query;
    struct model_log *log = &action->topic->logs[query->partition];
    if (query->err == ESK_OK && query->offset < query->start_offset) {
        sim_run_fail(action->client->broker_sim->run, "%s: %" PRIu64 " was found before the start",
                     action->topic->name, query->offset);
    } else if (query->err == ESK_OK && query->kind == ESK_OFFSET_TRIM &&
               query->offset > log->start) {
        log->start = query->offset; /* No later restart may have a lower start offset. */
    }
    bool only_compacts = query->err == ESK_ERR_POLICY && action->topic->compacts;
    action_end(action, "queried", only_compacts ? ESK_OK : query->err);
}

static void query_topic(struct sim_client *client, struct model_topic *topic) {
    static const enum esk_offset_kind kinds[] = {ESK_OFFSET_TRIM, ESK_OFFSET_TIME,
                                                 ESK_OFFSET_LARGEST_TIME, ESK_OFFSET_EPOCH_END};
    struct sim_random *random = &client->broker_sim->run->random;
    struct action *action = action_begin(client, topic);
    struct esk_offset_query *query = &action->query;
    query->topic = esk_slice_text(topic->name);
    query->partition = (uint32_t)sim_below(random, topic->partitions);
    query->kind = kinds[sim_below(random, 4)];
    query->value = (int64_t)sim_below(random, query->kind == ESK_OFFSET_TIME ? 1200 : 4);
    if (query->kind == ESK_OFFSET_TRIM) {
        query->value = (int64_t)sim_below(random, topic->logs[query->partition].answered_end + 1);
        topic->retains = false;
    }
    action->queries = (struct esk_offset_queries){.items = query, .count = 1, .done = queried};
    sim_trace(&client->broker_sim->run->world, "query", topic->name, query->kind,
              (uint64_t)query->value);
    esk_broker_query_offsets(client->shard, &action->queries);
}

void kafka_producer_step(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct kafka_producer *producer = &broker_sim->kafka_writer;
    struct model_topic *topic =
        broker_sim->model.names[sim_below(&broker_sim->run->random, MODEL_NAMES)];
    bool is_there = topic && topic->created && !topic->deleting && !topic->deleted;
    if (is_there && sim_one_in(&broker_sim->run->random, 4)) {
        query_topic(client, topic);
    } else if (producer->topic && !producer->topic->deleting) {
        write_on(client, producer);
    } else if (is_there && client->in_flight == 0) {
        struct action *action = action_begin(client, topic);
        producer->topic = nullptr;
        action->ids.done = id_taken;
        esk_broker_take_producer_ids(client->shard, &action->ids);
    }
}
