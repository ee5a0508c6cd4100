/* SPDX-License-Identifier: Apache-2.0 */
/* Sends responses. A response that fits into its first piece has a Content-Length. A longer
 * response is chunked (for HTTP/1.0, ended by closing the connection), and each piece is built only
 * when the client has read most of the earlier pieces. An internal error's message goes to the log,
 * and the client gets only an id for it. */
#include "server/http/protocol/fields.h"
#include "server/http/protocol/reservation_private.h"
#include "server/http/protocol/server_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "model/refused_record.h"
#include "server/connection/account.h"
#include "wire/json/members.h"

#include <stdarg.h>
#include <stdio.h>

#define RETRY_AFTER_S 1 /* The Retry-After value of responses that report a lack of memory. */
#define JSON "application/json"
/* The most output bytes that a response of several pieces has queued at once. This much is charged
 * to the memory budget for it. */
#define ANSWER_BYTES (ESK_CONNECTION_OUTPUT_BYTES_MAX + ESK_CONNECTION_BLOCK_BYTES)

static void count(struct esk_request *request) {
    struct eski_http_shard *shard = request->shard;
    enum esk_operation operation = request->route ? request->route->operation : ESK_OPERATION_NONE;
    esk_counter_add(&shard->requests[operation], 1);
    if (request->response.status >= 400) {
        esk_counter_add(&shard->errors[operation], 1);
    }
    uint64_t now = esk_monotonic_ns(shard->http->options.platform);
    esk_histogram_record(&shard->durations[operation], now - request->started_ns);
}

/* --- setting the response --- */

struct esk_json_writer esk_respond_begin(struct esk_request *request) {
    request->text.size = 0;
    return esk_json_writer(&request->text);
}

/* Appends the next piece of request->text. */
static bool fill_from_text(struct esk_request *request, struct esk_buffer *out) {
    size_t left = request->text.size - request->position;
    size_t size = ESK_MIN(left, ESK_FILL_BYTES);
    if (size) {
        esk_buffer_append(out, request->text.data + request->position, size);
    }
    request->position += size;
    return request->position == request->text.size;
}

/* Counts and destroys a request whose client disconnected before the response. */
static void on_orphaned(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    count(request);
    esk_request_destroy(request);
}

static void answer(struct esk_request *request, int status, esk_request_fill fill) {
    ESK_ASSERT(request->state != ESK_REQUEST_ANSWERING);
    eski_request_note(request);
    request->state = ESK_REQUEST_ANSWERING;
    request->response.status = status;
    eski_audit(request); /* The connection may close before the response is sent. */
    if (!request->response.content_type) {
        request->response.content_type = JSON;
    }
    request->fill = fill;
    request->position = 0;
    request->cancel = nullptr;
    if (!esk_connection_is_open(request->connection)) {
        request->mail.run = on_orphaned;
        esk_post(&esk_broker_shard_loop(request->broker)->executor, &request->mail);
    } else if (request->shard->serving != request->connection) {
        esk_connection_wake(request->connection);
    }
}

void esk_respond(struct esk_request *request, int status) {
    answer(request, status, fill_from_text);
}

void esk_respond_empty(struct esk_request *request) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void esk_respond_fill(struct esk_request *request, esk_request_fill fill) {
    answer(request, 200, fill);
}

void esk_respond_fill_status(struct esk_request *request, int status, esk_request_fill fill) {
    answer(request, status, fill);
}

/* --- Error responses --- */

void esk_request_log_internal(struct esk_request *request, enum esk_err err, const char *text,
                              char visible[40]) {
    const struct esk_http_options *options = &request->shard->http->options;
    uint32_t number;
    esk_random_bytes(options->platform, &number, sizeof number);
    char id[9];
    (void)snprintf(id, sizeof id, "%08x", number);
    (void)snprintf(visible, 40, "internal error (id %s)", id);
    enum esk_operation operation = request->route ? request->route->operation : ESK_OPERATION_NONE;
    ESK_LOG(options->log, ESK_LOG_ERROR, "internal-error", text, esk_field_text("id", id),
            esk_field_text("code", esk_err_name(err)),
            esk_field_text("operation", esk_operation_names[operation]));
}

void esk_error_write_code(struct esk_json_writer *writer, const struct esk_request *request,
                          enum esk_err err) {
    bool is_internal = esk_err_http_status(err) == 500;
    bool may_write = request->route != nullptr && request->route->method != ESK_HTTP_GET;
    bool is_unknown = is_internal || err == ESK_ERR_OUTCOME_UNKNOWN || err == ESK_ERR_AGAIN;
    esk_json_write_key(writer, "code");
    esk_json_write_text(writer, esk_err_name(is_internal ? ESK_ERR_INTERNAL : err));
    esk_json_write_key(writer, "maybe_written");
    esk_json_write_bool(writer, request->is_written_in_part || request->error_extent != nullptr ||
                                    (may_write && is_unknown));
    if (request->is_written_in_part) {
        esk_json_write_key(writer, "written_in_part");
        esk_json_write_bool(writer, true);
    }
    if (request->error_extent != nullptr) {
        esk_json_write_key(writer, "extent");
        esk_json_write_text(writer, request->error_extent);
    }
    if (request->error_resource != nullptr) {
        esk_json_write_key(writer, "resource");
        esk_json_write_text(writer, request->error_resource);
    }
}

static void write_if_known(struct esk_json_writer *writer, const char *name, int64_t number) {
    if (number >= 0) {
        esk_json_write_key(writer, name);
        esk_json_write_uint64(writer, (uint64_t)number);
    }
}

/* Counts and logs an error for operators, and returns its message for the client. */
static const char *record_error(struct esk_request *request, enum esk_err err, const char *text,
                                char visible[40]) {
    if (esk_err_http_status(err) == 500) {
        esk_request_log_internal(request, err, text, visible);
        text = visible;
    }
    struct esk_peer peer = esk_connection_peer(request->connection);
    enum esk_operation operation = request->route ? request->route->operation : ESK_OPERATION_NONE;
    const struct esk_refusal refusal = {err,
                                        text && *text ? text : esk_err_meaning(err),
                                        "http",
                                        esk_operation_names[operation],
                                        &request->caller,
                                        peer.bytes,
                                        esk_connection_claimed_user(request->connection)};
    esk_refusal_record(&request->shard->refusals, &refusal,
                       esk_loop_now_ns(esk_broker_shard_loop(request->broker)),
                       request->shard->http->options.log);
    esk_request_count_error(request, err, refusal.text);
    return refusal.text;
}

void esk_error_write_part(struct esk_json_writer *writer, struct esk_request *request,
                          const struct esk_error *error) {
    char visible[40];
    esk_json_add_text(writer, "error", record_error(request, error->code, error->text, visible));
    esk_error_write_code(writer, request, error->code);
}

static void fail(struct esk_request *request, enum esk_err err, const char *text) {
    char visible[40];
    int status = esk_err_http_status(err);
    enum esk_operation operation = request->route ? request->route->operation : ESK_OPERATION_NONE;
    text = record_error(request, err, text, visible);
    /* A fill function may report the error, in which case the response restarts. */
    ESK_ASSERT(!request->is_head_sent);
    request->state = ESK_REQUEST_RUNNING;
    request->response.asks_for_key = status == 401;
    request->response.content_type = JSON;
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    if (!esk_registry_limits_fields(request)) {
        esk_json_add_text(&writer, "error", text);
        esk_error_write_code(&writer, request, err);
    }
    if (request->add_to_error != nullptr) {
        request->add_to_error(request, &writer);
    }
    if (operation == ESK_OPERATION_PRODUCE || operation == ESK_OPERATION_APPEND) {
        const struct esk_refused_record record = esk_refused_record_of(text);
        write_if_known(&writer, "record", record.index);
        write_if_known(&writer, "partition", record.partition);
        write_if_known(&writer, "expected_sequence", record.expected_sequence);
    }
    if (request->route ? esk_route_is_registry(request->route) || request->is_registry_client
                       : eski_path_is_registry(request->path)) {
        esk_registry_write_error(&writer, status, text);
    }
    esk_json_close_object(&writer);
    esk_respond(request, status);
}

void esk_respond_error(struct esk_request *request, enum esk_err err,
                       const struct esk_error *error) {
    if (err == ESK_OK) {
        fail(request, ESK_ERR_INTERNAL, "a handler has failed without an error code");
    } else {
        fail(request, err, error->text);
    }
}

void esk_respond_error_text(struct esk_request *request, enum esk_err err, const char *format,
                            ...) {
    char text[ESK_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fail(request, err, text);
}

void eski_respond_busy(struct esk_request *request) {
    eski_reservation_cancel(request);
    struct esk_error error;
    request->keep_alive = false;
    request->response.retry_after_s = RETRY_AFTER_S;
    esk_respond_error(request, esk_request_out_of_memory(&error), &error);
}

bool esk_request_charge(struct esk_request *request, uint64_t bytes) {
    if (!esk_request_try_charge(request, bytes)) {
        eski_respond_busy(request);
        return false;
    }
    return true;
}

/* --- Sending a response --- */

static const char *date_now(struct eski_http_shard *shard) {
    struct esk_platform *platform = shard->http->options.platform;
    uint64_t now_ns = esk_loop_now_ns(esk_broker_shard_loop(shard->broker));
    if (now_ns >= shard->date.until_ns) {
        int64_t wall_ms = esk_wall_ms(platform);
        esk_http_date(wall_ms / 1000, shard->date.text);
        shard->date.until_ns = now_ns + (uint64_t)(1000 - wall_ms % 1000) * ESK_NS_PER_MS;
    }
    return shard->date.text;
}

/* Returns whether to send Cache-Control: no-store, so that repeated GETs are not served from a
 * cache. A handler that sets extra headers, as pages do, chooses its own caching. */
static bool is_uncacheable(const struct esk_request *request) {
    return (!request->route || request->route->method == ESK_HTTP_GET) && !request->response.more;
}

static void send_head(struct esk_request *request, bool is_whole, size_t size) {
    struct esk_http_response *response = &request->response;
    request->is_head_sent = true;
    bool has_body = response->status != 204;
    response->has_length = is_whole && has_body;
    response->content_type = has_body ? response->content_type : nullptr;
    response->content_length = size;
    response->is_stream = !is_whole && strcmp(response->content_type, "text/event-stream") == 0;
    response->is_chunked = !is_whole && !request->is_http_1_0;
    if (!is_whole && request->is_http_1_0) {
        request->keep_alive = false;
    }
    if (esk_connection_stopping(request->connection)) {
        request->keep_alive = false;
    }
    response->date = date_now(request->shard);
    response->no_store |= is_uncacheable(request);
    response->closes = !request->keep_alive;
    response->keeps_alive = request->keep_alive && request->is_http_1_0;
    uint8_t *head = esk_connection_reserve(request->connection, ESK_HTTP_RESPONSE_HEAD_BYTES_MAX);
    esk_connection_commit(request->connection, esk_http_response_head(response, head));
    count(request);
}

static void send_piece(struct esk_request *request, const struct esk_buffer *piece) {
    if (piece->size <= ESK_CONNECTION_RESERVE_BYTES_MAX) {
        esk_connection_write(request->connection, piece->data, piece->size);
        return;
    }
    for (size_t sent = 0; sent < piece->size;) {
        size_t left = piece->size - sent;
        struct esk_block *block = esk_connection_block_take(request->connection, left);
        uint32_t size = left < block->capacity ? (uint32_t)left : block->capacity;
        memcpy(block->data, piece->data + sent, size);
        block->size = size;
        esk_connection_write_block(request->connection, &block, 0, size);
        sent += size;
    }
}

static void send_chunk(struct esk_request *request, const struct esk_buffer *piece) {
    uint8_t head[ESK_HTTP_CHUNK_HEAD_BYTES_MAX];
    size_t size = esk_http_chunk_head((uint32_t)piece->size, head);
    esk_connection_write(request->connection, head, size);
    send_piece(request, piece);
    esk_connection_write(request->connection, "\r\n", 2);
}

/* Returns whether the response must stop because the caller lost its access after the request
 * began. This applies to reads; the result of a write is still reported. */
static bool is_cut_off(struct esk_request *request, struct esk_error *error) {
    return request->route != nullptr && request->response.status < 400 &&
           (request->route->method == ESK_HTTP_GET || request->route->access == ESK_ACCESS_READ) &&
           esk_request_authorize_again(request, error) != ESK_OK;
}

/* Returns whether the body is JSON, which ends in a line feed so that a shell prompt after it
 * starts on a new line. */
static bool ends_in_line_feed(const struct esk_request *request) {
    const char *type = request->response.content_type;
    return request->response.status != 204 && type && strstr(type, "json");
}

bool eski_answer_continue(struct esk_request *request) {
    struct esk_error error;
    eski_request_note(request);
    if (is_cut_off(request, &error)) {
        if (!request->is_head_sent) {
            esk_respond_error(request, error.code, &error);
        } else if (!request->cut_off || !request->cut_off(request)) {
            request->keep_alive = false;
            esk_connection_abort(request->connection);
            return true;
        }
    }
    struct esk_buffer *out = &request->shard->out;
    out->size = 0;
    esk_request_fill fill = request->fill;
    bool is_last = fill(request, out);
    if (request->fill != fill) { /* The fill function replaced the response with an error. */
        out->size = 0;
        is_last = request->fill(request, out);
    }
    if (out->size == 0 && !is_last) {
        return false;
    }
    eski_account_records(request, out->size);
    if (is_last && ends_in_line_feed(request)) {
        esk_buffer_u8(out, '\n');
    }
    if (!request->is_head_sent) {
        if (!is_last && request->read_memory == nullptr &&
            !esk_request_charge(request, ANSWER_BYTES)) {
            return false; /* The failed charge replaced the response with 503. */
        }
        send_head(request, is_last, out->size);
        if (request->is_head) {
            return true;
        }
    }
    if (!request->response.is_chunked) {
        send_piece(request, out);
        return is_last;
    }
    if (out->size) {
        send_chunk(request, out);
    }
    if (is_last) {
        esk_connection_write(request->connection, ESK_HTTP_LAST_CHUNK,
                             sizeof ESK_HTTP_LAST_CHUNK - 1);
    }
    return is_last;
}
