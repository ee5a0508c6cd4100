/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the groups whose commits a mirror has written, so that a round notices their deletion on
 * the source, also after a change of the catalogue's leader. */
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/round_private.h"

#include "groups/offsets/offsets.h"

#define NAMES_BYTES_MAX (4u << 20) /* The response must fit a peer message. */
#define CALLS_IN_FLIGHT 16

static struct esk_mirror_groups_call *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct esk_mirror_groups_call, rpc);
}

/* --- The coordinator's side --- */

struct listing {
    const struct esk_mirror_groups_call *call;
    struct esk_buffer names;
};

static bool has_copies(const struct listing *listing, const struct esk_commits *commits) {
    for (size_t i = 0; i < commits->count; i++) {
        const struct esk_committed *commit = &commits->items[i];
        if (esk_committed_origin(commit) != ESK_COMMIT_MIRRORED) {
            continue;
        }
        const struct esk_topic *topic =
            esk_catalogue_topic(&listing->call->rpc.server->catalogue, commit->topic);
        if (topic != nullptr && topic->mirror_id == listing->call->mirror_id &&
            esk_topic_is_following(topic)) {
            return true;
        }
    }
    return false;
}

static void list_group(void *context, const struct esk_consumer_group_state *group) {
    struct listing *listing = context;
    if (listing->names.size < NAMES_BYTES_MAX &&
        (has_copies(listing, &group->commits) || has_copies(listing, &group->source_commits))) {
        esk_buffer_u32(&listing->names, (uint32_t)group->name_size);
        esk_buffer_append(&listing->names, group->name, group->name_size);
    }
}

static void serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct listing listing = {.call = call_of(rpc)};
    esk_offsets_each(rpc->server->owned->offsets[rpc->group_id - ESK_FIRST_OFFSET_GROUP],
                     list_group, &listing);
    call_of(rpc)->names = esk_arena_copy(rpc->arena, esk_buffer_slice(&listing.names));
    esk_buffer_fini(&listing.names);
    esk_rpc_respond(rpc, ESK_OK);
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, call_of(rpc)->mirror_id);
}

static void serde_names(struct esk_serde *serde, struct esk_rpc *rpc) {
    esk_serde_bytes(serde, &call_of(rpc)->names);
}

const struct esk_rpc_kind esk_mirror_groups_rpc = {
    .number = ESK_RPC_MIRROR_GROUPS,
    .size = sizeof(struct esk_mirror_groups_call),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_names,
    .serve = serve,
};

/* --- The round's step --- */

struct search {
    struct esk_rpc_round calls;
    struct eski_round *round;
};

static struct eski_round *round_of(struct esk_rpc_round *calls) {
    return ESK_CONTAINER(calls, struct search, calls)->round;
}

static bool prepare_call(struct esk_rpc_round *calls, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    rpc->arena = &call_of(rpc)->arena;
    call_of(rpc)->mirror_id = round_of(calls)->step.mirror_id;
    return !round_of(calls)->is_cancelled;
}

static void collect_call(struct esk_rpc_round *calls, size_t index, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct eski_round *round = round_of(calls);
    if (err != ESK_OK) {
        eski_round_fail(
            round, ESK_ERR_UNAVAILABLE,
            "the coordinator of the local offset partition %zu did not list its groups: %s", index,
            rpc->error.text);
    }
    for (struct esk_reader names = esk_reader(call_of(rpc)->names);
         err == ESK_OK && !names.failed && esk_reader_left(&names) > 0;) {
        const struct esk_slice name = esk_read_bytes(&names, esk_read_u32(&names));
        if (name.size > 0 && esk_mirror_patterns_match_group(&round->group_patterns, name)) {
            esk_map_put(&round->unlisted_groups, name, round);
        }
    }
    esk_arena_fini(&call_of(rpc)->arena);
}

static void end_search(struct esk_rpc_round *calls) {
    eski_round_release(round_of(calls));
}

void eski_round_find_mirrored_groups(struct eski_round *round) {
    if (round->group_patterns.included_count == 0 || round->mirror.following_count == 0) {
        return;
    }
    struct search *search = eski_round_allocate(round, 1, sizeof(*search));
    *search = (struct search){{.kind = &esk_mirror_groups_rpc,
                               .count = round->step.shard->broker->options.offset_partitions,
                               .width = CALLS_IN_FLIGHT,
                               .prepare = prepare_call,
                               .collect = collect_call,
                               .done = end_search},
                              round};
    round->holds++;
    esk_rpc_round_start(round->step.shard, &search->calls);
}
