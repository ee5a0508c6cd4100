/* SPDX-License-Identifier: Apache-2.0 */
/* Submits and applies manifest entries, and reports a partition's tiered storage statistics. */
#include "partition/log/tier.h"

#include "base/mutation.h"

void eski_remote_aborted(const struct esk_partition *partition, uint64_t from, uint64_t to,
                         struct esk_buffer *out) {
    struct esk_buffer found = {0};
    esk_aborted_collect(&partition->producers.transactions.aborted, from, to, true, &found);
    const struct esk_aborted_range *ranges = (const void *)found.data;
    for (size_t i = 0; i < found.size / sizeof(*ranges); i++) {
        esk_buffer_u64(out, ranges[i].producer_id);
        esk_buffer_u64(out, ranges[i].first_offset);
        esk_buffer_u64(out, ranges[i].marker_offset);
        esk_buffer_u64(out, ranges[i].stable_offset);
    }
    esk_buffer_fini(&found);
}

/* --- Applying manifest entries --- */

/* Adds the aborted transactions of a partition that is restored from the object store. Skips known
 * ones, because a restore may be repeated. */
static void restore_aborted(struct eski_transactions *transactions, struct esk_slice bytes,
                            uint64_t index) {
    struct esk_aborted *aborted = &transactions->aborted;
    for (size_t i = 0; i < esk_manifest_aborted_count(bytes); i++) {
        const struct esk_aborted_range range = esk_manifest_aborted_at(bytes, i);
        const struct esk_aborted_range last =
            aborted->count > 0 ? aborted->ranges[aborted->count - 1] : (struct esk_aborted_range){};
        /* The transactions that a recovery has aborted at the same damage share an offset. */
        const bool is_new =
            range.marker_offset > last.marker_offset ||
            (range.marker_offset == last.marker_offset && range.producer_id != last.producer_id);
        if (is_new && range.first_offset < range.marker_offset &&
            range.stable_offset <= range.marker_offset + 1) {
            esk_aborted_add(aborted, &range);
        }
    }
    transactions->index = index;
}

/* Moves an empty log to the end of a restored manifest. */
static enum esk_err restore_log(struct esk_partition *partition, struct esk_slice bytes,
                                bool takes_manifest, struct esk_error *error) {
    struct esk_uploaded_manifest copy;
    enum esk_err err = esk_uploaded_manifest_decode(bytes, &copy, error);
    if (err != ESK_OK) {
        return err;
    }
    ESK_REACHED(TIER_RESTORED);
    eski_empty_log_move(partition, copy.start_offset, copy.manifest->end_offset);
    const struct esk_manifest_items *items = &copy.manifest->items;
    if (items->count > 0) {
        eski_clock_rewind(partition, items->at[items->count - 1].newest.own_ms);
        eski_active_segment(partition)->begun_ms = esk_partition_time_ms(partition);
    }
    esk_manifest_destroy(takes_manifest ? partition->producers.manifest : copy.manifest);
    partition->producers.manifest = takes_manifest ? copy.manifest : partition->producers.manifest;
    return ESK_OK;
}

enum esk_err eski_manifest_apply(struct esk_partition *partition, const struct esk_entry *entry,
                                 struct esk_error *error) {
    struct eski_producers *state = &partition->producers;
    struct esk_manifest_entry change;
    if (state->manifest == nullptr) {
        state->manifest = esk_alloc_zeroed(1, sizeof(*state->manifest));
    }
    /* The snapshot may be newer than its checkpoint, and then already includes replayed entries. */
    bool is_new = entry->index > state->manifest->index;
    enum esk_err err = esk_manifest_entry_decode(entry->payload, &change, error);
    if (err == ESK_OK && change.verb == ESK_MANIFEST_RESTORED && partition->next_offset == 0) {
        err = restore_log(partition, change.bytes, is_new, error);
    }
    if (err != ESK_OK || !is_new) {
        return err;
    }
    if (change.verb == ESK_MANIFEST_ABORTED && partition->next_offset == 0) {
        restore_aborted(&state->transactions, change.bytes, entry->index);
        eski_producers_count_aborted(state);
    }
    esk_manifest_apply(state->manifest, &change);
    state->manifest->index = entry->index;
    eski_producers_mark_changed(state, entry->index);
    if (change.verb == ESK_MANIFEST_RELEASED) {
        partition->shard->cleaner->log_start_applied(partition);
    }
    return ESK_OK;
}

/* --- Submitting manifest entries --- */

static bool takes_entries(const struct esk_partition *partition) {
    return eski_partition_takes_entries(partition) && !partition->shard->stopping &&
           !partition->shard->failed;
}

/* Returns whether the log has already been restored to the offset at which `entry` resumes. */
static bool repeats_restore(const struct esk_partition *partition,
                            const struct esk_manifest_entry *entry) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    struct esk_uploaded_manifest copy;
    struct esk_error error;
    if (manifest == nullptr || manifest->restored_offset == 0 ||
        esk_uploaded_manifest_decode(entry->bytes, &copy, &error) != ESK_OK) {
        return false;
    }
    bool is_same = copy.manifest->restored_offset == manifest->restored_offset;
    esk_manifest_destroy(copy.manifest);
    return is_same;
}

void esk_partition_submit_manifest_entry(struct esk_partition *partition,
                                         struct esk_manifest_entry *entry,
                                         struct esk_submit *submit) {
    eski_assert_in_loop(partition->shard);
    ESK_ASSERT(partition->machine == nullptr);
    *submit = (struct esk_submit){.partition = partition, .done = submit->done};
    if (!takes_entries(partition)) {
        eski_submit_fail(submit, ESK_ERR_NOT_LEADER);
    } else if (entry->verb == ESK_MANIFEST_RESTORED && partition->submit.offset > 0) {
        eski_submit_fail(submit, repeats_restore(partition, entry) ? ESK_OK : ESK_ERR_CONFLICT);
    } else {
        eski_submit_internal(partition, ESK_ENTRY_MANIFEST, esk_manifest_entry_encode(entry),
                             submit);
    }
}

void esk_partition_forget_remote(struct esk_partition *partition, struct esk_submit *submit) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    struct esk_manifest_entry entry = {.verb = ESK_MANIFEST_FORGOTTEN,
                                       .offset =
                                           manifest != nullptr ? manifest->released_offset : 0};
    if (takes_entries(partition)) {
        eski_submit_internal(partition, ESK_ENTRY_LOG_START, eski_offset_payload(entry.offset),
                             nullptr);
    }
    esk_partition_submit_manifest_entry(partition, &entry, submit);
}

/* --- Reporting the state of tiered storage --- */

void eski_remote_epochs(const struct esk_partition *partition, const struct esk_manifest_item *item,
                        int32_t *first, int32_t *last) {
    uint64_t restored_offset = eski_manifest_of(partition)->restored_offset;
    *first = item->name.base_offset < restored_offset ? 0 : item->first_epoch;
    *last = item->end_offset <= restored_offset ? 0 : item->last_epoch;
}

struct esk_tier_stats esk_partition_tier_stats(const struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    uint64_t start = partition->log_start;
    struct esk_tier_stats stats = {
        .start_offset = start,
        .local_offset =
            eski_is_remote(partition, start) ? partition->segments[0]->base_offset : start,
        .remote_offset = start,
        .end_offset = partition->next_offset,
        .remote_epoch = -1,
    };
    if (manifest != nullptr && esk_manifest_item_at(manifest, start) != nullptr) {
        const struct esk_manifest_item *last = &manifest->items.at[manifest->items.count - 1];
        esk_manifest_sum(manifest, start, &stats.remote_bytes, &stats.object_count);
        eski_remote_epochs(partition, last, &(int32_t){0}, &stats.remote_epoch);
        stats.remote_offset = last->end_offset;
    }
    uint64_t pending_offset =
        manifest != nullptr && manifest->has_copy_failed
            ? ESK_MAX(esk_manifest_restorable_offset(manifest), eski_files_start(partition))
            : stats.remote_offset;
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        stats.local_bytes += segment->bytes;
        if (segment->sealed && segment->end_offset > pending_offset &&
            eski_partition_uploads(partition)) {
            stats.pending_bytes += segment->bytes;
        }
    }
    return stats;
}

void esk_partition_encode_manifest(const struct esk_partition *partition, bool with_aborted,
                                   struct esk_buffer *out) {
    struct esk_uploaded_manifest copy = {.start_offset = partition->log_start,
                                         .manifest = eski_manifest_of(partition)};
    struct esk_buffer aborted = {0};
    if (copy.manifest == nullptr) {
        return;
    }
    if (with_aborted) {
        eski_remote_aborted(partition, copy.start_offset, copy.manifest->end_offset, &aborted);
    }
    copy.aborted = esk_buffer_slice(&aborted);
    esk_uploaded_manifest_encode(&copy, out);
    esk_buffer_fini(&aborted);
}
