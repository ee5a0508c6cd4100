/* SPDX-License-Identifier: Apache-2.0 */
/* Makes and applies patches. Runs ascend by offset in both windows, so one merge pass finds the
 * unchanged runs. */
#include "queues/patch.h"

#include "queues/index.h"

#define NO_RUN UINT64_MAX

/* Steps through an encoded window. Its first piece is the epoch, and the others are runs. */
struct piece_cursor {
    struct esk_reader reader;
    struct esk_slice bytes; /* The bytes of the current piece. */
    /* The sort key: 0 for the epoch, 1 + the first offset for a run, NO_RUN at the end. */
    uint64_t order;
    uint64_t next_offset;
};

struct edit {
    size_t copied, skipped;
    struct esk_slice added;
};

static struct piece_cursor first_piece(uint64_t start, struct esk_slice window) {
    struct piece_cursor cursor = {.reader = esk_reader(window), .next_offset = start};
    cursor.bytes = esk_read_bytes(&cursor.reader, sizeof(uint32_t));
    return cursor;
}

static void next_piece(struct piece_cursor *cursor) {
    struct esk_reader *reader = &cursor->reader;
    const uint8_t *from = reader->at;
    if (esk_reader_left(reader) == 0) {
        cursor->order = NO_RUN;
        return;
    }
    cursor->order = cursor->next_offset + 1;
    struct esk_queue_run run;
    (void)esk_queue_run_read(reader, &cursor->next_offset, &run); /* Both windows are valid. */
    cursor->bytes = esk_slice(from, (size_t)(reader->at - from));
}

static void write_edit(const struct edit *edit, struct esk_buffer *patch) {
    esk_buffer_uvarint(patch, edit->copied);
    esk_buffer_uvarint(patch, edit->skipped);
    esk_buffer_uvarint(patch, edit->added.size);
    esk_buffer_append(patch, edit->added.data, edit->added.size);
}

/* Moves both readers past the unchanged blocks that follow, and returns the size of those blocks.
 * The cursors must be at equal pieces. */
static size_t skip_equal_blocks(const struct esk_queue_encoded *old, size_t *block_cursor,
                                struct piece_cursor *from, struct piece_cursor *to) {
    const struct esk_queue_block *block;
    size_t size = 0;
    while (from->next_offset == to->next_offset &&
           (block = esk_queue_index_match(old, to->next_offset, &to->reader, block_cursor)) !=
               nullptr) {
        (void)esk_read_bytes(&from->reader, block->size);
        (void)esk_read_bytes(&to->reader, block->size);
        from->next_offset = to->next_offset = block->next;
        size += block->size;
    }
    return size;
}

void esk_queue_patch_make(const struct esk_queue_encoded *old, uint64_t next_start,
                          struct esk_slice next, struct esk_buffer *patch) {
    struct piece_cursor from = first_piece(old->start, old->bytes);
    struct piece_cursor to = first_piece(next_start, next);
    struct edit edit = {0};
    size_t block_cursor = 0;
    while (to.order != NO_RUN) {
        if (from.order == to.order && esk_slice_equal(from.bytes, to.bytes)) {
            if (edit.skipped > 0 || edit.added.size > 0) {
                write_edit(&edit, patch);
                edit = (struct edit){0};
            }
            edit.copied += from.bytes.size;
            edit.copied += skip_equal_blocks(old, &block_cursor, &from, &to);
            next_piece(&from);
            next_piece(&to);
        } else if (from.order <= to.order) {
            edit.skipped += from.bytes.size;
            next_piece(&from);
        } else {
            edit.added.data = edit.added.size == 0 ? to.bytes.data : edit.added.data;
            edit.added.size += to.bytes.size;
            next_piece(&to);
        }
    }
    write_edit(&edit, patch);
}

bool esk_queue_patch_apply(struct esk_slice old, struct esk_slice patch, struct esk_buffer *next) {
    struct esk_reader source = esk_reader(old);
    struct esk_reader edits = esk_reader(patch);
    while (esk_reader_left(&edits) > 0) {
        struct esk_slice copied = esk_read_bytes(&source, esk_read_uvarint(&edits));
        (void)esk_read_bytes(&source, esk_read_uvarint(&edits));
        struct esk_slice added = esk_read_bytes(&edits, esk_read_uvarint(&edits));
        if (source.failed || edits.failed) {
            return false;
        }
        esk_buffer_append(next, copied.data, copied.size);
        esk_buffer_append(next, added.data, added.size);
    }
    return true;
}
