/* SPDX-License-Identifier: Apache-2.0 */
/* Partition queries: describe and layout tell of a topic's partitions, and watch waits for new
 * records. */
#include "server/es01/query_private.h"

#include <stdlib.h>

static void described(struct esk_topic_description *description, enum esk_err err) {
    struct eski_es01_query *query = ESK_CONTAINER(description, struct eski_es01_query, description);
    if (err == ESK_OK) {
        struct esk_es01_query head = {
            .partitioner = (uint8_t)description->config.partitioner,
            .row_count = description->partition_count,
        };
        eski_es01_reply(query, &head);
        for (uint32_t i = 0; i < head.row_count; i++) {
            const struct esk_partition_view *view = &description->partitions[i];
            eski_es01_reply_row(query,
                                (struct esk_es01_row){.offset = view->start_offset,
                                                      .high_watermark = view->high_watermark});
        }
        free(description->partitions);
    }
    eski_es01_query_end(query, err, &description->error);
}

void eski_es01_describe(struct eski_es01_query *query) {
    query->description.name = query->parsed.topics[0];
    query->description.done = described;
    esk_broker_topic_describe(query->request->shard->broker, &query->description);
}

void eski_es01_layout(struct eski_es01_query *query) {
    struct esk_topic_view topic;
    if (eski_es01_query_topic(query, &topic)) {
        eski_es01_reply(query,
                        &(struct esk_es01_query){.partitioner = (uint8_t)topic.config.partitioner,
                                                 .partition_count = topic.partition_count});
        eski_es01_query_end(query, ESK_OK, nullptr);
    }
}

static void reply_ends(const struct eski_es01_wait *wait) {
    struct eski_es01_query *query = wait->context;
    eski_es01_reply(query, &(struct esk_es01_query){.row_count = wait->partition_count});
    for (uint32_t i = 0; i < wait->partition_count; i++) {
        eski_es01_reply_row(
            query, (struct esk_es01_row){.high_watermark = wait->partitions[i].end_offset});
    }
}

/* The request stays in flight until its last read has ended, which bounds such reads. */
static void on_late(struct eski_es01_wait *wait) {
    struct eski_es01_request *request = wait->request;
    reply_ends(wait);
    eski_es01_answer(request->client, request->id, request->opcode,
                     esk_buffer_slice(&request->text), false, request->started_ns);
}

static void watched(struct eski_es01_wait *wait, enum esk_err err) {
    struct eski_es01_query *query = wait->context;
    if (wait->is_answered) {
        eski_es01_request_destroy(query->request);
        free(query);
        return;
    }
    reply_ends(wait);
    eski_es01_query_end(query, err, &query->request->error);
}

void eski_es01_watch(struct eski_es01_query *query) {
    const struct esk_es01_query *parsed = &query->parsed;
    struct eski_es01_request *request = query->request;
    if (!eski_es01_request_charge(request, parsed->row_count * ESKI_ES01_WAIT_PARTITION_BYTES)) {
        eski_es01_query_end(query, eski_es01_out_of_memory(&request->error), &request->error);
        return;
    }
    struct eski_es01_wait *wait = eski_es01_wait_create(request, parsed->row_count);
    wait->context = query;
    wait->late = on_late;
    for (uint32_t i = 0; i < parsed->row_count; i++) {
        struct esk_es01_row row = esk_es01_query_row(parsed, i);
        eski_es01_wait_set_partition(wait, i, parsed->topics[row.topic], row.partition, row.offset);
    }
    eski_es01_wait_start(wait, parsed->duration_ms, watched);
}
