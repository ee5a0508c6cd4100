/* SPDX-License-Identifier: Apache-2.0 */
/* Consume and fetch requests. Their limits are clamped as in the HTTP API. Each client has a read
 * budget that bounds the memory of its concurrent reads; further reads wait until earlier responses
 * are sent. A fetch that finds no records returns its share of the budget while it waits, then
 * reads once more. */
#include "server/es01/wait_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "broker/consume/walk.h"
#include "model/limits.h"
#include "model/names.h"
#include "runtime/loop.h"

static void admit(struct eski_es01_request *request);

static struct eski_es01_request *request_of(struct esk_consume *consume) {
    return ESK_CONTAINER(consume, struct eski_es01_request, consume);
}

static enum esk_err check(const struct esk_es01_consume *parsed, uint32_t wait_ms,
                          struct esk_error *error) {
    enum esk_err err = esk_topic_name_check(parsed->topic, error);
    if (err != ESK_OK) {
        return err;
    }
    if (parsed->partition > INT32_MAX) {
        return eski_es01_out_of_range("partition", 0, INT32_MAX, error);
    }
    if (parsed->offset > INT64_MAX) {
        return eski_es01_out_of_range("offset", 0, INT64_MAX, error);
    }
    if (wait_ms > ESK_FETCH_WAIT_MS_MAX) {
        return eski_es01_out_of_range("wait_ms", 0, ESK_FETCH_WAIT_MS_MAX, error);
    }
    if (parsed->max_records == 0) {
        return eski_es01_out_of_range("max_records", 1, INT64_MAX, error);
    }
    return parsed->max_bytes == 0 ? eski_es01_out_of_range("max_bytes", 1, INT64_MAX, error)
                                  : ESK_OK;
}

static void waited(struct eski_es01_wait *wait, enum esk_err err) {
    struct eski_es01_request *request = wait->request;
    if (err == ESK_OK) { /* The key may have been revoked during the wait. */
        err = eski_es01_authorise(request->client, request->opcode, eski_es01_topic(request),
                                  &request->error);
    }
    if (err != ESK_OK) {
        eski_es01_fail(request, err, request->error.text);
    } else if (request->client->is_closed) {
        eski_es01_request_destroy(request);
    } else {
        admit(request);
    }
}

static void wait_for_records(struct eski_es01_request *request) {
    struct esk_consume *consume = &request->consume;
    uint32_t wait_ms = request->wait_ms;
    request->wait_ms = 0;
    request->client->read_bytes -= request->read_bytes;
    request->read_bytes = 0;
    eski_es01_client_wake(request->client); /* Queued consumes may fit into the budget now. */
    esk_consume_fini(consume);
    if (consume->offset > consume->high_watermark) {
        consume->offset = consume->high_watermark; /* Wait for the next record that is written. */
    } else if (consume->offset < consume->start_offset) {
        consume->offset = consume->start_offset;
    }
    struct eski_es01_wait *wait = eski_es01_wait_create(request, 1);
    eski_es01_wait_set_partition(wait, 0, consume->topic, consume->partition, consume->offset);
    wait->partitions[0].read.shows_uncommitted = consume->shows_uncommitted;
    eski_es01_wait_start(wait, wait_ms, waited);
}

static void consumed(struct esk_consume *consume, enum esk_err err) {
    struct eski_es01_request *request = request_of(consume);
    esk_list_remove(&request->link);
    if (err != ESK_OK) {
        eski_es01_fail(request, err, consume->error.text);
        return;
    }
    struct esk_error error;
    /* The key may have been revoked during the read, or the ACLs may have changed. */
    err = eski_es01_authorise(request->client, request->opcode, eski_es01_topic(request), &error);
    if (err != ESK_OK) {
        eski_es01_fail(request, err, error.text);
        return;
    }
    if (consume->part_count == 0 && request->wait_ms) {
        wait_for_records(request);
        return;
    }
    request->answer = ESKI_ES01_ANSWER_RECORDS;
    err = eski_es01_measure(request, &error);
    if (err != ESK_OK) {
        eski_es01_fail(request, err, error.text);
        return;
    }
    struct eski_es01_client *client = request->client;
    bool is_open = !client->is_closed;
    eski_es01_respond(request);
    if (is_open && !esk_loop_should_yield(client->shard->loop)) {
        eski_es01_answers_write(client); /* Write while the records are still in the CPU cache. */
        /* Stop reading input that cannot be processed now, because it would have to be buffered. */
        if (!eski_es01_frames_may_take(client)) {
            esk_connection_want_input(client->connection, false);
        }
    }
}

/* --- Starting a consume or fetch --- */

static void start_consume(struct eski_es01_request *request) {
    struct esk_consume *consume = &request->consume;
    request->state = ESKI_ES01_RUNNING;
    request->read_bytes = consume->bytes_max;
    consume->is_response = true;
    /* A worker builds a compressed response whole. */
    consume->response_copies = request->client->gzip;
    consume->reserves_all = request->client->read_bytes > 0;
    request->client->read_bytes += request->read_bytes;
    consume->done = consumed;
    consume->caller = &request->client->caller;
    esk_list_append(&request->client->reads, &request->link);
    esk_broker_consume(request->shard->broker, consume);
    if (eski_es01_is_leaving(request->client)) {
        esk_broker_consume_cancel(request->shard->broker, consume);
    }
}

static bool has_room(const struct eski_es01_client *client, uint64_t bytes) {
    uint64_t most = 2 * esk_broker_shard_options(client->shard->broker)->fetch_bytes_max;
    return !esk_connection_has_spill(client->connection) &&
           (client->read_bytes == 0 || client->read_bytes + bytes <= most);
}

void eski_es01_consume_waiting(struct eski_es01_client *client) {
    struct esk_link *link;
    while ((link = esk_list_first(&client->consumes))) {
        struct eski_es01_request *request = ESK_CONTAINER(link, struct eski_es01_request, link);
        if (!has_room(client, request->consume.bytes_max)) {
            return;
        }
        esk_list_remove(link);
        start_consume(request);
    }
}

static void admit(struct eski_es01_request *request) {
    struct eski_es01_client *client = request->client;
    if (!esk_list_empty(&client->consumes) || !has_room(client, request->consume.bytes_max)) {
        request->state = ESKI_ES01_WAITING;
        esk_list_append(&client->consumes, &request->link);
        return;
    }
    start_consume(request);
}

static void begin_consume(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                          struct esk_slice payload) {
    struct esk_es01_consume parsed;
    struct esk_error error;
    uint32_t wait_ms = 0;
    enum esk_err err = opcode == ESK_ES01_FETCH
                           ? esk_es01_fetch_parse(payload, &parsed, &wait_ms, &error)
                           : esk_es01_consume_parse(payload, &parsed, &error);
    bool shows_uncommitted = (wait_ms & ESK_ES01_UNCOMMITTED) != 0;
    bool shows_nulls = (wait_ms & ESK_ES01_NULLS) != 0;
    wait_ms &= ~(ESK_ES01_UNCOMMITTED | ESK_ES01_NULLS);
    client->is_ending |= err != ESK_OK; /* A length field was wrong, so close the connection. */
    if (err == ESK_OK) {
        err = check(&parsed, wait_ms, &error);
    }
    if (err != ESK_OK) {
        eski_es01_answer_error(client, id, opcode, err, error.text);
        return;
    }
    const struct esk_broker_options *limits = esk_broker_shard_options(client->shard->broker);
    struct eski_es01_request *request = eski_es01_request_create(client, id, opcode);
    err = eski_es01_set_topic(request, parsed.topic, &error);
    if (err != ESK_OK) {
        eski_es01_fail(request, err, error.text);
        return;
    }
    request->consume = (struct esk_consume){
        .topic = eski_es01_topic(request),
        .partition = parsed.partition,
        .offset = parsed.offset,
        .shows_uncommitted = shows_uncommitted,
        .records_max = ESK_MIN(parsed.max_records, limits->fetch_records_max),
        .bytes_max = ESK_MIN(parsed.max_bytes, limits->fetch_bytes_max),
    };
    request->wait_ms = wait_ms;
    request->shows_nulls = shows_nulls;
    admit(request);
}

void eski_es01_consume(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                       struct esk_slice payload, struct eski_es01_request *request) {
    begin_consume(client, id, opcode, payload);
    if (request) {
        eski_es01_request_destroy(request); /* The request only served to collect the frame. */
    }
}
