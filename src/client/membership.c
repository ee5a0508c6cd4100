/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer's group membership: joining, heartbeats, rejoining after a rebalance, and leaving. A
 * join that fails partway is repeated before anything is read. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "client/consumer_private.h"

#include <stdio.h>
#include <stdlib.h>

/* The default limit on records per poll. It leaves 20 ms to process each record within the default
 * member timeout. */
#define POLL_RECORDS_DEFAULT 500
#define HEARTBEATS_PER_TIMEOUT 10
/* The longest interval between heartbeats, which bounds how long a rebalance goes unnoticed. */
#define HEARTBEAT_MS_MAX 1000
#define LEAVE_MS 1000

struct esk_es01_query eski_consumer_query(const struct esk_consumer *consumer, uint8_t opcode) {
    struct esk_es01_query query = {
        .opcode = opcode,
        .topic_count = consumer->topic_count,
        .group = esk_slice_text(consumer->group),
        .member_id = esk_slice_text(consumer->member_id),
        .generation = consumer->generation,
    };
    for (uint32_t i = 0; i < consumer->topic_count; i++) {
        query.topics[i] = esk_slice_text(consumer->topics[i]);
    }
    return query;
}

static enum esk_client_code send_query(struct esk_consumer *consumer, uint8_t opcode,
                                       struct esk_es01_query *reply,
                                       struct esk_client_error *error) {
    struct esk_es01_query query = eski_consumer_query(consumer, opcode);
    return eski_client_query(consumer->client, &query, NULL, reply, error);
}

static int compare_assignments(const void *left, const void *right) {
    const struct eski_assignment *a = left;
    const struct eski_assignment *b = right;
    return a->topic != b->topic ? a->topic - b->topic : (int)a->partition - (int)b->partition;
}

static enum esk_client_code read_assignments(const struct esk_consumer *consumer,
                                             const struct esk_es01_query *reply,
                                             struct eski_assignment *assignments,
                                             struct esk_client_error *error) {
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct esk_es01_row row = esk_es01_query_row(reply, i);
        if (row.topic >= consumer->topic_count || row.partition >= ESK_TOPIC_PARTITIONS_MAX) {
            return eski_client_protocol_error(error,
                                              "it assigns a partition of an unsubscribed topic");
        }
        assignments[i] = (struct eski_assignment){.topic = row.topic, .partition = row.partition};
    }
    qsort(assignments, reply->row_count, sizeof(*assignments), compare_assignments);
    return ESK_CLIENT_OK;
}

static enum esk_client_code begin_at_commits(struct esk_consumer *consumer,
                                             struct eski_assignment *assignments, size_t count,
                                             struct esk_client_error *error) {
    uint64_t *offsets = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof(*offsets));
    enum esk_client_code code = ESK_CLIENT_OK;
    for (size_t i = 0; i < count && code == ESK_CLIENT_OK; i++) {
        struct eski_assignment *assignment = &assignments[i];
        if (i == 0 || assignment->topic != assignments[i - 1].topic) {
            code = esk_client_committed(consumer->client, consumer->group,
                                        consumer->topics[assignment->topic], offsets,
                                        ESK_TOPIC_PARTITIONS_MAX, error);
        }
        if (offsets[assignment->partition] != ESK_CLIENT_OFFSET_UNKNOWN) {
            assignment->position = assignment->high_watermark = offsets[assignment->partition];
        }
    }
    free(offsets);
    return code;
}

static void keep_positions(const struct esk_consumer *consumer, struct eski_assignment *assignments,
                           size_t count) {
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        struct eski_assignment *kept = bsearch(&consumer->assignments[i], assignments, count,
                                               sizeof(*assignments), compare_assignments);
        if (kept) {
            *kept = consumer->assignments[i];
        }
    }
}

static enum esk_client_code join(struct esk_consumer *consumer, struct esk_client_error *error) {
    struct esk_es01_query reply;
    enum esk_client_code code = send_query(consumer, ESK_ES01_JOIN, &reply, error);
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    /* Discard the positions if the member id changed or a generation was missed. Meanwhile a
     * partition may have belonged to another member, or its topic may have been recreated. */
    if (!esk_slice_equal(reply.member_id, esk_slice_text(consumer->member_id)) ||
        reply.generation - consumer->generation > 1) {
        consumer->assignment_count = 0;
    }
    snprintf(consumer->member_id, sizeof(consumer->member_id), "%.*s", (int)reply.member_id.size,
             (const char *)reply.member_id.data);
    struct eski_assignment *assignments = esk_alloc_zeroed(reply.row_count, sizeof(*assignments));
    code = read_assignments(consumer, &reply, assignments, error);
    code = code ? code : begin_at_commits(consumer, assignments, reply.row_count, error);
    if (code != ESK_CLIENT_OK) {
        free(assignments);
        return code;
    }
    keep_positions(consumer, assignments, reply.row_count);
    free(consumer->assignments);
    consumer->assignments = assignments;
    consumer->assignment_count = consumer->next_assignment = reply.row_count;
    consumer->generation = reply.generation;
    consumer->is_joined = true;
    uint32_t heartbeat_ms = reply.duration_ms / HEARTBEATS_PER_TIMEOUT + 1;
    consumer->heartbeat_interval_ns = ESK_MIN(heartbeat_ms, HEARTBEAT_MS_MAX) * ESK_NS_PER_MS;
    return ESK_CLIENT_OK;
}

enum esk_client_code esk_consumer_keep_alive(struct esk_consumer *consumer,
                                             struct esk_client_error *error) {
    if (eski_clock_ns() < consumer->heartbeat_ns) {
        return ESK_CLIENT_OK;
    }
    enum esk_client_code code = ESK_CLIENT_OK;
    if (consumer->is_joined) {
        struct esk_es01_query reply;
        code = send_query(consumer, ESK_ES01_HEARTBEAT, &reply, error);
        consumer->is_joined = code != ESK_CLIENT_OK || reply.status == ESK_ES01_MEMBER_OK;
    }
    if (!consumer->is_joined) {
        code = join(consumer, error);
    }
    if (code == ESK_CLIENT_OK) {
        consumer->heartbeat_ns = eski_clock_ns() + consumer->heartbeat_interval_ns;
    }
    return code;
}

enum esk_client_code esk_consumer_open(const struct esk_client_options *options,
                                       const struct esk_subscription *subscription,
                                       struct esk_consumer **result,
                                       struct esk_client_error *error) {
    *result = NULL;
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
    code = code ? code : esk_consumer_keep_alive(consumer, error);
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
        struct esk_es01_query reply;
        consumer->client->pipeline->request_timeout_ns = LEAVE_MS * ESK_NS_PER_MS;
        (void)send_query(consumer, ESK_ES01_LEAVE, &reply, NULL);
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
    if (number >= consumer->assignment_count) {
        return false;
    }
    *topic = consumer->topics[consumer->assignments[number].topic];
    *partition = consumer->assignments[number].partition;
    return true;
}
