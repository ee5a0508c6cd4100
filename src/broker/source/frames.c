/* SPDX-License-Identifier: Apache-2.0 */
/* Writes one request and reads its response. The response's size and correlation id are checked
 * before any memory is taken. A large Fetch response then waits in the socket for room in the
 * budget. Other responses are counted at once, because their callers keep several
 * and would wait for each other. */
#include "broker/source/source_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "model/limits.h"
#include "model/mirror_client.h"
#include "observe/limits.h"
#include "security/secret.h"
#include "wire/kafka/codec.h"

#define SMALL_BYTES (64u << 10)
/* Kafka sends the first batch whatever its size. This fits the largest that Esker can store. */
#define FETCH_BYTES_MAX (ESK_BATCH_ENTRY_BYTES_MAX + (2u << 20))
#define METADATA_BYTES_MAX (128u << 20)
#define MEMORY_POLL_NS (2 * ESK_NS_PER_MS)
/* The loop serves others after reading this much. */
#define TURN_BYTES (2u << 20)
/* A longer throttle time is cut, so that one damaged number cannot stop a mirror for weeks. */
#define THROTTLE_MS_MAX 60000

#define THROTTLE(api) (int)offsetof(struct esk_kafka_##api##_response, throttle_time_ms)

static const struct api {
    int16_t key, version_min, version_max;
    int throttle_position; /* In the response's struct; -1 if the version has no throttle time. */
} apis[ESK_SOURCE_APIS] = {
    [ESK_SOURCE_METADATA] = {3, 7, 12, THROTTLE(metadata)},
    [ESK_SOURCE_FETCH] = {1, 11, 13, THROTTLE(fetch)},
    [ESK_SOURCE_LIST_OFFSETS] = {2, 4, 7, THROTTLE(list_offsets)},
    [ESK_SOURCE_OFFSET_FOR_LEADER_EPOCH] = {23, 2, 4, THROTTLE(offset_for_leader_epoch)},
    [ESK_SOURCE_DESCRIBE_CONFIGS] = {32, 1, 4, THROTTLE(describe_configs)},
    [ESK_SOURCE_LIST_GROUPS] = {16, 2, 5, THROTTLE(list_groups)},
    [ESK_SOURCE_OFFSET_FETCH] = {9, 5, 8, THROTTLE(offset_fetch)},
    [ESK_SOURCE_DESCRIBE_ACLS] = {29, 1, 3, THROTTLE(describe_acls)},
    [ESK_SOURCE_DESCRIBE_GROUPS] = {15, 2, 5, THROTTLE(describe_groups)},
    [ESK_SOURCE_CONSUMER_GROUP_DESCRIBE] = {69, 0, 0, THROTTLE(consumer_group_describe)},
    [ESK_SOURCE_DESCRIBE_SHARE_GROUP_OFFSETS] = {90, 0, 1, THROTTLE(describe_share_group_offsets)},
    [ESK_SOURCE_LIST_CONFIG_RESOURCES] = {74, 1, 1, THROTTLE(list_config_resources)},
    [ESK_SOURCE_API_VERSIONS] = {18, 0, 0, -1},
    [ESK_SOURCE_SASL_HANDSHAKE] = {17, 1, 1, -1},
    [ESK_SOURCE_SASL_AUTHENTICATE] = {36, 1, 2, -1},
};

static const struct esk_kafka_message *message_of(const struct esk_source_call *call,
                                                  enum esk_kafka_message_type type) {
    return esk_kafka_message_find(type, apis[call->api].key, apis[call->api].version_max);
}

static const char *name_of(const struct esk_source_call *call) {
    return message_of(call, ESK_KAFKA_REQUEST)->api_name;
}

static uint32_t timeout_ms_of(const struct esk_source_call *call) {
    return call->timeout_ms > 0 ? call->timeout_ms : ESK_SOURCE_TIMEOUT_MS;
}

static void renew_deadline(struct eski_source_connection *connection) {
    connection->deadline_ns = esk_loop_now_ns(connection->source->shard->loop) +
                              timeout_ms_of(connection->sent) * ESK_NS_PER_MS;
}

/* --- The request --- */

void eski_source_set_versions(struct eski_source_connection *connection,
                              const struct esk_kafka_api_versions_response *response) {
    memset(connection->versions, 0, sizeof connection->versions);
    for (int32_t i = 0; response != nullptr && i < response->api_keys.count; i++) {
        for (size_t api = 0; api < ESK_SOURCE_APIS; api++) {
            if (apis[api].key == response->api_keys.items[i].api_key) {
                connection->versions[api] = response->api_keys.items[i];
            }
        }
    }
}

static enum esk_err choose_version(const struct eski_source_connection *connection,
                                   struct esk_source_call *call, struct esk_error *error) {
    const struct api *api = &apis[call->api];
    int highest = call->version_max > 0 && call->version_max < api->version_max ? call->version_max
                                                                                : api->version_max;
    int offered = connection->versions[call->api].max_version;
    call->version = (int16_t)ESK_MIN(offered, highest);
    if (call->version < api->version_min ||
        call->version < connection->versions[call->api].min_version) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED,
                        "it has none of the versions %d to %d of %s; a source must speak the "
                        "protocol of Kafka 2.8 or later",
                        api->version_min, highest, name_of(call));
    }
    return ESK_OK;
}

bool esk_source_serves(const struct esk_source *source, enum esk_source_api api) {
    for (struct esk_link *at = source->connections.next; at != &source->connections;
         at = at->next) {
        const struct eski_source_connection *connection =
            ESK_CONTAINER(at, struct eski_source_connection, link);
        if (connection->node == ESK_SOURCE_ANY) {
            return connection->versions[api].max_version >= apis[api].version_min &&
                   connection->versions[api].min_version <= apis[api].version_max;
        }
    }
    return false;
}

/* Two of the reading APIs can change a cluster: Metadata can create topics, and a replica's Fetch
 * moves the high watermark. */
static void assert_only_reads(const struct esk_source_call *call) {
    if (call->api == ESK_SOURCE_METADATA) {
        const struct esk_kafka_metadata_request *request = call->request;
        ESK_ASSERT(!request->allow_auto_topic_creation);
    } else if (call->api == ESK_SOURCE_FETCH) {
        const struct esk_kafka_fetch_request *request = call->request;
        ESK_ASSERT(request->replica_id == -1);
    }
}

enum esk_err eski_source_write(struct eski_source_connection *connection,
                               struct esk_source_call *call, struct esk_error *error) {
    assert_only_reads(call);
    enum esk_err err = choose_version(connection, call, error);
    if (err != ESK_OK) {
        return err;
    }
    connection->correlation_id = (connection->correlation_id + 1) & INT32_MAX;
    const struct esk_kafka_message *message = message_of(call, ESK_KAFKA_REQUEST);
    const struct esk_kafka_request_header header = {
        .request_api_key = message->api_key,
        .request_api_version = call->version,
        .correlation_id = (int32_t)connection->correlation_id,
        .client_id = esk_slice_text(ESK_MIRROR_CLIENT_ID),
    };
    struct esk_buffer frame = {0};
    int16_t header_version;
    esk_buffer_u32(&frame, 0);
    err = esk_kafka_encode(esk_kafka_header_layout(message, call->version, &header_version),
                           &header, &frame, error);
    err = err ? err
              : esk_kafka_encode(esk_kafka_layout_of(message, call->version), call->request, &frame,
                                 error);
    if (err == ESK_OK) {
        struct esk_broker_shard *shard = connection->source->shard;
        esk_store_u32(frame.data, (uint32_t)frame.size - 4);
        shard->broker->options.dialer->write(connection->stream, esk_buffer_slice(&frame));
        call->internal.shard = shard;
        connection->sent = call;
        connection->head_size = 0;
        renew_deadline(connection);
    }
    esk_secret_wipe(frame.data, frame.size);
    esk_buffer_fini(&frame);
    return err;
}

/* --- The response's memory --- */

static uint64_t affordable_bytes(const struct esk_source_call *call) {
    return ESK_MIN(esk_source_response_bytes_max(call->internal.shard), METADATA_BYTES_MAX);
}

static enum esk_err check_size(const struct esk_source_call *call, uint32_t size,
                               struct esk_error *error) {
    uint64_t size_max = METADATA_BYTES_MAX;
    const char *remedy = "give the mirror a user that sees fewer topics and groups";
    if (call->api == ESK_SOURCE_FETCH) {
        size_max = FETCH_BYTES_MAX;
        remedy = "Esker stores no batch above 65 MiB, so delete that batch on the source";
    } else if (call->api >= ESK_SOURCE_API_VERSIONS) {
        size_max = SMALL_BYTES;
        remedy = "check the port and security.protocol";
    }
    if (size <= size_max) {
        size_max = affordable_bytes(call);
        remedy = "raise --memory";
    }
    return size <= size_max ? ESK_OK
                            : esk_fail(error, ESK_ERR_TOO_LARGE,
                                       "its response to %s has %u bytes, but the limit is %u; %s",
                                       name_of(call), (unsigned)size, (unsigned)size_max, remedy);
}

static void count(struct esk_source_call *call, uint64_t bytes) {
    call->internal.has_records = call->api == ESK_SOURCE_FETCH;
    call->internal.counted_bytes += bytes;
    esk_source_budget_add(call->internal.shard, (int64_t)bytes, call->internal.has_records);
}

/* Records count twice, because the caller copies their batches. */
static bool take_memory(struct eski_source_connection *connection, uint32_t size) {
    struct esk_broker_shard *shard = connection->source->shard;
    bool has_records = connection->sent->api == ESK_SOURCE_FETCH;
    if (has_records && size > SMALL_BYTES && !esk_source_budget_has_room(shard)) {
        esk_timer_start(shard->loop, &connection->timer,
                        esk_loop_now_ns(shard->loop) + MEMORY_POLL_NS);
        return false;
    }
    count(connection->sent, has_records ? 2 * size : size);
    return true;
}

void eski_source_free_response(struct esk_source_call *call) {
    if (call->internal.shard == nullptr) {
        return;
    }
    esk_block_release(call->block);
    esk_arena_fini(&call->internal.arena);
    esk_arena_init(&call->internal.arena, 0);
    esk_source_budget_add(call->internal.shard, -(int64_t)call->internal.counted_bytes,
                          call->internal.has_records);
    call->internal.counted_bytes = 0;
    call->internal.shard = nullptr;
    call->block = nullptr;
    call->response = nullptr;
}

/* --- The response --- */

/* Reads some bytes. If there are none, waits until the deadline. */
static enum esk_err receive(struct eski_source_connection *connection, uint8_t *bytes, size_t size,
                            size_t *got, struct esk_error *error) {
    const struct esk_broker_shard *shard = connection->source->shard;
    *got = 0;
    enum esk_err err =
        shard->broker->options.dialer->read(connection->stream, bytes, size, got, error);
    if (err != ESK_ERR_AGAIN) {
        return err;
    }
    if (esk_loop_now_ns(shard->loop) < connection->deadline_ns) {
        esk_timer_start(shard->loop, &connection->timer, connection->deadline_ns);
        return ESK_ERR_AGAIN;
    }
    return esk_fail(error, ESK_ERR_TIMEOUT, "it did not respond to %s within %u ms",
                    connection->stream->is_connected ? name_of(connection->sent)
                                                     : "the attempt to connect",
                    (unsigned)timeout_ms_of(connection->sent));
}

static enum esk_err read_head(struct eski_source_connection *connection, struct esk_error *error) {
    struct esk_source_call *call = connection->sent;
    while (connection->head_size < sizeof connection->head) {
        size_t got;
        enum esk_err err = receive(connection, connection->head + connection->head_size,
                                   sizeof connection->head - connection->head_size, &got, error);
        if (err != ESK_OK) {
            return err;
        }
        connection->head_size += got;
    }
    uint32_t size = esk_load_u32(connection->head);
    if (size < 4 || esk_load_u32(connection->head + 4) != connection->correlation_id) {
        return esk_fail(error, ESK_ERR_CORRUPT, "its response to %s is malformed: %s",
                        name_of(call),
                        call->api == ESK_SOURCE_API_VERSIONS
                            ? "it is not Kafka's protocol; check the port and security.protocol"
                            : "the size or the correlation id is wrong");
    }
    if (check_size(call, size, error) != ESK_OK) {
        esk_limit_refuse(ESK_LIMIT_REQUEST_SIZE);
        return ESK_ERR_TOO_LARGE;
    }
    if (!take_memory(connection, size)) {
        return ESK_ERR_AGAIN;
    }
    call->block = esk_block_create(size);
    memcpy(call->block->data, connection->head + 4, 4);
    call->block->size = 4;
    renew_deadline(connection);
    return ESK_OK;
}

/* Only every SMALL_BYTES renew the deadline, so that a trickle cannot hold the memory for ever. */
static enum esk_err read_body(struct eski_source_connection *connection, struct esk_error *error) {
    struct esk_loop *loop = connection->source->shard->loop;
    struct esk_block *block = connection->sent->block;
    uint32_t size = esk_load_u32(connection->head);
    for (uint32_t start = block->size; block->size < size;) {
        if (block->size - start >= TURN_BYTES) {
            esk_timer_start(loop, &connection->timer, esk_loop_now_ns(loop) + 1);
            return ESK_ERR_AGAIN;
        }
        size_t got;
        enum esk_err err =
            receive(connection, block->data + block->size, size - block->size, &got, error);
        if (err != ESK_OK) {
            return err;
        }
        if (block->size % SMALL_BYTES + got >= SMALL_BYTES) {
            renew_deadline(connection);
        }
        block->size += (uint32_t)got;
    }
    return ESK_OK;
}

static enum esk_err decode(struct esk_source_call *call, struct esk_error *error) {
    const struct esk_kafka_message *message = message_of(call, ESK_KAFKA_RESPONSE);
    struct esk_slice bytes = esk_slice(call->block->data, call->block->size);
    struct esk_arena *arena = &call->internal.arena;
    esk_arena_init(arena, 2 * affordable_bytes(call));
    const void *header;
    int16_t header_version;
    size_t used;
    enum esk_err err =
        esk_kafka_decode(esk_kafka_header_layout(message, call->version, &header_version), bytes,
                         arena, &header, &used, error);
    if (err == ESK_OK) {
        bytes = esk_slice(bytes.data + used, bytes.size - used);
        err = esk_kafka_decode(esk_kafka_layout_of(message, call->version), bytes, arena,
                               &call->response, &used, error);
    }
    if (err == ESK_OK && used < bytes.size) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "bytes follow its last field");
    }
    if (err != ESK_OK) {
        esk_wrap(error, "its response to %s is %s", name_of(call),
                 err == ESK_ERR_TOO_LARGE ? "too large for --memory" : "malformed");
    }
    count(call, arena->bytes);
    return err;
}

static void obey_throttle(struct eski_source_connection *connection,
                          const struct esk_source_call *call) {
    int position = apis[call->api].throttle_position;
    int32_t time_ms = 0;
    if (position >= 0) {
        memcpy(&time_ms, (const char *)call->response + position, sizeof time_ms);
    }
    if (time_ms > 0) {
        connection->resume_ns = esk_loop_now_ns(connection->source->shard->loop) +
                                (uint64_t)ESK_MIN(time_ms, THROTTLE_MS_MAX) * ESK_NS_PER_MS;
    }
}

enum esk_err eski_source_read(struct eski_source_connection *connection, struct esk_error *error) {
    struct esk_source_call *call = connection->sent;
    enum esk_err err = call->block == nullptr ? read_head(connection, error) : ESK_OK;
    err = err ? err : read_body(connection, error);
    err = err ? err : decode(call, error);
    if (err == ESK_OK) {
        obey_throttle(connection, call);
        connection->sent = nullptr;
    }
    return err;
}
