/* SPDX-License-Identifier: Apache-2.0 */
/* Ends calls. A response is encoded immediately, and sent after all earlier responses. */
#include "server/kafka/protocol/server_private.h"

#include "catalogue/catalogue.h"
#include "server/connection/account.h"
#include "server/kafka/protocol/isolation.h"

#include "base/assert.h"
#include "broker/core/steps.h"
#include "server/connection/description.h"

void eski_kafka_answers_write(struct eski_kafka_client *client) {
    struct esk_connection *connection = client->session.connection;
    struct esk_link *first;
    while ((first = esk_list_first(&client->requests)) != nullptr) {
        struct eski_kafka_request *request = ESK_CONTAINER(first, struct eski_kafka_request, link);
        if (!request->is_ended) {
            return;
        }
        esk_connection_write(connection, request->answer.data, request->answer.size);
        request->answer.size = 0;
        if (request->answer.capacity > ESK_CONNECTION_OUTPUT_BYTES_MAX) {
            esk_buffer_fini(&request->answer);
        }
        if (esk_connection_has_spill(connection) &&
            esk_connection_unspilled_bytes(connection) == 0) {
            eski_kafka_request_destroy(request);
            continue;
        }
        if (esk_connection_output_bytes(connection) >= ESK_CONNECTION_OUTPUT_BYTES_MAX) {
            /* The request's memory stays charged until the client has read most of the output. */
            return;
        }
        if (esk_reservation_is_held(&request->records)) {
            /* The rest of the output must not pin blocks whose memory is released now. */
            esk_connection_flush(connection);
            esk_connection_evict_output(connection);
        }
        eski_kafka_request_destroy(request);
    }
}

static void end_call(struct eski_kafka_request *request) {
    struct eski_kafka_client *client = request->client;
    struct eski_kafka_shard *shard = client->shard;
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    ESK_ASSERT(!request->is_ended);
    esk_connection_note_request(client->session.connection,
                                shard->kafka->by_key[request->key]->name);
    struct eski_kafka_counters *counters =
        &shard->counters[shard->kafka->by_key[request->key] - shard->kafka->options.apis];
    esk_counter_add(&counters->requests, 1);
    esk_counter_add(&counters->errors, request->is_failed);
    esk_histogram_record(&counters->durations, esk_loop_now_ns(shard->loop) - request->started_ns);
    if (request->is_forbidden && !request->has_audited_refusal) {
        eski_kafka_audit_refusal(request);
    }
    if (request->close_reason.size > 0 && !request->has_counted_error) {
        enum esk_err err = request->is_failed ? ESK_ERR_INVALID : ESK_ERR_UNAVAILABLE;
        eski_kafka_count_disconnect(client, request->first_err != ESK_OK ? request->first_err : err,
                                    shard->kafka->by_key[request->key]->name,
                                    (const char *)request->close_reason.data);
    }
    esk_permit_release(&request->permit);
    request->is_ended = true;
    request->call.expedite = nullptr;
    if (esk_connection_is_open(client->session.connection)) {
        eski_kafka_client_wake(client);
    } else {
        eski_kafka_request_destroy(request);
    }
}

const struct esk_kafka_layout *eski_kafka_write_head(const struct eski_kafka_request *request,
                                                     struct esk_buffer *out) {
    int16_t version = request->call.version;
    const struct esk_kafka_message *message =
        esk_kafka_message_find(ESK_KAFKA_RESPONSE, request->key, version);
    esk_buffer_u32(out, 0);
    esk_buffer_u32(out, (uint32_t)request->correlation_id);
    if (esk_kafka_header_layout(message, version, nullptr)->flexible) {
        esk_buffer_u8(out, 0); /* no tagged fields */
    }
    return esk_kafka_layout_of(message, version);
}

/* Aborts the connection after an encoding failure, so that the client cannot mistake a later
 * response for this one. */
static void give_up(struct eski_kafka_request *request, struct esk_error *error) {
    esk_wrap(error, "a response of version %d could not be written", request->call.version);
    request->answer.size = 0;
    request->is_failed = true;
    eski_kafka_client_disconnect(request->client, error->text);
    esk_connection_abort(request->client->session.connection);
}

/* Fills in the size prefix of an encoded response, and traces the response. */
static void seal_answer(struct eski_kafka_request *request, const void *response) {
    esk_store_u32(request->answer.data, (uint32_t)(request->answer.size - ESKI_KAFKA_SIZE_BYTES));
    eski_kafka_trace_response(request, response, false);
}

static void count_errors(struct eski_kafka_request *request, const struct esk_kafka_layout *layout,
                         const void *response) {
    struct eski_kafka_errors errors;
    eski_kafka_errors_find(request, layout, response, &errors);
    if (errors.count > 0 || request->client->refused_commit_count > 0) {
        eski_kafka_errors_count(request, &errors);
    }
}

static void encode_answer(struct eski_kafka_request *request, const void *response) {
    struct esk_buffer *answer = &request->answer;
    struct esk_error error;
    if (request->is_bare) {
        const struct esk_slice *token = response;
        esk_buffer_u32(answer, 0);
        esk_buffer_append(answer, token->data, token->size);
    } else {
        const struct esk_kafka_layout *layout = eski_kafka_write_head(request, answer);
        if (esk_kafka_encode(layout, response, answer, &error) != ESK_OK) {
            give_up(request, &error);
            return;
        }
        count_errors(request, layout, response);
    }
    seal_answer(request, response);
}

void esk_kafka_answer(struct esk_kafka_call *call, const void *response) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    if (response != nullptr) {
        eski_kafka_audit_answer(request, response);
        encode_answer(request, response);
    }
    end_call(request);
}

struct long_answer {
    struct esk_mail mail;
    struct eski_kafka_request *request;
    const void *(*build)(struct esk_kafka_call *call);
    const void *response;
    struct esk_buffer bytes;
    enum esk_err err;
    struct esk_error error;
    struct eski_kafka_errors errors; /* Those that the response reports. */
};

static void send_long_answer(struct esk_mail *mail) {
    struct long_answer *answer = ESK_CONTAINER(mail, struct long_answer, mail);
    struct eski_kafka_request *request = answer->request;
    esk_buffer_fini(&request->answer);
    request->answer = answer->bytes;
    eski_kafka_audit_answer(request, answer->response);
    if (answer->err == ESK_OK) {
        eski_kafka_errors_count(request, &answer->errors);
        seal_answer(request, answer->response);
    } else {
        give_up(request, &answer->error);
    }
    end_call(request);
}

static void encode_long_answer(struct esk_mail *mail) {
    struct long_answer *answer = ESK_CONTAINER(mail, struct long_answer, mail);
    struct eski_kafka_request *request = answer->request;
    answer->response = answer->build(&request->call);
    const struct esk_kafka_layout *layout = eski_kafka_write_head(request, &answer->bytes);
    answer->err = esk_kafka_encode(layout, answer->response, &answer->bytes, &answer->error);
    eski_kafka_errors_find(request, layout, answer->response, &answer->errors);
    mail->run = send_long_answer;
    esk_post(&request->client->shard->loop->executor, mail);
}

void esk_kafka_answer_listing(struct esk_kafka_call *call, size_t entry_count,
                              const void *(*build)(struct esk_kafka_call *call)) {
    if (entry_count <= ESK_STEP_ENTRIES) {
        esk_kafka_answer(call, build(call));
        return;
    }
    struct long_answer *answer = esk_kafka_alloc(call, 1, sizeof(*answer));
    *answer = (struct long_answer){
        .mail.run = encode_long_answer, .request = eski_kafka_request_of(call), .build = build};
    esk_compute_pool_post(esk_broker_compute_pool(call->broker), ESK_WORK_ADMIN,
                          esk_caller_client_id(call->caller), &answer->mail);
}

/* Enough for about 25 partitions, and small enough for the allocator's thread cache. */
#define PIECES_BYTES_FIRST 1024

void esk_kafka_send_records(struct esk_kafka_call *call, const void *response,
                            void (*send)(struct esk_connection *connection,
                                         struct esk_slice records)) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    struct esk_connection *connection = call->session->connection;
    struct esk_buffer *head = &request->answer;
    struct esk_kafka_pieces pieces;
    struct esk_error error;
    ESK_ASSERT(esk_list_first(&request->client->requests) == &request->link);
    esk_kafka_pieces_init(&pieces, 1);
    (void)esk_buffer_grow(&pieces.bytes, PIECES_BYTES_FIRST);
    (void)esk_buffer_grow(&pieces.pieces, PIECES_BYTES_FIRST);
    const struct esk_kafka_layout *layout = eski_kafka_write_head(request, head);
    count_errors(request, layout, response);
    if (esk_kafka_encode_pieces(layout, response, &pieces, &error) != ESK_OK) {
        give_up(request, &error);
    } else if (esk_connection_is_open(connection)) {
        esk_store_u32(head->data, (uint32_t)(head->size - ESKI_KAFKA_SIZE_BYTES + pieces.size));
        eski_kafka_trace_response(request, response, true);
        esk_connection_write(connection, head->data, head->size);
        const struct esk_kafka_piece *piece = (const void *)pieces.pieces.data;
        const uint8_t *own = pieces.bytes.data;
        for (size_t left = pieces.pieces.size / sizeof *piece; left > 0; left--, piece++) {
            if (piece->borrowed != nullptr) {
                send(connection, esk_slice(piece->borrowed, piece->size));
            } else {
                esk_connection_write(connection, own, piece->size);
                own += piece->size;
            }
        }
    }
    head->size = 0;
    esk_kafka_pieces_fini(&pieces);
}

int16_t esk_kafka_fail(struct esk_kafka_call *call, enum esk_err err, const char *text) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    struct eski_kafka_shard *shard = request->client->shard;
    request->is_forbidden |= err == ESK_ERR_FORBIDDEN;
    if (err == ESK_ERR_FORBIDDEN && text != nullptr && request->forbidden_text.size == 0) {
        request->forbidden_text = esk_arena_copy(&call->arena, esk_slice_text(text));
    }
    if (err != ESK_OK && !request->is_failed) {
        struct esk_peer peer = esk_connection_peer(call->session->connection);
        const struct esk_refusal refusal = {
            .err = err,
            .text = text != nullptr ? text : esk_err_name(err),
            .protocol = "kafka",
            .operation = shard->kafka->by_key[request->key]->name,
            .caller = call->caller,
            .peer = peer.bytes,
            .claimed_user = esk_connection_claimed_user(call->session->connection),
        };
        esk_refusal_record(&shard->refusals, &refusal, esk_loop_now_ns(shard->loop),
                           call->options->log);
        request->first_err = err;
        request->is_failed = true;
    }
    if (err == ESK_ERR_NO_QUORUM || err == ESK_ERR_UNAVAILABLE || err == ESK_ERR_OUTCOME_UNKNOWN) {
        (void)esk_kafka_check_isolation(call, ESK_CATALOGUE_GROUP);
    }
    return (int16_t)esk_err_kafka_code(err);
}
