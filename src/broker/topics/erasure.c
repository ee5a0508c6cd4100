/* SPDX-License-Identifier: Apache-2.0 */
/* Sends one RPC to each node, which advances the erasure in each of its shards. The response has
 * finished sentences, so that a later release can add reasons. */
#include "broker/topics/erasure.h"

#include "broker/core/visits_private.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct {
    const char *name, *text;
} reasons[ESK_ERASURE_REASON_COUNT] = {
    [ESK_ERASURE_COMPACTION] = {"compaction", "compaction is running"},
    [ESK_ERASURE_JOURNAL] = {"journal", "the journal is replacing its files"},
    [ESK_ERASURE_FILES] = {"files", "the reuse pool is being emptied"},
    [ESK_ERASURE_NODE_STOPPING] = {"node_stopping", "the node is starting or stopping"},
    [ESK_ERASURE_REPLICA_BEHIND] =
        {"replica_behind", "the replica has not caught up with its leader; esk status shows why"},
    [ESK_ERASURE_REPLICA_COPY] = {"replica_copy",
                                  "compaction waits while another node copies the replica"},
    [ESK_ERASURE_NOT_SEALED] = {"not_sealed",
                                "the active segment is not sealed yet, which needs a leader and a "
                                "majority; esk status shows what is missing"},
    [ESK_ERASURE_OPEN_TRANSACTION] =
        {"open_transaction", "an open transaction holds compaction back; esk txn list shows it"},
    [ESK_ERASURE_COMPACTION_LAG] = {"compaction_lag",
                                    "the newest records are younger than the topic's "
                                    "min_compaction_lag_ms; wait that long, or lower the setting"},
    [ESK_ERASURE_COMPACTION_FAILED] =
        {"compaction_failed", "compaction has failed; the node's log event not-compacted says why"},
    [ESK_ERASURE_DISK_FULL] = {"disk_full", "the disk has no room for new files; free some space"},
    [ESK_ERASURE_JOURNAL_STUCK] = {"journal_stuck",
                                   "the journal cannot remove an old file; check the disk and esk "
                                   "status, and restart the node"},
    [ESK_ERASURE_OBSOLETE_FILE] =
        {"obsolete_file",
         "no replica uses this file, but it may hold the values; if it stays, "
         "check the disk and restart the node, or delete the file if its name ends in .foreign"},
    [ESK_ERASURE_REUSED_FILE] = {"reused_file", "this file of the reuse pool still has its earlier "
                                                "contents; if that lasts, restart the node"},
    [ESK_ERASURE_LOST_FILE] = {"lost_file",
                               "files in lost/ may hold the values, and the broker never deletes "
                               "them; save what you need, and empty that directory"},
    [ESK_ERASURE_BACKUP] = {"backup",
                            "a running backup may contain the values; let it finish, or stop it"},
    [ESK_ERASURE_TIERED] = {"tiered",
                            "the topic was once tiered, and its objects may hold the values; copy "
                            "the other records to a new topic, and delete this one"},
};

struct erasure_rpc {
    struct esk_rpc rpc;
    struct esk_erasure_scope scope;
    struct esk_erasure_wait *waits;
    uint32_t wait_count;
    struct esk_arena arena; /* Used only by the calling node. */
};

static struct erasure_rpc *erasure_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct erasure_rpc, rpc);
}

static void serde_scope(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_erasure_scope *scope = &erasure_of(rpc)->scope;
    ESK_SERDE(serde, scope->run);
    ESK_SERDE(serde, scope->groups.first);
    ESK_SERDE_ARRAY(serde, scope->offsets, scope->groups.count);
    if (esk_serde_is_decoding(serde)) {
        scope->start_offsets = esk_serde_allocate(serde, scope->groups.count, sizeof(uint64_t));
    }
    for (uint32_t i = 0; i < scope->groups.count; i++) {
        ESK_SERDE(serde, scope->offsets[i]);
        ESK_SERDE(serde, scope->start_offsets[i]);
    }
}

static void serde_waits(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct erasure_rpc *erasure = erasure_of(rpc);
    ESK_SERDE_ARRAY(serde, erasure->waits, erasure->wait_count);
    for (uint32_t i = 0; i < erasure->wait_count; i++) {
        esk_serde_text(serde, &erasure->waits[i].reason);
        esk_serde_text(serde, &erasure->waits[i].text);
        ESK_SERDE(serde, erasure->waits[i].is_blocked);
    }
}

/* --- Serving the RPC in all shards of one node --- */

struct node_erasure {
    struct erasure_rpc *rpc;
    struct eski_visits visits;
    struct esk_erasure_waits waits;
};

static enum eski_visited erase_in_shard(struct eski_visits *visits,
                                        struct esk_broker_shard *shard) {
    struct node_erasure *node = ESK_CONTAINER(visits, struct node_erasure, visits);
    const struct esk_erasure_scope *scope = &node->rpc->scope;
    enum esk_erasure_place *places = esk_alloc_zeroed(scope->groups.count + 1, sizeof(*places));
    for (uint32_t i = 0; i < scope->groups.count; i++) {
        const struct esk_replica_set set =
            esk_broker_replica_set(shard, esk_partition_group(&scope->groups, i));
        if (set.shard == shard->index) {
            bool is_here = esk_node_set_has(&set.replicas, esk_broker_node(shard));
            places[i] = is_here ? ESK_ERASURE_HERE : ESK_ERASURE_OTHER_NODE;
        }
    }
    esk_log_shard_erase(shard->owned->log, scope, places, &node->waits);
    free(places);
    return ESKI_VISIT_DONE;
}

static void respond(struct eski_visits *visits) {
    struct node_erasure *node = ESK_CONTAINER(visits, struct node_erasure, visits);
    struct erasure_rpc *erasure = node->rpc;
    struct esk_arena *arena = erasure->rpc.arena;
    erasure->waits =
        esk_arena_alloc_array(arena, ESK_ERASURE_REASON_COUNT, sizeof(*erasure->waits));
    for (unsigned reason = 0; reason < ESK_ERASURE_REASON_COUNT; reason++) {
        const char *subject = node->waits.subjects[reason];
        if (node->waits.counts[reason] == 0) {
            continue;
        }
        struct esk_buffer text = {0};
        esk_buffer_append_text(&text, subject);
        if (node->waits.counts[reason] > 1) {
            esk_buffer_format(&text, " and %" PRIu32 " more", node->waits.counts[reason] - 1);
        }
        esk_buffer_format(&text, "%s%s", *subject != '\0' ? ": " : "", reasons[reason].text);
        erasure->waits[erasure->wait_count++] = (struct esk_erasure_wait){
            .reason = reasons[reason].name,
            .text = esk_arena_text(arena, esk_buffer_slice(&text)),
            .is_blocked = reason >= ESK_ERASURE_FIRST_BLOCKING,
        };
        esk_buffer_fini(&text);
    }
    free(node);
    esk_rpc_respond(&erasure->rpc, ESK_OK);
}

static void serve_erasure(struct esk_rpc *rpc, struct esk_partition *) {
    struct esk_topic_groups *groups = &erasure_of(rpc)->scope.groups;
    const struct esk_topic *topic = esk_catalogue_topic_of(&rpc->server->catalogue, groups->first);
    if (topic == nullptr || topic->groups.first != groups->first ||
        topic->groups.count < groups->count) {
        esk_rpc_respond(rpc, ESK_ERR_NOT_FOUND);
        return;
    }
    groups->first_count = topic->groups.first_count;
    groups->added = topic->groups.added;
    struct node_erasure *node = esk_alloc_zeroed(1, sizeof(*node));
    node->rpc = erasure_of(rpc);
    node->visits = (struct eski_visits){
        .home = rpc->server, .visit = erase_in_shard, .done = respond, .one_by_one = true};
    eski_visits_start(&node->visits);
}

const struct esk_rpc_kind esk_erasure_rpc = {
    .number = ESK_RPC_ERASURE,
    .size = sizeof(struct erasure_rpc),
    .request = serde_scope,
    .answer = serde_waits,
    .serve = serve_erasure,
};

/* --- Calling every node --- */

static bool prepare_node(struct esk_rpc_round *nodes, size_t index, struct esk_rpc *rpc) {
    erasure_of(rpc)->scope = ESK_CONTAINER(nodes, struct esk_erasure, nodes)->scope;
    rpc->arena = &erasure_of(rpc)->arena;
    return esk_rpc_round_each_node(nodes, index, rpc);
}

static void collect_node(struct esk_rpc_round *nodes, size_t, struct esk_rpc *rpc,
                         enum esk_err err) {
    static const struct esk_erasure_wait down = {
        .reason = "node_down",
        .text =
            "the node does not respond; start it, or remove it from the cluster and wipe its disk",
        .is_blocked = true};
    struct esk_erasure *erasure = ESK_CONTAINER(nodes, struct esk_erasure, nodes);
    if (err != ESK_OK) {
        erasure->waits(erasure, rpc->node, &down);
    }
    for (uint32_t i = 0; err == ESK_OK && i < erasure_of(rpc)->wait_count; i++) {
        erasure->waits(erasure, rpc->node, &erasure_of(rpc)->waits[i]);
    }
    esk_arena_fini(&erasure_of(rpc)->arena);
}

static void all_collected(struct esk_rpc_round *nodes) {
    struct esk_erasure *erasure = ESK_CONTAINER(nodes, struct esk_erasure, nodes);
    erasure->done(erasure);
}

void esk_broker_run_erasure(struct esk_broker_shard *shard, struct esk_erasure *erasure) {
    erasure->nodes = (struct esk_rpc_round){.kind = &esk_erasure_rpc,
                                            .count = ESK_NODES_MAX,
                                            .prepare = prepare_node,
                                            .collect = collect_node,
                                            .done = all_collected};
    esk_rpc_round_start(shard, &erasure->nodes);
}
