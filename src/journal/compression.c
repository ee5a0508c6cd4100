/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses a frame's records with Zstandard, and decompresses them when the frame is read.
 * platform/disk_compression.h decides when that is worth its CPU time.
 *
 * The loop compresses, because the next frame's position depends on this one's size. A frame stays
 * as it is unless it becomes a block shorter. The checksum covers the compressed bytes, so damage
 * is found before they are decompressed.
 *
 * Zstandard's first level shrinks JSON to a fifth. LZ4 needs less CPU time, but leaves a third, so
 * that a load of two thirds of a disk's bandwidth would keep the disk fully busy. */
#include "journal/journal_private.h"

#include "base/align.h"
#include "platform/disk_load.h"
#include "platform/disk_scheduler.h"

#include <zstd.h>

#define LEVEL 1
/* A smaller frame would be a poor sample, and saves little. */
#define AUTOMATIC_BYTES_MIN (16u << 10)

static struct esk_disk_compression *policy_of(const struct esk_journal *journal) {
    return &esk_disk_load_of(journal->options.scheduler)->compression;
}

/* Without a next file, the current one would come to hold more than a start should replay. */
static bool may_compress(const struct esk_journal *journal) {
    return journal->options.compression != ESK_JOURNAL_COMPRESSION_OFF &&
           !journal->rotation.prepare_no_space;
}

bool eski_frame_should_compress(const struct esk_journal *journal, size_t frame_bytes) {
    const struct esk_journal_options *options = &journal->options;
    if (frame_bytes <= ESKI_BLOCK_BYTES || frame_bytes > ESKI_COMPRESSED_CONTENT_BYTES_MAX ||
        !may_compress(journal)) {
        return false;
    }
    return options->compression == ESK_JOURNAL_COMPRESSION_ON ||
           (frame_bytes >= AUTOMATIC_BYTES_MIN &&
            esk_disk_compression_take_turn(policy_of(journal)));
}

size_t eski_frame_compress(struct esk_journal *journal, uint8_t *frame, size_t used) {
    struct eski_frame_compressor *compressor = &journal->commit.compressor;
    uint8_t *records = frame + ESKI_FRAME_HEADER_BYTES;
    if (compressor->context == nullptr) {
        compressor->context = ZSTD_createCCtx();
    }
    if (compressor->context == nullptr || used <= ESKI_BLOCK_BYTES) {
        return used;
    }
    const size_t room =
        ESK_ALIGN_UP(used, (size_t)ESKI_BLOCK_BYTES) - ESKI_BLOCK_BYTES - ESKI_FRAME_HEADER_BYTES;
    uint8_t *output = esk_buffer_grow(&compressor->output, room);
    const size_t size = ZSTD_compressCCtx(compressor->context, output, room, records,
                                          used - ESKI_FRAME_HEADER_BYTES, LEVEL);
    size_t stored = used;
    if (!ZSTD_isError(size)) {
        memcpy(records, output, size);
        stored = ESKI_FRAME_HEADER_BYTES + size;
    }
    if (journal->options.compression == ESK_JOURNAL_COMPRESSION_AUTO) {
        esk_disk_compression_note_frame(policy_of(journal), used, stored);
    }
    return stored;
}

void eski_frame_compressor_fini(struct eski_frame_compressor *compressor) {
    ZSTD_freeCCtx(compressor->context);
    esk_buffer_fini(&compressor->output);
    *compressor = (struct eski_frame_compressor){0};
}

enum esk_err eski_frame_decompress(const uint8_t *frame, struct eski_frame_header *header,
                                   struct esk_buffer *output, struct esk_error *error) {
    const uint8_t *input = frame + ESKI_FRAME_HEADER_BYTES;
    const size_t input_size = header->used - ESKI_FRAME_HEADER_BYTES;
    const unsigned long long size = ZSTD_getFrameContentSize(input, input_size);
    if (size > ESKI_COMPRESSED_CONTENT_BYTES_MAX) { /* The library's error values are larger too. */
        return esk_fail(error, ESK_ERR_CORRUPT, "the compressed records have no valid size");
    }
    output->size = 0;
    esk_buffer_append(output, frame, ESKI_FRAME_HEADER_BYTES);
    const size_t made = ZSTD_decompress(esk_buffer_grow(output, size), size, input, input_size);
    if (made != size) {
        return esk_fail(error, ESK_ERR_CORRUPT, "the records cannot be decompressed: %s",
                        ZSTD_getErrorName(made));
    }
    output->size += size;
    header->used = (uint32_t)output->size;
    return ESK_OK;
}
