/* SPDX-License-Identifier: Apache-2.0 */
/* Joins, keeps and leaves a consumer group; see membership.h. */
#include "kafka_tools/commands/membership.h"

#define REBALANCE_TIMEOUT_MS 300000 /* Kafka's max.poll.interval.ms. */

/* Lists the subscribed topics, and returns the number of their partitions. */
static int32_t subscribe(const struct esk_membership *member,
                         struct esk_kafka_consumer_protocol_subscription *subscription) {
    const char *name = member->topic;
    auto const metadata = esk_client_metadata(
        name != nullptr ? &(struct esk_texts){&name, 1} : nullptr, name != nullptr);
    int32_t count = 0;
    ESK_EACH(topic, metadata->topics) {
        const struct esk_kafka_error *error = esk_kafka_error_of(topic->error_code);
        if (topic->error_code != ESK_KAFKA_ERR_NONE && (error == nullptr || !error->retriable)) {
            esk_tool_fail("topic %s: %s", esk_tool_text(topic->name),
                          esk_status_of(topic->error_code, esk_slice_text("")).text);
        }
        if (name != nullptr ||
            (!topic->is_internal && esk_regex_matches(member->pattern, topic->name))) {
            ESK_ADD(subscription->topics, topic->name);
            count += topic->partitions.count;
        }
    }
    return count;
}

struct share {
    const char *id;
    const struct esk_kafka_consumer_protocol_subscription *subscription;
    struct esk_kafka_consumer_protocol_assignment assignment;
};
struct shares {
    struct share *items;
    int32_t count;
};

static bool is_subscribed(const struct share *share, struct esk_slice topic) {
    for (int32_t i = 0; share->subscription != nullptr && i < share->subscription->topics.count;
         i++) {
        if (esk_slice_equal(share->subscription->topics.items[i], topic)) {
            return true;
        }
    }
    return false;
}

/* Gives each subscriber a range of the topic's partitions. The first ones get the remainder. */
static void assign_topic(struct shares shares, struct esk_slice topic, int32_t count) {
    int32_t subscribers = 0, next = 0;
    ESK_EACH(share, shares) {
        subscribers += is_subscribed(share, topic);
    }
    ESK_EACH(share, shares) {
        if (subscribers > 0 && is_subscribed(share, topic)) {
            const int32_t end = next + (count - next + subscribers - 1) / subscribers;
            ESK_ADD(share->assignment.assigned_partitions, {.topic = topic});
            for (subscribers--; next < end; next++) {
                ESK_ADD(ESK_LAST(share->assignment.assigned_partitions)->partitions, next);
            }
        }
    }
}

static void assign(const struct esk_kafka_join_group_response *joined,
                   struct esk_kafka_sync_group_request *request) {
    struct shares shares = {0};
    ESK_EACH(each, joined->members) {
        ESK_ADD(shares, {.id = esk_tool_text(each->member_id),
                         .subscription = esk_consumer_protocol_decode(
                             "ConsumerProtocolSubscription", each->metadata)});
    }
    ESK_SORT(shares, esk_tool_compare_texts);
    auto const metadata = esk_client_metadata(nullptr, false);
    ESK_EACH(topic, metadata->topics) {
        assign_topic(shares, topic->name, topic->partitions.count);
    }
    ESK_EACH(share, shares) {
        ESK_ADD(request->assignments, {.member_id = esk_slice_text(share->id),
                                       .assignment = esk_consumer_protocol_encode(
                                           "ConsumerProtocolAssignment", &share->assignment)});
    }
}

static bool asks_to_rejoin(const struct esk_status *status) {
    return status->code == ESK_KAFKA_ERR_MEMBER_ID_REQUIRED ||
           status->code == ESK_KAFKA_ERR_UNKNOWN_MEMBER_ID ||
           status->code == ESK_KAFKA_ERR_ILLEGAL_GENERATION ||
           status->code == ESK_KAFKA_ERR_REBALANCE_IN_PROGRESS;
}

struct esk_partitions esk_membership_join(struct esk_membership *member) {
    struct esk_status status;
    do {
        struct esk_kafka_consumer_protocol_subscription subscription = {0};
        member->partition_count = subscribe(member, &subscription);
        struct esk_kafka_join_group_request join = {.group_id = esk_slice_text(member->group),
                                                    .session_timeout_ms =
                                                        member->session_timeout_ms,
                                                    .rebalance_timeout_ms = REBALANCE_TIMEOUT_MS,
                                                    .member_id = esk_slice_text(member->id ?: ""),
                                                    .protocol_type = esk_slice_text("consumer")};
        ESK_ADD(join.protocols, {.name = esk_slice_text("range"),
                                 .metadata = esk_consumer_protocol_encode(
                                     "ConsumerProtocolSubscription", &subscription)});
        auto const joined = ESK_ASK(member->group, join_group, &join, &status);
        if (joined->member_id.size > 0 || status.code == ESK_KAFKA_ERR_UNKNOWN_MEMBER_ID) {
            free(member->id);
            member->id = status.code != ESK_KAFKA_ERR_UNKNOWN_MEMBER_ID
                             ? esk_text_copy(esk_tool_text(joined->member_id))
                             : nullptr;
        }
        if (status.code != ESK_KAFKA_ERR_NONE) {
            continue;
        }
        member->generation = joined->generation_id;
        struct esk_kafka_sync_group_request sync = {.group_id = join.group_id,
                                                    .generation_id = joined->generation_id,
                                                    .member_id = joined->member_id};
        if (esk_slice_equal(joined->leader, joined->member_id)) {
            assign(joined, &sync);
        }
        auto const synced = ESK_ASK(member->group, sync_group, &sync, &status);
        if (status.code == ESK_KAFKA_ERR_NONE) {
            return esk_partitions_assigned(synced->assignment);
        }
    } while (asks_to_rejoin(&status));
    esk_tool_fail("group %s: %s", member->group, status.text);
}

bool esk_membership_heartbeat(const struct esk_membership *member) {
    const struct esk_kafka_heartbeat_request request = {.group_id = esk_slice_text(member->group),
                                                        .generation_id = member->generation,
                                                        .member_id = esk_slice_text(member->id)};
    struct esk_kafka_consumer_protocol_subscription subscription = {0};
    struct esk_status status;
    (void)ESK_ASK(member->group, heartbeat, &request, &status);
    if (asks_to_rejoin(&status)) {
        return false;
    }
    esk_client_check(&status);
    return subscribe(member, &subscription) == member->partition_count;
}

void esk_membership_leave(struct esk_membership *member) {
    if (member->id != nullptr) {
        struct esk_kafka_leave_group_request request = {.group_id = esk_slice_text(member->group)};
        struct esk_status status; /* After a failure, the session's timeout removes the member. */
        ESK_ADD(request.members, {.member_id = esk_slice_text(member->id)});
        (void)ESK_ASK(member->group, leave_group, &request, &status);
    }
    free(member->id);
    esk_regex_destroy(member->pattern);
}
