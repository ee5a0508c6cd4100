/* SPDX-License-Identifier: Apache-2.0 */
/* ShareFetch (KIP-932): applies the acknowledgements and then acquires records, with one flush. At
 * most MaxRecords are acquired, which satisfies both of Kafka's acquire modes. A batch is reduced
 * to its acquired records unless it is smaller as stored (broker/queues/delivery.c). */
#include "server/kafka/shares/exchange_private.h"

#include "broker/cluster/planned_restart.h"
#include "server/kafka/protocol/accounting.h"
#include "server/kafka/protocol/nodes.h"
#include "server/kafka/protocol/server.h"

typedef struct esk_kafka_share_fetch_response_partition_data response_partition;

struct share_fetch {
    struct eski_share_exchange exchange;
    /* Has one item per fetched partition, or no items if nothing is fetched. */
    struct esk_queue_take take;
    /* A take waits for the leaders of all its partitions, so it has the stalled ones only if the
     * session has no others. */
    bool skips_stalled;
    enum esk_err err;
    int32_t throttle_ms;
    uint64_t acl_version; /* The version of the ACLs that authorized the request. */
};

static bool is_fetched(const struct share_fetch *fetch, const struct eski_share_row *row) {
    return row->is_in_session && !(row->is_stalled && fetch->skips_stalled);
}

static void fill_records(struct share_fetch *fetch, const struct esk_queue_take_item *item,
                         response_partition *data) {
    if (fetch->err != ESK_OK || item->size == 0) {
        enum esk_err err = fetch->err != ESK_OK ? fetch->err : item->err;
        data->error_code =
            eski_share_exchange_fail(&fetch->exchange, err, fetch->take.request.error.text);
        return;
    }
    const struct esk_queue_range *ranges = (const void *)item->ranges.data;
    struct esk_kafka_share_fetch_response_acquired_records *acquired;
    data->records = esk_slice(fetch->take.records.data + item->position, item->size);
    data->acquired_records.count = (int32_t)(item->ranges.size / sizeof *ranges);
    data->acquired_records.items =
        ESK_KAFKA_NEW(fetch->exchange.call, acquired, data->acquired_records.count);
    for (int32_t i = 0; i < data->acquired_records.count; i++) {
        acquired[i].first_offset = (int64_t)ranges[i].first;
        acquired[i].last_offset = (int64_t)ranges[i].end - 1;
        acquired[i].delivery_count = ranges[i].deliveries;
    }
}

/* Returns a partition's response entry. `item` is nullptr if the partition was not fetched. */
static response_partition fill_partition(struct share_fetch *fetch,
                                         const struct eski_share_row *row,
                                         const struct esk_queue_take_item *item) {
    response_partition data = {.partition_index = row->topic_partition.partition,
                               .acknowledge_error_code = row->acknowledge_code,
                               .records = esk_slice("", 0)};
    if (item != nullptr && row->code != ESK_KAFKA_ERR_NONE) {
        data.error_code = row->code;
    } else if (item != nullptr) {
        fill_records(fetch, item, &data);
    }
    if (data.error_code == ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER ||
        data.acknowledge_error_code == ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER) {
        data.current_leader.leader_id = data.current_leader.leader_epoch = -1;
    }
    if (row->code == ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER) {
        esk_kafka_name_leader(fetch->exchange.call, row->group_id, ESK_ERR_NOT_LEADER,
                              &data.current_leader.leader_id, &data.current_leader.leader_epoch);
    }
    return data;
}

static void answer_share_fetch(struct share_fetch *fetch) {
    const struct eski_share_exchange *exchange = &fetch->exchange;
    struct esk_kafka_call *call = exchange->call;
    struct esk_kafka_share_fetch_response response = {
        .acquisition_lock_timeout_ms =
            (int32_t)eski_share_setting(exchange, ESK_GROUP_SHARE_RECORD_LOCK_DURATION_MS)};
    struct esk_kafka_share_fetch_response_share_fetchable_topic_response *topics, *topic = nullptr;
    response_partition *data = esk_kafka_alloc(call, exchange->count, sizeof *data);
    const struct esk_queue_take_item *next_item = fetch->take.items;
    response.responses.items = ESK_KAFKA_NEW(call, topics, exchange->count);
    for (const struct eski_share_row *row = exchange->rows; row < exchange->rows + exchange->count;
         row++) {
        const struct esk_queue_take_item *item = nullptr;
        if (fetch->take.count > 0 && is_fetched(fetch, row)) {
            item = next_item++;
        }
        *data = fill_partition(fetch, row, item);
        if (exchange->step.epoch != ESK_SHARE_OPENS && !row->has_acknowledgements &&
            data->records.size == 0 && data->error_code == ESK_KAFKA_ERR_NONE) {
            continue;
        }
        if (topic == nullptr ||
            memcmp(&topic->topic_id, &row->topic_partition.topic, sizeof topic->topic_id) != 0) {
            topic = &topics[response.responses.count++];
            topic->topic_id = row->topic_partition.topic;
            topic->partitions.items = data;
        }
        if (data->current_leader.leader_id > 0 && response.node_endpoints.count == 0) {
            ESK_KAFKA_FILL_NODES(call, response.node_endpoints, node_id);
        }
        esk_kafka_count_consumed(call, esk_slice(nullptr, 0), &topic->topic_id, data->records.size);
        topic->partitions.count++;
        data++;
    }
    if (exchange->code != ESK_KAFKA_ERR_NONE) {
        response = (struct esk_kafka_share_fetch_response){.error_code = exchange->code,
                                                           .error_message = exchange->message};
    }
    /* Moved out because responding frees `fetch`. */
    struct esk_buffer records = fetch->take.records;
    fetch->take.records = (struct esk_buffer){0};
    esk_kafka_hold_records(call, &fetch->take.memory);
    esk_queue_take_fini(&fetch->take);
    response.throttle_time_ms = fetch->throttle_ms;
    esk_kafka_answer(call, &response);
    esk_buffer_fini(&records);
}

/* Applies ACLs that changed while the request waited for records. */
static void authorize_again(struct share_fetch *fetch) {
    struct eski_share_exchange *exchange = &fetch->exchange;
    struct esk_kafka_call *call = exchange->call;
    const struct esk_group_request request =
        eski_kafka_group_request(call, exchange->step.group, nullptr);
    if (esk_broker_group_is_foreign(call->broker, &request)) {
        (void)eski_share_exchange_fail(exchange, ESK_ERR_FORBIDDEN, nullptr);
    }
    for (struct eski_share_row *row = exchange->rows; row < exchange->rows + exchange->count;
         row++) {
        if (row->code == ESK_KAFKA_ERR_NONE) {
            row->code =
                esk_kafka_fail(call, esk_kafka_authorize_topic(call, row->topic, nullptr), nullptr);
        }
    }
}

static uint64_t now_ns(const struct esk_kafka_call *call) {
    return esk_loop_now_ns(esk_broker_shard_loop(call->broker));
}

/* A client such as franz-go fetches again while the application has its last records, and sends
 * their acknowledgements only after that response. If those records fill the window, the fetch
 * waits for itself. It therefore waits for a full window only a quarter of the time since the last
 * delivery, which delays the acknowledgements little, and still lets a slow worker's fetches become
 * rare. */
static uint64_t full_deadline_ns(const struct esk_kafka_call *call) {
    const uint64_t delivery_ns = call->session->share_delivery_ns;
    return delivery_ns > 0 ? now_ns(call) + (now_ns(call) - delivery_ns) / 4 : 0;
}

static void on_taken(struct esk_group_request *request, enum esk_err err) {
    struct share_fetch *fetch = ESK_CONTAINER(request, struct share_fetch, take.request);
    const struct esk_fetch_yield yield = {.bytes = fetch->take.records.size,
                                          .is_caught_up =
                                              fetch->take.records.size < fetch->take.bytes_max / 2,
                                          .is_acquired = true};
    (void)esk_kafka_settle_fetch(fetch->exchange.call, yield, &fetch->throttle_ms);
    fetch->err = err;
    if (fetch->take.records.size > 0) {
        fetch->exchange.call->session->share_delivery_ns = now_ns(fetch->exchange.call);
    }
    eski_share_exchange_record_acks(&fetch->exchange, &request->error);
    if (fetch->acl_version != esk_caller_acl_version(fetch->exchange.call->caller)) {
        authorize_again(fetch);
    }
    answer_share_fetch(fetch);
}

static void expedite_share_fetch(struct esk_kafka_call *call) {
    struct share_fetch *fetch = call->state;
    esk_queue_take_expedite(&fetch->take);
}

static void answer_without_records(struct eski_share_exchange *exchange) {
    answer_share_fetch(ESK_CONTAINER(exchange, struct share_fetch, exchange));
}

/* Every node serves every partition, so a consumer has no other reason to leave a stopping node
 * before that node's address goes silent. Its acknowledgements are still applied. */
static void refuse_partitions_led_elsewhere(struct eski_share_exchange *exchange) {
    struct esk_kafka_call *call = exchange->call;
    for (struct eski_share_row *row = exchange->rows; row < exchange->rows + exchange->count;
         row++) {
        if (row->code != ESK_KAFKA_ERR_NONE || !row->is_in_session) {
            continue;
        }
        uint32_t leader = esk_broker_leader(call->broker, row->group_id);
        if (leader != 0 && leader != esk_broker_node(call->broker)) {
            row->code = eski_share_exchange_fail(exchange, ESK_ERR_NOT_LEADER, nullptr);
        }
    }
}

static void acknowledge_and_take(struct share_fetch *fetch) {
    struct eski_share_exchange *exchange = &fetch->exchange;
    struct esk_kafka_call *call = exchange->call;
    const struct esk_kafka_share_fetch_request *request = call->request;
    struct esk_queue_take *take = &fetch->take;
    if (exchange->code != ESK_KAFKA_ERR_NONE || exchange->step.epoch == ESK_SHARE_CLOSES ||
        exchange->step.topic_partitions.count == 0 || request->max_records <= 0 ||
        request->max_bytes <= 0 || !esk_kafka_reserve_fetch(call, &fetch->throttle_ms)) {
        eski_share_exchange_acknowledge(exchange);
        return;
    }
    if (esk_broker_is_leaving(call->options->broker)) {
        refuse_partitions_led_elsewhere(exchange);
    }
    *take = (struct esk_queue_take){
        .request = eski_kafka_group_request(call, request->group_id, on_taken),
        .holder = exchange->step.holder,
        .acks = exchange->queue_call.items,
        .ack_count = exchange->queue_call.item_count,
        .records_max = (uint32_t)request->max_records,
        .bytes_max = esk_client_quota_bound_consume(call->broker, call->caller, call->client_id,
                                                    (uint32_t)request->max_bytes),
        .wait_ms = request->max_wait_ms > 0 ? (uint32_t)request->max_wait_ms : 0,
        .full_deadline_ns = full_deadline_ns(call),
    };
    for (size_t i = 0; i < exchange->count; i++) {
        fetch->skips_stalled |= exchange->rows[i].is_in_session && !exchange->rows[i].is_stalled;
    }
    ESK_KAFKA_NEW(call, take->items, exchange->step.topic_partitions.count);
    for (const struct eski_share_row *row = exchange->rows; row < exchange->rows + exchange->count;
         row++) {
        if (is_fetched(fetch, row)) {
            take->items[take->count++] = (struct esk_queue_take_item){
                row->topic, row->topic_id, (uint32_t)row->topic_partition.partition,
                .err = row->code == ESK_KAFKA_ERR_NONE ? ESK_OK : ESK_ERR_NOT_FOUND};
        }
    }
    call->expedite = expedite_share_fetch;
    esk_queue_take_apply_settings(call->broker, take);
    esk_broker_queue_take(call->broker, take);
}

static struct esk_share_partitions forgotten_partitions(struct esk_kafka_call *call) {
    const struct esk_kafka_share_fetch_request *request = call->request;
    const struct esk_kafka_share_fetch_request_forgotten_topic *topics =
        request->forgotten_topics_data.items;
    struct esk_share_partitions topic_partitions = {0};
    size_t count = 0;
    for (int32_t t = 0; t < request->forgotten_topics_data.count; t++) {
        count += (size_t)topics[t].partitions.count;
    }
    ESK_KAFKA_NEW(call, topic_partitions.items, count);
    for (int32_t t = 0; t < request->forgotten_topics_data.count; t++) {
        for (int32_t p = 0; p < topics[t].partitions.count; p++) {
            topic_partitions.items[topic_partitions.count++] =
                (struct esk_share_partition){topics[t].topic_id, topics[t].partitions.items[p]};
        }
    }
    return topic_partitions;
}

void esk_kafka_share_fetch(struct esk_kafka_call *call) {
    const struct esk_kafka_share_fetch_request *request = call->request;
    struct share_fetch *fetch = call->state = esk_kafka_alloc(call, 1, sizeof *fetch);
    struct eski_share_exchange *exchange = &fetch->exchange;
    struct esk_share_partitions *added = &exchange->step.added;
    fetch->acl_version = esk_caller_acl_version(call->caller);
    exchange->call = call;
    exchange->step.group = request->group_id;
    exchange->step.epoch = request->share_session_epoch;
    exchange->step.forgotten = forgotten_partitions(call);
    exchange->member = request->member_id;
    exchange->renews = request->is_renew_ack;
    exchange->done = answer_without_records;
    ESKI_SHARE_READ_ROWS(exchange, request->topics);
    ESK_KAFKA_NEW(call, added->items, exchange->count);
    for (; added->count < exchange->count; added->count++) {
        added->items[added->count] = exchange->rows[added->count].topic_partition;
    }
    if (request->is_renew_ack && (request->max_records | request->max_bytes | request->min_bytes |
                                  request->max_wait_ms) != 0) {
        (void)eski_share_exchange_fail(exchange, ESK_ERR_INVALID,
                                       "a request that renews locks must not fetch records");
    }
    eski_share_exchange_open(exchange);
    acknowledge_and_take(fetch);
}
