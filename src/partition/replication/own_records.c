/* SPDX-License-Identifier: Apache-2.0 */
/* Preserves a follower's own records where the snapshot that replaces them is damaged, since they
 * may be the last intact copy. They are copied to lost/ before the journal records the
 * installation. Unapplied entries may never have been committed, so it is left to the repair to
 * prove which batches are the originals (partition/repair/from_set_aside.c).
 *
 * If the copy fails, as on a full disk, the installation fails and is tried again. */
#include "partition/replication/snapshot_writer_private.h"

#include <stdlib.h>

static bool overlaps_damage(const struct eski_snapshot_writer *writer, uint64_t from, uint64_t to) {
    for (size_t i = 0; from < to && i < writer->damaged_count; i++) {
        if (from < writer->damaged[i].to && writer->damaged[i].from < to) {
            return true;
        }
    }
    return false;
}

/* Takes over `copy`, whose records end at end_offset, and lists it if it overlaps any damage. */
static void consider(struct eski_snapshot_writer *writer, struct esk_segment_copy copy,
                     uint64_t end_offset) {
    if (overlaps_damage(writer, copy.base_offset, end_offset)) {
        writer->copies = esk_realloc(writer->copies, (writer->copy_count + 1) * sizeof(copy));
        writer->copies[writer->copy_count++] = copy;
    } else {
        esk_buffer_fini(&copy.unapplied);
    }
}

static struct esk_segment_copy copy_of(const struct eski_segment *segment) {
    return (struct esk_segment_copy){.base_offset = segment->base_offset,
                                     .revision = segment->revision,
                                     .file_bytes = segment->bytes};
}

bool eski_own_records_collect(struct eski_snapshot_writer *writer,
                              const struct esk_partition *partition) {
    if (writer->damaged_count == 0) {
        return false;
    }
    for (size_t i = 0; i + 1 < partition->segment_count; i++) {
        consider(writer, copy_of(partition->segments[i]), partition->segments[i]->end_offset);
    }
    struct esk_segment_copy copy = copy_of(eski_active_segment(partition));
    uint64_t end_offset = partition->next_offset;
    for (const struct eski_pending_entry *pending =
             eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->batch_bytes == 0) {
            continue;
        }
        if (pending->position == 0) { /* The batch begins a segment. */
            consider(writer, copy, end_offset);
            copy = (struct esk_segment_copy){.base_offset = pending->entry.base_offset};
        }
        esk_buffer_append(&copy.unapplied, pending->entry.entry.payload.data, pending->batch_bytes);
        end_offset = pending->entry.base_offset + pending->entry.record_count;
    }
    consider(writer, copy, end_offset);
    return writer->copy_count > 0;
}

enum esk_err eski_own_records_set_aside(struct eski_snapshot_writer *writer,
                                        struct esk_error *error) {
    return esk_segment_files_set_aside(writer->storage, writer->group_id, writer->copies,
                                       writer->copy_count, error);
}

void eski_own_records_fini(struct eski_snapshot_writer *writer) {
    for (size_t i = 0; i < writer->copy_count; i++) {
        esk_buffer_fini(&writer->copies[i].unapplied);
    }
    free(writer->copies);
}
