/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the status operation, and the list and verify operations, which iterate over a
 * partition's manifest. */
#include "broker/tier/tier_manager_private.h"

#include "base/min_max.h"
#include "broker/metadata/replica_set.h"

#include <stdlib.h>

/* A verify stops after running this long, and returns the offset to continue from. */
#define VERIFY_NS UINT64_C(2000000000)
#define FAULTS_MAX 100 /* A verify also stops after finding this many faulty objects. */

/* --- Reporting the status of tiered storage --- */

static void name_partitions(struct esk_broker_shard *shard0, void *context) {
    struct esk_tier_operation *operation = context;
    const struct esk_tier_state *tier_state = &shard0->catalogue.tier_state;
    size_t count;
    const struct esk_topic **topics = esk_catalogue_sorted(&shard0->catalogue, &count);
    operation->cluster = shard0->catalogue.uuid;
    operation->status.phase = tier_state->phase;
    operation->status.deleted_topics = tier_state->topic_count;
    for (size_t i = 0; i < count; i++) {
        bool is_listed = esk_tier_state_find(tier_state, topics[i]->uuid) != nullptr;
        struct esk_tier_partition row = {
            .topic = esk_arena_text(&operation->arena, esk_slice_text(topics[i]->name)),
            .is_tiered = topics[i]->config.tiered};
        operation->status.deleted_topics -= is_listed;
        for (; (is_listed || row.is_tiered) && row.partition < topics[i]->partition_count;
             row.partition++) {
            row.group_id = esk_partition_group(&topics[i]->groups, row.partition);
            row.has_stats = esk_broker_leader(shard0, row.group_id) != 0;
            esk_buffer_append(&operation->rows, &row, sizeof(row));
        }
    }
    free(topics);
}

struct esk_tier_failure esk_broker_tier_failure(const struct esk_broker *broker) {
    return broker->tier_manager != nullptr ? esk_tier_last_failure(broker->tier_manager->tier)
                                           : (struct esk_tier_failure){0};
}

const char *esk_broker_tier_remedy(const struct esk_broker *broker) {
    if (broker->tier_manager == nullptr) {
        return nullptr;
    }
    const struct esk_tier *tier = broker->tier_manager->tier;
    const enum esk_tier_claim_state claim_state = atomic_load(&tier->claim_state);
    if (claim_state == ESK_TIER_CONTESTED) {
        return "If two copies of this cluster still run, stop the wrong one. Then run `esk tier "
               "claim` against the one that remains.";
    }
    if (claim_state == ESK_TIER_MISSING) {
        return "Check `--tier`, and that the store is mounted. If its objects are lost, see "
               "docs/guides/tiered-storage.md.";
    }
    return esk_tier_lacks_object(tier)
               ? "Run `esk tier verify`. Put the missing objects back, or give their records up "
                 "with `esk cluster accept-loss TOPIC`. This report ends two periods of "
                 "`--tier-interval` after the last failed read."
               : nullptr;
}

enum esk_err eski_tier_status(struct eski_tier_manager *tier_manager,
                              struct esk_tier_operation *operation) {
    struct esk_tier_status *status = &operation->status;
    status->location = tier_manager->tier->options.store->location;
    status->claim_state = atomic_load(&tier_manager->tier->claim_state);
    status->knows_skew = esk_tier_skew(tier_manager->tier, &status->skew_ms);
    status->last_failure = esk_tier_last_failure(tier_manager->tier);
    operation->copied_ms = atomic_load(&tier_manager->copied_ms);
    eski_tier_manager_run_in_loop(tier_manager, name_partitions, operation);
    struct esk_tier_partition *rows = (void *)operation->rows.data;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < operation->rows.size / sizeof(*rows); i++) {
        struct eski_tier_rpc rpc = {.rpc.group_id = rows[i].group_id,
                                    .request = ESKI_TIER_RPC_STATS};
        /* Stop querying after the first ESK_ERR_UNAVAILABLE, because each such failure takes
         * seconds. */
        if (rows[i].has_stats && err != ESK_ERR_UNAVAILABLE) {
            err = eski_tier_manager_call(tier_manager, &rpc, &operation->error);
        }
        if (err == ESK_ERR_CONFLICT) { /* The leader runs without --tier. */
            status->last_failure = (struct esk_tier_failure){
                esk_wall_ms(tier_manager->tier->platform), operation->error};
        }
        rows[i].has_stats &= err == ESK_OK;
        rows[i].stats = rpc.stats;
    }
    return ESK_OK;
}

/* --- Listing and verifying a partition's objects --- */

struct walk {
    struct esk_tier_operation *operation;
    struct esk_remote_location location;
    uint64_t until_ns;
};

/* Returns whether the error concerns the object itself, rather than access to the store. */
static bool is_fault(enum esk_err err) {
    return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT;
}

static enum esk_err verify_item(const struct walk *walk, const struct esk_manifest_item *item) {
    struct esk_tier_operation *operation = walk->operation;
    enum esk_err err =
        esk_remote_verify(&walk->location, item, operation->reads_all, &operation->error);
    if (is_fault(err)) {
        struct esk_tier_fault fault = {{*item, esk_remote_path(&walk->location.owner, &item->name)},
                                       operation->error};
        if (err == ESK_ERR_NOT_FOUND) { /* The store's own message advises a verify. */
            esk_error_set(
                &fault.error, err,
                "%s: the object is missing; check --tier, then put the object back, trim the "
                "partition, or give the records up with esk cluster accept-loss TOPIC",
                fault.object.path.text);
        }
        esk_buffer_append(&operation->rows, &fault, sizeof(fault));
    }
    return is_fault(err) ? ESK_OK : err;
}

static bool has_enough(const struct walk *walk) {
    const struct esk_tier_operation *operation = walk->operation;
    if (operation->verb == ESK_TIER_LIST) {
        return operation->object_count >= operation->objects_max;
    }
    return operation->object_count > 0 &&
           (operation->rows.size >= FAULTS_MAX * sizeof(struct esk_tier_fault) ||
            esk_monotonic_ns(walk->location.tier->platform) > walk->until_ns);
}

static enum esk_err visit_object(const struct walk *walk, const struct esk_manifest_item *item) {
    struct esk_tier_operation *operation = walk->operation;
    operation->has_more = has_enough(walk);
    if (operation->has_more) {
        return ESK_OK;
    }
    operation->offset = item->end_offset;
    operation->object_count++;
    operation->bytes += item->size;
    if (operation->verb == ESK_TIER_VERIFY) {
        return verify_item(walk, item);
    }
    const struct esk_tier_object object = {*item,
                                           esk_remote_path(&walk->location.owner, &item->name)};
    esk_buffer_append(&operation->rows, &object, sizeof(object));
    return ESK_OK;
}

static enum esk_err visit_page(const struct walk *walk, const struct esk_manifest_item *head) {
    struct esk_tier_operation *operation = walk->operation;
    struct esk_manifest_items objects = {0};
    enum esk_err err =
        esk_remote_get_page(&walk->location, head, &objects, nullptr, &operation->error);
    for (size_t i = esk_manifest_items_find(&objects, operation->offset);
         i < objects.count && err == ESK_OK && !operation->has_more; i++) {
        err = visit_object(walk, &objects.at[i]);
    }
    esk_manifest_items_fini(&objects);
    if (operation->verb == ESK_TIER_VERIFY && !operation->has_more && (!err || is_fault(err))) {
        operation->offset = head->end_offset;
        return verify_item(walk, head);
    }
    return err;
}

/* Returns whether a verify goes on from the listed objects to what else the cluster has uploaded. A
 * rehearsal uploads nothing, and its original's newer objects are not abandoned. */
static bool verifies_uploads(const struct eski_tier_manager *tier_manager,
                             const struct esk_tier_operation *operation) {
    return operation->verb == ESK_TIER_VERIFY && !operation->has_more &&
           !tier_manager->tier->options.is_rehearsal;
}

static enum esk_err walk_list(struct eski_tier_manager *tier_manager,
                              struct esk_tier_operation *operation, uint64_t group_id) {
    struct esk_uploaded_manifest copy;
    enum esk_err err;
    struct eski_tier_rpc rpc = {.rpc = {.group_id = group_id, .arena = &operation->arena},
                                .request = ESKI_TIER_RPC_MANIFEST};
    if ((err = eski_tier_manager_call(tier_manager, &rpc, &operation->error)) != ESK_OK ||
        rpc.answer.size == 0 ||
        (err = esk_uploaded_manifest_decode(rpc.answer, &copy, &operation->error)) != ESK_OK) {
        return err;
    }
    const struct esk_manifest_items *items = &copy.manifest->items;
    const struct walk walk = {operation,
                              {tier_manager->tier, copy.manifest->owner,
                               &tier_manager->shard0->broker->storage, rpc.rpc.group_id, nullptr},
                              esk_monotonic_ns(tier_manager->tier->platform) + VERIFY_NS};
    operation->offset = ESK_MAX(operation->offset, copy.start_offset);
    for (size_t i = esk_manifest_items_find(items, operation->offset);
         i < items->count && err == ESK_OK && !operation->has_more; i++) {
        if (items->at[i].name.is_page) {
            err = visit_page(&walk, &items->at[i]);
        } else {
            err = visit_object(&walk, &items->at[i]);
        }
    }
    if (err == ESK_OK && verifies_uploads(tier_manager, operation)) {
        err = eski_tier_verify_restorable(tier_manager, operation, &copy);
    }
    esk_manifest_destroy(copy.manifest);
    return err == ESK_OK ? ESK_OK : ESK_ERR_COLD_STORAGE;
}

enum esk_err eski_tier_list(struct eski_tier_manager *tier_manager,
                            struct esk_tier_operation *operation) {
    struct esk_topic_view topic;
    enum esk_err err =
        eski_tier_manager_find_topic(tier_manager, operation->name, &topic, &operation->error);
    if (err != ESK_OK) {
        return err;
    }
    if (operation->partition >= topic.partition_count) {
        return eski_unknown_partition(operation->name, operation->partition, &operation->error);
    }
    const struct esk_remote_owner owner = {topic.uuid, operation->partition};
    uint64_t group_id = esk_partition_group(&topic.groups, operation->partition);
    err = walk_list(tier_manager, operation, group_id);
    if (err == ESK_OK && verifies_uploads(tier_manager, operation)) {
        err = eski_tier_find_abandoned(tier_manager, operation, &owner, group_id);
    }
    return err;
}
