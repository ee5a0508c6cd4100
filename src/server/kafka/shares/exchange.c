/* SPDX-License-Identifier: Apache-2.0 */
/* Advances a share session and applies acknowledgements (KIP-932). One partition's acknowledgements
 * are applied atomically. Closing a session releases the member's remaining records in the same log
 * entry. */
#include "server/kafka/shares/exchange_private.h"

#include "base/hash.h"
#include "broker/metadata/stalled_leader.h"
#include "broker/topics/topics.h"
#include "model/names.h"

#include <stdlib.h>

/* The acknowledgement type for an offset at which the client found no record. */
#define TYPE_GAP 0

static void add_range(struct esk_kafka_call *call, struct eski_share_row *row,
                      struct esk_queue_range range) {
    uint32_t count = row->range_count;
    if (count > 0 && row->ranges[count - 1].end == range.first &&
        row->ranges[count - 1].outcome == range.outcome) {
        row->ranges[count - 1].end = range.end;
        return;
    }
    /* Grow the array whenever the count reaches a power of two. */
    if ((count & (count - 1)) == 0) {
        struct esk_queue_range *more = esk_kafka_alloc(call, 2 * (size_t)count + 1, sizeof range);
        row->ranges = count > 0 ? memcpy(more, row->ranges, count * sizeof range) : more;
    }
    row->ranges[row->range_count++] = range;
}

void eski_share_row_acknowledge(const struct eski_share_exchange *exchange,
                                struct eski_share_row *row, int64_t first, int64_t last,
                                const int8_t *types, int32_t type_count) {
    bool is_valid =
        first >= 0 && first <= last && last < INT64_MAX &&
        (type_count == 1 || type_count == last - first + 1) &&
        (row->range_count == 0 || row->ranges[row->range_count - 1].end <= (uint64_t)first);
    for (int32_t i = 0; i < type_count && is_valid; i++) {
        is_valid = types[i] >= 0 &&
                   types[i] <= (exchange->renews ? ESK_ACK_TYPE_RENEW : ESK_ACK_TYPE_REJECT);
        add_range(exchange->call, row,
                  (struct esk_queue_range){
                      (uint64_t)(first + i), (uint64_t)(type_count == 1 ? last : first + i) + 1,
                      .outcome = (uint8_t)(types[i] == TYPE_GAP ? ESK_ACK_TYPE_ACCEPT : types[i])});
    }
    row->has_acknowledgements = true;
    if (!is_valid) {
        row->acknowledge_code = esk_kafka_fail(exchange->call, ESK_ERR_INVALID, nullptr);
    } else if (memchr(types, ESK_ACK_TYPE_RENEW, (size_t)type_count) != nullptr &&
               eski_share_setting(exchange, ESK_GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE) == 0) {
        row->acknowledge_code = esk_kafka_fail(
            exchange->call, ESK_ERR_NOT_HELD,
            "the group has share.renew.acknowledge.enable=false, so a lock cannot be renewed");
    }
}

int16_t eski_share_exchange_fail(struct eski_share_exchange *exchange, enum esk_err err,
                                 const char *text) {
    int16_t code = esk_kafka_fail(exchange->call, err, text);
    switch (err) {
    case ESK_OK:
    case ESK_ERR_NOT_HELD:
    case ESK_ERR_NOT_FOUND:
    case ESK_ERR_NO_SPACE:
        return code;
    case ESK_ERR_FORBIDDEN:
    case ESK_ERR_GROUP_KIND:
    case ESK_ERR_GROUP_NAME:
    case ESK_ERR_INVALID:
        exchange->message =
            esk_kafka_format(exchange->call, "%s", text != nullptr ? text : esk_err_name(err));
        return exchange->code = eski_kafka_group_code(exchange->call, err, nullptr);
    case ESK_ERR_CORRUPT:
    case ESK_ERR_IO:
        return ESK_KAFKA_ERR_KAFKA_STORAGE_ERROR;
    default: /* Clients treat most other errors as fatal. */
        return ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER;
    }
}

/* --- The rows of an exchange, one for each partition --- */

static int compare_rows(const void *a, const void *b) {
    const struct esk_share_partition *left = &((const struct eski_share_row *)a)->topic_partition;
    const struct esk_share_partition *right = &((const struct eski_share_row *)b)->topic_partition;
    int order = memcmp(&left->topic, &right->topic, sizeof left->topic);
    return order != 0 ? order
                      : (left->partition > right->partition) - (left->partition < right->partition);
}

static void merge_row(struct eski_share_row *into, struct eski_share_row row) {
    row.is_in_session = into->is_in_session |= row.is_in_session;
    if (row.has_acknowledgements && into->has_acknowledgements) {
        into->acknowledge_code = ESK_KAFKA_ERR_INVALID_REQUEST;
    } else if (row.has_acknowledgements) {
        *into = row;
    }
}

static void add_session_rows(struct eski_share_exchange *exchange) {
    const struct esk_share_partitions *topic_partitions = &exchange->step.topic_partitions;
    size_t count = exchange->count + topic_partitions->count;
    struct eski_share_row *rows = esk_kafka_alloc(exchange->call, count, sizeof *rows);
    memcpy(rows + topic_partitions->count, exchange->rows, exchange->count * sizeof *rows);
    for (size_t i = 0; i < topic_partitions->count; i++) {
        rows[i] = (struct eski_share_row){topic_partitions->items[i], .is_in_session = true};
    }
    qsort(rows, count, sizeof *rows, compare_rows);
    exchange->rows = rows;
    exchange->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && compare_rows(&rows[exchange->count - 1], &rows[i]) == 0) {
            merge_row(&rows[exchange->count - 1], rows[i]);
        } else {
            rows[exchange->count++] = rows[i];
        }
    }
}

static void open_row(struct esk_kafka_call *call, struct eski_share_row *row) {
    struct esk_topic_view topic;
    struct esk_error error;
    if (!esk_broker_topic_find_uuid(call->broker, row->topic_partition.topic.bytes, &topic)) {
        row->code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID;
    } else if (esk_kafka_authorize_topic(call, topic.name, &error) != ESK_OK) {
        row->code = esk_kafka_fail(call, error.code, error.text);
    } else if ((uint32_t)row->topic_partition.partition >= topic.partition_count) {
        row->code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION;
    } else {
        row->topic = esk_arena_copy(&call->arena, topic.name);
        row->topic_id = esk_partition_group(&topic.groups, 0);
        row->group_id =
            esk_partition_group(&topic.groups, (uint32_t)row->topic_partition.partition);
        row->is_stalled = esk_broker_stalled_leader(call->broker, row->group_id) != 0;
    }
    if (row->has_acknowledgements && row->acknowledge_code == ESK_KAFKA_ERR_NONE) {
        row->acknowledge_code = row->code;
    }
}

/* --- Applying the acknowledgements --- */

static bool awaits_ack(const struct eski_share_row *row) {
    return row->has_acknowledgements && row->acknowledge_code == ESK_KAFKA_ERR_NONE;
}

void eski_share_exchange_record_acks(struct eski_share_exchange *exchange,
                                     const struct esk_error *error) {
    const struct esk_queue_item *item = exchange->queue_call.items;
    for (struct eski_share_row *row = exchange->rows; row < exchange->rows + exchange->count;
         row++) {
        if (awaits_ack(row)) {
            row->acknowledge_code = eski_share_exchange_fail(
                exchange, item->err, item->err == error->code ? error->text : nullptr);
            item++;
        }
    }
}

static void on_acknowledged(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_share_exchange *exchange =
        ESK_CONTAINER(rpc, struct eski_share_exchange, queue_call.rpc);
    for (size_t i = 0; err != ESK_OK && i < exchange->queue_call.item_count; i++) {
        exchange->queue_call.items[i].err = err;
    }
    eski_share_exchange_record_acks(exchange, &rpc->error);
    exchange->done(exchange);
}

static void list_acks(struct eski_share_exchange *exchange) {
    struct esk_kafka_call *call = exchange->call;
    struct esk_queue_call *queue_call = &exchange->queue_call;
    const struct eski_share_row *end = exchange->rows + exchange->count;
    bool closes = exchange->step.epoch == ESK_SHARE_CLOSES;
    queue_call->rpc = (struct esk_rpc){.arena = &call->arena, .done = on_acknowledged};
    queue_call->action = ESK_QUEUE_ACK_EACH;
    queue_call->holder = exchange->step.holder;
    queue_call->rest = closes ? ESK_ACK_TYPE_RELEASE : ESK_ACK_TYPE_NONE;
    ESK_KAFKA_NEW(call, queue_call->items, exchange->count * (1 + (size_t)closes));
    for (const struct eski_share_row *row = exchange->rows; row < end; row++) {
        if (awaits_ack(row)) {
            queue_call->items[queue_call->item_count++] =
                (struct esk_queue_item){row->topic_id, (uint32_t)row->topic_partition.partition,
                                        .ranges = row->ranges, .range_count = row->range_count};
        }
    }
    for (const struct eski_share_row *row = exchange->rows; row < end && closes; row++) {
        queue_call->items[queue_call->item_count++] = (struct esk_queue_item){
            row->topic_id, .partition = (uint32_t)row->topic_partition.partition};
    }
}

void eski_share_exchange_acknowledge(struct eski_share_exchange *exchange) {
    if (exchange->queue_call.item_count > 0) {
        esk_broker_queue_call(exchange->call->broker, &exchange->queue_call);
    } else {
        exchange->done(exchange);
    }
}

static enum esk_err check_exchange(const struct eski_share_exchange *exchange,
                                   struct esk_error *error) {
    if (esk_id_check(eski_never_null(exchange->step.group), "group", error) != ESK_OK) {
        return ESK_ERR_INVALID;
    }
    if (esk_broker_group_is_foreign(exchange->call->broker, &exchange->queue_call.request)) {
        return esk_fail(
            error, ESK_ERR_FORBIDDEN,
            "the group belongs to another key or user, or the ACLs do not allow its use");
    }
    if (exchange->member.size == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the member has no id; set MemberId in the request");
    }
    for (size_t i = 0; i < exchange->count && exchange->step.epoch == ESK_SHARE_OPENS; i++) {
        if (exchange->rows[i].has_acknowledgements) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "a request that opens a session must not acknowledge records");
        }
    }
    return ESK_OK;
}

void eski_share_exchange_open(struct eski_share_exchange *exchange) {
    struct esk_error error;
    exchange->queue_call.request =
        eski_kafka_group_request(exchange->call, exchange->step.group, nullptr);
    enum esk_err err = check_exchange(exchange, &error);
    if (err != ESK_OK) {
        (void)eski_share_exchange_fail(exchange, err, error.text);
    } else if (exchange->code == ESK_KAFKA_ERR_NONE) {
        exchange->step.holder =
            esk_hash64(exchange->member.data, exchange->member.size) | ESK_HOLDER_IS_SESSION;
        exchange->code = esk_share_session_step(exchange->call, &exchange->step);
    }
    if (exchange->code != ESK_KAFKA_ERR_NONE) {
        return;
    }
    add_session_rows(exchange);
    for (size_t i = 0; i < exchange->count; i++) {
        open_row(exchange->call, &exchange->rows[i]);
    }
    list_acks(exchange);
}
