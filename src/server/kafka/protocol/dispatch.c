/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes a complete frame and calls its handler. As in Kafka, a frame that cannot be decoded
 * closes the connection, because no response can express that error. */
#include "server/kafka/protocol/server_private.h"

#include "base/assert.h"
#include "server/connection/description.h"
#include "server/connection/pause.h"
#include "server/kafka/protocol/nodes.h"

/* Memory limit for one decoded request; enough for a Fetch of about 200,000 partitions. */
#define DECODED_BYTES_MAX (16u << 20)
/* Limit on the total entries in a request's arrays. An entry may be one byte on the wire, but costs
 * a handler a few hundred bytes and about 1 us. */
#define ENTRIES_MAX 200000
#define PRODUCE_KEY 0

static size_t count_entries(const struct esk_kafka_layout *layout, const uint8_t *body) {
    size_t count = 0;
    for (const struct esk_kafka_op *op = layout->ops; op < layout->ops + layout->plain_count;
         op++) {
        if (op->kind != ESK_KAFKA_ARRAY && op->kind != ESK_KAFKA_COMPACT_ARRAY) {
            continue;
        }
        struct esk_kafka_array array;
        memcpy(&array, body + op->offset, sizeof array);
        size_t length = array.count > 0 ? (size_t)array.count : 0;
        count += length;
        for (size_t i = 0; i < length && op->element == ESK_KAFKA_STRUCT; i++) {
            count += count_entries(op->layout, (const uint8_t *)array.items + i * op->stride);
        }
    }
    return count;
}

static enum esk_err decode_frame(struct eski_kafka_request *request, struct esk_error *error) {
    struct esk_kafka_call *call = &request->call;
    const struct esk_kafka_message *message =
        esk_kafka_message_find(ESK_KAFKA_REQUEST, request->key, call->version);
    struct esk_slice bytes = esk_buffer_slice(&request->frame);
    const void *decoded;
    size_t used;
    enum esk_err err = esk_kafka_decode(esk_kafka_header_layout(message, call->version, nullptr),
                                        bytes, &call->arena, &decoded, &used, error);
    if (err != ESK_OK) {
        return err;
    }
    const struct esk_kafka_request_header *header = decoded;
    if (header->client_id.data != nullptr) {
        call->client_id = header->client_id;
    }
    esk_connection_set_client_id(call->session->connection, call->client_id);
    err = esk_kafka_decode_message(message, call->version,
                                   esk_slice(bytes.data + used, bytes.size - used), &call->arena,
                                   &call->request, &used, error);
    if (err == ESK_OK && used > ENTRIES_MAX &&
        count_entries(esk_kafka_layout_of(message, call->version), call->request) > ENTRIES_MAX) {
        return esk_fail(error, ESK_ERR_TOO_LARGE,
                        "the %s request has more than %d entries in its lists", message->api_name,
                        ENTRIES_MAX);
    }
    return err;
}

/* Responds with CLUSTER_AUTHORIZATION_FAILED and a message, leaving all other fields at their
 * defaults. */
static void refuse_cluster_operation(struct eski_kafka_request *request, const char *text) {
    struct esk_kafka_call *call = &request->call;
    const struct esk_kafka_layout *layout = esk_kafka_layout_of(
        esk_kafka_message_find(ESK_KAFKA_RESPONSE, request->key, call->version), call->version);
    const struct esk_slice message = esk_slice_text(text);
    const int16_t code = ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
    uint8_t *response = esk_kafka_alloc(call, 1, layout->struct_bytes);
    memcpy(response, layout->defaults, layout->struct_bytes);
    for (const struct esk_kafka_op *op = layout->ops; op < layout->ops + layout->plain_count;
         op++) {
        if (strcmp(op->field->name, "ErrorCode") == 0) {
            memcpy(response + op->offset, &code, sizeof code);
        } else if (strcmp(op->field->name, "ErrorMessage") == 0) {
            memcpy(response + op->offset, &message, sizeof message);
        }
    }
    (void)esk_kafka_fail(call, ESK_ERR_FORBIDDEN, text);
    esk_kafka_answer(call, response);
}

/* Returns whether the client gave the request up during a pause of this node, and may have repeated
 * it elsewhere. A producer with acks=0 awaits no response, so it gives nothing up by leaving. */
static bool is_given_up(const struct eski_kafka_request *request) {
    if (!esk_connection_was_left_during_pause(request->client->session.connection)) {
        return false;
    }
    const struct esk_kafka_produce_request *produce =
        request->key == PRODUCE_KEY ? request->call.request : nullptr;
    return produce == nullptr || produce->acks != 0;
}

void eski_kafka_dispatch(struct eski_kafka_request *request) {
    struct eski_kafka_client *client = request->client;
    struct esk_kafka_call *call = &request->call;
    const struct esk_kafka_api *api = client->shard->kafka->by_key[request->key];
    ESK_ASSERT(request->frame.size == request->frame_bytes);
    call->need = client->shard->kafka->needs[request->key];
    request->started_ns = esk_loop_now_ns(client->shard->loop);
    esk_list_append(&client->requests, &request->link);
    (void)esk_connection_count_request(client->session.connection);
    esk_connection_note_request(client->session.connection, api->name);
    if (request->is_bare) {
        struct esk_slice *token = esk_kafka_alloc(call, 1, sizeof *token);
        *token = request->frame.size > 0 ? esk_buffer_slice(&request->frame) : esk_slice("", 0);
        call->request = token;
        client->session.bare_handler(call);
        return;
    }
    request->correlation_id = (int32_t)esk_load_u32(request->frame.data + 4);
    if (call->version < api->version_min || call->version > api->version_max) {
        ESK_ASSERT(request->key == ESKI_KAFKA_API_VERSIONS_KEY);
        eski_kafka_trace_request(request, "this API version is not supported");
        call->version = 0; /* Every client can parse a version 0 response. */
        api->handler(call);
        return;
    }
    struct esk_error error;
    call->arena.limit_bytes = DECODED_BYTES_MAX;
    enum esk_err err = decode_frame(request, &error);
    call->arena.limit_bytes = 0;
    eski_kafka_trace_request(request, err == ESK_OK ? nullptr : error.text);
    if (request->started_ns >= client->session.next_arrival_ns && err == ESK_OK) {
        esk_kafka_note_arrival(call, request->key);
        eski_kafka_infer_software(request);
        eski_kafka_client_delay_stops(client);
    }
    if (err != ESK_OK) {
        request->is_failed = true;
        esk_kafka_close_after_response(call, error.text);
        esk_kafka_answer(call, nullptr);
    } else if (is_given_up(request)) {
        esk_kafka_answer(call, nullptr);
    } else if (api->grant == ESK_KAFKA_ADMIN &&
               (esk_need_check_cluster(call->need, call->caller, &error) != ESK_OK ||
                esk_need_check_login(call->need, call->broker, call->caller, &error) != ESK_OK)) {
        refuse_cluster_operation(request, error.text);
    } else {
        api->handler(call);
    }
}
