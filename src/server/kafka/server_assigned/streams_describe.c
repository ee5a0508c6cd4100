/* SPDX-License-Identifier: Apache-2.0 */
/* StreamsGroupDescribe (KIP-1071). Task offsets and processor descriptions are not stored, so they
 * are not reported. */
#include "server/kafka/server_assigned/server_assigned_private.h"

#define DESCRIPTION_NOT_STORED 1

typedef struct esk_kafka_streams_group_describe_response_described_group shown_group;
typedef struct esk_kafka_streams_group_describe_response_topology shown_topology;
typedef struct esk_kafka_streams_group_describe_response_subtopology shown_subtopology;
typedef struct esk_kafka_streams_group_describe_response_topic_info shown_topic;
typedef struct esk_kafka_streams_group_describe_response_key_value shown_pair;
typedef struct esk_kafka_streams_group_describe_response_member shown_member;
typedef struct esk_kafka_streams_group_describe_response_endpoint shown_endpoint;
typedef struct esk_kafka_streams_group_describe_response_assignment shown_assignment;
typedef struct esk_kafka_streams_group_describe_response_task_ids shown_tasks;

static const shown_pair *show_pairs(struct esk_kafka_call *call, struct esk_slice list,
                                    int32_t *count) {
    const struct esk_slice *texts = eski_texts_of(call, list, count);
    shown_pair *pairs;
    *count /= 2;
    ESK_KAFKA_NEW(call, pairs, *count);
    for (int32_t i = 0; i < *count; i++, texts += 2) {
        pairs[i] = (shown_pair){texts[0], texts[1], nullptr};
    }
    return pairs;
}

/* Adds a topology row to the subtopology's list for its role. Rows with the same role are
 * consecutive, so each list is a range of the `name` or `topic` array. */
static void show_row(shown_subtopology *shown, enum esk_topology_role role,
                     const struct esk_slice *name, const shown_topic *topic) {
    if (role == ESK_ROLE_SOURCE) {
        shown->source_topics.items = name - shown->source_topics.count++;
    } else if (role == ESK_ROLE_REPARTITION_SINK) {
        shown->repartition_sink_topics.items = name - shown->repartition_sink_topics.count++;
    } else if (role == ESK_ROLE_REPARTITION_SOURCE) {
        shown->repartition_source_topics.items = topic - shown->repartition_source_topics.count++;
    } else if (role == ESK_ROLE_CHANGELOG) {
        shown->state_changelog_topics.items = topic - shown->state_changelog_topics.count++;
    }
}

static const shown_topology *show_topology(struct esk_kafka_call *call,
                                           const struct esk_group_metadata *group_metadata) {
    struct esk_topology_row row;
    size_t count = 0;
    for (struct esk_slice rows = group_metadata->layout; esk_topology_next(&rows, &row);) {
        count++;
    }
    shown_topology *topology = esk_kafka_alloc(call, 1, sizeof(*topology));
    shown_subtopology *parts = esk_kafka_alloc(call, count, sizeof(*parts));
    shown_topic *topic = esk_kafka_alloc(call, count, sizeof(*topic));
    struct esk_slice *name = esk_kafka_alloc(call, count, sizeof(*name));
    shown_subtopology *part = parts;
    *topology =
        (shown_topology){.epoch = group_metadata->topology_epoch, .subtopologies.items = parts};
    for (struct esk_slice rows = group_metadata->layout; esk_topology_next(&rows, &row);
         name++, topic++) {
        if (row.role == ESK_ROLE_TASKS) {
            part = &parts[topology->subtopologies.count++];
            part->subtopology_id = row.subtopology;
        }
        *name = topic->name = row.topic;
        topic->partitions = (int32_t)row.partition_count;
        topic->replication_factor = row.replication_factor;
        topic->topic_configs.items = show_pairs(call, row.configs, &topic->topic_configs.count);
        show_row(part, row.role, name, topic);
    }
    return topology;
}

static const shown_tasks *show_tasks(struct esk_kafka_call *call,
                                     struct eski_partition_lists runs) {
    shown_tasks *tasks;
    ESK_KAFKA_NEW(call, tasks, runs.count);
    for (int32_t i = 0; i < runs.count; i++) {
        tasks[i] = (shown_tasks){
            runs.items[i].name, {runs.items[i].partitions, runs.items[i].count}, nullptr};
    }
    return tasks;
}

static shown_assignment show_assignment(struct esk_kafka_call *call, struct esk_slice layout,
                                        struct esk_slice tasks) {
    const struct eski_partition_lists active = eski_task_partition_lists(call, layout, tasks, 0);
    const struct eski_partition_lists standby =
        eski_task_partition_lists(call, layout, tasks, ESK_TOPIC_STANDBY);
    return (shown_assignment){.active_tasks = {show_tasks(call, active), active.count},
                              .standby_tasks = {show_tasks(call, standby), standby.count}};
}

static shown_member show_member(struct esk_kafka_call *call,
                                const struct esk_group_metadata *group_metadata,
                                struct esk_member_state member_state, struct esk_slice share) {
    shown_member member = {
        .member_id = member_state.name,
        .member_epoch =
            member_state.has_left_temporarily ? ESK_EPOCH_STATIC_LEAVE : member_state.epoch,
        .instance_id = member_state.attributes[ESK_ATTRIBUTE_INSTANCE],
        .rack_id = member_state.attributes[ESK_ATTRIBUTE_RACK],
        .client_id = member_state.attributes[ESK_ATTRIBUTE_CLIENT],
        .client_host = member_state.attributes[ESK_ATTRIBUTE_HOST],
        .topology_epoch = group_metadata->topology_epoch,
        .process_id = member_state.attributes[ESK_ATTRIBUTE_PROCESS],
        .assignment = show_assignment(call, group_metadata->layout, member_state.assigned),
        .target_assignment = show_assignment(
            call, group_metadata->layout,
            esk_partition_set_union(share, member_state.standby_target, &call->arena)),
    };
    member.client_tags.items =
        show_pairs(call, member_state.attributes[ESK_ATTRIBUTE_TAGS], &member.client_tags.count);
    if (member_state.attributes[ESK_ATTRIBUTE_ENDPOINT].size > 0) {
        struct esk_reader reader = esk_reader(member_state.attributes[ESK_ATTRIBUTE_ENDPOINT]);
        shown_endpoint *endpoint;
        member.user_endpoint = ESK_KAFKA_NEW(call, endpoint, 1);
        endpoint->port = esk_read_u16(&reader);
        endpoint->host = esk_read_bytes(&reader, esk_reader_left(&reader));
    }
    return member;
}

static void show_group(struct esk_kafka_call *call,
                       const struct esk_server_assigned_operation *operation,
                       struct eski_outcome outcome, void *shown) {
    const struct esk_kafka_streams_group_describe_request *request = call->request;
    const struct esk_membership *membership = &operation->membership;
    bool is_found = outcome.code == 0;
    shown_group *group = shown;
    *group = (shown_group){
        .error_code = outcome.code,
        .error_message = outcome.message,
        .group_id = operation->request.group,
        .group_state =
            esk_slice_text(is_found ? eski_kafka_group_state_names[operation->phase] : ""),
        .authorized_operations = is_found && request->include_authorized_operations
                                     ? eski_kafka_group_operations(call, operation->request.group)
                                     : ESKI_OPERATIONS_NOT_ASKED,
    };
    if (!is_found) {
        return;
    }
    const struct esk_group_metadata group_metadata = esk_group_metadata_of(membership);
    const struct esk_slice *shares = esk_membership_targets(membership, &call->arena);
    shown_member *members = ESK_KAFKA_ITEMS(call, group->members, membership->member_count);
    group->group_epoch = group->assignment_epoch = esk_epoch_of(operation->generation);
    group->assignor_name = esk_slice_text(esk_group_metadata_assignor(&group_metadata));
    group->topology = show_topology(call, &group_metadata);
    group->topology_description_status =
        request->include_topology_description ? DESCRIPTION_NOT_STORED : 0;
    for (uint32_t m = 0; m < membership->member_count; m++) {
        members[m] = show_member(call, &group_metadata,
                                 esk_member_state_of(&membership->members[m]), shares[m]);
    }
}

static void answer_groups(struct esk_kafka_call *call, const void *groups) {
    const struct esk_kafka_streams_group_describe_request *request = call->request;
    const struct esk_kafka_streams_group_describe_response response = {
        .groups = {groups, request->group_ids.count}};
    esk_kafka_answer(call, &response);
}

void esk_kafka_streams_group_describe(struct esk_kafka_call *call) {
    static const struct eski_description_ops ops = {true, sizeof(shown_group), show_group,
                                                    answer_groups};
    const struct esk_kafka_streams_group_describe_request *request = call->request;
    eski_describe_each(call, &ops, request->group_ids.items, request->group_ids.count);
}
