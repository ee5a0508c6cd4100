/* SPDX-License-Identifier: Apache-2.0 */
/* GET /raft lists the Raft groups with their role, term, indexes and replicas. */
#include "broker/report/raft.h"
#include "server/http/calls/api_cluster.h"
#include "server/http/calls/calls_private.h"

struct raft_call {
    struct esk_request *request;
    struct esk_raft_listing listing;
};

static const char *role_name(enum esk_role role) {
    switch (role) {
    case ESK_ROLE_FOLLOWER:
        return "follower";
    case ESK_ROLE_CANDIDATE:
        return "candidate";
    case ESK_ROLE_LEADER:
        return "leader";
    }
    return "unknown";
}

static void write_replica(struct esk_json_writer *writer, const void *replicas, size_t index) {
    const struct esk_raft_member *replica = (const struct esk_raft_member *)replicas + index;
    ESK_WRITE(
        writer, raft_replica,
        {.node = replica->node, .voter = replica->voter, .match_index = replica->match_index});
}

static void write_group(struct esk_json_writer *writer, const void *groups, size_t index) {
    const struct esk_raft_status *group = (const struct esk_raft_status *)groups + index;
    if (group->is_there) {
        ESK_WRITE(writer, raft_group,
                  {.group_id = group->group_id,
                   .topic = esk_text(group->topic),
                   .partition = {group->topic != nullptr, group->partition},
                   .role = group->is_lost ? "lost" : role_name(group->role),
                   .term = group->term,
                   .leader = {group->leader != 0, group->leader},
                   .last_index = group->last_index,
                   .commit_index = group->commit_index,
                   .applied_index = group->applied_index,
                   .replicas = {write_replica, group->replicas, group->replica_count}});
    }
}

static void clean_raft(struct esk_request *request) {
    struct raft_call *call = esk_request_call(request, sizeof *call);
    esk_raft_listing_fini(&call->listing);
}

static void listed(struct esk_raft_listing *listing) {
    struct esk_request *request = ESK_CONTAINER(listing, struct raft_call, listing)->request;
    request->clean = clean_raft;
    ESK_RESPOND_IN_PIECES(
        request, 200, raft_response,
        {.node = listing->node, .partitions = {write_group, listing->groups, listing->count}});
}

void eski_raft_run(struct esk_request *request) {
    struct raft_call *call = esk_request_call(request, sizeof *call);
    call->listing.done = listed;
    esk_broker_list_raft_groups(request->broker, &call->listing);
}
