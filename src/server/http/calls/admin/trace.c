/* SPDX-License-Identifier: Apache-2.0 */
/* GET /kafka/trace streams the events of a tap (a filtered queue of traced Kafka messages) as
 * server-sent events. The tap is drained as fast as the client reads, and is polled after a pause
 * when it is empty. The request must not be destroyed during the pause (is_waiting). */
#include "server/http/calls/api_status.h"
#include "server/http/calls/calls_private.h"

#include "atlas/json_out.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "server/trace/trace.h"

#include <inttypes.h>

#define RATE_DEFAULT 50
#define PIECE_BYTES (16 * 1024) /* Rendering stops at this size until the next loop iteration. */
#define PAUSE_NS UINT64_C(25000000)
#define SKIPPED_NS ESK_NS_PER_S
/* After this long without an event, the stream sends an SSE comment, which prevents proxy
 * timeouts. */
#define COMMENT_NS UINT64_C(15000000000)

struct trace_call {
    struct esk_request *request;
    struct esk_trace *trace;
    struct esk_trace_filter filter;
    struct esk_timer timer;
    /* The rendered events. request->position is the number of their bytes that were already
     * sent. */
    struct esk_atlas_sink text;
    uint64_t comment_due_ns;
    uint64_t skipped_due_ns;
};

static enum esk_err copy_name(const char *field, struct esk_slice text, char *name,
                              struct esk_error *error) {
    if (text.size >= ESK_TRACE_NAME_BYTES) {
        return esk_fail(error, ESK_ERR_INVALID, "%s has at most %d bytes", field,
                        ESK_TRACE_NAME_BYTES - 1);
    }
    if (text.size > 0) {
        memcpy(name, text.data, text.size);
    }
    return ESK_OK;
}

enum esk_err eski_trace_prepare(struct esk_request *request, struct esk_error *error) {
    struct trace_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_trace *input = esk_input_trace(request);
    char api[ESK_TRACE_NAME_BYTES] = "";
    enum esk_err err = copy_name("api", input->api, api, error);
    err = err ? err : copy_name("client", input->client, call->filter.client_id, error);
    err = err ? err : copy_name("topic", input->topic, call->filter.topic, error);
    const struct esk_kafka_message *message = esk_kafka_api_find(api, ESK_KAFKA_REQUEST, false);
    if (err == ESK_OK && input->has_api && message == nullptr) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "api: Kafka has no '%s'; esk kafka list shows the names", api);
    }
    call->filter.api_key = (int16_t)(message != nullptr ? message->api_key : -1);
    call->filter.rate = input->has_rate ? input->rate : RATE_DEFAULT;
    return err;
}

static void render_message(const struct esk_trace_event *event, struct esk_atlas_sink *text) {
    struct esk_json_writer writer = esk_json_writer(&text->buffer);
    esk_atlas_text(text, "data: ");
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "type", event->is_response ? "response" : "request");
    esk_json_add_text(&writer, "api", event->api);
    esk_atlas_format(text, ",\"version\":%d,\"correlation_id\":%d", event->version,
                     event->correlation_id);
    esk_json_add_text(&writer, "client_id", event->client_id);
    esk_json_add_text(&writer, "host", event->host);
    esk_json_add_uint64(&writer, "connection", event->connection);
    esk_json_add_uint64(&writer, "time_ms", (uint64_t)event->time_ms);
    if (event->is_response) {
        esk_json_add_uint64(&writer, "duration_us", event->duration_ns / 1000);
    }
    esk_json_add_uint64(&writer, "size_bytes", event->wire_bytes);
    if (event->note[0] != '\0') {
        esk_json_add_text(&writer, "note", event->note);
    }
    if (event->frame != nullptr) {
        const struct esk_atlas_input input = {
            esk_kafka_message_find(event->is_response ? ESK_KAFKA_RESPONSE : ESK_KAFKA_REQUEST,
                                   event->api_key, event->version),
            event->version, esk_slice(event->frame->data, event->frame->size)};
        text->comma = true;
        esk_atlas_json_members(&input, text);
        esk_json_write_key(&writer, "frame");
        esk_json_write_base64(&writer, input.bytes);
    }
    esk_atlas_text(text, "}\n\n");
}

static void drain_tap(struct trace_call *call, uint64_t now_ns) {
    struct esk_trace_event *event;
    if (now_ns >= call->comment_due_ns) {
        call->comment_due_ns = now_ns + COMMENT_NS;
        esk_atlas_text(&call->text, ": tracing\n\n");
    }
    while (call->text.buffer.size < PIECE_BYTES &&
           (event = esk_trace_next(call->trace, call->filter.tap)) != nullptr) {
        render_message(event, &call->text);
        esk_trace_event_destroy(event);
    }
    uint64_t skipped =
        now_ns >= call->skipped_due_ns ? esk_trace_take_skipped(call->trace, call->filter.tap) : 0;
    if (skipped > 0) {
        call->skipped_due_ns = now_ns + SKIPPED_NS;
        esk_atlas_format(&call->text, "data: {\"type\":\"skipped\",\"count\":%" PRIu64 "}\n\n",
                         skipped);
    }
}

static void on_pause_over(struct esk_timer *timer) {
    struct esk_request *request = ESK_CONTAINER(timer, struct trace_call, timer)->request;
    request->is_waiting = false;
    if (esk_connection_is_open(request->connection)) {
        esk_connection_wake(request->connection);
    } else {
        esk_request_destroy(request);
    }
}

static bool fill_trace(struct esk_request *request, struct esk_buffer *out) {
    struct trace_call *call = esk_request_call(request, sizeof *call);
    struct esk_loop *loop = esk_broker_shard_loop(request->broker);
    struct esk_buffer *text = &call->text.buffer;
    if (esk_connection_stopping(request->connection) ||
        esk_connection_input_ending(request->connection)) {
        request->keep_alive = false;
        return true;
    }
    if (request->position == text->size) {
        request->position = text->size = 0;
        drain_tap(call, esk_loop_now_ns(loop));
    }
    size_t left = text->size - request->position;
    size_t size = ESK_MIN(left, ESK_FILL_BYTES);
    if (size > 0) {
        esk_buffer_append(out, text->data + request->position, size);
        request->position += size;
    } else {
        request->is_waiting = true;
        esk_timer_start(loop, &call->timer, esk_loop_now_ns(loop) + PAUSE_NS);
    }
    return false;
}

static void close_tap(struct esk_request *request) {
    struct trace_call *call = esk_request_call(request, sizeof *call);
    ESK_ASSERT(!request->is_waiting);
    esk_trace_close(call->trace, call->filter.tap);
    esk_atlas_sink_fini(&call->text);
}

void eski_trace_run(struct esk_request *request) {
    struct trace_call *call = esk_request_call(request, sizeof *call);
    call->trace = esk_request_options(request)->trace;
    if (call->trace == nullptr) {
        esk_respond_error_text(request, ESK_ERR_CONFLICT,
                               "there is no Kafka listener to trace; set --bind-kafka");
        return;
    }
    if (!esk_trace_open(call->trace, &call->filter)) {
        esk_respond_error_text(request, ESK_ERR_CONFLICT, "%d traces are running; end one of them",
                               ESK_TRACE_TAPS_MAX);
        return;
    }
    esk_atlas_sink_init(&call->text, nullptr);
    call->timer.run = on_pause_over;
    request->clean = close_tap;
    request->response.content_type = "text/event-stream";
    esk_request_watch_key(request);
    esk_respond_fill(request, fill_trace);
}
