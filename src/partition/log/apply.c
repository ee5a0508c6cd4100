/* SPDX-License-Identifier: Apache-2.0 */
/* Applies committed entries in index order. This is the only way in which a partition's replicated
 * state changes, in normal operation and in recovery. It is deterministic: replicas that apply the
 * same entries have the same state. */
#include "partition/log/log.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "partition/log/tier.h"
#include "partition/producers/mirrored_state.h"

static void apply_batch(struct esk_partition *partition, struct eski_entry *entry,
                        int64_t submitted_ms) {
    eski_timeline_apply(partition, entry, submitted_ms);
    struct eski_segment *segment = eski_active_segment(partition);
    struct esk_tail_batch batch = {
        .block = entry->block,
        .base_offset = entry->base_offset,
        .end_offset = entry->base_offset + entry->record_count,
        .index = entry->entry.index,
        .term = entry->entry.term,
        .journal_position = entry->journal_position,
        .segment_offset = segment->base_offset,
        .segment_position = segment->bytes,
        .timestamp_ms = entry->timestamp_ms,
        .record_count = esk_load_u32(entry->block->data + ESK_BATCH_AT_RECORD_COUNT),
    };
    uint32_t size = entry->direct_bytes > 0 ? entry->direct_bytes : entry->block->size;
    segment->bytes += size;
    segment->end_offset = batch.end_offset;
    segment->timestamp_ms = partition->newest_ms = batch.timestamp_ms;
    int64_t largest_ms = esk_batch_largest_ms(batch.block->data);
    segment->largest_ms = ESK_MAX(largest_ms, segment->largest_ms);
    if (entry->direct_bytes > 0) {
        eski_batch_mark_written(partition, segment, &batch, size);
    } else {
        esk_tail_append(&partition->tail, &batch);
        entry->block = nullptr;
    }
    partition->next_offset = batch.end_offset;
    partition->records_in += batch.record_count;
    partition->bytes_in += size;
    if (eski_is_leading(partition)) {
        esk_counter_add(&partition->shard->metrics.records_produced, batch.record_count);
        esk_counter_add(&partition->shard->metrics.bytes_produced, size);
    }
    eski_segment_writer_track_tail(partition);
    if (!esk_list_empty(&partition->awaits)) {
        eski_awaits_wake(partition);
    }
}

/* Applies a named producer's batch. The window is updated first, because its data follows the batch
 * in the block that the tail takes. */
static enum esk_err apply_sequenced(struct esk_partition *partition, struct eski_entry *entry,
                                    struct esk_error *error) {
    struct eski_sequenced batch = {
        .payload = entry->entry.payload,
        .batch_bytes = entry->block->size,
        .index = entry->entry.index,
        .base_offset = entry->base_offset,
        .record_count = entry->record_count,
        .producer = entry->producer,
    };
    enum esk_err err = eski_producer_apply(&partition->producers, &batch, error);
    if (err != ESK_OK) {
        return err;
    }
    if (!esk_list_empty(&partition->awaits)) {
        eski_awaits_wake(partition);
    }
    if (batch.producer->forgotten) {
        eski_producer_release(batch.producer);
    }
    apply_batch(partition, entry, 0);
    return ESK_OK;
}

static enum esk_err apply_idempotent(struct esk_partition *partition, struct eski_entry *entry,
                                     struct esk_error *error) {
    struct esk_batch_header header;
    struct eski_producer_state_trailer trailer = {0};
    enum esk_err err = eski_producer_state_entry_read(entry->entry.payload, entry->block->size,
                                                      &header, &trailer, error);
    if (err == ESK_OK) {
        eski_producer_state_apply(&partition->producers, &header, &trailer, entry->entry.index);
        apply_batch(partition, entry, trailer.used_ms);
    }
    /* A follower creates producer states without a submit, so the limit is enforced here. */
    if (partition->replica != nullptr) {
        eski_producer_state_trim(partition->producers.index);
    }
    return err;
}

static enum esk_err apply_keyed(struct esk_partition *partition, struct eski_entry *entry,
                                struct esk_error *error) {
    enum esk_err err = eski_keyed_batch_apply(partition, entry, error);
    if (err == ESK_OK) {
        apply_batch(partition, entry, 0);
        eski_claims_update(partition); /* The next snapshot has the keys. */
    }
    return err;
}

static enum esk_err apply_copied(struct esk_partition *partition, struct eski_entry *entry,
                                 struct esk_error *error) {
    enum esk_err err =
        eski_mirrored_apply_batch(&partition->producers, &entry->entry, entry->block->size, error);
    if (err == ESK_OK) {
        apply_batch(partition, entry, 0);
    }
    return err;
}

static enum esk_err apply_copy_state(struct esk_partition *partition, const struct esk_entry *entry,
                                     struct esk_error *error) {
    uint64_t end_offset;
    enum esk_err err = eski_mirrored_apply_state(&partition->producers, entry, &end_offset, error);
    if (err == ESK_OK && partition->next_offset == 0 && end_offset > 0) {
        eski_empty_log_move(partition, end_offset, end_offset);
    }
    return err;
}

static enum esk_err read_offset(const struct eski_entry *entry, uint64_t *offset,
                                struct esk_error *error) {
    struct esk_reader reader = esk_reader(entry->entry.payload);
    *offset = esk_read_u64(&reader);
    if (reader.failed || esk_reader_left(&reader) != 0) {
        return esk_fail(error, ESK_ERR_CORRUPT, "entry %llu of kind %u has %zu bytes, not 8",
                        (unsigned long long)entry->entry.index, entry->entry.kind,
                        entry->entry.payload.size);
    }
    return ESK_OK;
}

void eski_segment_roll(struct esk_partition *partition, uint64_t index) {
    struct eski_segment *sealed = eski_active_segment(partition);
    sealed->sealed = true;
    sealed->end_offset = partition->next_offset;
    struct eski_segment *segment = eski_segment_add(partition, partition->next_offset);
    segment->roll_index = index;
    /* During replay (no journal is open), the newest record's time stands in for the clock. */
    segment->begun_ms = partition->shard->journal == nullptr ? partition->newest_ms
                                                             : esk_partition_time_ms(partition);
    eski_claims_add_segment(partition);
    ESK_REACHED(SEGMENT_ROLL);
}

static enum esk_err apply_roll(struct esk_partition *partition, const struct eski_entry *entry,
                               struct esk_error *error) {
    uint64_t offset;
    enum esk_err err = read_offset(entry, &offset, error);
    if (err == ESK_OK && offset != partition->next_offset) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "entry %llu begins a segment at %llu, not at %llu",
                       (unsigned long long)entry->entry.index, (unsigned long long)offset,
                       (unsigned long long)partition->next_offset);
    }
    if (err != ESK_OK) {
        return err;
    }
    struct eski_segment *active = eski_active_segment(partition);
    if (active->base_offset < offset) {
        eski_segment_roll(partition, entry->entry.index);
    } else { /* This replica has rolled already (replication/trimmed_records.c). */
        active->limit_bytes = partition->settings.segment_bytes;
    }
    return ESK_OK;
}

void eski_removed_records_report(struct esk_partition *partition, uint64_t first_offset) {
    const struct esk_log_shard_options *options = &partition->shard->options;
    if (!eski_is_leading(partition) || options->records_removed == nullptr) {
        return;
    }
    eski_timeline_update(partition);
    uint64_t end = esk_timeline_records_end(&partition->times.timeline, partition->log_start);
    if (end > first_offset) {
        options->records_removed(options->peers_context, partition->group_id, first_offset, end);
    }
}

static enum esk_err apply_log_start(struct esk_partition *partition, const struct eski_entry *entry,
                                    struct esk_error *error) {
    uint64_t offset;
    enum esk_err err = read_offset(entry, &offset, error);
    if (err == ESK_OK && partition->replica != nullptr) {
        partition->replica->committed_log_start =
            ESK_MAX(partition->replica->committed_log_start, offset);
    }
    if (err == ESK_OK && offset > partition->log_start) {
        uint64_t old_start = partition->log_start;
        partition->log_start = ESK_MIN(offset, partition->next_offset);
        eski_removed_records_report(partition, old_start);
        eski_producers_trim_aborted(&partition->producers, partition->log_start);
        esk_offset_set_remove(&partition->producers.holes, 0, partition->log_start);
        partition->shard->cleaner->log_start_applied(partition);
    }
    return err;
}

static enum esk_err apply_expire_producers(struct esk_partition *partition,
                                           const struct eski_entry *entry,
                                           struct esk_error *error) {
    uint64_t idle_index;
    enum esk_err err = read_offset(entry, &idle_index, error);
    if (err == ESK_OK) {
        eski_producer_state_expire(&partition->producers, idle_index);
        eski_producers_mark_changed(&partition->producers, entry->entry.index);
    }
    return err;
}

static enum esk_err apply_empty_stays(struct esk_partition *partition,
                                      const struct eski_entry *entry, struct esk_error *error) {
    eski_producers_mark_changed(&partition->producers, entry->entry.index);
    return read_offset(entry, &partition->producers.empty_stays_from, error);
}

/* Applies a configuration entry, unless recovery already found a later configuration. */
static enum esk_err apply_configuration(struct esk_partition *partition,
                                        const struct esk_entry *entry, struct esk_error *error) {
    struct esk_reader reader = esk_reader(entry->payload);
    struct esk_configuration configuration;
    esk_configuration_read(&reader, &configuration);
    if (reader.failed || configuration.index != entry->index) {
        return esk_fail(error, ESK_ERR_CORRUPT, "entry %llu is not a configuration",
                        (unsigned long long)entry->index);
    }
    if (configuration.index > partition->recovered.configuration.index) {
        partition->recovered.configuration = configuration;
    }
    return ESK_OK;
}

/* Returns whether this partition supports the entry kind. An unknown kind comes from a newer
 * version. */
static bool fits(const struct esk_partition *partition, enum esk_entry_kind kind) {
    switch (kind) {
    case ESK_ENTRY_TERM:
    case ESK_ENTRY_CONFIGURATION:
        return true;
    case ESK_ENTRY_BATCH:
    case ESK_ENTRY_PRODUCER:
    case ESK_ENTRY_SEGMENT_ROLL:
    case ESK_ENTRY_LOG_START:
    case ESK_ENTRY_IDEMPOTENT_BATCH:
    case ESK_ENTRY_EXPIRE_PRODUCERS:
    case ESK_ENTRY_KEEP_EMPTY_VALUES:
    case ESK_ENTRY_MANIFEST:
    case ESK_ENTRY_HOLES:
    case ESK_ENTRY_MIRRORED_BATCH:
    case ESK_ENTRY_KEYED_BATCH:
    case ESK_ENTRY_MIRRORED_STATE:
        return partition->machine == nullptr;
    default:
        return partition->machine != nullptr && partition->machine->entry_kind == kind;
    }
}

static enum esk_err apply_kind(struct esk_partition *partition, struct eski_entry *entry,
                               struct esk_error *error) {
    if (!fits(partition, entry->entry.kind)) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "group %llu has an entry of unknown kind %u at index %llu; a newer release "
                        "may have written it",
                        (unsigned long long)partition->group_id, entry->entry.kind,
                        (unsigned long long)entry->entry.index);
    }
    if (esk_entry_has_batch(entry->entry.kind) && entry->base_offset != partition->next_offset) {
        return esk_fail(error, ESK_ERR_CORRUPT, "entry %llu begins at offset %llu, not %llu",
                        (unsigned long long)entry->entry.index,
                        (unsigned long long)entry->base_offset,
                        (unsigned long long)partition->next_offset);
    }
    switch (entry->entry.kind) {
    case ESK_ENTRY_CONFIGURATION:
        return apply_configuration(partition, &entry->entry, error);
    case ESK_ENTRY_TERM:
        partition->epoch_start = partition->next_offset;
        return ESK_OK;
    case ESK_ENTRY_BATCH:
        apply_batch(partition, entry, 0);
        return ESK_OK;
    case ESK_ENTRY_PRODUCER:
        return apply_sequenced(partition, entry, error);
    case ESK_ENTRY_KEYED_BATCH:
        return apply_keyed(partition, entry, error);
    case ESK_ENTRY_SEGMENT_ROLL:
        return apply_roll(partition, entry, error);
    case ESK_ENTRY_LOG_START:
        return apply_log_start(partition, entry, error);
    case ESK_ENTRY_IDEMPOTENT_BATCH:
        return apply_idempotent(partition, entry, error);
    case ESK_ENTRY_EXPIRE_PRODUCERS:
        return apply_expire_producers(partition, entry, error);
    case ESK_ENTRY_MANIFEST:
        return eski_manifest_apply(partition, &entry->entry, error);
    case ESK_ENTRY_HOLES:
        return eski_holes_apply(partition, &entry->entry, error);
    case ESK_ENTRY_KEEP_EMPTY_VALUES:
        return apply_empty_stays(partition, entry, error);
    case ESK_ENTRY_MIRRORED_BATCH:
        return apply_copied(partition, entry, error);
    case ESK_ENTRY_MIRRORED_STATE:
        return apply_copy_state(partition, &entry->entry, error);
    default:
        partition->machine_changed = true;
        return partition->machine->ops->apply(partition->machine, &entry->entry, error);
    }
}

enum esk_err eski_apply(struct esk_partition *partition, struct eski_entry *entry,
                        struct esk_error *error) {
    ESK_ASSERT(entry->entry.index == partition->applied_index + 1);
    enum esk_err err = apply_kind(partition, entry, error);
    esk_block_release(entry->block);
    entry->block = nullptr;
    partition->applied_index = entry->entry.index;
    partition->applied_term = entry->entry.term;
    if (err == ESK_OK) {
        eski_partition_check_end(partition);
    }
    return err;
}
