/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a metrics scrape. The stats of all partitions and consumer groups are collected shard by
 * shard, and then written family by family. Each loop iteration handles a bounded number of rows,
 * so that ten thousand partitions do not stall the loop. */
#include "broker/access/authorizer.h"
#include "broker/access/keys.h"
#include "broker/core/visits_private.h"
#include "broker/groups/coordinator_private.h"
#include "broker/report/queue_metrics_private.h"
#include "broker/report/scrape_private.h"
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "base/version.h"
#include "broker/core/steps.h"
#include "broker/groups/expiry.h"
#include "broker/groups/redrive_groups.h"
#include "broker/mirror/control/leader.h"
#include "broker/progress/partition_lag.h"
#include "broker/report/node_stats.h"
#include "broker/report/topic_stats.h"
#include "broker/watches/log_watch.h"
#include "groups/consumer_protocol.h"
#include "observe/exposition.h"
#include "platform/disk_scheduler.h"
#include "storage/segment/readahead.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* One commit gives its group a lag in every partition of the topic, so the memory for commits does
 * not bound the number of such series. Beyond ESK_TOPIC_PARTITIONS_MAX of them, each series
 * requires this many bytes of --memory. */
#define UNCOMMITTED_SERIES_BYTES 1024

struct row {
    const char *topic; /* Owned by job->topic_stats. */
    uint32_t partition;
    uint32_t labels_size; /* 0 until the labels are built. */
    size_t labels;        /* The position of the labels in job->labels. */
    const struct esk_partition_stats *stats;
    size_t query; /* 1 + the index of the query for its backlog; 0 if no group reads it. */
};

/* The metric families that have one sample for each commit row. */
enum { COMMITTED_OFFSET, LAG_RECORDS, LAG_SECONDS, RETENTION_PERCENT, WAITING, COMMIT_FAMILIES };
static const enum esk_metric commit_families[COMMIT_FAMILIES] = {
    ESK_METRIC_GROUP_COMMITTED_OFFSET, ESK_METRIC_GROUP_LAG_RECORDS, ESK_METRIC_GROUP_LAG_SECONDS,
    ESK_METRIC_GROUP_RETENTION_PERCENT, ESK_METRIC_QUEUE_WAITING_RECORDS};

struct commit_row {
    const uint8_t *group; /* In the job's arena. */
    size_t group_size;
    uint32_t labels_size; /* As in struct row. */
    size_t labels;
    uint64_t topic;
    uint32_t partition;
    uint64_t offset; /* ESK_NO_COMMIT if the group has committed none in this partition. */
    bool is_of_queue;
    bool has_sample[COMMIT_FAMILIES];
    struct eski_queue_backlog backlog;
    const struct row *row; /* The partition's row, or nullptr. */
    uint64_t samples[COMMIT_FAMILIES];
};

struct job {
    struct esk_mail mail;
    struct esk_broker_shard *home;
    struct esk_metrics_scrape *scrape;
    struct esk_topic_stats topic_stats;
    struct esk_offset_queries backlogs; /* For the partitions that groups read. */
    struct esk_node_stats node_stats;
    struct esk_cluster_overview overview;
    uint64_t next_group;        /* The next Raft group for esk_broker_overview_step. */
    struct esk_offload offload; /* Runs the passes over all rows. */
    struct row *rows;
    size_t row_count;
    struct esk_u64_map first_rows; /* Maps a topic id to its first row. */
    struct commit_row *commits;
    size_t commit_count;
    size_t commit_capacity;
    struct esk_arena arena;
    struct esk_buffer rebalances, removals; /* The groups' samples of two counters, as text. */
    struct eski_queue_metrics queues;
    struct esk_buffer labels; /* The labels of all rows and commits, shared by their families. */
    struct esk_key_list keys;
    struct esk_limit_usage limits[ESK_LIMIT_COUNT];
    struct esk_broker_shard *shard; /* The shard being visited. */
    uint32_t offset_partition;      /* The offset partition whose groups are being scanned. */
    char last_group[ESK_ID_BYTES_MAX + 1]; /* That scan continues after this group. */
    size_t step_count;                     /* The groups and commits handled in the current step. */
    struct esk_slice group_name;           /* The current group's name, in the arena. */
    size_t next;                           /* The index of the next row, commit or key. */
    size_t family;
    struct eski_visits visits;
};

/* --- The metric families of partitions and API keys --- */

static uint64_t role_number(const struct esk_partition_stats *stats) {
    return (uint64_t)stats->role;
}

#define FIGURE(name)                                                                               \
    static uint64_t figure_##name(const struct esk_partition_stats *stats) {                       \
        return stats->name;                                                                        \
    }
FIGURE(records_in)
FIGURE(bytes_in)
FIGURE(records_out)
FIGURE(bytes_out)
FIGURE(start_offset)
FIGURE(high_watermark)
FIGURE(size_bytes)
FIGURE(segments)
FIGURE(aborted_bytes)
FIGURE(term)
FIGURE(commit_index)

static const struct {
    enum esk_metric metric;
    uint64_t (*value)(const struct esk_partition_stats *stats);
} families[] = {
    {ESK_METRIC_PARTITION_RECORDS_IN_TOTAL, figure_records_in},
    {ESK_METRIC_PARTITION_BYTES_IN_TOTAL, figure_bytes_in},
    {ESK_METRIC_PARTITION_RECORDS_OUT_TOTAL, figure_records_out},
    {ESK_METRIC_PARTITION_BYTES_OUT_TOTAL, figure_bytes_out},
    {ESK_METRIC_PARTITION_START_OFFSET, figure_start_offset},
    {ESK_METRIC_PARTITION_HIGH_WATERMARK, figure_high_watermark},
    {ESK_METRIC_PARTITION_SIZE_BYTES, figure_size_bytes},
    {ESK_METRIC_PARTITION_SEGMENTS, figure_segments},
    {ESK_METRIC_PARTITION_ABORTED_MEMORY_BYTES, figure_aborted_bytes},
    {ESK_METRIC_RAFT_ROLE, role_number},
    {ESK_METRIC_RAFT_TERM, figure_term},
    {ESK_METRIC_RAFT_COMMIT_INDEX, figure_commit_index},
};
#define FAMILY_COUNT countof(families)

/* Returns whether the caller may see all series. */
static bool sees_all(const struct job *job) {
    const struct esk_caller *caller = job->scrape->caller;
    return caller == nullptr || caller->admin;
}

/* --- Writing the series in the Prometheus text format --- */

static void finish_scrape(struct job *job) {
    esk_arena_fini(&job->arena);
    esk_topic_stats_fini(&job->topic_stats);
    free(job->rows);
    for (size_t i = 0; i < job->backlogs.count; i++) {
        free(job->backlogs.items[i].backlog);
    }
    free(job->backlogs.items);
    free(job->commits);
    esk_buffer_fini(&job->rebalances);
    esk_buffer_fini(&job->removals);
    esk_key_list_fini(&job->keys);
    esk_buffer_fini(&job->labels);
    esk_u64_map_fini(&job->first_rows);
    eski_warning_metrics_append(job->home, job->scrape);
    eski_operation_end(job->home);
    free(job);
}

static void write_single(struct esk_buffer *out, enum esk_metric metric, uint64_t value) {
    esk_metrics_family(out, metric);
    esk_metrics_sample(out, metric, esk_slice(nullptr, 0), value);
}

/* Writes a sample of a metric that has one label. */
static void write_labelled(struct esk_buffer *out, enum esk_metric metric, const char *label,
                           uint64_t value) {
    const struct esk_slice text = esk_slice_text(label);
    struct esk_buffer labels;
    esk_buffer_init(&labels);
    esk_metrics_labels(&labels, metric, &text);
    esk_metrics_sample(out, metric, esk_buffer_slice(&labels), value);
    esk_buffer_fini(&labels);
}

static void write_build_info(struct esk_buffer *out) {
    const struct esk_slice texts[] = {esk_slice_text(ESK_VERSION), esk_slice_text(esk_git_commit)};
    struct esk_buffer labels;
    esk_buffer_init(&labels);
    esk_metrics_labels(&labels, ESK_METRIC_BUILD_INFO, texts);
    esk_metrics_family(out, ESK_METRIC_BUILD_INFO);
    esk_metrics_sample(out, ESK_METRIC_BUILD_INFO, esk_buffer_slice(&labels), 1);
    esk_buffer_fini(&labels);
}

static void write_disk_work(struct esk_buffer *out, const struct esk_storage *storage) {
    const struct esk_disk_scheduler_stats disk = esk_disk_scheduler_stats(storage->scheduler);
    const struct esk_readahead_stats ahead = esk_readahead_stats(storage->readahead);
    write_single(out, ESK_METRIC_DISK_WINDOW_BYTES, disk.window_bytes);
    write_single(out, ESK_METRIC_DISK_BULK_BYTES_TOTAL, disk.bulk_bytes);
    write_single(out, ESK_METRIC_DISK_BULK_WAIT_SECONDS_TOTAL, disk.waited_ns);
    esk_metrics_family(out, ESK_METRIC_STORAGE_READAHEAD_BYTES_TOTAL);
    write_labelled(out, ESK_METRIC_STORAGE_READAHEAD_BYTES_TOTAL, "direct", ahead.direct_bytes);
    write_labelled(out, ESK_METRIC_STORAGE_READAHEAD_BYTES_TOTAL, "page_cache",
                   ahead.page_cache_bytes);
}

static void write_node_stats(struct job *job) {
    struct esk_buffer *out = &job->scrape->text;
    const struct esk_node_stats *node_stats = &job->node_stats;
    write_single(out, ESK_METRIC_MEMORY_BUDGET_BYTES, node_stats->memory_budget_bytes);
    write_single(out, ESK_METRIC_MEMORY_USED_BYTES, node_stats->memory_used_bytes);
    write_single(out, ESK_METRIC_PROCESS_CPU_SECONDS_TOTAL, node_stats->process.cpu_ns);
    write_single(out, ESK_METRIC_PROCESS_RESIDENT_MEMORY_BYTES, node_stats->process.resident_bytes);
    write_single(out, ESK_METRIC_PROCESS_VIRTUAL_MEMORY_BYTES, node_stats->process.virtual_bytes);
    write_single(out, ESK_METRIC_PROCESS_THREADS, node_stats->process.threads);
    write_single(out, ESK_METRIC_PROCESS_OPEN_FDS, node_stats->process.descriptors);
    write_single(out, ESK_METRIC_PROCESS_MAX_FDS, node_stats->process.descriptors_max);
    write_single(out, ESK_METRIC_PROCESS_START_TIME_SECONDS,
                 (uint64_t)node_stats->started_ms * ESK_NS_PER_MS);
    write_single(out, ESK_METRIC_ACCEPTS_PRODUCES, node_stats->accepts_produces);
    write_single(out, ESK_METRIC_DISK_SIZE_BYTES, node_stats->disk.total_bytes);
    write_single(out, ESK_METRIC_DISK_FREE_BYTES, node_stats->disk.free_bytes);
    esk_metrics_family(out, ESK_METRIC_DISK_USED_BYTES);
    write_labelled(out, ESK_METRIC_DISK_USED_BYTES, "records", job->topic_stats.totals.size_bytes);
    write_labelled(out, ESK_METRIC_DISK_USED_BYTES, "journal", node_stats->disk.journal_bytes);
    write_labelled(out, ESK_METRIC_DISK_USED_BYTES, "pool", node_stats->disk.pool_bytes);
    write_labelled(out, ESK_METRIC_DISK_USED_BYTES, "reserve", node_stats->disk.reserve_bytes);
    write_disk_work(out, &job->home->broker->storage);
}

/* Writes the broker-wide series, and completes the scrape. */
static void write_broker_series_and_finish(struct job *job) {
    const struct esk_node_stats *node_stats = &job->node_stats;
    struct esk_broker *broker = job->home->broker;
    struct esk_buffer *out = &job->scrape->text;
    const struct esk_metrics **registries =
        esk_alloc(broker->shard_count * sizeof(struct esk_metrics *));
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        registries[i] = broker->shards[i].metrics;
    }
    esk_metrics_write(out, registries, broker->shard_count);
    free(registries);
    write_node_stats(job);
    job->limits[ESK_LIMIT_DISK_SPACE] = (struct esk_limit_usage){
        node_stats->disk.total_bytes - node_stats->disk.free_bytes, node_stats->disk.total_bytes};
    esk_limits_write(out, job->limits);
    eski_cluster_metrics_write(job->home, &job->overview, out);
    write_single(out, ESK_METRIC_TOPICS, job->topic_stats.topic_count);
    write_single(out, ESK_METRIC_LOG_DROPPED_LINES_TOTAL, esk_counter_get(&esk_log_dropped_lines));
    /* An authority without an end has the year 9999, which nanoseconds cannot hold. */
    uint64_t authority_ms = (uint64_t)atomic_load(&broker->authority_until_ms);
    write_single(out, ESK_METRIC_TLS_AUTHORITY_EXPIRY_TIMESTAMP_SECONDS,
                 ESK_MIN(authority_ms, UINT64_MAX / ESK_NS_PER_MS) * ESK_NS_PER_MS);
    write_build_info(out);
    finish_scrape(job);
}

static void continue_overview(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    if (esk_broker_overview_step(job->home, job->node_stats.accepts_produces, &job->next_group,
                                 &job->overview)) {
        eski_post(job->home, mail, continue_overview);
    } else {
        write_broker_series_and_finish(job);
    }
}

static void on_node_stats(struct esk_node_stats *node_stats) {
    continue_overview(&ESK_CONTAINER(node_stats, struct job, node_stats)->mail);
}

/* Returns the row's labels, building them on first use. */
static struct esk_slice labels_of(struct job *job, struct row *row) {
    if (row->labels_size == 0) {
        char number[16];
        snprintf(number, sizeof(number), "%u", row->partition);
        const struct esk_slice values[] = {esk_slice_text(row->topic), esk_slice_text(number)};
        row->labels = job->labels.size;
        esk_metrics_labels(&job->labels, ESK_METRIC_PARTITION_SEGMENTS, values);
        row->labels_size = (uint32_t)(job->labels.size - row->labels);
    }
    return esk_slice(job->labels.data + row->labels, row->labels_size);
}

/* Returns nullptr if the commit's partition was deleted, or added after the rows were collected. */
static struct row *row_of(const struct job *job, const struct commit_row *commit) {
    struct row *first = esk_u64_map_get(&job->first_rows, commit->topic);
    bool is_there = first != nullptr &&
                    commit->partition < job->row_count - (size_t)(first - job->rows) &&
                    first[commit->partition].partition == commit->partition;
    return is_there ? &first[commit->partition] : nullptr;
}

/* Computes the commit's labels and samples. The later families then read the commits in order,
 * instead of visiting their partitions, which lie all over the memory. */
static void measure_commit(struct job *job, struct commit_row *commit) {
    const struct row *row = commit->row;
    const struct esk_offset_query *ends =
        row != nullptr ? &job->backlogs.items[row->query - 1] : nullptr;
    if (ends == nullptr || ends->err != ESK_OK) {
        return;
    }
    const bool has_commit = commit->offset != ESK_NO_COMMIT;
    const struct esk_lag lag =
        esk_group_partition_lag(ends, commit->is_of_queue, commit->offset, 0);
    commit->samples[COMMITTED_OFFSET] = commit->offset;
    commit->has_sample[COMMITTED_OFFSET] = has_commit;
    commit->samples[LAG_RECORDS] = (uint64_t)ESK_MAX(lag.records, 0);
    commit->has_sample[LAG_RECORDS] = true;
    commit->samples[LAG_SECONDS] = eski_backlog_age_ns(&commit->backlog, ends, &lag);
    commit->has_sample[LAG_SECONDS] = !lag.lacks_times;
    commit->samples[RETENTION_PERCENT] = lag.retention_percent;
    commit->has_sample[RETENTION_PERCENT] = has_commit && !lag.lacks_times;
    commit->has_sample[WAITING] = commit->is_of_queue;
    if (commit->is_of_queue) {
        commit->samples[WAITING] = eski_backlog_waiting(&commit->backlog, ends, &lag);
    }
    char number[16];
    snprintf(number, sizeof(number), "%u", row->partition);
    const struct esk_slice values[] = {esk_slice(commit->group, commit->group_size),
                                       esk_slice_text(row->topic), esk_slice_text(number)};
    commit->labels = job->labels.size;
    esk_metrics_labels(&job->labels, ESK_METRIC_GROUP_LAG_RECORDS, values);
    commit->labels_size = (uint32_t)(job->labels.size - commit->labels);
}

/* Writes the current commit's sample of the family, if it has one. */
static void write_commit(struct job *job, size_t family) {
    struct commit_row *commit = &job->commits[job->next];
    if (family == 0) {
        measure_commit(job, commit);
    }
    if (commit->has_sample[family]) {
        esk_metrics_sample(&job->scrape->text, commit_families[family],
                           esk_slice(job->labels.data + commit->labels, commit->labels_size),
                           commit->samples[family]);
    }
}

static void write_row(struct job *job) {
    struct row *row = &job->rows[job->next];
    if (!job->topic_stats.partitions[job->next].is_here) {
        return;
    }
    enum esk_metric metric = families[job->family].metric;
    uint64_t value = families[job->family].value(row->stats);
    if (value > 0 || metric != ESK_METRIC_PARTITION_ABORTED_MEMORY_BYTES) {
        esk_metrics_sample(&job->scrape->text, metric, labels_of(job, row), value);
    }
}

#define COMMITS_FIRST (FAMILY_COUNT + ESKI_KEY_FAMILIES)
#define ALL_FAMILIES (COMMITS_FIRST + COMMIT_FAMILIES)

static enum esk_metric metric_of(size_t family) {
    return family < FAMILY_COUNT    ? families[family].metric
           : family < COMMITS_FIRST ? eski_key_metric(family - FAMILY_COUNT)
                                    : commit_families[family - COMMITS_FIRST];
}

static size_t count_of(const struct job *job) {
    return job->family < FAMILY_COUNT    ? job->row_count
           : job->family < COMMITS_FIRST ? job->keys.count
                                         : job->commit_count;
}

static void write_run(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_buffer *out = &job->scrape->text;
    if (job->scrape->omits_partitions && (job->family == 0 || job->family == COMMITS_FIRST)) {
        job->family = job->family == 0 ? FAMILY_COUNT : ALL_FAMILIES;
    }
    if (job->family < ALL_FAMILIES) {
        if (job->next == 0) {
            esk_metrics_family(out, metric_of(job->family));
        }
        size_t count = count_of(job);
        size_t end = job->next + ESK_STEP_ENTRIES;
        for (; job->next < count && job->next < end; job->next++) {
            if (job->family < FAMILY_COUNT) {
                write_row(job);
            } else if (job->family < COMMITS_FIRST) {
                eski_key_metric_write(job->keys.keys[job->next], job->family - FAMILY_COUNT, out);
            } else {
                write_commit(job, job->family - COMMITS_FIRST);
            }
        }
        if (job->next >= count) {
            job->family++;
            job->next = 0;
        }
        eski_post(job->home, mail, write_run);
        return;
    }
    esk_metrics_family(out, ESK_METRIC_GROUP_REBALANCES_TOTAL);
    esk_buffer_append(out, job->rebalances.data, job->rebalances.size);
    esk_metrics_family(out, ESK_METRIC_GROUP_REMOVED_RECORDS_TOTAL);
    esk_buffer_append(out, job->removals.data, job->removals.size);
    eski_queue_metrics_finish(&job->queues, out);
    if (sees_all(job) || esk_caller_sees_broker_metrics(job->scrape->caller)) {
        job->node_stats.done = on_node_stats;
        esk_broker_collect_node_stats(job->home, &job->node_stats);
    } else {
        finish_scrape(job);
    }
}

/* --- Collecting the consumer groups' committed offsets from the shards --- */

static bool sees_group(const struct job *job, struct esk_slice group) {
    /* Use the catalogue copy of the shard being visited, because this runs in its loop. */
    const struct esk_owners *owners = &job->shard->catalogue.owners;
    return sees_all(job) || esk_caller_sees_owned(job->scrape->caller, ESK_RESOURCE_GROUP, group,
                                                  esk_owners_find(owners, group));
}

static void add_commit(struct job *job, uint64_t topic, uint32_t partition, uint64_t offset) {
    struct esk_limit_usage *uncommitted = &job->limits[ESK_LIMIT_UNCOMMITTED_LAG_SERIES];
    job->step_count++;
    if (job->scrape->omits_partitions) {
        return;
    }
    if (offset == ESK_NO_COMMIT && ++uncommitted->used > uncommitted->max) {
        if (uncommitted->used == uncommitted->max + 1) {
            esk_limit_refuse(ESK_LIMIT_UNCOMMITTED_LAG_SERIES);
        }
        return;
    }
    if (job->commit_count == job->commit_capacity) {
        job->commit_capacity = job->commit_capacity == 0 ? 64 : 2 * job->commit_capacity;
        job->commits = esk_realloc(job->commits, job->commit_capacity * sizeof(struct commit_row));
    }
    job->commits[job->commit_count++] = (struct commit_row){.group = job->group_name.data,
                                                            .group_size = job->group_name.size,
                                                            .topic = topic,
                                                            .partition = partition,
                                                            .offset = offset};
}

/* Adds rows for a classic member's assigned partitions in topics without commits. `seen` filters
 * duplicates, because a group leader may assign a partition twice. */
static void add_held(struct job *job, const struct esk_consumer_group_state *state,
                     struct esk_consumer_topics held, struct esk_u64_map *seen) {
    while (esk_consumer_topics_next(&held)) {
        struct esk_topic *topic = eski_serving_topic(job->shard, held.name);
        for (uint32_t i = 0; topic != nullptr && i < held.partition_count; i++) {
            uint32_t p = esk_consumer_partition(&held, i);
            if (p < topic->partition_count && !esk_consumer_group_reads(state, topic->topic_id) &&
                esk_u64_map_put(seen, esk_partition_group(&topic->groups, p), topic) == nullptr) {
                add_commit(job, topic->topic_id, p, ESK_NO_COMMIT);
            }
        }
    }
}

static void add_classic_metadata(struct job *job, const struct esk_consumer_group_state *state) {
    struct esk_reader reader = esk_reader(esk_consumer_group_classic_metadata(state));
    struct esk_classic_metadata_head head = esk_classic_metadata_read_head(&reader);
    struct esk_u64_map seen;
    esk_u64_map_init(&seen);
    for (uint32_t m = 0; m < head.member_count; m++) {
        struct esk_classic_member_metadata member;
        esk_classic_metadata_read_member(&reader, &member);
        add_held(job, state, esk_consumer_assignment(head.protocol_type, member.assignment), &seen);
    }
    esk_u64_map_fini(&seen);
}

/* Adds a row for every partition of the topic whose commits begin at index `next`. Returns the
 * index of the next topic's first commit. */
static size_t add_committed_topic(struct job *job, const struct esk_consumer_group_state *state,
                                  size_t next) {
    const struct esk_commits *commits = &state->commits;
    uint64_t id = commits->items[next].topic;
    size_t end = esk_commits_position(commits, id + 1, 0);
    const struct esk_topic *topic = esk_catalogue_topic(&job->shard->catalogue, id);
    bool is_dormant = true;
    for (size_t i = next; i < end && is_dormant; i++) {
        is_dormant = esk_commit_is_dormant(job->shard, state, &commits->items[i]);
    }
    for (uint32_t p = 0; topic != nullptr && !is_dormant && p < topic->partition_count; p++) {
        const struct esk_committed *commit =
            next < end && commits->items[next].partition == p ? &commits->items[next++] : nullptr;
        const size_t at = job->commit_count;
        add_commit(job, id, p, esk_committed_position(commit));
        if (state->is_queue && job->commit_count > at) {
            job->commits[at].is_of_queue = true;
            job->commits[at].backlog = eski_queue_backlog_of(job->shard, state, id, p);
        }
    }
    return end;
}

/* Returns the offsets that were deleted unread in the topics that the caller may see. */
static uint64_t count_removed(const struct job *job, const struct esk_consumer_group_state *state) {
    uint64_t count = 0;
    for (size_t i = 0; i < state->removed.count; i++) {
        const struct esk_committed *row = &state->removed.items[i];
        const struct esk_topic *topic = esk_catalogue_topic(&job->shard->catalogue, row->topic);
        if (topic != nullptr &&
            (sees_all(job) ||
             esk_caller_sees_topic(job->scrape->caller, esk_slice_text(topic->name)))) {
            count += row->offset;
        }
    }
    return count;
}

static void add_counters(struct job *job, const struct esk_consumer_group_state *state) {
    const struct eski_consumer_group *group = eski_consumer_group_find(job->shard, job->group_name);
    struct esk_buffer labels = {0};
    esk_metrics_labels(&labels, ESK_METRIC_GROUP_REBALANCES_TOTAL, &job->group_name);
    if (group != nullptr && state->generation > 0) {
        esk_metrics_sample(&job->rebalances, ESK_METRIC_GROUP_REBALANCES_TOTAL,
                           esk_buffer_slice(&labels), group->rebalances);
    }
    if (!state->is_queue) {
        esk_metrics_sample(&job->removals, ESK_METRIC_GROUP_REMOVED_RECORDS_TOTAL,
                           esk_buffer_slice(&labels), count_removed(job, state));
    }
    esk_buffer_fini(&labels);
}

/* Adds rows for the topics in which the group has commits, and for its members' assigned partitions
 * in other topics. */
static void add_group(struct job *job, const struct esk_consumer_group_state *state) {
    struct esk_slice group = esk_consumer_group_name(state);
    job->step_count++;
    if (!sees_group(job, group) || esk_is_redrive_group(job->shard, state)) {
        return;
    }
    job->group_name = esk_arena_copy(&job->arena, group);
    add_counters(job, state);
    job->step_count += eski_queue_metrics_add(&job->queues, job->shard, job->scrape->caller, state);
    eski_limits_measure_group(job->shard, state, job->limits);
    for (size_t next = 0; next < state->commits.count;) {
        next = add_committed_topic(job, state, next);
    }
    add_classic_metadata(job, state);
    for (uint32_t t = 0; t < state->membership.topic_count; t++) {
        const struct esk_group_topic *topic = &state->membership.topics[t];
        bool is_new =
            !(topic->id & ESK_TOPIC_OF_TASKS) && !esk_consumer_group_reads(state, topic->id);
        for (uint32_t p = 0; is_new && p < topic->partition_count; p++) {
            if (topic->owners[p] != ESK_NO_OWNER) {
                add_commit(job, topic->id, p, ESK_NO_COMMIT);
            }
        }
    }
}

/* Scans one step of the current offset partition's groups. Returns false after the last step. */
static bool scan_groups(struct job *job) {
    struct esk_offsets *offsets = job->shard->owned->offsets[job->offset_partition];
    struct esk_sorted_names *names = &offsets->group_names;
    size_t next = esk_sorted_names_after(names, job->last_group);
    for (job->step_count = 0; next < names->count && job->step_count < ESK_STEP_ENTRIES; next++) {
        add_group(job, esk_offsets_group_at(offsets, next));
    }
    esk_step_record(job->shard, job->step_count);
    if (next < names->count) {
        snprintf(job->last_group, sizeof(job->last_group), "%s", names->items[next - 1]);
    }
    return next < names->count;
}

static enum eski_visited collect_groups(struct eski_visits *visits,
                                        struct esk_broker_shard *shard) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    job->shard = shard;
    job->offset_partition = eski_next_offsets(shard, job->offset_partition);
    if (job->offset_partition == shard->broker->options.offset_partitions) {
        job->offset_partition = 0;
        eski_limits_measure(shard, job->limits);
        if (sees_all(job)) {
            esk_mirror_control_metrics(shard, &job->scrape->text);
        }
        eski_transaction_coordinator_refresh_metrics(shard);
        return ESKI_VISIT_DONE;
    }
    if (!esk_coordinator_term_is_active(shard, job->offset_partition) || !scan_groups(job)) {
        job->offset_partition++;
        job->last_group[0] = '\0';
    }
    return ESKI_VISIT_AGAIN;
}

/* --- Passes over all partition rows; they use only the job, so a helper may run them --- */

static struct job *job_of(struct esk_offload *offload) {
    return ESK_CONTAINER(offload, struct job, offload);
}

static void walk_rows(struct job *job, void (*work)(struct esk_offload *offload),
                      void (*done)(struct esk_offload *offload)) {
    job->offload = (struct esk_offload){.work = work, .done = done};
    esk_offload_run(job->home, &job->offload,
                    job->topic_stats.totals.partitions + job->commit_count);
}

/* A local replica answers if there is one, so that a scrape rarely waits for an election. */
static void make_queries(struct esk_offload *offload) {
    struct job *job = job_of(offload);
    struct esk_offset_queries *queries = &job->backlogs;
    queries->items =
        esk_alloc((ESK_MIN(job->row_count, job->commit_count) + 1) * sizeof(*queries->items));
    for (size_t i = 0; i < job->commit_count; i++) {
        struct row *row = row_of(job, &job->commits[i]);
        job->commits[i].row = row;
        if (row == nullptr) {
            continue;
        }
        if (row->query == 0) {
            queries->items[queries->count] = (struct esk_offset_query){
                .topic = esk_slice_text(row->topic),
                .partition = row->partition,
                .kind = ESK_OFFSET_BACKLOG,
                .value = INT64_MAX,
                .is_local = job->topic_stats.partitions[row - job->rows].is_here};
            row->query = ++queries->count;
        }
        struct esk_offset_query *query = &queries->items[row->query - 1];
        query->value = ESK_MIN(query->value, esk_lag_first_offset(job->commits[i].offset, 0));
    }
}

static void on_backlogs(struct esk_offset_queries *queries) {
    write_run(&ESK_CONTAINER(queries, struct job, backlogs)->mail);
}

static void query_backlogs(struct esk_offload *offload) {
    struct job *job = job_of(offload);
    job->backlogs.done = on_backlogs;
    esk_broker_query_offsets(job->home, &job->backlogs);
}

static void all_collected(struct eski_visits *visits) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    eski_operation_begin(job->home); /* Ends when everything is written. */
    if (job->commit_count == 0) {
        write_run(&job->mail);
    } else {
        walk_rows(job, make_queries, query_backlogs);
    }
}

static void list_keys(struct job *job) {
    esk_broker_key_list(job->home, &job->keys);
    size_t kept = 0;
    for (size_t i = 0; i < job->keys.count; i++) {
        struct esk_key *key = job->keys.keys[i];
        if (sees_all(job) || key == job->scrape->caller->key) {
            job->keys.keys[kept++] = key;
        } else {
            esk_key_release(key);
        }
    }
    job->keys.count = kept;
}

static void make_rows(struct esk_offload *offload) {
    struct job *job = job_of(offload);
    const struct esk_topic_stats *topic_stats = &job->topic_stats;
    job->rows = esk_alloc(topic_stats->totals.partitions * sizeof(struct row));
    for (size_t i = 0; i < topic_stats->topic_count; i++) {
        const struct esk_topic_stats_entry *topic = &topic_stats->topics[i];
        esk_u64_map_put(&job->first_rows, topic->id, &job->rows[job->row_count]);
        for (uint32_t p = 0; p < topic->totals.partitions; p++) {
            job->rows[job->row_count++] = (struct row){
                .topic = topic->name, .partition = p, .stats = &topic->partitions[p].stats};
        }
    }
}

static void begin_collection(struct esk_offload *offload) {
    eski_visits_start(&job_of(offload)->visits);
}

static void counted(struct esk_topic_stats *topic_stats) {
    walk_rows(ESK_CONTAINER(topic_stats, struct job, topic_stats), make_rows, begin_collection);
}

void esk_broker_metrics(struct esk_broker_shard *shard, struct esk_metrics_scrape *scrape) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->home = shard;
    job->scrape = scrape;
    esk_u64_map_init(&job->first_rows);
    esk_buffer_init(&job->rebalances);
    esk_buffer_init(&job->labels);
    esk_arena_init(&job->arena, 0);
    job->limits[ESK_LIMIT_UNCOMMITTED_LAG_SERIES].max =
        ESK_TOPIC_PARTITIONS_MAX + shard->broker->options.memory_bytes / UNCOMMITTED_SERIES_BYTES;
    list_keys(job);
    job->visits.home = shard;
    job->visits.visit = collect_groups;
    job->visits.done = all_collected;
    job->visits.one_by_one = true;
    job->topic_stats = (struct esk_topic_stats){.caller = scrape->caller, .done = counted};
    esk_broker_collect_topic_stats(shard, &job->topic_stats);
}

/* --- Registering a shard's own metrics --- */

static void register_read_paths(struct esk_broker_shard *shard) {
    static const char *const names[ESK_READ_PATHS] = {
        [ESK_READ_PATH_TAIL] = "tail",
        [ESK_READ_PATH_BATCH_CACHE] = "batch_cache",
        [ESK_READ_PATH_SENDFILE] = "sendfile",
        [ESK_READ_PATH_PAGE_CACHE] = "page_cache",
        [ESK_READ_PATH_OTHER_SHARD] = "other_shard",
        [ESK_READ_PATH_HELPER] = "helper",
        [ESK_READ_PATH_TIER] = "tier",
    };
    for (size_t path = 0; path < ESK_READ_PATHS; path++) {
        esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_READS_TOTAL, &names[path],
                        &esk_log_shard_metrics(shard->owned->log)->reads[path]);
    }
}

static void register_owned(struct esk_broker_shard *shard) {
    const struct esk_log_shard_metrics *metrics = esk_log_shard_metrics(shard->owned->log);
    static const char *const policy[] = {"delete"};
    static const char *const compact[] = {"compact"};
    static const char *const journal[] = {"journal"};
    static const char *const segments[] = {"segments"};
    eski_transaction_coordinator_register_metrics(shard);
    register_read_paths(shard);
    esk_metrics_add(shard->metrics, ESK_METRIC_MIRROR_COPIED_BYTES_TOTAL, nullptr,
                    &shard->owned->mirror_copied_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_RECEIVED_BYTES_TOTAL, nullptr,
                    &metrics->received_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_WRITTEN_ONCE_BYTES_TOTAL, nullptr,
                    &metrics->direct_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_THROTTLED_BATCHES_TOTAL, nullptr,
                    &metrics->throttled_batches);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_EARLY_RESPONSES_TOTAL, nullptr,
                    &metrics->early_responses);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_WRITTEN_BYTES_TOTAL, journal,
                    &metrics->journal.written_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_WRITTEN_BYTES_TOTAL, segments,
                    &metrics->segment_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_JOURNAL_SAVED_BYTES_TOTAL, nullptr,
                    &metrics->journal.saved_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_JOURNAL_FLUSHES_TOTAL, nullptr,
                    &metrics->journal.flushes);
    esk_metrics_add_histogram(shard->metrics, ESK_METRIC_JOURNAL_FLUSH_DURATION_SECONDS, nullptr,
                              &metrics->journal.flush_duration_ns);
    esk_metrics_add_histogram(shard->metrics, ESK_METRIC_JOURNAL_COMMIT_RECORDS, nullptr,
                              &metrics->journal.commit_records);
    esk_metrics_add(shard->metrics, ESK_METRIC_CLEANUP_PASSES_TOTAL, policy,
                    &metrics->cleanup_passes);
    esk_metrics_add(shard->metrics, ESK_METRIC_CLEANUP_REMOVED_RECORDS_TOTAL, policy,
                    &metrics->cleanup_records);
    esk_metrics_add(shard->metrics, ESK_METRIC_CLEANUP_REMOVED_BYTES_TOTAL, policy,
                    &metrics->cleanup_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_CLEANUP_PASSES_TOTAL, compact,
                    &metrics->compaction_passes);
    esk_metrics_add(shard->metrics, ESK_METRIC_CLEANUP_REMOVED_RECORDS_TOTAL, compact,
                    &metrics->compaction_records);
    esk_metrics_add(shard->metrics, ESK_METRIC_CLEANUP_REMOVED_BYTES_TOTAL, compact,
                    &metrics->compaction_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_INDEX_MEMORY_BYTES, nullptr, &metrics->index_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_COMPACTION_BACKLOG_BYTES, nullptr,
                    &metrics->compaction_backlog_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_COMPACTION_IO_BYTES_TOTAL, nullptr,
                    &metrics->compaction_io_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_SCRUB_PASSES_TOTAL, nullptr, &metrics->scrub_passes);
    esk_metrics_add(shard->metrics, ESK_METRIC_SCRUB_READ_BYTES_TOTAL, nullptr,
                    &metrics->scrub_bytes);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_DAMAGED_FILES, nullptr,
                    &metrics->damaged_files);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_REPAIRED_FILES_TOTAL, nullptr,
                    &metrics->repaired_files);
    esk_metrics_add(shard->metrics, ESK_METRIC_STORAGE_REMOTE_READS_TOTAL, nullptr,
                    &metrics->remote_reads);
}

void eski_metrics_start(struct esk_broker_shard *shard) {
    shard->metrics = esk_metrics_create(shard->index);
    esk_metrics_add(shard->metrics, ESK_METRIC_LISTING_STEP_MAX_ENTRIES, nullptr,
                    &shard->step_entries_max);
    esk_metrics_add(shard->metrics, ESK_METRIC_WAITER_WAKEUPS_TOTAL, nullptr,
                    &esk_watch_clients_of(shard)->wakeups);
    if (shard->owned != nullptr) {
        register_owned(shard);
    }
}
