/* SPDX-License-Identifier: Apache-2.0 */
/* Repairs a segment from the files that this node has set aside in lost/. Such a file may hold
 * records that were never committed. One of its batches is therefore used only if the remains of
 * the damaged batch prove that the two are the same: either the headers are equal up to the
 * checksum, or the leader epoch and all checksummed bytes are equal. In a segment that was never
 * compacted, a matching batch also proves the batches before it, because two Raft logs that agree
 * on an entry agree on all earlier entries (Raft thesis, 3.5).
 *
 * Where nothing proves a batch, an accepted plan still takes it if it fits the log. Neither way
 * returns a transaction to offsets whose aborts the partition does not know. */
#include "partition/repair/repair_private.h"

#include "model/record_batch.h"
#include "partition/holes.h"
#include "partition/log/gaps.h"

#include <stdlib.h>

static bool is_same_batch(const uint8_t *local, const uint8_t *copy, size_t size) {
    const size_t body = ESK_BATCH_AT_ATTRIBUTES;
    const size_t epoch = ESK_BATCH_AT_LEADER_EPOCH;
    return memcmp(local, copy, body) == 0 ||
           (esk_load_u32(local + epoch) == esk_load_u32(copy + epoch) &&
            memcmp(local + body, copy + body, size - body) == 0);
}

/* Fills attempt->matched with the batches of `copy` that belong in the damaged range, and returns
 * whether there are any. Runs on a worker. */
static bool match_batches(void *context, struct esk_slice copy) {
    struct eski_repair_attempt *attempt = context;
    const struct eski_segment_read *io = attempt->io;
    struct esk_batch_cursor cursor = eski_segment_read_cursor(io);
    uint8_t *local = esk_alloc_zeroed(copy.size + 1, 1);
    size_t got, proven = 0;
    (void)esk_segment_read(io->file, local, copy.size, io->position, io->bytes_end, 0, &got,
                           nullptr);
    for (size_t at = 0; copy.size - at >= ESK_BATCH_HEADER_BYTES; at += cursor.header.size_bytes) {
        const uint8_t *batch = copy.data + at;
        if (esk_batch_cursor_peek(&cursor, batch) != nullptr ||
            cursor.header.size_bytes > copy.size - at ||
            esk_batch_cursor_take(&cursor, batch) != nullptr ||
            esk_set_aside_skips(&attempt->fill, &cursor.header)) {
            break;
        }
        bool is_same = is_same_batch(local + at, batch, cursor.header.size_bytes);
        if (cursor.allows_gaps && !is_same) {
            break;
        }
        proven = is_same ? at + cursor.header.size_bytes : proven;
    }
    free(local);
    if (proven > 0) {
        esk_buffer_append(&attempt->matched, copy.data, proven);
    }
    return proven > 0;
}

enum esk_err eski_match_set_aside(struct eski_repair_attempt *attempt) {
    esk_set_aside_read(attempt->io->file, attempt->io->position, match_batches, attempt);
    return ESK_OK;
}

static struct esk_segment_summary original_part(const struct esk_partition *partition,
                                                size_t index) {
    if (index >= partition->segment_count || partition->segments[index]->revision > 0 ||
        eski_segment_is_gap(partition->segments[index])) {
        return (struct esk_segment_summary){};
    }
    const struct esk_compaction_input part =
        eski_segment_written_part(partition, partition->segments[index]);
    return (struct esk_segment_summary){
        .base_offset = part.base_offset, .end_offset = part.end_offset, .bytes = part.bytes};
}

/* Returns the offsets from the segment's first guessed abort marker to its last. */
static struct esk_offset_range find_guessed_markers(const struct esk_partition *partition,
                                                    const struct eski_segment *segment) {
    ESK_CLEANUP(esk_aborted_fini)
    struct esk_aborted ahead =
        esk_aborted_view(&partition->producers.transactions.aborted, segment->base_offset);
    struct esk_offset_range found = {};
    for (size_t i = 0; i < ahead.count && ahead.ranges[i].marker_offset < segment->end_offset;
         i++) {
        const uint64_t offset = ahead.ranges[i].marker_offset;
        if (ahead.ranges[i].stable_offset == ESKI_STABLE_OFFSET_OF_GUESS) {
            found = (struct esk_offset_range){found.end > 0 ? found.first : offset, offset + 1};
        }
    }
    return found;
}

struct esk_set_aside_fill eski_set_aside_request(const struct esk_partition *partition,
                                                 size_t index) {
    const struct eski_segment *segment = partition->segments[index];
    return (struct esk_set_aside_fill){
        original_part(partition, index),
        {original_part(partition, index > 0 ? index - 1 : SIZE_MAX),
         original_part(partition, index + 1)},
        esk_offset_set_count_in(&partition->producers.transactions.unread, segment->base_offset,
                                segment->end_offset) > 0,
        find_guessed_markers(partition, segment)};
}

void eski_mention_set_aside(struct eski_repair_attempt *attempt) {
    char *pattern = esk_set_aside_pattern(attempt->storage, attempt->file.group_id);
    if (pattern != nullptr) {
        const struct esk_error cause = attempt->error;
        esk_error_set(
            &attempt->error, cause.code,
            "%s; the records may be among those that were set aside: esk admin read-segment "
            "%s/*.segment",
            cause.text, pattern);
    }
    free(pattern);
}
