/* SPDX-License-Identifier: Apache-2.0 */
/* GET /cluster, and the operator commands that drain, resume or remove nodes and move
 * partitions. */
#include "base/min_max.h"
#include "base/version.h"
#include "broker/cluster/health/overview.h"
#include "broker/cluster/placement/admin.h"
#include "broker/report/health.h"
#include "broker/report/node_disks.h"
#include "broker/report/raft.h"
#include "catalogue/nodes/node_listeners.h"
#include "server/http/calls/api_cluster.h"
#include "server/http/calls/calls_private.h"

#include <stdio.h>

/* What GET /cluster reports. */
struct report {
    struct esk_cluster_overview overview;
    enum esk_plan_blocker blockers[ESK_NODES_MAX];
};

/* Partitions of which the caller sees those whose topics no ACL hides. */
struct sample {
    const struct esk_caller *caller;
    const struct esk_raft_group_overview *groups;
};

static const char *const blockers[ESK_BLOCKER_COUNT][2] = {
    [ESK_BLOCKER_NO_TARGET] = {"no_target", "no other node has room for its partitions; add "
                                            "a node or disk space, or lower the retention"},
    [ESK_BLOCKER_RACKS] = {"racks", "its partitions would lose a rack on the nodes that have "
                                    "room; add a node or disk space in its rack"},
    [ESK_BLOCKER_PINNED] = {"pinned", "its partitions are pinned; move or unpin them with "
                                      "esk cluster move"},
    [ESK_BLOCKER_REPLICA_DOWN] = {"replica_down", "its partitions have a replica on a node "
                                                  "that is down; start or remove that node"},
    [ESK_BLOCKER_RECENTLY_LEFT] = {"recently_left",
                                   "the nodes with room were above the threshold a short while "
                                   "ago; wait, or use esk cluster move"},
    [ESK_BLOCKER_OTHER_FILES] = {"other_files", "it holds no records that could move; look "
                                                "for other files on its disk"},
};

static void write_listeners(struct esk_json_writer *writer, const void *context, size_t) {
    const char *list = context;
    for (struct esk_node_listener listener; esk_node_listeners_next(&list, &listener);) {
        char protocol[16];
        (void)snprintf(protocol, sizeof protocol, "%.*s", (int)listener.protocol.size,
                       (const char *)listener.protocol.data);
        ESK_WRITE(writer, listener,
                  {.name = listener.name, .protocol = protocol, .address = listener.address});
    }
}

static void write_node(struct esk_json_writer *writer, const void *context, size_t index) {
    static const char *const states[] = {"joining", "active", "draining", "removing"};
    static const char *const healths[] = {"dead", "unknown", "stalled", "alive"};
    const struct report *report = context;
    const struct esk_node_overview *node = &report->overview.nodes[index];
    const struct esk_node *member = node->member;
    const bool is_self = node->id == report->overview.node, has_disk = node->disk.total_bytes > 0;
    const double used =
        has_disk ? 100 * (double)node->disk.used_bytes / (double)node->disk.total_bytes : 0;
    ESK_WRITE(writer, node,
              {.node = member->id,
               .state = states[member->state],
               .health = healths[node->liveness],
               .name = esk_text_if_any(member->name),
               .rack = esk_text_if_any(node->rack),
               .address = esk_text_if_any(member->address),
               .http = esk_text_if_any(member->http),
               .binary = esk_text_if_any(member->binary),
               .kafka = esk_text_if_any(node->kafka),
               .listeners = {write_listeners, node->listeners, node->listeners[0] != '\0'},
               .security = esk_text(member->security),
               .version = esk_text_if_any(is_self ? ESK_VERSION : member->version),
               .commit = esk_text_if_any(is_self ? esk_git_commit : member->commit),
               .feature_level = member->level,
               .replicas = node->replicas,
               .leaders = node->leaders,
               .disk_total_bytes = {has_disk, node->disk.total_bytes},
               .disk_used_percent = {has_disk, (uint64_t)(used + 0.5)},
               .disk_blocker = blockers[report->blockers[index]][0],
               .disk_advice = esk_text(blockers[report->blockers[index]][1])});
}

struct esk_output_placement eski_placement(const struct esk_raft_group_overview *group) {
    bool is_catalogue = group->group_id == ESK_CATALOGUE_GROUP;
    const char *internal = is_catalogue ? "$catalogue" : ESK_OFFSETS_TOPIC;
    return (struct esk_output_placement){
        .topic = esk_text(group->topic != nullptr ? group->topic : internal),
        .partition = is_catalogue ? 0 : group->partition,
        .leader = {group->replica_set.leader != 0, group->replica_set.leader},
        .condition = esk_text(esk_partition_condition_name(group->condition)),
        .replicas = eski_nodes(&group->replica_set.replicas),
        .in_sync = eski_nodes(&group->replica_set.in_sync),
        .adding = eski_nodes(&group->replica_set.adding),
        .leaving = eski_nodes(&group->replica_set.leaving),
        .pinned = group->replica_set.is_pinned,
        .size_bytes = group->size_bytes,
        .remaining_bytes = group->behind_bytes,
        .remaining_seconds = {group->remaining_s > 0, group->remaining_s},
        .reason = group->reason,
    };
}

static void write_sample(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct sample *sample = context;
    const struct esk_raft_group_overview *group = &sample->groups[index];
    if (group->topic == nullptr ||
        !esk_caller_is_denied(sample->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC,
                              esk_slice_text(group->topic))) {
        ESK_WRITE(writer, placement, eski_placement(group));
    }
}

static struct esk_output_array array_of(const struct sample *sample, uint32_t count) {
    return (struct esk_output_array){write_sample, sample, ESK_MIN(count, ESK_OVERVIEW_ROWS_MAX)};
}

static void write_disk(struct esk_json_writer *writer, const void *disks, size_t index) {
    const struct esk_node_disk *disk = (const struct esk_node_disk *)disks + index;
    ESK_WRITE(writer, node_disk,
              {.node = disk->node,
               .records_bytes = disk->records_bytes,
               .free_bytes = {disk->has_free_bytes, disk->free_bytes}});
}

struct overview_call {
    struct esk_request *request;
    struct esk_node_disks disks; /* They stay empty unless the request asks for them. */
};

static void respond_overview(struct esk_node_disks *disks) {
    struct esk_request *request = ESK_CONTAINER(disks, struct overview_call, disks)->request;
    const struct esk_caller *caller = &request->caller;
    struct report report;
    const struct esk_cluster_overview *overview = &report.overview;
    uint32_t held_back;
    esk_broker_overview(request->broker, &report.overview);
    esk_broker_disk_blockers(request->broker, report.blockers);
    const uint32_t to_move = esk_broker_moves_due(request->broker, &held_back);
    const struct esk_output_partition_counts counts = {
        .total = overview->groups,
        .leaderless = overview->leaderless,
        .without_majority = overview->faults[ESK_PARTITION_NO_MAJORITY],
        .without_room = overview->faults[ESK_PARTITION_NO_ROOM],
        .under_replicated = overview->under_replicated,
        .displaced_leaders = overview->displaced,
        .moving = overview->moving,
        .to_move = to_move,
        .held_back = held_back,
    };
    const struct sample outages = {caller, overview->outages}, moves = {caller, overview->moves},
                        copies = {caller, overview->copies};
    ESK_RESPOND(request, 200, cluster_response,
                {.cluster_id = esk_text(overview->id),
                 .node = overview->node,
                 .feature_level = overview->level,
                 .rebuild_after_ms = overview->rebuild_after_ms,
                 .balance_disk_percent = overview->balance_disk_percent,
                 .nodes = {write_node, &report, overview->node_count},
                 .internal_partitions = overview->internal,
                 .partitions = &counts,
                 .unavailable = array_of(&outages, overview->unavailable),
                 .moves = array_of(&moves, overview->moving),
                 .catching_up = array_of(&copies, overview->catching_up),
                 .disks = {write_disk, disks->nodes, disks->count}});
}

void eski_cluster_run(struct esk_request *request) {
    struct overview_call *call = esk_request_call(request, sizeof *call);
    call->disks.done = respond_overview;
    if (esk_input_cluster(request)->disks) {
        esk_broker_collect_node_disks(request->broker, &call->disks);
    } else {
        respond_overview(&call->disks);
    }
}

struct topic_placements {
    struct esk_broker_shard *shard;
    struct esk_topic_view view;
};

static void write_placement(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct topic_placements *topic = context;
    const struct esk_raft_group_overview group = esk_broker_raft_group_overview(
        topic->shard, esk_partition_group(&topic->view.groups, (uint32_t)index));
    ESK_WRITE(writer, placement, eski_placement(&group));
}

void eski_cluster_topic_run(struct esk_request *request) {
    struct topic_placements topic = {.shard = request->broker};
    if (!esk_request_refuse_if_denied(request, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC,
                                      request->parameters[0]) &&
        eski_topic_find_or_refuse(request, request->parameters[0], &topic.view)) {
        ESK_RESPOND(request, 200, cluster_topic_response,
                    {.partitions = {write_placement, &topic, topic.view.partition_count}});
    }
}

/* Responds with 202 once the change is committed in the catalogue. The replicas move after the
 * response. */
static void respond_accepted(struct esk_request *request, enum esk_err err,
                             const struct esk_error *error) {
    if (err != ESK_OK) {
        esk_respond_error(request, err, error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_close_object(&writer);
    esk_respond(request, 202);
}

/* --- Draining, resuming and removing nodes --- */

struct node_call {
    struct esk_request *request;
    struct esk_node_change operation;
};

static void node_changed(struct esk_node_change *operation, enum esk_err err) {
    respond_accepted(ESK_CONTAINER(operation, struct node_call, operation)->request, err,
                     &operation->change.error);
}

static void change_node(struct esk_request *request, uint32_t node, enum esk_node_state state) {
    struct node_call *call = esk_request_call(request, sizeof *call);
    call->operation.node = node;
    call->operation.state = state;
    call->operation.done = node_changed;
    esk_broker_node_change(request->broker, &call->operation);
}

void eski_node_drain_run(struct esk_request *request) {
    change_node(request, esk_input_node_drain(request)->node, ESK_NODE_DRAINING);
}

void eski_node_resume_run(struct esk_request *request) {
    change_node(request, esk_input_node_resume(request)->node, ESK_NODE_ACTIVE);
}

void eski_node_remove_run(struct esk_request *request) {
    change_node(request, esk_input_node_remove(request)->node, ESK_NODE_REMOVING);
}

/* --- Moving partitions between nodes --- */

struct move_call {
    struct esk_request *request;
    struct esk_move move;
};

static void move_begun(struct esk_move *move, enum esk_err err) {
    respond_accepted(ESK_CONTAINER(move, struct move_call, move)->request, err,
                     &move->change.error);
}

void eski_move_run(struct esk_request *request) {
    struct move_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_move *input = esk_input_move(request);
    request->target = input->topic;
    if (esk_request_refuse_if_denied(request, ESK_ACL_ALTER, ESK_RESOURCE_TOPIC, input->topic)) {
        return;
    }
    static_assert(ESK_INPUT_MOVE_NODES_MAX == ESK_NODES_MAX);
    call->move = (struct esk_move){.topic = input->topic,
                                   .partition = input->partition,
                                   .nodes.count = input->nodes.count,
                                   .done = move_begun};
    memcpy(call->move.nodes.nodes, input->nodes.items, input->nodes.count * sizeof(uint32_t));
    esk_broker_move(request->broker, &call->move);
}
