/* SPDX-License-Identifier: Apache-2.0 */
/* Rebuilds the state that a damaged replica's snapshot lacks, from what its segments still tell:
 * open and aborted transactions, and the last batches of Kafka's producers. Without the aborted
 * transactions, readers would get their records, and compaction would let those records replace
 * committed ones. Blocks. */
#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/holes.h"
#include "partition/log/gaps.h"
#include "partition/producers/producer_state.h"
#include "partition/recovery/recovery.h"
#include "partition/salvage.h"
#include "storage/repair/patch.h"
#include "storage/repair/salvage.h"

struct scan {
    struct esk_partition *partition;
    const struct eski_segment *segment;
    uint64_t next_offset;
    /* The snapshot's transactions include the batches below this offset. */
    uint64_t known_offset;
    uint64_t cleaned_offset; /* Compaction has passed all offsets below it. */
    bool follows_damage;
    enum esk_err err; /* That of a search for spare batches. */
    struct esk_error *error;
};

/* --- Deriving producer state from the batches --- */

void eski_rebuild_drop_open(struct eski_producers *producers, uint64_t offset) {
    struct esk_participants *participants = &producers->transactions.participants;
    const struct esk_participant *open;
    while ((open = (const void *)esk_list_first(&participants->open)) != nullptr &&
           open->first_offset < offset) {
        esk_participants_remove(participants, open->producer_id);
    }
}

static void take_transactional(struct scan *scan, const struct esk_batch_header *header,
                               struct esk_slice batch) {
    struct eski_producers *producers = &scan->partition->producers;
    bool is_marker = (header->attributes & ESK_BATCH_CONTROL) != 0;
    const struct eski_producer_state_trailer trailer = {
        .used_ms = scan->segment->timestamp_ms,
        .serial = is_marker ? esk_marker_batch_serial(batch) : ESK_REBUILT_SERIAL,
        .commits = is_marker && esk_marker_batch_commits(batch),
    };
    struct eski_partition_recovery *recovery = scan->partition->recovery;
    recovery->has_rebuilt_state = recovery->has_rebuilt_transactions = true;
    eski_markers_precede(scan->partition, header, trailer.serial);
    producers->transactions.index = 0; /* All batches count as part of the checkpoint's entry. */
    eski_transactions_apply(&producers->transactions, header, &trailer,
                            scan->partition->applied_index);
    struct esk_participant *row =
        esk_u64_map_get(&producers->transactions.participants.by_id, (uint64_t)header->producer_id);
    if (row != nullptr && row->is_open && row->first_offset == (uint64_t)header->base_offset) {
        row->is_rebuilt = true;
    }
}

static void take_sequence(struct scan *scan, const struct esk_batch_header *header) {
    struct esk_partition *partition = scan->partition;
    int64_t age_ms = esk_partition_time_ms(partition) - scan->segment->timestamp_ms;
    if (header->base_sequence < 0 || age_ms > partition->shard->options.producer_expiry_ms ||
        partition->settings.mirror_phase != ESK_MIRROR_NONE) {
        return;
    }
    struct eski_producer_state *state =
        eski_producer_state_use(&partition->producers, (uint64_t)header->producer_id);
    const struct eski_last_batches *last = &state->applied;
    if (last->count == 0 || last->batches[0].base_offset < (uint64_t)header->base_offset) {
        const struct eski_producer_state_trailer trailer = {
            .begins_anew = last->epoch != header->producer_epoch,
            .used_ms = scan->segment->timestamp_ms,
            .owner = state->owner,
        };
        partition->recovery->has_rebuilt_state = true;
        state->index = 0;
        eski_producer_state_apply(&partition->producers, header, &trailer,
                                  partition->applied_index);
    }
    eski_producer_state_loaded(state);
}

/* Compaction removes commit markers. It works from the log's start and removes all aborted records
 * on its way, so the transactions whose records precede a removed batch have committed. A
 * catch-up and a round that skips segments preserve this (see esk_aborted_spans). */
static void note_removal_below(struct scan *scan, uint64_t offset) {
    if (offset >= scan->known_offset && !eski_segment_is_gap(scan->segment)) {
        eski_rebuild_drop_open(&scan->partition->producers, offset);
    }
}

static void take_intact(struct scan *scan, const struct esk_batch_header *header,
                        struct esk_slice batch) {
    scan->next_offset = esk_batch_end_offset(header);
    if (header->producer_id < 0 || header->record_count == 0) {
        return;
    }
    if ((header->attributes & ESK_BATCH_TRANSACTIONAL) &&
        (uint64_t)header->base_offset >= scan->known_offset) {
        take_transactional(scan, header, batch);
    }
    take_sequence(scan, header);
}

static void note_loss_below(struct scan *scan, uint64_t offset) {
    if (offset > scan->next_offset && offset <= scan->cleaned_offset) {
        note_removal_below(scan, offset);
    } else if (offset > ESK_MAX(scan->next_offset, scan->known_offset)) {
        eski_markers_note_loss(scan->partition, scan->next_offset, offset);
    }
}

/* Passes the offsets up to `end`, which the segment lacks. mend.c will add the same spares. */
static void pass_missing(struct scan *scan, uint64_t end) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer spares = {0};
    struct esk_batch_header header;
    size_t at = 0;
    if (end > scan->next_offset && scan->segment->revision > 0 && !scan->follows_damage) {
        note_removal_below(scan, end);
    } else if (end > scan->next_offset && scan->err == ESK_OK) {
        scan->err =
            eski_spares_find(scan->partition, (struct esk_offset_range){scan->next_offset, end},
                             &spares, scan->error);
        for (const uint8_t *batch; (batch = esk_batches_next(&spares, &at, &header)) != nullptr;) {
            note_loss_below(scan, (uint64_t)header.base_offset);
            take_intact(scan, &header, esk_slice(batch, header.size_bytes));
        }
        note_loss_below(scan, end);
    }
    scan->next_offset = ESK_MAX(scan->next_offset, end);
    scan->follows_damage = false;
}

/* A mirror's fillers also stand for records that its source has lost. Only in a compacted topic do
 * they show the source's compaction. */
static void take_batch(void *context, const struct esk_batch_header *header,
                       struct esk_slice batch) {
    struct scan *scan = context;
    if (header == nullptr) {
        scan->follows_damage = true;
        return;
    }
    pass_missing(scan, (uint64_t)header->base_offset);
    if (header->record_count == 0 && header->base_sequence == ESK_HOLE_MARK_SEQUENCE) {
        note_loss_below(scan, esk_batch_end_offset(header));
    } else if (header->record_count == 0 &&
               (scan->segment->revision > 0 ||
                (scan->partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) != 0)) {
        note_removal_below(scan, (uint64_t)header->base_offset);
    }
    take_intact(scan, header, batch);
}

uint64_t eski_rebuild_known_offset(const struct esk_partition *partition) {
    const struct eski_transactions *transactions = &partition->producers.transactions;
    const struct esk_aborted *aborted = &transactions->aborted;
    uint64_t end = aborted->count > 0 ? aborted->ranges[aborted->count - 1].marker_offset + 1 : 0;
    size_t position = 0;
    for (void *row;
         esk_u64_map_next(&transactions->participants.by_id, &position, nullptr, &row);) {
        end = ESK_MAX(end, ((const struct esk_participant *)row)->first_offset + 1);
    }
    return end;
}

/* Returns an offset below which the snapshot needs no additions. */
static uint64_t choose_scan_start(const struct esk_partition *partition, uint64_t known_offset) {
    uint64_t start = ESK_MAX(known_offset, partition->recovery->snapshot_offset);
    if (partition->recovery->has_lost_snapshot) {
        return 0;
    }
    const struct esk_link *states = &partition->producers.states;
    for (struct esk_link *link = states->next; link != states; link = link->next) {
        const struct eski_producer_state *state =
            ESK_CONTAINER(link, struct eski_producer_state, in_partition);
        start = ESK_MAX(start, state->applied.batches[0].base_offset);
    }
    return start;
}

/* A running node repairs a file's header by itself, and then serves the batches behind it. */
static enum esk_err visit_batches(struct scan *scan, const struct esk_segment_summary *summary,
                                  struct esk_error *error) {
    const struct esk_storage *storage = scan->partition->shard->options.storage;
    const uint64_t group_id = scan->partition->group_id;
    const struct esk_segment_file file = {.base_offset = summary->base_offset,
                                          .revision = summary->revision};
    if (!eski_keeps_all(scan->partition->shard) &&
        esk_segment_sealed_bytes(storage, group_id, &file) > 0) {
        /* After a failure, the segment counts as damaged. */
        (void)!esk_segment_patch_header(storage, group_id, file.base_offset, file.revision,
                                        &(bool){false}, &(struct esk_error){});
    }
    return esk_segment_visit_batches(storage, group_id, summary, take_batch, scan, error);
}

static enum esk_err scan_segment(struct scan *scan, struct esk_error *error) {
    struct esk_partition *partition = scan->partition;
    const struct eski_segment *segment = scan->segment;
    const struct esk_buffer *heads = &partition->recovery->last_heads;
    const struct esk_segment_summary summary = {.base_offset = segment->base_offset,
                                                .end_offset = segment->end_offset,
                                                .bytes = segment->bytes,
                                                .revision = segment->revision};
    if (segment == eski_active_segment(partition) && heads->size > 0) {
        for (size_t at = 0, size; at < heads->size; at += size) {
            struct esk_batch_header header;
            ESK_ASSERT(esk_batch_parse_stored(heads->data + at, UINT32_MAX, &header) == nullptr);
            size =
                header.attributes & ESK_BATCH_CONTROL ? header.size_bytes : ESK_BATCH_HEADER_BYTES;
            take_batch(scan, &header, esk_slice(heads->data + at, size));
        }
        return ESK_OK;
    }
    enum esk_err err = segment->bytes == 0 ? ESK_OK : visit_batches(scan, &summary, error);
    if (err == ESK_OK && (segment->revision > 0 || scan->next_offset == segment->end_offset)) {
        esk_offset_set_add(&partition->recovery->verified, segment->base_offset,
                           segment->base_offset + 1);
    }
    scan->follows_damage |= err == ESK_ERR_CORRUPT && scan->next_offset <= segment->base_offset;
    pass_missing(scan, segment->end_offset);
    return err == ESK_ERR_CORRUPT ? ESK_OK : err;
}

static enum esk_err scan_from(struct esk_partition *partition, uint64_t start,
                              struct esk_error *error) {
    struct eski_producers *producers = &partition->producers;
    struct scan scan = {partition, .known_offset = eski_rebuild_known_offset(partition),
                        .error = error};
    enum esk_err err = esk_cleaned_load(partition->shard->options.storage, partition->group_id,
                                        &scan.cleaned_offset, nullptr, error);
    for (size_t i = 0; i < partition->segment_count && err == ESK_OK; i++) {
        scan.segment = partition->segments[i];
        scan.next_offset = scan.segment->base_offset;
        err = scan.segment->end_offset > start ? scan_segment(&scan, error) : ESK_OK;
        err = err ? err : scan.err;
    }
    esk_buffer_fini(&partition->recovery->last_heads);
    if (partition->settings.mirror_phase == ESK_MIRROR_FOLLOWING) {
        eski_rebuild_drop_open(producers, UINT64_MAX); /* No coordinator here would end them. */
    }
    partition->recovery->has_rebuilt_state |= partition->recovery->has_lost_snapshot;
    if (partition->recovery->has_rebuilt_state && producers->empty_stays_from == UINT64_MAX) {
        producers->empty_stays_from = 0; /* An empty value may be a Kafka client's. */
    }
    eski_producers_count_aborted(producers);
    return err;
}

enum esk_err eski_rebuild_producers(struct esk_partition *partition, struct esk_error *error) {
    return scan_from(partition, choose_scan_start(partition, eski_rebuild_known_offset(partition)),
                     error);
}

static bool has_range(const struct esk_aborted *aborted, const struct esk_aborted_range *range) {
    ESK_CLEANUP(esk_aborted_fini)
    struct esk_aborted ahead = esk_aborted_view(aborted, range->marker_offset);
    return ahead.count > 0 && ahead.ranges[0].marker_offset == range->marker_offset &&
           ahead.ranges[0].producer_id == range->producer_id &&
           ahead.ranges[0].first_offset <= range->first_offset;
}

/* The snapshot's real aborts stay, and so do the serial numbers of the open transactions. Those
 * that began before the first local segment stay open until the scan finds their markers. */
enum esk_err eski_rebuild_transactions(struct esk_partition *partition, struct esk_error *error) {
    struct eski_transactions *transactions = &partition->producers.transactions;
    ESK_CLEANUP(esk_aborted_fini)
    struct esk_aborted old = esk_aborted_view(&transactions->aborted, 0);
    struct esk_participants open;
    esk_participants_init(&open);
    ESK_PARTICIPANTS_EACH(row, &transactions->participants.open) {
        esk_participants_put(&open, row);
    }
    const uint64_t index = transactions->index;
    eski_transactions_fini(transactions);
    eski_transactions_init(transactions);
    transactions->index = index; /* Without an index, a snapshot omits the transactions. */
    ESK_PARTICIPANTS_EACH(row, &open.open) {
        if (row->first_offset < partition->segments[0]->base_offset) {
            esk_participants_put(&transactions->participants, row);
        }
    }
    partition->recovery->has_rebuilt_state = true;
    enum esk_err err = scan_from(partition, 0, error);
    for (size_t i = 0; i < old.count; i++) {
        const struct esk_aborted_range *range = &old.ranges[i];
        if (!has_range(&transactions->aborted, range) &&
            (range->stable_offset != ESKI_STABLE_OFFSET_OF_GUESS ||
             range->first_offset < partition->segments[0]->base_offset)) {
            esk_aborted_add(&transactions->aborted, range);
        }
    }
    ESK_PARTICIPANTS_EACH(row, &open.open) {
        struct esk_participant *found =
            esk_u64_map_get(&transactions->participants.by_id, row->producer_id);
        if (found != nullptr && found->is_open && found->first_offset == row->first_offset) {
            found->serial = row->serial;
            found->is_rebuilt = row->is_rebuilt;
        }
    }
    esk_participants_fini(&open);
    eski_producers_count_aborted(&partition->producers);
    return err;
}

enum esk_rebuilt_transactions
esk_partition_rebuilt_transactions(const struct esk_partition *partition) {
    if (!partition->recovery->has_rebuilt_transactions) {
        return ESK_TRANSACTIONS_AS_STORED;
    }
    return partition->recovery->is_from_files || partition->shard->is_salvaged ||
                   partition->recovery->undecided.size > 0
               ? ESK_TRANSACTIONS_FROM_PART_OF_LOG
               : ESK_TRANSACTIONS_FROM_WHOLE_LOG;
}

/* --- Storing the rebuilt state --- */

void eski_rebuild_forget_lost(struct esk_partition *partition) {
    struct eski_partition_recovery *recovery = partition->recovery;
    struct eski_producers *producers = &partition->producers;
    const uint64_t end = ESK_MAX(partition->next_offset, recovery->uploaded_end);
    recovery->has_rebuilt_state |= eski_producers_forget_lost(producers, end, UINT64_MAX);
    if (recovery->has_raised_log_start) {
        const uint64_t start =
            recovery->uploaded_end > 0 ? recovery->uploaded_start : partition->log_start;
        if (start > recovery->true_log_start) {
            recovery->has_rebuilt_state |= eski_producers_forget_lost(producers, 0, start);
        }
    }
}

enum esk_err eski_rebuild_store(struct esk_partition *partition, struct esk_error *error) {
    struct esk_checkpoint *checkpoint = &partition->checkpoint;
    struct esk_buffer snapshot = {0};
    ESK_ASSERT(checkpoint->applied_index == partition->applied_index);
    eski_producers_mark_changed(&partition->producers, partition->applied_index);
    eski_applied_encode(partition, &snapshot);
    enum esk_err err = esk_snapshot_store(partition->shard->options.storage, partition->group_id,
                                          partition->applied_index, partition->applied_term,
                                          esk_buffer_slice(&snapshot), error);
    esk_buffer_fini(&snapshot);
    checkpoint->log_start_offset = partition->log_start;
    checkpoint->snapshot_index =
        err == ESK_OK ? partition->applied_index : checkpoint->snapshot_index;
    partition->recovery->has_rebuilt_state = false;
    /* A lost replica must not keep its node from starting on a full disk. */
    bool is_lost = partition->recovered.voted_for == ESK_VOTE_LOST;
    return err == ESK_ERR_NO_SPACE && is_lost ? ESK_OK : err;
}
