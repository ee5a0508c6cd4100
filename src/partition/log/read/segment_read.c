/* SPDX-License-Identifier: Apache-2.0 */
/* Reads batches from a segment file. A batch's offsets and CRC are verified before it is returned,
 * and its length is bounds-checked before memory is allocated for it. */
#include "partition/log/read/segment_read_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/index/summaries.h"
#include "storage/segment/readahead.h"

#include <stdlib.h>

/* The number of index entries whose checksums a segment read copies, enough for the largest
 * read. */
#define COPIED_ENTRIES (ESKI_SEGMENT_READ_BYTES_MAX / ESK_INDEX_INTERVAL_BYTES)
#define FIRST_SLICE_BYTES (32u << 10)
#define SLICE_BYTES (128u << 10)

static enum esk_err damaged(struct eski_segment_read *io, uint64_t position, const char *what) {
    ESK_REACHED(SEGMENT_DAMAGE);
    return esk_fail(&io->error, ESK_ERR_CORRUPT,
                    "segment %llu of group %016llx: %s at batch byte %llu",
                    (unsigned long long)io->base_offset, (unsigned long long)io->group_id, what,
                    (unsigned long long)position);
}

uint64_t eski_read_content(uint64_t size, uint64_t count, uint64_t wanted) {
    uint64_t overhead = ESK_BATCH_HEADER_BYTES + count * ESK_READ_OVERHEAD_BYTES;
    return size > overhead && count > 0 ? (size - overhead) * wanted / count : 0;
}

/* Returns how many of the batch's records are certain to be at or after `offset`. */
static uint64_t records_from(const struct esk_batch_header *header, uint64_t offset) {
    uint64_t count = (uint64_t)header->record_count;
    uint64_t base = (uint64_t)header->base_offset;
    uint64_t before = offset > base ? offset - base : 0;
    return count > before ? count - before : 0;
}

struct esk_batch_cursor eski_segment_read_cursor(const struct eski_segment_read *io) {
    return (struct esk_batch_cursor){.position = io->position,
                                     .end_position = io->bytes_end,
                                     .next_offset = io->due_offset,
                                     .end_offset = io->end_offset,
                                     .allows_gaps = io->revision > 0};
}

/* Passes the batch at position `at` of the block, whose header the cursor has accepted, and adds it
 * to the result if it is wanted. Returns nullptr, or a description of the fault. */
static const char *take_batch(struct eski_segment_read *io, struct esk_batch_cursor *cursor,
                              uint64_t at) {
    const struct esk_batch_header *header = &cursor->header;
    bool wanted = esk_batch_end_offset(header) > io->offset;
    /* Unless the index has verified the header, a wrong length or last offset in a skipped batch
     * would look like a compaction gap. */
    bool may_hide_records = cursor->allows_gaps && io->index.head_count == 0;
    const char *fault = nullptr;
    if ((wanted || may_hide_records) && !ESK_MUTATED(NO_CRC_CHECK)) {
        fault = esk_batch_cursor_take(cursor, io->block->data + at);
    } else {
        esk_batch_cursor_skip(cursor);
    }
    if (wanted && fault == nullptr) {
        uint64_t records = records_from(header, io->offset);
        io->from = io->to == io->from ? at : io->from;
        io->to = at + header->size_bytes;
        io->next_offset = cursor->next_offset;
        io->records += records;
        io->content +=
            eski_read_content(header->size_bytes, (uint64_t)header->record_count, records);
    }
    return fault;
}

static bool has_enough(const struct eski_segment_read *io) {
    return io->records_max > 0 && io->to > io->from &&
           (io->records >= io->records_max || io->content >= io->content_max);
}

/* Scans the bytes that were read. If they hold no complete wanted batch, io->to stays equal to
 * io->from, and io->position and io->size are set for the next read. */
static enum esk_err take_batches(struct eski_segment_read *io, uint64_t got) {
    struct esk_batch_cursor cursor = eski_segment_read_cursor(io);
    const char *fault = nullptr;
    cursor.wanted_offset = io->offset;
    for (uint64_t at = 0; fault == nullptr && at < got && !has_enough(io);
         at = cursor.position - io->position) {
        if (got - at < ESK_BATCH_HEADER_BYTES) {
            io->size = ESKI_SEGMENT_READ_BYTES_MIN;
            break;
        }
        fault = esk_batch_cursor_peek(&cursor, io->block->data + at);
        if (fault == nullptr && cursor.header.size_bytes > got - at) {
            io->size = cursor.header.size_bytes;
            break;
        }
        fault = fault == nullptr ? take_batch(io, &cursor, at) : fault;
    }
    io->due_offset = cursor.next_offset;
    if (io->to > io->from) {
        return ESK_OK; /* The next read reports any damage after these batches. */
    }
    io->position = cursor.position;
    return fault == nullptr ? ESK_OK : damaged(io, io->position, fault);
}

/* Returns the position after the batches of an entry of the read's index. */
static uint64_t entry_end(const struct eski_segment_read *io, size_t entry) {
    return entry + 1 < io->index.count ? io->index.entries[entry + 1].position : io->bytes_end;
}

/* Returns how many bytes to read next: about io->size. Headers are verified for whole index
 * entries, so such a read ends where an entry ends, and no byte has to be read twice. */
static uint64_t next_size(const struct eski_segment_read *io) {
    uint64_t limit = io->position + io->size;
    if (limit >= io->bytes_end) {
        return io->bytes_end - io->position;
    }
    if (io->index.head_count == 0 || limit <= io->unchecked_position) {
        return io->size;
    }
    size_t entry = io->unchecked_entry;
    while (entry_end(io, entry + 1) <= limit) {
        entry++;
    }
    return entry_end(io, entry) - io->position;
}

uint64_t eski_segment_read_size(const struct eski_segment_read *io) {
    uint64_t size = io->load_index ? ESK_MIN(io->size, io->bytes_end) : next_size(io);
    return ESK_MAX(size, io->needed_bytes);
}

/* Shortens *got to the batches whose headers match the index's checksums. If the bytes of the first
 * index entry were not read completely, sets *got to 0 and io->size to the size needed. */
static enum esk_err check_heads(struct eski_segment_read *io, size_t *got) {
    const struct esk_index *index = &io->index;
    uint64_t end = io->position + *got;
    while (io->unchecked_position < end) {
        size_t entry = io->unchecked_entry;
        uint64_t start = io->unchecked_position;
        uint64_t next = entry_end(io, entry);
        if (next <= end &&
            esk_index_heads_match(index, entry, io->block->data + (start - io->position),
                                  next - start)) {
            io->unchecked_entry++;
            io->unchecked_position = next;
        } else if (start > io->position) {
            end = start;
        } else if (next <= end) {
            return damaged(io, start, "batch headers whose checksum is wrong");
        } else {
            io->size = next - start;
            end = start;
        }
    }
    *got = end - io->position;
    return ESK_OK;
}

struct eski_segment_read *eski_segment_read_create(struct esk_partition *partition,
                                                   const struct eski_segment *segment,
                                                   uint64_t offset) {
    struct eski_segment_read *io = esk_alloc_zeroed(1, sizeof(*io));
    io->partition = partition;
    io->shard = partition->shard;
    io->storage = partition->shard->options.storage;
    io->group_id = partition->group_id;
    io->base_offset = io->due_offset = segment->base_offset;
    io->end_offset = segment->end_offset;
    io->revision = segment->revision;
    io->sealed = segment->stored;
    io->load_index = segment->revision > 0 || offset > segment->base_offset;
    esk_index_init(&io->index);
    io->offset = offset;
    io->bytes_end = segment->written;
    io->size = ESKI_SEGMENT_READ_BYTES_MAX;
    io->block_bytes_max = UINT64_MAX;
    return io;
}

void eski_segment_read_seek(struct eski_segment_read *io, const struct esk_index *index) {
    size_t count = esk_index_count_up_to(index, io->offset - io->base_offset);
    size_t first = count > 0 ? count - 1 : 0;
    io->position = io->unchecked_position = count > 0 ? index->entries[first].position : 0;
    io->due_offset = io->base_offset + (count > 0 ? index->entries[first].offset_delta : 0);
    io->unchecked_entry = first;
    if (index == &io->index || index->head_count == 0) {
        return;
    }
    size_t end = index->count;
    if (end - first > COPIED_ENTRIES) {
        end = first + COPIED_ENTRIES;
        io->bytes_end = index->entries[end].position;
        io->end_offset = io->base_offset + index->entries[end].offset_delta;
    }
    esk_index_copy_part(index, first, end - first, &io->index);
    io->unchecked_entry = 0;
}

/* Reads into io->block. With ESK_READ_NOWAIT it reads in slices, because the kernel sends all
 * missing pages of such a read to the disk, past the disk scheduler. */
static enum esk_err read_slices(struct eski_segment_read *io, size_t size, unsigned flags,
                                size_t *got) {
    enum esk_err err = ESK_OK;
    *got = 0;
    for (size_t asked = 0, count = 0; err == ESK_OK && count == asked && *got < size;
         *got += count) {
        asked = !(flags & ESK_READ_NOWAIT) ? size : *got == 0 ? FIRST_SLICE_BYTES : SLICE_BYTES;
        err = esk_segment_read(io->file, io->block->data + *got, ESK_MIN(size - *got, asked),
                               io->position + *got, io->bytes_end, flags, &count, &io->error);
    }
    return err == ESK_ERR_AGAIN && *got > 0 ? ESK_OK : err;
}

static enum esk_err read_batches(struct eski_segment_read *io, unsigned flags) {
    for (;;) {
        uint64_t left = io->bytes_end - io->position;
        uint64_t size = next_size(io);
        size_t got;
        if (left == 0 && io->revision > 0) {
            io->next_offset = io->end_offset;
            return ESK_OK;
        }
        if (left == 0) {
            return damaged(io, io->position, "no batch holds the offset");
        }
        if ((flags & ESK_READ_NOWAIT) != 0 && size > ESKI_SEGMENT_READ_BYTES_MAX) {
            return ESK_ERR_AGAIN; /* Copying such a large batch would stall the event loop. */
        }
        if (size > io->block_bytes_max) {
            io->needed_bytes = size;
            return ESK_ERR_TOO_LARGE;
        }
        if (io->block == nullptr || io->block->capacity < size) {
            esk_block_release(io->block);
            io->block = esk_block_create((uint32_t)size);
        }
        enum esk_err err = read_slices(io, size, flags, &got);
        if (err != ESK_OK && (err != ESK_ERR_CORRUPT || got == 0)) {
            /* A file that is too short (ESK_ERR_CORRUPT) fails here only if nothing was read. */
            return err;
        }
        uint64_t before = io->position;
        uint64_t asked = io->size;
        io->block->size = (uint32_t)got;
        err = io->index.head_count > 0 ? check_heads(io, &got) : ESK_OK;
        err = err == ESK_OK ? take_batches(io, got) : err;
        if (err != ESK_OK || io->to > io->from) {
            return err;
        }
        if (io->position == before && io->size <= asked) {
            if ((flags & ESK_READ_NOWAIT) != 0) {
                return ESK_ERR_AGAIN; /* The cached data ends within a batch. */
            }
            return damaged(io, before, "the file ends within a batch");
        }
    }
}

enum esk_err eski_segment_read_bytes(struct eski_segment_read *io, unsigned flags) {
    enum esk_err err = read_batches(io, flags);
    if (err == ESK_ERR_CORRUPT && (flags & ESK_READ_ONCE)) {
        esk_readahead_forget(io->file); /* A buffer may be older than a repair of the file. */
        err = read_batches(io, flags & ~ESK_READ_ONCE);
    }
    return err;
}

bool eski_segment_read_advance(struct eski_segment_read *io) {
    io->position += io->to;
    io->offset = io->next_offset;
    io->from = io->to = io->records = io->content = io->needed_bytes = io->records_max = 0;
    esk_block_release(io->block);
    io->block = nullptr;
    return io->position < io->bytes_end;
}

static bool has_later_revision(const struct eski_segment_read *io) {
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    bool is_found = false;
    if (esk_segment_list(io->storage, io->group_id, &files, &count, nullptr) == ESK_OK) {
        for (size_t i = 0; i < count; i++) {
            is_found |= files[i].base_offset == io->base_offset && files[i].revision > io->revision;
        }
    }
    free(files);
    return is_found;
}

/* Loads the index from its file. Resumes it instead if the segment is not stored yet, and builds it
 * if compaction has just replaced the index file with that of the next revision. While both
 * revisions exist, a damaged index file cannot be restored, so that case is built too. */
static enum esk_err load_index(struct eski_segment_read *io) {
    struct esk_segment_summary summary;
    if (io->sealed) {
        enum esk_err err = esk_segment_load(io->storage, io->group_id, io->base_offset, &summary,
                                            &io->index, &io->error);
        if (err == ESK_OK && summary.revision == io->revision && summary.bytes != io->bytes_end &&
            !io->index.is_rebuilt) {
            /* The files were replaced by hand, and the start took their size from a summary. */
            (void)esk_summaries_remove(io->storage, io->group_id, nullptr);
            return damaged(io, 0, "an index of another size than at the start of the broker");
        }
        if (err == ESK_OK && summary.revision == io->revision) {
            return ESK_OK;
        }
        if (err != ESK_OK && (err != ESK_ERR_CORRUPT || !has_later_revision(io))) {
            return err;
        }
    }
    return esk_index_resume(io->file, io->end_offset, io->bytes_end, &io->index, &io->error);
}

enum esk_err eski_segment_read_blocking(struct eski_segment_read *io) {
    enum esk_err err = ESK_OK;
    if (io->file == nullptr) {
        err = esk_segment_open_revision(io->storage, io->group_id, io->base_offset, io->revision,
                                        &io->file, &io->error);
        io->opened = err == ESK_OK;
    }
    if (err == ESK_OK && io->load_index) {
        err = load_index(io);
        io->indexed = err == ESK_OK;
        io->load_index = !io->indexed;
        eski_segment_read_seek(io, &io->index);
    }
    return err == ESK_OK ? eski_segment_read_bytes(io, io->flags) : err;
}

void eski_segment_read_destroy(struct eski_segment_read *io) {
    esk_segment_release(io->file);
    esk_index_fini(&io->index);
    esk_block_release(io->block);
    free(io);
}
