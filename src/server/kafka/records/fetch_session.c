/* SPDX-License-Identifier: Apache-2.0 */
/* Fetch sessions (KIP-227). Sessions use only spare memory of the budget of fetches. If none is
 * available, the Fetch proceeds without a session, as when Kafka's session cache is full. */
#include "server/kafka/records/fetch_session_private.h"

#include "base/min_max.h"
#include "broker/core/memory.h"
#include "server/kafka/records/topic_private.h"

#include <stdlib.h>

#define EPOCH_NEW 0
#define EPOCH_NONE (-1)
#define NAME_BYTES_MAX 255
#define KEY_BYTES_MAX (4 + 16 + NAME_BYTES_MAX)
#define ENTRIES_MAX 100000

struct session {
    struct esk_broker_shard *broker;
    int32_t id;
    int32_t epoch; /* The epoch expected in the next request. */
    bool has_ids;
    struct esk_buffer entries; /* An array of pointers to all entries, in serving order. */
    struct esk_map by_key;
    struct eski_fetch_progress progress;
};

static struct eski_fetch_entry **entries_of(const struct session *session) {
    return (struct eski_fetch_entry **)(void *)session->entries.data;
}

static size_t bytes_of(const struct eski_fetch_entry *entry) {
    return 2 * (sizeof *entry + entry->name.size); /* Doubled to cover the map and array. */
}

static void free_entry(struct session *session, struct eski_fetch_entry *entry) {
    esk_request_memory_release(session->broker, ESK_BUDGET_FETCHES, bytes_of(entry));
    free(entry);
}

static void end_session(struct esk_kafka_session *connection) {
    struct session *session = connection->fetch;
    if (session == nullptr) {
        return;
    }
    eski_fetch_discard(session->progress.kept);
    void *entry;
    for (size_t at = 0; esk_map_next(&session->by_key, &at, nullptr, &entry);) {
        free_entry(session, entry);
    }
    esk_map_fini(&session->by_key);
    esk_buffer_fini(&session->entries);
    free(session);
    connection->fetch = nullptr;
}

static struct session *begin_session(struct esk_kafka_call *call) {
    static atomic_uint last_id;
    struct session *session = esk_alloc_zeroed(1, sizeof *session);
    session->broker = call->broker;
    session->id = (int32_t)(atomic_fetch_add(&last_id, 1) % INT32_MAX) + 1;
    session->has_ids = call->version >= ESKI_KAFKA_TOPIC_ID_VERSION;
    esk_map_init(&session->by_key);
    call->session->fetch = session;
    call->session->end_fetch = end_session;
    return session;
}

/* Builds a partition's map key. Overlong names are truncated; collisions are harmless, because all
 * such names get the same error. */
static struct esk_slice key_of(struct esk_slice name, const struct esk_kafka_uuid *id,
                               int32_t partition, uint8_t key[KEY_BYTES_MAX]) {
    struct esk_writer writer = esk_writer(key, KEY_BYTES_MAX);
    esk_write_u32(&writer, (uint32_t)partition);
    esk_write_bytes(&writer, esk_slice(id->bytes, sizeof id->bytes));
    esk_write_bytes(&writer, esk_slice(name.data, ESK_MIN(name.size, NAME_BYTES_MAX)));
    return esk_slice(key, esk_writer_size(&writer));
}

/* Adds or updates a partition, and returns the session's entry. Returns nullptr if the session is
 * full or memory is short. */
static struct eski_fetch_entry *remember(struct session *session,
                                         const struct eski_fetch_entry *asked) {
    uint8_t room[KEY_BYTES_MAX];
    struct esk_slice key = key_of(asked->name, &asked->id, asked->partition, room);
    struct eski_fetch_entry *entry = esk_map_get(&session->by_key, key);
    if (entry != nullptr) {
        entry->leader_epoch = asked->leader_epoch;
        entry->bytes_max = asked->bytes_max;
        entry->offset = asked->offset;
        return entry;
    }
    if (session->by_key.count == ENTRIES_MAX ||
        !esk_request_memory_acquire_spare(session->broker, ESK_BUDGET_FETCHES, bytes_of(asked))) {
        return nullptr;
    }
    entry = esk_alloc(sizeof *entry + asked->name.size);
    *entry = *asked;
    entry->name.data = memcpy(entry + 1, asked->name.data, asked->name.size);
    esk_map_put(&session->by_key, key, entry);
    esk_buffer_append(&session->entries, (const void *)&entry, sizeof(struct eski_fetch_entry *));
    return entry;
}

static void forget_topic(struct session *session,
                         const struct esk_kafka_fetch_request_forgotten_topic *topic) {
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        uint8_t room[KEY_BYTES_MAX];
        struct eski_fetch_entry *entry =
            esk_map_remove(&session->by_key, key_of(topic->topic, &topic->topic_id,
                                                    topic->partitions.items[i], room));
        if (entry != nullptr) {
            entry->is_forgotten = true;
        }
    }
}

static void forget_topics(struct session *session, const struct esk_kafka_fetch_request *request) {
    size_t count = session->by_key.count;
    for (int32_t i = 0; i < request->forgotten_topics_data.count; i++) {
        forget_topic(session, &request->forgotten_topics_data.items[i]);
    }
    if (session->by_key.count == count) {
        return;
    }
    struct eski_fetch_entry **entries = entries_of(session);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (entries[i]->is_forgotten) {
            free_entry(session, entries[i]);
        } else {
            entries[kept++] = entries[i];
        }
    }
    session->entries.size = kept * sizeof(struct eski_fetch_entry *);
}

/* Returns the partitions named in the request itself, in the call's arena. */
static struct eski_fetch_list list_request(struct esk_kafka_call *call) {
    const struct esk_kafka_fetch_request *request = call->request;
    struct eski_fetch_list list = {0};
    size_t count = 0;
    for (int32_t t = 0; t < request->topics.count; t++) {
        int32_t partition_count = request->topics.items[t].partitions.count;
        count += partition_count > 0 ? (size_t)partition_count : 0;
    }
    list.entries =
        (struct eski_fetch_entry **)esk_kafka_alloc(call, count, sizeof(struct eski_fetch_entry *));
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct esk_kafka_fetch_request_fetch_topic *topic = &request->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++, list.count++) {
            const struct esk_kafka_fetch_request_fetch_partition *asked =
                &topic->partitions.items[p];
            struct eski_fetch_entry *entry = esk_kafka_alloc(call, 1, sizeof *entry);
            *entry = (struct eski_fetch_entry){
                .name = topic->topic,
                .id = topic->topic_id,
                .partition = asked->partition,
                .leader_epoch = asked->current_leader_epoch,
                .bytes_max = asked->partition_max_bytes,
                .offset = asked->fetch_offset,
                .sent_high_watermark = -1,
            };
            list.entries[list.count] = entry;
        }
    }
    return list;
}

static int16_t check_incremental(const struct esk_kafka_call *call, const struct session *session) {
    const struct esk_kafka_fetch_request *request = call->request;
    if (session == nullptr || session->id != request->session_id) {
        return ESK_KAFKA_ERR_FETCH_SESSION_ID_NOT_FOUND;
    }
    if (session->epoch != request->session_epoch) {
        return ESK_KAFKA_ERR_INVALID_FETCH_SESSION_EPOCH;
    }
    if (session->has_ids != (call->version >= ESKI_KAFKA_TOPIC_ID_VERSION)) {
        return ESK_KAFKA_ERR_FETCH_SESSION_TOPIC_ID_ERROR;
    }
    return ESK_KAFKA_ERR_NONE;
}

int16_t eski_fetch_list_of(struct esk_kafka_call *call, struct eski_fetch_list *list) {
    const struct esk_kafka_fetch_request *request = call->request;
    struct session *session = call->session->fetch;
    *list = list_request(call);
    if (request->session_epoch == EPOCH_NONE) {
        if (session != nullptr && session->id == request->session_id) {
            end_session(call->session);
        }
        return ESK_KAFKA_ERR_NONE;
    }
    bool is_incremental = request->session_epoch != EPOCH_NEW;
    if (!is_incremental) {
        end_session(call->session);
        session = begin_session(call);
    } else if (check_incremental(call, session) != ESK_KAFKA_ERR_NONE) {
        return check_incremental(call, session);
    }
    size_t count_before = session->by_key.count;
    struct eski_fetch_entry **updated =
        (struct eski_fetch_entry **)esk_kafka_alloc(call, list->count, sizeof(void *));
    for (size_t i = 0; i < list->count; i++) {
        updated[i] = remember(session, list->entries[i]);
        if (updated[i] == nullptr) {
            end_session(call->session);
            return is_incremental ? ESK_KAFKA_ERR_FETCH_SESSION_ID_NOT_FOUND : ESK_KAFKA_ERR_NONE;
        }
    }
    bool has_added = session->by_key.count != count_before;
    if (is_incremental) {
        forget_topics(session, request);
    }
    if (session->by_key.count == 0) {
        end_session(call->session);
        return ESK_KAFKA_ERR_NONE;
    }
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    *list = (struct eski_fetch_list){
        .entries = entries_of(session),
        .count = session->by_key.count,
        .session_id = session->id,
        .is_incremental = is_incremental,
        .has_same_partitions = !has_added && session->by_key.count == count_before,
        .updated = updated,
        .updated_count = list->count,
        .progress = &session->progress,
    };
    return ESK_KAFKA_ERR_NONE;
}
