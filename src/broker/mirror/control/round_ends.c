/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the source's high watermarks with one ListOffsets for each broker. A promotion reads those
 * of its partitions twice. Other rounds read those of promoted partitions, where a new record shows
 * that a producer was forgotten. A refresh also reads those of following partitions, because their
 * last fetch may be older than the source's last write. */
#include "broker/mirror/control/round_private.h"

#include <inttypes.h>

#define LATEST_TIMESTAMP (-1)

typedef struct esk_kafka_list_offsets_request_list_offsets_topic asked_topic;
typedef struct esk_kafka_list_offsets_request_list_offsets_partition asked_partition;

struct query {
    struct eski_round_call call;
    struct esk_kafka_list_offsets_request request;
    int32_t *leaders; /* For each row, the broker whose response is awaited, or -1. */
    size_t awaited_count;
};

static void take_end(struct eski_round *round, size_t index, int64_t end_offset) {
    const struct esk_mirror_partition *row = &round->table.rows[index];
    if (round->ends[index] >= 0 && round->ends[index] != end_offset) {
        eski_round_fail_moved(round, row);
    }
    round->ends[index] = end_offset;
    if (row->phase == ESK_MIRROR_PROMOTED && row->is_known &&
        (uint64_t)end_offset != row->copied_offset) {
        round->diverged_count++;
        round->step.warn(&round->step, ESK_WARN_SOURCE_WRITTEN,
                         "%s/%u was promoted at offset %" PRIu64 ", but now ends at %" PRId64
                         " on the source; move the producer that still writes there",
                         row->topic, row->partition, row->copied_offset, end_offset);
    }
}

static void ends_listed(struct eski_round_call *call) {
    struct query *query = ESK_CONTAINER(call, struct query, call);
    struct eski_round *round = call->round;
    const struct esk_kafka_list_offsets_response *response = call->call.response;
    for (int32_t t = 0; t < response->topics.count; t++) {
        auto const topic = &response->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            auto const listed = &topic->partitions.items[p];
            const struct esk_mirror_partition *row =
                eski_mirror_table_find(&round->table, topic->name, listed->partition_index);
            if (row == nullptr || query->leaders[row - round->table.rows] != call->call.node) {
                continue;
            }
            query->leaders[row - round->table.rows] = -1;
            query->awaited_count--;
            if (listed->error_code == 0 && listed->offset >= 0) {
                take_end(round, (size_t)(row - round->table.rows), listed->offset);
            } else if (round->step.is_final || row->phase == ESK_MIRROR_PROMOTED) {
                eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                                "the end of %s/%u is unknown, because %s", row->topic,
                                row->partition, esk_source_refusal(listed->error_code).text);
            }
        }
    }
    if (query->awaited_count > 0) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                        "the source's broker %d omitted the ends of partitions; check the source's "
                        "brokers if this lasts",
                        call->call.node);
    }
}

static void ask_broker(struct eski_round *round, int32_t *leaders, int32_t node) {
    struct query *query = eski_round_allocate(round, 1, sizeof(*query));
    for (size_t i = 0; i < round->table.count; i++) {
        query->awaited_count += leaders[i] == node;
    }
    asked_topic *topics = eski_round_allocate(round, query->awaited_count, sizeof(*topics));
    asked_partition *next = eski_round_allocate(round, query->awaited_count, sizeof(*next));
    int32_t count = 0;
    for (size_t i = 0; i < round->table.count; i++) {
        const struct esk_mirror_partition *row = &round->table.rows[i];
        if (leaders[i] != node) {
            continue;
        }
        if (count == 0 || (const char *)topics[count - 1].name.data != row->topic) {
            topics[count++] =
                (asked_topic){.name = esk_slice_text(row->topic), .partitions.items = next};
        }
        topics[count - 1].partitions.count++;
        *next++ = (asked_partition){.partition_index = (int32_t)row->partition,
                                    .current_leader_epoch = -1,
                                    .timestamp = LATEST_TIMESTAMP};
    }
    query->leaders = leaders;
    query->request =
        (struct esk_kafka_list_offsets_request){.replica_id = -1, .topics = {topics, count}};
    query->call = (struct eski_round_call){
        .call = {.api = ESK_SOURCE_LIST_OFFSETS, .node = node, .request = &query->request},
        .respond = ends_listed};
    eski_round_send(round, &query->call);
}

/* The ends of a promoted topic say nothing about a topic that took its name, or about new
 * partitions. */
static void check_promoted(struct eski_round *round, const struct esk_mirror_partition *first) {
    const eski_source_topic *named =
        esk_map_get(&round->source_topics, esk_slice_text(first->topic));
    if (named == nullptr || named->error_code != 0) {
        return;
    }
    bool is_new = eski_round_original(round, first->topic_id) == nullptr;
    if (is_new || (uint32_t)named->partitions.count > first->partition_count) {
        round->diverged_count +=
            (uint32_t)named->partitions.count - (is_new ? 0 : first->partition_count);
        round->step.warn(&round->step, ESK_WARN_SOURCE_WRITTEN,
                         "topic '%s' was promoted, but has since %s on the source; move the client "
                         "that still uses it there",
                         first->topic, is_new ? "been created again" : "got further partitions");
    }
}

/* Sets the leaders of the topic whose first row is `first`. */
static void find_leaders(struct eski_round *round, const struct esk_mirror_partition *first,
                         int32_t *leaders) {
    const eski_source_topic *original = eski_round_original(round, first->topic_id);
    for (int32_t p = 0; original != nullptr && p < original->partitions.count; p++) {
        auto const partition = &original->partitions.items[p];
        if ((uint32_t)partition->partition_index < first->partition_count) {
            leaders[partition->partition_index] = partition->leader_id;
        }
    }
    for (uint32_t p = 0; p < first->partition_count && round->step.is_final; p++) {
        if (original == nullptr) {
            eski_round_fail(round, ESK_ERR_CONFLICT,
                            "the source has deleted, re-created or hidden topic '%s'; delete its "
                            "copy, or keep the copy with a fail-over",
                            first->topic);
        } else if (leaders[p] < 0) {
            eski_round_fail(
                round, ESK_ERR_UNAVAILABLE,
                "%s/%u has no leader on the source; check the source's brokers if this lasts",
                first->topic, p);
        }
    }
}

void eski_round_read_ends(struct eski_round *round) {
    const struct eski_mirror_table *table = &round->table;
    enum esk_mirror_phase phase = round->step.is_final ? ESK_MIRROR_FOLLOWING : ESK_MIRROR_PROMOTED;
    int32_t *leaders = eski_round_allocate(round, table->count, sizeof(*leaders));
    memset(leaders, -1, table->count * sizeof(*leaders));
    if (round->ends == nullptr) {
        round->ends = eski_round_allocate(round, table->count, sizeof(*round->ends));
        memset(round->ends, -1, table->count * sizeof(*round->ends));
        round->ends_ns = esk_loop_now_ns(round->step.shard->loop);
    }
    for (size_t i = 0; i < table->count; i += table->rows[i].partition_count) {
        if (table->rows[i].phase == phase ||
            (round->is_refresh && table->rows[i].phase == ESK_MIRROR_FOLLOWING)) {
            find_leaders(round, &table->rows[i], &leaders[i]);
        }
        if (table->rows[i].phase == ESK_MIRROR_PROMOTED && !round->step.is_final) {
            check_promoted(round, &table->rows[i]);
        }
    }
    struct esk_u64_map asked = {0};
    for (size_t i = 0; i < table->count; i++) {
        if (leaders[i] >= 0 && esk_u64_map_put(&asked, (uint64_t)leaders[i], round) == nullptr) {
            ask_broker(round, leaders, leaders[i]);
        }
    }
    esk_u64_map_fini(&asked);
}
