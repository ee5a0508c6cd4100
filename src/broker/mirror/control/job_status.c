/* SPDX-License-Identifier: Apache-2.0 */
/* The operations that return a mirror's status: describe, promote and fail-over. The warnings come
 * from the catalogue's leader, and the rest from the partitions' leaders. A switch completes when
 * all its partitions accept writes. */
#include "broker/mirror/control/job_private.h"

#include "base/time_units.h"

/* A switch begins no query after this time, so that it ends within 20 s. */
#define SWITCH_TIMEOUT_MS 15000

static void add_warning(struct eski_mirror_job *job, const char *text) {
    esk_buffer_append(&job->operation->warnings, text, strlen(text) + 1);
}

static void return_status(struct eski_mirror_table *table) {
    struct eski_mirror_job *job = ESK_CONTAINER(table, struct eski_mirror_job, table);
    struct esk_u64_map rows = {0};
    size_t warning_count = 0;
    for (size_t i = 0; i < table->count; i++) {
        struct esk_mirror_partition *row = &table->rows[i];
        if (row->phase == ESK_MIRROR_PROMOTED) {
            esk_u64_map_put(&rows, row->group_id, row);
        }
        if (row->warning[0] != '\0' && warning_count++ < ESKI_MIRROR_WARNINGS_MAX) {
            esk_buffer_format(&job->operation->warnings, "%s/%u: ", row->topic, row->partition);
            add_warning(job, row->warning);
        }
    }
    if (warning_count > ESKI_MIRROR_WARNINGS_MAX) {
        add_warning(job, "further partitions have warnings");
    }
    for (struct esk_reader ends = esk_reader(job->call.ends); esk_reader_left(&ends) >= 16;) {
        struct esk_mirror_partition *row = esk_u64_map_get(&rows, esk_read_u64(&ends));
        int64_t end_offset = (int64_t)esk_read_u64(&ends);
        if (row != NULL) {
            row->source_end_offset = end_offset;
        }
    }
    esk_u64_map_fini(&rows);
    job->operation->partitions = table->rows;
    job->operation->partition_count = table->count;
    eski_mirror_job_end(job, ESK_OK, NULL);
}

static void check_writable(struct eski_mirror_table *table) {
    struct eski_mirror_job *job = ESK_CONTAINER(table, struct eski_mirror_job, table);
    const struct esk_mirror_partition *awaited = NULL;
    for (size_t i = 0; i < table->count; i++) {
        struct esk_mirror_partition *row = &table->rows[i];
        row->is_settled = row->is_known && row->state == ESK_MIRROR_PARTITION_PROMOTED;
        awaited = row->is_settled ? awaited : row;
    }
    uint64_t now_ns = esk_loop_now_ns(job->shard->loop);
    if (awaited == NULL) {
        return_status(table);
    } else if (now_ns < job->started_ns + SWITCH_TIMEOUT_MS * ESK_NS_PER_MS &&
               !job->shard->stopping) {
        esk_timer_start(job->shard->loop, &job->timer,
                        now_ns + ESKI_MIRROR_POLL_MS * ESK_NS_PER_MS);
    } else {
        struct esk_error error;
        esk_fail(&error, ESK_ERR_UNAVAILABLE,
                 "the topics are switched, but %s/%u accepts no writes yet; repeat the request to "
                 "wait for it",
                 awaited->topic, awaited->partition);
        eski_mirror_job_end(job, error.code, &error);
    }
}

static void query_leaders(struct esk_timer *timer) {
    struct eski_mirror_job *job = ESK_CONTAINER(timer, struct eski_mirror_job, timer);
    eski_mirror_table_query(
        &job->table, job->operation->verb == ESK_MIRROR_DESCRIBE ? return_status : check_writable);
}

static void leader_responded(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_mirror_job *job = ESK_CONTAINER(rpc, struct eski_mirror_job, call.rpc);
    if (err != ESK_OK && job->call.request != ESK_MIRROR_REQUEST_REPORT) {
        eski_mirror_job_end(job, err, &rpc->error);
        return;
    }
    if (err != ESK_OK) {
        add_warning(job, "no metadata is copied, because the catalogue has no reachable leader; "
                         "see esk cluster nodes");
    } else {
        esk_buffer_append(&job->operation->warnings, job->call.warnings.data,
                          job->call.warnings.size);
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
        .offsets = job->operation->offsets};
    esk_rpc_send(job->shard, &job->call.rpc);
}

void eski_mirror_describe(struct eski_mirror_job *job) {
    call_leader(job,
                job->operation->refreshes ? ESK_MIRROR_REQUEST_ROUND : ESK_MIRROR_REQUEST_REPORT);
}

void eski_mirror_promote(struct eski_mirror_job *job) {
    call_leader(job, ESK_MIRROR_REQUEST_PROMOTION);
}

static void failed_over(struct esk_change *change, enum esk_err err) {
    struct eski_mirror_job *job = ESK_CONTAINER(change, struct eski_mirror_job, fail_over.change);
    if (err != ESK_OK) {
        eski_mirror_job_end(job, err, &change->error);
    } else {
        call_leader(job, ESK_MIRROR_REQUEST_REPORT);
    }
}

void eski_mirror_fail_over(struct eski_mirror_job *job) {
    if (eski_mirror_job_list(job)) {
        job->fail_over = (struct eski_mirror_switch){.change.done = failed_over,
                                                     .mirror_id = job->mirror_id,
                                                     .phase = job->operation->has_no_gap
                                                                  ? ESK_MIRROR_FAILED_OVER_NO_GAP
                                                                  : ESK_MIRROR_FAILED_OVER,
                                                     .is_whole = job->operation->topics.size == 0,
                                                     .table = &job->table};
        eski_mirror_switch_submit(&job->fail_over);
    }
}
