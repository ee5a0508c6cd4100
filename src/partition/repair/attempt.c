/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one attempt to repair a file, and repairs segments in place. The terms are defined in
 * repair_private.h.
 *
 * Until compaction rewrites it, a segment has the same bytes on every replica. The attempt reads
 * the segment batch by batch. At each damaged batch it gets the original from another copy, writes
 * it over the damage, and verifies it again. A place that no copy can supply stays as it is and the
 * attempt continues behind it, so two replicas with damage in different places repair each other.
 * If either side has compacted the segment, rewrite.c takes over. A copy in this node's lost/
 * folder is tried before all others (from_set_aside.c).
 *
 * Jobs run on the shard's writer thread, which orders them with appends and removals. */
#include "partition/repair/repair_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/record_batch.h"
#include "partition/follower_reads.h"
#include "partition/log/active_index.h"
#include "storage/repair/audit.h"
#include "storage/repair/patch.h"

#include <stdlib.h>

/* The attempt ends after this many damaged places in the segment that no copy can supply, since the
 * rest is probably damaged too. */
#define UNREPAIRED_PLACES_MAX 16

/* --- Running an attempt's jobs and ending the attempt --- */

static void job_returned(struct eski_job *job) {
    struct eski_repair_attempt *attempt = ESK_CONTAINER(job, struct eski_repair_attempt, job);
    if (attempt->err == ESK_ERR_IO) {
        eski_shard_fail(attempt->partition->shard, &attempt->error);
    }
    attempt->then(attempt);
}

static void run_job(struct eski_job *job) {
    struct eski_repair_attempt *attempt = ESK_CONTAINER(job, struct eski_repair_attempt, job);
    attempt->err = attempt->work(attempt);
}

static void start_job(struct eski_repair_attempt *attempt,
                      enum esk_err (*work)(struct eski_repair_attempt *attempt),
                      void (*then)(struct eski_repair_attempt *attempt)) {
    attempt->work = work;
    attempt->then = then;
    eski_job_start(&attempt->job, attempt->job.shard->writer, run_job, job_returned);
}

void eski_attempt_run(struct eski_repair_attempt *attempt,
                      enum esk_err (*work)(struct eski_repair_attempt *attempt),
                      void (*then)(struct eski_repair_attempt *attempt)) {
    const struct esk_partition *partition = attempt->partition;
    if (!eski_is_serving(partition) || eski_cleaning_is_stopping(partition->shard)) {
        eski_attempt_fail(attempt, "the replica is stopping or installing a snapshot");
    } else {
        start_job(attempt, work, then);
    }
}

static enum esk_err close_files(struct eski_repair_attempt *attempt) {
    if (attempt->outcome == ESKI_REPAIR_FAILED && !attempt->file.is_snapshot) {
        eski_mention_set_aside(attempt);
    }
    esk_rewriter_destroy(attempt->rewriter);
    if (attempt->io != nullptr) {
        eski_segment_read_destroy(attempt->io);
    }
    return ESK_OK;
}

/* Drops the segment's cached file handle and index. The handle may refer to a replaced file or
 * cache a damaged last block. An index built while the segment was damaged lacks batches. */
static void forget_damaged_state(struct eski_repair_attempt *attempt) {
    struct esk_partition *partition = attempt->partition;
    struct eski_segment *segment = eski_segment_named(partition, attempt->file);
    if (segment == nullptr) {
        return;
    }
    eski_segment_forget_file(partition->shard, segment);
    partition->log_version = 0;
    segment->has_other_damage = false;
    if ((attempt->outcome == ESKI_REPAIR_DONE || attempt->adds_checksums) &&
        !eski_file_lock_has(partition, ESKI_USE_ANY_FLUSH)) {
        eski_segment_drop_index(partition->shard, segment);
    }
}

static void destroy_attempt(struct eski_repair_attempt *attempt) {
    struct esk_partition *partition = attempt->partition;
    struct esk_log_shard *shard = partition->shard;
    if (attempt->has_patched || attempt->had_bad_header || attempt->had_bad_index ||
        attempt->adds_checksums) {
        forget_damaged_state(attempt);
    }
    eski_file_lock_release(partition, ESKI_USE_REPAIR);
    shard->repairs->attempt = nullptr;
    eski_damage_complete(shard, attempt->damage, attempt->outcome, attempt->error.text);
    if (partition->machine == nullptr && eski_is_serving(partition) &&
        !eski_cleaning_is_stopping(shard)) {
        shard->cleaner->log_start_applied(partition);
    }
    esk_block_release(attempt->remote.batches);
    esk_buffer_fini(&attempt->snapshot);
    esk_buffer_fini(&attempt->matched);
    free(attempt);
    eski_partition_release(partition);
    eski_gate_leave(shard);
}

void eski_attempt_end(struct eski_repair_attempt *attempt, enum eski_repair_outcome outcome) {
    attempt->outcome = outcome;
    start_job(attempt, close_files, destroy_attempt);
}

void eski_attempt_fail(struct eski_repair_attempt *attempt, const char *reason) {
    esk_error_set(&attempt->error, ESK_ERR_UNAVAILABLE, "%s", reason);
    eski_attempt_end(attempt, ESKI_REPAIR_FAILED);
}

static void confirm(struct eski_repair_attempt *attempt, const char *detail) {
    eski_damage_confirm(attempt->partition->shard, attempt->damage, detail);
}

/* --- Rebuilding a segment's index --- */

static enum esk_err reindex(struct eski_repair_attempt *attempt) {
    return esk_segment_reindex(attempt->io->file, &attempt->summary, &attempt->error);
}

/* Ends the attempt after the index was rebuilt. An attempt that only added header checksums counts
 * as not needed; if it failed, the next scrub tries again. */
static void reindexed(struct eski_repair_attempt *attempt) {
    enum eski_repair_outcome outcome =
        attempt->err == ESK_OK ? ESKI_REPAIR_DONE : ESKI_REPAIR_FAILED;
    eski_attempt_end(attempt, attempt->adds_checksums ? ESKI_REPAIR_NOT_NEEDED : outcome);
}

bool eski_lacks_header_checksums(const struct eski_segment_read *io) {
    return io->revision > 0 && io->index.count > 0 && io->index.head_count == 0;
}

static void finish_segment(struct eski_repair_attempt *attempt) {
    const struct eski_segment *segment = eski_segment_at(attempt->partition, attempt->file.number);
    bool was_sound = !attempt->has_patched && !attempt->had_bad_header && !attempt->had_bad_index;
    attempt->adds_checksums = was_sound && attempt->unrepaired_places == 0 && segment->stored &&
                              eski_lacks_header_checksums(attempt->io);
    if (attempt->unrepaired_places > 0) {
        eski_attempt_fail(attempt, "neither another replica nor tiered storage has an intact copy");
    } else if (was_sound && !attempt->adds_checksums) {
        eski_attempt_end(attempt, ESKI_REPAIR_NOT_NEEDED);
    } else if (!segment->stored) {
        eski_attempt_end(attempt, ESKI_REPAIR_DONE);
    } else {
        attempt->summary = (struct esk_segment_summary){.base_offset = segment->base_offset,
                                                        .end_offset = segment->end_offset,
                                                        .bytes = segment->bytes,
                                                        .timestamp_ms = segment->timestamp_ms,
                                                        .horizon_ms = segment->horizon_ms,
                                                        .revision = segment->revision};
        eski_attempt_run(attempt, reindex, reindexed);
    }
}

/* --- Verifying batches and overwriting damaged ones --- */

enum esk_err eski_verify_next(struct eski_segment_read *io, struct esk_error *error) {
    io->flags = ESK_READ_FILL_UNREADABLE; /* The repair needs the position of the damage. */
    enum esk_err err = eski_segment_read_blocking(io);
    if (err != ESK_OK) {
        *error = io->error;
    }
    return eski_is_damage(err) ? ESK_ERR_CORRUPT : err;
}

static enum esk_err verify(struct eski_repair_attempt *attempt) {
    struct eski_segment_read *io = attempt->io;
    io->size = ESKI_SEGMENT_READ_BYTES_MAX;
    enum esk_err err = eski_verify_next(io, &attempt->error);
    attempt->is_at_end = err == ESK_OK && (io->to == io->from || !eski_segment_read_advance(io));
    return err;
}

/* Skips unrepairable damage by seeking to the next index entry. */
static enum esk_err skip_damage(struct eski_repair_attempt *attempt) {
    struct eski_segment_read *io = attempt->io;
    if (!io->indexed && io->file != nullptr) {
        io->indexed =
            esk_index_build(io->file, io->end_offset, io->bytes_end, &io->index, nullptr) == ESK_OK;
    }
    size_t next = esk_index_count_up_to(&io->index, io->offset - io->base_offset);
    attempt->is_at_end = next == io->index.count;
    if (!attempt->is_at_end) {
        io->offset = io->base_offset + io->index.entries[next].offset_delta;
        eski_segment_read_seek(io, &io->index);
    }
    return ESK_OK;
}

static enum esk_err patch(struct eski_repair_attempt *attempt) {
    struct eski_segment_read *io = attempt->io;
    enum esk_err err = esk_segment_patch(io->file, io->position, attempt->bytes, &attempt->error);
    return err == ESK_OK ? verify(attempt) : err;
}

/* Returns whether a batch that looks compacted must have come so from a mirror's source. No replica
 * has compacted a segment that is still active on a replica that is up to date. */
static bool holds_uncompacted_copy(const struct eski_segment_read *io) {
    struct esk_partition *partition = io->partition;
    return partition->producers.copy != nullptr &&
           eski_active_segment(partition)->base_offset == io->base_offset &&
           (eski_is_leading(partition) || esk_partition_admit_follower_read(partition));
}

/* Returns the size of the leading batches that are unchanged since they were produced and that
 * continue the segment at the damaged position. Compaction changes a batch only by removing records
 * or setting its delete horizon, so those are the changes checked for. */
static size_t original_bytes(const struct eski_segment_read *io, const struct esk_block *batches) {
    struct esk_batch_header header;
    uint64_t offset = io->due_offset;
    bool is_copy = holds_uncompacted_copy(io);
    size_t size = 0;
    for (; size < batches->size; size += header.size_bytes) {
        ESK_ASSERT(esk_batch_parse_stored(batches->data + size, batches->size - size, &header) ==
                   nullptr);
        bool is_original = (uint64_t)header.base_offset == offset &&
                           (is_copy || (header.record_count - 1 == header.last_offset_delta &&
                                        (header.attributes & ESK_BATCH_DELETE_HORIZON) == 0));
        if ((!is_original && !ESK_MUTATED(PATCH_TAKES_COMPACTED)) ||
            io->position + size + header.size_bytes > io->bytes_end) {
            break;
        }
        offset += (uint64_t)header.last_offset_delta + 1;
    }
    return size;
}

static void verified(struct eski_repair_attempt *attempt);

/* Returns whether the read has stopped at a damaged batch that this attempt has not overwritten. */
static bool can_patch(const struct eski_repair_attempt *attempt) {
    const struct eski_segment_read *io = attempt->io;
    return io->file != nullptr && !io->load_index &&
           !(attempt->has_patched && attempt->patched_position == io->position);
}

static void begin_patch(struct eski_repair_attempt *attempt, struct esk_slice batches) {
    attempt->bytes = batches;
    attempt->has_patched = true;
    attempt->patched_position = attempt->io->position;
    eski_attempt_run(attempt, patch, verified);
}

static void original_arrived(struct eski_repair_read *remote, enum esk_err err) {
    struct eski_repair_attempt *attempt = ESK_CONTAINER(remote, struct eski_repair_attempt, remote);
    if (err == ESK_ERR_NOT_FOUND && ++attempt->unrepaired_places < UNREPAIRED_PLACES_MAX) {
        eski_attempt_run(attempt, skip_damage, verified);
        return;
    }
    if (err != ESK_OK) {
        eski_attempt_fail(attempt, "no other replica has supplied an intact copy");
        return;
    }
    size_t size = original_bytes(attempt->io, remote->batches);
    if (size == 0) {
        eski_rewrite_begin(attempt);
    } else {
        begin_patch(attempt, esk_slice(remote->batches->data, size));
    }
}

static void choose_source(struct eski_repair_attempt *attempt) {
    const struct eski_segment_read *io = attempt->io;
    if (attempt->matched.size > 0) {
        begin_patch(attempt, esk_buffer_slice(&attempt->matched));
    } else if (!attempt->has_other_copy) {
        eski_attempt_fail(attempt,
                          "there is no other copy: no live replica, and no tiered storage");
    } else if (io->revision > 0 || !can_patch(attempt)) {
        eski_rewrite_begin(attempt);
    } else {
        esk_block_release(attempt->remote.batches);
        attempt->remote.offset = io->offset;
        attempt->remote.end_offset = io->end_offset;
        attempt->remote.may_use_remote = true;
        attempt->remote.done = original_arrived;
        eski_repair_read_begin(&attempt->remote);
    }
}

static void repair_batch(struct eski_repair_attempt *attempt) {
    if (attempt->unrepaired_places == 0) {
        attempt->damage->offset = attempt->io->offset;
    }
    confirm(attempt, attempt->error.text);
    if (attempt->file.number == attempt->partition->checkpoint.segment_offset) {
        eski_active_index_discard(attempt->partition);
    }
    attempt->matched.size = 0;
    if (can_patch(attempt)) {
        eski_attempt_run(attempt, eski_match_set_aside, choose_source);
    } else {
        choose_source(attempt);
    }
}

static void verified(struct eski_repair_attempt *attempt) {
    if (attempt->err == ESK_ERR_CORRUPT) {
        repair_batch(attempt);
    } else if (attempt->err != ESK_OK) {
        eski_attempt_end(attempt, ESKI_REPAIR_FAILED);
    } else if (attempt->is_at_end) {
        finish_segment(attempt);
    } else {
        eski_attempt_run(attempt, verify, verified);
    }
}

/* --- Starting an attempt to repair a file --- */

/* Checks the segment's index and restores a damaged file header. If there is no other copy, a
 * missing or foreign file is left for the operator. */
static enum esk_err open_segment(struct eski_repair_attempt *attempt) {
    const struct eski_file_name *file = &attempt->file;
    enum esk_err err = ESK_OK;
    if (attempt->is_stored) {
        attempt->had_bad_index = eski_is_damage(esk_segment_check_index(
            attempt->storage, file->group_id, file->number, file->revision, &attempt->error));
    }
    const struct esk_run run = {.segment_offset = file->number, .revision = file->revision};
    if (attempt->has_other_copy ||
        esk_run_header_is_damaged(attempt->storage, file->group_id, &run)) {
        (void)esk_cleaned_load(attempt->storage, file->group_id, &attempt->cleaned_offset, nullptr,
                               nullptr);
        err = esk_segment_patch_header(attempt->storage, file->group_id, file->number,
                                       file->revision, &attempt->had_bad_header, &attempt->error);
    }
    if (err == ESK_OK && attempt->may_fill && attempt->fill.segment.bytes > 0) {
        ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set filled = {};
        const bool writes = true;
        err = esk_set_aside_fill(attempt->storage, file->group_id, &attempt->fill, writes, &filled,
                                 &attempt->error);
        attempt->has_patched = filled.count > 0;
        attempt->patched_position = UINT64_MAX;
    }
    return err;
}

static void opened(struct eski_repair_attempt *attempt) {
    struct esk_partition *partition = attempt->partition;
    struct eski_segment *segment = eski_segment_at(partition, attempt->file.number);
    attempt->damage->offset = segment->base_offset;
    attempt->damage->end_offset = segment->end_offset;
    if (attempt->had_bad_index) {
        confirm(attempt, attempt->error.text);
    }
    if (attempt->had_bad_header) {
        confirm(attempt, "the segment's file is missing, or its header is damaged");
    }
    if (attempt->had_bad_header || attempt->has_patched) {
        eski_segment_forget_file(partition->shard, segment);
    }
    if (attempt->err != ESK_OK) {
        eski_attempt_end(attempt, ESKI_REPAIR_FAILED);
        return;
    }
    /* Other replicas do not serve offsets below the log start. */
    uint64_t start = partition->log_start;
    if (!eski_file_has_retained_records(partition, segment)) {
        eski_attempt_end(attempt, ESKI_REPAIR_NOT_NEEDED);
        return;
    }
    attempt->io =
        eski_segment_read_create(partition, segment, ESK_MAX(start, segment->base_offset));
    eski_attempt_run(attempt, verify, verified);
}

static void begin_with_files(struct eski_file_waiter *waiter) {
    struct eski_repair_attempt *attempt = ESK_CONTAINER(waiter, struct eski_repair_attempt, waiter);
    struct esk_partition *partition = attempt->partition;
    if (!eski_file_lock_take(waiter)) {
        return;
    }
    if (attempt->file.is_snapshot) {
        eski_snapshot_repair(attempt);
    } else {
        attempt->is_stored = eski_segment_at(partition, attempt->file.number)->stored;
        attempt->has_other_copy = eski_has_other_copy(partition, attempt->file.number);
        for (size_t i = 0; i < partition->segment_count; i++) {
            if (partition->segments[i]->base_offset == attempt->file.number) {
                attempt->fill = eski_set_aside_request(partition, i);
            }
        }
        attempt->may_fill = attempt->damage->may_fill;
        attempt->damage->may_fill = false;
        eski_attempt_run(attempt, open_segment, opened);
    }
}

void eski_attempt_begin(struct esk_partition *partition, struct eski_damage *damage) {
    struct eski_repair_attempt *attempt = esk_alloc_zeroed(1, sizeof(*attempt));
    attempt->partition = attempt->remote.partition = partition;
    attempt->damage = damage;
    attempt->file = damage->file;
    attempt->storage = partition->shard->options.storage;
    attempt->job = eski_partition_job(partition);
    eski_gate_enter(partition->shard);
    eski_partition_retain(partition);
    partition->shard->repairs->attempt = attempt;
    eski_file_lock_wait(&attempt->waiter, partition, ESKI_USE_REPAIR, begin_with_files);
    /* During an installation, the attempt must fail before the segments are replaced. */
    begin_with_files(&attempt->waiter);
}
