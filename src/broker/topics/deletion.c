/* SPDX-License-Identifier: Apache-2.0 */
/* Cleans up after the catalogue has marked a topic as deleted (its tombstone). Each node removes
 * its replicas (cluster/placement/replica_reconciler_private.h). The catalogue's leader also has
 * the topic's committed offsets dropped, and writes ESK_CATALOGUE_TOPIC_GONE once its own files are
 * gone. The other nodes stand by to take over until then. Every step may be repeated. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/core/visits_private.h"
#include "broker/groups/coordinator_private.h"
#include "broker/metadata/change_batch.h"
#include "broker/rpc/rpc.h"
#include "broker/topics/topics_private.h"

#include <stdlib.h>

/* The pause between checks for the topic's files doubles from this up to RETRY_MS, because hundreds
 * of topics may be waiting. */
#define FILES_POLL_MS 2
#define RETRY_MS 100

/* --- The RPC that drops the topic's committed offsets from one offset partition --- */

struct commit_drop {
    struct esk_rpc rpc;
    uint64_t topic;
    struct esk_submit submit;
};

static void serde_drop(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, ESK_CONTAINER(rpc, struct commit_drop, rpc)->topic);
}

static void commits_dropped(struct esk_submit *submit, enum esk_err err) {
    struct esk_rpc *rpc = &ESK_CONTAINER(submit, struct commit_drop, submit)->rpc;
    if (err == ESK_OK) {
        eski_group_coordinator_on_topic_deleted(rpc->server,
                                                (uint32_t)(rpc->group_id - ESK_FIRST_OFFSET_GROUP));
    }
    esk_rpc_respond(rpc, err);
}

static struct esk_block *drop_payload(const struct esk_broker_shard *shard, uint64_t id) {
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, id);
    return topic != nullptr
               ? esk_offsets_named_drop_payload(id, esk_slice(topic->name, topic->name_size))
               : esk_offsets_drop_payload(id);
}

static void serve_drop(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct commit_drop *drop = ESK_CONTAINER(rpc, struct commit_drop, rpc);
    drop->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .frees_room = true,
        .block = drop_payload(rpc->server, drop->topic),
        .done = commits_dropped,
    };
    esk_partition_submit(partition, &drop->submit);
}

const struct esk_rpc_kind eski_topic_drop_rpc = {.number = ESK_RPC_TOPIC_DROP,
                                                 .size = sizeof(struct commit_drop),
                                                 .is_idempotent = true,
                                                 .request = serde_drop,
                                                 .serve = serve_drop};

/* --- The steps of the cleanup after a topic's deletion --- */

struct cleanup {
    struct esk_broker_shard *shard0;
    uint64_t topic;
    bool has_commits, has_files;
    uint64_t poll_ms;
    struct esk_timer timer;
    struct esk_rpc_round drops;
    struct eski_visits visits;
    struct esk_change change;
};

/* Schedules the next step, or ends the cleanup if the topic is gone or the broker stops. After a
 * stop, the next start or another node finishes the cleanup. */
static void retry_later(struct cleanup *cleanup, uint64_t delay_ms) {
    struct esk_broker_shard *shard0 = cleanup->shard0;
    if (shard0->stopping || esk_catalogue_topic(&shard0->catalogue, cleanup->topic) == nullptr) {
        eski_operation_end(shard0);
        free(cleanup);
    } else {
        esk_timer_start(shard0->loop, &cleanup->timer,
                        esk_loop_now_ns(shard0->loop) + delay_ms * ESK_NS_PER_MS);
    }
}

static enum esk_err decide_gone(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *) {
    uint64_t topic = ESK_CONTAINER(change, struct cleanup, change)->topic;
    if (!esk_change_claim(change, ESK_CLAIM_DELETED_TOPIC, esk_slice(&topic, sizeof topic))) {
        return ESK_ERR_AGAIN;
    }
    if (esk_catalogue_topic(catalogue, topic) != nullptr) {
        *entry =
            (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TOPIC_GONE, .topic_gone = {topic}};
    }
    return ESK_OK;
}

static void gone_written(struct esk_change *change, enum esk_err) {
    retry_later(ESK_CONTAINER(change, struct cleanup, change), RETRY_MS);
}

static enum eski_visited check_files(struct eski_visits *visits, struct esk_broker_shard *shard) {
    ESK_CONTAINER(visits, struct cleanup, visits)->has_files |= !eski_replica_removals_done(shard);
    return ESKI_VISIT_DONE;
}

static void files_checked(struct eski_visits *visits) {
    struct cleanup *cleanup = ESK_CONTAINER(visits, struct cleanup, visits);
    if (cleanup->has_files) {
        cleanup->poll_ms = ESK_MAX(2 * cleanup->poll_ms, FILES_POLL_MS);
        cleanup->poll_ms = ESK_MIN(cleanup->poll_ms, RETRY_MS);
        retry_later(cleanup, cleanup->poll_ms);
        return;
    }
    cleanup->change = (struct esk_change){.decide = decide_gone,
                                          .done = gone_written,
                                          .may_batch = true,
                                          .frees_room = true,
                                          .reach = ESK_REACH_THIS_NODE};
    esk_change_submit(cleanup->shard0, &cleanup->change);
}

static bool prepare_drop(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    ESK_CONTAINER(rpc, struct commit_drop, rpc)->topic =
        ESK_CONTAINER(round, struct cleanup, drops)->topic;
    return true;
}

static void collect_drop(struct esk_rpc_round *round, size_t, struct esk_rpc *, enum esk_err err) {
    ESK_CONTAINER(round, struct cleanup, drops)->has_commits |= err != ESK_OK;
}

static void drops_done(struct esk_rpc_round *round) {
    struct cleanup *cleanup = ESK_CONTAINER(round, struct cleanup, drops);
    retry_later(cleanup, cleanup->has_commits ? RETRY_MS : 0);
}

static void take_next_step(struct esk_timer *timer) {
    struct cleanup *cleanup = ESK_CONTAINER(timer, struct cleanup, timer);
    struct esk_broker_shard *shard0 = cleanup->shard0;
    if (shard0->stopping ||
        esk_broker_leader(shard0, ESK_CATALOGUE_GROUP) != shard0->broker->node) {
        retry_later(cleanup, RETRY_MS);
    } else if (cleanup->has_commits) {
        cleanup->has_commits = false;
        cleanup->drops = (struct esk_rpc_round){.kind = &eski_topic_drop_rpc,
                                                .count = shard0->broker->options.offset_partitions,
                                                .prepare = prepare_drop,
                                                .collect = collect_drop,
                                                .done = drops_done};
        esk_rpc_round_start(shard0, &cleanup->drops);
    } else {
        cleanup->has_files = false;
        cleanup->visits = (struct eski_visits){
            .home = shard0, .visit = check_files, .done = files_checked, .one_by_one = true};
        eski_visits_start(&cleanup->visits);
    }
}

void eski_topic_cleanup_start(struct esk_broker_shard *shard0, uint64_t topic_id) {
    struct cleanup *cleanup = esk_alloc(sizeof(*cleanup));
    *cleanup = (struct cleanup){
        .shard0 = shard0, .topic = topic_id, .has_commits = true, .timer = {.run = take_next_step}};
    eski_operation_begin(shard0);
    take_next_step(&cleanup->timer);
}

void eski_topic_cleanup_start_all(struct esk_broker_shard *shard0) {
    size_t position = 0;
    uint64_t id;
    void *topic;
    while (esk_u64_map_next(&shard0->catalogue.by_id, &position, &id, &topic)) {
        if (((struct esk_topic *)topic)->deleted) {
            eski_topic_cleanup_start(shard0, id);
        }
    }
}
