/* SPDX-License-Identifier: Apache-2.0 */
/* A remote object expires only when all of its records have. Expiry by age requires the partition's
 * clock, the system clock and the object store's clock to agree, because a new leader's clocks
 * differ from the old leader's. Expiry by size requires the data after the object to fill
 * retention_bytes. Data that is both local and remote counts once. */
#include "partition/cleaning/tier_retention_private.h"

#include "base/mutation.h"
#include "partition/cleaning/cleaning.h"

#define AS_RETENTION (-2)
#define LOCAL_MS_MAX 604800000 /* Seven days. */

static uint64_t local_bytes_from(const struct esk_partition *partition, uint64_t offset) {
    uint64_t bytes = 0;
    for (size_t i = partition->segment_count;
         i-- > 0 && partition->segments[i]->base_offset >= offset;) {
        bytes += partition->segments[i]->bytes;
    }
    return bytes;
}

bool eski_remote_is_old(const struct esk_partition *partition,
                        const struct esk_manifest_item *item) {
    int64_t age_ms = partition->settings.retention_ms;
    return age_ms >= 0 && item->newest.own_ms < esk_partition_time_ms(partition) - age_ms &&
           item->newest.wall_ms <
               esk_tier_horizon_ms(partition->shard->reads.tier, (uint64_t)age_ms);
}

static bool is_expired(const struct esk_partition *partition, const struct esk_manifest_item *item,
                       uint64_t later_bytes, uint64_t held) {
    return eski_rest_reaches(later_bytes, partition->settings.retention_bytes) ||
           (item->end_offset <= held && eski_remote_is_old(partition, item));
}

bool eski_remote_expire(const struct esk_partition *partition, uint64_t held, uint64_t *start) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || manifest->is_borrowed) {
        return manifest == nullptr;
    }
    if (!partition->settings.tiered && partition->settings.remote_log_delete_on_disable) {
        *start = eski_files_start(partition);
    }
    uint64_t bytes, count;
    esk_manifest_sum(manifest, *start, &bytes, &count);
    bytes +=
        local_bytes_from(partition, ESK_MUTATED(TIER_COUNTED_TWICE) ? 0 : manifest->end_offset);
    const struct esk_manifest_item *item;
    while ((item = esk_manifest_item_at(manifest, *start)) != nullptr &&
           is_expired(partition, item, bytes -= item->batch_bytes, held)) {
        ESK_REACHED(TIER_EXPIRED);
        *start = item->end_offset;
    }
    /* The log start stays before any gap that a restore left. A later one would reset the consumers
     * that have read up to the gap. */
    return item == nullptr;
}

uint64_t eski_remote_expired_bytes(const struct esk_partition *partition,
                                   const struct esk_offset_set *holes, uint64_t *offset) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    const struct esk_manifest_item *item;
    uint64_t bytes = 0;
    while (manifest != nullptr && (item = esk_manifest_item_at(manifest, *offset)) != nullptr &&
           eski_remote_is_old(partition, item)) {
        bytes += esk_offset_set_covers(holes, item->name.base_offset, item->end_offset)
                     ? 0
                     : item->batch_bytes;
        *offset = item->end_offset;
    }
    return bytes;
}

uint64_t eski_local_retention_offset(const struct esk_partition *partition) {
    const struct esk_topic_config *settings = &partition->settings;
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || partition->shard->reads.tier == nullptr ||
        (!settings->tiered && settings->remote_log_delete_on_disable)) {
        return 0;
    }
    int64_t age_ms = settings->local_retention_ms, size = settings->local_retention_bytes;
    if (age_ms == AS_RETENTION) {
        age_ms = settings->retention_ms;
        /* A topic that keeps everything by default does so in the object store. */
        if (!esk_retention_is_chosen(settings) && (age_ms < 0 || age_ms > LOCAL_MS_MAX)) {
            age_ms = LOCAL_MS_MAX;
        }
    }
    if (size == AS_RETENTION) {
        size = settings->retention_bytes;
    }
    uint64_t bytes = local_bytes_from(partition, 0), offset = 0;
    for (size_t i = 0; i + 1 < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        bool is_due =
            eski_rest_reaches(bytes - segment->bytes, size) ||
            (age_ms >= 0 && esk_partition_time_ms(partition) - segment->timestamp_ms > age_ms);
        if (!is_due || segment->end_offset > esk_manifest_restorable_offset(manifest)) {
            break;
        }
        bytes -= segment->bytes;
        offset = segment->end_offset;
    }
    return offset;
}
