/* SPDX-License-Identifier: Apache-2.0 */
/* Feeds Kafka requests and responses to the live protocol trace. A tap (one viewer of the trace)
 * receives both a request and its response, or neither. A topic filter may match only the response,
 * since an incremental Fetch names no topic; the request is then published late. */
#include "server/kafka/protocol/server_private.h"

#include "base/time_units.h"
#include "broker/topics/topics.h"
#include "server/trace/excerpt.h"

#include <stdio.h>

/* Stored in request->taps for a tap that had no capacity for this request. */
#define SKIPPED UINT64_MAX

static const struct esk_kafka_message *message_of(const struct eski_kafka_request *request,
                                                  enum esk_kafka_message_type type) {
    return esk_kafka_message_find(type, request->key, request->call.version);
}

static const struct esk_kafka_layout *layout_of(const struct eski_kafka_request *request,
                                                enum esk_kafka_message_type type) {
    return esk_kafka_layout_of(message_of(request, type), request->call.version);
}

static bool passes_filter(const struct eski_kafka_request *request,
                          const struct esk_trace_filter *filter, enum esk_kafka_message_type type,
                          const void *body) {
    const struct esk_slice client_id = esk_slice_text(filter->client_id);
    const struct esk_slice name = esk_slice_text(filter->topic);
    struct esk_topic_view topic;
    if (filter->tap == 0 || (filter->api_key >= 0 && filter->api_key != request->key) ||
        (client_id.size > 0 && !esk_slice_equal(client_id, request->call.client_id))) {
        return false;
    }
    if (name.size == 0 || body == nullptr) {
        return name.size == 0;
    }
    bool exists = esk_broker_topic_find(request->call.broker, name, &topic);
    return esk_message_names_topic(layout_of(request, type), body, name,
                                   exists ? topic.uuid.bytes : nullptr);
}

/* Selects the taps (trace readers) whose filters match this message and that were not selected yet,
 * and returns them as a bit mask. */
static unsigned choose_taps(struct eski_kafka_request *request, enum esk_kafka_message_type type,
                            const void *body) {
    struct esk_trace *trace = request->call.options->trace;
    struct esk_trace_filter filters[ESK_TRACE_TAPS_MAX];
    uint64_t now_ns = esk_loop_now_ns(request->client->shard->loop);
    unsigned chosen = 0;
    esk_trace_filters(trace, filters);
    for (unsigned i = 0; i < ESK_TRACE_TAPS_MAX; i++) {
        if (request->taps[i] == 0 && passes_filter(request, &filters[i], type, body)) {
            bool is_admitted = esk_trace_admit(trace, filters[i].tap, now_ns);
            request->taps[i] = is_admitted ? filters[i].tap : SKIPPED;
            chosen |= (unsigned)is_admitted << i;
        }
    }
    return chosen;
}

/* Publishes the event to `taps` and frees `frame`. The frame starts with a placeholder for its
 * size; an empty frame publishes the event without bytes. */
static void publish_event(const struct eski_kafka_request *request, unsigned taps,
                          struct esk_trace_event *event, struct esk_buffer *frame) {
    if (frame->size > 0) {
        esk_store_u32(frame->data, (uint32_t)(frame->size - ESKI_KAFKA_SIZE_BYTES));
        event->frame = esk_block_copy(esk_buffer_slice(frame));
    }
    for (unsigned i = 0; i < ESK_TRACE_TAPS_MAX; i++) {
        if (taps & 1u << i) {
            esk_trace_put(request->call.options->trace, request->taps[i], event);
        }
    }
    esk_block_release(event->frame);
    esk_buffer_fini(frame);
}

static uint64_t age_ns(const struct eski_kafka_request *request) {
    return esk_monotonic_ns(request->call.options->platform) - request->started_ns;
}

/* Saves the trace fields common to request and response, because the client id may be freed before
 * the response. */
static void describe_exchange(struct eski_kafka_request *request) {
    struct esk_kafka_call *call = &request->call;
    struct esk_trace_event *event = ESK_KAFKA_NEW(call, request->traced, 1);
    event->api = request->client->shard->kafka->by_key[request->key]->name;
    event->api_key = request->key;
    event->version = call->version;
    event->correlation_id = request->correlation_id;
    event->connection = request->client->session.number;
    event->time_ms =
        esk_wall_ms(call->options->platform) - (int64_t)(age_ns(request) / ESK_NS_PER_MS);
    (void)snprintf(event->host, sizeof event->host, "%s", call->session->client_host + 1);
    (void)snprintf(event->client_id, sizeof event->client_id, "%.*s", (int)call->client_id.size,
                   (const char *)call->client_id.data);
}

/* Writes the request's bytes for the trace. The original bytes are used unless something must be
 * omitted, so that a client's encoding quirks stay visible. */
static void write_request(const struct eski_kafka_request *request, struct esk_trace_event *event,
                          struct esk_buffer *frame) {
    const struct esk_kafka_call *call = &request->call;
    const struct esk_kafka_request_header header = {
        .request_api_key = request->key,
        .request_api_version = call->version,
        .correlation_id = request->correlation_id,
        .client_id = esk_slice_text(event->client_id),
    };
    const struct esk_kafka_layout *header_layout =
        esk_kafka_header_layout(message_of(request, ESK_KAFKA_REQUEST), call->version, nullptr);
    struct esk_excerpt excerpt = {0};
    esk_buffer_u32(frame, 0);
    if (esk_kafka_encode(header_layout, &header, frame, nullptr) != ESK_OK ||
        esk_excerpt_encode(&excerpt, layout_of(request, ESK_KAFKA_REQUEST), call->request, frame) !=
            ESK_OK) {
        frame->size = 0;
        return;
    }
    esk_excerpt_explain(&excerpt, event->note, sizeof event->note);
    if (event->note[0] == '\0' && request->frame.size <= ESK_EXCERPT_BYTES_MAX) {
        frame->size = ESKI_KAFKA_SIZE_BYTES;
        esk_buffer_append(frame, request->frame.data, request->frame.size);
    } else if (event->note[0] == '\0') {
        (void)snprintf(event->note, sizeof event->note, "shown as encoded anew");
    }
}

static void show_request(struct eski_kafka_request *request, unsigned taps, const char *problem) {
    if (taps == 0) {
        return;
    }
    describe_exchange(request);
    struct esk_trace_event event = *request->traced;
    struct esk_buffer frame = {0};
    event.wire_bytes = ESKI_KAFKA_SIZE_BYTES + request->frame_bytes;
    if (problem == nullptr) {
        write_request(request, &event, &frame);
    } else { /* Omit the bytes: secrets cannot be located in a frame that was not decoded. */
        (void)snprintf(event.note, sizeof event.note, "not understood: %.480s", problem);
    }
    publish_event(request, taps, &event, &frame);
}

void eski_kafka_trace_request(struct eski_kafka_request *request, const char *problem) {
    if (esk_trace_is_watched(request->call.options->trace)) {
        const void *body = problem == nullptr ? request->call.request : nullptr;
        show_request(request, choose_taps(request, ESK_KAFKA_REQUEST, body), problem);
    }
}

void eski_kafka_trace_response(struct eski_kafka_request *request, const void *response,
                               bool lacks_records) {
    const struct esk_kafka_call *call = &request->call;
    if (!esk_trace_is_watched(call->options->trace) || request->is_bare) {
        return;
    }
    if (call->request != nullptr) {
        show_request(request, choose_taps(request, ESK_KAFKA_RESPONSE, response), nullptr);
    }
    if (request->traced == nullptr) {
        return;
    }
    unsigned taps = 0;
    for (unsigned i = 0; i < ESK_TRACE_TAPS_MAX; i++) {
        taps |= (unsigned)(request->taps[i] != 0 && request->taps[i] != SKIPPED) << i;
    }
    struct esk_trace_event event = *request->traced;
    struct esk_excerpt excerpt = {.lacks_records = lacks_records};
    struct esk_buffer frame = {0};
    event.is_response = true;
    event.version = call->version;
    event.time_ms = esk_wall_ms(call->options->platform);
    event.duration_ns = age_ns(request);
    event.wire_bytes = ESKI_KAFKA_SIZE_BYTES + (uint64_t)esk_load_u32(request->answer.data);
    if (esk_excerpt_encode(&excerpt, eski_kafka_write_head(request, &frame), response, &frame) !=
        ESK_OK) {
        frame.size = 0;
    }
    esk_excerpt_explain(&excerpt, event.note, sizeof event.note);
    publish_event(request, taps, &event, &frame);
}
