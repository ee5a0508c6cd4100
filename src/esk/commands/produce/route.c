/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns partitions and sequences. The broker deduplicates a retry only if its records have
 * per-partition sequences, so esk chooses partitions as the broker would.
 *
 * An API key may have 10,000 producer ids. An input that fits in one request uses no id, because a
 * script that runs `esk produce` in a loop would otherwise exhaust them. Such a request is never
 * repeated after an attempt that the broker may have stored.
 *
 * Idempotency keys take memory on the broker for each record, so --idempotency-key gives them only
 * to the first KEYED_RECORDS_MAX records. The rest have sequences, under a producer id that is
 * derived from where the first record is stored. A rerun thus has the same id exactly if the broker
 * has recognized that record as a duplicate. */
#include "base/hash.h"
#include "esk/cli/binary.h"
#include "esk/cli/random.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/produce/produce_private.h"
#include "esk/http/refusal.h"
#include "model/limits.h"
#include "model/topic_config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The topic's cached partition count is fetched again after this time, because a topic may gain
 * partitions or adopt a partitioner. */
#define ROUTE_AGE_MS_MAX 1000
#define KEYED_RECORDS_MAX 100000

int eski_produce_partitioner(const struct esk_json_value *config) {
    const struct esk_slice name = esk_json_field_text(config, "partitioner");
    union esk_setting_value value = {.number = ESK_PARTITIONER_FNV1A};
    return name.size == 0 || esk_setting_parse(ESK_SETTING_PARTITIONER, name, &value)
               ? (int)value.number
               : -1;
}

int eski_produce_take_route(struct eski_produce_state *producer,
                            const struct esk_json_value *topic) {
    struct eski_topic_route *route = &producer->route;
    struct esk_json_value part;
    size_t count = esk_json_find(topic, "partitions", &part) ? esk_json_count(&part) : 0;
    count += esk_json_find(topic, "unavailable_partitions", &part) ? esk_json_count(&part) : 0;
    if (count == 0 || count > ESK_TOPIC_PARTITIONS_MAX || !esk_json_find(topic, "config", &part)) {
        return esk_print_error(ESK_EXIT_FAILED, "the broker's answer has no partitions for the "
                                                "topic; check that --server names an Esker broker");
    }
    route->partitioner = eski_produce_partitioner(&part);
    route->partition_count = (uint32_t)count;
    route->seen_ms = esk_steady_ms();
    return ESK_EXIT_DONE;
}

int eski_produce_describe(struct eski_produce_state *producer, struct esk_json_value *topic) {
    char *path = esk_path("/topics/", producer->topic, "?partial=true");
    int code = esk_retry_call(&producer->retry, "GET", path, esk_slice(nullptr, 0), topic);
    free(path);
    return code == ESK_EXIT_DONE ? eski_produce_take_route(producer, topic) : code;
}

static int describe_over_es01(struct eski_produce_state *producer) {
    struct esk_client_topic topic;
    struct esk_client_error error;
    enum esk_client_code result;
    esk_retry_reset(&producer->retry);
    do {
        result = esk_client_describe(producer->binary, producer->topic, &topic, &error);
    } while (result != ESK_CLIENT_OK && esk_client_code_retriable(result) &&
             esk_retry_pause(&producer->retry, error.text, 0));
    if (result != ESK_CLIENT_OK) {
        return esk_binary_print_error(producer->session, &error);
    }
    if (topic.partition_count == 0 || topic.partition_count > ESK_TOPIC_PARTITIONS_MAX) {
        return esk_print_error(ESK_EXIT_FAILED, "the broker's answer has no valid partition count");
    }
    producer->route.partition_count = topic.partition_count;
    producer->route.partitioner =
        topic.partitioner < ESK_PARTITIONER_COUNT ? topic.partitioner : -1;
    producer->route.seen_ms = esk_steady_ms();
    return ESK_EXIT_DONE;
}

static int refresh_route(struct eski_produce_state *producer) {
    const struct eski_topic_route *route = &producer->route;
    struct esk_json_value root;
    if (route->partition_count &&
        (route->is_fixed || esk_steady_ms() < route->seen_ms + ROUTE_AGE_MS_MAX)) {
        return ESK_EXIT_DONE;
    }
    if (producer->binary != nullptr) {
        return describe_over_es01(producer);
    }
    return eski_produce_describe(producer, &root);
}

/* Returns -1 for a key if the topic's partitioner is unknown. */
static int64_t partition_of(struct eski_produce_state *producer,
                            const struct esk_tool_record *record) {
    struct eski_topic_route *route = &producer->route;
    if (record->partition >= 0 && record->offset < 0) {
        return record->partition;
    }
    const struct esk_slice key = eski_produce_stored_key(producer, record->key);
    if (key.data && route->partitioner < 0) {
        return -1;
    }
    if (key.data) {
        int64_t partition = esk_partition_for_key((enum esk_partitioner)route->partitioner, key,
                                                  (int32_t)route->partition_count);
        if (record->partition >= 0 && record->partition != partition && !route->has_moved_key) {
            route->has_moved_key = true;
            (void)esk_print_error(0,
                                  "a key moves from partition %" PRId64 " to %" PRId64
                                  ", because this topic has another partitioner or number of "
                                  "partitions; --keep-partitions keeps each record's partition",
                                  record->partition, partition);
        }
        return partition;
    }
    return (record->partition >= 0 ? record->partition : route->round_robin++) %
           route->partition_count;
}

/* A sequence number needs the partition, which for an encoded key needs its schema. */
static bool lacks_partition(const struct eski_produce_state *producer,
                            const struct esk_tool_record *record) {
    return producer->request.encodes && !producer->request.has_plain_keys &&
           producer->key_encoder == nullptr && record->key.data != nullptr && record->partition < 0;
}

void eski_produce_give_key(struct eski_produce_state *producer, struct esk_tool_record *record) {
    if (producer->key_prefix == nullptr || record->idempotency_key.size > 0 ||
        (producer->keyed_count >= KEYED_RECORDS_MAX && !producer->request.is_conditional &&
         !lacks_partition(producer, record))) {
        return;
    }
    char *key = esk_text_format("%s:%" PRIu64, producer->key_prefix, producer->origin.line);
    record->idempotency_key = esk_arena_copy(&producer->arena, esk_slice_text(key));
    producer->keyed_count++;
    free(key);
}

/* With another partition count or partitioner, the same sequences would denote other records. */
static void derive_producer_id(struct eski_produce_state *producer) {
    char id[sizeof producer->producer_id];
    char *text = esk_text_format("%s %d %s", producer->topic, (int)producer->route.partitioner,
                                 producer->key_prefix);
    snprintf(id, sizeof id, "esk-produce-%016" PRIx64 "-%" PRIu32,
             esk_hash128(text, strlen(text), producer->first_place).low,
             producer->route.partition_count);
    free(text);
    for (size_t i = 0; i < ESK_TOPIC_PARTITIONS_MAX && strcmp(id, producer->producer_id) != 0;
         i++) {
        producer->destinations[i].next_sequence = producer->destinations[i].known_below = 0;
    }
    memcpy(producer->producer_id, id, sizeof id);
    producer->is_resumable = true;
}

int eski_produce_route(struct eski_produce_state *producer) {
    const struct esk_produce_request *request = &producer->request;
    const bool has_keys = esk_produce_request_has_keys(request);
    const bool continues_keys = producer->key_prefix != nullptr && !has_keys;
    const bool begins_several = producer->requests == 0 && !producer->is_at_end;
    if (begins_several && lacks_partition(producer, &request->records[0].record) &&
        eski_produce_find_key_schema(producer) != ESK_EXIT_DONE) {
        return ESK_EXIT_FAILED;
    }
    if (begins_several && !producer->producer_id[0] &&
        !lacks_partition(producer, &request->records[0].record) &&
        producer->key_prefix == nullptr && producer->retry.count_max) {
        snprintf(producer->producer_id, sizeof(producer->producer_id), "esk-produce-%016" PRIx64,
                 esk_random_id());
        producer->route.round_robin = (uint32_t)esk_random_id();
        if (producer->binary != nullptr && eski_produce_reconnect(producer) != ESK_EXIT_DONE) {
            return ESK_EXIT_FAILED;
        }
    }
    const bool has_sequences = continues_keys || (producer->producer_id[0] != '\0' && !has_keys);
    bool needs_route = has_sequences;
    for (size_t i = 0; !needs_route && i < request->record_count; i++) {
        needs_route = request->records[i].record.offset >= 0;
    }
    if (!needs_route) {
        return ESK_EXIT_DONE;
    }
    int code = refresh_route(producer);
    if (code == ESK_EXIT_DONE && continues_keys) {
        derive_producer_id(producer);
    }
    for (size_t i = 0; code == ESK_EXIT_DONE && i < producer->request.record_count; i++) {
        struct esk_pending_record *collected = &producer->request.records[i];
        if (!has_sequences && collected->record.offset < 0) {
            continue; /* The broker must give a repeated idempotency key the same partition. */
        }
        int64_t partition = collected->record.partition =
            partition_of(producer, &collected->record);
        if (partition < 0) {
            return esk_print_error(ESK_EXIT_FAILED,
                                   "%s has a partitioner that this esk does not know; use the esk "
                                   "of the broker's release",
                                   producer->topic);
        }
        if (partition >= producer->route.partition_count) {
            return esk_print_error(ESK_EXIT_FAILED,
                                   "%s has no partition %" PRId64
                                   "; esk topic describe lists its partitions",
                                   producer->topic, partition);
        }
        if (has_sequences) {
            collected->sequence = producer->destinations[partition].next_sequence++;
        }
    }
    return code;
}

void eski_produce_drop_known(struct eski_produce_state *producer) {
    struct esk_produce_request *request = &producer->request;
    size_t kept = 0;
    if (!producer->is_resumable || esk_produce_request_has_keys(request)) {
        return;
    }
    for (size_t i = 0; i < request->record_count; i++) {
        const struct esk_pending_record *collected = &request->records[i];
        if (collected->sequence >=
            producer->destinations[collected->record.partition].known_below) {
            request->records[kept++] = *collected;
        }
    }
    producer->known += request->record_count - kept;
    request->record_count = kept;
}

/* Reads the partition's expected sequence from a SEQUENCE_TOO_LOW error into known_below. Listing
 * a producer's sequences would require an admin key. Returns whether known_below advanced. */
static bool learn_from_refusal(struct eski_produce_state *producer) {
    const struct esk_http_refusal refusal = esk_http_refusal_of(producer->session);
    int64_t partition = refusal.record.partition, expected = refusal.record.expected_sequence;
    if (refusal.error.code != ESK_ERR_SEQUENCE_TOO_LOW ||
        esk_refusal_says_not_stored(refusal.error.text) || partition < 0 ||
        partition >= ESK_TOPIC_PARTITIONS_MAX ||
        expected <= producer->destinations[partition].known_below) {
        return false;
    }
    producer->destinations[partition].known_below = expected;
    return true;
}

bool eski_produce_give_up_id(struct eski_produce_state *producer) {
    if (producer->requests > 0 || producer->producer_id[0] == '\0' || producer->retry.is_in_doubt) {
        return false;
    }
    producer->producer_id[0] = '\0';
    return true;
}

int eski_produce_reconnect(struct eski_produce_state *producer) {
    const char *id = producer->producer_id[0] != '\0' ? producer->producer_id : nullptr;
    struct esk_client *client = esk_binary_open(producer->session, id);
    if (client == nullptr) {
        return ESK_EXIT_FAILED;
    }
    esk_client_close(producer->binary);
    producer->binary = client;
    return ESK_EXIT_DONE;
}

bool eski_produce_knows_http_server(const struct eski_produce_state *producer) {
    const struct esk_session *session = producer->session;
    const struct esk_tool_value *option = esk_arguments_value(session->arguments, "server");
    return producer->binary == nullptr || session->settings.binary_server == nullptr ||
           option->count > 0 || strcmp(session->settings.server, option->text) != 0;
}

bool eski_produce_adjust_for_retry(struct eski_produce_state *producer) {
    int status = producer->session->client.answer.status;
    if (producer->is_resumable) {
        return status == 400 && learn_from_refusal(producer);
    }
    return status == 403 && eski_produce_give_up_id(producer);
}

void eski_produce_forget(struct eski_produce_state *producer) {
    struct esk_error error;
    bool was_sent;
    if (producer->producer_id[0] && producer->requests && !producer->is_resumable &&
        !producer->session->is_unreachable && eski_produce_knows_http_server(producer)) {
        char *path = esk_path("/admin/producers/", producer->producer_id, "");
        (void)esk_session_try(producer->session, "DELETE", path, esk_slice(nullptr, 0), &was_sent,
                              &error);
        free(path);
    }
}
