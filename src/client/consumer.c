/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer reads in rounds. One WATCH request finds the assigned partitions that have records, or
 * waits for some; then each such partition is fetched once. A busy partition therefore cannot
 * starve the others, and an idle member costs one heartbeat and one WATCH per second. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "client/consumer_private.h"

#include <poll.h>

/* The longest wait for records if a member has more partitions than fit in one WATCH request. Only
 * the last WATCH of a round waits, so records in the other partitions go unnoticed meanwhile. */
#define PARTIAL_WAIT_MS_MAX 100

static bool has_records(const struct eski_assignment *assignment) {
    return assignment->position != assignment->high_watermark;
}

static size_t count_with_records(const struct esk_consumer *consumer) {
    size_t count = 0;
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        count += has_records(&consumer->assignments[i]);
    }
    return count;
}

static enum esk_client_code watch(struct esk_consumer *consumer,
                                  struct eski_assignment *assignments, size_t count,
                                  uint32_t wait_ms, struct esk_client_error *error) {
    struct esk_es01_row rows[ESK_ES01_WATCHED_MAX];
    struct esk_es01_query query = eski_consumer_query(consumer, ESK_ES01_WATCH);
    struct esk_es01_query reply;
    query.duration_ms = wait_ms;
    query.row_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        rows[i] = (struct esk_es01_row){assignments[i].topic, assignments[i].partition,
                                        assignments[i].position, 0};
    }
    enum esk_client_code code = eski_client_query(consumer->client, &query, rows, &reply, error);
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    if (reply.row_count != count) {
        return eski_client_protocol_error(error, "it lacks one high watermark for each partition");
    }
    for (uint32_t i = 0; i < count; i++) {
        assignments[i].high_watermark = esk_es01_query_row(&reply, i).high_watermark;
    }
    return ESK_CLIENT_OK;
}

static enum esk_client_code begin_round(struct esk_consumer *consumer, uint32_t wait_ms,
                                        struct esk_client_error *error) {
    struct eski_assignment *assignments = consumer->assignments;
    size_t left = consumer->assignment_count;
    consumer->next_assignment = 0;
    if (left == 0) {
        (void)poll(NULL, 0, (int)wait_ms); /* The group has more members than partitions. */
    }
    if (count_with_records(consumer) == left) {
        return ESK_CLIENT_OK;
    }
    for (; left > ESK_ES01_WATCHED_MAX; left -= ESK_ES01_WATCHED_MAX) {
        enum esk_client_code code = watch(consumer, assignments, ESK_ES01_WATCHED_MAX, 0, error);
        if (code != ESK_CLIENT_OK) {
            return code;
        }
        assignments += ESK_ES01_WATCHED_MAX;
        wait_ms = ESK_MIN(wait_ms, PARTIAL_WAIT_MS_MAX);
    }
    return watch(consumer, assignments, left, count_with_records(consumer) ? 0 : wait_ms, error);
}

/* Fetches from the next partitions of the current round until one returns records. */
static enum esk_client_code read_next(struct esk_consumer *consumer, const char **topic,
                                      struct esk_client_batch *batch,
                                      struct esk_client_error *error) {
    while (consumer->next_assignment < consumer->assignment_count) {
        struct eski_assignment *assignment = &consumer->assignments[consumer->next_assignment++];
        if (!has_records(assignment)) {
            continue;
        }
        const struct esk_client_read read = {
            .topic = consumer->topics[assignment->topic],
            .partition = assignment->partition,
            .offset = assignment->position,
            .max_records = consumer->max_records,
            .max_bytes = consumer->max_bytes,
        };
        enum esk_client_code code = esk_client_fetch(consumer->client, &read, batch, error);
        if (code != ESK_CLIENT_OK) {
            return code;
        }
        assignment->is_to_commit |= assignment->position != batch->next_offset;
        assignment->position = batch->next_offset;
        assignment->high_watermark = batch->high_watermark;
        if (batch->count) {
            *topic = read.topic;
            eski_client_keep_answer(consumer->client, &consumer->batch_bytes);
            break;
        }
    }
    return ESK_CLIENT_OK;
}

static uint32_t ms_until(uint64_t then_ns) {
    uint64_t now_ns = eski_clock_ns();
    return then_ns > now_ns ? (uint32_t)((then_ns - now_ns + ESK_NS_PER_MS - 1) / ESK_NS_PER_MS)
                            : 0;
}

enum esk_client_code esk_consumer_poll(struct esk_consumer *consumer, uint32_t wait_ms,
                                       const char **topic, struct esk_client_batch *batch,
                                       struct esk_client_error *error) {
    uint64_t until_ns = eski_clock_ns() + wait_ms * ESK_NS_PER_MS;
    *topic = NULL;
    *batch = (struct esk_client_batch){0};
    for (;;) {
        enum esk_client_code code = esk_consumer_keep_alive(consumer, error);
        bool is_new_round = consumer->next_assignment >= consumer->assignment_count;
        if (code == ESK_CLIENT_OK && is_new_round) {
            uint64_t next_ns = ESK_MIN(until_ns, consumer->heartbeat_ns);
            code = begin_round(consumer, ms_until(next_ns), error);
        }
        code = code ? code : read_next(consumer, topic, batch, error);
        if (code != ESK_CLIENT_OK) {
            /* Heartbeat next, because the group may have changed too. */
            consumer->heartbeat_ns = 0;
            return code;
        }
        if (batch->count || (is_new_round && eski_clock_ns() >= until_ns)) {
            return ESK_CLIENT_OK;
        }
    }
}

enum esk_client_code esk_consumer_commit(struct esk_consumer *consumer,
                                         struct esk_client_error *error) {
    /* Commit without a heartbeat first. Otherwise work that always outlasts the member timeout
     * would never be committed. */
    enum esk_client_code code = ESK_CLIENT_OK;
    for (size_t i = 0; i < consumer->assignment_count && code == ESK_CLIENT_OK; i++) {
        struct eski_assignment *assignment = &consumer->assignments[i];
        if (assignment->is_to_commit) {
            code = esk_client_commit(consumer->client, consumer->group,
                                     consumer->topics[assignment->topic], assignment->partition,
                                     assignment->position, error);
            assignment->is_to_commit = code != ESK_CLIENT_OK;
        }
    }
    return code;
}
