/* SPDX-License-Identifier: Apache-2.0 */
/* AlterPartitionReassignments and ListPartitionReassignments (KIP-455), implemented as the
 * cluster's replica moves. The response is sent once all are
 * accepted or refused, and the cancelled ones are undone. A move is listed until its new replicas
 * have caught up. */
#include "server/kafka/topics/topics_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/placement/admin.h"
#include "broker/rpc/rpc.h"
#include "model/limits.h"
#include "server/kafka/protocol/topic_lookup.h"

#define UNDO_WAIT_MS 5000 /* The longest wait for cancelled moves to be undone. */
#define UNDO_POLL_MS 10

typedef struct esk_kafka_alter_partition_reassignments_request_reassignable_topic moved_topic;
typedef struct esk_kafka_alter_partition_reassignments_request_reassignable_partition
    moved_partition;
typedef struct esk_kafka_alter_partition_reassignments_response_reassignable_topic_response
    topic_move;
typedef struct esk_kafka_alter_partition_reassignments_response_reassignable_partition_response
    partition_move;

struct reassigning {
    struct esk_kafka_call *call;
    struct esk_kafka_alter_partition_reassignments_response response;
    topic_move *topics;
    partition_move *results;          /* One for each entry. */
    struct esk_kafka_entries entries; /* The partitions of all topics. */
    int32_t topic, partition;         /* The next entry's position in the request. */
    struct esk_catalogue_barrier barrier;
    bool *has_logged_rounding;   /* A rounded replication factor is logged once for each topic. */
    struct esk_buffer cancelled; /* The ids of the Raft groups whose moves are being undone. */
    uint64_t undo_deadline_ns;
    struct esk_timer undo_timer;
    struct esk_rpc_round propagation;
};

struct running_move {
    struct esk_move move;
    struct reassigning *own;
    int32_t index, topic;
    uint64_t group_id;
};

static void move_decided(struct esk_move *move, enum esk_err err);

static struct eski_outcome refuse_cancelling(struct esk_kafka_call *call) {
    return eski_outcome_refused(call, ESK_KAFKA_ERR_NO_REASSIGNMENT_IN_PROGRESS,
                                "no reassignment is in progress");
}

/* Validates one reassignment and fills in running->move. Sets move.done only if a move must be
 * submitted. */
static struct eski_outcome prepare_move(struct running_move *running, struct esk_slice topic,
                                        const moved_partition *asked) {
    const struct reassigning *own = running->own;
    struct esk_kafka_call *call = own->call;
    struct esk_topic_view view;
    struct eski_outcome outcome = eski_require_partition(call, topic, asked->partition_index);
    running->move =
        (struct esk_move){.topic = topic,
                          .partition = (uint32_t)asked->partition_index,
                          .only_cancels = asked->replicas.count < 0,
                          .may_change_factor = own->response.allow_replication_factor_change};
    if (outcome.code != 0 || !esk_kafka_find_topic(call, topic, &view)) {
        return outcome;
    }
    running->group_id = esk_partition_group(&view.groups, running->move.partition);
    const struct esk_replica_set replica_set =
        esk_broker_replica_set(call->broker, running->group_id);
    if (asked->replicas.count >= 0) {
        outcome = eski_require_replicas(call, asked->replicas.items, asked->replicas.count,
                                        &running->move.nodes);
    } else if (replica_set.adding.count + replica_set.leaving.count == 0) {
        outcome = refuse_cancelling(call);
    }
    if (outcome.code == 0 && !esk_broker_is_standalone(call->broker)) {
        running->move.done = move_decided;
    }
    return outcome;
}

static void record_move(struct reassigning *own, int32_t index, struct eski_outcome outcome) {
    own->results[index].error_code = outcome.code;
    own->results[index].error_message = outcome.message;
}

static bool call_serving_node(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    return esk_rpc_round_each_node(round, index, rpc) &&
           esk_broker_status(round->home, rpc->node).can_lead;
}

static void ignore_result(struct esk_rpc_round *, size_t, struct esk_rpc *, enum esk_err) {
}

static void answer_undone(struct esk_rpc_round *round) {
    struct reassigning *own = ESK_CONTAINER(round, struct reassigning, propagation);
    esk_kafka_answer(own->call, &own->response);
}

/* A cancellation is itself a short move, which the client's next listing must not show. A node
 * serves the empty RPC only when its catalogue is as new as this one. */
static void await_undoing(struct esk_timer *timer) {
    struct reassigning *own = ESK_CONTAINER(timer, struct reassigning, undo_timer);
    struct esk_broker_shard *shard = own->call->broker;
    struct esk_loop *loop = esk_broker_shard_loop(shard);
    bool may_wait = !esk_kafka_entries_are_expedited(&own->entries) &&
                    esk_loop_now_ns(loop) < own->undo_deadline_ns;
    for (; may_wait && own->cancelled.size > 0; own->cancelled.size -= sizeof(uint64_t)) {
        uint64_t group_id =
            esk_load_u64(own->cancelled.data + own->cancelled.size - sizeof(uint64_t));
        const struct esk_replica_set set = esk_broker_replica_set(shard, group_id);
        if (set.adding.count + set.leaving.count > 0) {
            esk_timer_start(loop, timer, esk_loop_now_ns(loop) + UNDO_POLL_MS * ESK_NS_PER_MS);
            return;
        }
    }
    esk_buffer_fini(&own->cancelled);
    own->propagation = (struct esk_rpc_round){.kind = &esk_empty_rpc,
                                              .count = ESK_NODES_MAX,
                                              .prepare = call_serving_node,
                                              .collect = ignore_result,
                                              .done = answer_undone};
    esk_rpc_round_start(shard, &own->propagation);
}

static const moved_partition *next_partition(struct reassigning *own) {
    const struct esk_kafka_alter_partition_reassignments_request *request = own->call->request;
    while (own->partition == request->topics.items[own->topic].partitions.count) {
        own->topic++;
        own->partition = 0;
    }
    return &request->topics.items[own->topic].partitions.items[own->partition++];
}

static bool begin_move(struct esk_kafka_entries *entries) {
    struct reassigning *own = ESK_CONTAINER(entries, struct reassigning, entries);
    const moved_partition *asked = next_partition(own);
    struct running_move *running = esk_kafka_entries_state(entries, sizeof *running);
    *running = (struct running_move){.own = own, .index = entries->index, .topic = own->topic};
    const struct esk_slice topic = own->topics[own->topic].name;
    if (esk_kafka_entries_postpone_repeat(
            entries, esk_hash64(topic.data, ESK_MIN(topic.size, ESK_TOPIC_NAME_BYTES_MAX)) +
                         (uint32_t)asked->partition_index)) {
        own->partition--;
        return false;
    }
    own->results[entries->index].partition_index = asked->partition_index;
    struct eski_outcome outcome = prepare_move(running, topic, asked);
    if (running->move.done == nullptr) {
        record_move(own, entries->index, outcome);
        return false;
    }
    esk_broker_move(own->call->broker, &running->move);
    return true;
}

static void skip_move(struct esk_kafka_entries *entries) {
    struct reassigning *own = ESK_CONTAINER(entries, struct reassigning, entries);
    enum esk_err err = entries->is_interrupted ? ESK_ERR_TIMEOUT : entries->refusal.code;
    own->results[entries->index].partition_index = next_partition(own)->partition_index;
    record_move(own, entries->index, eski_outcome_of(own->call, err, &entries->refusal, 0));
}

static void finish_moves(struct esk_kafka_entries *entries) {
    struct reassigning *own = ESK_CONTAINER(entries, struct reassigning, entries);
    if (own->cancelled.size == 0) {
        esk_kafka_answer(own->call, &own->response);
        return;
    }
    own->undo_deadline_ns =
        esk_loop_now_ns(esk_broker_shard_loop(own->call->broker)) + UNDO_WAIT_MS * ESK_NS_PER_MS;
    own->undo_timer.run = await_undoing;
    await_undoing(&own->undo_timer);
}

static void move_decided(struct esk_move *move, enum esk_err err) {
    const struct running_move *running = ESK_CONTAINER(move, struct running_move, move);
    struct reassigning *own = running->own;
    esk_kafka_audit(own->call, move->topic, err);
    int16_t invalid_code = ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT;
    if (move->has_wrong_count && !move->may_change_factor) {
        invalid_code = ESK_KAFKA_ERR_INVALID_REPLICATION_FACTOR;
    }
    if (err == ESK_OK && move->nodes.count > 0 && move->nodes.count % 2 == 0 &&
        !own->has_logged_rounding[running->topic]) {
        own->has_logged_rounding[running->topic] = true;
        eski_log_rounded_factor(own->call, move->topic, move->nodes.count);
    }
    if (err == ESK_OK && move->only_cancels) {
        esk_buffer_u64(&own->cancelled, running->group_id);
    }
    bool is_too_late = err == ESK_OK && move->only_cancels && !move->was_moving;
    if (is_too_late) {
        record_move(own, running->index, refuse_cancelling(own->call));
    } else {
        enum esk_err reported = err == ESK_ERR_CONFLICT ? ESK_ERR_INVALID : err;
        record_move(own, running->index,
                    eski_outcome_of(own->call, reported, &move->change.error, invalid_code));
    }
    esk_kafka_entries_resume(&own->entries, err);
}

static void on_catalogue_current(struct esk_catalogue_barrier *barrier, enum esk_err err) {
    struct reassigning *own = ESK_CONTAINER(barrier, struct reassigning, barrier);
    esk_kafka_entries_run_after(&own->entries, err);
}

void esk_kafka_alter_partition_reassignments(struct esk_kafka_call *call) {
    const struct esk_kafka_alter_partition_reassignments_request *request = call->request;
    struct reassigning *own = esk_kafka_alloc(call, 1, sizeof(*own));
    own->call = call;
    own->response.allow_replication_factor_change = request->allow_replication_factor_change;
    own->topics = ESK_KAFKA_ITEMS(call, own->response.responses, request->topics.count);
    ESK_KAFKA_NEW(call, own->has_logged_rounding, request->topics.count);
    int32_t count = 0;
    for (int32_t t = 0; t < request->topics.count; t++) {
        count += request->topics.items[t].partitions.count;
    }
    partition_move *results = ESK_KAFKA_NEW(call, own->results, count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const moved_topic *topic = &request->topics.items[t];
        own->topics[t] = (topic_move){topic->name, {results, topic->partitions.count}, nullptr};
        results += topic->partitions.count;
    }
    static const struct esk_kafka_entries_ops steps = {begin_move, skip_move, finish_moves,
                                                       .has_costly_entries = true};
    esk_kafka_entries_init(&own->entries, call, &steps, count);
    own->entries.width = ESK_BATCHED_CHANGES_MAX;
    if (esk_catalogue_barrier_is_needed(call->broker)) {
        own->barrier.done = on_catalogue_current;
        esk_catalogue_barrier_begin(call->broker, &own->barrier);
    } else {
        esk_kafka_entries_run(&own->entries);
    }
}

/* --- ListPartitionReassignments --- */

typedef struct esk_kafka_list_partition_reassignments_response_ongoing_topic_reassignment
    moving_topic;
typedef struct esk_kafka_list_partition_reassignments_response_ongoing_partition_reassignment
    moving_partition;

/* Returns the moves in progress among the partitions in `indexes`, or among all partitions if
 * `indexes` is nullptr. */
static moving_topic list_moves(struct esk_kafka_call *call, const struct eski_listed_topic *topic,
                               const int32_t *indexes, size_t count) {
    moving_partition *rows = esk_kafka_alloc(call, count, sizeof(*rows));
    moving_topic reported = {.name = topic->name, .partitions = {rows, 0}};
    for (uint32_t i = 0; i < count; i++) {
        uint32_t partition = indexes != nullptr ? (uint32_t)indexes[i] : i;
        if (partition >= topic->count) {
            continue;
        }
        const struct esk_replica_set replica_set =
            esk_broker_replica_set(call->broker, esk_partition_group(&topic->groups, partition));
        if (replica_set.adding.count + replica_set.leaving.count > 0) {
            const struct eski_node_ids all = eski_node_ids(call, &replica_set.replicas);
            const struct eski_node_ids adding = eski_node_ids(call, &replica_set.adding);
            const struct eski_node_ids leaving = eski_node_ids(call, &replica_set.leaving);
            rows[reported.partitions.count++] = (moving_partition){
                .partition_index = (int32_t)partition,
                .replicas = {all.items, all.count},
                .adding_replicas = {adding.items, adding.count},
                .removing_replicas = {leaving.items, leaving.count},
            };
        }
    }
    return reported;
}

void esk_kafka_list_partition_reassignments(struct esk_kafka_call *call) {
    const struct esk_kafka_list_partition_reassignments_request *request = call->request;
    bool is_of_all = request->topics.count < 0;
    struct eski_topic_listing *listing =
        is_of_all ? eski_listing_of_all(call)
                  : eski_listing_create(call, (size_t)request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        eski_listing_add_name(listing, request->topics.items[t].name);
    }
    moving_topic *topics = esk_kafka_alloc(call, (size_t)listing->count, sizeof(*topics));
    struct esk_kafka_list_partition_reassignments_response response = {.topics = {topics, 0}};
    for (int32_t t = 0; t < listing->count; t++) {
        const struct eski_listed_topic *topic = &listing->topics[t];
        moving_topic *reported = &topics[response.topics.count];
        *reported = is_of_all
                        ? list_moves(call, topic, nullptr, topic->count)
                        : list_moves(call, topic, request->topics.items[t].partition_indexes.items,
                                     (size_t)request->topics.items[t].partition_indexes.count);
        response.topics.count += reported->partitions.count > 0;
    }
    esk_kafka_answer(call, &response);
}
