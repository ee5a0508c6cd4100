/* SPDX-License-Identifier: Apache-2.0 */
/* The callbacks stand for: list the queues, query their backlogs in the topics whose retention the
 * change tightens, and compare each backlog with the new limits. Then ask up to where the backlogs
 * may have delayed jobs, and whether the queues have searched that far.
 *
 * A coordinator does not know when the last of its delayed jobs is due, so any delayed job counts
 * as at risk. Jobs that arrive after the check are bound by esk_topic_config_check_delay. */
#include "broker/progress/retention_check.h"

#include "broker/core/broker_private.h"
#include "broker/groups/views.h"
#include "broker/offsets/queries.h"
#include "broker/progress/retention_holds.h"
#include "model/timeline.h"

#include <stdlib.h>

#define REMEDY "set force (esk: --force)"
#define SPARE "give each topic default_retention_ms, which spares them"
#define FINISH "let the workers finish them"

/* The limits of a topic that the change tightens. The others are -1. */
struct limits {
    int64_t age_ms, bytes;
    bool compacts; /* The change turns compaction on. */
};

/* One partition of one queue. */
struct place {
    const char *queue;
    struct limits limits;
    bool has_delays;
};

struct check_job {
    struct esk_broker_shard *shard;
    struct esk_retention_check *check;
    struct esk_group_listing listing;
    struct esk_buffer stored;        /* The topic's settings, or the defaults, after the change. */
    struct esk_buffer places, items; /* Parallel arrays of places and their queries. */
    struct esk_offset_queries queries;
    struct esk_hold_query delays; /* It has a hold for each query. */
};

static void finish(struct check_job *job, enum esk_err err) {
    struct esk_retention_check *check = job->check;
    for (size_t i = 0; i < job->queries.count; i++) {
        free(job->queries.items[i].backlog);
    }
    free(job->delays.holds);
    esk_buffer_fini(&job->items);
    esk_buffer_fini(&job->places);
    esk_buffer_fini(&job->stored);
    esk_group_listing_fini(&job->listing);
    free(job);
    check->done(check, err);
}

static void fail_unknown(struct check_job *job, enum esk_err err, const struct esk_error *cause) {
    finish(job, esk_fail(&job->check->error, ESK_ERR_UNAVAILABLE,
                         "it is unknown whether this retention would delete unfinished jobs; try "
                         "again, or " REMEDY ": %s",
                         cause->text[0] != '\0' ? cause->text : esk_err_meaning(err)));
}

/* Returns the limits at which retention deletes even unfinished jobs. */
static struct limits limits_of(const struct esk_topic_config *config) {
    const bool deletes = config->cleanup_policy & ESK_CLEANUP_DELETE;
    return (struct limits){deletes && esk_retention_is_chosen(config) ? config->retention_ms : -1,
                           deletes ? config->retention_bytes : -1,
                           (config->cleanup_policy & ESK_CLEANUP_COMPACT) != 0};
}

static int64_t if_tighter(int64_t before, int64_t after) {
    return before < 0 || after < before ? after : -1;
}

static struct limits tightened(const struct check_job *job, const struct esk_topic *topic) {
    const struct esk_slice stored = esk_buffer_slice(&job->stored);
    const bool is_own = job->check->topic.size > 0;
    struct esk_topic_config config;
    esk_topic_config_resolve(
        &config, is_own ? esk_topic_defaults(&job->shard->catalogue.broker_settings) : stored,
        is_own ? stored : esk_topic_stored_settings(topic));
    const struct limits before = limits_of(&topic->config), after = limits_of(&config);
    return (struct limits){if_tighter(before.age_ms, after.age_ms),
                           if_tighter(before.bytes, after.bytes),
                           after.compacts && !before.compacts};
}

static bool has_any(struct limits limits) {
    return limits.age_ms >= 0 || limits.bytes >= 0 || limits.compacts;
}

static struct esk_unread unfinished_of(const struct place *place, struct esk_offset_query *query) {
    if (query->err != ESK_OK || query->backlog == nullptr) {
        return (struct esk_unread){0};
    }
    query->backlog->retention_ms = place->limits.age_ms;
    query->backlog->retention_bytes = place->limits.bytes;
    return esk_backlog_unread(query->backlog, &query->gaps, (uint64_t)query->value);
}

/* Returns which of the place's jobs are at risk and what to do, or nullptr if none is. */
static const char *risk_of(const struct place *place, struct esk_unread unfinished) {
    if (place->limits.compacts && unfinished.records > 0) {
        return "unfinished jobs, which compaction deletes if a later record has their key; " FINISH;
    }
    if (unfinished.retention_percent >= 100) {
        return "unfinished jobs that this retention would delete; " FINISH ", " SPARE;
    }
    return unfinished.records > 0 && place->has_delays
               ? "delayed jobs, which this retention may delete even if they are not due; " FINISH
                 ", " SPARE
               : nullptr;
}

/* `queue` is nullptr if it is not known. */
static void refuse(struct check_job *job, const char *risk, const char *queue,
                   struct esk_slice topic) {
    struct esk_error *error = &job->check->error;
    const bool names_queue = job->check->names_objects && queue != nullptr;
    esk_error_set(error, ESK_ERR_CONFLICT, "%s %s, or " REMEDY,
                  names_queue ? "there are" : "a queue has", risk);
    if (names_queue) {
        esk_wrap(error, "queue '%s' in topic '%.*s'", queue, (int)topic.size,
                 (const char *)topic.data);
    } else if (job->check->names_objects) {
        esk_wrap(error, "topic '%.*s'", (int)topic.size, (const char *)topic.data);
    }
    finish(job, ESK_ERR_CONFLICT);
}

/* Returns false after failing the job, if a partition that still exists has not answered. */
static bool check_answers(struct check_job *job) {
    for (size_t i = 0; i < job->queries.count; i++) {
        const enum esk_err err = job->queries.items[i].err;
        if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
            fail_unknown(job, err, &(struct esk_error){0});
            return false;
        }
    }
    return true;
}

static void on_possible_delays(struct esk_hold_query *delays) {
    struct check_job *job = ESK_CONTAINER(delays, struct check_job, delays);
    for (size_t i = 0; i < delays->count; i++) {
        const struct esk_offset_query *query = &job->queries.items[i];
        if (query->err == ESK_OK && delays->holds[i].offset < query->offset &&
            query->start_offset < query->offset) {
            refuse(job,
                   "unfinished jobs that may be delayed, and that this retention may delete before "
                   "they are due; try again later, " SPARE,
                   nullptr, query->topic);
            return;
        }
    }
    finish(job, ESK_OK);
}

static void on_undelayed_offsets(struct esk_offset_queries *queries) {
    struct check_job *job = ESK_CONTAINER(queries, struct check_job, queries);
    if (!check_answers(job)) {
        return;
    }
    job->delays =
        (struct esk_hold_query){esk_alloc_zeroed(queries->count, sizeof *job->delays.holds),
                                queries->count, on_possible_delays};
    for (size_t i = 0; i < queries->count; i++) {
        job->delays.holds[i].group_id = queries->items[i].group_id;
    }
    esk_broker_find_possible_delays(job->shard, &job->delays);
}

static void on_backlogs(struct esk_offset_queries *queries) {
    struct check_job *job = ESK_CONTAINER(queries, struct check_job, queries);
    const struct place *places = (const void *)job->places.data;
    size_t unfinished_count = 0;
    if (!check_answers(job)) {
        return;
    }
    /* The queries of the partitions with unfinished jobs move to the front, to be asked again. */
    for (size_t i = 0; i < queries->count; i++) {
        struct esk_offset_query *query = &queries->items[i];
        const struct esk_unread unfinished = unfinished_of(&places[i], query);
        const char *risk = risk_of(&places[i], unfinished);
        if (risk != nullptr) {
            refuse(job, risk, places[i].queue, query->topic);
            return;
        }
        free(query->backlog);
        query->backlog = nullptr;
        if (unfinished.records > 0) {
            queries->items[unfinished_count++] = (struct esk_offset_query){
                query->topic, query->partition, .kind = ESK_OFFSET_UNDELAYED};
        }
    }
    if (unfinished_count == 0 || !esk_broker_has_level(job->shard->broker, ESK_LEVEL_HOLES)) {
        finish(job, ESK_OK);
        return;
    }
    *queries =
        (struct esk_offset_queries){queries->items, unfinished_count, .done = on_undelayed_offsets};
    esk_broker_query_offsets(job->shard, queries);
}

/* In a partition in which the queue has yet to start, all records count as unfinished. */
static void add_places(struct check_job *job, const struct esk_group_view *queue,
                       struct esk_slice name) {
    const struct esk_topic *topic = eski_serving_topic(job->shard, name);
    const struct limits limits =
        topic != nullptr ? tightened(job, topic) : (struct limits){-1, -1, false};
    for (uint32_t p = 0; topic != nullptr && has_any(limits) && p < topic->partition_count; p++) {
        const struct esk_offset_view *start = esk_group_view_offset(queue, name, p);
        const struct place place = {queue->name, limits,
                                    .has_delays = start != nullptr && start->signs != nullptr &&
                                                  start->signs->has_delays};
        const struct esk_offset_query query = {name, p, ESK_OFFSET_BACKLOG,
                                               .value = start ? (int64_t)start->offset : 0};
        esk_buffer_append(&job->places, &place, sizeof place);
        esk_buffer_append(&job->items, &query, sizeof query);
    }
}

static void on_listed(struct esk_group_listing *listing, enum esk_err err) {
    struct check_job *job = ESK_CONTAINER(listing, struct check_job, listing);
    if (err != ESK_OK) {
        fail_unknown(job, err, &listing->error);
        return;
    }
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_group_view *view = &listing->groups[i];
        for (uint32_t t = 0; view->kind == ESK_GROUP_SHARE && t < view->topic_count; t++) {
            add_places(job, view, esk_slice_text(view->topics[t]));
        }
    }
    job->queries = (struct esk_offset_queries){
        (void *)job->items.data, job->items.size / sizeof *job->queries.items, .done = on_backlogs};
    if (job->queries.count == 0) {
        finish(job, ESK_OK);
    } else {
        esk_broker_query_offsets(job->shard, &job->queries);
    }
}

/* Sets job->stored, and returns whether the change may tighten the retention of any topic. */
static bool apply_change(struct check_job *job) {
    const struct esk_retention_check *check = job->check;
    const uint64_t limiting = ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS) |
                              ESK_SETTING_BIT(ESK_SETTING_RETENTION_BYTES) |
                              ESK_SETTING_BIT(ESK_SETTING_CLEANUP_POLICY);
    const struct esk_topic *topic = eski_serving_topic(job->shard, check->topic);
    if (!((check->change->values.given | check->change->reset) & limiting) ||
        (check->topic.size > 0 && topic == nullptr)) {
        return false;
    }
    const struct esk_slice before =
        topic != nullptr ? esk_topic_stored_settings(topic)
                         : esk_topic_defaults(&job->shard->catalogue.broker_settings);
    struct esk_topic_config config;
    struct esk_error ignored; /* The change itself reports it. */
    return esk_topic_config_apply(&before, check->change, &job->stored, &config, &ignored) ==
               ESK_OK &&
           (topic == nullptr || has_any(tightened(job, topic)));
}

void esk_broker_check_retention(struct esk_broker_shard *shard, struct esk_retention_check *check) {
    struct check_job *job = esk_alloc(sizeof *job);
    *job = (struct check_job){.shard = shard, .check = check};
    if (!apply_change(job)) {
        finish(job, ESK_OK);
        return;
    }
    job->listing = (struct esk_group_listing){
        .admin = true,
        .scope = {.topics = true, .offsets = true, .signs = true, .topic = check->topic},
        .done = on_listed};
    esk_broker_group_list(shard, &job->listing);
}
