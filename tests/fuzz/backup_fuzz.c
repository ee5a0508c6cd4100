/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the backup reader, both with the raw input and with frames built from it that have valid
 * checksums. Everything that the reader accepts must be safe to extract. */
#include "base/assert.h"
#include "wire/backup/batch_check.h"

#include <stdcountof.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct esk_batch_check batches;

static enum esk_err visit(struct esk_archive_reader *reader, const struct esk_archive_frame *frame,
                          struct esk_error *) {
    esk_batch_check_frame(&batches, frame);
    if (frame->kind == ESK_ARCHIVE_DATA) {
        ESK_ASSERT(reader->file_count > 0);
        ESK_ASSERT(frame->number + frame->bytes.size <= reader->file_size);
    } else if (frame->kind == ESK_ARCHIVE_FILE || frame->kind == ESK_ARCHIVE_FOLDER) {
        ESK_ASSERT(!strchr("./", frame->bytes.data[0]));
        ESK_ASSERT(!memmem(frame->bytes.data, frame->bytes.size, "/..", 3));
    }
    return ESK_OK;
}

static void read_archive(struct esk_slice bytes) {
    struct esk_archive_reader reader;
    struct esk_error error;
    esk_archive_reader_init(&reader);
    reader.visit = visit;
    if (esk_archive_feed(&reader, bytes, &error) == ESK_OK) {
        (void)esk_archive_finish(&reader, &error);
    }
    esk_archive_reader_fini(&reader);
    esk_batch_check_fini(&batches);
    batches = (struct esk_batch_check){0};
}

/* Presents the input as the frames of a journal, the batches of a segment, and its index. */
static void read_as_segment(struct esk_slice bytes) {
    const struct esk_archive_frame frames[] = {
        {ESK_ARCHIVE_FILE, bytes.size + 9000,
         esk_slice_text("journal/1-0/0000000000000001.journal")},
        {ESK_ARCHIVE_DATA, 4096, bytes},
        {ESK_ARCHIVE_FILE, bytes.size, esk_slice_text("groups/1/00000000000000000000.index")},
        {ESK_ARCHIVE_DATA, 0, bytes},
        {ESK_ARCHIVE_FILE, bytes.size + 5000,
         esk_slice_text("groups/1/00000000000000000000.segment")},
        {ESK_ARCHIVE_DATA, 4096, bytes},
        {ESK_ARCHIVE_END, 0, esk_slice(nullptr, 0)}};
    struct esk_batch_check check = {0};
    for (size_t i = 0; i < countof(frames); i++) {
        esk_batch_check_frame(&check, &frames[i]);
    }
    esk_batch_check_fini(&check);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_buffer made;
    uint32_t checksum = 0;
    esk_buffer_init(&made);
    for (size_t at = 0; at + 3 <= size && at + 3 + data[at + 2] <= size; at += 3u + data[at + 2]) {
        const struct esk_archive_frame frame = {(enum esk_archive_kind)data[at],
                                                (uint64_t)data[at + 1] - 1,
                                                esk_slice(data + at + 3, data[at + 2])};
        if (frame.kind == ESK_ARCHIVE_BEGIN) {
            esk_archive_begin(ESK_ARCHIVE_VERSION_FOLDER, frame.number, 0, &checksum, &made);
        } else {
            esk_archive_write(&frame, &checksum, &made);
        }
    }
    read_archive(esk_slice(data, size));
    read_as_segment(esk_slice(data, size));
    read_archive(esk_buffer_slice(&made));
    esk_buffer_fini(&made);
    return 0;
}
