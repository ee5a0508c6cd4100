/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the expired parts of a log that could become holes. A part is a segment or an object. The
 * objects of a manifest page are not in memory, so equal slices of the page stand for them.
 *
 * A part that a hole covers may stay readable, and a queue may take a job from it. So a part is
 * listed whole for as long as it exists, and no new hole may cause its deletion unasked.
 *
 * A compacted log gets no such holes, because a kept segment may have a key's older value. */
#include "partition/holes.h"

#include "partition/cleaning/cleaning.h"
#include "partition/cleaning/tier_retention_private.h"
#include "partition/log/gaps.h"
#include "partition/transactions.h"

struct listing {
    const struct esk_partition *partition;
    uint64_t from;
    size_t most;
    struct esk_buffer *ranges;
};

static bool is_full(const struct listing *listing) {
    return listing->most == 0 ||
           listing->ranges->size / sizeof(struct esk_offset_range) >= listing->most;
}

static void add(struct listing *listing, uint64_t first, uint64_t end) {
    const struct esk_offset_range range = {ESK_MAX(first, listing->partition->log_start), end};
    if (range.first < end && end > listing->from && !is_full(listing)) {
        esk_buffer_append(listing->ranges, &range, sizeof(range));
    }
}

/* Sets *end to the end of the expired objects. Returns whether all objects have expired. */
static bool add_objects(struct listing *listing, uint64_t *end) {
    const struct esk_manifest *manifest = eski_manifest_of(listing->partition);
    const struct esk_manifest_item *item = nullptr;
    while (manifest != nullptr && (item = esk_manifest_item_at(manifest, *end)) != nullptr &&
           !manifest->is_borrowed && eski_remote_is_old(listing->partition, item)) {
        const uint64_t step =
            (item->end_offset - item->name.base_offset) / ESK_MAX(item->object_count, 1u) + 1;
        for (uint64_t at = item->name.base_offset; at < item->end_offset && !is_full(listing);
             at += step) {
            add(listing, at, ESK_MIN(at + step, item->end_offset));
        }
        *end = item->end_offset;
    }
    return item == nullptr;
}

uint64_t esk_partition_list_expired(const struct esk_partition *partition, uint64_t from,
                                    size_t most, struct esk_buffer *ranges) {
    struct listing listing = {partition, from, most, ranges};
    const int64_t now_ms = esk_partition_time_ms(partition);
    uint64_t end = partition->log_start;
    if (partition->settings.cleanup_policy != ESK_CLEANUP_DELETE ||
        !esk_log_shard_has_level(partition->shard, ESK_LEVEL_HOLES) ||
        !add_objects(&listing, &end)) {
        return end;
    }
    for (size_t i = 0; i + 1 < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->end_offset <= end || segment->bytes == 0 || eski_segment_is_gap(segment)) {
            continue;
        }
        if (!eski_segment_is_old(partition, segment, now_ms) ||
            segment->end_offset > esk_partition_stable_offset(partition)) {
            break;
        }
        /* A segment that awaits its upload would stay readable, and then go unasked. */
        if (!eski_partition_uploads(partition)) {
            add(&listing, ESK_MAX(segment->base_offset, end), segment->end_offset);
        }
        end = segment->end_offset;
    }
    return end;
}

static const struct esk_manifest_item *item_with(const struct esk_partition *partition,
                                                 uint64_t offset) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    const struct esk_manifest_item *item =
        manifest != nullptr ? esk_manifest_item_at(manifest, offset) : nullptr;
    return item != nullptr && item->name.base_offset <= offset ? item : nullptr;
}

/* Returns whether `offset` lies in a hole, in a part that a hole next to it could get deleted. Such
 * a part waits for an aborted transaction's earlier records, or is an unknown object of a page. */
static bool awaits_neighbour(const struct esk_partition *partition, uint64_t offset) {
    const struct esk_offset_set *holes = &partition->producers.holes;
    if (!esk_offset_set_covers(holes, offset, offset + 1)) {
        return false;
    }
    const struct esk_manifest_item *item = item_with(partition, offset);
    if (item != nullptr) {
        return item->name.is_page || esk_offset_set_covers(holes, offset, item->end_offset);
    }
    const struct eski_segment *segment = eski_segment_at(partition, offset);
    return segment->base_offset <= offset && segment->bytes > 0 &&
           esk_offset_set_covers(holes, offset, segment->end_offset);
}

/* One offset outside the holes keeps its part, and so separates the new hole from its neighbour. */
void esk_partition_choose_holes(const struct esk_partition *partition,
                                struct esk_offset_set *unheld) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set fresh = {0};
    const struct esk_offset_set *holes = &partition->producers.holes;
    esk_offset_set_remove(unheld, 0, partition->log_start);
    esk_offset_set_remove(unheld, esk_partition_list_expired(partition, 0, 0, nullptr), UINT64_MAX);
    for (size_t i = 0; i < unheld->count; i++) {
        const struct esk_offset_range range = unheld->at[i];
        struct esk_offset_set own = {0};
        esk_offset_set_add(&own, range.first, range.end);
        for (size_t k = 0; k < holes->count && holes->at[k].first < range.end; k++) {
            if (holes->at[k].end > range.first) {
                esk_offset_set_remove(&own, holes->at[k].first, holes->at[k].end);
            }
        }
        if (own.count > 0 && awaits_neighbour(partition, range.end)) {
            esk_offset_set_remove(&own, own.at[own.count - 1].end - 1, UINT64_MAX);
        }
        const struct esk_manifest_item *item = item_with(partition, range.first);
        if (own.count > 0 && item != nullptr && item->name.is_page &&
            item->name.base_offset < range.first && awaits_neighbour(partition, range.first - 1)) {
            esk_offset_set_remove(&own, 0, own.at[0].first + 1);
        }
        esk_offset_set_add_all(&fresh, &own);
        esk_offset_set_fini(&own);
    }
    esk_offset_set_fini(unheld);
    esk_offset_set_add_all(unheld, &fresh);
}

uint64_t esk_partition_holes_bound(const struct esk_partition *partition) {
    const struct esk_offset_set *holes = &partition->producers.holes;
    const struct esk_topic_config *settings = &partition->settings;
    uint64_t end = 0;
    if (!esk_retention_is_chosen(settings) && settings->retention_ms >= 0) {
        end = esk_partition_list_expired(partition, 0, 0, nullptr);
        const struct eski_segment *next = eski_segment_at(partition, end);
        /* The segments that holes have emptied have no age. */
        while (next->sealed && next->bytes == 0 && next->base_offset <= end &&
               end < next->end_offset) {
            end = next->end_offset;
            next = eski_segment_at(partition, end);
        }
        const bool began_long_ago =
            next->begun_ms > 0
                ? esk_partition_time_ms(partition) - next->begun_ms > settings->retention_ms
                : end > partition->log_start;
        end = began_long_ago && next->base_offset <= end ? next->end_offset : end;
    }
    return holes->count > 0 ? ESK_MAX(end, holes->at[holes->count - 1].end) : end;
}
