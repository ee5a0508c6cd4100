/* SPDX-License-Identifier: Apache-2.0 */
/* GET /cluster, and the operator commands that drain, resume or remove nodes and move
 * partitions. */
#include "base/version.h"
#include "broker/cluster/health/overview.h"
#include "broker/cluster/placement/admin.h"
#include "broker/report/health.h"
#include "broker/report/node_disks.h"
#include "broker/report/raft.h"
#include "catalogue/nodes/node_listeners.h"
#include "server/http/calls/api_cluster.h"
#include "server/http/calls/calls_private.h"

void eski_write_nodes(struct esk_json_writer *writer, const char *name,
                      const struct esk_node_set *set) {
    esk_json_write_key(writer, name);
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < set->count; i++) {
        esk_json_write_uint64(writer, set->nodes[i]);
    }
    esk_json_close_array(writer);
}

static void write_listeners(struct esk_json_writer *writer, const char *list) {
    esk_json_write_key(writer, "listeners");
    esk_json_open_array(writer);
    for (struct esk_node_listener listener; esk_node_listeners_next(&list, &listener);) {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "name");
        esk_json_write_string(writer, listener.name);
        esk_json_write_key(writer, "protocol");
        esk_json_write_string(writer, listener.protocol);
        esk_json_write_key(writer, "address");
        esk_json_write_string(writer, listener.address);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_disk_use(struct esk_json_writer *writer, struct esk_disk_use disk,
                           enum esk_plan_blocker blocker) {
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
    if (disk.total_bytes > 0) {
        esk_json_add_uint64(writer, "disk_total_bytes", disk.total_bytes);
        esk_json_add_uint64(
            writer, "disk_used_percent",
            (uint64_t)(100 * (double)disk.used_bytes / (double)disk.total_bytes + 0.5));
    }
    if (blocker != ESK_BLOCKER_NONE) {
        esk_json_add_text(writer, "disk_blocker", blockers[blocker][0]);
        esk_json_add_text(writer, "disk_advice", blockers[blocker][1]);
    }
}

static void write_node(struct esk_json_writer *writer, const struct esk_node_overview *node,
                       bool is_self, enum esk_plan_blocker blocker) {
    static const char *const states[] = {"joining", "active", "draining", "removing"};
    static const char *const healths[] = {"dead", "unknown", "stalled", "alive"};
    const struct esk_node *member = node->member;
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "node", member->id);
    esk_json_add_text(writer, "state", states[member->state]);
    esk_json_add_text(writer, "health", healths[node->liveness]);
    esk_json_add_text_or_null(writer, "name", member->name);
    esk_json_add_text_or_null(writer, "rack", node->rack);
    esk_json_add_text_or_null(writer, "address", member->address);
    esk_json_add_text_or_null(writer, "http", member->http);
    esk_json_add_text_or_null(writer, "binary", member->binary);
    esk_json_add_text_or_null(writer, "kafka", node->kafka);
    if (node->listeners[0] != '\0') {
        write_listeners(writer, node->listeners);
    }
    if (member->security != nullptr) {
        esk_json_add_text(writer, "security", member->security);
    }
    esk_json_add_text_or_null(writer, "version", is_self ? ESK_VERSION : member->version);
    esk_json_add_text_or_null(writer, "commit", is_self ? esk_git_commit : member->commit);
    esk_json_add_uint64(writer, "feature_level", member->level);
    esk_json_add_uint64(writer, "replicas", node->replicas);
    esk_json_add_uint64(writer, "leaders", node->leaders);
    write_disk_use(writer, node->disk, blocker);
    esk_json_close_object(writer);
}

void eski_write_placement(struct esk_json_writer *writer,
                          const struct esk_raft_group_overview *group) {
    bool is_catalogue = group->group_id == ESK_CATALOGUE_GROUP;
    const char *internal = is_catalogue ? "$catalogue" : ESK_OFFSETS_TOPIC;
    esk_json_add_text(writer, "topic", group->topic != nullptr ? group->topic : internal);
    esk_json_add_uint64(writer, "partition", is_catalogue ? 0 : group->partition);
    esk_json_write_key(writer, "leader");
    if (group->replica_set.leader != 0) {
        esk_json_write_uint64(writer, group->replica_set.leader);
    } else {
        esk_json_write_null(writer);
    }
    esk_json_add_text(writer, "condition", esk_partition_condition_name(group->condition));
    eski_write_nodes(writer, "replicas", &group->replica_set.replicas);
    eski_write_nodes(writer, "in_sync", &group->replica_set.in_sync);
    eski_write_nodes(writer, "adding", &group->replica_set.adding);
    eski_write_nodes(writer, "leaving", &group->replica_set.leaving);
    esk_json_write_key(writer, "pinned");
    esk_json_write_bool(writer, group->replica_set.is_pinned);
    esk_json_add_uint64(writer, "size_bytes", group->size_bytes);
    esk_json_add_uint64(writer, "remaining_bytes", group->behind_bytes);
    if (group->remaining_s > 0) {
        esk_json_add_uint64(writer, "remaining_seconds", group->remaining_s);
    }
    if (group->reason != nullptr) {
        esk_json_add_text(writer, "reason", group->reason);
    }
}

static void write_group(struct esk_json_writer *writer,
                        const struct esk_raft_group_overview *group) {
    esk_json_open_object(writer);
    eski_write_placement(writer, group);
    esk_json_close_object(writer);
}

static void write_groups(const struct esk_caller *caller, struct esk_json_writer *writer,
                         const char *name, const struct esk_raft_group_overview *groups,
                         uint32_t count) {
    esk_json_write_key(writer, name);
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < count && i < ESK_OVERVIEW_ROWS_MAX; i++) {
        if (groups[i].topic == nullptr ||
            !esk_caller_is_denied(caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC,
                                  esk_slice_text(groups[i].topic))) {
            write_group(writer, &groups[i]);
        }
    }
    esk_json_close_array(writer);
}

static void write_disks(struct esk_json_writer *writer, const struct esk_node_disks *disks) {
    esk_json_write_key(writer, "disks");
    esk_json_open_array(writer);
    for (const struct esk_node_disk *disk = disks->nodes; disk < disks->nodes + disks->count;
         disk++) {
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "node", disk->node);
        esk_json_add_uint64(writer, "records_bytes", disk->records_bytes);
        esk_json_write_key(writer, "free_bytes");
        if (disk->has_free_bytes) {
            esk_json_write_uint64(writer, disk->free_bytes);
        } else {
            esk_json_write_null(writer);
        }
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

/* `disks` is nullptr unless the request asked for them. */
static void respond_overview(struct esk_request *request, const struct esk_node_disks *disks) {
    struct esk_cluster_overview overview;
    enum esk_plan_blocker blockers[ESK_NODES_MAX];
    esk_broker_overview(request->broker, &overview);
    esk_broker_disk_blockers(request->broker, blockers);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "cluster_id", overview.id);
    esk_json_add_uint64(&writer, "node", overview.node);
    esk_json_add_uint64(&writer, "feature_level", overview.level);
    esk_json_add_uint64(&writer, "rebuild_after_ms", overview.rebuild_after_ms);
    esk_json_add_uint64(&writer, "balance_disk_percent", overview.balance_disk_percent);
    esk_json_write_key(&writer, "nodes");
    esk_json_open_array(&writer);
    for (uint32_t i = 0; i < overview.node_count; i++) {
        write_node(&writer, &overview.nodes[i], overview.nodes[i].id == overview.node, blockers[i]);
    }
    esk_json_close_array(&writer);
    esk_json_add_uint64(&writer, "internal_partitions", overview.internal);
    esk_json_write_key(&writer, "partitions");
    esk_json_open_object(&writer);
    esk_json_add_uint64(&writer, "total", overview.groups);
    esk_json_add_uint64(&writer, "leaderless", overview.leaderless);
    esk_json_add_uint64(&writer, "without_majority", overview.faults[ESK_PARTITION_NO_MAJORITY]);
    esk_json_add_uint64(&writer, "without_room", overview.faults[ESK_PARTITION_NO_ROOM]);
    esk_json_add_uint64(&writer, "under_replicated", overview.under_replicated);
    esk_json_add_uint64(&writer, "displaced_leaders", overview.displaced);
    esk_json_add_uint64(&writer, "moving", overview.moving);
    uint32_t held_back;
    esk_json_add_uint64(&writer, "to_move", esk_broker_moves_due(request->broker, &held_back));
    esk_json_add_uint64(&writer, "held_back", held_back);
    esk_json_close_object(&writer);
    write_groups(&request->caller, &writer, "unavailable", overview.outages, overview.unavailable);
    write_groups(&request->caller, &writer, "moves", overview.moves, overview.moving);
    write_groups(&request->caller, &writer, "catching_up", overview.copies, overview.catching_up);
    if (disks != nullptr) {
        write_disks(&writer, disks);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

struct overview_call {
    struct esk_request *request;
    bool has_disks;
    struct esk_node_disks disks;
};

enum esk_err eski_cluster_read(struct esk_request *request, const struct esk_json_value *,
                               struct esk_error *error) {
    struct overview_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter disks = {.name = "disks", .high = 1};
    enum esk_err err = esk_query_read(request, &disks, 1, error);
    call->has_disks = disks.number == 1;
    return err;
}

static void on_disks(struct esk_node_disks *disks) {
    respond_overview(ESK_CONTAINER(disks, struct overview_call, disks)->request, disks);
}

void eski_cluster_run(struct esk_request *request) {
    struct overview_call *call = esk_request_call(request, sizeof *call);
    if (call->has_disks) {
        call->disks.done = on_disks;
        esk_broker_collect_node_disks(request->broker, &call->disks);
    } else {
        respond_overview(request, nullptr);
    }
}

void eski_cluster_topic_run(struct esk_request *request) {
    struct esk_topic_view view;
    if (esk_request_refuse_if_denied(request, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC,
                                     request->parameters[0]) ||
        !eski_topic_find_or_refuse(request, request->parameters[0], &view)) {
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "partitions");
    esk_json_open_array(&writer);
    for (uint32_t i = 0; i < view.partition_count; i++) {
        const struct esk_raft_group_overview group =
            esk_broker_raft_group_overview(request->broker, esk_partition_group(&view.groups, i));
        write_group(&writer, &group);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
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

enum esk_err eski_node_read(struct esk_request *request, const struct esk_json_value *,
                            struct esk_error *error) {
    struct node_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter node = {.name = "node", .low = 1, .high = INT32_MAX};
    enum esk_err err = esk_parameter_read(&node, request->parameters[0], error);
    call->operation.node = (uint32_t)node.number;
    return err;
}

static void node_changed(struct esk_node_change *operation, enum esk_err err) {
    respond_accepted(ESK_CONTAINER(operation, struct node_call, operation)->request, err,
                     &operation->change.error);
}

static void change_node(struct esk_request *request, enum esk_node_state state) {
    struct node_call *call = esk_request_call(request, sizeof *call);
    call->operation.state = state;
    call->operation.done = node_changed;
    esk_broker_node_change(request->broker, &call->operation);
}

void eski_node_drain_run(struct esk_request *request) {
    change_node(request, ESK_NODE_DRAINING);
}

void eski_node_resume_run(struct esk_request *request) {
    change_node(request, ESK_NODE_ACTIVE);
}

void eski_node_remove_run(struct esk_request *request) {
    change_node(request, ESK_NODE_REMOVING);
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
