/* SPDX-License-Identifier: Apache-2.0 */
#include "broker_writers.h"

#include "broker_clients.h"

#include "base/list.h"
#include "base/memory.h"

#include "broker/produce/producers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NEAR 14 /* This many requests of MODEL_RECORDS records fit in a producer's window. */
#define PARTS 2 /* The most requests that are combined into one produce. */

struct record {
    struct model_request *request;
    uint32_t index;
    bool known; /* The record's offset was known when it was sent. */
    uint8_t key[8];
    struct esk_produce_header header;
    uint8_t *value;
};

struct produce {
    struct esk_produce produce;
    struct sim_client *client;
    struct idempotent_writer *writer; /* nullptr for a short-lived producer id. */
    struct model_topic *topic;
    char name[32];
    struct writer_request *parts[PARTS]; /* They stay in the writer's queue while in flight. */
    size_t part_count;
    struct record records[PARTS * MODEL_LARGE];
    struct esk_produce_record asked[PARTS * MODEL_LARGE];
    uint32_t count;
};

static void begin(struct sim_client *client) {
    client->in_flight++;
    client->broker_sim->in_flight++;
}

static void end(struct sim_client *client) {
    client->in_flight--;
    client->broker_sim->in_flight--;
}

/* --- answers --- */

static bool refused_by_sequence(enum esk_err err) {
    return err == ESK_ERR_SEQUENCE_GAP || err == ESK_ERR_SEQUENCE_TOO_LOW;
}

static void refused(struct produce *own, enum esk_err err) {
    struct broker_sim *broker_sim = own->client->broker_sim;
    bool by_sequence = refused_by_sequence(err);
    sim_trace(&broker_sim->run->world, "refused", own->produce.error.text, err, own->client->id);
    bool forgotten = !own->writer && err == ESK_ERR_UNAVAILABLE;
    /* A retry cannot be compared with originals that the disk fails to return. */
    bool is_uncompared =
        err == ESK_ERR_OUTCOME_UNKNOWN && broker_sim_tolerates(broker_sim, ESK_ERR_IO, nullptr);
    if (!by_sequence && !forgotten && !is_uncompared &&
        !broker_sim_tolerates(broker_sim, err, own->topic)) {
        sim_run_fail(broker_sim->run, "writer %s, %s: error %d: %s", own->name, own->topic->name,
                     (int)err, own->produce.error.text);
    }
    if (own->writer) {
        own->writer->failed = true;
        own->writer->explained |= !by_sequence;
        snprintf(own->writer->text, sizeof(own->writer->text), "%s", own->produce.error.text);
    }
}

static void answered(struct produce *own, uint32_t i) {
    struct broker_sim *broker_sim = own->client->broker_sim;
    const struct esk_produce_record *answer = &own->asked[i];
    struct model_request *request = own->records[i].request;
    struct model_record *record = &request->records[own->records[i].index];
    int64_t offset = (int64_t)answer->written_offset;
    if (!own->writer && answer->duplicate) {
        record->dead = true; /* It duplicates the sequence of an earlier record. */
        return;
    }
    if (answer->written_partition != (uint32_t)answer->partition ||
        (own->records[i].known && !answer->duplicate) ||
        (record->offset >= 0 && record->offset != offset)) {
        sim_run_fail(broker_sim->run,
                     "%s/%u: record %" PRIu64 ".%u of writer %s is at %" PRId64
                     ", and is answered %" PRId64 "%s",
                     own->topic->name, answer->written_partition, request->id,
                     own->records[i].index, own->name, record->offset, offset,
                     answer->duplicate ? " as a duplicate" : "");
    } else if (record->offset < 0 && !own->topic->deleted) {
        record->partition = answer->partition;
        record->offset = offset;
        request->strict = true;
        if (own->writer) {
            own->writer->begun[answer->partition] = true;
        }
        model_answered_record(&broker_sim->model, request, own->records[i].index);
    }
}

static void reset_after_error(struct broker_sim *broker_sim, struct idempotent_writer *writer) {
    if (!writer->explained) {
        sim_run_fail(broker_sim->run, "writer %d, %s, which sent all: %s",
                     (int)(writer - broker_sim->writers), writer->topic->name, writer->text);
    }
    for (size_t i = 0; i < writer->count; i++) {
        writer->queue[i].sent &= writer->queue[i].request->answered;
    }
    writer->failed = writer->explained = false;
}

static void produced(struct esk_produce *base, enum esk_err err) {
    struct produce *own = ESK_CONTAINER(base, struct produce, produce);
    struct broker_sim *broker_sim = own->client->broker_sim;
    end(own->client);
    if (err != ESK_OK) {
        refused(own, err);
    } else {
        sim_trace(&broker_sim->run->world, "produced with sequences", own->name,
                  own->records[0].request->id, own->count);
    }
    for (uint32_t i = 0; i < own->count; i++) {
        if (err == ESK_OK) {
            answered(own, i);
        }
        free(own->records[i].value);
    }
    for (size_t i = 0; i < own->part_count; i++) {
        own->parts[i]->in_flight--;
        own->parts[i]->request->answered |= err == ESK_OK;
    }
    if (own->writer) {
        own->writer->in_flight--;
        own->writer->held = own->writer->held == own ? nullptr : own->writer->held;
        if (own->writer->failed && own->writer->in_flight == 0) {
            reset_after_error(broker_sim,
                              own->writer); /* Resends from the first unacknowledged request. */
        }
    }
    free(own);
}

/* --- sending --- */

static void add_record(struct produce *own, struct model_request *request, uint32_t index,
                       uint64_t sequence) {
    struct record *record = &own->records[own->count];
    struct model_record *model = &request->records[index];
    if (model->dead) { /* A restart lost the record, so it must be written again. */
        model->dead = false;
        model->offset = -1;
    }
    *record = (struct record){.request = request, .index = index, .known = model->offset >= 0};
    record->value = esk_alloc(model->size);
    model_value(request, index, record->value);
    own->asked[own->count] = (struct esk_produce_record){
        .key = model_key(request, index, record->key),
        .value = esk_slice(record->value, model->size),
        .partition = model->asked,
        .sequence = (int64_t)sequence,
    };
    if (model_is_tombstone(request, index)) {
        record->header = (struct esk_produce_header){
            .name = esk_slice_text("id"), .value = esk_slice(record->value, MODEL_VALUE_MIN)};
        own->asked[own->count].value = esk_slice(model->size % 2 ? record->value : nullptr, 0);
        own->asked[own->count].headers = &record->header;
        own->asked[own->count].header_count = 1;
    }
    own->count++;
}

static struct produce *produce_create(struct sim_client *client, struct model_topic *topic) {
    struct produce *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    own->topic = topic;
    own->produce.topic = esk_slice_text(topic->name);
    own->produce.records = own->asked;
    own->produce.done = produced;
    return own;
}

static void send(struct produce *own) {
    own->produce.producer_id = esk_slice_text(own->name);
    own->produce.record_count = own->count;
    begin(own->client);
    sim_trace(&own->client->broker_sim->run->world, "produce with sequences", own->name,
              own->records[0].request->id, own->count);
    for (uint32_t i = 0; i < own->count; i++) {
        sim_trace(&own->client->broker_sim->run->world, "a sequence", own->name,
                  (uint64_t)own->asked[i].partition, (uint64_t)own->asked[i].sequence);
    }
    esk_broker_produce(own->client->shard, &own->produce);
    if (own->writer) {
        bool held = esk_broker_produce_waits(&own->produce);
        /* Or a later one might be taken as the first. */
        for (uint32_t i = 0; i < own->count; i++) {
            held |= !own->writer->begun[own->asked[i].partition];
        }
        own->writer->held = held ? own : nullptr;
    }
}

static void add_part(struct produce *own, struct writer_request *part) {
    own->parts[own->part_count++] = part;
    part->in_flight++;
    part->sent = true;
    for (uint32_t i = 0; i < part->request->count; i++) {
        add_record(own, part->request, i, part->sequences[i]);
    }
}

static struct model_request *draw_request(struct broker_sim *broker_sim, uint32_t client,
                                          struct model_topic *topic, uint32_t count) {
    struct model_request *request = model_request_create(&broker_sim->model, topic, client);
    request->count = count;
    for (uint32_t i = 0; i < count; i++) {
        request->records[i] = (struct model_record){
            .size = MODEL_VALUE_MIN + (uint32_t)sim_scaled(&broker_sim->run->random, 400),
            .asked = (int32_t)sim_below(&broker_sim->run->random, topic->partitions),
            .offset = -1,
        };
    }
    return request;
}

/* --- a writer --- */

/* Returns the queue index of the first request to send, or the queue's length. */
static size_t first_unsent(const struct idempotent_writer *writer) {
    size_t i = 0;
    while (i < writer->count && (writer->queue[i].sent || writer->queue[i].request->answered)) {
        i++;
    }
    return i;
}

static size_t count_pending(const struct idempotent_writer *writer) {
    size_t count = 0;
    for (size_t i = 0; i < writer->count; i++) {
        count += !writer->queue[i].request->answered;
    }
    return count;
}

/* Makes room for another request, or returns false if the writer must wait. Queue entries move only
 * while nothing is in flight. */
static bool make_place(struct idempotent_writer *writer) {
    if (writer->count < WRITER_QUEUE_MAX) {
        return count_pending(writer) < WRITER_PENDING;
    }
    if (writer->in_flight > 0 || count_pending(writer) >= WRITER_PENDING) {
        return false;
    }
    for (size_t i = 0; i < WRITER_QUEUE_MAX / 3; i++) {
        if (!writer->queue[i].request->answered) {
            return false; /* The oldest requests must be acknowledged first. */
        }
    }
    writer->count -= WRITER_QUEUE_MAX / 3;
    memmove(writer->queue, writer->queue + WRITER_QUEUE_MAX / 3,
            writer->count * sizeof(writer->queue[0]));
    return true;
}

static struct writer_request *draw(struct sim_client *client, struct idempotent_writer *writer) {
    struct sim_random *random = &client->broker_sim->run->random;
    struct writer_request *place = &writer->queue[writer->count];
    *place = (struct writer_request){.request =
                                         draw_request(client->broker_sim, client->id, writer->topic,
                                                      (uint32_t)sim_scaled(random, MODEL_RECORDS))};
    for (uint32_t i = 0; i < place->request->count; i++) {
        uint64_t *next = &writer->next[place->request->records[i].asked];
        place->sequences[i] = (*next)++;
    }
    writer->count++;
    return place;
}

static void begin_topic(struct sim_client *client, struct idempotent_writer *writer) {
    struct sim_random *random = &client->broker_sim->run->random;
    struct model_topic *topic = client->broker_sim->model.names[sim_below(random, MODEL_NAMES)];
    if (writer->in_flight > 0 || !topic || !topic->created || topic->deleting) {
        return;
    }
    *writer = (struct idempotent_writer){.topic = topic, .number = writer->number + 1};
    writer->large = sim_one_in(random, 4);
    for (size_t i = 0; i < MODEL_PARTITIONS; i++) { /* The first sequence may be any number. */
        writer->next[i] = sim_one_in(random, 2) ? 0 : sim_below(random, 1000);
        if (sim_one_in(random, 10)) {
            writer->next[i] = UINT64_C(1) << 62;
        }
    }
}

static struct produce *writer_produce(struct sim_client *client, struct idempotent_writer *writer) {
    struct produce *own = produce_create(client, writer->topic);
    own->writer = writer;
    snprintf(own->name, sizeof(own->name), "writer-%d-%u",
             (int)(writer - client->broker_sim->writers), writer->number);
    return own;
}

/* Creates a request for one partition, usually with more records than a window holds. */
static void draw_large(struct sim_client *client, struct idempotent_writer *writer) {
    struct sim_random *random = &client->broker_sim->run->random;
    uint32_t count =
        sim_one_in(random, 4) ? MODEL_RECORDS : (uint32_t)sim_between(random, 100, MODEL_LARGE);
    struct writer_request *place = &writer->queue[writer->count++];
    *place = (struct writer_request){
        .request = draw_request(client->broker_sim, client->id, writer->topic, count)};
    int32_t partition = writer->count > 1 ? writer->queue[0].request->records[0].asked
                                          : place->request->records[0].asked;
    for (uint32_t i = 0; i < count; i++) {
        place->request->records[i].asked = partition;
        place->request->records[i].size = MODEL_VALUE_MIN + i % 8;
        place->sequences[i] = writer->next[partition]++;
    }
}

/* Sends a large request. Only a producer's last request is deduplicated regardless of its size, so
 * only that request is repeated. */
static void write_large(struct sim_client *client, struct idempotent_writer *writer) {
    struct sim_random *random = &client->broker_sim->run->random;
    bool answered = writer->count > 0 && writer->queue[writer->count - 1].request->answered;
    if (writer->failed) {
        return;
    }
    if (writer->count == 0 || (answered && writer->in_flight == 0 && sim_one_in(random, 2))) {
        /* 1 extends the repeated request. */
        writer->count = writer->count == 1 && sim_one_in(random, 2) ? 1 : 0;
        draw_large(client, writer);
    }
    struct produce *own = writer_produce(client, writer);
    for (size_t i = 0; i < writer->count; i++) {
        add_part(own, &writer->queue[i]);
    }
    writer->in_flight++;
    send(own);
}

static void write_on(struct sim_client *client, struct idempotent_writer *writer) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    size_t at = first_unsent(writer);
    if (writer->held || writer->failed) {
        return;
    }
    if (at == writer->count && !sim_one_in(random, 4) && !make_place(writer)) {
        return;
    }
    struct produce *own = writer_produce(client, writer);
    bool again = at == writer->count && writer->count > 0 && sim_one_in(random, 4);
    if (writer->count > 0 && (again || sim_one_in(random, 4))) { /* Repeats an earlier request. */
        size_t low = writer->count > NEAR ? writer->count - NEAR : 0; /* Within every window. */
        size_t old = at > low ? (size_t)sim_between(random, low, at - 1) : at;
        old = old < writer->count ? old : writer->count - 1;
        add_part(own, &writer->queue[old]);
        again |= at == old;
    }
    if (!again) {
        if (at == writer->count && !make_place(writer)) {
            again = own->count > 0;
        } else {
            add_part(own, at < writer->count ? &writer->queue[at] : draw(client, writer));
        }
    }
    if (own->count == 0) {
        free(own);
        return;
    }
    writer->in_flight++;
    send(own);
}

/* --- short-lived producer ids --- */

struct removal {
    struct esk_producer_removal removal;
    struct sim_client *client;
    char name[32];
};

static void removed(struct esk_producer_removal *base, enum esk_err err) {
    struct removal *own = ESK_CONTAINER(base, struct removal, removal);
    struct broker_sim *broker_sim = own->client->broker_sim;
    end(own->client);
    sim_trace(&broker_sim->run->world, "forgotten", own->name, err, 0);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND &&
        !broker_sim_tolerates(broker_sim, err, nullptr)) {
        sim_run_fail(broker_sim->run, "forget %s: error %d: %s", own->name, (int)err,
                     base->error.text);
    }
    free(own);
}

static void forget(struct sim_client *client, const char *name) {
    struct removal *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    snprintf(own->name, sizeof(own->name), "%s", name);
    own->removal.producer_id = esk_slice_text(own->name);
    own->removal.done = removed;
    begin(client);
    esk_broker_producer_remove(client->shard, &own->removal);
}

static void pass_by(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct model_topic *topic = broker_sim->model.names[sim_below(random, MODEL_NAMES)];
    char name[32];
    snprintf(name, sizeof(name), "passing-%d", (int)sim_below(random, 3));
    if (sim_one_in(random, 3)) {
        forget(client, name);
    } else if (topic && topic->created && !topic->deleting) {
        struct produce *own = produce_create(client, topic);
        memcpy(own->name, name, sizeof(own->name));
        /* Nothing waits for the id's first use, so a new client id exempts it from order checks. */
        add_record(own, draw_request(broker_sim, ++broker_sim->client_ids, topic, 1), 0,
                   sim_below(random, 4));
        send(own);
    }
}

void writer_step(struct sim_client *client, struct idempotent_writer *writer) {
    struct sim_random *random = &client->broker_sim->run->random;
    if (client->broker_sim->forgetful || sim_one_in(random, 6)) {
        pass_by(client);
    } else if (!writer->topic || writer->topic->deleting) {
        begin_topic(client, writer);
    } else if (writer->large) {
        write_large(client, writer);
    } else {
        write_on(client, writer);
    }
}

void writers_on_broker_exit(struct idempotent_writer *writers) {
    for (size_t w = 0; w < WRITERS; w++) {
        struct idempotent_writer *writer = &writers[w];
        for (size_t i = 0; i < writer->count; i++) {
            writer->queue[i].sent = false;
            writer->queue[i].in_flight = 0;
        }
        writer->in_flight = 0;
        writer->failed = writer->explained = false;
        writer->held = nullptr;
    }
}
