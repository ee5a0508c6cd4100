/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the groups whose members still consume on the source. A promotion looks for members of its
 * own topics, and other rounds for members of promoted topics. Every group counts that the mirror
 * does not exclude, because a group outside its patterns is the easiest to forget. */
#include "broker/mirror/control/round_private.h"

#include "base/min_max.h"

#define REQUEST_GROUPS_MAX 200

/* The groups of one broker that one API describes. */
struct inquiry {
    struct eski_round_call call;
    struct esk_kafka_describe_groups_request classic;
    struct esk_kafka_consumer_group_describe_request consumer;
    struct esk_slice *names; /* The groups that are still to be described. */
    int32_t count;
};

static bool is_word(struct esk_slice text, const char *word) {
    return esk_slice_equal(text, esk_slice_text(word));
}

static void check_topic(struct eski_round *round, struct esk_slice group, struct esk_slice topic) {
    const struct esk_mirror_partition *row = eski_mirror_table_find(&round->table, topic, 0);
    if (row != nullptr && (row->phase == ESK_MIRROR_FOLLOWING) == round->step.is_final) {
        eski_round_object(round, ESK_WARN_SOURCE_READ,
                          "group '%.*s' still consumes topic '%s' on the source, and will repeat "
                          "here what it reads "
                          "there after the promotion; stop its consumers",
                          ESKI_NAME(group), row->topic);
    }
}

/* For a group whose assignments are unknown, the commits show which topics it reads. */
static void check_commits(struct eski_round *round, struct esk_slice group) {
    if (round->step.is_final && esk_map_get(&round->committing_groups, group) != nullptr) {
        eski_round_object(round, ESK_WARN_SOURCE_READ,
                          "group '%.*s' has members on the source that may consume these topics; "
                          "stop its consumers",
                          ESKI_NAME(group));
    }
}

/* A rebalance hides the assignments, and the mirror reads no commits outside its patterns. */
static void check_rebalance(struct eski_round *round, struct esk_slice group) {
    if (round->step.is_final && !esk_mirror_patterns_match(&round->group_patterns, group)) {
        eski_round_object(round, ESK_WARN_SOURCE_READ,
                          "group '%.*s' is rebalancing on the source, and may consume these "
                          "topics; try again, exclude the group",
                          ESKI_NAME(group));
    }
}

/* Every version of the consumer protocol's assignment begins with the same list of partitions. */
static void check_assignment(struct eski_round *round, struct esk_slice group,
                             struct esk_slice assignment) {
    struct esk_reader reader = esk_reader(assignment);
    (void)esk_read_u16(&reader);
    for (uint32_t count = esk_read_u32(&reader); count > 0 && !reader.failed; count--) {
        const struct esk_slice topic = esk_read_bytes(&reader, esk_read_u16(&reader));
        if (esk_read_bytes(&reader, (size_t)esk_read_u32(&reader) * sizeof(int32_t)).size > 0) {
            check_topic(round, group, topic);
        }
    }
}

static void check_error(struct eski_round *round, struct esk_slice group, int16_t error_code) {
    if (error_code != 0 && error_code != ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND) {
        check_commits(round, group);
    }
}

static void read_classic(struct eski_round *round,
                         const struct esk_kafka_describe_groups_response *response) {
    for (int32_t g = 0; g < response->groups.count; g++) {
        auto const group = &response->groups.items[g];
        bool consumes = is_word(group->protocol_type, "consumer");
        bool is_known = consumes && is_word(group->group_state, "Stable");
        check_error(round, group->group_id, group->error_code);
        if (group->members.count > 0 && !is_known) {
            check_commits(round, group->group_id);
        }
        if (group->members.count > 0 && !is_known && consumes) {
            check_rebalance(round, group->group_id);
        }
        for (int32_t m = 0; is_known && m < group->members.count; m++) {
            check_assignment(round, group->group_id, group->members.items[m].member_assignment);
        }
    }
}

static void
check_partitions(struct eski_round *round, struct esk_slice group,
                 const struct esk_kafka_consumer_group_describe_response_assignment *assignment) {
    for (int32_t t = 0; t < assignment->topic_partitions.count; t++) {
        check_topic(round, group, assignment->topic_partitions.items[t].topic_name);
    }
}

static void read_consumer(struct eski_round *round,
                          const struct esk_kafka_consumer_group_describe_response *response) {
    for (int32_t g = 0; g < response->groups.count; g++) {
        auto const group = &response->groups.items[g];
        check_error(round, group->group_id, group->error_code);
        for (int32_t m = 0; m < group->members.count; m++) {
            check_partitions(round, group->group_id, &group->members.items[m].assignment);
            check_partitions(round, group->group_id, &group->members.items[m].target_assignment);
        }
    }
}

static void ask_next(struct eski_round *round, struct inquiry *inquiry) {
    int32_t count = ESK_MIN(inquiry->count, REQUEST_GROUPS_MAX);
    inquiry->classic.groups.items = inquiry->consumer.group_ids.items = inquiry->names;
    inquiry->classic.groups.count = inquiry->consumer.group_ids.count = count;
    inquiry->names += count;
    inquiry->count -= count;
    if (count > 0) {
        eski_round_send(round, &inquiry->call);
    }
}

static void described(struct eski_round_call *call) {
    if (call->call.api == ESK_SOURCE_DESCRIBE_GROUPS) {
        read_classic(call->round, call->call.response);
    } else {
        read_consumer(call->round, call->call.response);
    }
    ask_next(call->round, ESK_CONTAINER(call, struct inquiry, call));
}

static struct inquiry *create_inquiry(const struct eski_round_call *listing,
                                      enum esk_source_api api, int32_t capacity) {
    struct inquiry *inquiry = eski_round_allocate(listing->round, 1, sizeof(*inquiry));
    inquiry->names = eski_round_allocate(listing->round, (size_t)capacity, sizeof(*inquiry->names));
    inquiry->call = (struct eski_round_call){.call = {.api = api, .node = listing->call.node},
                                             .respond = described};
    inquiry->call.call.request = api == ESK_SOURCE_DESCRIBE_GROUPS
                                     ? (const void *)&inquiry->classic
                                     : (const void *)&inquiry->consumer;
    return inquiry;
}

/* ListGroups has the states from version 4 on. */
static bool may_have_members(struct esk_slice state, int16_t version) {
    return version < 4 || (state.size > 0 && !is_word(state, "Empty") && !is_word(state, "Dead"));
}

static void listed(struct eski_round_call *call) {
    struct eski_round *round = call->round;
    const struct esk_kafka_list_groups_response *response = call->call.response;
    struct inquiry *classic =
        create_inquiry(call, ESK_SOURCE_DESCRIBE_GROUPS, response->groups.count);
    struct inquiry *consumer =
        create_inquiry(call, ESK_SOURCE_CONSUMER_GROUP_DESCRIBE, response->groups.count);
    if (response->error_code != 0) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                        "the source's broker %d did not list its groups: %s", call->call.node,
                        esk_source_refusal(response->error_code).text);
    }
    for (int32_t i = 0; i < response->groups.count; i++) {
        auto const group = &response->groups.items[i];
        if (!may_have_members(group->group_state, call->call.version) ||
            esk_mirror_patterns_exclude(&round->group_patterns, group->group_id)) {
            continue;
        }
        if (is_word(group->group_type, "consumer")) {
            consumer->names[consumer->count++] = group->group_id;
        } else if (group->group_type.size == 0 || is_word(group->group_type, "classic")) {
            classic->names[classic->count++] = group->group_id;
        } else {
            check_commits(round, group->group_id);
        }
    }
    ask_next(round, classic);
    ask_next(round, consumer);
}

void eski_round_find_consumers(struct eski_round *round) {
    static const struct esk_kafka_list_groups_request all_groups;
    if (!round->step.is_final && round->mirror.promoted_count == 0) {
        return;
    }
    for (int32_t i = 0; i < round->metadata->brokers.count; i++) {
        struct eski_round_call *call = eski_round_allocate(round, 1, sizeof(*call));
        *call = (struct eski_round_call){.call = {.api = ESK_SOURCE_LIST_GROUPS,
                                                  .node = round->metadata->brokers.items[i].node_id,
                                                  .request = &all_groups},
                                         .respond = listed};
        eski_round_send(round, call);
    }
}
