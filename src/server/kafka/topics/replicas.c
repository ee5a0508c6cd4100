/* SPDX-License-Identifier: Apache-2.0 */
/* Elections and reassignments on one node: it leads every partition, a reassignment to it is
 * complete at once, and any other cannot be. */
#include "server/kafka/topics/topics_private.h"

enum { ELECTION_PREFERRED, ELECTION_UNCLEAN };

typedef struct esk_kafka_elect_leaders_response_replica_election_result topic_election;
typedef struct esk_kafka_elect_leaders_response_partition_result partition_election;

static void elect_in_topic(struct esk_kafka_call *call,
                           const struct esk_kafka_elect_leaders_request_topic_partitions *topic,
                           struct eski_outcome of_request, topic_election *election) {
    partition_election *results =
        ESKI_ITEMS(call, election->partition_result, topic->partitions.count);
    election->topic = topic->topic;
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        int32_t partition = topic->partitions.items[p];
        struct eski_outcome outcome = of_request.code != 0
                                          ? of_request
                                          : eski_require_partition(call, topic->topic, partition);
        if (outcome.code == 0) {
            outcome = (struct eski_outcome){ESK_KAFKA_ERR_ELECTION_NOT_NEEDED,
                                            esk_slice_text("its only replica leads"), ESK_OK};
        }
        results[p] = (partition_election){partition, outcome.code, outcome.message, NULL};
    }
}

void esk_kafka_elect_leaders(struct esk_kafka_call *call) {
    const struct esk_kafka_elect_leaders_request *request = call->request;
    struct eski_outcome outcome =
        eski_require_admin(call, ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED);
    if (outcome.code == 0 && request->election_type != ELECTION_PREFERRED &&
        request->election_type != ELECTION_UNCLEAN) {
        outcome = eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                       "%d is no type of election", request->election_type);
    }
    struct esk_kafka_elect_leaders_response response = {.error_code = outcome.code};
    if (request->topic_partitions.count >= 0) {
        topic_election *elections =
            ESKI_ITEMS(call, response.replica_election_results, request->topic_partitions.count);
        for (int32_t t = 0; t < request->topic_partitions.count; t++) {
            elect_in_topic(call, &request->topic_partitions.items[t], outcome, &elections[t]);
        }
    } else if (outcome.code == 0) { /* every topic, with the partitions that needed an election */
        const struct eski_topic_listing *all = eski_listing_of_all(call);
        topic_election *elections = ESKI_ITEMS(call, response.replica_election_results, all->count);
        for (int32_t t = 0; t < all->count; t++) {
            elections[t].topic = all->topics[t].name;
        }
    }
    esk_kafka_answer(call, &response);
}

/* --- reassignments --- */

typedef struct esk_kafka_alter_partition_reassignments_request_reassignable_topic moved_topic;
typedef struct esk_kafka_alter_partition_reassignments_request_reassignable_partition
    moved_partition;
typedef struct esk_kafka_alter_partition_reassignments_response_reassignable_topic_response
    topic_move;
typedef struct esk_kafka_alter_partition_reassignments_response_reassignable_partition_response
    partition_move;

static partition_move reassign(struct esk_kafka_call *call, struct esk_slice topic,
                               const moved_partition *partition) {
    struct eski_outcome outcome = eski_require_partition(call, topic, partition->partition_index);
    if (outcome.code == 0 && partition->replicas.count < 0) {
        outcome = eski_outcome_refused(call, ESK_KAFKA_ERR_NO_REASSIGNMENT_IN_PROGRESS,
                                       "there is nothing to cancel");
    } else if (outcome.code == 0) {
        outcome = eski_require_replicas(call, partition->replicas.items, partition->replicas.count);
    }
    return (partition_move){partition->partition_index, outcome.code, outcome.message, NULL};
}

void esk_kafka_alter_partition_reassignments(struct esk_kafka_call *call) {
    const struct esk_kafka_alter_partition_reassignments_request *request = call->request;
    struct esk_kafka_alter_partition_reassignments_response response = {
        .allow_replication_factor_change = request->allow_replication_factor_change};
    topic_move *topics = ESKI_ITEMS(call, response.responses, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const moved_topic *topic = &request->topics.items[t];
        partition_move *moves = ESKI_ITEMS(call, topics[t].partitions, topic->partitions.count);
        topics[t].name = topic->name;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            moves[p] = reassign(call, topic->name, &topic->partitions.items[p]);
        }
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_list_partition_reassignments(struct esk_kafka_call *call) {
    const struct esk_kafka_list_partition_reassignments_response none_under_way = {0};
    esk_kafka_answer(call, &none_under_way);
}
