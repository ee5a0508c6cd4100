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
    return assignment->state == ESKI_READ && assignment->position != assignment->high_watermark;
}

static bool is_read(const struct eski_assignment *assignment) {
    return assignment->state == ESKI_READ;
}

static bool is_to_commit(const struct eski_assignment *assignment) {
    return assignment->is_to_commit;
}

static size_t count_where(const struct esk_consumer *consumer,
                          bool (*matches)(const struct eski_assignment *assignment)) {
    size_t count = 0;
    for (size_t i = 0; i < consumer->assignment_count; i++) {
        count += matches(&consumer->assignments[i]);
    }
    return count;
}

/* As many assignments as fit into one query, with their positions. */
struct chunk {
    struct eski_assignment *assignments[ESK_ES01_WATCHED_MAX];
    struct esk_es01_row rows[ESK_ES01_WATCHED_MAX];
    uint32_t count;
    size_t next; /* The index at which the search for the next chunk begins. */
};

/* Returns false if no matching assignments are left. */
static bool next_chunk(struct esk_consumer *consumer,
                       bool (*matches)(const struct eski_assignment *assignment),
                       struct chunk *chunk) {
    chunk->count = 0;
    while (chunk->next < consumer->assignment_count && chunk->count < ESK_ES01_WATCHED_MAX) {
        struct eski_assignment *assignment = &consumer->assignments[chunk->next++];
        if (matches(assignment)) {
            chunk->assignments[chunk->count] = assignment;
            chunk->rows[chunk->count++] = (struct esk_es01_row){
                assignment->topic, assignment->partition, .offset = assignment->position,
                .topic_id = consumer->topic_ids[assignment->topic]};
        }
    }
    return chunk->count > 0;
}

static enum esk_client_code watch(struct esk_consumer *consumer, const struct chunk *chunk,
                                  uint32_t wait_ms, struct esk_client_error *error) {
    struct esk_es01_query query = eski_consumer_query(consumer, ESK_ES01_WATCH);
    struct esk_es01_query reply;
    query.duration_ms = wait_ms;
    query.row_count = chunk->count;
    enum esk_client_code code =
        eski_client_query(consumer->client, &query, chunk->rows, &reply, error);
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    if (reply.row_count != chunk->count) {
        return eski_client_protocol_error(error, "it lacks one high watermark for each partition");
    }
    for (uint32_t i = 0; i < chunk->count; i++) {
        chunk->assignments[i]->high_watermark = esk_es01_query_row(&reply, i).high_watermark;
    }
    return ESK_CLIENT_OK;
}

static enum esk_client_code begin_round(struct esk_consumer *consumer, uint32_t wait_ms,
                                        struct esk_client_error *error) {
    size_t left = count_where(consumer, is_read);
    enum esk_client_code code = ESK_CLIENT_OK;
    struct chunk chunk;
    consumer->next_assignment = chunk.next = 0;
    if (left == 0) {
        (void)poll(nullptr, 0, (int)wait_ms); /* The member has no partition to read. */
    }
    if (count_where(consumer, has_records) == left) {
        return ESK_CLIENT_OK;
    }
    wait_ms = left > ESK_ES01_WATCHED_MAX ? ESK_MIN(wait_ms, PARTIAL_WAIT_MS_MAX) : wait_ms;
    while (code == ESK_CLIENT_OK && next_chunk(consumer, is_read, &chunk)) {
        left -= chunk.count;
        bool waits = left == 0 && count_where(consumer, has_records) == 0;
        code = watch(consumer, &chunk, waits ? wait_ms : 0, error);
    }
    return code;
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
            /* A watch, which waits for no failing partition, finds out when to try again. */
            assignment->high_watermark = assignment->position;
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
    *topic = nullptr;
    *batch = (struct esk_client_batch){0};
    (void)eski_consumer_release(consumer, consumer->has_offered_commit);
    for (;;) {
        enum esk_client_code code = eski_consumer_renew(consumer, error);
        bool is_new_round = consumer->next_assignment >= consumer->assignment_count;
        if (code == ESK_CLIENT_OK && is_new_round && !eski_consumer_release(consumer, false)) {
            uint64_t next_ns = ESK_MIN(until_ns, consumer->heartbeat_ns);
            code = eski_consumer_excuse(consumer, begin_round(consumer, ms_until(next_ns), error));
            /* The wait may have outlasted the membership. */
            code = code ? code : eski_consumer_renew(consumer, error);
        }
        consumer->has_lost = false;
        consumer->has_offered_commit = eski_consumer_release(consumer, false);
        if (code == ESK_CLIENT_OK && !consumer->has_offered_commit) {
            code = eski_consumer_excuse(consumer, read_next(consumer, topic, batch, error));
        }
        if (code != ESK_CLIENT_OK) {
            /* Heartbeat next, because the group may have changed too. */
            consumer->heartbeat_ns = 0;
            consumer->has_offered_commit = false;
            return code;
        }
        if (batch->count || consumer->has_offered_commit ||
            (is_new_round && eski_clock_ns() >= until_ns)) {
            return ESK_CLIENT_OK;
        }
    }
}

enum esk_client_code esk_consumer_commit(struct esk_consumer *consumer,
                                         struct esk_client_error *error) {
    /* Commit without a heartbeat first. Otherwise work that always outlasts the member timeout
     * would never be committed. */
    struct chunk chunk;
    chunk.next = 0;
    while (next_chunk(consumer, is_to_commit, &chunk)) {
        struct esk_es01_query query = eski_consumer_query(consumer, ESK_ES01_MEMBER_COMMIT);
        struct esk_es01_query reply;
        query.row_count = chunk.count;
        enum esk_client_code code =
            eski_client_query(consumer->client, &query, chunk.rows, &reply, error);
        if (code != ESK_CLIENT_OK) {
            /* The next poll offers another chance, unless the broker has refused the member. */
            consumer->has_offered_commit &= code == ESK_CLIENT_REVOKED;
            consumer->heartbeat_ns = 0;
            return code;
        }
        for (uint32_t i = 0; i < chunk.count; i++) {
            chunk.assignments[i]->is_to_commit = false;
        }
    }
    (void)eski_consumer_release(consumer, false);
    return eski_consumer_check_loss(consumer, error);
}
