/* SPDX-License-Identifier: Apache-2.0 */
/* Dispatches administrative operations to the tier manager's threads, and implements claim and
 * forget. */
#include "broker/tier/tier_manager_private.h"

#include "observe/limits.h"

/* The most administrative operations in progress at once. Each may hold megabytes. */
#define OPERATIONS_MAX 32

static enum esk_err take_store(struct eski_tier_manager *tier_manager,
                               struct esk_tier_operation *operation) {
    tier_manager->catalogue_hash = tier_manager->commits_hash = 0;
    return eski_tier_manager_claim(tier_manager, ESKI_CLAIM_TAKE, &operation->error);
}

static enum esk_err forget_topic(struct eski_tier_manager *tier_manager,
                                 struct esk_tier_operation *operation) {
    struct esk_topic_view topic;
    enum esk_err err =
        eski_tier_manager_find_topic(tier_manager, operation->name, &topic, &operation->error);
    for (uint32_t i = 0; i < topic.partition_count && err == ESK_OK; i++) {
        struct eski_tier_rpc rpc = {.rpc.group_id = esk_partition_group(&topic.groups, i),
                                    .request = ESKI_TIER_RPC_STATS};
        err = eski_tier_manager_call(tier_manager, &rpc, &operation->error);
        operation->object_count += rpc.stats.object_count;
        operation->bytes += rpc.stats.remote_bytes;
        rpc.request = ESKI_TIER_RPC_FORGET;
        err = err == ESK_OK ? eski_tier_manager_call(tier_manager, &rpc, &operation->error) : err;
    }
    const struct esk_tier_topic row = {topic.uuid, ESK_TIERED_TOPIC_NONE, 0};
    return err == ESK_OK ? eski_tier_manager_set_row(tier_manager, row, &operation->error) : err;
}

static void answer_operation(struct esk_mail *mail) {
    struct esk_tier_operation *operation = ESK_CONTAINER(mail, struct esk_tier_operation, mail);
    operation->error.code = operation->err;
    eski_operation_end(operation->home);
    operation->done(operation, operation->err);
}

static void run_operation(struct esk_mail *mail) {
    static eski_tier_work *const works[] = {
        [ESK_TIER_STATUS] = eski_tier_status, [ESK_TIER_LIST] = eski_tier_list,
        [ESK_TIER_VERIFY] = eski_tier_list,   [ESK_TIER_CLAIM] = take_store,
        [ESK_TIER_FORGET] = forget_topic,     [ESK_TIER_CHECK] = eski_tier_check_store,
    };
    struct esk_tier_operation *operation = ESK_CONTAINER(mail, struct esk_tier_operation, mail);
    struct eski_tier_manager *tier_manager = operation->home->broker->tier_manager;
    enum esk_err err = works[operation->verb](tier_manager, operation);
    bool is_callers = err == ESK_ERR_INVALID || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CONFLICT;
    operation->err = err == ESK_OK || is_callers ? err : ESK_ERR_COLD_STORAGE;
    atomic_fetch_sub(&tier_manager->operations, 1);
    eski_post(operation->home, mail, answer_operation);
}

static enum esk_err answer_without_store(const struct esk_broker_shard *shard,
                                         struct esk_tier_operation *operation) {
    const struct esk_topic *topic = eski_serving_topic(shard, operation->name);
    bool lists = operation->verb == ESK_TIER_LIST;
    operation->cluster = shard->catalogue.uuid;
    if (lists && topic == nullptr) {
        return eski_unknown_topic(operation->name, &operation->error);
    }
    if (lists && operation->partition >= topic->partition_count) {
        return eski_unknown_partition(operation->name, operation->partition, &operation->error);
    }
    if (lists ? esk_tier_state_find(&shard->catalogue.tier_state, topic->uuid) == nullptr
              : operation->verb == ESK_TIER_STATUS) {
        return ESK_OK;
    }
    return esk_fail(&operation->error, ESK_ERR_CONFLICT,
                    "this broker has no tiered storage: it runs without --tier");
}

void esk_broker_tier(struct esk_broker_shard *shard, struct esk_tier_operation *operation) {
    struct eski_tier_manager *tier_manager = shard->broker->tier_manager;
    operation->home = shard;
    esk_arena_init(&operation->arena, 0);
    eski_operation_begin(shard);
    if (tier_manager == nullptr) {
        operation->err = answer_without_store(shard, operation);
    } else if (atomic_fetch_add(&tier_manager->operations, 1) >= OPERATIONS_MAX) {
        atomic_fetch_sub(&tier_manager->operations, 1);
        esk_limit_refuse(ESK_LIMIT_COLD_STORAGE_CALLS);
        operation->err = esk_fail(
            &operation->error, ESK_ERR_COLD_STORAGE,
            "too many tiered storage operations are in progress; try again when one has ended");
    } else {
        esk_limit_record_peak(ESK_LIMIT_COLD_STORAGE_CALLS, atomic_load(&tier_manager->operations),
                              OPERATIONS_MAX);
        operation->mail.run = run_operation;
        esk_post(operation->verb == ESK_TIER_STATUS   ? tier_manager->reporter
                 : operation->verb <= ESK_TIER_VERIFY ? tier_manager->query_workers
                                                      : tier_manager->worker,
                 &operation->mail);
        return;
    }
    eski_post(shard, &operation->mail, answer_operation);
}
