/* SPDX-License-Identifier: Apache-2.0 */
/* ElectLeaders (KIP-183, KIP-460): transfers leadership to a partition's first replica. Unclean
 * elections never happen, because a replica that lacks committed records cannot win a Raft
 * election. */
#include "server/kafka/topics/topics_private.h"

#include "broker/topics/leaders.h"
#include "server/kafka/protocol/topic_lookup.h"

enum { ELECTION_PREFERRED, ELECTION_UNCLEAN };

typedef struct esk_kafka_elect_leaders_response_replica_election_result topic_election;
typedef struct esk_kafka_elect_leaders_response_partition_result partition_election;

struct wanted {
    uint64_t group_id;
    partition_election *result;
};

struct elections {
    struct esk_kafka_call *call;
    struct esk_kafka_elect_leaders_response response;
    struct esk_buffer wanted;
    struct esk_rpc_round round;
};

static void refuse_election(partition_election *result, int16_t code, const char *text) {
    result->error_code = code;
    result->error_message = esk_slice_text(text);
}

static void plan_election(struct elections *own, uint64_t group_id, partition_election *result) {
    const struct esk_kafka_elect_leaders_request *request = own->call->request;
    const struct esk_replica_set replica_set = esk_broker_replica_set(own->call->broker, group_id);
    bool is_unclean = request->election_type == ELECTION_UNCLEAN;
    if (replica_set.leader != 0 &&
        (is_unclean || replica_set.leader == replica_set.replicas.nodes[0])) {
        refuse_election(result, ESK_KAFKA_ERR_ELECTION_NOT_NEEDED,
                        "the partition already has that leader");
    } else if (is_unclean) {
        refuse_election(result, ESK_KAFKA_ERR_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                        "a leader can be elected only by a majority of the replicas");
    } else if (esk_broker_status(own->call->broker, replica_set.replicas.nodes[0]).liveness ==
               ESK_NODE_DEAD) {
        refuse_election(result, ESK_KAFKA_ERR_PREFERRED_LEADER_NOT_AVAILABLE,
                        "the node of the preferred replica is down; start that node first");
    } else {
        /* Only the leader knows whether the replica is in sync: during a leadership transfer this
         * node's view names no in-sync replicas at all. */
        esk_buffer_append(&own->wanted, &(struct wanted){group_id, result}, sizeof(struct wanted));
    }
}

static void plan_named(struct elections *own,
                       const struct esk_kafka_elect_leaders_request_topic_partitions *topic,
                       struct eski_outcome of_request, topic_election *election) {
    struct esk_kafka_call *call = own->call;
    partition_election *results =
        ESK_KAFKA_ITEMS(call, election->partition_result, topic->partitions.count);
    struct esk_topic_view view = {0};
    esk_kafka_find_topic(call, topic->topic, &view);
    election->topic = topic->topic;
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        int32_t partition = topic->partitions.items[p];
        struct eski_outcome outcome = of_request.code != 0
                                          ? of_request
                                          : eski_require_partition(call, topic->topic, partition);
        results[p] = (partition_election){partition, outcome.code, outcome.message, nullptr};
        if (outcome.code == 0) {
            plan_election(own, esk_partition_group(&view.groups, (uint32_t)partition), &results[p]);
        }
    }
}

/* Plans elections for all topics. The response omits partitions that need no election. */
static void plan_all(struct elections *own) {
    const struct eski_topic_listing *all = eski_listing_of_all(own->call);
    topic_election *elections =
        ESK_KAFKA_ITEMS(own->call, own->response.replica_election_results, all->count);
    for (int32_t t = 0; t < all->count; t++) {
        const struct eski_listed_topic *topic = &all->topics[t];
        partition_election *results =
            ESK_KAFKA_ITEMS(own->call, elections[t].partition_result, topic->count);
        int32_t count = 0;
        for (uint32_t p = 0; p < topic->count; p++) {
            results[count] = (partition_election){.partition_id = (int32_t)p};
            plan_election(own, esk_partition_group(&topic->groups, p), &results[count]);
            count += results[count].error_code != ESK_KAFKA_ERR_ELECTION_NOT_NEEDED;
        }
        elections[t].topic = topic->name;
        elections[t].partition_result.count = count;
    }
}

static const struct wanted *wanted_at(struct esk_rpc_round *round, size_t index) {
    const struct wanted *all = (void *)ESK_CONTAINER(round, struct elections, round)->wanted.data;
    return &all[index];
}

static bool prepare_election(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = wanted_at(round, index)->group_id;
    return true;
}

static void collect_election(struct esk_rpc_round *round, size_t index, struct esk_rpc *,
                             enum esk_err err) {
    if (err != ESK_OK) {
        refuse_election(wanted_at(round, index)->result,
                        ESK_KAFKA_ERR_PREFERRED_LEADER_NOT_AVAILABLE,
                        "the preferred replica did not become the leader");
    }
}

static void answer_elections(struct esk_rpc_round *round) {
    struct elections *own = ESK_CONTAINER(round, struct elections, round);
    esk_buffer_fini(&own->wanted);
    esk_kafka_answer(own->call, &own->response);
}

void esk_kafka_elect_leaders(struct esk_kafka_call *call) {
    const struct esk_kafka_elect_leaders_request *request = call->request;
    struct elections *own = esk_kafka_alloc(call, 1, sizeof(*own));
    struct eski_outcome outcome = eski_require_cluster(call);
    if (outcome.code == 0 && request->election_type != ELECTION_PREFERRED &&
        request->election_type != ELECTION_UNCLEAN) {
        outcome = eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                       "%d is not a valid election type", request->election_type);
    }
    own->call = call;
    own->response.error_code = outcome.code;
    if (request->topic_partitions.count >= 0) {
        topic_election *elections = ESK_KAFKA_ITEMS(call, own->response.replica_election_results,
                                                    request->topic_partitions.count);
        for (int32_t t = 0; t < request->topic_partitions.count; t++) {
            plan_named(own, &request->topic_partitions.items[t], outcome, &elections[t]);
        }
    } else if (outcome.code == 0) {
        plan_all(own);
    }
    own->round = (struct esk_rpc_round){.kind = &esk_election_rpc,
                                        .count = own->wanted.size / sizeof(struct wanted),
                                        .prepare = prepare_election,
                                        .collect = collect_election,
                                        .done = answer_elections};
    esk_rpc_round_start(call->broker, &own->round);
}
