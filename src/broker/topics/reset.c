/* SPDX-License-Identifier: Apache-2.0 */
/* Resets every consumer group's commits on a topic to the partitions' start offsets. The start
 * offsets are queried first, and then each offset partition's coordinator resets its groups
 * (broker/groups/topic_reset.h). If one fails, the operation fails and the other resets stay in
 * effect. Repeating it is harmless. */
#include "broker/core/broker_private.h"
#include "broker/groups/topic_reset.h"
#include "broker/rpc/rpc.h"
#include "broker/topics/topics_private.h"

#include <stdlib.h>

struct reset_rpc {
    struct esk_rpc rpc;
    struct esk_topic_reset reset;
};

struct reset_job {
    struct esk_broker_shard *home;
    struct esk_offset_reset *reset;
    struct esk_topic_description description;
    uint64_t topic;
    uint64_t *starts;
    struct esk_rpc_round round;
};

static struct esk_topic_reset *part_of(struct esk_rpc *rpc) {
    return &ESK_CONTAINER(rpc, struct reset_rpc, rpc)->reset;
}

/* --- The RPC that resets the committed offsets in one offset partition --- */

static void serde_starts(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_topic_reset *part = part_of(rpc);
    ESK_SERDE(serde, part->topic);
    ESK_SERDE_ARRAY(serde, part->starts, part->start_count);
    for (uint32_t i = 0; i < part->start_count; i++) {
        ESK_SERDE(serde, part->starts[i]);
    }
}

static void serde_count(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, part_of(rpc)->groups);
}

static void part_done(struct esk_topic_reset *part, enum esk_err err) {
    esk_rpc_respond(&ESK_CONTAINER(part, struct reset_rpc, reset)->rpc, err);
}

static void reset_part(struct esk_rpc *rpc, struct esk_partition *) {
    part_of(rpc)->done = part_done;
    part_of(rpc)->error = &rpc->error;
    esk_topic_reset_start(rpc->server, (uint32_t)(rpc->group_id - ESK_FIRST_OFFSET_GROUP),
                          part_of(rpc));
}

const struct esk_rpc_kind esk_reset_rpc = {
    .number = ESK_RPC_RESET,
    .size = sizeof(struct reset_rpc),
    .request = serde_starts,
    .answer = serde_count,
    .serve = reset_part,
};

/* --- Sending the reset to all offset partitions --- */

static bool prepare_part(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct reset_job *job = ESK_CONTAINER(round, struct reset_job, round);
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    part_of(rpc)->topic = job->topic;
    part_of(rpc)->starts = job->starts;
    part_of(rpc)->start_count = job->description.partition_count;
    return true;
}

static void collect_part(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct esk_offset_reset *reset = ESK_CONTAINER(round, struct reset_job, round)->reset;
    reset->groups += part_of(rpc)->groups;
    if (err != ESK_OK) {
        reset->error = rpc->error;
    }
}

static void end_reset(struct esk_rpc_round *round) {
    struct reset_job *job = ESK_CONTAINER(round, struct reset_job, round);
    struct esk_offset_reset *reset = job->reset;
    free(job->starts);
    free(job);
    reset->done(reset, reset->error.code);
}

static void described(struct esk_topic_description *description, enum esk_err err) {
    struct reset_job *job = ESK_CONTAINER(description, struct reset_job, description);
    if (err != ESK_OK) {
        job->reset->error = description->error;
        end_reset(&job->round);
        return;
    }
    job->starts = esk_alloc(description->partition_count * sizeof(uint64_t));
    for (uint32_t i = 0; i < description->partition_count; i++) {
        job->starts[i] = description->partitions[i].start_offset;
    }
    free(description->partitions);
    job->round = (struct esk_rpc_round){.kind = &esk_reset_rpc,
                                        .count = job->home->broker->options.offset_partitions,
                                        .prepare = prepare_part,
                                        .collect = collect_part,
                                        .done = end_reset};
    esk_rpc_round_start(job->home, &job->round);
}

void esk_broker_offset_reset(struct esk_broker_shard *shard, struct esk_offset_reset *reset) {
    struct reset_job *job = esk_alloc_zeroed(1, sizeof(*job));
    const struct esk_topic *topic = eski_serving_topic(shard, reset->topic);
    job->home = shard;
    job->reset = reset;
    reset->groups = 0;
    reset->error.code = ESK_OK;
    job->topic = topic == nullptr ? 0 : topic->topic_id;
    job->description.name = reset->topic;
    job->description.done = described;
    esk_broker_topic_describe(shard, &job->description); /* Fails for an unknown topic. */
}
