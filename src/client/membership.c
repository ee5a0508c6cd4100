/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer's group membership: joining, heartbeats, rejoining after a rebalance, and leaving.
 * broker/groups/http_members.c explains how members hand partitions over. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "client/consumer_private.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

/* The default limit on records per poll. It leaves 20 ms to process each record within the default
 * member timeout. */
#define POLL_RECORDS_DEFAULT 500
#define HEARTBEATS_PER_TIMEOUT 10
/* The longest interval between heartbeats, which bounds how long a rebalance goes unnoticed. */
#define HEARTBEAT_MS_MAX 1000
#define HANDOVER_HEARTBEAT_MS 100 /* The interval while a partition is awaited. */
#define JOINS_PER_CALL_MAX 3
#define LEAVE_MS 1000
#define NOT_FOUND_PAUSE_MS 20 /* The nodes do not all learn of a deletion at once. */

struct esk_es01_query eski_consumer_query(const struct esk_consumer *consumer,
                                          enum esk_es01_opcode opcode) {
    struct esk_es01_query query = {
        .opcode = opcode,
        .topic_count = consumer->topic_count,
        .group = esk_slice_text(consumer->group),
        .member_id = esk_slice_text(consumer->member_id),
        .generation = consumer->generation,
        .released_generation = consumer->released_generation,
    };
    for (uint32_t i = 0; i < consumer->topic_count; i++) {
        query.topics[i] = esk_slice_text(consumer->topics[i]);
    }
    return query;
}

static bool has_topic(const struct esk_consumer *consumer) {
    return memchr(consumer->is_missing, false, consumer->topic_count) != nullptr;
}

enum esk_client_code eski_consumer_excuse(struct esk_consumer *consumer,
                                          enum esk_client_code code) {
    if (code != ESK_CLIENT_NOT_FOUND || !consumer->member_id[0] || !has_topic(consumer)) {
        return code;
    }
    (void)poll(nullptr, 0, NOT_FOUND_PAUSE_MS);
    consumer->heartbeat_ns = 0;
    return ESK_CLIENT_OK;
}

/* Returns a join for the topics that exist, with their indexes in the subscription. If none exists,
 * the join names them all, so that its error tells the program. */
static struct esk_es01_query join_query(const struct esk_consumer *consumer, uint16_t *indexes) {
    struct esk_es01_query query = eski_consumer_query(consumer, ESK_ES01_JOIN);
    query.topic_count = 0;
    for (uint32_t i = 0; i < consumer->topic_count; i++) {
        if (!consumer->is_missing[i] || !has_topic(consumer)) {
            indexes[query.topic_count] = (uint16_t)i;
            query.topics[query.topic_count++] = query.topics[i];
        }
    }
    return query;
}

static int compare_assignments(const void *left, const void *right) {
    const struct eski_assignment *a = left;
    const struct eski_assignment *b = right;
    return a->topic != b->topic ? a->topic - b->topic : (int)a->partition - (int)b->partition;
}

static enum esk_client_code read_assignments(const uint16_t *indexes, uint32_t topic_count,
                                             const struct esk_es01_query *reply,
                                             struct eski_assignment *assignments,
                                             struct esk_client_error *error) {
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct esk_es01_row row = esk_es01_query_row(reply, i);
        if (row.topic >= topic_count || row.partition >= ESK_TOPIC_PARTITIONS_MAX) {
            return eski_client_protocol_error(error,
                                              "it assigns a partition of an unsubscribed topic");
        }
        assignments[i] =
            (struct eski_assignment){.topic = indexes[row.topic], .partition = row.partition};
    }
    qsort(assignments, reply->row_count, sizeof(*assignments), compare_assignments);
    return ESK_CLIENT_OK;
}

/* Starts to read the awaited partitions, at the group's commits. */
static enum esk_client_code begin_at_commits(struct esk_consumer *consumer,
                                             struct esk_client_error *error) {
    uint64_t *offsets = nullptr;
    int fetched_topic = -1;
    enum esk_client_code code = ESK_CLIENT_OK;
    for (size_t i = 0; i < consumer->assignment_count && code == ESK_CLIENT_OK; i++) {
        struct eski_assignment *assignment = &consumer->assignments[i];
        if (assignment->state != ESKI_AWAITED) {
            continue;
        }
        if (assignment->topic != fetched_topic) {
            fetched_topic = assignment->topic;
            offsets = esk_realloc(offsets, ESK_TOPIC_PARTITIONS_MAX * sizeof(*offsets));
            code = esk_client_committed(consumer->client, consumer->group,
                                        consumer->topics[assignment->topic], offsets,
                                        ESK_TOPIC_PARTITIONS_MAX, error);
        }
        uint64_t offset = offsets[assignment->partition];
        assignment->position = offset != ESK_CLIENT_OFFSET_UNKNOWN ? offset : 0;
        assignment->high_watermark = assignment->position;
        assignment->state = code == ESK_CLIENT_OK ? ESKI_READ : ESKI_AWAITED;
    }
    free(offsets);
    return code;
}

/* Forgets the positions in a topic, or in all topics if `topic` is -1. */
static void lose(struct esk_consumer *consumer, int topic) {
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        struct eski_assignment *assignment = &consumer->assignments[i];
        if (topic < 0 || assignment->topic == topic) {
            consumer->has_lost |= assignment->is_to_commit;
            assignment->is_to_commit = false;
            assignment->state = assignment->state == ESKI_REVOKED ? ESKI_REVOKED : ESKI_AWAITED;
        }
    }
}

bool eski_consumer_release(struct esk_consumer *consumer, bool releases_all) {
    size_t kept = 0;
    bool has_revoked = false;
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        const struct eski_assignment *assignment = &consumer->assignments[i];
        if (assignment->state != ESKI_REVOKED || (assignment->is_to_commit && !releases_all)) {
            has_revoked |= assignment->state == ESKI_REVOKED;
            consumer->assignments[kept++] = *assignment;
        }
    }
    consumer->assignment_count = kept;
    if (!has_revoked && consumer->released_generation != consumer->generation) {
        consumer->released_generation = consumer->generation;
        consumer->heartbeat_ns = 0;
    }
    return has_revoked;
}

/* Takes the array of a join's `count` assignments, which has room for the present ones too. */
static void adopt(struct esk_consumer *consumer, struct eski_assignment *assignments,
                  size_t count) {
    size_t total = count;
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        struct eski_assignment old = consumer->assignments[i];
        struct eski_assignment *kept =
            bsearch(&old, assignments, count, sizeof(*assignments), compare_assignments);
        if (kept && (old.state == ESKI_READ || old.is_to_commit)) {
            *kept = old;
            kept->state = ESKI_READ;
        } else if (old.is_to_commit) {
            old.state = ESKI_REVOKED;
            assignments[total++] = old;
        }
    }
    free(consumer->assignments);
    consumer->assignments = assignments;
    consumer->assignment_count = consumer->next_assignment = total;
}

static enum esk_client_code join(struct esk_consumer *consumer, struct esk_client_error *error) {
    struct esk_es01_query reply;
    uint16_t indexes[ESK_MEMBER_TOPICS_MAX];
    struct esk_es01_query query = join_query(consumer, indexes);
    enum esk_client_code code = eski_client_query(consumer->client, &query, nullptr, &reply, error);
    consumer->is_refused = code == ESK_CLIENT_NOT_FOUND;
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    if (!esk_slice_equal(reply.member_id, esk_slice_text(consumer->member_id))) {
        lose(consumer, -1);
    }
    snprintf(consumer->member_id, sizeof(consumer->member_id), "%.*s", (int)reply.member_id.size,
             (const char *)reply.member_id.data);
    struct eski_assignment *assignments =
        esk_alloc_zeroed(reply.row_count + consumer->assignment_count, sizeof(*assignments));
    code = read_assignments(indexes, query.topic_count, &reply, assignments, error);
    if (code != ESK_CLIENT_OK) {
        free(assignments);
        return code;
    }
    adopt(consumer, assignments, reply.row_count);
    consumer->generation = reply.generation;
    consumer->is_joined = true;
    (void)eski_consumer_release(consumer, false);
    uint32_t heartbeat_ms = reply.duration_ms / HEARTBEATS_PER_TIMEOUT + 1;
    consumer->heartbeat_interval_ns = ESK_MIN(heartbeat_ms, HEARTBEAT_MS_MAX) * ESK_NS_PER_MS;
    return ESK_CLIENT_OK;
}

static enum esk_client_code synchronize(struct esk_consumer *consumer,
                                        struct esk_client_error *error) {
    struct esk_es01_query reply;
    struct esk_es01_query query = eski_consumer_query(consumer, ESK_ES01_SYNC);
    if (consumer->is_refused && !has_topic(consumer)) {
        query.member_id.size = 0; /* A member that cannot join must expire, or others await it. */
    }
    enum esk_client_code code = eski_client_query(consumer->client, &query, nullptr, &reply, error);
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    consumer->is_refused = false;
    consumer->is_joined &=
        reply.status == ESK_ES01_MEMBER_OK || reply.status == ESK_ES01_MEMBER_HANDOVER;
    for (uint32_t i = 0; i < ESK_MIN(reply.row_count, consumer->topic_count); i++) {
        uint64_t id = esk_es01_query_row(&reply, i).topic_id;
        if (id > consumer->topic_ids[i]) { /* A lower id comes from a node that lags. */
            lose(consumer, (int)i);
            consumer->topic_ids[i] = id;
        }
        consumer->is_joined &= consumer->is_missing[i] == (id == 0);
        consumer->is_missing[i] = id == 0;
    }
    if (reply.status == ESK_ES01_MEMBER_UNKNOWN) {
        lose(consumer, -1);
    }
    return consumer->is_joined && reply.status == ESK_ES01_MEMBER_OK
               ? begin_at_commits(consumer, error)
               : ESK_CLIENT_OK;
}

enum esk_client_code eski_consumer_renew(struct esk_consumer *consumer,
                                         struct esk_client_error *error) {
    if (eski_clock_ns() < consumer->heartbeat_ns) {
        return ESK_CLIENT_OK;
    }
    enum esk_client_code code =
        consumer->is_joined || consumer->is_refused ? synchronize(consumer, error) : ESK_CLIENT_OK;
    for (int i = 0; i < JOINS_PER_CALL_MAX && !consumer->is_joined && !code; i++) {
        code = join(consumer, error);
        code = code ? code : synchronize(consumer, error);
    }
    uint64_t interval_ns = consumer->is_joined && !code ? consumer->heartbeat_interval_ns : 0;
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        if (consumer->assignments[i].state == ESKI_AWAITED) {
            interval_ns = ESK_MIN(interval_ns, HANDOVER_HEARTBEAT_MS * ESK_NS_PER_MS);
        }
    }
    consumer->heartbeat_ns = eski_clock_ns() + interval_ns;
    return eski_consumer_excuse(consumer, code);
}

enum esk_client_code eski_consumer_check_loss(const struct esk_consumer *consumer,
                                              struct esk_client_error *error) {
    return consumer->has_lost
               ? eski_client_fail(error, ESK_CLIENT_REVOKED,
                                  "the member has lost partitions with uncommitted records, which "
                                  "the group reads again; drop the batch, and poll")
               : ESK_CLIENT_OK;
}

enum esk_client_code esk_consumer_keep_alive(struct esk_consumer *consumer,
                                             struct esk_client_error *error) {
    enum esk_client_code code = eski_consumer_renew(consumer, error);
    return consumer->has_lost ? eski_consumer_check_loss(consumer, error) : code;
}

enum esk_client_code esk_consumer_open(const struct esk_client_options *options,
                                       const struct esk_subscription *subscription,
                                       struct esk_consumer **result,
                                       struct esk_client_error *error) {
    *result = nullptr;
    if (subscription->topic_count == 0 || subscription->topic_count > ESK_MEMBER_TOPICS_MAX) {
        return eski_client_fail(error, ESK_CLIENT_INVALID, "topic_count must be between 1 and %d",
                                ESK_MEMBER_TOPICS_MAX);
    }
    struct esk_consumer *consumer = esk_alloc_zeroed(1, sizeof(*consumer));
    consumer->group = esk_text_copy(subscription->group ? subscription->group : "");
    consumer->topic_count = (uint32_t)subscription->topic_count;
    for (uint32_t i = 0; i < consumer->topic_count; i++) {
        consumer->topics[i] = esk_text_copy(subscription->topics[i] ? subscription->topics[i] : "");
    }
    consumer->max_records =
        subscription->max_records ? subscription->max_records : POLL_RECORDS_DEFAULT;
    consumer->max_bytes = subscription->max_bytes;
    esk_buffer_init(&consumer->batch_bytes);
    enum esk_client_code code = esk_client_open(options, &consumer->client, error);
    code = code ? code : eski_consumer_renew(consumer, error);
    if (code != ESK_CLIENT_OK) {
        esk_consumer_close(consumer);
        return code;
    }
    *result = consumer;
    return ESK_CLIENT_OK;
}

void esk_consumer_close(struct esk_consumer *consumer) {
    if (!consumer) {
        return;
    }
    if (consumer->member_id[0]) { /* If the leave fails, the member's session expires. */
        struct esk_es01_query query = eski_consumer_query(consumer, ESK_ES01_LEAVE);
        struct esk_es01_query reply;
        consumer->client->pipeline->request_timeout_ns = LEAVE_MS * ESK_NS_PER_MS;
        (void)eski_client_query(consumer->client, &query, nullptr, &reply, nullptr);
    }
    esk_client_close(consumer->client);
    for (uint32_t i = 0; i < consumer->topic_count; i++) {
        free(consumer->topics[i]);
    }
    esk_buffer_fini(&consumer->batch_bytes);
    free(consumer->group);
    free(consumer->assignments);
    free(consumer);
}

bool esk_consumer_partition(const struct esk_consumer *consumer, size_t number, const char **topic,
                            uint32_t *partition) {
    /* The revoked assignments come last. */
    if (number >= consumer->assignment_count ||
        consumer->assignments[number].state == ESKI_REVOKED) {
        return false;
    }
    *topic = consumer->topics[consumer->assignments[number].topic];
    *partition = consumer->assignments[number].partition;
    return true;
}
