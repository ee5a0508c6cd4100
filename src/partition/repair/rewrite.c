/* SPDX-License-Identifier: Apache-2.0 */
/* Repairs a segment that this replica or the source replica has compacted. Replicas compact
 * independently, so their bytes differ. The segment is therefore written as its next revision, from
 * this replica's intact batches and the source's batches for the rest. If neither has some offset,
 * the attempt fails and the old file stays. The terms are defined in repair_private.h.
 *
 * Mixing two compaction states must not resurrect a deleted key. Take a value V at offset 5 and its
 * tombstone T at offset 90:
 * - This replica has removed both, and the damage is near 5. A source that still has V would supply
 *   it. So the source must have compacted at least as far as this replica.
 * - The source has removed both, this replica neither, and the damage is near 90. V would stay here
 *   without T. So if this replica has not yet compacted the damaged segment, all segments up to and
 *   including it are taken from a single source, in ascending order as in compaction. */
#include "partition/repair/repair_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/record_batch.h"

static void copy_next(struct eski_repair_attempt *attempt);
static void begin_segment(struct eski_repair_attempt *attempt, uint64_t offset);

static bool has_failed(struct eski_repair_attempt *attempt) {
    if (attempt->err != ESK_OK) {
        eski_attempt_end(attempt, ESKI_REPAIR_FAILED);
    }
    return attempt->err != ESK_OK;
}

/* --- Switching to the repaired segment's new file --- */

static enum esk_err remove_old_file(struct eski_repair_attempt *attempt) {
    return esk_segment_remove_revision(attempt->storage, attempt->file.group_id,
                                       attempt->input.base_offset, attempt->input.revision,
                                       &attempt->error);
}

/* If the old file could not be removed, a retention pass removes it. */
static void old_file_removed(struct eski_repair_attempt *attempt) {
    if (attempt->input.base_offset == attempt->file.number) {
        eski_attempt_end(attempt, ESKI_REPAIR_DONE);
    } else {
        begin_segment(attempt, attempt->input.end_offset);
    }
}

static enum esk_err commit(struct eski_repair_attempt *attempt) {
    /* The new revision replaces the old one, so it must cover the segment's whole offset range. */
    ESK_ASSERT(attempt->cursor >= attempt->input.end_offset || ESK_MUTATED(REPAIR_DROPS_RECORDS));
    enum esk_err err = esk_rewriter_commit(attempt->rewriter, &attempt->result, &attempt->error);
    esk_rewriter_destroy(attempt->rewriter);
    attempt->rewriter = nullptr;
    return err;
}

static void committed(struct eski_repair_attempt *attempt) {
    struct esk_partition *partition = attempt->partition;
    if (attempt->result.rewritten) {
        size_t first = 0;
        while (partition->segments[first]->base_offset != attempt->input.base_offset) {
            first++;
            ESK_ASSERT(first < partition->segment_count);
        }
        /* Nothing else has rewritten the segment meanwhile, and it keeps its offset range. */
        ESK_ASSERT(partition->segments[first]->revision == attempt->input.revision);
        const struct eski_segment *segment =
            eski_segments_adopt(partition, first, 1, &attempt->result);
        ESK_ASSERT(segment->end_offset == attempt->input.end_offset);
        ESK_ASSERT(segment->revision > attempt->input.revision);
        eski_partition_check(partition);
        attempt->result.rewritten = false;
    }
    if (!has_failed(attempt)) {
        eski_attempt_run(attempt, remove_old_file, old_file_removed);
    }
}

/* --- Copying batches into the new revision --- */

/* Appends attempt->bytes, and moves the cursor to next_offset. */
static enum esk_err append_batches(struct eski_repair_attempt *attempt, uint64_t next_offset) {
    if (attempt->bytes.size > 0 && esk_load_u64(attempt->bytes.data) < attempt->appended_end) {
        return esk_fail(&attempt->error, ESK_ERR_CONFLICT,
                        "the replicas disagree about the batch at offset %llu",
                        (unsigned long long)attempt->cursor);
    }
    attempt->cursor = attempt->appended_end = next_offset;
    return esk_rewriter_append(attempt->rewriter, attempt->bytes, &attempt->error);
}

static enum esk_err copy_remote(struct eski_repair_attempt *attempt) {
    const struct eski_repair_read *remote = &attempt->remote;
    attempt->bytes = esk_slice(remote->batches->data, remote->batches->size);
    return append_batches(attempt, remote->next_offset);
}

/* Copies this replica's batches at the cursor, or returns ESK_ERR_CORRUPT if they are damaged. With
 * prefers_remote this replica is only a fallback, so it copies as few batches as possible. */
static enum esk_err copy_local(struct eski_repair_attempt *attempt) {
    struct eski_segment_read *io = attempt->io;
    io->from = io->to = 0;
    io->offset = attempt->cursor;
    io->size = attempt->prefers_remote ? ESK_BATCH_HEADER_BYTES : ESKI_SEGMENT_READ_BYTES_MAX;
    io->load_index = !io->indexed;
    eski_segment_read_seek(io, &io->index);
    enum esk_err err = eski_verify_next(io, &attempt->error);
    if (err != ESK_OK) {
        return err;
    }
    attempt->bytes = io->to > io->from ? esk_slice(io->block->data + io->from, io->to - io->from)
                                       : esk_slice(nullptr, 0);
    return append_batches(attempt, io->next_offset);
}

static void fail_for_lack_of_copy(struct eski_repair_attempt *attempt) {
    if (ESK_MUTATED(REPAIR_DROPS_RECORDS)) {
        eski_attempt_run(attempt, commit, committed);
    } else {
        eski_attempt_fail(attempt, "the other replica has not supplied an intact copy");
    }
}

static void read_remote(struct eski_repair_attempt *attempt, uint64_t offset, uint64_t end_offset,
                        void (*done)(struct eski_repair_read *remote, enum esk_err err)) {
    esk_block_release(attempt->remote.batches);
    attempt->remote.offset = offset;
    attempt->remote.end_offset = end_offset;
    attempt->remote.done = done;
    eski_repair_read_begin(&attempt->remote);
}

static void copied_local(struct eski_repair_attempt *attempt);

static void remote_arrived(struct eski_repair_read *remote, enum esk_err err) {
    struct eski_repair_attempt *attempt = ESK_CONTAINER(remote, struct eski_repair_attempt, remote);
    if (err == ESK_OK) {
        eski_attempt_run(attempt, copy_remote, copy_next);
    } else if (err == ESK_ERR_NOT_FOUND && attempt->prefers_remote) {
        eski_attempt_run(attempt, copy_local, copied_local);
    } else {
        fail_for_lack_of_copy(attempt);
    }
}

static void copied_local(struct eski_repair_attempt *attempt) {
    if (attempt->err != ESK_ERR_CORRUPT) {
        copy_next(attempt);
    } else if (attempt->prefers_remote) {
        fail_for_lack_of_copy(attempt);
    } else {
        read_remote(attempt, attempt->cursor, attempt->input.end_offset, remote_arrived);
    }
}

static void copy_next(struct eski_repair_attempt *attempt) {
    if (has_failed(attempt)) {
        return;
    }
    if (attempt->cursor >= attempt->input.end_offset) {
        eski_attempt_run(attempt, commit, committed);
    } else if (attempt->prefers_remote) {
        read_remote(attempt, attempt->cursor, attempt->input.end_offset, remote_arrived);
    } else {
        eski_attempt_run(attempt, copy_local, copied_local);
    }
}

/* --- Choosing the segments to rewrite and their source --- */

static enum esk_err create_file(struct eski_repair_attempt *attempt) {
    return esk_rewriter_create(attempt->storage, attempt->file.group_id, &attempt->input,
                               attempt->summary.timestamp_ms, &attempt->rewriter, &attempt->error);
}

/* Starts rewriting the segment that holds `offset`. Records below the log start are left out. */
static void begin_segment(struct eski_repair_attempt *attempt, uint64_t offset) {
    struct esk_partition *partition = attempt->partition;
    offset = ESK_MAX(offset, partition->log_start);
    const struct eski_segment *segment = eski_segment_at(partition, offset);
    if (segment->base_offset > attempt->file.number) {
        /* Retention has deleted the damaged segment meanwhile. */
        eski_attempt_end(attempt, ESKI_REPAIR_NOT_NEEDED);
        return;
    }
    ESK_ASSERT(partition->file_lock.held & ESKI_USE_REPAIR);
    ESK_ASSERT(segment->sealed);
    attempt->input = (struct esk_compaction_input){.base_offset = segment->base_offset,
                                                   .end_offset = segment->end_offset,
                                                   .bytes = segment->bytes,
                                                   .revision = segment->revision};
    attempt->summary.timestamp_ms = segment->timestamp_ms;
    attempt->cursor = offset;
    attempt->appended_end = segment->base_offset;
    eski_segment_read_destroy(attempt->io);
    attempt->io = eski_segment_read_create(partition, segment, offset);
    eski_attempt_run(attempt, create_file, copy_next);
}

static void source_found(struct eski_repair_read *remote, enum esk_err err) {
    struct eski_repair_attempt *attempt = ESK_CONTAINER(remote, struct eski_repair_attempt, remote);
    if (err != ESK_OK) {
        eski_attempt_fail(attempt, "no replica that has compacted as far has an intact copy");
        return;
    }
    remote->only_replica = attempt->prefers_remote ? remote->source : 0;
    begin_segment(attempt, attempt->prefers_remote ? attempt->partition->segments[0]->base_offset
                                                   : attempt->file.number);
}

/* Returns an offset such that every record that compaction removed on this replica was superseded
 * by a record below it. The stored cleaned offset alone is too low after a snapshot installation or
 * an interrupted pass. */
static uint64_t compacted_offset(const struct eski_repair_attempt *attempt) {
    const struct esk_partition *partition = attempt->partition;
    uint64_t offset = attempt->cleaned_offset;
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->revision > 0 && segment->end_offset > offset) {
            offset = segment->end_offset;
        }
    }
    return offset;
}

void eski_rewrite_begin(struct eski_repair_attempt *attempt) {
    struct esk_partition *partition = attempt->partition;
    const struct eski_segment *segment = eski_segment_at(partition, attempt->file.number);
    bool compacts = (partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
    if (!eski_segment_is_checkpointed(partition, segment)) {
        if (eski_is_serving(partition) && segment->sealed) {
            eski_segment_writer_request_checkpoint(partition);
        }
        eski_attempt_fail(attempt, "the segment cannot be rewritten before it is sealed");
        return;
    }
    attempt->prefers_remote = compacts && segment->end_offset > attempt->cleaned_offset &&
                              !ESK_MUTATED(REPAIR_KEEPS_PREFIX);
    attempt->remote.cleaned_offset_min = compacts ? compacted_offset(attempt) : 0;
    /* Uploaded objects do not reflect later compaction. */
    attempt->remote.may_use_remote = !compacts;
    read_remote(attempt, attempt->io->offset, segment->end_offset, source_found);
}
