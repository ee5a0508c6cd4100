/* SPDX-License-Identifier: Apache-2.0 */
/* The topics are copied from the home shard's catalogue, and then each shard fills in its own
 * partitions, both in steps. Listing the partitions and adding up work on the copy, so they run on
 * a helper thread when they are large. */
#include "broker/report/topic_stats.h"

#include "base/min_max.h"
#include "broker/access/authorizer.h"
#include "broker/core/steps.h"
#include "broker/core/visits_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/topics/partition_stats.h"
#include "model/limits.h"
#include "partition/replicas.h"

#include <stdio.h>
#include <stdlib.h>

struct job {
    struct esk_topic_stats *topic_stats;
    size_t count; /* The number of partitions. */
    size_t next;
    struct eski_visits visits;
    struct esk_stats_query leaders;
    struct esk_buffer topics;                      /* An array of struct esk_topic_stats_entry. */
    char last_topic[ESK_TOPIC_NAME_BYTES_MAX + 1]; /* The next step continues after it. */
    struct esk_mail mail;
    struct esk_offload offload;
};

static enum eski_visited count_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    size_t first = job->next, end = first + ESK_STEP_ENTRIES;
    for (; job->next < job->count && job->next < end; job->next++) {
        struct esk_topic_stats_partition *row = &job->topic_stats->partitions[job->next];
        if (eski_owner(shard->broker, row->group_id) != shard) {
            continue;
        }
        struct esk_partition *partition = esk_log_shard_find(shard->owned->log, row->group_id);
        if (partition != nullptr && job->topic_stats->spans_cluster) {
            const enum esk_err err = eski_visit_await_early_batches(visits, shard, partition);
            if (err == ESK_ERR_AGAIN) {
                return ESKI_VISIT_WAITS;
            }
            row->is_unconfirmed = err != ESK_OK;
            job->topic_stats->has_unconfirmed |= row->is_unconfirmed;
        }
        if (partition != nullptr) {
            esk_partition_stats(partition, &row->stats);
            row->leader = esk_partition_leader(partition);
            row->is_here = true;
            if (job->topic_stats->spans_cluster) {
                row->condition = esk_broker_partition_condition(shard, row->group_id);
            }
        }
    }
    esk_step_record(shard, job->next - first);
    if (job->next < job->count) {
        return ESKI_VISIT_AGAIN;
    }
    job->next = 0;
    return ESKI_VISIT_DONE;
}

static void add(struct esk_stats_totals *totals, const struct esk_partition_stats *stats) {
    totals->size_bytes += stats->size_bytes;
    totals->offsets +=
        esk_offset_distance(&stats->gaps, stats->start_offset, stats->high_watermark);
    totals->records_in += stats->records_in;
    totals->bytes_in += stats->bytes_in;
    totals->records_out += stats->records_out;
    totals->bytes_out += stats->bytes_out;
}

static void add_up(struct esk_offload *offload) {
    const struct job *job = ESK_CONTAINER(offload, struct job, offload);
    struct esk_topic_stats *topic_stats = job->topic_stats;
    topic_stats->totals = (struct esk_stats_totals){.partitions = job->count};
    for (size_t i = 0; i < topic_stats->topic_count; i++) {
        struct esk_topic_stats_entry *topic = &topic_stats->topics[i];
        for (size_t p = 0; p < topic->totals.partitions; p++) {
            add(&topic->totals, &topic->partitions[p].stats);
            add(&topic_stats->totals, &topic->partitions[p].stats);
        }
    }
}

static void end_topic_stats(struct esk_offload *offload) {
    struct job *job = ESK_CONTAINER(offload, struct job, offload);
    struct esk_topic_stats *topic_stats = job->topic_stats;
    free(job);
    topic_stats->done(topic_stats);
}

static void all_counted(struct eski_visits *visits) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    job->offload = (struct esk_offload){.work = add_up, .done = end_topic_stats};
    esk_offload_run(visits->home, &job->offload, job->count);
}

static void on_leader_stats(struct esk_stats_query *query) {
    struct job *job = ESK_CONTAINER(query, struct job, leaders);
    for (size_t i = 0; i < job->count; i++) {
        struct esk_topic_stats_partition *row = &job->topic_stats->partitions[i];
        row->stats = query->rows[i].stats;
        row->is_unreached = query->rows[i].is_unreached;
        row->is_unconfirmed = query->rows[i].is_unconfirmed;
        row->condition = query->rows[i].condition;
        job->topic_stats->has_unconfirmed |= row->is_unconfirmed;
        row->leader = esk_broker_leader(job->visits.home, row->group_id);
    }
    free(query->rows);
    all_counted(&job->visits);
}

static void collect_leader_stats(struct job *job) {
    struct esk_stats_row *rows = esk_alloc_zeroed(job->count, sizeof(*rows));
    for (size_t i = 0; i < job->count; i++) {
        rows[i].group_id = job->topic_stats->partitions[i].group_id;
    }
    job->leaders = (struct esk_stats_query){rows, job->count, on_leader_stats};
    esk_broker_collect_leader_stats(job->visits.home, &job->leaders);
}

static void list_partitions(struct esk_offload *offload) {
    const struct job *job = ESK_CONTAINER(offload, struct job, offload);
    struct esk_topic_stats *topic_stats = job->topic_stats;
    topic_stats->topics = (void *)job->topics.data;
    topic_stats->topic_count = job->topics.size / sizeof *topic_stats->topics;
    topic_stats->partitions = esk_alloc_zeroed(job->count, sizeof *topic_stats->partitions);
    struct esk_topic_stats_partition *row = topic_stats->partitions;
    for (size_t i = 0; i < topic_stats->topic_count; i++) {
        struct esk_topic_stats_entry *topic = &topic_stats->topics[i];
        topic->partitions = row;
        for (uint32_t p = 0; p < topic->totals.partitions; p++, row++) {
            row->partition = p;
            row->group_id = esk_partition_group(&topic->groups, p);
        }
    }
}

static void begin_counting(struct esk_offload *offload) {
    struct job *job = ESK_CONTAINER(offload, struct job, offload);
    struct esk_broker_shard *home = job->visits.home;
    if (job->topic_stats->spans_cluster && home->transport != nullptr) {
        collect_leader_stats(job);
    } else {
        eski_visits_start(&job->visits);
    }
    eski_operation_end(home);
}

/* Copies a topic into the job, unless the caller may not see it. */
static void copy_topic(struct job *job, const struct esk_topic *topic) {
    const struct esk_caller *caller = job->topic_stats->caller;
    if (topic == nullptr ||
        (caller != nullptr &&
         !esk_caller_sees_topic(caller, esk_slice(topic->name, topic->name_size)))) {
        return;
    }
    const struct esk_topic_stats_entry copy = {.name = esk_text_copy(topic->name),
                                               .id = topic->topic_id,
                                               .config = topic->config,
                                               .groups = topic->groups,
                                               .totals.partitions = topic->partition_count};
    esk_buffer_append(&job->topics, &copy, sizeof copy);
    job->count += topic->partition_count;
}

static void copy_topics(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_broker_shard *home = job->visits.home;
    struct esk_sorted_names *names = home->catalogue.serving;
    if (job->topic_stats->topic.size > 0) {
        copy_topic(job, eski_serving_topic(home, job->topic_stats->topic));
    } else {
        const size_t first = esk_sorted_names_after(names, job->last_topic);
        const size_t end = ESK_MIN(first + ESK_STEP_ENTRIES, names->count);
        for (size_t i = first; i < end; i++) {
            copy_topic(job, esk_catalogue_serving(&home->catalogue, i));
        }
        esk_step_record(home, end - first);
        if (end < names->count) {
            snprintf(job->last_topic, sizeof(job->last_topic), "%s", names->items[end - 1]);
            eski_post(home, mail, copy_topics);
            return;
        }
    }
    job->offload = (struct esk_offload){.work = list_partitions, .done = begin_counting};
    esk_offload_run(home, &job->offload, job->count);
}

void esk_broker_collect_topic_stats(struct esk_broker_shard *shard,
                                    struct esk_topic_stats *topic_stats) {
    struct job *job = esk_alloc_zeroed(1, sizeof *job);
    job->topic_stats = topic_stats;
    job->visits = (struct eski_visits){
        .home = shard, .visit = count_some, .done = all_counted, .one_by_one = true};
    eski_operation_begin(shard); /* Ends when the partitions are listed. */
    copy_topics(&job->mail);
}

uint64_t esk_broker_topic_stats_bytes(struct esk_broker_shard *shard,
                                      const struct esk_topic_stats *topic_stats) {
    uint64_t topics = shard->catalogue.serving->count;
    uint64_t partitions = shard->catalogue.partition_count;
    if (topic_stats->topic.size > 0) {
        const struct esk_topic *topic = eski_serving_topic(shard, topic_stats->topic);
        topics = 1;
        partitions = topic != nullptr ? topic->partition_count : 0;
    }
    uint64_t row_bytes = sizeof(struct esk_topic_stats_partition);
    if (topic_stats->spans_cluster && shard->transport != nullptr) {
        row_bytes += sizeof(struct esk_stats_row);
    }
    return topics * sizeof(struct esk_topic_stats_entry) + partitions * row_bytes;
}

void esk_topic_stats_fini(struct esk_topic_stats *topic_stats) {
    for (size_t i = 0; i < topic_stats->topic_count; i++) {
        free(topic_stats->topics[i].name);
    }
    free(topic_stats->topics);
    free(topic_stats->partitions);
    topic_stats->topics = nullptr;
    topic_stats->partitions = nullptr;
    topic_stats->topic_count = 0;
}
