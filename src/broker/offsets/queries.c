/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard goes through the list and answers for its own partitions; what needs the disk is under
 * way for a bounded number of them at a time. */
#include "broker/offsets/queries.h"

#include "broker/shards/visits_private.h"
#include "partition/search.h"
#include "partition/sequences.h"

#include <inttypes.h>
#include <stdlib.h>

#define ITEMS_PER_TURN 2000  /* about 0.1 us each */
#define UNDER_WAY_MAX 32     /* of a shard: each search holds a batch or more */
#define PRODUCERS_MAX 100000 /* of a shard in one answer: some milliseconds */
#define NO_GROUP UINT64_MAX

/* A shard's part of the work. */
struct share {
    size_t next;
    size_t under_way;
    size_t producers;
    bool is_waiting;
};

struct round {
    struct eski_visits visits;
    struct esk_offset_queries *queries;
    struct share shares[];
};

/* One that waits for the disk. */
struct slow_query {
    struct round *round;
    struct esk_broker_shard *shard;
    struct esk_offset_query *query;
    union {
        struct esk_search search;
        struct esk_submit trim;
    };
};

static void end_slow_query(struct slow_query *slow, enum esk_err err) {
    struct share *share = &slow->round->shares[slow->shard->index];
    slow->query->err = err;
    share->under_way--;
    if (share->is_waiting) {
        share->is_waiting = false;
        eski_visit_resume(&slow->round->visits, slow->shard);
    }
    free(slow);
}

static void searched(struct esk_search *search, enum esk_err err) {
    struct slow_query *slow = ESK_CONTAINER(search, struct slow_query, search);
    slow->query->is_found = search->is_found;
    slow->query->offset = search->offset;
    slow->query->timestamp_ms = search->timestamp_ms;
    slow->query->leader_epoch = search->leader_epoch;
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_IO) {
        ESK_LOG(slow->shard->broker->options.log, ESK_LOG_ERROR, "search-failed",
                "a partition could not be searched", esk_field_text("detail", search->error.text));
    }
    end_slow_query(slow, err);
}

static void trimmed(struct esk_submit *submit, enum esk_err err) {
    struct slow_query *slow = ESK_CONTAINER(submit, struct slow_query, trim);
    if (err == ESK_OK) {
        slow->query->start_offset = slow->query->offset;
    }
    end_slow_query(slow, err);
}

static void begin_slow_query(struct round *round, struct esk_broker_shard *shard,
                             struct esk_partition *partition, struct esk_offset_query *query) {
    static const enum esk_search_kind searches[] = {
        [ESK_OFFSET_TIME] = ESK_SEARCH_TIME,
        [ESK_OFFSET_LARGEST_TIME] = ESK_SEARCH_LARGEST_TIME,
        [ESK_OFFSET_EPOCH_END] = ESK_SEARCH_EPOCH_END,
    };
    struct slow_query *slow = esk_alloc(sizeof(*slow));
    *slow = (struct slow_query){.round = round, .shard = shard, .query = query};
    round->shares[shard->index].under_way++;
    if (query->kind == ESK_OFFSET_TRIM) {
        uint64_t offset = query->value == -1 ? query->high_watermark : (uint64_t)query->value;
        query->offset = offset > query->start_offset ? offset : query->start_offset;
        slow->trim.done = trimmed;
        esk_partition_trim(partition, offset, &slow->trim);
    } else {
        slow->search = (struct esk_search){
            .kind = searches[query->kind], .value = query->value, .done = searched};
        esk_partition_search(partition, &slow->search);
    }
}

static void begin_query(struct round *round, struct esk_broker_shard *shard,
                        struct esk_offset_query *query) {
    struct esk_partition *partition = esk_shard_find(shard->log, query->group_id);
    struct share *share = &round->shares[shard->index];
    struct esk_partition_figures figures;
    query->err =
        partition == NULL
            ? ESK_ERR_NOT_FOUND
            : esk_partition_check_epoch(partition, query->checks_epoch ? query->current_epoch : -1);
    if (query->err != ESK_OK) {
        return;
    }
    esk_partition_figures(partition, &figures);
    query->start_offset = figures.start_offset;
    query->high_watermark = figures.high_watermark;
    query->is_found = true;
    query->offset = query->kind == ESK_OFFSET_START ? figures.start_offset : figures.high_watermark;
    query->leader_epoch = esk_partition_leader_epoch(partition);
    if (query->kind == ESK_OFFSET_PRODUCERS) {
        esk_partition_numbered_views(partition, PRODUCERS_MAX - share->producers,
                                     &query->producers);
        share->producers += query->producers.size / sizeof(struct esk_numbered_view);
    } else if (query->kind != ESK_OFFSET_START && query->kind != ESK_OFFSET_END) {
        begin_slow_query(round, shard, partition, query);
    }
}

static enum eski_visited query_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    struct share *share = &round->shares[shard->index];
    size_t turn_end = share->next + ITEMS_PER_TURN;
    while (share->next < round->queries->count && share->under_way < UNDER_WAY_MAX) {
        if (share->next == turn_end) {
            return ESKI_VISIT_AGAIN;
        }
        struct esk_offset_query *query = &round->queries->items[share->next++];
        if (query->group_id != NO_GROUP && eski_owner(shard->broker, query->group_id) == shard) {
            begin_query(round, shard, query);
        }
    }
    share->is_waiting = share->under_way > 0;
    return share->is_waiting ? ESKI_VISIT_WAITS : ESKI_VISIT_DONE;
}

static void all_queried(struct eski_visits *visits) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    struct esk_offset_queries *queries = round->queries;
    free(round);
    queries->done(queries);
}

static enum esk_err find_group(const struct esk_broker_shard *shard,
                               struct esk_offset_query *query) {
    const struct esk_topic *topic = eski_serving_topic(shard, query->topic);
    if (topic == NULL || query->partition >= topic->partition_count) {
        return ESK_ERR_NOT_FOUND;
    }
    if (query->kind == ESK_OFFSET_TRIM && topic->config.cleanup_policy == ESK_CLEANUP_COMPACT) {
        return ESK_ERR_POLICY;
    }
    query->group_id = esk_partition_group(&topic->groups, query->partition);
    return ESK_OK;
}

void esk_broker_query_offsets(struct esk_broker_shard *shard, struct esk_offset_queries *queries) {
    struct round *round =
        esk_alloc_zeroed(1, sizeof(*round) + shard->broker->shard_count * sizeof(struct share));
    for (size_t i = 0; i < queries->count; i++) {
        struct esk_offset_query *query = &queries->items[i];
        query->group_id = NO_GROUP;
        query->is_found = false;
        query->timestamp_ms = -1;
        esk_buffer_init(&query->producers);
        query->err = query->err == ESK_OK ? find_group(shard, query) : query->err;
    }
    round->queries = queries;
    round->visits = (struct eski_visits){.home = shard, .visit = query_some, .done = all_queried};
    eski_visits_start(&round->visits);
}

enum esk_err esk_offset_query_explain(const struct esk_broker_shard *shard,
                                      const struct esk_offset_query *query,
                                      struct esk_error *error) {
    switch (query->err) {
    case ESK_ERR_NOT_FOUND:
        return eski_serving_topic(shard, query->topic) == NULL
                   ? eski_unknown_topic(query->topic, error)
                   : eski_unknown_partition(query->topic, query->partition, error);
    case ESK_ERR_OUT_OF_RANGE:
        return esk_fail(error, query->err,
                        "offset %" PRId64 " lies outside partition %" PRIu32
                        ", which ends at %" PRIu64,
                        query->value, query->partition, query->high_watermark);
    case ESK_ERR_POLICY:
        return esk_fail(error, query->err,
                        "a topic whose cleanup_policy is compact alone cannot be trimmed");
    default:
        return eski_explain(query->err, error);
    }
}
