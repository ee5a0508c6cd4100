/* SPDX-License-Identifier: Apache-2.0 */
/* A queue's committed offset is its oldest unfinished job. In each retention pass, a shard asks all
 * coordinators for the lowest such offset in each partition that has expired records, and
 * which of its expired ranges have an unfinished job.
 *
 * Only its coordinator knows which topics a queue reads. So while one coordinator does not respond,
 * all these partitions keep their records. Nothing is stored, and the next pass asks again. */
#include "broker/progress/retention_holds.h"

#include "base/map_scan.h"
#include "broker/core/broker_private.h"
#include "broker/core/coordinator_term.h"
#include "broker/core/steps.h"
#include "broker/groups/signs.h"
#include "broker/queues/call.h"
#include "broker/rpc/rpc.h"
#include "groups/offsets/awaited_topics.h"
#include "groups/offsets/queue_rows.h"
#include "partition/span.h"
#include "queues/unfinished.h"

#include <stdlib.h>

enum purpose { FOR_PASS, FOR_RANGES, FOR_DELAYS };

struct place {
    uint64_t topic;
    uint32_t partition;
    struct esk_offset_range *ranges;
    size_t range_count;
    /* Only in the asking shard: */
    struct esk_retention_hold *hold;
    bool *is_held; /* Indexed like `ranges`. */
};

struct oldest_job {
    uint64_t offset; /* ESK_NOT_HELD if no queue reads the partition. */
    struct esk_slice queue;
    bool *is_held; /* Indexed like the place's ranges; nullptr if no queue reads the partition. */
};

struct holds_rpc {
    struct esk_rpc rpc;
    struct place *places; /* Sorted by topic. */
    size_t count;
    struct oldest_job *jobs; /* Indexed like `places`. It is empty if no queue reads any of them. */
    size_t job_count;
    bool finds_delays;      /* See esk_broker_find_possible_delays. */
    struct esk_arena arena; /* The caller's. */
    struct esk_mail next_step;
    uint64_t cursor;
    size_t step_count;
};

struct search {
    struct esk_rpc_round round;
    struct esk_broker_shard *shard;
    struct esk_hold_query *query;
    struct place *places;
    size_t count;
    struct esk_slice *queues; /* Indexed like `places`. */
    struct esk_arena arena;
    enum purpose purpose;
    bool lacks_response;
};

static struct holds_rpc *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct holds_rpc, rpc);
}

/* --- On a coordinator --- */

static size_t first_place_of(const struct holds_rpc *call, uint64_t topic) {
    size_t low = 0, high = call->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (call->places[middle].topic < topic) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct oldest_job *job_at(struct holds_rpc *call, size_t index) {
    if (call->job_count == 0) {
        call->jobs = esk_arena_alloc_array(call->rpc.arena, call->count, sizeof(*call->jobs));
        while (call->job_count < call->count) {
            call->jobs[call->job_count++] = (struct oldest_job){.offset = ESK_NOT_HELD};
        }
    }
    return &call->jobs[index];
}

static bool *no_flags(struct esk_arena *arena, size_t count) {
    return memset(esk_arena_alloc_array(arena, count + 1, sizeof(bool)), 0, count);
}

static void hold_ranges(struct holds_rpc *call, const struct esk_consumer_group_state *group,
                        size_t index, uint64_t offset) {
    const struct place *place = &call->places[index];
    struct oldest_job *job = job_at(call, index);
    struct esk_queue_encoded window = esk_queue_rows_find(group, place->topic, place->partition);
    const struct esk_stored_schedule *delayed =
        esk_stored_schedules_find(&group->schedules, place->topic, place->partition);
    window.start = delayed != nullptr ? delayed->window_start : offset;
    if (job->is_held == nullptr) {
        job->is_held = no_flags(call->rpc.arena, place->range_count);
    }
    esk_queue_mark_unfinished(&window, delayed != nullptr ? &delayed->schedule : nullptr,
                              place->ranges, place->range_count, job->is_held);
    call->step_count += place->range_count;
}

static uint64_t first_possible_delay(const struct holds_rpc *call,
                                     const struct esk_consumer_group_state *group,
                                     const struct place *place, uint64_t start) {
    struct esk_partition_signs signs;
    if (!esk_queue_signs_of(call->rpc.server, group, place->topic, place->partition, &signs) ||
        signs.has_delays) {
        return start;
    }
    const struct esk_stored_schedule *stored =
        esk_stored_schedules_find(&group->schedules, place->topic, place->partition);
    return ESK_MAX(signs.next_offset, stored != nullptr ? stored->schedule.scanned_offset : 0);
}

/* A queue holds all records of the partitions in which it has yet to start. A position that still
 * follows a mirror's source holds nothing, because the source's queue does so. */
static void hold_topic(struct holds_rpc *call, const struct esk_consumer_group_state *group,
                       uint64_t topic) {
    const struct esk_topic *known = esk_catalogue_topic(&call->rpc.server->catalogue, topic);
    const bool is_following = known != nullptr && esk_topic_is_following(known);
    struct esk_slice name = {0};
    for (size_t i = first_place_of(call, topic); i < call->count && call->places[i].topic == topic;
         i++, call->step_count++) {
        const struct esk_committed *start =
            esk_commits_find(&group->commits, topic, call->places[i].partition);
        uint64_t offset = start != nullptr ? start->offset : 0;
        if (is_following && start != nullptr &&
            esk_committed_origin(start) == ESK_COMMIT_MIRRORED) {
            continue;
        }
        if (call->finds_delays) {
            offset = first_possible_delay(call, group, &call->places[i], offset);
        }
        if (offset < job_at(call, i)->offset) {
            name = name.size > 0 ? name
                                 : esk_arena_copy(call->rpc.arena, esk_consumer_group_name(group));
            job_at(call, i)->offset = offset;
            job_at(call, i)->queue = name;
        }
        if (offset != ESK_NOT_HELD) {
            hold_ranges(call, group, i, offset);
        }
    }
}

static void hold_recreated_topic(struct holds_rpc *call,
                                 const struct esk_consumer_group_state *group,
                                 struct esk_slice name) {
    const struct esk_topic *topic = esk_catalogue_find(&call->rpc.server->catalogue, name);
    call->step_count++;
    if (topic != nullptr && esk_topic_is_new_to(group, topic->topic_id)) {
        hold_topic(call, group, topic->topic_id);
    }
}

static void check_group(void *context, void *value) {
    struct holds_rpc *call = context;
    const struct esk_consumer_group_state *group = value;
    const struct esk_commits *commits = &group->commits;
    call->step_count++;
    for (size_t next = 0; group->is_queue && next < commits->count;) {
        uint64_t id = commits->items[next].topic;
        const struct esk_topic *topic = esk_catalogue_topic(&call->rpc.server->catalogue, id);
        next = esk_commits_position(commits, id + 1, 0);
        hold_topic(call, group, id);
        if (topic != nullptr && topic->deleted) { /* The group has yet to learn of the deletion. */
            hold_recreated_topic(call, group, esk_slice(topic->name, topic->name_size));
        }
    }
    for (struct esk_slice names = esk_awaited_topics(group), name; esk_texts_next(&names, &name);) {
        hold_recreated_topic(call, group, name);
    }
}

static void scan_groups(struct esk_mail *mail) {
    struct holds_rpc *call = ESK_CONTAINER(mail, struct holds_rpc, next_step);
    struct esk_broker_shard *shard = call->rpc.server;
    uint64_t partition = call->rpc.group_id - ESK_FIRST_OFFSET_GROUP;
    if (partition >= shard->broker->options.offset_partitions ||
        !esk_coordinator_term_is_active(shard, (uint32_t)partition)) {
        esk_rpc_respond(&call->rpc, ESK_ERR_NOT_LEADER);
        return;
    }
    bool has_more = true;
    call->step_count = 0;
    for (size_t buckets = 0;
         has_more && call->step_count < ESK_STEP_ENTRIES && buckets < ESK_STEP_BUCKETS; buckets++) {
        has_more = esk_map_scan(&shard->owned->offsets[partition]->groups, &call->cursor,
                                check_group, call);
    }
    if (has_more) {
        eski_post(shard, mail, scan_groups);
    } else {
        esk_rpc_respond(&call->rpc, ESK_OK);
    }
}

static void serve_holds(struct esk_rpc *rpc, struct esk_partition *) {
    call_of(rpc)->cursor = 0;
    call_of(rpc)->job_count = 0;
    scan_groups(&call_of(rpc)->next_step);
}

static void serde_places(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct holds_rpc *call = call_of(rpc);
    ESK_SERDE_ARRAY(serde, call->places, call->count);
    for (size_t i = 0; i < call->count; i++) {
        ESK_SERDE(serde, call->places[i].topic);
        ESK_SERDE(serde, call->places[i].partition);
        if (esk_serde_is_decoding(serde)) {
            call->places[i].range_count = 0;
        }
    }
}

static void serde_ranges(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct holds_rpc *call = call_of(rpc);
    serde_places(serde, rpc);
    for (size_t i = 0; i < call->count; i++) {
        struct place *place = &call->places[i];
        ESK_SERDE_ARRAY(serde, place->ranges, place->range_count);
        for (size_t k = 0; k < place->range_count; k++) {
            ESK_SERDE(serde, place->ranges[k].first);
            ESK_SERDE(serde, place->ranges[k].end);
            esk_serde_require(serde, place->ranges[k].first < place->ranges[k].end);
        }
    }
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0 : call->finds_delays) {
        ESK_SERDE(serde, call->finds_delays);
    }
}

static void serde_jobs(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct holds_rpc *call = call_of(rpc);
    ESK_SERDE_ARRAY(serde, call->jobs, call->job_count);
    esk_serde_require(serde, call->job_count == 0 || call->job_count == call->count);
    for (size_t i = 0; i < call->job_count; i++) {
        ESK_SERDE(serde, call->jobs[i].offset);
        esk_serde_bytes(serde, &call->jobs[i].queue);
    }
}

/* Only a partition that some queue reads has flags. */
static void serde_held_ranges(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct holds_rpc *call = call_of(rpc);
    serde_jobs(serde, rpc);
    for (size_t i = 0; i < call->job_count && call->job_count == call->count; i++) {
        struct oldest_job *job = &call->jobs[i];
        const size_t count = job->offset != ESK_NOT_HELD ? call->places[i].range_count : 0;
        if (esk_serde_is_decoding(serde)) {
            job->is_held = no_flags(rpc->arena, count);
        }
        for (size_t k = 0; k < count; k++) {
            ESK_SERDE(serde, job->is_held[k]);
        }
    }
}

const struct esk_rpc_kind esk_held_ranges_rpc = {
    .number = ESK_RPC_HELD_RANGES,
    .size = sizeof(struct holds_rpc),
    .is_idempotent = true,
    .ignores_catalogue = true,
    .request = serde_ranges,
    .answer = serde_held_ranges,
    .serve = serve_holds,
};

const struct esk_rpc_kind esk_holds_rpc = {
    .number = ESK_RPC_HOLDS,
    .size = sizeof(struct holds_rpc),
    .is_idempotent = true,
    .ignores_catalogue = true,
    .request = serde_places,
    .answer = serde_jobs,
    .serve = serve_holds,
};

/* --- On a partition's leader --- */

static bool prepare_rpc(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct search *search = ESK_CONTAINER(round, struct search, round);
    call_of(rpc)->places = search->places;
    call_of(rpc)->count = search->count;
    call_of(rpc)->finds_delays = search->purpose == FOR_DELAYS;
    rpc->arena = &call_of(rpc)->arena;
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    return true;
}

static void collect_jobs(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct search *search = ESK_CONTAINER(round, struct search, round);
    struct holds_rpc *call = call_of(rpc);
    search->lacks_response |= err != ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < call->job_count; i++) {
        for (size_t k = 0;
             call->jobs[i].offset != ESK_NOT_HELD && k < search->places[i].range_count; k++) {
            search->places[i].is_held[k] |= call->jobs[i].is_held[k];
        }
        if (call->jobs[i].offset < search->places[i].hold->offset) {
            search->places[i].hold->offset = call->jobs[i].offset;
            search->queues[i] = esk_arena_copy(&search->arena, call->jobs[i].queue);
        }
    }
    esk_arena_fini(&call->arena);
}

static void note_held_space(const struct search *search, size_t index) {
    struct eski_held_space *space = &search->shard->owned->held_space;
    const struct place *place = &search->places[index];
    const struct esk_partition *partition =
        esk_log_shard_find(search->shard->owned->log, place->hold->group_id);
    if (partition == nullptr || place->hold->offset == ESK_NOT_HELD) {
        return;
    }
    uint64_t bytes = esk_partition_held_bytes(partition, place->hold);
    space->bytes += bytes;
    if (bytes > space->largest.bytes) {
        const struct esk_slice queue = search->queues[index];
        space->largest = (struct eski_hold){
            .bytes = bytes,
            .topic = place->topic,
            .partition = place->partition,
            .offset = ESK_MAX(place->hold->offset, esk_partition_start_offset(partition))};
        memcpy(space->largest.queue, queue.data,
               ESK_MIN(queue.size, sizeof(space->largest.queue) - 1));
    }
}

static void finish_search(struct esk_rpc_round *round) {
    struct search *search = ESK_CONTAINER(round, struct search, round);
    struct esk_hold_query *query = search->query;
    if (search->purpose == FOR_PASS) {
        search->shard->owned->held_space = (struct eski_held_space){0};
    }
    for (size_t i = 0; i < search->count; i++) {
        const struct place *place = &search->places[i];
        for (size_t k = 0; !search->lacks_response && k < place->range_count; k++) {
            if (!place->is_held[k]) {
                esk_offset_set_add(&place->hold->unheld, place->ranges[k].first,
                                   place->ranges[k].end);
            }
        }
        if (search->purpose == FOR_PASS) {
            note_held_space(search, i);
        }
        if (search->lacks_response) {
            search->places[i].hold->offset = 0;
        }
    }
    esk_arena_fini(&search->arena);
    free(search);
    query->done(query);
}

static int compare_places(const void *a, const void *b) {
    const struct place *left = a, *right = b;
    return (left->topic > right->topic) - (left->topic < right->topic);
}

static void begin_search(struct esk_broker_shard *shard, struct esk_hold_query *query,
                         enum purpose purpose) {
    struct search *search = esk_alloc(sizeof(*search));
    *search = (struct search){
        .round = {.kind = purpose == FOR_DELAYS ? &esk_held_ranges_rpc : &esk_holds_rpc,
                  .count = shard->broker->options.offset_partitions,
                  .prepare = prepare_rpc,
                  .collect = collect_jobs,
                  .done = finish_search},
        .shard = shard,
        .query = query,
        .purpose = purpose};
    search->places = esk_arena_alloc_array(&search->arena, query->count, sizeof(*search->places));
    search->queues = esk_arena_alloc_array(&search->arena, query->count, sizeof(*search->queues));
    for (size_t i = 0; i < query->count; i++) {
        struct esk_retention_hold *hold = &query->holds[i];
        const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, hold->group_id);
        hold->offset = topic != nullptr ? ESK_NOT_HELD : 0;
        if (topic != nullptr) {
            struct place *place = &search->places[search->count++];
            *place = (struct place){.topic = topic->topic_id,
                                    .ranges = (void *)hold->ranges.data,
                                    .range_count = hold->ranges.size / sizeof(*place->ranges),
                                    .hold = hold};
            place->is_held = no_flags(&search->arena, place->range_count);
            search->round.kind = place->range_count > 0 ? &esk_held_ranges_rpc : search->round.kind;
            esk_group_partition(&topic->groups, hold->group_id, &place->partition);
        }
    }
    if (search->count == 0) {
        finish_search(&search->round);
        return;
    }
    qsort(search->places, search->count, sizeof(*search->places), compare_places);
    esk_rpc_round_start(shard, &search->round);
}

void esk_broker_find_holds(void *context, struct esk_hold_query *query) {
    begin_search(context, query, FOR_PASS);
}

void esk_broker_find_unheld(void *context, struct esk_hold_query *query) {
    begin_search(context, query, FOR_RANGES);
}

void esk_broker_find_possible_delays(void *context, struct esk_hold_query *query) {
    begin_search(context, query, FOR_DELAYS);
}
