/* SPDX-License-Identifier: Apache-2.0 */
/* The partitions are listed from the home shard's catalogue; then each shard fills in its own, a
 * bounded number a turn. */
#include "broker/report/census.h"

#include "broker/access/caller.h"
#include "broker/shards/place.h"
#include "broker/shards/visits_private.h"
#include "broker/topics/survey.h"
#include "partition/replicas.h"

#include <stdlib.h>

#define PARTITIONS_PER_TURN 1000 /* about 0.2 us each */

struct job {
    struct esk_census *census;
    size_t count; /* of partitions */
    size_t next;
    struct eski_visits visits;
    struct esk_survey leaders;
};

static enum eski_visited count_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    size_t end = job->next + PARTITIONS_PER_TURN;
    for (; job->next < job->count && job->next < end; job->next++) {
        struct esk_census_partition *row = &job->census->partitions[job->next];
        struct esk_partition *partition = esk_shard_find(shard->log, row->group_id);
        if (partition != NULL) {
            esk_partition_figures(partition, &row->figures);
            row->leader = esk_partition_leader(partition);
            row->is_here = true;
        }
    }
    if (job->next < job->count) {
        return ESKI_VISIT_AGAIN;
    }
    job->next = 0;
    return ESKI_VISIT_DONE;
}

static void add(struct esk_totals *totals, const struct esk_partition_figures *figures) {
    totals->size_bytes += figures->size_bytes;
    totals->offsets += figures->high_watermark - figures->start_offset;
    totals->records_in += figures->records_in;
    totals->bytes_in += figures->bytes_in;
    totals->records_out += figures->records_out;
    totals->bytes_out += figures->bytes_out;
}

static void all_counted(struct eski_visits *visits) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    struct esk_census *census = job->census;
    census->totals = (struct esk_totals){.partitions = job->count};
    free(job);
    for (size_t i = 0; i < census->topic_count; i++) {
        struct esk_census_topic *topic = &census->topics[i];
        for (size_t p = 0; p < topic->totals.partitions; p++) {
            add(&topic->totals, &topic->partitions[p].figures);
            add(&census->totals, &topic->partitions[p].figures);
        }
    }
    census->done(census);
}

static void leaders_surveyed(struct esk_survey *survey) {
    struct job *job = ESK_CONTAINER(survey, struct job, leaders);
    for (size_t i = 0; i < job->count; i++) {
        struct esk_census_partition *row = &job->census->partitions[i];
        row->figures = survey->rows[i].figures;
        row->is_unreached = survey->rows[i].is_unreached;
        row->leader = esk_broker_leader(job->visits.home, row->group_id);
    }
    free(survey->rows);
    all_counted(&job->visits);
}

static void survey_leaders(struct job *job) {
    struct esk_survey_row *rows = esk_alloc_zeroed(job->count, sizeof(*rows));
    for (size_t i = 0; i < job->count; i++) {
        rows[i].group_id = job->census->partitions[i].group_id;
    }
    job->leaders = (struct esk_survey){rows, job->count, leaders_surveyed};
    esk_broker_survey_leaders(job->visits.home, &job->leaders);
}

/* Those that are asked for and may be seen; owned. */
static const struct esk_topic **choose_topics(const struct esk_broker_shard *shard,
                                              const struct esk_census *census, size_t *count) {
    const struct esk_topic **topics;
    size_t found;
    if (census->topic.size > 0) {
        topics = esk_alloc(sizeof(struct esk_topic *));
        topics[0] = eski_serving_topic(shard, census->topic);
        found = topics[0] != NULL;
    } else {
        topics = esk_catalogue_sorted(&shard->catalogue, &found);
    }
    *count = 0;
    for (size_t i = 0; i < found; i++) {
        struct esk_slice name = esk_slice(topics[i]->name, topics[i]->name_size);
        if (census->caller == NULL || esk_caller_may(census->caller, ESK_ACTION_READ, name)) {
            topics[(*count)++] = topics[i];
        }
    }
    return topics;
}

void esk_broker_census(struct esk_broker_shard *shard, struct esk_census *census) {
    struct job *job = esk_alloc_zeroed(1, sizeof *job);
    const struct esk_topic **topics = choose_topics(shard, census, &census->topic_count);
    for (size_t i = 0; i < census->topic_count; i++) {
        job->count += topics[i]->partition_count;
    }
    census->topics = esk_alloc_zeroed(census->topic_count, sizeof *census->topics);
    census->partitions = esk_alloc_zeroed(job->count, sizeof *census->partitions);
    struct esk_census_partition *row = census->partitions;
    for (size_t i = 0; i < census->topic_count; i++) {
        census->topics[i] = (struct esk_census_topic){
            .name = esk_text_copy(topics[i]->name),
            .id = topics[i]->first_group,
            .config = topics[i]->config,
            .partitions = row,
            .totals.partitions = topics[i]->partition_count,
        };
        for (uint32_t p = 0; p < topics[i]->partition_count; p++, row++) {
            row->partition = p;
            row->group_id = esk_partition_group(&topics[i]->groups, p);
        }
    }
    free(topics);
    job->census = census;
    job->visits = (struct eski_visits){
        .home = shard, .visit = count_some, .done = all_counted, .one_by_one = true};
    if (census->spans_cluster && shard->courier != NULL) {
        survey_leaders(job);
    } else {
        eski_visits_start(&job->visits);
    }
}

void esk_census_fini(struct esk_census *census) {
    for (size_t i = 0; i < census->topic_count; i++) {
        free(census->topics[i].name);
    }
    free(census->topics);
    free(census->partitions);
    census->topics = NULL;
    census->partitions = NULL;
    census->topic_count = 0;
}
