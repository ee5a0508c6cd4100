/* SPDX-License-Identifier: Apache-2.0 */
/* Every group's commits on a topic move to the partitions' start offsets: the start offsets are
 * asked for first, then each offset partition that has such commits gets one entry. If one fails
 * the answer is an error and the others stay; doing it again is harmless. */
#include "broker/shards/visits_private.h"
#include "broker/topics/topics_private.h"

#include <stdlib.h>

struct reset_job;

/* One offset partition. */
struct part {
    struct reset_job *job;
    struct esk_broker_shard *owner;
    uint64_t groups;
    struct esk_submit submit;
    enum esk_err err;
};

struct share {
    uint32_t next;  /* offset partition to look at */
    size_t pending; /* entries */
    bool is_awaited;
};

struct reset_job {
    struct esk_broker_shard *home;
    struct esk_offset_reset *reset;
    struct esk_topic_description description;
    uint64_t topic;
    uint64_t *starts;
    uint32_t start_count;
    struct part *parts;
    struct eski_visits visits;
    struct share shares[];
};

static void finish_reset(struct reset_job *job, enum esk_err err) {
    struct esk_offset_reset *reset = job->reset;
    if (err != ESK_OK && reset->error.code != err) {
        eski_explain(err, &reset->error);
    }
    eski_operation_end(job->home);
    free(job->parts);
    free(job->starts);
    free(job);
    reset->done(reset, err);
}

static void add_up(struct eski_visits *visits) {
    struct reset_job *job = ESK_CONTAINER(visits, struct reset_job, visits);
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < job->home->broker->options.offset_partitions; i++) {
        job->reset->groups += job->parts[i].groups;
        err = err == ESK_OK ? job->parts[i].err : err;
    }
    finish_reset(job, err);
}

static void part_done(struct esk_submit *submit, enum esk_err err) {
    struct part *part = ESK_CONTAINER(submit, struct part, submit);
    struct share *share = &part->job->shares[part->owner->index];
    part->err = err;
    if (--share->pending == 0 && share->is_awaited) {
        eski_visit_resume(&part->job->visits, part->owner);
    }
}

static void count_group(void *context, const struct esk_consumer_group *group) {
    struct part *part = context;
    part->groups += esk_consumer_group_reads(group, part->job->topic);
}

static void reset_part(struct part *part, uint32_t partition) {
    const struct reset_job *job = part->job;
    const struct esk_topic *topic = esk_catalogue_topic(&part->owner->catalogue, job->topic);
    if (topic == NULL || topic->deleted) {
        part->err = ESK_ERR_NOT_FOUND;
        return;
    }
    esk_offsets_each(part->owner->offsets[partition], count_group, part);
    if (part->groups == 0) {
        return;
    }
    part->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .block = esk_offsets_reset_payload(job->topic, job->starts, job->start_count),
        .done = part_done,
    };
    part->job->shares[part->owner->index].pending++;
    esk_partition_submit(esk_shard_find(part->owner->log, ESK_FIRST_OFFSET_GROUP + partition),
                         &part->submit);
}

/* One offset partition a turn, then all their entries are awaited. */
static enum eski_visited reset_next(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct reset_job *job = ESK_CONTAINER(visits, struct reset_job, visits);
    struct share *share = &job->shares[shard->index];
    uint32_t partition = eski_next_offsets(shard, share->next);
    if (partition < shard->broker->options.offset_partitions) {
        struct part *part = &job->parts[partition];
        part->job = job;
        part->owner = shard;
        share->next = partition + 1;
        reset_part(part, partition);
        return ESKI_VISIT_AGAIN;
    }
    share->is_awaited = true;
    return share->pending == 0 ? ESKI_VISIT_DONE : ESKI_VISIT_WAITS;
}

static void described(struct esk_topic_description *description, enum esk_err err) {
    struct reset_job *job = ESK_CONTAINER(description, struct reset_job, description);
    struct esk_broker *broker = job->home->broker;
    if (err == ESK_OK) {
        job->start_count = description->partition_count;
        job->starts = esk_alloc(job->start_count * sizeof(uint64_t));
        for (uint32_t i = 0; i < job->start_count; i++) {
            job->starts[i] = description->partitions[i].start_offset;
        }
        free(description->partitions);
    } else {
        job->reset->error = description->error;
    }
    if (err != ESK_OK) {
        finish_reset(job, err);
        return;
    }
    job->parts = esk_alloc_zeroed(broker->options.offset_partitions, sizeof(struct part));
    job->visits.home = job->home;
    job->visits.visit = reset_next;
    job->visits.done = add_up;
    eski_visits_start(&job->visits);
}

void esk_broker_offset_reset(struct esk_broker_shard *shard, struct esk_offset_reset *reset) {
    struct reset_job *job =
        esk_alloc_zeroed(1, sizeof(*job) + shard->broker->shard_count * sizeof(struct share));
    const struct esk_topic *topic = eski_serving_topic(shard, reset->topic);
    job->home = shard;
    job->reset = reset;
    reset->groups = 0;
    reset->error.code = ESK_OK;
    job->topic = topic == NULL ? 0 : topic->first_group;
    job->description.name = reset->topic;
    job->description.done = described;
    eski_operation_begin(shard);
    esk_broker_topic_describe(shard, &job->description); /* refuses an unknown topic */
}
