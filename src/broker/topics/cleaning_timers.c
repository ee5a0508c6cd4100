/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard's background retention and compaction. The interval to the next pass begins when a
 * pass ends. */
#include "base/time_units.h"
#include "broker/topics/topics_private.h"

static void arm(struct esk_broker_shard *shard, struct esk_timer *timer, uint64_t interval_ms) {
    esk_timer_start(shard->loop, timer, esk_loop_now_ns(shard->loop) + interval_ms * ESK_NS_PER_MS);
}

static void arm_retention(struct esk_broker_shard *shard) {
    arm(shard, &shard->owned->retention_timer, shard->broker->options.retention_interval_ms);
}

static void arm_compaction(struct esk_broker_shard *shard) {
    arm(shard, &shard->owned->compaction_timer, shard->broker->options.compaction_interval_ms);
}

static void retained(struct esk_retention_pass *pass) {
    struct esk_broker_shard *shard = ESK_CONTAINER(pass, struct eski_owned, retention_pass)->shard;
    eski_operation_end(shard);
    if (!shard->stopping) {
        arm_retention(shard);
    }
}

static void retention_due(struct esk_timer *timer) {
    struct esk_broker_shard *shard =
        ESK_CONTAINER(timer, struct eski_owned, retention_timer)->shard;
    shard->owned->retention_pass.done = retained;
    eski_operation_begin(shard);
    esk_log_shard_run_retention(shard->owned->log, &shard->owned->retention_pass);
}

static void compacted(struct esk_compaction_pass *pass) {
    struct esk_broker_shard *shard = ESK_CONTAINER(pass, struct eski_owned, compaction_pass)->shard;
    eski_operation_end(shard);
    if (!shard->stopping) {
        arm_compaction(shard);
    }
}

static void compaction_due(struct esk_timer *timer) {
    struct esk_broker_shard *shard =
        ESK_CONTAINER(timer, struct eski_owned, compaction_timer)->shard;
    shard->owned->compaction_pass.done = compacted;
    eski_operation_begin(shard);
    esk_log_shard_run_compaction(shard->owned->log, &shard->owned->compaction_pass);
}

void eski_cleaning_start(struct esk_broker_shard *shard) {
    shard->owned->retention_timer.run = retention_due;
    shard->owned->compaction_timer.run = compaction_due;
    arm_retention(shard);
    arm_compaction(shard);
}

void eski_cleaning_stop(struct esk_broker_shard *shard) {
    esk_timer_stop(shard->loop, &shard->owned->retention_timer);
    esk_timer_stop(shard->loop, &shard->owned->compaction_timer);
}
