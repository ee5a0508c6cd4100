/* SPDX-License-Identifier: Apache-2.0 */
/* Restores one partition. Its manifest is first uploaded under this cluster's prefix, because this
 * cluster may be lost too, and then submitted to the partition's log. A partition whose log has the
 * manifest is therefore finished, and a repeated restore leaves it as it is. */
#include "broker/tier/restore_private.h"

struct destination {
    struct eski_restore *restore;
    uint64_t group_id;
};

static enum esk_err submit_manifest_entry(void *context, struct esk_block *payload) {
    const struct destination *to = context;
    return eski_restore_submit(to->restore, to->group_id, ESKI_TIER_RPC_SUBMIT, payload);
}

static void count_objects(struct esk_tier_operation *operation,
                          const struct esk_uploaded_manifest *copy) {
    uint64_t bytes, count;
    esk_manifest_sum(copy->manifest, copy->start_offset, &bytes, &count);
    operation->object_count += count;
    operation->bytes += bytes;
    operation->empty_count += count == 0;
}

static enum esk_err upload_manifest(struct eski_restore *restore,
                                    struct esk_uploaded_manifest *copy) {
    struct esk_buffer bytes = {0};
    esk_uploaded_manifest_encode(copy, &bytes);
    enum esk_err err = esk_tier_put_manifest(
        restore->tier_manager->tier,
        esk_remote_manifest_path(restore->catalogue_view.cluster, &copy->manifest->owner), 0,
        esk_buffer_slice(&bytes), restore->error);
    esk_buffer_fini(&bytes);
    return err;
}

static enum esk_err restore_from_source(struct eski_restore *restore, struct esk_remote_owner owner,
                                        uint64_t group_id, bool may_have_list,
                                        struct esk_recovered_log *log) {
    struct esk_buffer old = {0};
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err =
        may_have_list ? eski_restore_get_manifest(restore, &owner, &old, &copy) : ESK_ERR_NOT_FOUND;
    if (err == ESK_ERR_NOT_FOUND) {
        copy.manifest = esk_alloc_zeroed(1, sizeof(*copy.manifest));
        err = ESK_OK;
    }
    if (err == ESK_OK && may_have_list) {
        err = eski_restore_count_unlisted(restore, &owner, copy.manifest->end_offset);
    }
    if (err == ESK_OK) {
        esk_manifest_describe(&copy, log);
        esk_recovered_log_choose_resume(log, !restore->operation->has_no_gap);
        err = esk_manifest_inherit(&copy, log->resume_offset, restore->error);
    }
    if (err == ESK_OK) {
        copy.manifest->owner = owner;
        count_objects(restore->operation, &copy);
        err = may_have_list ? upload_manifest(restore, &copy) : ESK_OK;
    }
    err = err ? err
              : esk_manifest_entries(copy, submit_manifest_entry,
                                     &(struct destination){restore, group_id}, restore->error);
    esk_manifest_destroy(copy.manifest);
    esk_buffer_fini(&old);
    return err;
}

/* Describes a partition that an earlier restore finished. The offset at which it resumes stays in
 * effect, and the committed offsets are fitted to the records that it got then. */
static enum esk_err keep_finished(struct eski_restore *restore,
                                  const struct esk_uploaded_manifest *own, bool may_have_list,
                                  struct esk_recovered_log *log) {
    const struct esk_manifest *manifest = own->manifest;
    const struct esk_manifest_items *items = &manifest->items;
    log->end_offset =
        items->count > 0 ? items->at[items->count - 1].end_offset : manifest->gone_offset;
    log->start_offset = ESK_MIN(own->start_offset, log->end_offset);
    log->resume_offset = manifest->restored_offset;
    count_objects(restore->operation, own);
    restore->operation->skipped_count++;
    return may_have_list ? eski_restore_count_unlisted(restore, &manifest->owner, log->end_offset)
                         : ESK_OK;
}

enum esk_err eski_restore_partition(struct eski_restore *restore,
                                    const struct eski_restored_partition *partition) {
    const struct esk_remote_owner owner = {partition->old->uuid, partition->number};
    bool may_have_list = eski_restore_has_manifests(restore, partition->old);
    struct esk_uploaded_manifest own = {0};
    enum esk_err err = eski_restore_get_own_manifest(restore, partition->group_id, &own);
    /* The entries with aborted transactions come first, and leave a manifest without an owner. */
    if (own.manifest != nullptr && esk_tier_same_uuid(own.manifest->owner.topic, owner.topic)) {
        err = keep_finished(restore, &own, may_have_list, partition->log);
    } else if (err == ESK_OK) {
        err =
            restore_from_source(restore, owner, partition->group_id, may_have_list, partition->log);
    }
    esk_manifest_destroy(own.manifest);
    if (err != ESK_OK) {
        esk_wrap(restore->error, "topic %s", partition->old->name);
    }
    atomic_fetch_add(&restore->tier_manager->restored_partitions, err == ESK_OK);
    return err;
}
