/* SPDX-License-Identifier: Apache-2.0 */
/* WriteTxnMarkers, as an operator's tool sends it to abort a hanging transaction in one partition
 * (KIP-664). Aborting only one partition would break atomicity, so the coordinator aborts the whole
 * transaction instead. A marker is written directly only if no coordinator has the transaction
 * open. Commit markers get INVALID_REQUEST. Partitions are processed one at a time. */
#include "server/kafka/transactions/handlers.h"

#include "broker/topics/topics.h"
#include "server/kafka/protocol/entries.h"
#include "server/kafka/transactions/coordinator_call.h"

typedef struct esk_kafka_write_txn_markers_request_writable_txn_marker asked_marker;
typedef struct esk_kafka_write_txn_markers_response_writable_txn_marker_result marker_result;
typedef struct esk_kafka_write_txn_markers_response_writable_txn_marker_topic_result topic_result;
typedef struct esk_kafka_write_txn_markers_response_writable_txn_marker_partition_result
    partition_result;

struct topic_partition {
    struct topic_partition *next;
    const asked_marker *marker;
    struct esk_slice topic;
    uint64_t group_id;
    int16_t *code;
};

struct aborting {
    struct esk_kafka_call *call;
    struct esk_transaction_listing listing;
    struct esk_marker_request marking;
    struct esk_kafka_write_txn_markers_response response;
    /* The remaining partitions; the first is in progress. */
    struct topic_partition *topic_partitions;
    /* The transactional id of that partition's producer; nullptr if there is none. */
    struct esk_transaction_view *view;
    struct esk_kafka_entries entries;
    int32_t partition_count;
};

static void end_topic_partition(struct aborting *aborting, int16_t code) {
    *aborting->topic_partitions->code =
        esk_kafka_verification_code(code, false, ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER);
    esk_kafka_audit(aborting->call,
                    aborting->view != nullptr ? aborting->view->id
                                              : aborting->topic_partitions->topic,
                    code == 0 ? ESK_OK : ESK_ERR_CONFLICT);
    aborting->topic_partitions = aborting->topic_partitions->next;
    bool is_unavailable = code == ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE;
    esk_kafka_entries_resume(&aborting->entries, is_unavailable ? ESK_ERR_UNAVAILABLE : ESK_OK);
}

static void on_cancelled(struct esk_kafka_call *call, const struct esk_transaction_request *result,
                         int16_t code) {
    struct aborting *aborting = call->state;
    if (code == ESK_KAFKA_ERR_NONE) {
        aborting->view->state.phase = ESK_TRANSACTION_ABORTED;
        aborting->view->state.serial = result->serial;
    }
    end_topic_partition(aborting, code);
}

static void on_topic_partition_marked(struct esk_rpc *rpc, enum esk_err err) {
    struct aborting *aborting = ESK_CONTAINER(rpc, struct aborting, marking.rpc);
    end_topic_partition(aborting, esk_kafka_transaction_code(aborting->call, err, rpc->error.text));
}

static struct esk_transaction_view *find_producer(const struct esk_transaction_listing *listing,
                                                  int64_t producer_id) {
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_transaction *state = &listing->views[i].state;
        if (state->producer.id == producer_id || state->marked.id == producer_id) {
            return &listing->views[i];
        }
    }
    return nullptr;
}

static bool begin_abort(struct esk_kafka_entries *entries) {
    struct aborting *aborting = ESK_CONTAINER(entries, struct aborting, entries);
    const asked_marker *marker = aborting->topic_partitions->marker;
    const struct esk_transaction_view *view = aborting->view =
        find_producer(&aborting->listing, marker->producer_id);
    if (view != nullptr && esk_transaction_is_open(view->state.phase)) {
        const struct esk_transaction_command command = {
            .action = ESK_TRANSACTION_CANCEL,
            .producer = {marker->producer_id, marker->producer_epoch}};
        esk_kafka_transact(aborting->call, view->id, command, on_cancelled);
        return true;
    }
    aborting->marking = (struct esk_marker_request){
        .rpc = {.group_id = aborting->topic_partitions->group_id,
                .done = on_topic_partition_marked},
        .marker = {(uint64_t)marker->producer_id, view != nullptr ? view->state.serial : UINT64_MAX,
                   marker->producer_epoch, false},
        .is_for_orphan = true,
    };
    esk_broker_write_marker(aborting->call->broker, &aborting->marking);
    return true;
}

static void on_ids_listed(struct esk_transaction_listing *listing, enum esk_err err) {
    struct aborting *aborting = ESK_CONTAINER(listing, struct aborting, listing);
    esk_kafka_entries_run_after(&aborting->entries, err);
}

static void answer_aborts(struct esk_kafka_entries *entries) {
    struct aborting *aborting = ESK_CONTAINER(entries, struct aborting, entries);
    esk_kafka_answer(aborting->call, &aborting->response);
}

static void add_topic_partition(struct aborting *aborting, const asked_marker *marker,
                                struct esk_slice name, partition_result *result) {
    struct esk_kafka_call *call = aborting->call;
    uint32_t partition = (uint32_t)result->partition_index;
    struct esk_topic_view topic;
    if (esk_need_check_cluster(call->need, call->caller, nullptr) != ESK_OK ||
        esk_need_check_login(call->need, call->broker, call->caller, nullptr) != ESK_OK) {
        (void)esk_kafka_fail(call, ESK_ERR_FORBIDDEN, nullptr);
        result->error_code = ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
    } else if (!esk_broker_topic_find(call->broker, name, &topic) ||
               partition >= topic.partition_count) {
        result->error_code = esk_kafka_fail(call, ESK_ERR_NOT_FOUND, nullptr);
    } else if (marker->transaction_result || marker->producer_id < 0) {
        result->error_code = esk_kafka_transaction_code(call, ESK_ERR_INVALID, nullptr);
    } else {
        struct topic_partition *topic_partition =
            esk_kafka_alloc(call, 1, sizeof(*topic_partition));
        *topic_partition = (struct topic_partition){aborting->topic_partitions, marker, name,
                                                    esk_partition_group(&topic.groups, partition),
                                                    &result->error_code};
        aborting->topic_partitions = topic_partition;
        aborting->partition_count++;
        result->error_code = ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER; /* Stays if it is skipped. */
    }
}

static marker_result add_marker(struct aborting *aborting, const asked_marker *marker) {
    topic_result *topics;
    ESK_KAFKA_NEW(aborting->call, topics, marker->topics.count);
    for (int32_t t = 0; t < marker->topics.count; t++) {
        int32_t count = marker->topics.items[t].partition_indexes.count;
        partition_result *partitions;
        ESK_KAFKA_NEW(aborting->call, partitions, count);
        topics[t] = (topic_result){marker->topics.items[t].name, {partitions, count}, nullptr};
        for (int32_t p = 0; p < count; p++) {
            partitions[p].partition_index = marker->topics.items[t].partition_indexes.items[p];
            add_topic_partition(aborting, marker, topics[t].name, &partitions[p]);
        }
    }
    return (marker_result){marker->producer_id, {topics, marker->topics.count}, nullptr};
}

void esk_kafka_write_txn_markers(struct esk_kafka_call *call) {
    const struct esk_kafka_write_txn_markers_request *request = call->request;
    struct aborting *aborting = call->state = esk_kafka_alloc(call, 1, sizeof(*aborting));
    marker_result *results;
    aborting->call = call;
    aborting->response.markers.items = ESK_KAFKA_NEW(call, results, request->markers.count);
    aborting->response.markers.count = request->markers.count;
    for (int32_t i = 0; i < request->markers.count; i++) {
        results[i] = add_marker(aborting, &request->markers.items[i]);
    }
    if (aborting->topic_partitions == nullptr) {
        esk_kafka_answer(call, &aborting->response);
        return;
    }
    static const struct esk_kafka_entries_ops steps = {begin_abort, .finish = answer_aborts,
                                                       .has_costly_entries = true};
    esk_kafka_entries_init(&aborting->entries, call, &steps, aborting->partition_count);
    aborting->listing.arena = &call->arena;
    aborting->listing.done = on_ids_listed;
    esk_broker_transaction_list(call->broker, &aborting->listing);
}
