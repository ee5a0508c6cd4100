/* SPDX-License-Identifier: Apache-2.0 */
/* Writes responses. A small response goes straight into the connection's output. Others are queued
 * in client->answers and written piece by piece as the client reads, because frames cannot
 * interleave. A compressed response is built completely first, because its length precedes it. */
#include "server/es01/es01_private.h"

#include "base/assert.h"
#include "broker/access/quotas.h"
#include "server/connection/account.h"

#include <stdio.h>

#define DIRECT_BYTES_MAX (ESK_CONNECTION_RESERVE_BYTES_MAX - ESK_ES01_FRAME_HEAD_BYTES)

/* --- Counting responses and refusals --- */

/* ES01 does not say how long a throttled client must wait, so this least Retry-After is assumed. */
#define THROTTLED_MS 1000

static void count_error(struct eski_es01_client *client, enum esk_es01_opcode opcode,
                        enum esk_err err, const char *text) {
    struct esk_clients_error error = esk_clients_error_of(err, eski_es01_call(opcode)->name, text);
    struct esk_topic_view view;
    error.topic = client->subject.topic;
    error.group = client->subject.group;
    error.records = client->subject.record_count;
    error.is_of_write = esk_es01_writes_records(opcode);
    client->subject = (struct eski_es01_subject){0};
    if (err == ESK_ERR_NOT_FOUND && error.topic.size > 0 &&
        (error.is_of_write || esk_es01_reads_records(opcode))) {
        error.is_transient = esk_broker_topic_find(client->shard->broker, error.topic, &view);
    }
    if (opcode == ESK_ES01_COMMIT || opcode == ESK_ES01_MEMBER_COMMIT) {
        error.is_transient &= err != ESK_ERR_CONFLICT && err != ESK_ERR_NOT_FOUND;
    }
    if (err == ESK_ERR_THROTTLED && client->is_handshake_done) {
        esk_connection_count_throttle(client->connection, THROTTLED_MS, text);
    } else {
        esk_connection_count_error(client->connection, &error);
    }
}

void eski_es01_record_refusal(struct eski_es01_client *client, enum esk_es01_opcode opcode,
                              enum esk_err err, const char *text) {
    struct eski_es01_shard *shard = client->shard;
    const struct esk_refusal refusal = {err,
                                        text,
                                        "es01",
                                        eski_es01_call(opcode)->name,
                                        &client->caller,
                                        client->peer.bytes,
                                        esk_connection_claimed_user(client->connection)};
    esk_refusal_record(&shard->refusals, &refusal, esk_loop_now_ns(shard->loop),
                       shard->es01->options.log);
    count_error(client, opcode, err, text);
    if (err == ESK_ERR_FORBIDDEN) {
        eski_es01_audit_refusal(client, opcode);
    }
}

void eski_es01_count(struct eski_es01_shard *shard, enum esk_es01_opcode opcode, bool is_error,
                     uint64_t started_ns) {
    uint32_t call = eski_es01_call_number(opcode);
    esk_counter_add(&shard->requests[call], 1);
    if (is_error) {
        esk_counter_add(&shard->errors[call], 1);
    }
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    esk_histogram_record(&shard->durations[call], now_ns > started_ns ? now_ns - started_ns : 0);
}

/* --- Writing responses to the connection --- */

static struct esk_slice deflate_here(struct eski_es01_shard *shard, struct esk_slice payload) {
    shard->deflated.size = 0;
    esk_es01_deflate(shard->deflater, payload, &shard->deflated);
    return esk_buffer_slice(&shard->deflated);
}

/* Writes the next records without copying large values. The request must live until they are
 * sent. */
static void write_borrowed_piece(struct eski_es01_request *request) {
    struct esk_block *block =
        esk_connection_block_take(request->client->connection, ESK_CONNECTION_BLOCK_BYTES);
    if (!request->is_head_sent) {
        esk_es01_frame_write(block->data, request->answer_bytes, request->id,
                             request->answer_opcode);
        block->size = ESK_ES01_FRAME_HEAD_BYTES;
        request->is_head_sent = true;
    }
    request->has_borrowed_output = true;
    eski_es01_write_borrowed_records(request, block);
}

/* Writes the next piece of a request's response. */
static void write_piece(struct eski_es01_request *request) {
    struct esk_connection *connection = request->client->connection;
    uint64_t left = request->answer_bytes - request->written_bytes;
    if (request->answer == ESKI_ES01_ANSWER_RECORDS && left > DIRECT_BYTES_MAX) {
        write_borrowed_piece(request);
        return;
    }
    size_t head_bytes = request->is_head_sent ? 0 : ESK_ES01_FRAME_HEAD_BYTES;
    struct esk_block *block = nullptr;
    uint8_t *start;
    uint8_t *end;
    if (left <= DIRECT_BYTES_MAX) {
        start = esk_connection_reserve(connection, head_bytes + left);
        end = start + head_bytes + left;
    } else {
        block = esk_connection_block_take(connection, head_bytes + left);
        start = block->data;
        end = start + block->capacity;
    }
    if (!request->is_head_sent) {
        esk_es01_frame_write(start, request->answer_bytes, request->id, request->answer_opcode);
        request->is_head_sent = true;
    }
    uint8_t *at = start + head_bytes;
    if (left > 0) {
        at = eski_es01_encode(request, at, end);
    }
    request->written_bytes += (uint64_t)(at - start) - head_bytes;
    if (block) {
        block->size = (uint32_t)(at - start);
        esk_connection_write_block(connection, &block, 0, (uint32_t)(at - start));
    } else {
        esk_connection_commit(connection, (size_t)(at - start));
    }
}

static bool is_written(const struct eski_es01_request *request) {
    return request->is_head_sent && request->written_bytes == request->answer_bytes;
}

/* Borrowed output is flushed at once, as far as the socket accepts it. Later responses wait until
 * all of it is sent or spilled. */
void eski_es01_answers_write(struct eski_es01_client *client) {
    struct esk_connection *connection = client->connection;
    struct esk_link *link;
    while ((link = esk_list_first(&client->answers))) {
        struct eski_es01_request *request = ESK_CONTAINER(link, struct eski_es01_request, link);
        size_t output_bytes = esk_connection_unspilled_bytes(connection);
        if (output_bytes >= ESK_CONNECTION_OUTPUT_BYTES_MAX ||
            (output_bytes && is_written(request))) {
            return; /* `serve` is called again when the client has read some output. */
        }
        if (!is_written(request)) {
            write_piece(request);
        }
        bool has_borrowed_output = request->has_borrowed_output;
        if (has_borrowed_output) {
            esk_connection_flush(connection);
        }
        bool is_done = is_written(request) &&
                       (!has_borrowed_output || esk_connection_unspilled_bytes(connection) == 0);
        if (is_done) {
            eski_es01_request_destroy(request);
        }
        if (has_borrowed_output || !is_done) {
            esk_connection_wake(connection); /* Let other connections run first. */
            return;
        }
    }
}

/* --- Responses to frames that have no request struct --- */

void eski_es01_answer(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                      struct esk_slice payload, bool is_compressed, uint64_t started_ns) {
    if (client->is_closed) {
        return;
    }
    if (client->gzip && !is_compressed && payload.size) {
        payload = deflate_here(client->shard, payload);
    }
    if (payload.size > DIRECT_BYTES_MAX || !esk_list_empty(&client->answers)) {
        struct eski_es01_request *request = eski_es01_request_create(client, id, opcode);
        request->started_ns = started_ns;
        esk_buffer_append(&request->text, payload.data, payload.size);
        eski_es01_respond_text(request, true);
        return;
    }
    size_t size = ESK_ES01_FRAME_HEAD_BYTES + payload.size;
    uint8_t *out = esk_connection_reserve(client->connection, size);
    esk_es01_frame_write(out, payload.size, id, (uint8_t)(opcode | 0x80));
    if (payload.size) {
        memcpy(out + ESK_ES01_FRAME_HEAD_BYTES, payload.data, payload.size);
    }
    esk_connection_commit(client->connection, size);
    eski_es01_count(client->shard, opcode, false, started_ns);
    eski_es01_client_wake(client);
}

/* Returns the error message for the client. An internal error's message is logged under a random id
 * instead, the client gets only that id, and *err becomes ESK_ERR_INTERNAL. */
static const char *visible(struct eski_es01_shard *shard, enum esk_err *err, const char *text,
                           char internal[40]) {
    if (esk_err_http_status(*err) != 500) {
        return text && *text ? text : esk_err_meaning(*err);
    }
    const struct esk_es01_options *options = &shard->es01->options;
    uint32_t number;
    esk_random_bytes(options->platform, &number, sizeof number);
    char id[9];
    (void)snprintf(id, sizeof id, "%08x", number);
    (void)snprintf(internal, 40, "internal error (id %s)", id);
    ESK_LOG(options->log, ESK_LOG_ERROR, "internal-error", text ? text : "",
            esk_field_text("id", id), esk_field_text("code", esk_err_name(*err)),
            esk_field_text("operation", "es01"));
    *err = ESK_ERR_INTERNAL;
    return internal;
}

void eski_es01_answer_error(struct eski_es01_client *client, uint32_t id,
                            enum esk_es01_opcode opcode, enum esk_err err, const char *text) {
    if (client->is_closed) {
        client->subject = (struct eski_es01_subject){0};
        return;
    }
    struct eski_es01_request *request = eski_es01_request_create(client, id, opcode);
    eski_es01_fail(request, err, text);
}

/* --- Responses to frames that have a request struct --- */

/* Appends a response, which needs no further compression, to the client's queue. */
static void queue(struct eski_es01_request *request) {
    struct eski_es01_client *client = request->client;
    bool is_error = request->answer_opcode == ESK_ES01_ERROR;
    eski_es01_count(request->shard, request->opcode, is_error, request->started_ns);
    if (client->is_closed) {
        eski_es01_request_destroy(request);
        return;
    }
    if (request->record_bytes) {
        esk_connection_count_topic(client->connection, eski_es01_topic(request),
                                   ESK_CLIENTS_CONSUMED, request->record_bytes);
        esk_quota_charge_consume(&client->caller, request->record_bytes,
                                 esk_loop_now_ns(request->shard->loop));
    }
    request->state = ESKI_ES01_ANSWERING;
    esk_list_append(&client->answers, &request->link);
    eski_es01_client_wake(client);
}

static void on_encoded(struct esk_mail *mail) {
    queue(ESK_CONTAINER(mail, struct eski_es01_request, mail));
}

static void answer_by_text(struct eski_es01_request *request, struct esk_buffer *text) {
    esk_buffer_fini(&request->text);
    request->text = *text;
    request->answer = ESKI_ES01_ANSWER_BYTES;
    request->answer_bytes = text->size;
    request->written_bytes = 0;
}

/* Encodes and compresses the whole payload into request->text, in the thread that owns the
 * request. */
static void encode_compressed(struct eski_es01_request *request, struct esk_es01_deflater *deflater,
                              struct esk_buffer *scratch) {
    struct esk_buffer compressed;
    esk_buffer_init(&compressed);
    esk_es01_deflate_begin(deflater);
    while (request->written_bytes < request->answer_bytes) {
        scratch->size = 0;
        uint8_t *start = esk_buffer_grow(scratch, ESK_CONNECTION_BLOCK_BYTES);
        uint8_t *end = eski_es01_encode(request, start, start + ESK_CONNECTION_BLOCK_BYTES);
        request->written_bytes += (uint64_t)(end - start);
        esk_es01_deflate_more(deflater, esk_slice(start, (size_t)(end - start)), false,
                              &compressed);
    }
    esk_es01_deflate_more(deflater, esk_slice(nullptr, 0), true, &compressed);
    answer_by_text(request, &compressed);
}

static void on_helper(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    struct esk_buffer scratch;
    esk_buffer_init(&scratch);
    struct esk_es01_deflater *deflater = esk_es01_deflater_create();
    encode_compressed(request, deflater, &scratch);
    esk_es01_deflater_destroy(deflater);
    esk_buffer_fini(&scratch);
    eski_es01_request_back(request, on_encoded);
}

static void encode_on_helper(struct eski_es01_request *request) {
    request->state = ESKI_ES01_ENCODING;
    eski_es01_request_to_helper(request, on_helper);
}

void eski_es01_respond(struct eski_es01_request *request) {
    struct eski_es01_client *client = request->client;
    struct eski_es01_shard *shard = request->shard;
    request->written_bytes = 0;
    if (!client->gzip || request->is_compressed || request->answer_bytes == 0 ||
        client->is_closed) {
        queue(request);
    } else if (request->answer_bytes <= ESKI_ES01_DEFLATE_BYTES_MAX) {
        encode_compressed(request, shard->deflater, &shard->encoded);
        queue(request);
    } else {
        encode_on_helper(request);
    }
}

void eski_es01_respond_text(struct eski_es01_request *request, bool is_compressed) {
    request->answer = ESKI_ES01_ANSWER_BYTES;
    request->answer_bytes = request->text.size;
    request->is_compressed = is_compressed;
    eski_es01_respond(request);
}

void eski_es01_write_result(struct eski_es01_request *request, struct esk_slice group,
                            enum esk_err err, const char *text) {
    char internal[40];
    uint8_t bytes[ESK_ES01_ERROR_BYTES_MAX];
    size_t size = 0;
    if (err != ESK_OK) {
        text = visible(request->shard, &err, text, internal);
        request->client->subject =
            (struct eski_es01_subject){.topic = eski_es01_topic(request), .group = group};
        eski_es01_record_refusal(request->client, request->opcode, err, text);
        size = esk_es01_error_write(err, text, bytes);
    }
    esk_buffer_u16(&request->text, (uint16_t)size);
    esk_buffer_append(&request->text, bytes, size);
}

void eski_es01_fail(struct eski_es01_request *request, enum esk_err err, const char *text) {
    ESK_ASSERT(err != ESK_OK);
    char internal[40];
    text = visible(request->shard, &err, text, internal);
    if (request->topic_bytes > 0) {
        request->client->subject = (struct eski_es01_subject){
            .topic = eski_es01_topic(request),
            .record_count =
                esk_es01_writes_records(request->opcode) ? request->produce.record_count : 0};
    }
    eski_es01_record_refusal(request->client, request->opcode, err, text);
    request->text.size = 0;
    uint8_t *out = esk_buffer_grow(&request->text, ESK_ES01_ERROR_BYTES_MAX);
    request->text.size = esk_es01_error_write(err, text, out);
    request->answer_opcode = ESK_ES01_ERROR;
    eski_es01_respond_text(request, false);
}
