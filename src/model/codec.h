/* SPDX-License-Identifier: Apache-2.0 */
/* The compression codecs of Kafka's record batches. The enum values are those of the batch
 * attributes. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

enum esk_codec : uint8_t {
    ESK_CODEC_NONE = 0,
    ESK_CODEC_GZIP = 1,   /* One or more gzip members (RFC 1952). */
    ESK_CODEC_SNAPPY = 2, /* A raw block, or blocks in snappy-java's ("xerial") framing. */
    ESK_CODEC_LZ4 = 3,    /* LZ4 frames */
    ESK_CODEC_ZSTD = 4,   /* RFC 8878 frames */
};

/* Decompresses `input` and appends the result to `output`. The output and working memory together
 * are bounded by limit_bytes, plus the codec's own state (at most 9 MiB, for LZ4 with 4 MiB
 * blocks). Blocks the thread while it computes, and until a large result has its turn
 * (base/large_work.h). After an error the buffer's size is unchanged. The errors are:
 * - ESK_ERR_CORRUPT if the input is damaged, truncated or in another format.
 * - ESK_ERR_TOO_LARGE if the result exceeds limit_bytes.
 * - ESK_ERR_UNSUPPORTED if the codec is unknown. */
enum esk_err esk_inflate(enum esk_codec codec, struct esk_slice input, size_t limit_bytes,
                         struct esk_buffer *output, struct esk_error *error);

/* Compresses `input`, which must be below 2 GiB, and appends the result to `output`. Allocates
 * space for the worst case, and blocks the thread while it computes. Returns ESK_ERR_UNSUPPORTED
 * for an unknown codec. After an error the buffer's size is unchanged. */
enum esk_err esk_compress(enum esk_codec codec, struct esk_slice input, struct esk_buffer *output,
                          struct esk_error *error);

/* Returns whether every Kafka client can decompress `input`. `inflated` is the result of
 * esk_inflate for that input. The check is needed because Esker's libraries accept more variants
 * than the clients do. The output of esk_compress is always portable. Other input that passes also
 * needs esk_codec_widen_window. */
bool esk_codec_is_portable(enum esk_codec codec, struct esk_slice input, struct esk_slice inflated);

/* Raises the window that a portable zstd frame declares to the next size that covers its content,
 * which is at most an eighth larger. A streaming decoder, such as Java's, may fail or return wrong
 * bytes if a match reaches beyond the window, and libzstd does not report such matches. Returns
 * whether the frame has changed. Does nothing for other codecs. */
bool esk_codec_widen_window(enum esk_codec codec, uint8_t *frame, size_t inflated_size);

/* Returns "none", "gzip" and so on, or "unknown" for an invalid value. */
const char *esk_codec_name(enum esk_codec codec);
