/* SPDX-License-Identifier: Apache-2.0 */
/* Checks this node for what the supplied alert rules report, with the same thresholds. It collects
 * one source of figures after the other. */
#include "broker/report/node_checks_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/health/conditions.h"
#include "broker/core/visits_private.h"
#include "broker/mirror/control/leader.h"
#include "broker/report/health_private.h"
#include "broker/report/history.h"
#include "broker/report/node_stats.h"
#include "broker/report/scrape_private.h"
#include "broker/report/topic_stats.h"
#include "broker/topics/defaults.h"
#include "observe/limit_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SLOW_FLUSH_US 200000
#define SLOW_FLUSHES_MIN 5 /* One pause of the disk does not make it slow. */
#define DISK_PERCENT_MAX 90
/* Topics without a retention are named from this use of the disk on, if they take this part of the
 * free space. Smaller topics are not what fills a shared disk. */
#define UNRETAINED_DISK_PERCENT 60
#define UNRETAINED_PART_OF_FREE 4
#define DESCRIPTORS_PERCENT_MAX 90
#define CERTIFICATE_MS_MIN (7 * ESK_MS_PER_DAY)
#define MIRROR_LAG_MS_MAX 60000
/* Queues hold much space from this size on, or from this part of the free space. */
#define HELD_BYTES_MAX (UINT64_C(1) << 30)
#define HELD_PART_OF_FREE 20

struct job {
    struct esk_broker_shard *shard;
    struct eski_node_checks *checks;
    struct esk_node_label label;
    struct esk_history history;
    struct esk_node_stats node_stats;
    struct esk_topic_stats topic_stats;
    struct eski_visits visits;
    struct esk_limit_usage limits[ESK_LIMIT_COUNT];
    struct eski_held_space held_space; /* Of all shards. */
};

static const char *subject_of(const struct job *job) {
    return esk_broker_is_standalone(job->shard) ? "the broker" : job->label.text;
}

static void warn(const struct job *job, enum esk_reason reason, uint64_t weight,
                 struct esk_problem_values values) {
    values.subject = values.subject != nullptr ? values.subject : subject_of(job);
    esk_problems_add_case(job->checks->problems, reason, weight, &values);
}

struct percent {
    uint64_t number;
    char text[24];
};

static struct percent percent_of(uint64_t used, uint64_t max) {
    struct percent percent = {.number = max > 0 ? (uint64_t)(100 * (double)used / (double)max) : 0};
    snprintf(percent.text, sizeof(percent.text), "%" PRIu64, percent.number);
    return percent;
}

/* --- Limits --- */

bool eski_warn_of_limit(struct esk_problems *problems, enum esk_limit limit, uint64_t used,
                        uint64_t max, const char *subject, const char *group) {
    const struct esk_limit_warning *row = &esk_limit_warning_table[limit];
    const struct percent percent = percent_of(used, max);
    if (row->percent == 0 || max == 0 || 100 * (double)used <= row->percent * (double)max) {
        return false;
    }
    esk_problems_add_case(problems, ESK_REASON_LIMIT_NEAR, percent.number,
                          &(struct esk_problem_values){.subject = subject,
                                                       .about.group = group,
                                                       .detail = esk_limit_table[limit].name,
                                                       .figure = percent.text,
                                                       .outcome = row->refusal,
                                                       .advice = row->remedy});
    return true;
}

/* A burst of refusals is how some limits work, so the refusals must have gone on for a while. */
static bool warn_of_refusals(const struct job *job, enum esk_limit limit,
                             const struct esk_limit_status *status) {
    const struct esk_limit_warning *row = &esk_limit_warning_table[limit];
    int64_t while_ms = (int64_t)(job->checks->stuck_after_ms / 5);
    int64_t span_ms = status->last_refusal_ms - status->first_refusal_ms;
    if (row->refusal == nullptr || status->refusal_count < 2 || span_ms < while_ms ||
        job->node_stats.time_ms - status->last_refusal_ms > while_ms) {
        return false;
    }
    char count[24];
    snprintf(count, sizeof(count), "%" PRIu64, status->refusal_count);
    warn(job, ESK_REASON_LIMIT_REFUSING, status->refusal_count,
         (struct esk_problem_values){.detail = esk_limit_table[limit].name,
                                     .figure = count,
                                     .time = esk_time_in_words((uint64_t)span_ms).text,
                                     .outcome = row->refusal,
                                     .advice = row->remedy});
    return true;
}

/* Returns whether it has warned of the connection limit. */
static bool check_limits(const struct job *job) {
    struct esk_limit_usage shared[ESK_LIMIT_COUNT] = {0};
    bool lacks_connections = false;
    eski_limits_measure_catalogue(job->shard, shared);
    for (enum esk_limit limit = 0; limit < ESK_LIMIT_COUNT; limit++) {
        const struct esk_limit_status status = esk_limit_status_of(limit);
        const struct esk_limit_usage *usage =
            job->limits[limit].max > 0 ? &job->limits[limit] : &status.usage;
        bool is_shared = shared[limit].max > 0 && !esk_broker_is_standalone(job->shard);
        bool has_warned =
            warn_of_refusals(job, limit, &status) ||
            ((!is_shared || job->checks->checks_catalogue) &&
             eski_warn_of_limit(job->checks->problems, limit, usage->used, usage->max,
                                is_shared ? "the cluster" : subject_of(job), nullptr));
        lacks_connections |= has_warned && limit == ESK_LIMIT_CONNECTIONS;
    }
    return lacks_connections;
}

/* --- Other resources --- */

static void check_descriptors(const struct job *job) {
    const struct esk_process_stats *process = &job->node_stats.process;
    const struct percent open = percent_of(process->descriptors, process->descriptors_max);
    if (open.number >= DESCRIPTORS_PERCENT_MAX) {
        warn(job, ESK_REASON_DESCRIPTORS_SHORT, open.number,
             (struct esk_problem_values){.figure = open.text});
    }
}

static struct percent disk_use(const struct esk_disk_stats *disk) {
    uint64_t free_bytes = disk->free_bytes + disk->pool_bytes;
    return percent_of(disk->total_bytes > free_bytes ? disk->total_bytes - free_bytes : 0,
                      disk->total_bytes);
}

static void check_disk(const struct job *job) {
    const struct percent used = disk_use(&job->node_stats.disk);
    if (used.number >= DISK_PERCENT_MAX && job->node_stats.accepts_produces &&
        !atomic_load(&job->shard->broker->disk_fills_up)) {
        warn(job, ESK_REASON_DISK_NEARLY_FULL, used.number,
             (struct esk_problem_values){.figure = used.text});
    }
}

/* The verdict reports a disk that fills up. If all records are too small to explain that, this adds
 * a better remedy, which node_warnings.c puts into the verdict's problem. */
static void check_disk_growth(const struct job *job) {
    const struct esk_broker *broker = job->shard->broker;
    uint64_t records_bytes = job->topic_stats.totals.size_bytes;
    if (!atomic_load(&broker->disk_fills_up) || records_bytes >= broker->disk_lost_bytes / 2) {
        return;
    }
    struct esk_problem problem = esk_problem_create(
        ESK_REASON_DISK_FILLING, 0, &(struct esk_problem_values){.subject = subject_of(job)});
    problem.remedy.size = 0;
    esk_buffer_format(&problem.remedy,
                      "The records of %s take only %" PRIu64
                      " MiB, so other files are filling its disk. ",
                      subject_of(job), (records_bytes >> 20) + 1);
    esk_buffer_append_text(&problem.remedy,
                           "Find the program that writes them, or enlarge the disk.");
    esk_problems_take(job->checks->problems, ESK_REASON_DISK_FILLING, &problem);
}

/* Returns the topic's size on this node if nothing limits it and nobody has chosen that, or 0. */
static uint64_t unretained_bytes(const struct esk_topic_stats_entry *topic) {
    const struct esk_topic_config *config = &topic->config;
    return config->retention_ms == ESK_UNLIMITED && !esk_retention_is_chosen(config) &&
                   config->retention_bytes == ESK_UNLIMITED && !config->tiered &&
                   !(config->cleanup_policy & ESK_CLEANUP_COMPACT)
               ? topic->totals.size_bytes
               : 0;
}

static void check_retentions(const struct job *job) {
    const struct esk_disk_stats *disk = &job->node_stats.disk;
    const struct esk_topic_stats *stats = &job->topic_stats;
    const struct percent used = disk_use(disk);
    uint64_t total_bytes = 0, most_bytes = 0;
    for (size_t t = 0; t < stats->topic_count; t++) {
        total_bytes += unretained_bytes(&stats->topics[t]);
        most_bytes = ESK_MAX(unretained_bytes(&stats->topics[t]), most_bytes);
    }
    if (used.number < UNRETAINED_DISK_PERCENT ||
        total_bytes <= (disk->free_bytes + disk->pool_bytes) / UNRETAINED_PART_OF_FREE ||
        !esk_broker_has_level(job->shard->broker, ESK_LEVEL_RETENTION_WARNING)) {
        return;
    }
    for (size_t t = 0; t < stats->topic_count; t++) {
        const uint64_t bytes = unretained_bytes(&stats->topics[t]);
        if (bytes > most_bytes / 100) {
            char mebibytes[24];
            snprintf(mebibytes, sizeof(mebibytes), "%" PRIu64, ESK_MAX(bytes >> 20, UINT64_C(1)));
            warn(job, ESK_REASON_RETENTION_MISSING, bytes,
                 (struct esk_problem_values){.figure = used.text,
                                             .detail = mebibytes,
                                             .about.topic = stats->topics[t].name});
        }
    }
}

static void check_held_space(const struct job *job) {
    const struct esk_disk_stats *disk = &job->node_stats.disk;
    const struct eski_hold *hold = &job->held_space.largest;
    const struct esk_topic *topic = esk_catalogue_topic(&job->shard->catalogue, hold->topic);
    uint64_t bytes = job->held_space.bytes;
    if (bytes == 0 || topic == nullptr ||
        bytes <
            ESK_MIN(HELD_BYTES_MAX, (disk->free_bytes + disk->pool_bytes) / HELD_PART_OF_FREE)) {
        return;
    }
    char mebibytes[24];
    snprintf(mebibytes, sizeof(mebibytes), "%" PRIu64, ESK_MAX(bytes >> 20, UINT64_C(1)));
    warn(job, ESK_REASON_QUEUE_HOLDS_SPACE, bytes,
         (struct esk_problem_values){.subject = hold->queue,
                                     .detail = subject_of(job),
                                     .figure = mebibytes,
                                     .about = {.group = hold->queue, .topic = topic->name},
                                     .partition = hold->partition,
                                     .offset = hold->offset});
}

/* The reason disk_slow compares nodes, so it misses a single broker and equally slow disks. */
static void check_flushes(const struct job *job) {
    const struct esk_history *history = &job->history;
    const struct esk_history_point *last =
        history->count > 0 ? &history->points[history->count - 1] : nullptr;
    if (last != nullptr && last->flushes >= SLOW_FLUSHES_MIN &&
        last->flush_mean_us > SLOW_FLUSH_US && !job->checks->has_slow_disk) {
        warn(job, ESK_REASON_FLUSHES_SLOW, last->flush_mean_us,
             (struct esk_problem_values){.time =
                                             esk_time_in_words(last->flush_mean_us / 1000).text});
    }
}

static void check_certificate(const struct job *job) {
    if (esk_broker_conditions(job->shard->broker) & ESK_CONDITION_RELOAD_FAILED) {
        warn(job, ESK_REASON_CERTIFICATE_NOT_RELOADED, 0, (struct esk_problem_values){0});
    }
    int64_t left_ms =
        atomic_load(&job->shard->broker->certificate_until_ms) - job->node_stats.time_ms;
    if (left_ms > 0 && left_ms < (int64_t)CERTIFICATE_MS_MIN) {
        warn(job, ESK_REASON_CERTIFICATE_EXPIRING, CERTIFICATE_MS_MIN - (uint64_t)left_ms,
             (struct esk_problem_values){.time = esk_time_in_words((uint64_t)left_ms).text});
    }
}

/* If the broker's own certificate expires first, its warning suffices until it is renewed. */
static void check_authority(const struct job *job) {
    int64_t until_ms = atomic_load(&job->shard->broker->authority_until_ms);
    int64_t left_ms = until_ms - job->node_stats.time_ms;
    if (until_ms == 0 || left_ms >= (int64_t)CERTIFICATE_MS_MIN ||
        until_ms >= atomic_load(&job->shard->broker->certificate_until_ms)) {
        return;
    }
    char state[64] = "has expired";
    if (left_ms > 0) {
        snprintf(state, sizeof(state), "expires in %s", esk_time_in_words((uint64_t)left_ms).text);
    }
    warn(job, ESK_REASON_AUTHORITY_EXPIRING, (uint64_t)((int64_t)CERTIFICATE_MS_MIN - left_ms),
         (struct esk_problem_values){.detail = state});
}

static void check_aborts(const struct job *job) {
    uint64_t total_bytes = 0, most_bytes = 0;
    const char *topic = nullptr;
    for (size_t t = 0; t < job->topic_stats.topic_count; t++) {
        const struct esk_topic_stats_entry *entry = &job->topic_stats.topics[t];
        uint64_t bytes = 0;
        for (uint64_t p = 0; p < entry->totals.partitions; p++) {
            bytes += entry->partitions[p].stats.aborted_bytes;
        }
        topic = bytes > most_bytes ? entry->name : topic;
        most_bytes = bytes > most_bytes ? bytes : most_bytes;
        total_bytes += bytes;
    }
    if (total_bytes > job->node_stats.memory_budget_bytes / 8) {
        const struct percent share = percent_of(total_bytes, job->node_stats.memory_budget_bytes);
        warn(job, ESK_REASON_ABORTS_USE_MEMORY, total_bytes,
             (struct esk_problem_values){
                 .figure = share.text, .detail = topic, .about.topic = topic});
    }
}

static void check_compaction(const struct job *job) {
    const struct esk_broker *broker = job->shard->broker;
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        uint64_t group_id =
            esk_counter_get(&esk_log_shard_metrics(owned->log)->uncompactable_group);
        const struct esk_topic *topic = esk_catalogue_topic_of(&job->shard->catalogue, group_id);
        if (topic != nullptr && (topic->config.cleanup_policy & ESK_CLEANUP_COMPACT)) {
            warn(job, ESK_REASON_COMPACTION_LACKS_MEMORY, 1,
                 (struct esk_problem_values){.detail = topic->name, .about.topic = topic->name});
            return;
        }
    }
}

static void check_mirror(void *context, const struct esk_mirror_stats *mirror) {
    char *name = esk_text_format("%.*s", (int)mirror->name.size, (const char *)mirror->name.data);
    if (mirror->diverged_count > 0) {
        warn(context, ESK_REASON_MIRROR_SOURCE_WRITTEN, mirror->diverged_count,
             (struct esk_problem_values){.subject = name});
    }
    if (mirror->behind_ms > MIRROR_LAG_MS_MAX && !mirror->has_failed) {
        warn(context, ESK_REASON_MIRROR_LAGGING, mirror->behind_ms,
             (struct esk_problem_values){.subject = name,
                                         .time = esk_time_in_words(mirror->behind_ms).text});
    }
    free(name);
}

static void warn_of_default(void *context, const char *name, const char *value) {
    warn(context, ESK_REASON_TOPIC_DEFAULT_LEFT, 0,
         (struct esk_problem_values){.detail = name, .figure = value});
}

/* --- Collecting the figures --- */

static void on_limits(struct eski_visits *visits) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    struct eski_node_checks *checks = job->checks;
    if (!check_limits(job)) {
        check_descriptors(job);
    }
    check_disk(job);
    check_disk_growth(job);
    check_retentions(job);
    check_held_space(job);
    check_flushes(job);
    check_certificate(job);
    check_authority(job);
    check_aborts(job);
    check_compaction(job);
    esk_mirror_control_each(job->shard, check_mirror, job);
    esk_leftover_defaults_each(job->shard, warn_of_default, job);
    esk_topic_stats_fini(&job->topic_stats);
    free(job);
    checks->done(checks);
}

static enum eski_visited measure_limits(struct eski_visits *visits,
                                        struct esk_broker_shard *shard) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    const struct eski_held_space *held = &shard->owned->held_space;
    eski_limits_measure(shard, job->limits);
    job->held_space.bytes += held->bytes;
    if (held->largest.bytes > job->held_space.largest.bytes) {
        job->held_space.largest = held->largest;
    }
    return ESKI_VISIT_DONE;
}

static void on_topic_stats(struct esk_topic_stats *topic_stats) {
    struct job *job = ESK_CONTAINER(topic_stats, struct job, topic_stats);
    job->visits = (struct eski_visits){
        .home = job->shard, .visit = measure_limits, .done = on_limits, .one_by_one = true};
    eski_visits_start(&job->visits);
}

static void on_node_stats(struct esk_node_stats *node_stats) {
    struct job *job = ESK_CONTAINER(node_stats, struct job, node_stats);
    job->topic_stats.done = on_topic_stats;
    esk_broker_collect_topic_stats(job->shard, &job->topic_stats);
}

static void on_history(struct esk_history *history) {
    struct job *job = ESK_CONTAINER(history, struct job, history);
    job->node_stats.done = on_node_stats;
    esk_broker_collect_node_stats(job->shard, &job->node_stats);
}

void eski_node_checks_run(struct esk_broker_shard *shard0, struct eski_node_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->shard = shard0;
    job->checks = checks;
    job->label = esk_broker_node_label(shard0, esk_broker_node(shard0));
    job->history.done = on_history;
    esk_broker_history(shard0, &job->history);
}
