/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's leader tells all coordinators which offsets it has deleted, and each compares them
 * with its groups' commits. Comparing at a scrape would be too late, because an overtaken consumer
 * resets its offset and commits within seconds.
 *
 * Some consumers commit the last offset that they have read. So if only the record at a commit was
 * deleted, the coordinator lists the group's fetches, and decides in a second scan.
 *
 * A shard has one round of RPCs in flight, and collects further deletions meanwhile. The counts are
 * kept in memory, and a coordinator that cannot be reached misses the deletion. */
#include "broker/progress/overtaken.h"

#include "base/map_scan.h"
#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/core/coordinator_term.h"
#include "broker/core/steps.h"
#include "broker/groups/expiry.h"
#include "broker/groups/signs.h"
#include "broker/progress/fetch_positions.h"
#include "groups/offsets/notes.h"
#include "partition/span.h"

#include <stdlib.h>

#define FETCH_AGE_MS_MAX 60000 /* A consumer that waits for records asks more often. */

struct removal {
    uint64_t topic;
    uint32_t partition;
    uint64_t first_offset, end_offset;
};

struct removals_rpc {
    struct esk_rpc rpc;
    struct removal *removals; /* Sorted, with one for each partition. */
    size_t count;
    bool are_holes; /* They never have a queue's unfinished jobs. Needs ESK_LEVEL_HOLES. */
    struct esk_mail next_step;
    uint64_t cursor;
    size_t step_count;
    struct esk_fetch_listing fetches; /* In the second scan, the positions are sorted. */
    bool is_second_scan;
};

struct eski_removals {
    struct esk_broker_shard *shard;
    struct esk_buffer collected, collected_holes, sent; /* Arrays of struct removal. */
    bool sends_holes;
    struct esk_mail mail;
    struct esk_rpc_round round;
};

static int compare_removals(const void *a, const void *b) {
    const struct removal *left = a, *right = b;
    if (left->topic != right->topic) {
        return left->topic < right->topic ? -1 : 1;
    }
    return (left->partition > right->partition) - (left->partition < right->partition);
}

/* --- On a coordinator: comparing the deleted offsets with the commits --- */

static void log_overtaken(const struct esk_broker_shard *shard,
                          const struct esk_consumer_group_state *group,
                          const struct removal *removal, uint64_t count) {
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, removal->topic);
    char *name = esk_text_format("%.*s", (int)group->name_size, (const char *)group->name);
    ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "group-overtaken",
            "retention or a trim removed records before the consumer group had read them",
            esk_field_text("group", name),
            esk_field_text("topic", topic != nullptr ? topic->name : ""),
            esk_field_u64("partition", removal->partition), esk_field_u64("count", count));
    free(name);
}

static void count_removed(struct esk_consumer_group_state *group, const struct removal *removal,
                          uint64_t count) {
    const struct esk_committed *old =
        esk_commits_find(&group->removed, removal->topic, removal->partition);
    const struct esk_committed row = {.topic = removal->topic,
                                      .partition = removal->partition,
                                      .offset = (old != nullptr ? old->offset : 0) + count};
    esk_commits_change(&group->removed, &row, 1);
}

/* Kafka Streams deletes its internal records as soon as their transaction has ended, which can be
 * before that transaction's commits are applied here. */
static bool has_staged_commits(const struct removals_rpc *call,
                               const struct esk_consumer_group_state *group) {
    const struct esk_offsets *offsets =
        call->rpc.server->owned->offsets[call->rpc.group_id - ESK_FIRST_OFFSET_GROUP];
    return esk_staged_has_group(&offsets->staged, esk_consumer_group_name(group));
}

static int compare_positions(const void *a, const void *b) {
    const struct esk_fetch_position *left = a, *right = b;
    if (left->reader != right->reader) {
        return left->reader < right->reader ? -1 : 1;
    }
    if (left->group_id != right->group_id) {
        return left->group_id < right->group_id ? -1 : 1;
    }
    return (left->asked_offset > right->asked_offset) - (left->asked_offset < right->asked_offset);
}

/* Returns whether one of the readers waits for the record after the deleted ones. */
static bool waits_at_end(const struct removals_rpc *call, const struct esk_group_signs *signs,
                         const struct removal *removal) {
    const struct esk_topic *topic =
        esk_catalogue_topic(&call->rpc.server->catalogue, removal->topic);
    const struct esk_buffer *positions = &call->fetches.positions;
    if (topic == nullptr || removal->partition >= topic->partition_count || positions->size == 0) {
        return false;
    }
    struct esk_fetch_position key = {.group_id =
                                         esk_partition_group(&topic->groups, removal->partition),
                                     .asked_offset = removal->end_offset};
    for (size_t i = 0; i < signs->reader_count; i++) {
        key.reader = signs->readers[i];
        if (bsearch(&key, positions->data, positions->size / sizeof(key), sizeof(key),
                    compare_positions) != nullptr) {
            return true;
        }
    }
    return false;
}

/* The readers of the group that is being checked, which are looked up when they are first needed.
 */
struct readers {
    bool is_known;
    struct esk_group_signs signs;
    struct esk_arena arena;
};

/* Returns whether this scan counts the deletion of the records from `offset` on. */
static bool is_counted_now(struct removals_rpc *call, const struct esk_consumer_group_state *group,
                           const struct removal *removal, uint64_t offset,
                           struct readers *readers) {
    if (offset + 1 < removal->end_offset) {
        return !call->is_second_scan;
    }
    if (!readers->is_known) {
        readers->is_known = true;
        readers->signs = esk_group_readers(call->rpc.server, group, &readers->arena);
        esk_buffer_append(&call->fetches.readers, readers->signs.readers,
                          readers->signs.reader_count * sizeof(uint64_t));
    }
    if (readers->signs.reader_count == 0) {
        return !call->is_second_scan;
    }
    return call->is_second_scan && !waits_at_end(call, &readers->signs, removal);
}

/* A share group counts such records itself, and a mirror's commits trail those of its source. */
static void check_group(void *context, void *value) {
    struct removals_rpc *call = context;
    struct esk_consumer_group_state *group = value;
    bool is_logged = false;
    struct readers readers = {0};
    call->step_count += 1 + group->commits.count;
    for (size_t i = 0; i < group->commits.count; i++) {
        const struct esk_committed *commit = &group->commits.items[i];
        const struct removal key = {.topic = commit->topic, .partition = commit->partition};
        const struct removal *removal =
            bsearch(&key, call->removals, call->count, sizeof(key), compare_removals);
        uint64_t offset = esk_committed_position(commit);
        if (removal == nullptr || offset >= removal->end_offset ||
            (call->are_holes && group->is_queue) ||
            esk_committed_origin(commit) == ESK_COMMIT_MIRRORED ||
            esk_commit_is_dormant(call->rpc.server, group, commit)) {
            continue;
        }
        struct esk_partition_note *note =
            esk_partition_note_obtain(group, commit->topic, commit->partition);
        note->removed_end_offset = call->are_holes ? note->removed_end_offset : removal->end_offset;
        if (group->is_queue || !is_counted_now(call, group, removal, offset, &readers)) {
            continue;
        }
        uint64_t count = esk_offset_distance_estimate(ESK_MAX(offset, removal->first_offset),
                                                      removal->end_offset);
        const bool is_first_loss =
            esk_commits_find(&group->removed, removal->topic, removal->partition) == nullptr;
        count_removed(group, removal, count);
        if (!has_staged_commits(call, group)) {
            uint32_t partition = (uint32_t)(call->rpc.group_id - ESK_FIRST_OFFSET_GROUP);
            esk_partition_note_removal(note, count,
                                       esk_coordinator_term_time_ms(call->rpc.server, partition));
        }
        /* A group that stays behind the log start is logged only once. */
        if ((offset >= removal->first_offset || (call->are_holes && is_first_loss)) && !is_logged) {
            log_overtaken(call->rpc.server, group, removal, count);
            is_logged = true;
        }
    }
    esk_arena_fini(&readers.arena);
}

static void scan_groups(struct esk_mail *mail);

/* Keeps the positions of the connections that wait at the end of a log. */
static void on_fetches(struct esk_fetch_listing *fetches) {
    struct removals_rpc *call = ESK_CONTAINER(fetches, struct removals_rpc, fetches);
    struct esk_fetch_position *positions = (void *)fetches->positions.data;
    size_t kept = 0;
    for (size_t i = 0; i < fetches->positions.size / sizeof(*positions); i++) {
        if (positions[i].ended_count == 0 && positions[i].asked_ms < FETCH_AGE_MS_MAX &&
            positions[i].next_offset == positions[i].asked_offset) {
            positions[kept++] = positions[i];
        }
    }
    fetches->positions.size = kept * sizeof(*positions);
    if (kept > 0) {
        qsort(positions, kept, sizeof(*positions), compare_positions);
    }
    call->is_second_scan = true;
    call->cursor = 0;
    scan_groups(&call->next_step);
}

static void scan_groups(struct esk_mail *mail) {
    struct removals_rpc *call = ESK_CONTAINER(mail, struct removals_rpc, next_step);
    struct esk_broker_shard *shard = call->rpc.server;
    uint64_t partition = call->rpc.group_id - ESK_FIRST_OFFSET_GROUP;
    bool has_more = call->count > 0 && partition < shard->broker->options.offset_partitions &&
                    esk_coordinator_term_is_active(shard, (uint32_t)partition);
    call->step_count = 0;
    for (size_t buckets = 0;
         has_more && call->step_count < ESK_STEP_ENTRIES && buckets < ESK_STEP_BUCKETS; buckets++) {
        has_more = esk_map_scan(&shard->owned->offsets[partition]->groups, &call->cursor,
                                check_group, call);
    }
    if (has_more) {
        eski_post(shard, mail, scan_groups);
    } else if (!call->is_second_scan && call->fetches.readers.size > 0) {
        call->fetches.done = on_fetches;
        esk_broker_list_fetches(shard, &call->fetches);
    } else {
        esk_buffer_fini(&call->fetches.readers);
        esk_buffer_fini(&call->fetches.positions);
        esk_rpc_respond(&call->rpc, ESK_OK);
    }
}

static void serve_removals(struct esk_rpc *rpc, struct esk_partition *) {
    scan_groups(&ESK_CONTAINER(rpc, struct removals_rpc, rpc)->next_step);
}

static void serde_removals(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct removals_rpc *call = ESK_CONTAINER(rpc, struct removals_rpc, rpc);
    ESK_SERDE_ARRAY(serde, call->removals, call->count);
    for (size_t i = 0; i < call->count; i++) {
        ESK_SERDE(serde, call->removals[i].topic);
        ESK_SERDE(serde, call->removals[i].partition);
        ESK_SERDE(serde, call->removals[i].first_offset);
        ESK_SERDE(serde, call->removals[i].end_offset);
    }
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0 : call->are_holes) {
        ESK_SERDE(serde, call->are_holes);
    }
}

const struct esk_rpc_kind esk_removals_rpc = {
    .number = ESK_RPC_REMOVALS,
    .size = sizeof(struct removals_rpc),
    .ignores_catalogue = true,
    .request = serde_removals,
    .serve = serve_removals,
};

/* --- On a partition's leader: collecting and sending the deleted offsets --- */

static bool prepare_rpc(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct eski_removals *own = ESK_CONTAINER(round, struct eski_removals, round);
    struct removals_rpc *call = ESK_CONTAINER(rpc, struct removals_rpc, rpc);
    call->removals = (void *)own->sent.data;
    call->count = own->sent.size / sizeof(struct removal);
    call->are_holes = own->sends_holes;
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    return true;
}

static void ignore_result(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                          enum esk_err err) {
    (void)round, (void)index, (void)rpc, (void)err;
}

static void send_collected(struct esk_mail *mail);

static void on_sent(struct esk_rpc_round *round) {
    send_collected(&ESK_CONTAINER(round, struct eski_removals, round)->mail);
}

static void sort_and_merge(struct esk_buffer *buffer) {
    struct removal *removals = (void *)buffer->data;
    size_t count = buffer->size / sizeof(*removals), last = 0;
    qsort(removals, count, sizeof(*removals), compare_removals);
    for (size_t i = 1; i < count; i++) {
        struct removal *kept = &removals[last];
        if (compare_removals(kept, &removals[i]) != 0) {
            removals[++last] = removals[i];
        } else {
            kept->first_offset = ESK_MIN(kept->first_offset, removals[i].first_offset);
            kept->end_offset = ESK_MAX(kept->end_offset, removals[i].end_offset);
        }
    }
    buffer->size = (last + 1) * sizeof(*removals);
}

static void send_collected(struct esk_mail *mail) {
    struct eski_removals *own = ESK_CONTAINER(mail, struct eski_removals, mail);
    struct esk_broker_shard *shard = own->shard;
    esk_buffer_fini(&own->sent);
    own->sends_holes =
        own->collected_holes.size > 0 && (own->collected.size == 0 || !own->sends_holes);
    struct esk_buffer *next = own->sends_holes ? &own->collected_holes : &own->collected;
    own->sent = *next;
    *next = (struct esk_buffer){0};
    if (own->sent.size == 0 || shard->stopping) {
        esk_buffer_fini(&own->collected);
        esk_buffer_fini(&own->collected_holes);
        esk_buffer_fini(&own->sent);
        free(own);
        shard->owned->removals = nullptr;
        eski_operation_end(shard);
        return;
    }
    sort_and_merge(&own->sent);
    own->round = (struct esk_rpc_round){.kind = &esk_removals_rpc,
                                        .count = shard->broker->options.offset_partitions,
                                        .prepare = prepare_rpc,
                                        .collect = ignore_result,
                                        .done = on_sent};
    esk_rpc_round_start(shard, &own->round);
}

void esk_broker_records_removed(void *context, uint64_t group_id, uint64_t first_offset,
                                uint64_t end_offset) {
    struct esk_broker_shard *shard = context;
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    if (topic == nullptr || shard->stopping || !atomic_load(&shard->broker->serving)) {
        return;
    }
    struct removal removal = {
        .topic = topic->topic_id, .first_offset = first_offset, .end_offset = end_offset};
    esk_group_partition(&topic->groups, group_id, &removal.partition);
    if (shard->owned->removals == nullptr) {
        shard->owned->removals = esk_alloc_zeroed(1, sizeof(*shard->owned->removals));
        shard->owned->removals->shard = shard;
        eski_operation_begin(shard);
        eski_post(shard, &shard->owned->removals->mail, send_collected);
    }
    struct eski_removals *own = shard->owned->removals;
    const bool is_hole =
        end_offset > esk_partition_start_offset(esk_log_shard_find(shard->owned->log, group_id));
    esk_buffer_append(is_hole ? &own->collected_holes : &own->collected, &removal, sizeof(removal));
}
