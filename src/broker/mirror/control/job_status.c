/* SPDX-License-Identifier: Apache-2.0 */
/* The operations that return a mirror's status: list, describe, promote and fail-over. The warnings
 * come from the catalogue's leader, and the rest from the partitions' leaders. A switch completes
 * when all its partitions accept writes. */
#include "broker/mirror/control/job_queues_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

#include <inttypes.h>
#include <stdio.h>

/* A switch begins no query after this time, so that it ends within 20 s. */
#define SWITCH_TIMEOUT_MS 15000

/* Under a transactional load, some transaction is always open for a moment. */
#define OPEN_TRANSACTION_MS 2000

static void warn_about(struct esk_mirror_warnings *warnings,
                       const struct esk_mirror_partition *row) {
    char text[2 * ESK_ERROR_TEXT_BYTES];
    if (row->warning[0] != '\0') {
        snprintf(text, sizeof text, "%s/%u: %s", row->topic, row->partition, row->warning);
        esk_mirror_warnings_add(warnings, ESK_WARN_RECORDS, text);
    }
    if (row->is_known && row->state == ESK_MIRROR_PARTITION_FOLLOWING &&
        row->lag_ms >= OPEN_TRANSACTION_MS && row->source_stable_offset < row->source_end_offset &&
        (int64_t)row->copied_offset == row->source_stable_offset) {
        snprintf(text, sizeof text, ESKI_OPEN_TRANSACTION, row->topic, row->partition,
                 row->source_stable_offset);
        esk_mirror_warnings_add(warnings, ESK_WARN_ERROR, text);
    }
}

/* Applies the end that a metadata round has read. If a fetch has not seen it yet, the copy has
 * lagged at most since the last fetch that found it complete. */
static void take_end(struct esk_mirror_partition *row, int64_t end_offset, bool is_refresh) {
    bool follows = row->state == ESK_MIRROR_PARTITION_FOLLOWING && row->source_end_offset >= 0;
    if (row->phase == ESK_MIRROR_PROMOTED) {
        row->source_end_offset = end_offset;
    } else if (follows && is_refresh && end_offset < 0 && row->error[0] == '\0') {
        row->error = "the source did not report the partition's end; check the source's brokers "
                     "if this lasts";
    } else if (follows && row->source_end_offset < end_offset) {
        row->source_end_offset = end_offset;
        row->lag_ms = row->lag_ms > 0 ? row->lag_ms : ESK_MAX(row->complete_age_ms, 1);
    }
}

static void return_status(struct eski_mirror_table *table) {
    struct eski_mirror_job *job = ESK_CONTAINER(table, struct eski_mirror_job, table);
    struct esk_u64_map rows = {0};

    for (size_t i = 0; i < table->count; i++) {
        struct esk_mirror_partition *row = &table->rows[i];
        esk_u64_map_put(&rows, row->group_id, row);
        warn_about(&job->operation->warnings, row);
        job->operation->has_failed |= row->state == ESK_MIRROR_PARTITION_FAILED;
    }
    job->operation->has_failed |= job->operation->warnings.groups[ESK_WARN_FAILED].count > 0;
    for (struct esk_reader ends = esk_reader(job->call.ends); esk_reader_left(&ends) >= 16;) {
        struct esk_mirror_partition *row = esk_u64_map_get(&rows, esk_read_u64(&ends));
        int64_t end_offset = (int64_t)esk_read_u64(&ends);
        if (row != nullptr) {
            take_end(row, end_offset, job->operation->refreshes);
        }
    }
    esk_u64_map_fini(&rows);
    job->operation->partitions = table->rows;
    job->operation->partition_count = table->count;
    eski_mirror_job_end(job, ESK_OK, nullptr);
}

static void end_switch(struct eski_mirror_table *table) {
    eski_mirror_name_refused_queues(ESK_CONTAINER(table, struct eski_mirror_job, table),
                                    return_status);
}

static void check_writable(struct eski_mirror_table *table) {
    struct eski_mirror_job *job = ESK_CONTAINER(table, struct eski_mirror_job, table);
    const struct esk_mirror_partition *awaited = nullptr;
    for (size_t i = 0; i < table->count; i++) {
        struct esk_mirror_partition *row = &table->rows[i];
        row->is_settled = row->is_known && row->state == ESK_MIRROR_PARTITION_PROMOTED;
        awaited = row->is_settled ? awaited : row;
    }
    uint64_t now_ns = esk_loop_now_ns(job->shard->loop);
    if (awaited == nullptr) {
        end_switch(table);
    } else if (now_ns < job->started_ns + SWITCH_TIMEOUT_MS * ESK_NS_PER_MS &&
               !job->shard->stopping) {
        esk_timer_start(job->shard->loop, &job->timer,
                        now_ns + ESKI_MIRROR_POLL_MS * ESK_NS_PER_MS);
    } else {
        struct esk_error error;
        esk_error_set(
            &error, ESK_ERR_UNAVAILABLE,
            "the topics are switched, but %s/%u accepts no writes yet; repeat the request to "
            "wait for it",
            awaited->topic, awaited->partition);
        eski_mirror_job_end(job, error.code, &error);
    }
}

static void query_leaders(struct esk_timer *timer) {
    struct eski_mirror_job *job = ESK_CONTAINER(timer, struct eski_mirror_job, timer);
    const struct esk_mirror_operation *operation = job->operation;
    eski_mirror_table_query(&job->table, operation->verb == ESK_MIRROR_DESCRIBE ? return_status
                                         : operation->is_dry_run                ? end_switch
                                                                                : check_writable);
}

static void leader_responded(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_mirror_job *job = ESK_CONTAINER(rpc, struct eski_mirror_job, call.rpc);
    if (err != ESK_OK && job->call.request != ESK_MIRROR_REQUEST_REPORT) {
        eski_mirror_job_end(job, err, &rpc->error);
        return;
    }
    job->operation->warnings.lists_all = job->operation->is_dry_run;
    if (err != ESK_OK) {
        esk_mirror_warnings_add(&job->operation->warnings, ESK_WARN_ERROR,
                                "no metadata is copied, because the catalogue has no reachable "
                                "leader; see esk cluster nodes");
    } else {
        esk_mirror_warnings_decode(&job->operation->warnings, job->call.warnings);
    }
    if (eski_mirror_job_list(job)) {
        job->timer.run = query_leaders;
        query_leaders(&job->timer);
    }
}

static void call_leader(struct eski_mirror_job *job, enum esk_mirror_request request) {
    job->call = (struct esk_mirror_control_call){
        .rpc = {.kind = &esk_mirror_control_rpc,
                .group_id = ESK_CATALOGUE_GROUP,
                .wait_ms = request == ESK_MIRROR_REQUEST_REPORT ? 0 : ESK_MIRROR_CONTROL_WAIT_MS,
                .arena = &job->operation->arena,
                .done = leader_responded},
        .mirror_id = job->mirror_id,
        .request = request,
        .topics = job->operation->topics,
        .offsets = job->operation->offsets,
        .is_dry_run = job->operation->is_dry_run,
        .is_forced = job->operation->is_forced};
    esk_rpc_send(job->shard, &job->call.rpc);
}

void eski_mirror_describe(struct eski_mirror_job *job) {
    call_leader(job,
                job->operation->refreshes ? ESK_MIRROR_REQUEST_ROUND : ESK_MIRROR_REQUEST_REPORT);
}

static bool prepare_report(struct esk_rpc_round *reports, size_t index, struct esk_rpc *rpc) {
    struct eski_mirror_job *job = ESK_CONTAINER(reports, struct eski_mirror_job, reports);
    const struct esk_mirrors *mirrors = &job->shard->catalogue.mirrors;
    rpc->group_id = ESK_CATALOGUE_GROUP;
    rpc->arena = &job->operation->arena;
    ESK_CONTAINER(rpc, struct esk_mirror_control_call, rpc)->mirror_id =
        mirrors->all[index].settings.id;
    return index < mirrors->count;
}

static void collect_report(struct esk_rpc_round *reports, size_t index, struct esk_rpc *rpc,
                           enum esk_err err) {
    const struct esk_mirror_control_call *call =
        ESK_CONTAINER(rpc, struct esk_mirror_control_call, rpc);
    if (err == ESK_OK && call->has_failed) {
        ESK_CONTAINER(reports, struct eski_mirror_job, reports)->operation->failed_ids[index] =
            call->mirror_id;
    }
}

static void end_list(struct esk_rpc_round *reports) {
    eski_mirror_job_end(ESK_CONTAINER(reports, struct eski_mirror_job, reports), ESK_OK, nullptr);
}

void eski_mirror_list(struct eski_mirror_job *job) {
    job->reports = (struct esk_rpc_round){.kind = &esk_mirror_control_rpc,
                                          .count = job->shard->catalogue.mirrors.count,
                                          .width = 1, /* The calls share an arena. */
                                          .prepare = prepare_report,
                                          .collect = collect_report,
                                          .done = end_list};
    esk_rpc_round_start(job->shard, &job->reports);
}

void eski_mirror_promote(struct eski_mirror_job *job) {
    call_leader(job, ESK_MIRROR_REQUEST_PROMOTION);
}

void eski_mirror_job_report(struct eski_mirror_job *job) {
    call_leader(job, ESK_MIRROR_REQUEST_REPORT);
}
