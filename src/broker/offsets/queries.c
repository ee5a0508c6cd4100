/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard that owns a queried partition walks the list of queries, and answers its own. Only a
 * bounded number of queries that need the disk run at a time. In a cluster, each query is sent as
 * an RPC. */
#include "broker/offsets/queries.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/core/visits_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/metadata/stalled_leader.h"
#include "broker/offsets/offsets_view.h"
#include "broker/offsets/trim_leader_private.h"
#include "broker/rpc/rpc.h"
#include "model/offset_range.h"
#include "partition/backlog.h"
#include "partition/replicas.h"
#include "partition/salvage.h"
#include "partition/search.h"
#include "partition/sequences.h"
#include "partition/tier.h"
#include "partition/write_caching.h"

#include <inttypes.h>
#include <stdlib.h>

#define ITEMS_PER_ITERATION 2000 /* The queries per loop iteration; each takes about 0.1 us. */
/* The most disk queries in flight per shard. Each search holds at least one batch in memory. */
#define UNDER_WAY_MAX 32
/* The most producer states per shard and response; this many take a few milliseconds. */
#define PRODUCERS_MAX 100000
/* Even the last query of a round gets this long to ask each replica whether it is a blocked leader.
 */
#define TRIM_SEARCH_NS (250 * ESK_NS_PER_MS)
#define NO_GROUP UINT64_MAX

/* One shard's progress through the queries. */
struct share {
    size_t next;
    size_t under_way;
    size_t producers;
    bool is_waiting;
    bool is_visited;
};

struct round {
    struct eski_visits visits;
    struct esk_rpc_round rpcs;
    struct esk_offset_queries *queries;
    atomic_bool has_remote_error;
    struct share shares[];
};

/* A query that waits for a read barrier or for the disk. */
struct slow_query {
    struct round *round; /* Either `round` or `rpc` is set. */
    struct esk_rpc *rpc;
    struct esk_broker_shard *shard;
    struct esk_offset_query *query;
    uint64_t group_id;
    bool is_at_leader;
    union {
        struct esk_read_barrier read_barrier;
        struct esk_search search;
        struct eski_served_trim trim;
    };
};

static void keep_cause(struct round *round, struct esk_offset_query *query,
                       const struct esk_error *error) {
    if (!atomic_exchange(&round->has_remote_error, true)) {
        round->queries->remote_error = *error;
    }
    query->cause = &round->queries->remote_error;
}

static void end_slow_query(struct slow_query *slow, enum esk_err err) {
    if (slow->rpc != nullptr) {
        esk_rpc_respond(slow->rpc, err == ESK_ERR_NOT_FOUND ? ESK_ERR_NOT_LEADER : err);
        free(slow);
        return;
    }
    struct share *share = &slow->round->shares[slow->shard->index];
    slow->query->err = err;
    share->under_way--;
    if (share->is_waiting) {
        share->is_waiting = false;
        eski_visit_resume(&slow->round->visits, slow->shard);
    }
    free(slow);
}

static void report_search_error(struct slow_query *slow, enum esk_err err,
                                const struct esk_error *error) {
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_IO) {
        ESK_LOG(slow->shard->broker->options.log, ESK_LOG_ERROR, "search-failed",
                "a partition could not be searched", esk_field_text("detail", error->text));
    } else if (err == ESK_ERR_COLD_STORAGE && slow->rpc != nullptr) {
        slow->rpc->error = *error;
    } else if (err == ESK_ERR_COLD_STORAGE) {
        keep_cause(slow->round, slow->query, error);
    }
}

static void on_searched(struct esk_search *search, enum esk_err err) {
    struct slow_query *slow = ESK_CONTAINER(search, struct slow_query, search);
    slow->query->is_found = search->is_found;
    slow->query->offset = search->offset;
    slow->query->timestamp_ms = search->timestamp_ms;
    slow->query->leader_epoch = search->leader_epoch;
    report_search_error(slow, err, &search->error);
    if (err == ESK_OK && !search->is_found && !slow->is_at_leader) {
        err = ESK_ERR_NOT_LEADER; /* The record may lie beyond the end of a stale replica. */
    }
    end_slow_query(slow, err);
}

static void trim_served(struct eski_served_trim *served, enum esk_err err) {
    struct slow_query *slow = ESK_CONTAINER(served, struct slow_query, trim);
    report_search_error(slow, err, &served->search.error);
    end_slow_query(slow, err);
}

static void begin_search(struct slow_query *slow, struct esk_partition *partition) {
    static const enum esk_search_kind searches[] = {
        [ESK_OFFSET_TIME] = ESK_SEARCH_TIME,
        [ESK_OFFSET_LARGEST_TIME] = ESK_SEARCH_LARGEST_TIME,
        [ESK_OFFSET_EPOCH_END] = ESK_SEARCH_EPOCH_END,
        [ESK_OFFSET_LOCAL_START] = ESK_SEARCH_LOCAL_START,
    };
    const struct esk_offset_query *query = slow->query;
    slow->is_at_leader = esk_broker_is_standalone(slow->shard) || esk_partition_leads(partition) ||
                         esk_partition_is_blocked_leader(partition);
    slow->search = (struct esk_search){
        .kind = searches[query->kind], .value = query->value, .done = on_searched};
    esk_partition_search(partition, &slow->search);
}

static bool is_for_trim(const struct esk_offset_query *query) {
    return query->trim.is_used || query->kind == ESK_OFFSET_TRIM;
}

static void record_bounds(struct esk_offset_query *query, const struct esk_partition *partition) {
    struct esk_partition_stats stats;
    esk_partition_stats(partition, &stats);
    query->start_offset = stats.start_offset;
    query->high_watermark = ESK_MUTATED(QUERY_REPORTS_EARLY) ? esk_partition_stored_end(partition)
                                                             : stats.high_watermark;
    query->stable_offset = stats.stable_offset;
    query->gaps = stats.gaps;
    query->is_found = true;
    query->offset = query->kind == ESK_OFFSET_START ? stats.start_offset : stats.high_watermark;
    query->leader_epoch = esk_partition_leader_epoch(partition);
    if (query->kind == ESK_OFFSET_UNDELAYED) {
        query->offset = ESK_MIN(query->offset, esk_partition_undelayed_offset(partition));
    }
    if (query->kind == ESK_OFFSET_REMOTE_LAST || query->kind == ESK_OFFSET_REMOTE_END) {
        struct esk_tier_stats remote = esk_partition_tier_stats(partition);
        query->is_found = remote.object_count > 0;
        query->offset = remote.remote_offset - (query->kind == ESK_OFFSET_REMOTE_LAST);
        query->leader_epoch = query->kind == ESK_OFFSET_REMOTE_LAST ? remote.remote_epoch : -1;
    }
}

static bool is_slow(enum esk_offset_kind kind) {
    return kind != ESK_OFFSET_START && kind != ESK_OFFSET_END && kind != ESK_OFFSET_PRODUCERS &&
           kind < ESK_OFFSET_REMOTE_LAST;
}

/* Returns whether the answer could tell the client that its offset lies beyond the log. The end of
 * an epoch always could, because the client does not name its offset. */
static bool needs_read_barrier(const struct esk_broker_shard *shard,
                               const struct esk_offset_query *query) {
    if (esk_broker_is_standalone(shard) || query->value < 0) {
        return false;
    }
    if (query->kind == ESK_OFFSET_END) {
        const bool is_confirmed = false;
        return esk_offset_check((uint64_t)query->value, 0, query->stable_offset, is_confirmed) !=
               ESK_OK;
    }
    return query->kind == ESK_OFFSET_EPOCH_END;
}

static void on_read_barrier(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct slow_query *slow = ESK_CONTAINER(read_barrier, struct slow_query, read_barrier);
    struct esk_partition *partition = esk_log_shard_find(slow->shard->owned->log, slow->group_id);
    if (err != ESK_OK || partition == nullptr) {
        end_slow_query(slow, ESK_ERR_NOT_LEADER);
        return;
    }
    record_bounds(slow->query, partition);
    if (is_slow(slow->query->kind)) {
        begin_search(slow, partition);
    } else {
        end_slow_query(slow, ESK_OK);
    }
}

/* Answers the query from memory, or returns true and ends it later with end_slow_query. */
static bool try_begin_slow_query(struct slow_query begun, struct esk_partition *partition) {
    record_bounds(begun.query, partition);
    if (begun.query->kind == ESK_OFFSET_BACKLOG) {
        free(begun.query->backlog);
        begun.query->backlog = esk_partition_backlog(partition, (uint64_t)begun.query->value);
    }
    bool waits_for_barrier = needs_read_barrier(begun.shard, begun.query);
    if (!waits_for_barrier && !is_slow(begun.query->kind) && !is_for_trim(begun.query)) {
        return false;
    }
    struct slow_query *slow = esk_alloc(sizeof(*slow));
    *slow = begun;
    if (is_for_trim(slow->query)) {
        slow->trim = (struct eski_served_trim){
            .shard = slow->shard, .query = slow->query, .done = trim_served};
        eski_trim_serve(&slow->trim, partition);
    } else if (waits_for_barrier) {
        slow->read_barrier.done = on_read_barrier;
        esk_partition_read_barrier(partition, &slow->read_barrier);
    } else {
        begin_search(slow, partition);
    }
    return true;
}

static enum esk_err check_replica(const struct esk_broker_shard *shard,
                                  const struct esk_partition *partition,
                                  const struct esk_offset_query *query) {
    /* Any replica describes the producers that it has applied, as in Kafka. */
    if (partition != nullptr && query->kind == ESK_OFFSET_PRODUCERS) {
        return ESK_OK;
    }
    if (partition != nullptr && is_for_trim(query) && esk_partition_is_blocked_leader(partition) &&
        !esk_partition_awaits_gap(partition) &&
        esk_broker_stalled_leader(shard, query->group_id) == esk_broker_node(shard)) {
        return ESK_OK;
    }
    return eski_check_leader(shard, partition, query->checks_epoch ? query->current_epoch : -1);
}

/* Metrics must not wait for a disk, and a follower may be stale anyway. A trim must get through to
 * a blocked leader, whose extent includes its early batches. */
static bool needs_early_batches(const struct esk_offset_query *query,
                                const struct esk_partition *partition) {
    if (query->is_local || !esk_partition_has_early_batches(partition, ESK_EARLY_MARK_NOW) ||
        ESK_MUTATED(QUERY_SKIPS_EARLY)) {
        return false;
    }
    if (ESK_MUTATED(QUERY_REPORTS_EARLY)) {
        return false;
    }
    return esk_partition_leads(partition) ||
           !(query->kind == ESK_OFFSET_PRODUCERS ||
             (is_for_trim(query) && esk_partition_is_blocked_leader(partition)));
}

static void begin_query(struct round *round, struct esk_broker_shard *shard,
                        struct esk_offset_query *query, struct esk_partition *partition) {
    struct share *share = &round->shares[shard->index];
    if (esk_offsets_view_has_group(shard, query->group_id)) {
        if (is_for_trim(query)) {
            query->err = ESK_ERR_POLICY;
        } else {
            query->err = esk_offsets_view_query(shard, query);
        }
        return;
    }
    const struct slow_query slow = {
        .round = round, .shard = shard, .query = query, .group_id = query->group_id};
    if (try_begin_slow_query(slow, partition)) {
        share->under_way++;
    } else if (query->kind == ESK_OFFSET_PRODUCERS) {
        esk_partition_producer_states(partition, PRODUCERS_MAX - share->producers,
                                      &query->producers);
        share->producers += query->producers.size / sizeof(struct esk_producer_state_view);
    }
}

/* Returns false if the query must be tried again after a wait for early batches. */
static bool try_query(struct round *round, struct esk_broker_shard *shard,
                      struct esk_offset_query *query) {
    struct esk_partition *partition = esk_log_shard_find(shard->owned->log, query->group_id);
    query->err = check_replica(shard, partition, query);
    if (query->err == ESK_OK && needs_early_batches(query, partition)) {
        const enum esk_err err = eski_visit_await_early_batches(&round->visits, shard, partition);
        if (err == ESK_ERR_AGAIN) {
            return false;
        }
        query->err = err == ESK_OK ? ESK_OK : ESK_ERR_NOT_LEADER;
    }
    if (query->err == ESK_OK) {
        begin_query(round, shard, query, partition);
    }
    return true;
}

static enum eski_visited query_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    struct share *share = &round->shares[shard->index];
    size_t iteration_end = share->next + ITEMS_PER_ITERATION;
    while (share->next < round->queries->count && share->under_way < UNDER_WAY_MAX) {
        if (share->next == iteration_end) {
            return ESKI_VISIT_AGAIN;
        }
        struct esk_offset_query *query = &round->queries->items[share->next];
        if (query->group_id != NO_GROUP && eski_owner(shard->broker, query->group_id) == shard &&
            !try_query(round, shard, query)) {
            return ESKI_VISIT_WAITS;
        }
        share->next++;
    }
    share->is_waiting = share->under_way > 0;
    return share->is_waiting ? ESKI_VISIT_WAITS : ESKI_VISIT_DONE;
}

static bool is_visited(const struct eski_visits *visits, const struct esk_broker_shard *shard) {
    return ESK_CONTAINER(visits, struct round, visits)->shares[shard->index].is_visited;
}

static void all_queried(struct eski_visits *visits) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    struct esk_offset_queries *queries = round->queries;
    free(round);
    queries->done(queries);
}

/* --- In a cluster: sending each query to its partition's leader --- */

struct forwarded_query {
    struct esk_rpc rpc;
    struct esk_offset_query query;
    struct esk_read_barrier early_wait;
    bool has_trim_fields; /* The query belongs to a trim. */
};

static struct esk_offset_query *query_of(struct esk_rpc *rpc) {
    return &ESK_CONTAINER(rpc, struct forwarded_query, rpc)->query;
}

static void serde_query(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, query_of(rpc)->kind);
    ESK_SERDE(serde, query_of(rpc)->value);
    esk_serde_require(serde, query_of(rpc)->kind <= ESK_OFFSET_TRIM ||
                                 query_of(rpc)->kind == ESK_OFFSET_BACKLOG ||
                                 query_of(rpc)->kind == ESK_OFFSET_UNDELAYED);
    struct forwarded_query *forwarded = ESK_CONTAINER(rpc, struct forwarded_query, rpc);
    if (esk_serde_is_decoding(serde) && esk_reader_left(&serde->in) > 0) {
        forwarded->has_trim_fields = forwarded->query.trim.is_used = true;
    }
    if (forwarded->has_trim_fields) {
        ESK_SERDE(serde, forwarded->query.trim.epoch);
        esk_serde_require(serde, forwarded->query.trim.epoch >= 0);
    }
}

void esk_rpc_serde_gaps(struct esk_serde *serde, struct esk_offset_gaps *gaps) {
    if (esk_serde_is_decoding(serde) || gaps->count > 0) {
        esk_offset_gaps_serde(serde, gaps);
    }
}

static void serde_result(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_offset_query *query = query_of(rpc);
    ESK_SERDE(serde, query->is_found);
    ESK_SERDE(serde, query->offset);
    ESK_SERDE(serde, query->timestamp_ms);
    ESK_SERDE(serde, query->leader_epoch);
    ESK_SERDE(serde, query->start_offset);
    ESK_SERDE(serde, query->high_watermark);
    ESK_SERDE(serde, query->stable_offset);
    if (query->kind == ESK_OFFSET_BACKLOG) {
        esk_backlog_serde(serde, &query->backlog);
    }
    if (ESK_CONTAINER(rpc, struct forwarded_query, rpc)->has_trim_fields) {
        ESK_SERDE(serde, query->trim.blocking_node);
    }
    esk_rpc_serde_gaps(serde, &query->gaps);
}

static void clean_query(struct esk_rpc *rpc) {
    free(query_of(rpc)->backlog);
}

static void answer_query(struct esk_rpc *rpc, struct esk_partition *partition) {
    const struct slow_query slow = {
        .rpc = rpc, .shard = rpc->server, .query = query_of(rpc), .group_id = rpc->group_id};
    if (!try_begin_slow_query(slow, partition)) {
        esk_rpc_respond(rpc, ESK_OK);
    }
}

static void on_early_batches(struct esk_read_barrier *wait, enum esk_err err) {
    struct esk_rpc *rpc = &ESK_CONTAINER(wait, struct forwarded_query, early_wait)->rpc;
    struct esk_partition *partition = esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    if (err != ESK_OK || partition == nullptr) {
        esk_rpc_respond(rpc, ESK_ERR_NOT_LEADER);
    } else {
        answer_query(rpc, partition);
    }
}

static void serve_query(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_offset_query *query = query_of(rpc);
    query->timestamp_ms = -1;
    if (query->is_local) {
        partition = esk_log_shard_find(rpc->server->owned->log, rpc->group_id);
    }
    if (partition == nullptr) {
        esk_rpc_respond(rpc, ESK_ERR_NOT_FOUND);
    } else if (needs_early_batches(query, partition)) {
        struct esk_read_barrier *wait =
            &ESK_CONTAINER(rpc, struct forwarded_query, rpc)->early_wait;
        wait->done = on_early_batches;
        esk_partition_await_early_batches(partition, wait);
    } else {
        answer_query(rpc, partition);
    }
}

const struct esk_rpc_kind esk_offsets_rpc = {
    .number = ESK_RPC_OFFSETS,
    .size = sizeof(struct forwarded_query),
    .is_idempotent = true,
    .allows_follower = true,
    .ignores_catalogue = true,
    .request = serde_query,
    .answer = serde_result,
    .serve = serve_query,
    .clean = clean_query,
};

static void prepare_trim(const struct esk_broker_shard *home, struct esk_rpc *rpc) {
    rpc->allows_blocked_leader = !ESK_MUTATED(TRIM_NEEDS_LEADER);
    rpc->deadline_ns = ESK_MAX(rpc->deadline_ns, esk_loop_now_ns(home->loop) + TRIM_SEARCH_NS);
    ESK_CONTAINER(rpc, struct forwarded_query, rpc)->has_trim_fields = true;
}

static bool prepare_query(struct esk_rpc_round *rpcs, size_t index, struct esk_rpc *rpc) {
    const struct esk_offset_queries *queries = ESK_CONTAINER(rpcs, struct round, rpcs)->queries;
    *query_of(rpc) = queries->items[index];
    if (is_for_trim(query_of(rpc))) {
        prepare_trim(rpcs->home, rpc);
    }
    rpc->group_id = query_of(rpc)->group_id;
    rpc->is_bundled = queries->count > 1;
    rpc->node = query_of(rpc)->is_local ? esk_broker_node(rpcs->home) : 0;
    if (is_slow(query_of(rpc)->kind)) {
        /* A full disk may have room only when many partitions are trimmed. */
        if (query_of(rpc)->kind != ESK_OFFSET_TRIM) {
            rpcs->width = UNDER_WAY_MAX;
        }
        rpc->wait_ms = ESK_RPC_STORAGE_WAIT_MS;
    }
    return rpc->group_id != NO_GROUP;
}

static void collect_result(struct esk_rpc_round *rpcs, size_t index, struct esk_rpc *rpc,
                           enum esk_err err) {
    query_of(rpc)->err = err == ESK_ERR_UNAVAILABLE ? ESK_ERR_NOT_LEADER : err;
    if (err == ESK_ERR_COLD_STORAGE) {
        keep_cause(ESK_CONTAINER(rpcs, struct round, rpcs), query_of(rpc), &rpc->error);
    }
    ESK_CONTAINER(rpcs, struct round, rpcs)->queries->items[index] = *query_of(rpc);
}

static void all_found(struct esk_rpc_round *rpcs) {
    all_queried(&ESK_CONTAINER(rpcs, struct round, rpcs)->visits);
}

/* --- Starting the offset queries, and explaining their errors --- */

static enum esk_err find_group(const struct esk_broker_shard *shard, bool finds_offsets_view,
                               struct esk_offset_query *query) {
    const struct esk_topic_groups view = esk_offsets_view_groups(shard, query->topic);
    if (finds_offsets_view && query->partition < view.count) {
        query->group_id = esk_partition_group(&view, query->partition);
        return ESK_OK;
    }
    const struct esk_topic *topic = eski_serving_topic(shard, query->topic);
    if (topic == nullptr || query->partition >= topic->partition_count) {
        return ESK_ERR_NOT_FOUND;
    }
    if (query->trim.is_used) {
        if (query->trim.topic_id != 0 && query->trim.topic_id != topic->topic_id) {
            return ESK_ERR_NOT_FOUND;
        }
        query->trim.topic_id = topic->topic_id;
    }
    if (is_for_trim(query) &&
        (topic->config.cleanup_policy == ESK_CLEANUP_COMPACT || esk_topic_is_following(topic))) {
        return ESK_ERR_POLICY;
    }
    query->group_id = esk_partition_group(&topic->groups, query->partition);
    query->keeps_jobs = !esk_retention_is_chosen(&topic->config);
    return ESK_OK;
}

void esk_broker_query_offsets(struct esk_broker_shard *shard, struct esk_offset_queries *queries) {
    struct round *round =
        esk_alloc_zeroed(1, sizeof(*round) + shard->broker->journal_count * sizeof(struct share));
    for (size_t i = 0; i < queries->count; i++) {
        struct esk_offset_query *query = &queries->items[i];
        query->group_id = NO_GROUP;
        query->is_found = false;
        query->gaps.count = 0;
        query->backlog = nullptr;
        query->timestamp_ms = -1;
        esk_buffer_init(&query->producers);
        if (query->err == ESK_OK && !query->trim.is_done) {
            query->err = find_group(shard, queries->finds_offsets_view, query);
        }
        round->shares[eski_owner(shard->broker, query->group_id)->index].is_visited = true;
    }
    round->shares[0].is_visited |= queries->count == 0; /* A visit's end calls `done`. */
    round->queries = queries;
    if (shard->transport != nullptr && !queries->no_forwarding) {
        round->rpcs = (struct esk_rpc_round){.kind = &esk_offsets_rpc,
                                             .count = queries->count,
                                             .prepare = prepare_query,
                                             .collect = collect_result,
                                             .done = all_found};
        esk_rpc_round_start(shard, &round->rpcs);
        return;
    }
    round->visits = (struct eski_visits){.home = shard,
                                         .visit = query_some,
                                         .done = all_queried,
                                         .concerns = is_visited,
                                         .is_bundled = true};
    eski_visits_start(&round->visits);
}

enum esk_err esk_offset_query_explain(const struct esk_broker_shard *shard,
                                      const struct esk_offset_query *query,
                                      struct esk_error *error) {
    const struct esk_topic *topic = eski_serving_topic(shard, query->topic);
    switch (query->err) {
    case ESK_ERR_NOT_FOUND:
        if (topic == nullptr) {
            return eski_unknown_topic(query->topic, error);
        }
        return eski_unknown_partition(query->topic, query->partition, error);
    case ESK_ERR_OUT_OF_RANGE:
        return esk_fail(error, query->err,
                        "offset %" PRId64 " lies outside partition %" PRIu32
                        ", which ends at %" PRIu64,
                        query->value, query->partition, query->high_watermark);
    case ESK_ERR_COLD_STORAGE:
        return esk_fail(error, query->err, "%s", query->cause->text);
    case ESK_ERR_POLICY:
        if (topic != nullptr && esk_topic_is_following(topic)) {
            return esk_topic_config_check_writable(&topic->config, query->topic, error);
        }
        return esk_fail(error, query->err,
                        "a topic with cleanup_policy=compact cannot be trimmed; add delete to its "
                        "policy first");
    case ESK_ERR_NOT_LEADER:
        return eski_no_leader(error);
    default:
        return eski_explain(query->err, error);
    }
}
