/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the findings of each mirror's last round, for its status, the log and the metrics. */
#include "broker/mirror/control/leader_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "observe/exposition.h"

#include <stdcountof.h>

void eski_mirror_report_clear(struct eski_mirror_report *report) {
    esk_mirror_warnings_fini(&report->warnings);
    esk_buffer_fini(&report->ends);
    *report = (struct eski_mirror_report){.complete_ns = report->complete_ns};
}

static void take_ends(struct eski_mirror_report *report, const struct eski_round *round) {
    if (!round->step.is_final) {
        report->ends.size = 0;
        report->diverged_count = round->diverged_count;
    }
    for (size_t i = 0; i < round->table.count; i++) {
        const struct esk_mirror_partition *row = &round->table.rows[i];
        if (round->ends[i] >= 0 || (round->is_refresh && row->phase == ESK_MIRROR_FOLLOWING)) {
            esk_buffer_u64(&report->ends, row->group_id);
            esk_buffer_u64(&report->ends, (uint64_t)round->ends[i]);
        }
    }
}

void eski_mirror_report_update(struct eski_mirror_worker *worker) {
    struct eski_mirror_report *report = &worker->report;
    struct eski_round *round = &worker->round;
    bool has_error = round->error.code != ESK_OK;
    if (round->ends != nullptr && !(round->step.is_final && has_error)) {
        take_ends(report, round);
    }
    if (!round->step.is_final || !has_error) {
        esk_mirror_warnings_fini(&report->warnings);
        esk_map_fini(&round->warnings.seen);
        report->warnings = round->warnings;
        round->warnings = (struct esk_mirror_warnings){0};
    }
    if (round->step.is_final) {
        return;
    }
    if (has_error && report->error.code == ESK_OK) {
        ESK_LOG(
            worker->shard->broker->options.log, ESK_LOG_WARN, "mirror-metadata-failed",
            "the mirror cannot copy all metadata; esk mirror status shows what is missing",
            esk_field_text("mirror", esk_arena_text(&round->arena, round->mirror.settings.name)),
            esk_field_text("error", round->error.text));
    }
    report->error = round->error;
    report->complete_ns = has_error ? report->complete_ns : esk_loop_now_ns(worker->shard->loop);
    report->lag_ms = report->failed_count = 0;
    report->warning_count = esk_mirror_warnings_count(&report->warnings);
    for (size_t i = 0; i < round->table.count; i++) {
        const struct esk_mirror_partition *row = &round->table.rows[i];
        report->warning_count += row->warning[0] != '\0';
        report->failed_count += row->state == ESK_MIRROR_PARTITION_FAILED;
        report->lag_ms = ESK_MAX(row->lag_ms, report->lag_ms);
    }
}

static uint64_t gauge_value(const struct eski_mirror_worker *worker, enum esk_metric metric) {
    switch (metric) {
    case ESK_METRIC_MIRROR_LAG_SECONDS:
        return worker->report.lag_ms * ESK_NS_PER_MS;
    case ESK_METRIC_MIRROR_METADATA_AGE_SECONDS:
        return esk_mirror_is_switched(&worker->mirror)
                   ? 0
                   : esk_loop_now_ns(worker->shard->loop) - worker->report.complete_ns;
    case ESK_METRIC_MIRROR_FAILED_PARTITIONS:
        return worker->report.failed_count;
    case ESK_METRIC_MIRROR_DIVERGED_PARTITIONS:
        return worker->report.diverged_count;
    default:
        return worker->report.warning_count;
    }
}

void esk_mirror_control_metrics(struct esk_broker_shard *shard, struct esk_buffer *out) {
    static const enum esk_metric gauges[] = {
        ESK_METRIC_MIRROR_LAG_SECONDS, ESK_METRIC_MIRROR_METADATA_AGE_SECONDS,
        ESK_METRIC_MIRROR_FAILED_PARTITIONS, ESK_METRIC_MIRROR_DIVERGED_PARTITIONS,
        ESK_METRIC_MIRROR_WARNINGS};
    if (shard->index != 0 || shard->broker->mirror_control == nullptr) {
        return;
    }
    const struct esk_link *workers = &shard->broker->mirror_control->workers;
    for (size_t i = 0; i < countof(gauges); i++) {
        esk_metrics_family(out, gauges[i]);
        for (struct esk_link *link = workers->next; link != workers; link = link->next) {
            const struct eski_mirror_worker *worker =
                ESK_CONTAINER(link, struct eski_mirror_worker, link);
            struct esk_buffer labels = {0};
            if (esk_mirrors_find_id(&shard->catalogue.mirrors, worker->mirror.settings.id)) {
                esk_metrics_labels(&labels, gauges[i], &worker->mirror.settings.name);
                esk_metrics_sample(out, gauges[i], esk_buffer_slice(&labels),
                                   gauge_value(worker, gauges[i]));
            }
            esk_buffer_fini(&labels);
        }
    }
}

void esk_mirror_control_each(struct esk_broker_shard *shard0,
                             void (*visit)(void *context, const struct esk_mirror_stats *mirror),
                             void *context) {
    if (shard0->broker->mirror_control == nullptr) {
        return;
    }
    const struct esk_link *workers = &shard0->broker->mirror_control->workers;
    for (struct esk_link *link = workers->next; link != workers; link = link->next) {
        const struct eski_mirror_worker *worker =
            ESK_CONTAINER(link, struct eski_mirror_worker, link);
        uint64_t age_ms =
            gauge_value(worker, ESK_METRIC_MIRROR_METADATA_AGE_SECONDS) / ESK_NS_PER_MS;
        if (esk_mirrors_find_id(&shard0->catalogue.mirrors, worker->mirror.settings.id)) {
            visit(context, &(struct esk_mirror_stats){
                               .name = worker->mirror.settings.name,
                               .behind_ms = ESK_MAX(worker->report.lag_ms, age_ms),
                               .diverged_count = worker->report.diverged_count,
                               .has_failed = eski_mirror_report_has_failure(&worker->report)});
        }
    }
}
