/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the lost cluster's manifests, and detects records in the store beyond those manifests or
 * beyond what was restored. */
#include "broker/tier/restore_private.h"

#include "base/min_max.h"

#include <inttypes.h>

enum esk_err eski_restore_get_manifest(struct eski_restore *restore,
                                       const struct esk_remote_owner *owner,
                                       struct esk_buffer *bytes,
                                       struct esk_uploaded_manifest *copy) {
    return esk_manifest_fetch(restore->tier_manager->tier, &restore->lineage, owner, bytes, copy,
                              restore->error);
}

enum esk_err eski_restore_get_own_manifest(struct eski_restore *restore, uint64_t group_id,
                                           struct esk_uploaded_manifest *copy) {
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    struct eski_tier_rpc rpc = {.rpc = {.group_id = group_id, .arena = &arena},
                                .request = ESKI_TIER_RPC_MANIFEST};
    enum esk_err err = eski_tier_manager_call(restore->tier_manager, &rpc, restore->error);
    if (err == ESK_OK && rpc.answer.size > 0) {
        err = esk_uploaded_manifest_decode(rpc.answer, copy, restore->error);
    }
    copy->aborted = esk_slice(nullptr, 0);
    esk_arena_fini(&arena);
    return err;
}

static const char *first_object(const struct esk_buffer *names) {
    for (size_t at = 0; at < names->size; at += sizeof(struct esk_remote_path)) {
        const char *name = (const char *)names->data + at, *ending = strrchr(name, '.');
        if (ending != nullptr && strcmp(ending, ".records") == 0) {
            return name;
        }
    }
    return nullptr;
}

enum esk_err eski_restore_count_unlisted(struct eski_restore *restore,
                                         const struct esk_remote_owner *owner,
                                         uint64_t end_offset) {
    const struct esk_tier_state *lineage = &restore->lineage;
    struct esk_tier *tier = restore->tier_manager->tier;
    struct esk_buffer names = {0};
    const char *found = nullptr;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < eski_tier_state_cluster_count(lineage) && !err && found == nullptr;
         i++) {
        struct esk_remote_path prefix =
            esk_remote_topic_path(eski_tier_state_cluster(lineage, i), owner->topic);
        esk_remote_path_append(&prefix, "%" PRIu32 "/", owner->partition);
        if (end_offset > 0) {
            esk_remote_path_append(&prefix, "%020" PRIu64, end_offset);
        }
        err = esk_tier_list(tier, prefix.text, &names, restore->error);
        found = first_object(&names);
    }
    if (found != nullptr) {
        const struct esk_topic *topic =
            esk_catalogue_find_uuid(&restore->source, owner->topic.bytes);
        restore->operation->incomplete_count++;
        ESK_LOG(tier->log, ESK_LOG_WARN, "tier-unlisted",
                "the store has records that no manifest lists: they are not restored",
                esk_field_text("topic", topic->name), esk_field_u64("partition", owner->partition),
                esk_field_text("object", found));
    }
    esk_buffer_fini(&names);
    return err;
}

/* --- Before a restore is adopted: checking that the source has uploaded nothing more --- */

/* Sets *end to the end offset of the manifest that this partition was restored from. Leaves *end
 * unchanged if there was none. */
static enum esk_err get_restored_end(struct eski_restore *restore, uint64_t group_id,
                                     uint64_t *end) {
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = eski_restore_get_own_manifest(restore, group_id, &copy);
    const struct esk_manifest *manifest = copy.manifest;
    for (size_t i = 0; manifest != nullptr && i < manifest->items.count; i++) {
        const struct esk_manifest_item *item = &manifest->items.at[i];
        uint64_t resumed = manifest->restored_offset;
        if (item->end_offset <= resumed) {
            *end = item->end_offset;
        } else if (item->name.base_offset < resumed) {
            /* The item is a manifest page that lists both restored and new objects. */
            *end = resumed > ESK_RESTORE_GAP ? resumed - ESK_RESTORE_GAP : resumed;
        }
    }
    esk_manifest_destroy(copy.manifest);
    return err;
}

static enum esk_err check_manifest_beyond(struct eski_restore *restore, const struct esk_topic *old,
                                          uint32_t partition, uint64_t end) {
    struct esk_buffer bytes = {0};
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = eski_restore_get_manifest(
        restore, &(struct esk_remote_owner){old->uuid, partition}, &bytes, &copy);
    end = ESK_MAX(end, copy.start_offset);
    if (err == ESK_OK && esk_manifest_item_at(copy.manifest, end) != nullptr) {
        err = esk_fail(
            restore->error, ESK_ERR_CONFLICT,
            "the old cluster has uploaded records that this one lacks, such as %s/%" PRIu32
            " from offset %" PRIu64 ". Restore anew into an empty broker, or give them up: "
            "esk tier adopt --force",
            old->name, partition, end);
    }
    esk_manifest_destroy(copy.manifest);
    esk_buffer_fini(&bytes);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static enum esk_err check_partition(struct eski_restore *restore,
                                    const struct eski_restored_partition *partition) {
    uint64_t end = 0;
    enum esk_err err =
        partition->group_id != 0 ? get_restored_end(restore, partition->group_id, &end) : ESK_OK;
    return err ? err : check_manifest_beyond(restore, partition->old, partition->number, end);
}

static void add_partitions(struct eski_restore *restore, const struct esk_topic *old) {
    struct esk_topic_view ours;
    bool is_here = eski_tier_manager_find_topic(restore->tier_manager, esk_slice_text(old->name),
                                                &ours, restore->error) == ESK_OK &&
                   esk_tier_same_uuid(ours.uuid, old->uuid);
    bool is_deleted =
        !is_here && esk_tier_state_find(&restore->catalogue_view.tier_state, old->uuid) != nullptr;
    if (is_deleted || !eski_restore_has_manifests(restore, old)) {
        return;
    }
    for (uint32_t i = 0; i < old->groups.count; i++) {
        struct eski_restored_partition row = {.old = old, .number = i};
        if (is_here && i < ours.partition_count) {
            row.group_id = esk_partition_group(&ours.groups, i);
        }
        esk_buffer_append(&restore->partitions, &row, sizeof(row));
    }
}

enum esk_err eski_restore_check_manifests(struct eski_restore *restore) {
    size_t position = 0;
    for (void *topic; esk_map_next(&restore->source.by_name, &position, nullptr, &topic);) {
        add_partitions(restore, topic);
    }
    return eski_restore_visit_partitions(restore, check_partition);
}
