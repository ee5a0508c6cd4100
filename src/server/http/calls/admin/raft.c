/* SPDX-License-Identifier: Apache-2.0 */
/* GET /raft lists the Raft groups with their role, term, indexes and replicas. */
#include "broker/report/raft.h"
#include "server/http/calls/calls_private.h"

#define GROUP_BYTES_MAX 1200 /* The JSON size of one group with the most replicas. */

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

static void write_replicas(struct esk_json_writer *writer, const struct esk_raft_status *group) {
    esk_json_write_key(writer, "replicas");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < group->replica_count; i++) {
        const struct esk_raft_member *replica = &group->replicas[i];
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "node", replica->node);
        esk_json_write_key(writer, "voter");
        esk_json_write_bool(writer, replica->voter);
        esk_json_add_uint64(writer, "match_index", replica->match_index);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_group(struct esk_json_writer *writer, const struct esk_raft_status *group) {
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "group_id", group->group_id);
    esk_json_write_key(writer, "topic");
    if (group->topic != nullptr) {
        esk_json_write_text(writer, group->topic);
        esk_json_add_uint64(writer, "partition", group->partition);
    } else {
        esk_json_write_null(writer);
        esk_json_write_key(writer, "partition");
        esk_json_write_null(writer);
    }
    esk_json_write_key(writer, "role");
    esk_json_write_text(writer, group->is_lost ? "lost" : role_name(group->role));
    esk_json_add_uint64(writer, "term", group->term);
    esk_json_write_key(writer, "leader");
    if (group->leader) {
        esk_json_write_uint64(writer, group->leader);
    } else {
        esk_json_write_null(writer);
    }
    esk_json_add_uint64(writer, "last_index", group->last_index);
    esk_json_add_uint64(writer, "commit_index", group->commit_index);
    esk_json_add_uint64(writer, "applied_index", group->applied_index);
    write_replicas(writer, group);
    esk_json_close_object(writer);
}

static bool fill_raft(struct esk_request *request, struct esk_buffer *out) {
    struct raft_call *call = esk_request_call(request, sizeof *call);
    const struct esk_raft_listing *listing = &call->listing;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) { /* The list is never empty: the catalogue's group comes first. */
        esk_json_open_object(&writer);
        esk_json_add_uint64(&writer, "node", listing->node);
        esk_json_write_key(&writer, "partitions");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < listing->count) {
        if (out->size + GROUP_BYTES_MAX > ESK_FILL_BYTES) {
            return false;
        }
        const struct esk_raft_status *group = &listing->groups[request->position++];
        if (group->is_there) {
            write_group(&writer, group);
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void clean_raft(struct esk_request *request) {
    struct raft_call *call = esk_request_call(request, sizeof *call);
    esk_raft_listing_fini(&call->listing);
}

static void listed(struct esk_raft_listing *listing) {
    struct esk_request *request = ESK_CONTAINER(listing, struct raft_call, listing)->request;
    request->clean = clean_raft;
    esk_respond_fill(request, fill_raft);
}

void eski_raft_run(struct esk_request *request) {
    struct raft_call *call = esk_request_call(request, sizeof *call);
    call->listing.done = listed;
    esk_broker_list_raft_groups(request->broker, &call->listing);
}
