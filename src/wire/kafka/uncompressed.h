/* SPDX-License-Identifier: Apache-2.0 */
/* Wraps bytes in a compression codec's framing without compressing them, so that any decoder of
 * that codec returns the original bytes. Does no I/O and may run on any thread. */
#pragma once

#include "base/memory.h"
#include "model/codec.h"

/* Appends the bytes as gzip (RFC 1952) with stored blocks, as snappy-java framing with literals, or
 * as an LZ4 or zstd (RFC 8878) frame with raw blocks. For ESK_CODEC_NONE, appends the bytes
 * unchanged. */
void esk_kafka_wrap_uncompressed(enum esk_codec codec, struct esk_slice bytes,
                                 struct esk_buffer *output);
