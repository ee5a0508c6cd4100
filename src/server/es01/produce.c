/* SPDX-License-Identifier: Apache-2.0 */
/* Produce and append requests. Most produces are small and join a merge. The others, and all
 * appends, get a request of their own.
 *
 * A client's produces to one topic reach the broker in frame order. A produce that the helper
 * thread or the broker must first prepare is queued in client->produces, and later frames for its
 * topic queue after it. */
#include "server/es01/es01_private.h"

#include "base/assert.h"
#include "model/limits.h"
#include "model/names.h"
#include "server/connection/account.h"

#include <inttypes.h>

/* The largest payload that the loop parses itself (about 0.1 ms). */
#define LOOP_BYTES_MAX (256u << 10)
/* The payload size divided by this is the initial batch size of each partition except the first. */
#define OTHERS_SHARE 8

static void advance(struct eski_es01_client *client, struct esk_slice topic);
static void route_again(struct eski_es01_request *request);

static struct eski_es01_request *request_of(struct esk_produce *produce) {
    return ESK_CONTAINER(produce, struct eski_es01_request, produce);
}

/* --- The queue that keeps a client's produces in order --- */

static struct eski_es01_request *first_queued(const struct eski_es01_client *client,
                                              struct esk_slice topic) {
    for (struct esk_link *link = client->produces.next; link != &client->produces;
         link = link->next) {
        struct eski_es01_request *request = ESK_CONTAINER(link, struct eski_es01_request, link);
        if (esk_slice_equal(eski_es01_topic(request), topic)) {
            return request;
        }
    }
    return nullptr;
}

static void enqueue(struct eski_es01_request *request, enum eski_es01_state state) {
    request->state = state;
    request->is_queued = true;
    esk_list_append(&request->client->produces, &request->link);
}

static void dequeue(struct eski_es01_request *request) {
    if (request->is_queued) {
        request->is_queued = false;
        esk_list_remove(&request->link);
    }
}

/* --- Submitting a produce and responding --- */

/* Fails the request, after starting the produces that were queued after it. */
static void fail(struct eski_es01_request *request, enum esk_err err, const char *text) {
    if (request->is_queued) {
        dequeue(request);
        advance(request->client, eski_es01_topic(request));
    }
    eski_es01_fail(request, err, text);
}

static void produced(struct esk_produce *produce, enum esk_err err) {
    struct eski_es01_request *request = request_of(produce);
    if (produce->is_misrouted) {
        route_again(request);
        return;
    }
    if (err != ESK_OK && err != ESK_ERR_OFFSET_MISMATCH) {
        fail(request, err, produce->error.text);
        return;
    }
    if (request->is_queued) {
        dequeue(request);
        advance(request->client, eski_es01_topic(request));
    }
    if (err == ESK_ERR_OFFSET_MISMATCH) {
        request->text.size = 0;
        esk_es01_mismatch_write(esk_buffer_grow(&request->text, ESK_ES01_MISMATCH_BYTES),
                                produce->condition.end_offset);
        request->text.size = ESK_ES01_MISMATCH_BYTES;
        eski_es01_respond_text(request, false);
        return;
    }
    esk_connection_count_topic(request->client->connection, produce->topic, ESK_CLIENTS_PRODUCED,
                               request->payload_bytes);
    request->answer = ESKI_ES01_ANSWER_RESULTS;
    request->answer_bytes = 4 + (uint64_t)produce->record_count * ESK_ES01_RESULT_BYTES;
    request->run.count = 0;
    eski_es01_respond(request);
}

static bool is_abandoned(struct esk_produce *produce) {
    const struct eski_es01_client *client = request_of(produce)->client;
    return client->is_closed || esk_connection_is_abandoned(client->connection);
}

/* Submits the produce to the broker. It is authorised again, because it may have waited long. */
static void start_produce(struct eski_es01_request *request) {
    struct esk_error error;
    enum esk_err err =
        eski_es01_authorise(request->client, ESK_ES01_PRODUCE, eski_es01_topic(request), &error);
    if (err != ESK_OK) {
        dequeue(request);
        eski_es01_fail(request, err, error.text);
        return;
    }
    eski_es01_merge_flush(request->shard, eski_es01_topic(request));
    request->state = ESKI_ES01_RUNNING;
    request->produce.done = produced;
    request->produce.is_abandoned = is_abandoned;
    request->produce.owner = request->client->caller.owner;
    request->produce.caller = &request->client->caller;
    esk_broker_produce(request->shard->broker, &request->produce);
    if (!esk_broker_produce_waits(&request->produce)) {
        dequeue(request);
    } else if (!request->is_queued) {
        enqueue(request, ESKI_ES01_RUNNING);
    }
}

/* Starts the topic's queued produces in order, up to the first that is not ready. */
static void advance(struct eski_es01_client *client, struct esk_slice topic) {
    /* A copy, because the request that owns `topic` may be destroyed. */
    uint8_t name[ESK_TOPIC_NAME_BYTES_MAX];
    memcpy(name, topic.data, topic.size);
    topic.data = name;
    client->in_flight++;
    struct eski_es01_request *request;
    while ((request = first_queued(client, topic)) && request->state == ESKI_ES01_WAITING) {
        start_produce(request);
    }
    eski_es01_client_done(client);
}

/* --- Parsing a produce's records --- */

/* Rejects a partition or sequence that is out of range in the wire format. */
static enum esk_err check_record(const struct esk_es01_record *sent, uint32_t number,
                                 struct esk_error *error) {
    if (sent->partition < ESK_ES01_PARTITION_ANY) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].partition must be an integer from 0 to %d, or -1",
                        number, INT32_MAX);
    }
    if (sent->sequence < 0 && sent->sequence != ESK_ES01_SEQUENCE_NONE) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].sequence must be an integer from 0 to %" PRId64,
                        number, INT64_MAX);
    }
    return ESK_OK;
}

/* Parses valid headers into an array of ESK_ES01_HEADERS_MAX. Their names must be UTF-8, because
 * HTTP and Kafka clients treat them as text. */
static enum esk_err read_headers(struct esk_slice bytes, uint32_t number,
                                 struct esk_produce_header *headers, uint32_t *count,
                                 struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    struct esk_es01_header header;
    while (esk_es01_header_next(&reader, &header)) {
        if (*count == ESK_ES01_HEADERS_MAX) {
            return esk_fail(error, ESK_ERR_TOO_LARGE,
                            "records[%" PRIu32 "] has more than %d headers", number,
                            ESK_ES01_HEADERS_MAX);
        }
        if (!esk_utf8_valid(header.name)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "records[%" PRIu32 "].headers: a name is not UTF-8", number);
        }
        headers[(*count)++] = (struct esk_produce_header){header.name, header.value};
    }
    return ESK_OK;
}

/* Adds a record like eski_es01_put, with its headers and, in a write, its options. */
static enum esk_err put_with_headers(struct eski_es01_request *request,
                                     const struct esk_es01_record *sent, struct esk_slice bytes,
                                     const struct esk_es01_record_options *options,
                                     uint32_t number) {
    struct esk_produce *produce = &request->produce;
    struct esk_produce_header headers[ESK_ES01_HEADERS_MAX];
    struct esk_produce_record record = eski_es01_record(sent);
    record.headers = headers;
    enum esk_err err = read_headers(bytes, number, headers, &record.header_count, &produce->error);
    if (err != ESK_OK) {
        return err;
    }
    return request->opcode == ESK_ES01_WRITE ? eski_es01_write_add(request, number, record, options)
                                             : esk_produce_put(produce, &record);
}

/* Opens the broker's produce for an estimated payload of `bytes`. Runs in the loop. */
static enum esk_err open_produce(struct eski_es01_request *request, size_t bytes) {
    struct esk_produce *produce = &request->produce;
    produce->topic = eski_es01_topic(request);
    if (request->opcode == ESK_ES01_WRITE) {
        return ESK_OK; /* The broker opens the produce of a record array itself. */
    }
    enum esk_err err =
        esk_produce_open(request->shard->broker, produce, bytes, bytes / OTHERS_SHARE);
    if (err != ESK_OK) {
        request->error = produce->error;
    }
    return err;
}

/* Moves the condition of a conditional append from the end of the payload to the produce. */
static enum esk_err take_condition(struct eski_es01_request *request, struct esk_slice *payload) {
    struct esk_es01_condition sent = {0};
    if (request->opcode != ESK_ES01_CONDITIONAL_APPEND) {
        return ESK_OK;
    }
    enum esk_err err = esk_es01_condition_take(payload, &sent, &request->error);
    request->produce.condition = (struct esk_produce_condition){
        .is_set = true, .partition = sent.partition, .expected_offset = sent.expected_offset};
    return err;
}

/* Parses the complete payload and, unless `err` is already an error, adds its records to the
 * produce. The payload is parsed to its end even after an error, because inconsistent lengths must
 * close the connection. Runs in the loop or on the helper thread. */
static enum esk_err read_records(struct eski_es01_request *request, struct esk_slice payload,
                                 enum esk_err err) {
    struct esk_produce *produce = &request->produce;
    struct esk_error *error = &request->error;
    struct esk_es01_produce head;
    struct esk_reader reader;
    request->is_malformed = take_condition(request, &payload) != ESK_OK ||
                            esk_es01_produce_parse(payload, &head, &reader, error) != ESK_OK;
    if (request->is_malformed) {
        return ESK_ERR_INVALID;
    }
    if (!eski_es01_request_charge(request, head.record_count * ESK_PRODUCE_RECORD_BYTES)) {
        return eski_es01_out_of_memory(error);
    }
    produce->producer_id = head.producer_id;
    const bool is_write = request->opcode == ESK_ES01_WRITE;
    if (is_write && eski_es01_write_begin(request, head.record_count) != ESK_OK) {
        return eski_es01_out_of_memory(error);
    }
    for (uint32_t i = 0; i < head.record_count; i++) {
        struct esk_es01_record sent;
        struct esk_slice headers = esk_slice(nullptr, 0);
        struct esk_es01_record_options options = {0};
        esk_es01_record_read(&reader, &sent);
        if (esk_es01_writes_headers(request->opcode)) {
            headers = esk_es01_headers_read(&reader);
            reader.failed |= !esk_es01_headers_valid(headers);
            options = is_write ? esk_es01_record_options_read(&reader) : options;
        }
        if (err == ESK_OK && !reader.failed) {
            err = check_record(&sent, i, error);
        }
        if (err == ESK_OK && !reader.failed) {
            err = headers.size || is_write ? put_with_headers(request, &sent, headers, &options, i)
                                           : eski_es01_put(produce, &sent);
            if (err != ESK_OK) {
                *error = produce->error;
            }
        }
    }
    if (reader.failed || esk_reader_left(&reader)) {
        request->is_malformed = true;
        return esk_fail(error, ESK_ERR_INVALID,
                        "the lengths of the records do not fit the payload");
    }
    if (err == ESK_OK && !is_write) {
        err = esk_produce_seal(produce);
        if (err != ESK_OK) {
            *error = produce->error;
        }
    }
    return err;
}

/* Continues after parsing: fails the request on an error, and otherwise starts it or queues it
 * after earlier produces to its topic. */
static void arrange(struct eski_es01_request *request, enum esk_err err) {
    struct eski_es01_client *client = request->client;
    /* A producer id and a record array point into the payload, and route_again needs it. */
    if (!request->produce.producer_id.data && !request->produce.records &&
        !esk_produce_may_be_misrouted(&request->produce)) {
        esk_buffer_fini(&request->body);
        esk_buffer_fini(&request->plain);
    }
    if (err != ESK_OK) {
        client->is_ending |= request->is_malformed;
        fail(request, err, request->error.text);
    } else if (request->is_queued) {
        request->state = ESKI_ES01_WAITING;
        advance(client, eski_es01_topic(request));
    } else if (first_queued(client, eski_es01_topic(request))) {
        enqueue(request, ESKI_ES01_WAITING);
    } else {
        start_produce(request);
    }
}

/* --- Preparing a large produce on the helper thread --- */

static void on_helper(struct esk_mail *mail);

/* Returns the client's oldest other produce that is not inflated yet, or nullptr. A connection's
 * produces are inflated one at a time. Each is charged as it grows, so concurrent ones would use up
 * the request memory before the first is complete. */
static struct eski_es01_request *other_compressed(const struct eski_es01_request *request) {
    const struct esk_link *list = &request->client->produces;
    for (struct esk_link *link = list->next; link != list; link = link->next) {
        struct eski_es01_request *other = ESK_CONTAINER(link, struct eski_es01_request, link);
        if (other != request && other->state == ESKI_ES01_PREPARING && other->inflater) {
            return other;
        }
    }
    return nullptr;
}

static void on_prepared(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    struct eski_es01_request *next = request->inflater ? other_compressed(request) : nullptr;
    if (next) {
        eski_es01_request_to_helper(next, on_helper);
    }
    arrange(request, request->result);
}

static void on_helper(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    enum esk_err opened = request->result;
    struct esk_slice payload = esk_buffer_slice(&request->body);
    enum esk_err inflated = ESK_OK;
    if (request->inflater) {
        inflated = eski_es01_inflate_rest(request, &request->error);
        payload = esk_buffer_slice(&request->plain);
    }
    request->result = inflated != ESK_OK ? inflated : read_records(request, payload, opened);
    eski_es01_request_back(request, on_prepared);
}

static void prepare_on_helper(struct eski_es01_request *request) {
    enqueue(request, ESKI_ES01_PREPARING);
    if (!request->inflater || !other_compressed(request)) {
        eski_es01_request_to_helper(request, on_helper);
    }
}

/* --- Routing the records again; see is_misrouted in struct esk_produce --- */

static void on_routed(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    arrange(request, request->result);
}

static void route_on_helper(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    const struct esk_buffer *payload = request->plain.size > 0 ? &request->plain : &request->body;
    request->result = read_records(request, esk_buffer_slice(payload), request->result);
    eski_es01_request_back(request, on_routed);
}

/* The request stays first in the queue, so the client's later produces cannot overtake it. */
static void route_again(struct eski_es01_request *request) {
    ESK_ASSERT(request->is_queued);
    request->produce.is_misrouted = false;
    request->result = open_produce(request, request->body.size + request->plain.size);
    eski_es01_request_to_helper(request, route_on_helper);
}

/* --- Handlers for produce and append frames --- */

void eski_es01_produce_compressed(struct eski_es01_request *request) {
    struct eski_es01_shard *shard = request->shard;
    struct esk_slice topic;
    enum esk_err err = esk_es01_topic_parse(esk_buffer_slice(&shard->inflated), &topic);
    err = err == ESK_OK ? eski_es01_set_topic(request, topic, &request->error)
                        : esk_fail(&request->error, ESK_ERR_INVALID, "the payload names no topic");
    if (err != ESK_OK) {
        eski_es01_fail(request, err, request->error.text);
        return;
    }
    request->result = open_produce(request, shard->inflated.size + request->compressed.size);
    eski_es01_inflate_hand_off(request);
    prepare_on_helper(request);
}

void eski_es01_produce(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                       struct esk_slice payload, struct eski_es01_request *request) {
    struct esk_es01_produce head;
    struct esk_reader records;
    struct esk_error error;
    enum esk_err err = esk_es01_produce_parse(payload, &head, &records, &error);
    /* Copy the slice field by field. gcc would otherwise use one wide load, which stalls until the
     * two stores that wrote the fields complete. That cost 5 % of the CPU time for small frames. */
    struct esk_slice topic = esk_slice(head.topic.data, head.topic.size);
    if (err == ESK_OK && opcode == ESK_ES01_PRODUCE && !head.producer_id.data &&
        !first_queued(client, topic) &&
        eski_es01_merge_add(client, id, topic, head.record_count,
                            esk_slice(records.at, esk_reader_left(&records)))) {
        if (request) {
            eski_es01_request_destroy(request);
        }
        return;
    }
    if (!request) {
        request = eski_es01_request_create(client, id, opcode);
    }
    if (request->payload_bytes == 0) {
        request->payload_bytes = (uint32_t)payload.size;
    }
    if (payload.data != request->body.data) {
        request->body.size = 0;
        esk_buffer_append(&request->body, payload.data, payload.size);
        payload = esk_buffer_slice(&request->body);
    }
    request->is_malformed = err != ESK_OK;
    if (err == ESK_OK) {
        err = eski_es01_set_topic(request, head.topic, &error);
    }
    if (err == ESK_OK && request->charged_bytes == 0 &&
        !eski_es01_request_charge(request, payload.size)) {
        err = eski_es01_out_of_memory(&error);
    }
    if (err != ESK_OK) {
        client->is_ending |= request->is_malformed;
        eski_es01_fail(request, err, error.text);
        return;
    }
    err = open_produce(request, payload.size);
    if (head.record_count > ESKI_ES01_LOOP_RECORDS_MAX || payload.size > LOOP_BYTES_MAX) {
        request->result = err;
        prepare_on_helper(request);
    } else {
        arrange(request, read_records(request, payload, err));
    }
}
