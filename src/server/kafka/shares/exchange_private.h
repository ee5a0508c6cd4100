/* SPDX-License-Identifier: Apache-2.0 */
/* The part common to ShareFetch and ShareAcknowledge (KIP-932): advancing the share session, then
 * applying the acknowledgements. All state is in the call's arena. */
#pragma once

#include "broker/groups/settings.h"
#include "broker/queues/take.h"
#include "server/kafka/groups/translation_private.h"
#include "server/kafka/protocol/arrays.h"
#include "server/kafka/protocol/share_sessions.h"
#include "server/kafka/shares/handlers.h"

#define ESKI_SHARE_NAME_BYTES_MAX 255 /* The longest member id or rack id. */

/* One partition that is named in the request or belongs to the session. */
struct eski_share_row {
    struct esk_share_partition topic_partition;
    bool is_in_session;
    bool is_stalled; /* See broker/metadata/stalled_leader.h. */
    int16_t code;    /* The Kafka error that prevents reading this partition, or NONE. */
    struct esk_slice topic;
    uint64_t topic_id;
    uint64_t group_id; /* The partition's Raft group. */
    bool has_acknowledgements;
    int16_t acknowledge_code;
    struct esk_queue_range *ranges;
    uint32_t range_count;
};

struct eski_share_exchange {
    struct esk_kafka_call *call;
    struct esk_share_step step; /* The handler sets every input except `holder`. */
    struct esk_slice member;
    bool renews;
    /* The request's partitions. Opening the exchange merges them with the session's
     * partitions and sorts them. */
    struct eski_share_row *rows;
    size_t count;
    void (*done)(struct eski_share_exchange *exchange); /* May be called synchronously. */
    /* Output: the top-level error of the response. */
    int16_t code;
    struct esk_slice message;
    struct esk_queue_call queue_call;
};

/* Adds an acknowledgement batch to a row. An invalid batch fails the row's acknowledgements. */
void eski_share_row_acknowledge(const struct eski_share_exchange *exchange,
                                struct eski_share_row *row, int64_t first, int64_t last,
                                const int8_t *types, int32_t type_count);
/* Advances the session and lists the acknowledgements in queue_call.items, or sets `code`. */
void eski_share_exchange_open(struct eski_share_exchange *exchange);
/* Applies those acknowledgements, records their results, and calls `done`. */
void eski_share_exchange_acknowledge(struct eski_share_exchange *exchange);
/* Copies the results in queue_call.items to the rows. `error` may have a message for them. */
void eski_share_exchange_record_acks(struct eski_share_exchange *exchange,
                                     const struct esk_error *error);
/* Returns the Kafka error to report for a partition. Also sets exchange->code if clients expect
 * this error at the top level. */
int16_t eski_share_exchange_fail(struct eski_share_exchange *exchange, enum esk_err err,
                                 const char *text);

/* Builds the rows from a ShareFetch or ShareAcknowledge request. This is a macro because the two
 * topic lists differ only in their C types. */
#define ESKI_SHARE_READ_ROWS(exchange, topics)                                                     \
    do {                                                                                           \
        ESK_KAFKA_NEW((exchange)->call, (exchange)->rows, ESK_KAFKA_PARTITION_COUNT(topics));      \
        for (int32_t t = 0; t < (topics).count; t++) {                                             \
            for (int32_t p = 0; p < (topics).items[t].partitions.count; p++) {                     \
                struct eski_share_row *row = &(exchange)->rows[(exchange)->count++];               \
                row->topic_partition.topic = (topics).items[t].topic_id;                           \
                row->topic_partition.partition =                                                   \
                    (topics).items[t].partitions.items[p].partition_index;                         \
                auto batches = (topics).items[t].partitions.items[p].acknowledgement_batches;      \
                for (int32_t b = 0; b < batches.count; b++) {                                      \
                    eski_share_row_acknowledge((exchange), row, batches.items[b].first_offset,     \
                                               batches.items[b].last_offset,                       \
                                               batches.items[b].acknowledge_types.items,           \
                                               batches.items[b].acknowledge_types.count);          \
                }                                                                                  \
            }                                                                                      \
        }                                                                                          \
    } while (0)

static inline int64_t eski_share_setting(const struct eski_share_exchange *exchange,
                                         enum esk_group_setting_id id) {
    return esk_group_setting(esk_broker_group_settings(exchange->call->broker),
                             eski_never_null(exchange->step.group), id);
}

/* Returns the ErrorMessage for a response, which is null for ESK_OK. */
static inline struct esk_slice eski_share_message(struct esk_kafka_call *call, enum esk_err err,
                                                  const struct esk_error *error) {
    return err == ESK_OK ? esk_slice(nullptr, 0) : esk_kafka_format(call, "%s", error->text);
}
