/* SPDX-License-Identifier: Apache-2.0 */
/* Collects partition stats. Locally, every shard scans all rows and fills in those of its own
 * groups. In a cluster, one RPC for each row queries the leader. */
#include "broker/topics/partition_stats.h"

#include "base/mutation.h"
#include "broker/core/visits_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/queries.h"
#include "broker/rpc/rpc.h"
#include "partition/write_caching.h"

#include <stdlib.h>

#define ROWS_PER_ITERATION 2048

struct collect_job {
    struct esk_stats_query *query;
    struct eski_visits visits;
    bool awaits_early_batches;
    size_t next[]; /* The next row to scan, for each shard. */
};

static enum eski_visited collect_local_rows(struct eski_visits *visits,
                                            struct esk_broker_shard *shard) {
    struct collect_job *job = ESK_CONTAINER(visits, struct collect_job, visits);
    size_t next = job->next[shard->index];
    for (size_t end = next + ROWS_PER_ITERATION; next < end && next < job->query->count; next++) {
        struct esk_stats_row *row = &job->query->rows[next];
        if (eski_owner(shard->broker, row->group_id) != shard) {
            continue;
        }
        struct esk_partition *partition = esk_log_shard_find(shard->owned->log, row->group_id);
        row->is_found = partition != nullptr;
        if (partition != nullptr) {
            const enum esk_err err = !job->awaits_early_batches || ESK_MUTATED(STATS_SKIP_EARLY)
                                         ? ESK_OK
                                         : eski_visit_await_early_batches(visits, shard, partition);
            if (err == ESK_ERR_AGAIN) {
                job->next[shard->index] = next;
                return ESKI_VISIT_WAITS;
            }
            row->is_unconfirmed = err != ESK_OK;
            esk_partition_stats(partition, &row->stats);
            row->condition = esk_broker_partition_condition(shard, row->group_id);
        }
    }
    job->next[shard->index] = next;
    return next < job->query->count ? ESKI_VISIT_AGAIN : ESKI_VISIT_DONE;
}

static void end_collect(struct eski_visits *visits) {
    struct collect_job *job = ESK_CONTAINER(visits, struct collect_job, visits);
    struct esk_stats_query *query = job->query;
    free(job);
    query->done(query);
}

static void start_collect(struct esk_broker_shard *shard, struct esk_stats_query *query,
                          bool awaits_early_batches) {
    struct collect_job *job =
        esk_alloc_zeroed(1, sizeof(*job) + shard->broker->journal_count * sizeof(job->next[0]));
    job->query = query;
    job->awaits_early_batches = awaits_early_batches;
    job->visits =
        (struct eski_visits){.home = shard, .visit = collect_local_rows, .done = end_collect};
    eski_visits_start(&job->visits);
}

void esk_broker_collect_stats(struct esk_broker_shard *shard, struct esk_stats_query *query) {
    start_collect(shard, query, false);
}

/* --- In a cluster: querying each Raft group's leader for its stats --- */

struct stats_rpc {
    struct esk_rpc rpc;
    struct esk_partition_stats stats;
    struct esk_read_barrier early_wait;
};

struct leaders_job {
    struct esk_rpc_round round;
    struct esk_stats_query *query;
};

static struct esk_partition_stats *stats_of(struct esk_rpc *rpc) {
    return &ESK_CONTAINER(rpc, struct stats_rpc, rpc)->stats;
}

static struct esk_stats_query *query_of(struct esk_rpc_round *round) {
    return ESK_CONTAINER(round, struct leaders_job, round)->query;
}

static void serde_stats(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_partition_stats *stats = stats_of(rpc);
    ESK_SERDE(serde, stats->start_offset);
    ESK_SERDE(serde, stats->high_watermark);
    ESK_SERDE(serde, stats->stable_offset);
    ESK_SERDE(serde, stats->size_bytes);
    ESK_SERDE(serde, stats->segments);
    ESK_SERDE(serde, stats->records_in);
    ESK_SERDE(serde, stats->bytes_in);
    ESK_SERDE(serde, stats->records_out);
    ESK_SERDE(serde, stats->bytes_out);
    ESK_SERDE(serde, stats->role);
    ESK_SERDE(serde, stats->term);
    ESK_SERDE(serde, stats->last_index);
    ESK_SERDE(serde, stats->commit_index);
    ESK_SERDE(serde, stats->applied_index);
    esk_rpc_serde_gaps(serde, &stats->gaps);
}

static void respond_with_stats(struct esk_rpc *rpc, const struct esk_partition *partition) {
    esk_partition_stats(partition, stats_of(rpc));
    esk_rpc_respond(rpc, ESK_OK);
}

static void on_early_batches(struct esk_read_barrier *wait, enum esk_err err) {
    struct esk_rpc *rpc = &ESK_CONTAINER(wait, struct stats_rpc, early_wait)->rpc;
    const struct esk_partition *partition =
        esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    if (err != ESK_OK || partition == nullptr) {
        esk_rpc_respond(rpc, ESK_ERR_NOT_LEADER);
    } else {
        respond_with_stats(rpc, partition);
    }
}

/* Without a majority, the early batches cannot commit, and the caller marks the row as unconfirmed.
 */
static void serve_stats(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_read_barrier *wait = &ESK_CONTAINER(rpc, struct stats_rpc, rpc)->early_wait;
    if (esk_partition_has_early_batches(partition, ESK_EARLY_MARK_NOW) &&
        !esk_broker_is_unconfirmed(rpc->server, rpc->group_id) && !ESK_MUTATED(STATS_SKIP_EARLY)) {
        wait->done = on_early_batches;
        esk_partition_await_early_batches(partition, wait);
    } else {
        respond_with_stats(rpc, partition);
    }
}

const struct esk_rpc_kind esk_stats_rpc = {
    .number = ESK_RPC_STATS,
    .size = sizeof(struct stats_rpc),
    .is_idempotent = true,
    .allows_follower = true,
    .ignores_catalogue = true,
    .answer = serde_stats,
    .serve = serve_stats,
};

static bool prepare_row(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = query_of(round)->rows[index].group_id;
    rpc->is_bundled = round->count > 1;
    query_of(round)->rows[index].is_unconfirmed =
        esk_broker_is_unconfirmed(round->home, rpc->group_id);
    return true;
}

static void collect_row(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                        enum esk_err err) {
    struct esk_stats_row *row = &query_of(round)->rows[index];
    row->is_found = err == ESK_OK;
    row->is_unreached = err != ESK_OK && err != ESK_ERR_NOT_FOUND;
    row->stats = *stats_of(rpc);
    row->condition = esk_broker_partition_condition(round->home, row->group_id);
    row->is_unconfirmed |= esk_broker_is_unconfirmed(round->home, row->group_id);
}

static void end_leaders(struct esk_rpc_round *round) {
    struct esk_stats_query *query = query_of(round);
    free(ESK_CONTAINER(round, struct leaders_job, round));
    query->done(query);
}

void esk_broker_collect_leader_stats(struct esk_broker_shard *shard,
                                     struct esk_stats_query *query) {
    if (shard->transport == nullptr) {
        start_collect(shard, query, true);
        return;
    }
    struct leaders_job *job = esk_alloc(sizeof(*job));
    job->query = query;
    job->round = (struct esk_rpc_round){.kind = &esk_stats_rpc,
                                        .count = query->count,
                                        .prepare = prepare_row,
                                        .collect = collect_row,
                                        .done = end_leaders};
    esk_rpc_round_start(shard, &job->round);
}
