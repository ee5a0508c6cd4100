/* SPDX-License-Identifier: Apache-2.0 */
/* The share session table; see share_sessions.h. The table's lock also guards each client's session
 * list, because another connection may replace a session. */
#include "server/kafka/protocol/share_sessions.h"

#include "base/assert.h"
#include "base/map.h"
#include "broker/queues/call.h"
#include "broker/topics/topics.h"
#include "model/limits.h"
#include "observe/limits.h"
#include "server/kafka/protocol/server_private.h"

#include <pthread.h>
#include <stdlib.h>

#define SESSIONS_MAX 10000
#define SESSION_PARTITIONS_MAX 20000
/* The most partitions in all share sessions together; a partition takes about 100 bytes. */
#define PARTITIONS_MAX 250000

struct session_key {
    uint64_t owner;
    uint64_t holder;
    size_t group_size;
    uint8_t group[ESK_ID_BYTES_MAX];
};

struct share_session {
    struct esk_link link; /* In the share_sessions list of the client that opened the session. */
    struct session_key key;
    int32_t epoch;
    struct esk_map topic_partitions;
};

struct eski_share_sessions {
    pthread_mutex_t lock;
    struct esk_map by_key;
    size_t topic_partition_count;
};

struct eski_share_sessions *eski_share_sessions_create(void) {
    struct eski_share_sessions *table = esk_alloc_zeroed(1, sizeof *table);
    esk_limit_set(ESK_LIMIT_SHARE_SESSIONS, 0, SESSIONS_MAX);
    pthread_mutex_init(&table->lock, nullptr);
    esk_map_init(&table->by_key);
    return table;
}

void eski_share_sessions_destroy(struct eski_share_sessions *table) {
    ESK_ASSERT(table->by_key.count == 0);
    esk_map_fini(&table->by_key);
    pthread_mutex_destroy(&table->lock);
    free(table);
}

static void end_session(struct eski_share_sessions *table, struct share_session *session) {
    table->topic_partition_count -= session->topic_partitions.count;
    esk_map_remove(&table->by_key, esk_slice(&session->key, sizeof session->key));
    esk_list_remove(&session->link);
    esk_map_fini(&session->topic_partitions);
    free(session);
    esk_limit_set(ESK_LIMIT_SHARE_SESSIONS, table->by_key.count, SESSIONS_MAX);
}

/* Applies the step's added and forgotten partitions. Returns false if a partition limit is
 * exceeded. */
static bool change_partitions(struct eski_share_sessions *table, struct share_session *session,
                              const struct esk_share_step *step) {
    struct esk_map *topic_partitions = &session->topic_partitions;
    const size_t size = sizeof(struct esk_share_partition);
    const struct esk_limit_usage usage = {table->topic_partition_count, PARTITIONS_MAX};
    size_t before = topic_partitions->count;
    table->topic_partition_count -= before;
    for (size_t i = 0; i < step->added.count; i++) {
        esk_map_put(topic_partitions, esk_slice(&step->added.items[i], size), session);
    }
    for (size_t i = 0; i < step->forgotten.count && step->epoch != ESK_SHARE_CLOSES; i++) {
        esk_map_remove(topic_partitions, esk_slice(&step->forgotten.items[i], size));
    }
    table->topic_partition_count += topic_partitions->count;
    size_t after = topic_partitions->count;
    return after <= SESSION_PARTITIONS_MAX &&
           (step->epoch == ESK_SHARE_OPENS
                ? table->topic_partition_count <= PARTITIONS_MAX
                : after <= before || after <= esk_limit_holder_max(usage, before));
}

static struct esk_share_partitions list_partitions(const struct share_session *session,
                                                   struct esk_arena *arena) {
    struct esk_share_partitions topic_partitions = {
        .items = esk_arena_alloc_array(arena, session->topic_partitions.count + 1,
                                       sizeof *topic_partitions.items)};
    struct esk_slice topic_partition;
    void *value;
    for (size_t position = 0;
         esk_map_next(&session->topic_partitions, &position, &topic_partition, &value);) {
        memcpy(&topic_partitions.items[topic_partitions.count++], topic_partition.data,
               topic_partition.size);
    }
    return topic_partitions;
}

static int16_t step_session(struct eski_share_sessions *table, struct esk_kafka_call *call,
                            struct esk_share_step *step) {
    struct session_key key = {call->caller->owner, step->holder, .group_size = step->group.size};
    memcpy(key.group, step->group.data, step->group.size);
    struct share_session *session = esk_map_get(&table->by_key, esk_slice(&key, sizeof key));
    if (step->epoch == ESK_SHARE_OPENS) {
        if (session != nullptr) {
            end_session(table, session);
        } else if (table->by_key.count == SESSIONS_MAX) {
            return ESK_KAFKA_ERR_SHARE_SESSION_LIMIT_REACHED;
        }
        session = esk_alloc_zeroed(1, sizeof *session);
        session->key = key;
        esk_map_init(&session->topic_partitions);
        esk_map_put(&table->by_key, esk_slice(&key, sizeof key), session);
        esk_list_append(&eski_kafka_request_of(call)->client->share_sessions, &session->link);
    } else if (session == nullptr) {
        return ESK_KAFKA_ERR_SHARE_SESSION_NOT_FOUND;
    } else if (step->epoch != ESK_SHARE_CLOSES && step->epoch != session->epoch) {
        return ESK_KAFKA_ERR_INVALID_SHARE_SESSION_EPOCH;
    }
    session->epoch = session->epoch % INT32_MAX + 1;
    bool fits = change_partitions(table, session, step);
    step->topic_partitions = list_partitions(session, &call->arena);
    if (!fits || step->epoch == ESK_SHARE_CLOSES) {
        end_session(table, session);
    }
    return fits ? ESK_KAFKA_ERR_NONE : ESK_KAFKA_ERR_SHARE_SESSION_LIMIT_REACHED;
}

int16_t esk_share_session_step(struct esk_kafka_call *call, struct esk_share_step *step) {
    struct eski_share_sessions *table =
        eski_kafka_request_of(call)->client->shard->kafka->share_sessions;
    if (step->group.size > ESK_ID_BYTES_MAX) {
        return ESK_KAFKA_ERR_INVALID_REQUEST;
    }
    if (step->added.count > SESSION_PARTITIONS_MAX ||
        step->forgotten.count > SESSION_PARTITIONS_MAX) {
        esk_limit_refuse(ESK_LIMIT_SHARE_SESSIONS);
        return ESK_KAFKA_ERR_SHARE_SESSION_LIMIT_REACHED;
    }
    pthread_mutex_lock(&table->lock);
    int16_t code = step_session(table, call, step);
    esk_limit_set(ESK_LIMIT_SHARE_SESSIONS, table->by_key.count, SESSIONS_MAX);
    pthread_mutex_unlock(&table->lock);
    if (code == ESK_KAFKA_ERR_SHARE_SESSION_LIMIT_REACHED) {
        esk_limit_refuse(ESK_LIMIT_SHARE_SESSIONS);
    }
    return code;
}

/* --- releasing records when a connection closes --- */

struct release {
    struct esk_queue_call call;
    struct esk_arena arena;
};

/* Frees the release request. Errors are ignored, because acquisition locks expire anyway. */
static void on_released(struct esk_rpc *rpc, enum esk_err) {
    struct release *release = ESK_CONTAINER(rpc, struct release, call.rpc);
    esk_arena_fini(&release->arena);
    free(release);
}

static void release_records(const struct eski_kafka_client *client,
                            const struct share_session *session) {
    struct release *release = esk_alloc_zeroed(1, sizeof *release);
    struct esk_arena *arena = &release->arena;
    const struct esk_share_partitions topic_partitions = list_partitions(session, arena);
    const struct esk_slice group =
        esk_arena_copy(arena, esk_slice(session->key.group, session->key.group_size));
    const struct esk_group_access access = esk_broker_group_access(
        client->shard->broker, &client->session.caller, ESK_ACL_READ, group, nullptr);
    release->call = (struct esk_queue_call){
        .rpc = {.arena = arena, .done = on_released},
        .request = {group, access.owner, .admin = access.admin},
        .action = ESK_QUEUE_CORRECT,
        .holder = session->key.holder,
        .rest = ESK_ACK_TYPE_RELEASE,
        .items =
            esk_arena_alloc_array(arena, topic_partitions.count, sizeof(struct esk_queue_item)),
        .item_count = topic_partitions.count,
    };
    for (size_t i = 0; i < topic_partitions.count; i++) {
        struct esk_topic_view topic;
        bool exists = esk_broker_topic_find_uuid(client->shard->broker,
                                                 topic_partitions.items[i].topic.bytes, &topic);
        release->call.items[i] =
            (struct esk_queue_item){.topic = exists ? esk_partition_group(&topic.groups, 0) : 0,
                                    .partition = (uint32_t)topic_partitions.items[i].partition};
    }
    esk_broker_queue_call(client->shard->broker, &release->call);
}

void eski_share_sessions_end(struct eski_kafka_client *client) {
    struct eski_share_sessions *table = client->shard->kafka->share_sessions;
    pthread_mutex_lock(&table->lock);
    for (struct esk_link *link = client->share_sessions.next, *next;
         link != &client->share_sessions; link = next) {
        struct share_session *session = ESK_CONTAINER(link, struct share_session, link);
        next = link->next;
        if (session->topic_partitions.count > 0) {
            release_records(client, session);
        }
        end_session(table, session);
    }
    pthread_mutex_unlock(&table->lock);
}
