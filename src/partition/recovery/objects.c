/* SPDX-License-Identifier: Apache-2.0 */
/* Looks for the objects of the local segments that a recovery is about to give up. An object may
 * have been deleted since its upload, which makes the segment the last copy. So its index is read
 * first, as in partition/tier/release.c. Blocks. */
#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/log/gaps.h"
#include "partition/log/tier.h"
#include "partition/recovery/recovery.h"
#include "storage/repair/holes.h"
#include "storage/repair/salvage.h"
#include "tier/lost_objects.h"
#include "tier/manifest.h"
#include "tier/object.h"

#define READ_BYTES_MAX ((size_t)128 << 20) /* The batches are kept in memory. */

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

/* Finds the leader epoch of the record at an offset. */
struct probe {
    uint64_t offset;
    int32_t epoch; /* -1 if no intact batch has that record. */
};

static void probe_batch(void *context, const struct esk_batch_header *header, struct esk_slice) {
    struct probe *probe = context;
    if (header != nullptr && header->size_bytes > ESK_BATCH_HEADER_BYTES &&
        (uint64_t)header->base_offset <= probe->offset &&
        probe->offset < esk_batch_end_offset(header)) {
        probe->epoch = header->leader_epoch;
    }
}

struct reading {
    const struct esk_partition *partition;
    struct esk_remote_location location;
    struct esk_offset_range wanted;
    struct esk_buffer *batches;
    struct probe *probe; /* If set, it gets the batches instead. */
};

static enum esk_err unless_lost(enum esk_err err) {
    return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT ? ESK_OK : err;
}

static void take_batches(const struct reading *reading, const struct esk_buffer *block) {
    struct esk_batch_header header;
    const uint8_t *batch;
    for (size_t at = 0; (batch = esk_batches_next(block, &at, &header)) != nullptr;) {
        const uint64_t first = (uint64_t)header.base_offset, end = esk_batch_end_offset(&header);
        if (reading->probe != nullptr) {
            probe_batch(reading->probe, &header, esk_slice(batch, header.size_bytes));
        } else if (first >= reading->wanted.first && end <= reading->wanted.end &&
                   esk_offset_set_count_in(&reading->partition->producers.holes, first, end) == 0) {
            esk_buffer_append(reading->batches, batch, header.size_bytes);
        }
    }
}

static enum esk_err read_object(const struct reading *reading, const struct esk_manifest_item *item,
                                struct esk_error *error) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer index = {};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer block = {};
    uint64_t position = ESK_OBJECT_HEAD_BYTES, offset = item->name.base_offset;
    enum esk_err err = esk_remote_get_index(&reading->location, item, &index, error);
    for (size_t i = 0; err == ESK_OK && i < index.size / ESK_OBJECT_INDEX_ENTRY_BYTES &&
                       offset < reading->wanted.end && reading->batches->size < READ_BYTES_MAX;
         i++) {
        const struct esk_object_index_entry entry =
            esk_object_index_entry(esk_buffer_slice(&index), i);
        if (entry.end_offset > reading->wanted.first) {
            err = esk_remote_get_block(&reading->location, item, position, entry.size,
                                       entry.checksum, &block, error);
            if (err == ESK_OK) {
                take_batches(reading, &block);
            }
            err = unless_lost(err);
        }
        position += entry.size;
        offset = entry.end_offset;
    }
    return err;
}

static enum esk_err read_items(const struct reading *reading,
                               const struct esk_manifest_items *items, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = esk_manifest_items_find(items, reading->wanted.first);
         err == ESK_OK && i < items->count && items->at[i].name.base_offset < reading->wanted.end;
         i++) {
        const struct esk_manifest_item *item = &items->at[i];
        struct esk_manifest_items objects = {};
        err = item->name.is_page
                  ? esk_remote_get_page(&reading->location, item, &objects, nullptr, error)
                  : read_object(reading, item, error);
        err = unless_lost(err ? err : read_items(reading, &objects, error));
        esk_manifest_items_fini(&objects);
    }
    return err;
}

enum esk_err eski_objects_read(const struct esk_partition *partition,
                               struct esk_offset_range wanted, struct esk_buffer *batches,
                               struct esk_error *error) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || partition->recovery->tier == nullptr || wanted.first >= wanted.end) {
        return ESK_OK;
    }
    const struct reading reading = {partition, locate(partition, manifest), wanted,
                                    .batches = batches};
    return read_items(&reading, &manifest->items, error);
}

/* If the store has lost the objects of the local segments too, those must be uploaded again. The
 * manifest then begins anew, unless it lists any object that is left. */
static enum esk_err forget_if_all_lost(struct esk_partition *partition,
                                       struct esk_manifest *manifest, struct esk_error *error) {
    const struct esk_remote_location location = locate(partition, manifest);
    const uint64_t local_start = partition->segments[0]->base_offset;
    const uint64_t start = partition->log_start;
    const struct esk_manifest_item *first = esk_manifest_item_at(manifest, start);
    if (manifest->end_offset <= ESK_MAX(start, local_start) ||
        (first != nullptr && first->end_offset <= local_start)) {
        return ESK_OK;
    }
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set lost = {};
    ESK_CLEANUP(esk_manifest_items_fini) struct esk_manifest_items left = {};
    if (first != nullptr) {
        esk_manifest_items_append(&left, manifest->items.at, manifest->items.count);
    }
    const enum esk_err err = esk_remote_remove_lost(
        &location, &left, (struct esk_offset_range){start, UINT64_MAX}, &lost, error);
    if (err == ESK_OK && esk_manifest_items_find(&left, start) == left.count) {
        manifest->released_offset = ESK_MIN(manifest->released_offset, local_start);
        esk_manifest_apply(manifest,
                           &(struct esk_manifest_entry){.verb = ESK_MANIFEST_FORGOTTEN,
                                                        .offset = manifest->released_offset});
        manifest->index = partition->applied_index;
        partition->recovery->has_rebuilt_state = true;
    }
    return err;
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
    return err ? err : forget_if_all_lost(partition, manifest, error);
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
        const uint64_t end = partition->recovery->is_superseded
                                 ? ESK_MIN(segment->end_offset, manifest->end_offset)
                                 : segment->end_offset;
        enum esk_err err = read_objects(&location, &manifest->items, &offset, end, error);
        if (err == ESK_OK && offset < end) {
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

/* Returns an epoch up to which no upload can supersede the log. An elected leader has all committed
 * entries, so that is the last entry's term, unless the replica has elected itself since. */
static int64_t settled_epoch(const struct esk_partition *partition, bool has_led_alone) {
    const struct esk_manifest *own = eski_manifest_of(partition);
    if (!has_led_alone) {
        return (int64_t)partition->durable_term;
    }
    return own != nullptr && own->items.count > 0 ? own->items.at[own->items.count - 1].last_epoch
                                                  : 0;
}

/* Epochs never fall within a log, and only committed records are uploaded. So an uploaded record
 * below the log's end, with a higher epoch than the log's last record, has replaced the log's. An
 * epoch that is far higher is that of an earlier recovery, and both records were acknowledged. */
enum esk_err esk_partition_compare_epochs(struct esk_partition *partition,
                                          const struct esk_manifest *manifest, bool has_led_alone,
                                          bool *is_superseded, struct esk_error *error) {
    const uint64_t offset = ESK_MIN(partition->next_offset, manifest->end_offset) - 1;
    const struct esk_manifest_item *item = esk_manifest_item_at(manifest, offset);
    struct probe own = {partition->next_offset - 1, -1}, uploaded = {offset, -1};
    *is_superseded = false;
    if (item == nullptr || item->last_epoch <= settled_epoch(partition, has_led_alone) ||
        offset < partition->segments[0]->base_offset) {
        return ESK_OK;
    }
    enum esk_err err =
        eski_partition_checkpoint_all(partition, &(struct esk_raft_group_state){}, error);
    const struct esk_segment_summary summary =
        eski_segment_summary(eski_segment_at(partition, own.offset));
    if (err == ESK_OK && summary.bytes > 0) {
        err = unless_lost(esk_segment_visit_batches(partition->shard->options.storage,
                                                    partition->group_id, &summary, probe_batch,
                                                    &own, error));
    }
    if (err == ESK_OK && own.epoch >= 0 && item->last_epoch > own.epoch) {
        const struct reading reading = {partition,
                                        locate(partition, manifest),
                                        {offset, offset + 1},
                                        &(struct esk_buffer){},
                                        &uploaded};
        err = read_items(&reading, &manifest->items, error);
    }
    *is_superseded = uploaded.epoch > own.epoch && uploaded.epoch - own.epoch < ESKI_EPOCH_GAP;
    partition->recovery->is_superseded = *is_superseded;
    return err;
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
