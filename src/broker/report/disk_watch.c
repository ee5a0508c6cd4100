/* SPDX-License-Identifier: Apache-2.0 */
/* Each threshold is logged once. The warnings are armed again only when the disk has clearly more
 * room than the first threshold, so free space that hovers around one does not fill the log. The
 * nearer the next threshold, the sooner the next check. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/report/disk_watch_private.h"

#include <stdcountof.h>
#include <stdlib.h>

#define RECOVERED_PERCENT 15
/* The assumed highest rate at which the disk fills. The next check is scheduled for when this rate
 * would reach the next warning threshold. */
#define FILL_BYTES_PER_MS 1000000
#define PAUSE_MS_MIN 100
#define PAUSE_MS_MAX 10000

/* The percentages of free disk space that cause a warning. 10 % matches the alert
 * DiskNearlyFull. */
static const unsigned threshold_percents[] = {10, 5, 2};
#define THRESHOLD_COUNT countof(threshold_percents)

/* Returns a threshold of free bytes. It counts from the point at which produces are refused, which
 * matters on a small disk. */
static uint64_t threshold_bytes(const struct esk_disk_stats *disk, unsigned percent) {
    return disk->refuses_below_bytes + disk->total_bytes / 100 * percent;
}

static void log_change(struct eski_disk_watch *watch, const struct esk_disk_stats *disk) {
    const struct esk_broker *broker = watch->shard->broker;
    unsigned count = 0;
    while (count < THRESHOLD_COUNT &&
           disk->free_bytes < threshold_bytes(disk, threshold_percents[count])) {
        count++;
    }
    if (count > watch->warned_count) {
        watch->warned_count = count;
        ESK_LOG(broker->options.log, ESK_LOG_WARN, "disk-nearly-full",
                "produces will be refused when the disk is full: add space, or delete records",
                esk_field_text("path", broker->data_folder),
                esk_field_u64("free_bytes", disk->free_bytes),
                esk_field_u64("total_bytes", disk->total_bytes));
    } else if (watch->warned_count > 0 &&
               disk->free_bytes > threshold_bytes(disk, RECOVERED_PERCENT)) {
        watch->warned_count = 0;
        ESK_LOG(broker->options.log, ESK_LOG_INFO, "disk-has-room",
                "the disk is no longer nearly full", esk_field_u64("free_bytes", disk->free_bytes));
    }
}

/* In a build with test hooks, the variable ESKER_DISK_MINUTE_MS shortens the trend's minutes. */
static uint64_t minute_ms(void) {
#ifdef ESK_TEST_HOOKS
    const char *text = getenv("ESKER_DISK_MINUTE_MS");
    if (text != nullptr) {
        return strtoull(text, nullptr, 10);
    }
#endif
    return 60000;
}

static void update_trend(struct eski_disk_watch *watch, const struct esk_disk_stats *disk) {
    uint64_t minute = esk_loop_now_ns(watch->shard->loop) / ESK_NS_PER_MS / minute_ms();
    uint64_t usable_bytes = disk->free_bytes > disk->refuses_below_bytes
                                ? disk->free_bytes - disk->refuses_below_bytes
                                : 0;
    atomic_store(&watch->shard->broker->disk_fills_up,
                 esk_disk_trend_add(&watch->trend, minute, usable_bytes));
    watch->shard->broker->disk_lost_bytes = watch->trend.lost_bytes;
}

static void on_measured(struct esk_node_stats *node_stats) {
    struct eski_disk_watch *watch = ESK_CONTAINER(node_stats, struct eski_disk_watch, node_stats);
    const struct esk_disk_stats *disk = &node_stats->disk;
    uint64_t pause_ms = PAUSE_MS_MAX;
    if (disk->total_bytes > 0) { /* Some file systems report a size of 0. */
        log_change(watch, disk);
        update_trend(watch, disk);
    }
    if (disk->total_bytes > 0 && watch->warned_count < THRESHOLD_COUNT) {
        uint64_t next = threshold_bytes(disk, threshold_percents[watch->warned_count]);
        pause_ms = PAUSE_MS_MIN + (disk->free_bytes - next) / FILL_BYTES_PER_MS;
        pause_ms = ESK_MIN(pause_ms, PAUSE_MS_MAX);
    }
    if (!watch->shard->stopping) {
        pause_ms = ESK_MIN(pause_ms, minute_ms());
        struct esk_loop *loop = watch->shard->loop;
        esk_timer_start(loop, &watch->timer, esk_loop_now_ns(loop) + pause_ms * ESK_NS_PER_MS);
    }
}

static void on_due(struct esk_timer *timer) {
    struct eski_disk_watch *watch = ESK_CONTAINER(timer, struct eski_disk_watch, timer);
    esk_broker_collect_node_stats(watch->shard, &watch->node_stats);
}

void eski_disk_watch_start(struct eski_disk_watch *watch, struct esk_broker_shard *shard) {
    *watch = (struct eski_disk_watch){.shard = shard,
                                      .timer.run = on_due,
                                      .node_stats = {.only_room = true, .done = on_measured}};
    on_due(&watch->timer);
}

void eski_disk_watch_stop(struct eski_disk_watch *watch) {
    esk_timer_stop(watch->shard->loop, &watch->timer);
}
