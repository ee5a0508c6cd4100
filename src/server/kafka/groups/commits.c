/* SPDX-License-Identifier: Apache-2.0 */
/* OffsetCommit, TxnOffsetCommit (KIP-98, KIP-447) and OffsetDelete (KIP-496). The response is built
 * first, with the errors that can be determined without the coordinator. The remaining partitions
 * go to the coordinator as one batch, whose result fills in their error codes.
 *
 * A connection's consecutive OffsetCommit requests overlap, and so share flushes. The coordinator
 * submits them in the order in which they were sent (broker/groups/coordinator_op_private.h). */
#include "base/hash.h"
#include "base/time_units.h"
#include "broker/groups/commit_batch.h"
#include "model/client_id.h"
#include "model/limits.h"
#include "server/kafka/groups/translation_private.h"
#include "server/kafka/protocol/arrays.h"
#include "server/kafka/protocol/offsets_watch.h"
#include "server/kafka/transactions/coordinator_call.h"

/* First OffsetCommit version that returns GROUP_ID_NOT_FOUND for an unknown group. Earlier versions
 * get ILLEGAL_GENERATION. */
#define UNKNOWN_GROUP_VERSION 9
#define MEMBER_EPOCH_VERSION 9 /* The first OffsetCommit version that can carry a member epoch. */
/* The first TxnOffsetCommit versions with each feature. Version 4 adds TRANSACTION_ABORTABLE. */
#define STAGED_ABORTABLE_VERSION 4
#define STAGED_IMPLICIT_ADD_VERSION 5 /* KIP-890: the client skips AddOffsetsToTxn. */
#define STAGED_IDS_VERSION 6          /* Topic ids, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH. */

#define MOVE_AUDIT_PAUSE_S 60
/* The most commits in flight on one connection: enough for 5,000 a second that take 50 ms each. */
#define OVERLAPPING_COMMITS_MAX 256

struct commit_call {
    struct esk_kafka_call *call;
    struct esk_commit_batch batch;
    int16_t refusal; /* The error for all partitions if the group or transactional id is refused. */
    int16_t **codes; /* For each batch item, the address of its error code in the response. */
    union {
        struct esk_kafka_offset_commit_response commit;
        struct esk_kafka_txn_offset_commit_response staged;
        struct esk_kafka_offset_delete_response removal;
    } response;
};

static struct commit_call *create_commit_call(struct esk_kafka_call *call, size_t partition_count) {
    struct commit_call *own;
    ESK_KAFKA_NEW(call, own, 1);
    ESK_KAFKA_NEW(call, own->batch.items, partition_count);
    ESK_KAFKA_NEW(call, own->codes, partition_count);
    own->call = call;
    own->batch.finds_offsets_view = true;
    own->batch.needs_heartbeat =
        esk_kafka_has_remedy(call, ESK_REMEDY_REQUIRE_HEARTBEAT_BEFORE_RENEWAL);
    return own;
}

static void set_group(struct commit_call *own, struct esk_slice group,
                      void (*done)(struct esk_group_request *request, enum esk_err err)) {
    struct esk_kafka_call *call = own->call;
    own->batch.request = eski_kafka_group_request(call, group, done);
    if (own->refusal == 0 &&
        esk_broker_group_access(call->broker, call->caller, call->need->group, group, nullptr)
            .is_refused) {
        own->refusal = eski_kafka_group_code(call, ESK_ERR_FORBIDDEN, nullptr);
    }
}

/* Adds the item to the batch, unless *code already holds an error for its topic. */
static void add_item(struct commit_call *own, struct esk_commit_item item, int16_t *code) {
    if (own->refusal != 0) {
        *code = own->refusal;
    } else if (*code == 0) {
        own->codes[own->batch.count] = code;
        own->batch.items[own->batch.count++] = item;
    }
}

/* Adds the commits of the request's `topics` to the batch, and gives the response's array `answers`
 * the same topics and partitions. OffsetCommit and TxnOffsetCommit have the same fields in
 * different types, and name topics by their ids from `ids_version` on. */
#define ADD_COMMITS(own, topics, answers, ids_version)                                             \
    do {                                                                                           \
        auto topic = ESK_KAFKA_ITEMS((own)->call, answers, (topics).count);                        \
        for (int32_t t = 0; t < (topics).count; t++, topic++) {                                    \
            auto commits = (topics).items[t].partitions;                                           \
            auto partitions = ESK_KAFKA_ITEMS((own)->call, topic->partitions, commits.count);      \
            topic->name = (topics).items[t].name;                                                  \
            topic->topic_id = (topics).items[t].topic_id;                                          \
            int16_t code = eski_kafka_commit_topic(                                                \
                (own)->call, (own)->call->version >= (ids_version) ? &topic->topic_id : nullptr,   \
                &topic->name);                                                                     \
            for (int32_t p = 0; p < commits.count; p++) {                                          \
                const struct esk_commit_item item = {                                              \
                    .topic = topic->name,                                                          \
                    .partition = (uint32_t)commits.items[p].partition_index,                       \
                    .leader_epoch = commits.items[p].committed_leader_epoch,                       \
                    .offset = (uint64_t)commits.items[p].committed_offset,                         \
                    .metadata = commits.items[p].committed_metadata,                               \
                };                                                                                 \
                partitions[p].partition_index = commits.items[p].partition_index;                  \
                partitions[p].error_code = code;                                                   \
                add_item(own, item, &partitions[p].error_code);                                    \
            }                                                                                      \
        }                                                                                          \
    } while (0)

static void fill_codes(const struct commit_call *own, int16_t group_code) {
    for (size_t i = 0; i < own->batch.count; i++) {
        enum esk_err err = own->batch.items[i].err;
        int16_t *code = own->codes[i];
        *code = esk_kafka_fail(own->call, err, nullptr);
        if (group_code != 0 && err != ESK_ERR_NOT_FOUND) {
            *code = group_code;
        } else if (err == ESK_ERR_TOO_LARGE) {
            *code = ESK_KAFKA_ERR_OFFSET_METADATA_TOO_LARGE;
        } else if (err == ESK_ERR_LIMIT) {
            *code = ESK_KAFKA_ERR_INVALID_COMMIT_OFFSET_SIZE;
        }
    }
}

/* Returns the Kafka error for a commit. An exceeded limit becomes INVALID_COMMIT_OFFSET_SIZE,
 * because clients would retry COORDINATOR_NOT_AVAILABLE without ever reporting it to the user. */
static int16_t commit_code(struct esk_kafka_call *call, enum esk_err err,
                           const struct esk_error *error) {
    int16_t code = eski_kafka_group_code(call, err, error);
    if (err == ESK_ERR_VERSION) {
        return ESK_KAFKA_ERR_UNSUPPORTED_VERSION;
    }
    return err == ESK_ERR_LIMIT ? ESK_KAFKA_ERR_INVALID_COMMIT_OFFSET_SIZE : code;
}

/* --- OffsetCommit --- */

static void committed(struct esk_group_request *request, enum esk_err err) {
    struct commit_call *own = ESK_CONTAINER(request, struct commit_call, batch.request);
    if (err == ESK_ERR_NOT_FOUND && own->call->version < UNKNOWN_GROUP_VERSION) {
        err = ESK_ERR_GENERATION;
    }
    fill_codes(own, commit_code(own->call, err, &request->error));
    esk_kafka_answer(own->call, &own->response.commit);
}

/* Audits a commit from outside the group, which is how tools reset offsets. Consumers that assign
 * their own partitions commit in the same way, so repeats on one connection are left out. */
static void moved(struct esk_group_request *request, enum esk_err err) {
    const struct commit_call *own = ESK_CONTAINER(request, struct commit_call, batch.request);
    struct esk_kafka_session *session = own->call->session;
    uint64_t group = esk_hash64(request->group.data, request->group.size);
    uint64_t now_ns = esk_loop_now_ns(esk_broker_shard_loop(own->call->broker));
    bool has_moved = false;
    for (size_t i = 0; err == ESK_OK && i < own->batch.count; i++) {
        has_moved |= own->batch.items[i].err == ESK_OK;
    }
    if (has_moved && (group != session->moved_group || now_ns >= session->moved_until_ns)) {
        session->moved_group = group;
        session->moved_until_ns = now_ns + MOVE_AUDIT_PAUSE_S * ESK_NS_PER_S;
        esk_kafka_audit(own->call, request->group, ESK_OK);
    }
    committed(request, err);
}

void esk_kafka_offset_commit(struct esk_kafka_call *call) {
    const struct esk_kafka_offset_commit_request *request = call->request;
    struct commit_call *own = create_commit_call(call, ESK_KAFKA_PARTITION_COUNT(request->topics));
    bool is_from_outside =
        request->generation_id_or_member_epoch < 0 && request->member_id.size == 0;
    set_group(own, request->group_id,
              is_from_outside && esk_broker_auth_required(call->broker) ? moved : committed);
    ADD_COMMITS(own, request->topics, own->response.commit.topics, ESKI_TOPIC_IDS_VERSION);
    /* An admin who resets offsets must not take the group from the application that will use it. */
    if (call->caller->admin && is_from_outside) {
        own->batch.request.owner = 0;
    }
    own->batch.rule = ESK_COMMIT_FENCED;
    own->batch.member = (struct esk_member_identity){request->member_id, request->group_instance_id,
                                                     request->generation_id_or_member_epoch};
    if (is_from_outside) {
        own->batch.committer =
            esk_client_key(call->client_id, esk_slice_text(call->session->client_host));
    }
    own->batch.is_classic_only = call->version < MEMBER_EPOCH_VERSION;
    own->batch.retention_ms =
        request->retention_time_ms > 0 ? request->retention_time_ms : ESK_COMMIT_EXPIRES;
    if (esk_kafka_charge_concurrent(call)) {
        esk_kafka_overlap(call, OVERLAPPING_COMMITS_MAX);
    } else { /* Producers can keep request memory short for as long as the disk is slow. */
        esk_kafka_overlap(call, ESK_CONNECTION_REQUESTS_MAX);
    }
    esk_broker_commit_batch(call->broker, &own->batch);
}

/* --- TxnOffsetCommit --- */

static void on_staged(struct esk_group_request *request, enum esk_err err) {
    struct commit_call *own = ESK_CONTAINER(request, struct commit_call, batch.request);
    int16_t code = commit_code(own->call, err, &request->error);
    if (own->call->version < STAGED_IDS_VERSION &&
        (code == ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND || code == ESK_KAFKA_ERR_STALE_MEMBER_EPOCH)) {
        code = ESK_KAFKA_ERR_ILLEGAL_GENERATION;
    }
    fill_codes(own, code);
    esk_kafka_answer(own->call, &own->response.staged);
}

static void on_staging_verified(struct esk_kafka_call *call,
                                const struct esk_transaction_request *result, int16_t code) {
    struct commit_call *own = call->state;
    if (code != ESK_KAFKA_ERR_NONE) {
        fill_codes(own, esk_kafka_verification_code(code, call->version >= STAGED_ABORTABLE_VERSION,
                                                    ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE));
        esk_kafka_answer(call, &own->response.staged);
        return;
    }
    own->batch.producer_id = (uint64_t)result->producer.id;
    own->batch.serial = result->serial;
    esk_broker_commit_batch(call->broker, &own->batch);
}

void esk_kafka_txn_offset_commit(struct esk_kafka_call *call) {
    const struct esk_kafka_txn_offset_commit_request *request = call->request;
    struct commit_call *own = call->state =
        create_commit_call(call, ESK_KAFKA_PARTITION_COUNT(request->topics));
    struct esk_error error;
    if (esk_rule_refuses(
            esk_kafka_authorize_transactional_id(call, request->transactional_id, &error))) {
        own->refusal = esk_kafka_transaction_code(call, error.code, error.text);
    }
    set_group(own, request->group_id, on_staged);
    ADD_COMMITS(own, request->topics, own->response.staged.topics, STAGED_IDS_VERSION);
    if (own->refusal != 0) {
        esk_kafka_answer(call, &own->response.staged);
        return;
    }
    esk_kafka_note_offsets_sent(call, request->transactional_id);
    own->batch.rule = ESK_COMMIT_FENCED;
    own->batch.member = (struct esk_member_identity){request->member_id, request->group_instance_id,
                                                     request->generation_id_or_member_epoch};
    own->batch.retention_ms = ESK_COMMIT_EXPIRES;
    const struct esk_transaction_command command = {
        .action = call->version >= STAGED_IMPLICIT_ADD_VERSION ? ESK_TRANSACTION_ADD_PARTITIONS
                                                               : ESK_TRANSACTION_VERIFY,
        .producer = {request->producer_id, request->producer_epoch},
        .groups = esk_kafka_alloc(call, 1, sizeof(uint64_t)),
        .group_count = 1,
    };
    command.groups[0] = esk_broker_coordinator_raft_group(call->broker, request->group_id);
    esk_kafka_transact(call, request->transactional_id, command, on_staging_verified);
}

/* --- OffsetDelete --- */

static void removed(struct esk_group_request *request, enum esk_err err) {
    struct commit_call *own = ESK_CONTAINER(request, struct commit_call, batch.request);
    own->response.removal.error_code = eski_kafka_group_code(own->call, err, &request->error);
    if (err == ESK_OK) {
        fill_codes(own, 0);
    } else {
        own->response.removal.topics.count = 0;
    }
    esk_kafka_answer(own->call, &own->response.removal);
}

static void
add_removals(struct commit_call *own,
             const struct esk_kafka_offset_delete_request_offset_delete_request_topic *asked,
             struct esk_kafka_offset_delete_response_offset_delete_response_topic *topic) {
    topic->name = asked->name;
    auto partitions = ESK_KAFKA_ITEMS(own->call, topic->partitions, asked->partitions.count);
    int16_t code = eski_kafka_commit_topic(own->call, nullptr, &topic->name);
    for (int32_t p = 0; p < asked->partitions.count; p++) {
        partitions[p].partition_index = asked->partitions.items[p].partition_index;
        partitions[p].error_code = code;
        const struct esk_commit_item item = {
            .topic = topic->name,
            .partition = (uint32_t)partitions[p].partition_index,
            .offset = ESK_NO_COMMIT,
        };
        add_item(own, item, &partitions[p].error_code);
    }
}

void esk_kafka_offset_delete(struct esk_kafka_call *call) {
    const struct esk_kafka_offset_delete_request *request = call->request;
    struct commit_call *own = create_commit_call(call, ESK_KAFKA_PARTITION_COUNT(request->topics));
    auto topics = ESK_KAFKA_ITEMS(call, own->response.removal.topics, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        add_removals(own, &request->topics.items[t], &topics[t]);
    }
    own->batch.request = eski_kafka_group_request(call, request->group_id, removed);
    own->batch.rule = ESK_COMMIT_REMOVAL;
    esk_broker_commit_batch(call->broker, &own->batch);
}
