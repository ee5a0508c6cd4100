/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the tier manager's RPCs on a Raft group's leader. The tier manager may be on another
 * node. */
#include "broker/tier/tier_manager_private.h"

#include "broker/core/coordinator_term.h"
#include "broker/metadata/replica_set.h"

#include "base/min_max.h"
#include "groups/offsets/queue_rows.h"

#include <inttypes.h>

/* The most committed offsets in one entry, which then has about 4 MiB with maximum metadata. */
#define COMMITS_PER_ENTRY 1000

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_tier_rpc *asked = (struct eski_tier_rpc *)rpc;
    ESK_SERDE(serde, asked->request);
    esk_serde_bytes(serde, &asked->bytes);
    esk_serde_require(serde, asked->request <= ESKI_TIER_RPC_SET_COMMITS);
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_tier_rpc *asked = (struct eski_tier_rpc *)rpc;
    ESK_SERDE(serde, asked->stats.start_offset);
    ESK_SERDE(serde, asked->stats.local_offset);
    ESK_SERDE(serde, asked->stats.remote_offset);
    ESK_SERDE(serde, asked->stats.end_offset);
    ESK_SERDE(serde, asked->stats.object_count);
    ESK_SERDE(serde, asked->stats.remote_bytes);
    ESK_SERDE(serde, asked->stats.local_bytes);
    ESK_SERDE(serde, asked->stats.pending_bytes);
    esk_serde_bytes(serde, &asked->answer);
}

/* Appends the payload with a size prefix, and releases it. */
static void append_entry(struct esk_buffer *out, struct esk_block *payload) {
    esk_buffer_u32(out, payload->size);
    esk_buffer_append(out, payload->data, payload->size);
    esk_block_release(payload);
}

/* Appends entries with a group's committed offsets. For a share group, these are its start
 * offsets. */
static void append_commits(void *out, const struct esk_consumer_group_state *group) {
    const struct esk_slice name = esk_consumer_group_name(group);
    if (group->is_queue) {
        append_entry(out, esk_queue_state_payload(group, esk_slice(nullptr, 0)));
    }
    for (size_t i = 0; i < group->commits.count; i += COMMITS_PER_ENTRY) {
        size_t left = group->commits.count - i;
        append_entry(out, esk_offsets_commit_payload(name, &group->commits.items[i],
                                                     ESK_MIN(left, COMMITS_PER_ENTRY)));
    }
}

static void answer_query(struct eski_tier_rpc *asked, const struct esk_partition *partition) {
    struct esk_rpc *rpc = &asked->rpc;
    struct esk_buffer answer = {0};
    if (asked->request == ESKI_TIER_RPC_COMMITS) {
        esk_offsets_each(rpc->server->owned->offsets[rpc->group_id - ESK_FIRST_OFFSET_GROUP],
                         append_commits, &answer);
    } else if (asked->request == ESKI_TIER_RPC_MANIFEST) {
        esk_partition_encode_manifest(partition, false, &answer);
    } else {
        asked->stats = esk_partition_tier_stats(partition);
    }
    if (answer.size > 0) {
        asked->answer = esk_arena_copy(rpc->arena, esk_buffer_slice(&answer));
    }
    esk_buffer_fini(&answer);
    esk_rpc_respond(rpc, ESK_OK);
}

static void answer_submitted(struct esk_submit *submit, enum esk_err err) {
    struct eski_tier_rpc *asked = ESK_CONTAINER(submit, struct eski_tier_rpc, submit);
    if (err == ESK_OK && asked->request == ESKI_TIER_RPC_FORGET &&
        esk_partition_tier_stats(submit->partition).object_count > 0) {
        /* Objects remain because more local files were released meanwhile. This error makes the
         * caller retry. */
        err = ESK_ERR_NOT_LEADER;
    }
    esk_rpc_respond(&asked->rpc, err);
}

static void serve_request(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_tier_rpc *asked = (struct eski_tier_rpc *)rpc;
    uint64_t number = rpc->group_id - ESK_FIRST_OFFSET_GROUP;
    bool has_commits = number < rpc->server->broker->options.offset_partitions;
    struct esk_manifest_entry entry;
    asked->submit = (struct esk_submit){.done = answer_submitted};
    if (partition == nullptr || rpc->group_id == ESK_CATALOGUE_GROUP ||
        has_commits != (asked->request >= ESKI_TIER_RPC_COMMITS) ||
        (asked->request == ESKI_TIER_RPC_SUBMIT &&
         esk_manifest_entry_decode(asked->bytes, &entry, nullptr))) {
        esk_rpc_respond(rpc, ESK_ERR_INVALID);
    } else if (asked->request == ESKI_TIER_RPC_STATS &&
               rpc->server->broker->tier_manager == nullptr) {
        esk_rpc_respond(
            rpc, esk_fail(&rpc->error, ESK_ERR_CONFLICT,
                          "%s runs without --tier: the partitions that "
                          "it leads cannot upload or read remote data",
                          esk_broker_node_label(rpc->server, esk_broker_node(rpc->server)).text));
    } else if (asked->request == ESKI_TIER_RPC_SUBMIT) {
        esk_partition_submit_manifest_entry(partition, &entry, &asked->submit);
    } else if (asked->request == ESKI_TIER_RPC_FORGET) {
        esk_partition_forget_remote(partition, &asked->submit);
    } else if (asked->request == ESKI_TIER_RPC_SET_COMMITS) {
        asked->submit.kind = ESK_ENTRY_OFFSETS;
        asked->submit.strict = true;
        asked->submit.block = esk_block_copy(asked->bytes);
        esk_coordinator_term_submit(rpc->server, (uint32_t)number, &asked->submit);
    } else {
        answer_query(asked, partition);
    }
}

const struct esk_rpc_kind esk_tier_rpc = {
    .number = ESK_RPC_TIER,
    .size = sizeof(struct eski_tier_rpc),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_answer,
    .serve = serve_request,
};
