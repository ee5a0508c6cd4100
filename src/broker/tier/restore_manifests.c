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

/* Returns the end offset of the manifest that `own` was restored from, or 0 if there was none. */
static uint64_t restored_end(const struct esk_manifest *own) {
    uint64_t end = 0;
    for (size_t i = 0; own != nullptr && i < own->items.count; i++) {
        const struct esk_manifest_item *item = &own->items.at[i];
        uint64_t resumed = own->restored_offset;
        if (item->end_offset <= resumed) {
            end = item->end_offset;
        } else if (item->name.base_offset < resumed) {
            /* The item is a manifest page that lists both restored and new objects. */
            end = resumed > ESK_RESTORE_GAP ? resumed - ESK_RESTORE_GAP : resumed;
        }
    }
    return end;
}

/* Returns the first offset of the source's `stored` manifest that `own` lacks, or UINT64_MAX. */
static uint64_t first_lacking(const struct eski_restore *restore, const struct esk_manifest *own,
                              const struct esk_uploaded_manifest *stored) {
    uint64_t end = ESK_MAX(restored_end(own), stored->start_offset);
    if (esk_manifest_item_at(stored->manifest, end) != nullptr) {
        return end;
    }
    /* An earlier ancestor's newer records lie in the gap before its successor's own uploads. */
    const struct esk_manifest_item *item =
        restore->ancestor > 1 ? esk_manifest_first_unknown(stored, own) : nullptr;
    return item != nullptr ? ESK_MAX(item->name.base_offset, stored->start_offset) : UINT64_MAX;
}

static enum esk_err check_partition(struct eski_restore *restore,
                                    const struct eski_restored_partition *partition) {
    const struct esk_remote_owner owner = {partition->old->uuid, partition->number};
    struct esk_uploaded_manifest own = {}, stored = {};
    struct esk_buffer bytes = {};
    enum esk_err err = partition->group_id != 0
                           ? eski_restore_get_own_manifest(restore, partition->group_id, &own)
                           : ESK_OK;
    if (err != ESK_OK) {
        return err;
    }
    err = eski_restore_get_manifest(restore, &owner, &bytes, &stored);
    uint64_t offset = err == ESK_OK ? first_lacking(restore, own.manifest, &stored) : UINT64_MAX;
    if (offset != UINT64_MAX) {
        err = esk_fail(
            restore->error, ESK_ERR_CONFLICT,
            "cluster %s has uploaded records that this one lacks, such as %s/%" PRIu32
            " from offset %" PRIu64 ". Restore that cluster into an empty broker, or "
            "give them up: esk tier adopt --force",
            esk_remote_cluster_path(eski_tier_state_cluster(&restore->lineage, 0), "").text,
            partition->old->name, partition->number, offset);
    }
    esk_manifest_destroy(own.manifest);
    esk_manifest_destroy(stored.manifest);
    esk_buffer_fini(&bytes);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static void add_partitions(struct eski_restore *restore, const struct esk_topic *old) {
    struct esk_topic_view ours;
    bool is_here = eski_tier_manager_find_topic(restore->tier_manager, esk_slice_text(old->name),
                                                &ours, restore->error) == ESK_OK &&
                   esk_tier_same_uuid(ours.uuid, old->uuid);
    /* What a rehearsal has deleted still belongs to the cluster before it. */
    bool is_deleted =
        !is_here && restore->ancestor == 1 &&
        esk_tier_state_find(&restore->catalogue_view.tier_state, old->uuid) != nullptr;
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
