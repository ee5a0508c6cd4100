/* SPDX-License-Identifier: Apache-2.0 */
/* OffsetFetch, which waits for read barriers only until each offset partition has passed one.
 * Versions before 8 name one group and use different structs, so such a request is converted to the
 * batched form (KIP-709) and the response is converted back. */
#include "broker/groups/views.h"
#include "broker/offsets/offsets_view.h"
#include "broker/offsets/queries.h"
#include "broker/topics/topics.h"
#include "server/kafka/groups/translation_private.h"
#include "server/kafka/protocol/topic_lookup.h"

/* Before this version, a group's error is repeated in each partition. */
#define GROUP_CODE_VERSION 2
#define MANY_GROUPS_VERSION 8

typedef struct esk_kafka_offset_fetch_request_offset_fetch_request_group asked_group;
typedef struct esk_kafka_offset_fetch_request_offset_fetch_request_topics asked_topic;
typedef struct esk_kafka_offset_fetch_response_offset_fetch_response_group found_group;
typedef struct esk_kafka_offset_fetch_response_offset_fetch_response_topics found_topic;
typedef struct esk_kafka_offset_fetch_response_offset_fetch_response_partitions found_partition;

struct fetch_call {
    const asked_group *asked;
    struct esk_view_scope scope;
    bool *passed_barriers;
};

struct group_read {
    struct esk_kafka_read read;
    struct esk_group_description description;
    struct esk_offset_queries log_starts; /* Of the view's added partitions, in their order. */
};

/* Returns a partition's response entry. `offset` is nullptr if nothing is committed. */
static found_partition show_offset(struct group_read *own, int32_t partition,
                                   const struct esk_offset_view *offset) {
    found_partition found = {
        .partition_index = partition,
        .committed_offset = -1,
        .committed_leader_epoch = -1,
        .metadata = esk_slice_text(""),
    };
    if (offset != nullptr && offset->offset == ESK_UNSTABLE_COMMIT) {
        found.error_code = ESK_KAFKA_ERR_UNSTABLE_OFFSET_COMMIT;
    } else if (offset != nullptr) {
        found.committed_offset =
            offset->offset == ESK_NO_COMMIT ? offset->negative_offset : (int64_t)offset->offset;
        found.committed_leader_epoch = offset->leader_epoch;
        if (offset->metadata.size > 0) {
            found.metadata = esk_arena_copy(&own->read.call->arena, offset->metadata);
        }
    }
    return found;
}

static void show_asked(struct group_read *own, const asked_group *asked, found_group *found) {
    found_topic *topics;
    found->topics.items = ESK_KAFKA_NEW(own->read.call, topics, asked->topics.count);
    found->topics.count = asked->topics.count;
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const asked_topic *topic = &asked->topics.items[t];
        found_partition *partitions;
        ESK_KAFKA_NEW(own->read.call, partitions, topic->partition_indexes.count);
        topics[t] = (found_topic){topic->name, topic->topic_id,
                                  .partitions = {partitions, topic->partition_indexes.count}};
        int16_t code = eski_kafka_commit_topic(
            own->read.call,
            own->read.call->version >= ESKI_TOPIC_IDS_VERSION ? &topic->topic_id : nullptr,
            &topics[t].name);
        for (int32_t p = 0; p < topic->partition_indexes.count; p++) {
            int32_t index = topic->partition_indexes.items[p];
            if (esk_kafka_read_lacks_room(&own->read)) {
                found->error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE;
            }
            if (found->error_code != 0) {
                code = found->error_code;
            }
            partitions[p] =
                show_offset(own, index,
                            code != 0 ? nullptr
                                      : esk_group_view_offset(&own->description.view,
                                                              topics[t].name, (uint32_t)index));
            if (code != 0) {
                partitions[p].error_code = code;
            }
        }
    }
}

static void show_all(struct group_read *own, found_group *found) {
    const struct esk_group_view *view = &own->description.view;
    found_topic *topics;
    found_partition *partitions;
    found->topics.items = ESK_KAFKA_NEW(own->read.call, topics, view->topic_count);
    ESK_KAFKA_NEW(own->read.call, partitions, view->offset_count);
    for (size_t i = 0; i < view->offset_count;) {
        const char *name = view->offsets[i].topic;
        found_topic topic = {.name = esk_arena_copy(&own->read.call->arena, esk_slice_text(name)),
                             .partitions.items = &partitions[i]};
        for (; i < view->offset_count && view->offsets[i].topic == name; i++) {
            partitions[i] =
                show_offset(own, (int32_t)view->offsets[i].partition, &view->offsets[i]);
            topic.partitions.count++;
        }
        struct esk_topic_view known;
        if (esk_kafka_find_topic(own->read.call, topic.name, &known)) {
            memcpy(topic.topic_id.bytes, known.uuid.bytes, sizeof(topic.topic_id.bytes));
            topics[found->topics.count++] = topic;
        }
    }
}

/* --- versions with a single group --- */

static const asked_group *ask_one(struct esk_kafka_call *call) {
    const struct esk_kafka_offset_fetch_request *request = call->request;
    asked_group *group;
    asked_topic *topics;
    ESK_KAFKA_NEW(call, group, 1);
    group->group_id = request->group_id;
    group->topics.count = request->topics.count;
    group->topics.items = ESK_KAFKA_NEW(call, topics, request->topics.count + 1);
    for (int32_t t = 0; t < request->topics.count; t++) {
        topics[t].name = request->topics.items[t].name;
        topics[t].partition_indexes.items = request->topics.items[t].partition_indexes.items;
        topics[t].partition_indexes.count = request->topics.items[t].partition_indexes.count;
    }
    return group;
}

static void answer_one(struct esk_kafka_call *call, const found_group *found) {
    struct esk_kafka_offset_fetch_response_offset_fetch_response_topic *topics;
    ESK_KAFKA_NEW(call, topics, found->topics.count);
    for (int32_t t = 0; t < found->topics.count; t++) {
        const found_topic *topic = &found->topics.items[t];
        struct esk_kafka_offset_fetch_response_offset_fetch_response_partition *partitions;
        topics[t].name = topic->name;
        topics[t].partitions.count = topic->partitions.count;
        topics[t].partitions.items = ESK_KAFKA_NEW(call, partitions, topic->partitions.count);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const found_partition *partition = &topic->partitions.items[p];
            partitions[p].partition_index = partition->partition_index;
            partitions[p].committed_offset = partition->committed_offset;
            partitions[p].committed_leader_epoch = partition->committed_leader_epoch;
            partitions[p].metadata = partition->metadata;
            partitions[p].error_code = partition->error_code;
        }
    }
    const struct esk_kafka_offset_fetch_response response = {
        .topics = {topics, found->topics.count}, .error_code = found->error_code};
    esk_kafka_answer(call, &response);
}

/* --- fetching a group --- */

static const asked_group *asked_of(const struct esk_kafka_read *read) {
    return &((const struct fetch_call *)read->call->state)->asked[read->index];
}

static void show_group(struct group_read *own, enum esk_err err) {
    const asked_group *asked = asked_of(&own->read);
    found_group *found = own->read.result;
    bool has_no_commits = err == ESK_ERR_NOT_FOUND || err == ESK_ERR_GROUP_NAME;
    if (!esk_kafka_read_lacks_room(&own->read)) {
        found->error_code = eski_kafka_group_code(own->read.call, has_no_commits ? ESK_OK : err,
                                                  &own->description.request.error);
        if (asked->topics.count < 0) {
            show_all(own, found);
        } else {
            show_asked(own, asked, found);
        }
    }
    if (found->error_code != 0 && own->read.call->version >= GROUP_CODE_VERSION) {
        found->topics.count = 0;
    }
    esk_kafka_read_end(&own->read, err);
}

/* A partition without a leader keeps the offset 0, so that it does not hold up the others. */
static void on_log_starts(struct esk_offset_queries *queries) {
    struct group_read *own = ESK_CONTAINER(queries, struct group_read, log_starts);
    struct esk_offset_view *offset = own->description.view.offsets;
    for (size_t i = 0; i < queries->count; i++, offset++) {
        while (!offset->is_added) {
            offset++;
        }
        offset->offset = queries->items[i].err == ESK_OK ? queries->items[i].start_offset : 0;
    }
    show_group(own, ESK_OK);
}

static void fetched(struct esk_group_request *request, enum esk_err err) {
    struct group_read *own = ESK_CONTAINER(request, struct group_read, description.request);
    const struct esk_group_view *view = &own->description.view;
    struct esk_offset_queries *queries = &own->log_starts;
    size_t count = 0;
    for (size_t i = 0; err == ESK_OK && i < view->offset_count; i++) {
        count += view->offsets[i].is_added;
    }
    if (count == 0) {
        show_group(own, err);
        return;
    }
    *queries = (struct esk_offset_queries){
        .items = esk_arena_alloc_array(&own->description.arena, count, sizeof(*queries->items)),
        .done = on_log_starts};
    for (const struct esk_offset_view *offset = view->offsets; queries->count < count; offset++) {
        if (offset->is_added) {
            queries->items[queries->count++] =
                (struct esk_offset_query){.topic = esk_slice_text(offset->topic),
                                          .partition = offset->partition,
                                          .kind = ESK_OFFSET_START};
        }
    }
    esk_broker_query_offsets(own->read.call->broker, queries);
}

static struct esk_slice prepare_group(struct esk_kafka_call *call, int32_t index, void *result) {
    const struct fetch_call *fetch = call->state;
    *(found_group *)result = (found_group){.group_id = fetch->asked[index].group_id,
                                           .error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE};
    return fetch->asked[index].group_id;
}

static bool fetch_group(struct esk_kafka_read *read) {
    const struct fetch_call *fetch = read->call->state;
    const asked_group *asked = asked_of(read);
    struct esk_group_description *description = &((struct group_read *)read)->description;
    description->request = eski_kafka_group_read(read, fetched);
    description->scope = fetch->scope;
    description->scope.added_partitions = asked->topics.count >= 0;
    description->member =
        (struct esk_member_identity){.id = asked->member_id, .generation = asked->member_epoch};
    description->passed_barriers = fetch->passed_barriers;
    read->arena = &description->arena;
    esk_broker_group_describe(read->call->broker, description);
    return true;
}

static void answer_groups(struct esk_kafka_call *call, const void *groups, int32_t count) {
    if (call->version < MANY_GROUPS_VERSION) {
        answer_one(call, groups);
    } else {
        esk_kafka_answer(call,
                         &(struct esk_kafka_offset_fetch_response){.groups = {groups, count}});
    }
}

void esk_kafka_offset_fetch(struct esk_kafka_call *call) {
    static const struct esk_kafka_reads_ops ops = {sizeof(struct group_read), sizeof(found_group),
                                                   prepare_group, fetch_group, answer_groups};
    const struct esk_kafka_offset_fetch_request *request = call->request;
    bool is_one = call->version < MANY_GROUPS_VERSION;
    struct fetch_call *fetch = call->state = esk_kafka_alloc(call, 1, sizeof(*fetch));
    fetch->asked = is_one ? ask_one(call) : request->groups.items;
    fetch->scope = (struct esk_view_scope){
        .offsets = true,
        .marks_unstable = request->require_stable,
        .negative_offsets = true,
        .offsets_view =
            esk_kafka_check_offsets_view(call, ESK_ACL_DESCRIBE,
                                         esk_slice_text(ESK_OFFSETS_VIEW_NAME), nullptr) == ESK_OK,
        .caller = call->caller,
    };
    ESK_KAFKA_NEW(call, fetch->passed_barriers,
                  esk_broker_shard_options(call->broker)->offset_partitions);
    esk_kafka_reads_run(call, &ops, is_one ? 1 : request->groups.count);
}
