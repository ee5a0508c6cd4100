/* SPDX-License-Identifier: Apache-2.0 */
/* Dispatches administrative operations to the tier manager's threads, and implements claim, adopt
 * and forget. */
#include "broker/tier/tier_manager_private.h"

#include "observe/limits.h"

/* The most administrative operations in progress at once. Each may hold megabytes. */
#define OPERATIONS_MAX 32
#define SUCCESSOR ESK_STORE_CLAIMS "heir-" /* Followed by the id of the adopting cluster. */

static struct esk_remote_path successor_path(struct esk_uuid ancestor, struct esk_uuid successor) {
    struct esk_remote_path path = esk_remote_cluster_path(ancestor, SUCCESSOR);
    esk_remote_path_append(&path, "%s", esk_remote_cluster_path(successor, "").text);
    return path;
}

/* Fails if the objects of this cluster or of one that it was restored from were adopted by a
 * cluster outside that lineage. Objects must have one owner, or each owner would delete the other's
 * records. */
static enum esk_err check_successors(struct esk_tier *tier, const struct esk_tier_state *tier_state,
                                     struct esk_error *error) {
    size_t count = eski_tier_state_cluster_count(tier_state);
    struct esk_buffer names = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        const struct esk_uuid cluster = eski_tier_state_cluster(tier_state, i);
        err = esk_tier_list(tier, esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS).text, &names,
                            error);
        for (size_t at = 0; at < names.size && err == ESK_OK;
             at += sizeof(struct esk_remote_path)) {
            const char *name = (const char *)names.data + at;
            bool is_rival = strstr(name, SUCCESSOR) != nullptr;
            for (size_t j = 0; j < i; j++) {
                is_rival &=
                    strstr(name,
                           successor_path(cluster, eski_tier_state_cluster(tier_state, j)).text) ==
                    nullptr;
            }
            if (is_rival) {
                err = esk_fail(error, ESK_ERR_CONFLICT,
                               "another cluster has adopted these objects. If that one is gone for "
                               "good, remove %s from the store",
                               name);
            }
        }
    }
    esk_buffer_fini(&names);
    return err;
}

/* Writes this cluster's successor marker under each ancestor, then checks again. As with claims, at
 * least one of two concurrent writers sees the other. */
static enum esk_err become_successor(struct esk_tier *tier,
                                     const struct eski_catalogue_view *catalogue_view,
                                     struct esk_error *error) {
    const struct esk_tier_state *tier_state = &catalogue_view->tier_state;
    enum esk_err err = check_successors(tier, tier_state, error);
    for (size_t i = 1; i < eski_tier_state_cluster_count(tier_state) && err == ESK_OK; i++) {
        err = esk_tier_put(
            tier,
            successor_path(eski_tier_state_cluster(tier_state, i), catalogue_view->cluster).text,
            esk_slice_text("This cluster has adopted the records.\n"), error);
    }
    return err ? err : check_successors(tier, tier_state, error);
}

static enum esk_err take_store(struct eski_tier_manager *tier_manager,
                               struct esk_tier_operation *operation) {
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    enum esk_err err =
        check_successors(tier_manager->tier, &catalogue_view.tier_state, &operation->error);
    eski_catalogue_view_fini(&catalogue_view);
    tier_manager->catalogue_hash = tier_manager->commits_hash = 0;
    return err ? err : eski_tier_manager_claim(tier_manager, ESKI_CLAIM_TAKE, &operation->error);
}

/* Fences an ancestor, a cluster that this cluster was restored from: if it still runs, it finds a
 * foreign claim and stops writing. Also deletes its metadata copies, since the objects that they
 * list may now be deleted. */
static enum esk_err disown_ancestor(struct esk_tier *tier, struct esk_uuid ancestor,
                                    struct esk_error *error) {
    enum esk_err err = eski_claim_write(tier, ancestor, atomic_load(&tier->claim), error);
    if (err == ESK_OK) {
        err = esk_tier_delete_manifest(
            tier, esk_remote_cluster_path(ancestor, ESK_REMOTE_CATALOGUE), error);
    }
    return err ? err
               : esk_tier_delete_manifest(
                     tier, esk_remote_cluster_path(ancestor, ESK_REMOTE_COMMITS), error);
}

static enum esk_err adopt_objects(struct eski_tier_manager *tier_manager,
                                  struct esk_tier_operation *operation) {
    struct esk_error *error = &operation->error;
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    size_t count = eski_tier_state_cluster_count(&catalogue_view.tier_state);
    enum esk_err err = count > 1
                           ? eski_tier_manager_claim(tier_manager, ESKI_CLAIM_RENEW, error)
                           : esk_fail(error, ESK_ERR_CONFLICT,
                                      "this cluster was not restored: there is nothing to adopt");
    if (err == ESK_OK && catalogue_view.tier_state.phase == ESK_TIER_STATE_BORROWED &&
        !operation->is_forced) {
        err = eski_tier_check_restored(tier_manager, operation);
    }
    err = err == ESK_OK ? eski_tier_manager_copy(tier_manager, error) : err;
    err = err == ESK_OK ? become_successor(tier_manager->tier, &catalogue_view, error) : err;
    for (size_t i = 1; i < count && err == ESK_OK; i++) {
        err = disown_ancestor(tier_manager->tier,
                              eski_tier_state_cluster(&catalogue_view.tier_state, i), error);
    }
    eski_catalogue_view_fini(&catalogue_view);
    return err ? err
               : eski_tier_manager_set_phase(tier_manager, ESK_TIER_STATE_BORROWED,
                                             ESK_TIER_STATE_OWN, error);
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
        [ESK_TIER_STATUS] = eski_tier_status,   [ESK_TIER_LIST] = eski_tier_list,
        [ESK_TIER_VERIFY] = eski_tier_list,     [ESK_TIER_CLAIM] = take_store,
        [ESK_TIER_RESTORE] = eski_tier_restore, [ESK_TIER_ADOPT] = adopt_objects,
        [ESK_TIER_FORGET] = forget_topic,       [ESK_TIER_CHECK] = eski_tier_check_store,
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
