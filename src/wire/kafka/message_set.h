/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between record batches and message sets (magic 0 and 1), Kafka's record format before
 * 0.11. Does no I/O and may run on any thread, but blocks while it decompresses. */
#pragma once

#include "model/record_batch.h"

/* Converts all messages into one uncompressed batch, which the caller owns. Messages of magic 0 get
 * the timestamp -1. Sets *codec to the codec that the messages used. Returns ESK_ERR_CORRUPT for
 * malformed input, and ESK_ERR_TOO_LARGE if it decompresses to more than limit_bytes. */
enum esk_err esk_message_set_to_batch(struct esk_slice set, size_t limit_bytes,
                                      struct esk_block **batch, enum esk_codec *codec,
                                      struct esk_error *error);

/* Converts one stored message, which may be a compressed set, into a batch with the same offsets,
 * timestamps and codec. Leaves out the records below from_offset, and sets *batch to nullptr if
 * none remains. The errors are those of esk_message_set_to_batch. */
enum esk_err esk_message_convert_stored(struct esk_slice message, int64_t from_offset,
                                        struct esk_block **batch, struct esk_error *error);

struct esk_message_set_writer {
    int8_t magic;
    int64_t offset;   /* The first offset to convert. Records below this offset are skipped. */
    size_t bytes_max; /* The size limit of the message set; only the first message may exceed it. */
    bool is_full;
    size_t inflated_bytes; /* The total uncompressed size of the batches read so far. */
    struct esk_buffer set;
};
/* Appends the records of complete batches as uncompressed messages. Record headers are dropped,
 * because messages have none. */
enum esk_err esk_message_set_add(struct esk_message_set_writer *writer, struct esk_slice batches);

/* Returns a copy of an LZ4 frame, stored in `copy`, with a correct descriptor checksum. Clients
 * that wrote magic 0 wrongly included the frame's magic number in that checksum. Kafka therefore
 * ignores the checksum, but the LZ4 library verifies it. */
struct esk_slice esk_message_fix_lz4(struct esk_slice frame, struct esk_buffer *copy);
