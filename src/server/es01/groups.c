/* SPDX-License-Identifier: Apache-2.0 */
/* Consumer group queries: offset commits and membership, with the same broker operations as the
 * HTTP API. */
#include "server/es01/query_private.h"

/* --- Committing and fetching offsets --- */

static void committed(struct esk_offset_commit *commit, enum esk_err err) {
    eski_es01_query_end(ESK_CONTAINER(commit, struct eski_es01_query, commit), err, &commit->error);
}

void eski_es01_commit(struct eski_es01_query *query) {
    const struct esk_group_request access = eski_es01_query_group(query);
    query->commit = (struct esk_offset_commit){
        .group = query->parsed.group,
        .topic = query->parsed.topics[0],
        .partition = query->parsed.partition,
        .offset = query->parsed.offset,
        .owner = access.owner,
        .admin = access.admin,
        .done = committed,
    };
    esk_broker_offset_commit(query->request->shard->broker, &query->commit);
}

static void batch_committed(struct esk_group_request *request, enum esk_err err) {
    eski_es01_query_end(ESK_CONTAINER(request, struct eski_es01_query, batch.request), err,
                        &request->error);
}

void eski_es01_member_commit(struct eski_es01_query *query) {
    const struct esk_es01_query *parsed = &query->parsed;
    struct esk_commit_item *items =
        eski_es01_query_allocate(query, parsed->row_count, sizeof *items);
    if (items == nullptr) {
        return;
    }
    for (uint32_t i = 0; i < parsed->row_count; i++) {
        const struct esk_es01_row row = esk_es01_query_row(parsed, i);
        items[i] =
            (struct esk_commit_item){parsed->topics[row.topic], row.partition, .leader_epoch = -1,
                                     .offset = row.offset, .topic_id = row.topic_id};
    }
    query->batch = (struct esk_commit_batch){
        .request = eski_es01_query_group(query),
        .rule = ESK_COMMIT_PLAIN,
        .member.id = parsed->member_id,
        .retention_ms = ESK_COMMIT_KEPT,
        .items = items,
        .count = parsed->row_count,
    };
    query->batch.request.done = batch_committed;
    esk_broker_commit_batch(query->request->shard->broker, &query->batch);
}

static void fetched(struct esk_offset_fetch *fetch, enum esk_err err) {
    struct eski_es01_query *query = ESK_CONTAINER(fetch, struct eski_es01_query, offsets);
    if (err == ESK_OK) {
        eski_es01_reply(query, &(struct esk_es01_query){.row_count = (uint32_t)fetch->count});
        for (size_t i = 0; i < fetch->count; i++) {
            const struct esk_offset_view *view = &fetch->offsets[i];
            eski_es01_reply_row(
                query, (struct esk_es01_row){.partition = view->partition, .offset = view->offset});
        }
        esk_offset_fetch_fini(fetch);
    }
    eski_es01_query_end(query, err, &fetch->error);
}

void eski_es01_offsets(struct eski_es01_query *query) {
    const struct esk_group_request access = eski_es01_query_group(query);
    query->offsets = (struct esk_offset_fetch){
        .group = query->parsed.group,
        .topic = query->parsed.topics[0],
        .owner = access.owner,
        .admin = access.admin,
        .done = fetched,
    };
    esk_broker_offset_fetch(query->request->shard->broker, &query->offsets);
}

/* --- Group membership --- */

static struct eski_es01_query *query_of(struct esk_member_operation *member) {
    return ESK_CONTAINER(member, struct eski_es01_query, member);
}

static void prepare_member(struct eski_es01_query *query,
                           void (*done)(struct esk_member_operation *member, enum esk_err err)) {
    const struct esk_group_request access = eski_es01_query_group(query);
    query->member = (struct esk_member_operation){
        .group = query->parsed.group,
        .member_id = query->parsed.member_id,
        .topics = query->parsed.topics,
        .topic_count = query->parsed.topic_count,
        .known_generation = query->parsed.generation,
        .hands_over = query->parsed.opcode == ESK_ES01_SYNC,
        .released_generation = query->parsed.released_generation,
        .owner = access.owner,
        .admin = access.admin,
        .done = done,
    };
}

/* Returns the first index of `topic` in the query's topics, or topic_count if it is absent. */
static uint16_t topic_number(const struct esk_es01_query *parsed, const char *topic) {
    uint16_t number = 0;
    while (number < parsed->topic_count &&
           !esk_slice_equal(parsed->topics[number], esk_slice_text(topic))) {
        number++;
    }
    return number;
}

static enum esk_err reply_assignment(struct eski_es01_query *query) {
    struct esk_member_operation *member = &query->member;
    const struct esk_broker_options *options =
        esk_broker_shard_options(query->request->shard->broker);
    struct esk_es01_query head = {
        .member_id = esk_slice_text(member->member),
        .generation = member->generation,
        .duration_ms = (uint32_t)options->member_timeout_ms,
        .row_count = (uint32_t)member->partition_count,
    };
    eski_es01_reply(query, &head);
    struct esk_es01_row row = {0};
    for (size_t i = 0; i < member->partition_count; i++) {
        if (i == 0 || member->partitions[i].topic != member->partitions[i - 1].topic) {
            row.topic = topic_number(&query->parsed, member->partitions[i].topic);
        }
        if (row.topic == query->parsed.topic_count) {
            return esk_fail(&member->error, ESK_ERR_CONFLICT,
                            "the member joined with other topics at the same time; send one join "
                            "at a time for each member");
        }
        row.partition = member->partitions[i].partition;
        eski_es01_reply_row(query, row);
    }
    return ESK_OK;
}

static void joined(struct esk_member_operation *member, enum esk_err err) {
    if (err == ESK_OK) {
        err = reply_assignment(query_of(member));
        esk_member_operation_fini(member);
    }
    eski_es01_query_end(query_of(member), err, &member->error);
}

void eski_es01_join(struct eski_es01_query *query) {
    prepare_member(query, joined);
    if (query->member.member_id.size == 0) {
        query->member.member_id.data = nullptr;
    }
    esk_broker_group_join(query->request->shard->broker, &query->member);
}

static void on_heartbeat(struct esk_member_operation *member, enum esk_err err) {
    static const uint8_t statuses[] = {
        [ESK_MEMBER_OK] = ESK_ES01_MEMBER_OK,
        [ESK_MEMBER_REBALANCE_REQUIRED] = ESK_ES01_MEMBER_REBALANCE_REQUIRED,
        [ESK_MEMBER_UNKNOWN] = ESK_ES01_MEMBER_UNKNOWN,
        [ESK_MEMBER_HANDOVER] = ESK_ES01_MEMBER_HANDOVER,
    };
    struct eski_es01_query *query = query_of(member);
    const struct esk_es01_query *parsed = &query->parsed;
    eski_es01_reply(query, &(struct esk_es01_query){.status = statuses[member->status],
                                                    .row_count = parsed->topic_count});
    for (uint32_t i = 0; i < parsed->topic_count; i++) { /* Only a sync names topics. */
        struct esk_topic_view topic;
        struct esk_es01_row row = {0};
        if (esk_broker_topic_find(query->request->shard->broker, parsed->topics[i], &topic)) {
            row.topic_id = esk_partition_group(&topic.groups, 0);
        }
        eski_es01_reply_row(query, row);
    }
    eski_es01_query_end(query, err, &member->error);
}

void eski_es01_heartbeat(struct eski_es01_query *query) {
    prepare_member(query, on_heartbeat);
    esk_broker_group_heartbeat(query->request->shard->broker, &query->member);
}

static void left(struct esk_member_operation *member, enum esk_err err) {
    eski_es01_query_end(query_of(member), err, &member->error);
}

void eski_es01_leave(struct eski_es01_query *query) {
    prepare_member(query, left);
    esk_broker_group_leave(query->request->shard->broker, &query->member);
}
