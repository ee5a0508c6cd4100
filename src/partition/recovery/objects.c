/* SPDX-License-Identifier: Apache-2.0 */
/* Looks for the objects of the local segments that a recovery is about to give up. An object may
 * have been deleted since its upload, which makes the segment the last copy. So its index is read
 * first, as in partition/tier/release.c. Blocks. */
#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/log/gaps.h"
#include "partition/log/tier.h"
#include "partition/recovery/recovery.h"
#include "tier/lost_objects.h"
#include "tier/manifest.h"

/* Advances *offset over the objects that are readable, at least to end_offset. */
static enum esk_err read_objects(const struct esk_remote_location *location,
                                 const struct esk_manifest_items *items, uint64_t *offset,
                                 uint64_t end_offset, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = esk_manifest_items_find(items, *offset);
         err == ESK_OK && i < items->count && *offset < end_offset &&
         items->at[i].name.base_offset <= *offset;
         i++) {
        const struct esk_manifest_item *item = &items->at[i];
        if (item->name.is_page) {
            struct esk_manifest_items objects = {};
            err = esk_remote_get_page(location, item, &objects, nullptr, error);
            err = err ? err : read_objects(location, &objects, offset, end_offset, error);
            esk_manifest_items_fini(&objects);
        } else {
            const bool reads_all = false;
            err = esk_remote_verify(location, item, reads_all, error);
            *offset = err == ESK_OK ? item->end_offset : *offset;
        }
    }
    return err;
}

static struct esk_remote_location locate(const struct esk_partition *partition,
                                         const struct esk_manifest *manifest) {
    return (struct esk_remote_location){.tier = partition->recovery->tier,
                                        .owner = manifest->owner,
                                        .storage = partition->shard->options.storage,
                                        .group_id = partition->group_id};
}

enum esk_err eski_objects_drop_lost(struct esk_partition *partition, struct esk_error *error) {
    struct eski_partition_recovery *recovery = partition->recovery;
    struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || recovery->tier == nullptr) {
        return ESK_OK;
    }
    const struct esk_remote_location location = locate(partition, manifest);
    const struct esk_offset_range remote = {partition->log_start,
                                            partition->segments[0]->base_offset};
    enum esk_err err =
        esk_remote_remove_lost(&location, &manifest->items, remote, &recovery->lost_objects, error);
    if (recovery->lost_objects.count > 0) {
        manifest->index = partition->applied_index;
        recovery->has_rebuilt_state = true;
    }
    return err;
}

enum esk_err eski_objects_check(const struct esk_partition *partition,
                                const struct esk_manifest *manifest, uint64_t start_offset,
                                size_t *count, struct esk_error *error) {
    const struct esk_remote_location location = locate(partition, manifest);
    uint64_t offset = start_offset;
    for (size_t i = 0; i < *count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        offset = ESK_MAX(offset, segment->base_offset);
        if (segment->bytes == 0 || eski_segment_is_gap(segment)) {
            continue;
        }
        enum esk_err err =
            read_objects(&location, &manifest->items, &offset, segment->end_offset, error);
        if (err == ESK_OK && offset < segment->end_offset) {
            err =
                esk_fail(error, ESK_ERR_NOT_FOUND, "tiered storage lists no object for offset %llu",
                         (unsigned long long)offset);
        }
        if (err != ESK_OK) {
            *count = i;
            return err;
        }
    }
    return ESK_OK;
}

void esk_partition_lend_tier(struct esk_partition *partition, struct esk_tier *tier) {
    partition->recovery->tier = tier;
}

enum esk_err esk_partition_check_uploads(const struct esk_partition *partition,
                                         const struct esk_manifest *manifest, uint64_t start_offset,
                                         struct esk_error *error) {
    size_t count = partition->segment_count;
    return eski_objects_check(partition, manifest, ESK_MAX(start_offset, partition->log_start),
                              &count, error);
}
