/* SPDX-License-Identifier: Apache-2.0 */
/* Shard 0 owns a ring buffer of points. At each interval it collects topic stats and node stats,
 * adds a point, and restarts the timer. Readers get a copy by mail. */
#include "broker/report/history.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/health/conditions.h"
#include "broker/report/disk_watch_private.h"
#include "broker/report/history_private.h"
#include "broker/report/node_stats.h"
#include "broker/report/owner_load_private.h"
#include "broker/report/topic_stats.h"
#include "storage/segment/readahead.h"

#include <stdlib.h>

struct eski_history_recorder {
    struct esk_broker_shard *shard0;
    struct esk_timer timer;
    struct esk_topic_stats topic_stats;
    struct esk_node_stats node_stats;
    struct eski_disk_watch disk_watch;
    struct eski_owner_load owner_load;
    struct esk_history_point ring[ESK_HISTORY_POINTS];
    uint64_t count; /* The number of points ever recorded. */
    /* The values at the last point. */
    uint64_t uptime_ms;
    struct esk_stats_totals totals;
    uint64_t records_produced, bytes_produced;
    struct esk_histogram flushes;
};

/* Returns the increase, or 0 for a decrease. Totals decrease when a topic is deleted. */
static uint64_t growth(uint64_t now, uint64_t before) {
    return now > before ? now - before : 0;
}

static void record_flushes(struct eski_history_recorder *recorder,
                           struct esk_history_point *point) {
    const struct esk_broker *broker = recorder->shard0->broker;
    struct esk_histogram recent = {0};
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        esk_histogram_add(&recent, &esk_log_shard_metrics(owned->log)->journal.flush_duration_ns);
    }
    esk_histogram_subtract(&recent, &recorder->flushes);
    esk_histogram_add(&recorder->flushes, &recent);
    point->flushes = esk_histogram_count(&recent);
    if (point->flushes > 0) {
        uint64_t sum_ns = esk_counter_get(&recent.sum);
        uint64_t p99_ns = esk_histogram_quantile(&recent, 0.99);
        point->flush_mean_us = sum_ns / point->flushes / 1000;
        point->flush_p99_us = ESK_MIN(p99_ns, sum_ns) / 1000;
    }
}

static void record_produces(struct eski_history_recorder *recorder,
                            struct esk_history_point *point) {
    const struct esk_broker *broker = recorder->shard0->broker;
    uint64_t records = 0, bytes = 0;
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        records += esk_counter_get(&esk_log_shard_metrics(owned->log)->records_produced);
        bytes += esk_counter_get(&esk_log_shard_metrics(owned->log)->bytes_produced);
    }
    point->records_produced = records - recorder->records_produced;
    point->bytes_produced = bytes - recorder->bytes_produced;
    recorder->records_produced = records;
    recorder->bytes_produced = bytes;
}

static void record_point(struct esk_node_stats *node_stats) {
    struct eski_history_recorder *recorder =
        ESK_CONTAINER(node_stats, struct eski_history_recorder, node_stats);
    const struct esk_stats_totals *now = &recorder->topic_stats.totals;
    const struct esk_stats_totals *before = recorder->count > 0 ? &recorder->totals : now;
    struct esk_history_point *point = &recorder->ring[recorder->count++ % ESK_HISTORY_POINTS];
    *point = (struct esk_history_point){
        .time_ms = node_stats->time_ms,
        .disk_free_bytes = node_stats->disk.free_bytes,
        .records_bytes = now->size_bytes,
        .memory_used_bytes = node_stats->memory_used_bytes,
        .resident_bytes = node_stats->process.resident_bytes,
        .span_ms = node_stats->uptime_ms - recorder->uptime_ms,
        .records_in = growth(now->records_in, before->records_in),
        .bytes_in = growth(now->bytes_in, before->bytes_in),
        .records_out = growth(now->records_out, before->records_out),
        .bytes_out = growth(now->bytes_out, before->bytes_out),
    };
    record_flushes(recorder, point);
    record_produces(recorder, point);
    recorder->totals = *now;
    recorder->uptime_ms = node_stats->uptime_ms;
    esk_topic_stats_fini(&recorder->topic_stats);
    if (!recorder->shard0->stopping) {
        struct esk_loop *loop = recorder->shard0->loop;
        esk_timer_start(loop, &recorder->timer,
                        esk_loop_now_ns(loop) + ESK_HISTORY_INTERVAL_MS * ESK_NS_PER_MS);
    }
}

static void counted(struct esk_topic_stats *topic_stats) {
    struct eski_history_recorder *recorder =
        ESK_CONTAINER(topic_stats, struct eski_history_recorder, topic_stats);
    esk_broker_collect_node_stats(recorder->shard0, &recorder->node_stats);
}

static void point_due(struct esk_timer *timer) {
    struct eski_history_recorder *recorder =
        ESK_CONTAINER(timer, struct eski_history_recorder, timer);
    struct esk_broker *broker = recorder->shard0->broker;
    bool are_busy =
        eski_owner_load_sample(&recorder->owner_load, &broker->options, broker->journal_count,
                               esk_loop_now_ns(recorder->shard0->loop));
    esk_broker_set_condition(broker, ESK_CONDITION_JOURNALS_BUSY, are_busy);
    esk_readahead_trim(broker->storage.readahead);
    esk_broker_collect_topic_stats(recorder->shard0, &recorder->topic_stats);
}

void eski_history_start(struct esk_broker_shard *shard0) {
    if (shard0->broker->options.probe == nullptr) {
        return;
    }
    struct eski_history_recorder *recorder = esk_alloc_zeroed(1, sizeof *recorder);
    recorder->shard0 = shard0;
    recorder->timer.run = point_due;
    recorder->topic_stats.done = counted;
    recorder->node_stats.done = record_point;
    shard0->broker->recorder = recorder;
    point_due(&recorder->timer);
    eski_disk_watch_start(&recorder->disk_watch, shard0);
}

void eski_history_stop(struct esk_broker_shard *shard) {
    if (shard->index == 0 && shard->broker->recorder != nullptr) {
        esk_timer_stop(shard->loop, &shard->broker->recorder->timer);
        eski_disk_watch_stop(&shard->broker->recorder->disk_watch);
    }
}

void eski_history_destroy(struct esk_broker *broker) {
    free(broker->recorder);
}

/* --- Copying the metrics history for a reader --- */

static void copied(struct esk_mail *mail) {
    struct esk_history *history = ESK_CONTAINER(mail, struct esk_history, mail);
    eski_operation_end(history->home);
    history->done(history);
}

static void copy(struct esk_mail *mail) {
    struct esk_history *history = ESK_CONTAINER(mail, struct esk_history, mail);
    const struct eski_history_recorder *recorder = history->home->broker->recorder;
    history->count = 0;
    if (recorder != nullptr) {
        for (uint64_t i = growth(recorder->count, ESK_HISTORY_POINTS); i < recorder->count; i++) {
            history->points[history->count++] = recorder->ring[i % ESK_HISTORY_POINTS];
        }
    }
    eski_post(history->home, mail, copied);
}

void esk_broker_history(struct esk_broker_shard *shard, struct esk_history *history) {
    history->home = shard;
    eski_operation_begin(shard);
    eski_post(&shard->broker->shards[0], &history->mail, copy);
}
