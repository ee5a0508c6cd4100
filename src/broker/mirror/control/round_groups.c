/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the source's committed offsets, and limits each to the end of the copy. Every broker is
 * asked for the groups that it coordinates, because FindCoordinator can create a topic on the
 * source. A copied group that no broker lists may be deleted, hidden or moving. All brokers are
 * then asked for its offsets, and only its coordinator's response removes the copied commits. */
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/round_private.h"

#include "base/min_max.h"
#include "model/names.h"

#include <stdlib.h>

#define REQUEST_GROUPS_MAX 50
/* Before Kafka 3.0, a request takes one group, so many groups need several connections. */
#define QUEUES_MAX 16
#define QUEUE_GROUPS_MIN 16
#define GROUP_BYTES_MAX (4u << 20) /* One group's encoded commits must fit a peer message. */

struct coordinator {
    struct eski_round_call listing, fetch;
    struct esk_kafka_offset_fetch_request request;
    /* The groups that are still to be fetched. */
    struct esk_kafka_offset_fetch_request_offset_fetch_request_group *groups;
    int32_t group_count;
    bool is_guess;   /* The broker has not listed these groups. */
    bool is_divided; /* The groups have been divided among connections. */
};

/* The share groups of one broker. */
struct queue_reader {
    struct eski_round_call call;
    struct esk_kafka_describe_share_group_offsets_request request;
    struct esk_kafka_describe_share_group_offsets_request_describe_share_group_offsets_request_group
        *groups; /* Those that are still to be described. */
    int32_t group_count;
};

/* The commits of one group while a response is read. */
struct reading {
    struct eski_round *round;
    struct esk_slice group;
    bool is_queue;
    struct esk_buffer commits; /* An array of struct esk_committed. */
};

static void fail_group(const struct reading *reading, enum esk_err err, const char *cause) {
    eski_round_fail(reading->round, err, "the offsets of group '%.*s' are not copied: %s",
                    ESKI_NAME(reading->group), cause);
}

static void add_commit(struct reading *reading, struct esk_slice topic, int32_t partition,
                       int64_t offset, struct esk_slice metadata, int16_t error_code) {
    struct eski_round *round = reading->round;
    const struct esk_mirror_partition *row =
        eski_mirror_table_find(&round->table, topic, partition);
    if (row == nullptr || row->phase != ESK_MIRROR_FOLLOWING || (error_code == 0 && offset < 0)) {
        return;
    }
    struct esk_committed commit = {
        .topic = row->topic_id, .partition = row->partition, .offset = ESK_NO_COMMIT};
    if (error_code == ESK_KAFKA_ERR_UNSTABLE_OFFSET_COMMIT) {
        fail_group(reading, ESK_ERR_CONFLICT,
                   "they are part of an open transaction on the source; wait until it ends");
        round->is_transient = true;
    } else if (error_code != 0) {
        fail_group(reading, ESK_ERR_UNAVAILABLE, esk_source_refusal(error_code).text);
    } else if (metadata.size > ESK_COMMIT_METADATA_BYTES_MAX) {
        fail_group(reading, ESK_ERR_CONFLICT,
                   "a commit has more than 4 KiB of metadata; exclude the group from the mirror's "
                   "patterns");
    } else if (row->is_known) {
        commit.offset = ESK_MIN((uint64_t)offset, row->copied_offset);
        commit.metadata = metadata;
    }
    esk_buffer_append(&reading->commits, &commit, sizeof commit);
}

/* Versions 7 and 8 have equal fields in different structs. */
#define ADD_COMMITS(reading, topics)                                                               \
    for (int32_t t = 0; t < (topics).count; t++) {                                                 \
        for (int32_t p = 0; p < (topics).items[t].partitions.count; p++) {                         \
            auto const item = &(topics).items[t].partitions.items[p];                              \
            add_commit(reading, (topics).items[t].name, item->partition_index,                     \
                       item->committed_offset, item->metadata, item->error_code);                  \
        }                                                                                          \
    }

static int compare_commits(const void *left, const void *right) {
    return esk_committed_compare(left, right);
}

static void keep_group(struct reading *reading) {
    struct eski_round *round = reading->round;
    const struct esk_broker_options *options = &round->step.shard->broker->options;
    struct esk_committed *commits = (void *)reading->commits.data;
    size_t count = reading->commits.size / sizeof(*commits);
    struct esk_error error;
    if (esk_id_check(reading->group, "its name", &error) != ESK_OK) {
        if (count > 0) {
            fail_group(reading, ESK_ERR_CONFLICT, error.text);
        }
        return;
    }
    if (count > 1) {
        qsort(commits, count, sizeof(*commits), compare_commits);
    }
    for (size_t i = 1; i < count; i++) {
        if (esk_committed_compare(&commits[i - 1], &commits[i]) == 0) {
            fail_group(
                reading, ESK_ERR_UNAVAILABLE,
                "the source lists a partition twice; check the source's brokers if this lasts");
            return;
        }
    }
    struct esk_buffer encoded = {0};
    esk_commits_encode(commits, count, &encoded);
    if (encoded.size > GROUP_BYTES_MAX) {
        fail_group(reading, ESK_ERR_CONFLICT,
                   "they take more than 4 MiB; exclude the group from the mirror's patterns");
    } else if (round->arena.bytes > round->step.shard->broker->budgets.mirror_round_bytes) {
        fail_group(reading, ESK_ERR_CONFLICT,
                   "the source has too many groups for --memory; raise it, or narrow the mirror's "
                   "group patterns");
    } else {
        const struct esk_mirrored_group group = {
            .name = esk_arena_copy(&round->arena, reading->group),
            .commits = esk_arena_copy(&round->arena, esk_buffer_slice(&encoded)),
            .is_queue = reading->is_queue,
            .offset_partition = esk_offsets_partition(reading->group, options->offset_partitions)};
        esk_buffer_append(&round->groups, &group, sizeof group);
        if (count > 0) {
            esk_map_put(&round->committing_groups, group.name, round);
        }
    }
    esk_buffer_fini(&encoded);
}

/* Reads one group from a response, and returns the group's error code. */
static int16_t read_group(struct reading *reading, const struct esk_source_call *call) {
    const struct esk_kafka_offset_fetch_response *response = call->response;
    if (call->version < 8) {
        ADD_COMMITS(reading, response->topics)
        return response->error_code;
    }
    for (int32_t g = 0; g < response->groups.count; g++) {
        if (esk_slice_equal(response->groups.items[g].group_id, reading->group)) {
            ADD_COMMITS(reading, response->groups.items[g].topics)
            return response->groups.items[g].error_code;
        }
    }
    return ESK_KAFKA_ERR_UNKNOWN_SERVER_ERROR;
}

static void fetch_next(struct eski_round *round, struct coordinator *coordinator) {
    int32_t count = coordinator->group_count;
    if (count > 0) {
        coordinator->request = (struct esk_kafka_offset_fetch_request){
            .group_id = coordinator->groups->group_id,
            .topics.count = -1,
            .groups = {coordinator->groups, ESK_MIN(count, REQUEST_GROUPS_MAX)},
            .require_stable = round->step.is_final};
        eski_round_send(round, &coordinator->fetch);
    }
}

static struct coordinator *create_coordinator(struct eski_round *round, int32_t node);

static void divide_groups(struct eski_round *round, struct coordinator *first) {
    int32_t queues = first->group_count / QUEUE_GROUPS_MIN;
    first->is_divided = true;
    for (queues = ESK_MIN(queues, QUEUES_MAX); queues > 1; queues--) {
        struct coordinator *other = create_coordinator(round, first->fetch.call.node);
        other->fetch.call.queue = (uint8_t)(queues - 1);
        other->is_guess = first->is_guess;
        other->is_divided = true;
        other->group_count = first->group_count / queues;
        first->group_count -= other->group_count;
        other->groups = first->groups + first->group_count;
        fetch_next(round, other);
    }
}

static void offsets_fetched(struct eski_round_call *call) {
    struct coordinator *coordinator = ESK_CONTAINER(call, struct coordinator, fetch);
    int32_t count = call->call.version < 8 ? 1 : coordinator->request.groups.count;
    for (int32_t i = 0; i < count; i++) {
        struct reading reading = {.round = call->round, .group = coordinator->groups[i].group_id};
        int16_t error_code = read_group(&reading, &call->call);
        if (coordinator->is_guess) {
            if ((error_code == 0 || error_code == ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND) &&
                esk_map_remove(&call->round->unlisted_groups, reading.group) != nullptr) {
                keep_group(&reading);
            } else if (error_code == ESK_KAFKA_ERR_GROUP_AUTHORIZATION_FAILED &&
                       esk_map_remove(&call->round->unlisted_groups, reading.group) != nullptr) {
                fail_group(&reading, ESK_ERR_CONFLICT,
                           "the source hides the group now; allow the mirror's user Describe on "
                           "it, or change the mirror's group patterns");
            }
        } else if (error_code == 0) {
            keep_group(&reading);
        } else if (error_code != ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND) {
            fail_group(&reading, ESK_ERR_UNAVAILABLE, esk_source_refusal(error_code).text);
        }
        esk_buffer_fini(&reading.commits);
    }
    coordinator->groups += count;
    coordinator->group_count -= count;
    if (call->call.version < 8 && !coordinator->is_divided) {
        divide_groups(call->round, coordinator);
    }
    fetch_next(call->round, coordinator);
}

/* --- Share groups, whose position is the offset of the oldest unfinished job --- */

typedef struct
    esk_kafka_describe_share_group_offsets_response_describe_share_group_offsets_response_group
        queue_description;

/* Returns how many offsets after the position are finished. No protocol says which they are. A
 * recovery's gap is not part of the lag, and has 2^32 offsets. */
static uint32_t count_finished(const struct eski_round *round, struct esk_slice topic,
                               int32_t partition, int64_t start_offset, int64_t lag) {
    const struct esk_mirror_partition *row =
        eski_mirror_table_find(&round->table, topic, partition);
    if (row == nullptr || row->phase != ESK_MIRROR_FOLLOWING || start_offset < 0 || lag <= 0 ||
        round->ends == nullptr) {
        return 0;
    }
    const int64_t end_offset = round->ends[row - round->table.rows];
    return end_offset > start_offset && end_offset - start_offset > lag
               ? (uint32_t)(end_offset - start_offset - lag)
               : 0;
}

static void read_queue(struct eski_round *round, const queue_description *queue, bool has_lag) {
    struct reading reading = {.round = round, .group = queue->group_id, .is_queue = true};
    uint64_t finished_count = 0;
    bool is_used = queue->error_code != 0 && queue->error_code != ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND;
    for (int32_t t = 0; t < queue->topics.count; t++) {
        auto const topic = &queue->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            auto const item = &topic->partitions.items[p];
            add_commit(&reading, topic->topic_name, item->partition_index, item->start_offset,
                       esk_slice_text(""), item->error_code);
            finished_count += count_finished(round, topic->topic_name, item->partition_index,
                                             item->start_offset, has_lag ? item->lag : -1);
            is_used |= item->start_offset >= 0 || item->error_code != 0;
        }
    }
    if (is_used) {
        esk_map_put(&round->used_groups, queue->group_id, round);
    }
    if (queue->error_code != 0 && queue->error_code != ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND) {
        fail_group(&reading, ESK_ERR_UNAVAILABLE, esk_source_refusal(queue->error_code).text);
    } else {
        keep_group(&reading);
    }
    if (finished_count > 0 && round->step.is_final) {
        eski_round_object(
            round, ESK_WARN_GROUP,
            "queue '%.*s' would repeat up to %llu finished jobs here, which follow an "
            "unfinished one; let its workers finish the older jobs on the source",
            ESKI_NAME(queue->group_id), (unsigned long long)finished_count);
    }
    esk_buffer_fini(&reading.commits);
}

static void describe_next_queues(struct eski_round *round, struct queue_reader *reader) {
    const int32_t count = ESK_MIN(reader->group_count, REQUEST_GROUPS_MAX);
    reader->request.groups.items = reader->groups;
    reader->request.groups.count = count;
    reader->groups += count;
    reader->group_count -= count;
    if (count > 0) {
        eski_round_send(round, &reader->call);
    }
}

static void queues_described(struct eski_round_call *call) {
    struct queue_reader *reader = ESK_CONTAINER(call, struct queue_reader, call);
    const struct esk_kafka_describe_share_group_offsets_response *response = call->call.response;
    for (int32_t i = 0; i < reader->request.groups.count; i++) {
        const queue_description absent = {.group_id = reader->request.groups.items[i].group_id,
                                          .error_code = ESK_KAFKA_ERR_UNKNOWN_SERVER_ERROR};
        const queue_description *queue = &absent;
        for (int32_t g = 0; g < response->groups.count; g++) {
            if (esk_slice_equal(response->groups.items[g].group_id, absent.group_id)) {
                queue = &response->groups.items[g];
            }
        }
        read_queue(call->round, queue, call->call.version > 0);
    }
    describe_next_queues(call->round, reader);
}

static struct queue_reader *create_queue_reader(const struct eski_round_call *listing,
                                                int32_t capacity) {
    struct queue_reader *reader = eski_round_allocate(listing->round, 1, sizeof(*reader));
    reader->groups = eski_round_allocate(listing->round, (size_t)capacity, sizeof(*reader->groups));
    reader->call = (struct eski_round_call){.call = {.api = ESK_SOURCE_DESCRIBE_SHARE_GROUP_OFFSETS,
                                                     .node = listing->call.node,
                                                     .request = &reader->request},
                                            .respond = queues_described};
    return reader;
}

/* --- Listing the groups --- */

static void groups_listed(struct eski_round_call *call) {
    struct coordinator *coordinator = ESK_CONTAINER(call, struct coordinator, listing);
    struct eski_round *round = call->round;
    const struct esk_kafka_list_groups_response *response = call->call.response;
    struct queue_reader *queues = create_queue_reader(call, response->groups.count);
    round->sees_no_group &= response->groups.count == 0;
    if (response->error_code != 0) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                        "the source's broker %d did not list its groups: %s", call->call.node,
                        esk_source_refusal(response->error_code).text);
    }
    coordinator->groups =
        eski_round_allocate(round, (size_t)response->groups.count, sizeof(*coordinator->groups));
    for (int32_t i = 0; i < response->groups.count; i++) {
        auto const group = &response->groups.items[i];
        esk_map_remove(&round->unlisted_groups, group->group_id);
        if (!esk_mirror_patterns_match_group(&round->group_patterns, group->group_id)) {
            continue;
        }
        if (esk_slice_equal(group->protocol_type, esk_slice_text("share"))) {
            queues->groups[queues->group_count].group_id = group->group_id;
            queues->groups[queues->group_count++].topics.count = -1;
        } else {
            esk_map_put(&round->used_groups, group->group_id, round);
            coordinator->groups[coordinator->group_count].group_id = group->group_id;
            coordinator->groups[coordinator->group_count++].topics.count = -1;
        }
    }
    fetch_next(round, coordinator);
    describe_next_queues(round, queues);
}

/* No broker lists the groups of an offset partition that has no leader. */
static void check_coordinators(struct eski_round *round) {
    const eski_source_topic *topic =
        esk_map_get(&round->source_topics, esk_slice_text("__consumer_offsets"));
    for (int32_t p = 0; topic != nullptr && p < topic->partitions.count; p++) {
        if (topic->partitions.items[p].leader_id < 0) {
            eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                            "some groups have no coordinator on the source; check the source's "
                            "brokers if this lasts");
            return;
        }
    }
}

static struct coordinator *create_coordinator(struct eski_round *round, int32_t node) {
    struct coordinator *coordinator = eski_round_allocate(round, 1, sizeof(*coordinator));
    coordinator->fetch = (struct eski_round_call){
        .call = {.api = ESK_SOURCE_OFFSET_FETCH, .node = node, .request = &coordinator->request},
        .respond = offsets_fetched};
    return coordinator;
}

void eski_round_read_groups(struct eski_round *round) {
    static const struct esk_kafka_list_groups_request all_groups;
    if (round->group_patterns.included_count == 0 ||
        (round->mirror.following_count == 0 && !round->has_new_partitions)) {
        return;
    }
    check_coordinators(round);
    round->sees_no_group = true;
    for (int32_t i = 0; i < round->metadata->brokers.count; i++) {
        int32_t node = round->metadata->brokers.items[i].node_id;
        struct coordinator *coordinator = create_coordinator(round, node);
        coordinator->listing = (struct eski_round_call){
            .call = {.api = ESK_SOURCE_LIST_GROUPS, .node = node, .request = &all_groups},
            .respond = groups_listed};
        eski_round_send(round, &coordinator->listing);
    }
}

void eski_round_read_unlisted_groups(struct eski_round *round) {
    struct esk_kafka_offset_fetch_request_offset_fetch_request_group *groups =
        eski_round_allocate(round, round->unlisted_groups.count, sizeof(*groups));
    struct esk_slice name;
    void *value;
    int32_t count = 0;
    if (round->sees_no_group && round->mirror.settings.credentials.size > 0) {
        round->step.warn(&round->step, ESK_WARN_GROUP,
                         "the source shows no group, so no committed offsets are copied; if it has "
                         "groups, allow the mirror's user Describe on them");
    }
    for (size_t at = 0; esk_map_next(&round->unlisted_groups, &at, &name, &value); count++) {
        groups[count].group_id = esk_arena_copy(&round->arena, name);
        groups[count].topics.count = -1;
    }
    for (int32_t i = 0; count > 0 && i < round->metadata->brokers.count; i++) {
        struct coordinator *coordinator =
            create_coordinator(round, round->metadata->brokers.items[i].node_id);
        coordinator->groups = groups;
        coordinator->group_count = count;
        coordinator->is_guess = true;
        fetch_next(round, coordinator);
    }
}
