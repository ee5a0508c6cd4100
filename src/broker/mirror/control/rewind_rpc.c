/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's side of a fail-over's choice between a client's commits and the source's last
 * known positions (groups/offsets/source_commits.h). As in a promotion, a group that has moved with
 * an earlier switch is never rewound. */
#include "broker/mirror/control/commits_private.h"
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/patterns.h"

#include <stdlib.h>

#define ENTRY_COMMITS_MAX 1000 /* About 4 MiB if all have the longest metadata. */

struct write {
    struct esk_submit submit;
    struct esk_mirror_rewind_call *call;
};

struct search {
    struct esk_mirror_rewind_call *call;
    struct esk_partition *log;
    struct esk_u64_map topics;
    struct esk_mirror_patterns patterns;
};

static struct esk_mirror_rewind_call *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct esk_mirror_rewind_call, rpc);
}

static void release(struct esk_mirror_rewind_call *call, enum esk_err err) {
    call->err = err != ESK_OK ? err : call->err;
    if (--call->holds == 0) {
        esk_rpc_respond(&call->rpc, call->err);
    }
}

static void on_written(struct esk_submit *submit, enum esk_err err) {
    struct write *write = ESK_CONTAINER(submit, struct write, submit);
    release(write->call, err);
    free(write);
}

static void overwrite(const struct search *search, struct esk_slice group,
                      const struct esk_committed *changes, size_t count) {
    for (size_t i = 0; i < count; i += ENTRY_COMMITS_MAX) {
        const size_t part = count - i < ENTRY_COMMITS_MAX ? count - i : ENTRY_COMMITS_MAX;
        struct write *write = esk_alloc(sizeof(*write));
        *write = (struct write){{.kind = ESK_ENTRY_OFFSETS,
                                 .strict = true,
                                 .block = esk_offsets_override_payload(group, changes + i, part),
                                 .done = on_written},
                                search->call};
        search->call->holds++;
        esk_partition_submit(search->log, &write->submit);
    }
}

static void compare_group(void *context, const struct esk_consumer_group_state *state) {
    struct search *search = context;
    struct esk_mirror_rewind_call *call = search->call;
    const struct esk_slice name = esk_consumer_group_name(state);
    if (state->source_commits.count == 0 ||
        !esk_mirror_patterns_match_group(&search->patterns, name)) {
        return;
    }
    const bool has_moved =
        eski_mirrored_group_has_moved(call->rpc.server, call->mirror_id, &state->commits);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer changes = {};
    for (size_t i = 0; i < state->source_commits.count; i++) {
        const struct esk_committed *source = &state->source_commits.items[i];
        const uint64_t there = esk_committed_position(source);
        const uint64_t here = esk_committed_position(
            esk_commits_find(&state->commits, source->topic, source->partition));
        if (esk_u64_map_get(&search->topics, source->topic) != nullptr && here != there &&
            !(has_moved && (there == ESK_NO_COMMIT || here > there))) {
            struct esk_committed change = *source;
            change.offset = there;
            change.negative_offset = 0;
            esk_buffer_append(&changes, &change, sizeof(change));
        }
    }
    if (changes.size == 0) {
        return;
    }
    if (call->group_count++ == 0) {
        call->first_group = esk_arena_copy(call->rpc.arena, name);
    }
    if (eski_mirrored_group_has_members(state, eski_consumer_group_find(call->rpc.server, name))) {
        call->running_group = esk_arena_copy(call->rpc.arena, name);
    } else if (call->overwrites) {
        overwrite(search, name, (const void *)changes.data,
                  changes.size / sizeof(struct esk_committed));
    }
}

static void serve(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_mirror_rewind_call *call = call_of(rpc);
    const struct esk_catalogue *catalogue = &rpc->server->catalogue;
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, call->mirror_id);
    struct search search = {.call = call, .log = partition};
    for (size_t i = 0; i < call->topic_count; i++) {
        struct esk_topic *topic = esk_catalogue_topic(catalogue, call->topics[i]);
        if (topic != nullptr && esk_topic_is_following(topic)) {
            esk_u64_map_put(&search.topics, call->topics[i], topic);
        }
    }
    call->group_count = 0;
    call->first_group = call->running_group = esk_slice_text("");
    call->err = ESK_OK;
    call->holds = 1;
    enum esk_err err = ESK_OK;
    if (mirror != nullptr) {
        err = esk_mirror_patterns_init(&search.patterns, mirror->settings.groups, &rpc->error);
        if (err == ESK_OK) {
            esk_offsets_each(rpc->server->owned->offsets[rpc->group_id - ESK_FIRST_OFFSET_GROUP],
                             compare_group, &search);
        }
        esk_mirror_patterns_fini(&search.patterns);
    }
    esk_u64_map_fini(&search.topics);
    release(call, err);
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_mirror_rewind_call *call = call_of(rpc);
    ESK_SERDE(serde, call->mirror_id);
    ESK_SERDE(serde, call->overwrites);
    ESK_SERDE_ARRAY(serde, call->topics, call->topic_count);
    for (size_t i = 0; i < call->topic_count; i++) {
        ESK_SERDE(serde, call->topics[i]);
    }
}

static void serde_groups(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, call_of(rpc)->group_count);
    esk_serde_bytes(serde, &call_of(rpc)->first_group);
    esk_serde_bytes(serde, &call_of(rpc)->running_group);
}

const struct esk_rpc_kind esk_mirror_rewind_rpc = {
    .number = ESK_RPC_MIRROR_REWIND,
    .size = sizeof(struct esk_mirror_rewind_call),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_groups,
    .serve = serve,
};
