/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between message sets and record batches. A message consists of an int64 offset, an int32
 * size, a uint32 CRC-32 of the rest, magic, attributes, an int64 timestamp (only with magic 1), key
 * and value. The value of a compressed message is itself a message set. */
#include "wire/kafka/message_set.h"

#include "model/limits.h"

#include <stdckdint.h>
#include <zlib.h>

#define AT_CRC 12
#define AT_MAGIC 16

/* --- Repairing the LZ4 checksum of messages with magic 0 --- */

#define LZ4_MAGIC_BYTES 4
#define LZ4_HAS_SIZE 8       /* Flag in the first byte after the magic: a content size follows. */
#define LZ4_HAS_DICTIONARY 1 /* Flag in the same byte: a dictionary id follows. */

/* Returns the XXH32 hash, with seed 0, of fewer than 16 bytes. */
static uint32_t hash_descriptor(const uint8_t *at, size_t size) {
    uint32_t hash = 374761393U + (uint32_t)size;
    for (; size >= 4; size -= 4, at += 4) {
        hash += __builtin_bswap32(esk_load_u32(at)) * 3266489917U;
        hash = (hash << 17 | hash >> 15) * 668265263U;
    }
    for (; size > 0; size--, at++) {
        hash += *at * 374761393U;
        hash = (hash << 11 | hash >> 21) * 2654435761U;
    }
    hash = (hash ^ hash >> 15) * 2246822519U;
    hash = (hash ^ hash >> 13) * 3266489917U;
    return hash ^ hash >> 16;
}

struct esk_slice esk_message_fix_lz4(struct esk_slice frame, struct esk_buffer *copy) {
    if (frame.size < LZ4_MAGIC_BYTES + 3)
        return frame;
    uint8_t flags = frame.data[LZ4_MAGIC_BYTES];
    size_t size = 2 + (flags & LZ4_HAS_SIZE ? 8U : 0U) + (flags & LZ4_HAS_DICTIONARY ? 4U : 0U);
    if (frame.size <= LZ4_MAGIC_BYTES + size)
        return frame;
    esk_buffer_append(copy, frame.data, frame.size);
    uint8_t *descriptor = copy->data + LZ4_MAGIC_BYTES;
    descriptor[size] = (uint8_t)(hash_descriptor(descriptor, size) >> 8);
    return esk_buffer_slice(copy);
}

/* --- Converting a message set to a batch --- */

struct conversion {
    struct esk_batch_builder builder;
    size_t inflatable_bytes;
    enum esk_codec codec;
    struct esk_error *error;
    bool keeps_offsets; /* The remaining members apply only if this is set. */
    int64_t from_offset, base_offset;
    uint64_t inner_shift; /* What to add to the offsets inside a compressed message. */
};

struct message {
    int64_t offset;
    uint8_t magic;
    enum esk_codec codec;
    int64_t timestamp_ms;
    struct esk_slice key;
    struct esk_slice value;
};

static struct esk_slice read_nullable(struct esk_reader *reader) {
    int32_t size = esk_read_i32(reader);
    const uint8_t *bytes = size == -1 ? nullptr : esk_read_span(reader, (uint32_t)size);
    return esk_slice(bytes, bytes != nullptr ? (size_t)size : 0);
}

/* Parses a message that starts at its CRC. Returns nullptr on success, or a description of the
 * error. */
static const char *read_message(struct esk_slice bytes, struct message *message) {
    struct esk_reader reader = esk_reader(bytes);
    uint32_t crc = esk_read_u32(&reader);
    message->magic = esk_read_u8(&reader);
    message->codec = (enum esk_codec)(esk_read_u8(&reader) & ESK_BATCH_CODEC_MASK);
    message->timestamp_ms = message->magic > 0 ? esk_read_i64(&reader) : -1;
    message->key = read_nullable(&reader);
    message->value = read_nullable(&reader);
    if (reader.failed || esk_reader_left(&reader) > 0 || message->magic > 1 ||
        message->codec > ESK_CODEC_LZ4) {
        return "malformed";
    }
    return crc32_z(0, bytes.data + 4, bytes.size - 4) == crc ? nullptr : "its CRC does not match";
}

static enum esk_err add_messages(struct conversion *conversion, struct esk_slice set,
                                 bool is_inner);

static uint64_t last_offset_of(struct esk_slice set) {
    struct esk_reader reader = esk_reader(set);
    uint64_t offset = 0;
    while (!reader.failed && esk_reader_left(&reader) > 0) {
        offset = esk_read_u64(&reader);
        (void)esk_read_bytes(&reader, esk_read_u32(&reader));
    }
    return offset;
}

static enum esk_err add_compressed(struct conversion *conversion, const struct message *message) {
    struct esk_buffer fixed = {0};
    struct esk_buffer inner = {0};
    struct esk_slice packed = message->magic == 0 && message->codec == ESK_CODEC_LZ4
                                  ? esk_message_fix_lz4(message->value, &fixed)
                                  : message->value;
    conversion->codec = message->codec;
    enum esk_err err = esk_inflate(message->codec, packed, conversion->inflatable_bytes, &inner,
                                   conversion->error);
    if (err == ESK_OK) {
        conversion->inflatable_bytes -= inner.size;
        /* With magic 1, inner offsets are relative, and the outer offset is the last one's. */
        if (conversion->keeps_offsets && message->magic == 1 && message->offset != 0) {
            conversion->inner_shift =
                (uint64_t)message->offset - last_offset_of(esk_buffer_slice(&inner));
        }
        err = add_messages(conversion, esk_buffer_slice(&inner), true);
    }
    esk_buffer_fini(&fixed);
    esk_buffer_fini(&inner);
    return err;
}

static enum esk_err add_plain(struct conversion *conversion, const struct message *message) {
    struct esk_batch_builder *builder = &conversion->builder;
    if (builder->record_count == 0) {
        builder->timestamp_ms = message->timestamp_ms;
        conversion->base_offset = message->offset;
    }
    if (conversion->keeps_offsets) {
        uint64_t delta = (uint64_t)message->offset - (uint64_t)conversion->base_offset;
        if (message->offset < 0 || delta >= INT32_MAX ||
            (int32_t)delta < builder->record_count + builder->skipped_offsets) {
            return esk_fail(conversion->error, ESK_ERR_CORRUPT, "message %d: offset out of order",
                            builder->record_count);
        }
        if (message->offset < conversion->from_offset) {
            return ESK_OK;
        }
        builder->skipped_offsets = (int32_t)delta - builder->record_count;
    }
    if (ckd_sub(&builder->delta_ms, message->timestamp_ms, builder->timestamp_ms)) {
        return esk_fail(conversion->error, ESK_ERR_CORRUPT, "message %d: time out of range",
                        builder->record_count);
    }
    enum esk_err err = esk_batch_builder_add(builder, message->key, message->value, nullptr, 0);
    return err == ESK_OK
               ? err
               : esk_fail(conversion->error, err,
                          "the messages do not fit into one batch; send fewer messages at a time");
}

static enum esk_err add_messages(struct conversion *conversion, struct esk_slice set,
                                 bool is_inner) {
    struct esk_reader reader = esk_reader(set);
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_reader_left(&reader) > 0) {
        struct message message = {.offset =
                                      (int64_t)(esk_read_u64(&reader) + conversion->inner_shift)};
        struct esk_slice bytes = esk_read_bytes(&reader, esk_read_u32(&reader));
        const char *fault = read_message(bytes, &message);
        if (fault == nullptr && is_inner && message.codec != ESK_CODEC_NONE) {
            fault = "compressed twice";
        }
        if (fault != nullptr) {
            return esk_fail(conversion->error, ESK_ERR_CORRUPT, "message %d: %s",
                            conversion->builder.record_count, fault);
        }
        err = message.codec == ESK_CODEC_NONE ? add_plain(conversion, &message)
                                              : add_compressed(conversion, &message);
    }
    return err;
}

enum esk_err esk_message_set_to_batch(struct esk_slice set, size_t limit_bytes,
                                      struct esk_block **batch, enum esk_codec *codec,
                                      struct esk_error *error) {
    struct conversion conversion = {.inflatable_bytes = limit_bytes, .error = error};
    esk_batch_builder_begin(&conversion.builder, -1, set.size + ESK_BATCH_HEADER_BYTES);
    enum esk_err err = add_messages(&conversion, set, false);
    if (err == ESK_OK && conversion.builder.record_count == 0) {
        err =
            esk_fail(error, ESK_ERR_CORRUPT, "the message set is empty; send at least one message");
    }
    *batch = err == ESK_OK ? esk_batch_builder_finish(&conversion.builder) : nullptr;
    *codec = conversion.codec;
    esk_batch_builder_abandon(&conversion.builder);
    return err;
}

/* Takes an uncompressed batch, and gives it the attributes of the message that it was made of. */
static enum esk_err restore_attributes(struct esk_block **batch, const uint8_t *message,
                                       struct esk_error *error) {
    uint8_t kept = ESK_BATCH_CODEC_MASK | (message[AT_MAGIC] > 0 ? ESK_BATCH_LOG_APPEND_TIME : 0);
    uint8_t attributes = message[AT_MAGIC + 1] & kept;
    struct esk_buffer bytes = {0};
    esk_buffer_append(&bytes, (*batch)->data, ESK_BATCH_HEADER_BYTES);
    esk_store_u16(bytes.data + ESK_BATCH_AT_ATTRIBUTES, attributes);
    if (attributes & ESK_BATCH_LOG_APPEND_TIME) {
        esk_store_u64(bytes.data + ESK_BATCH_AT_MAX_TIMESTAMP,
                      esk_load_u64(message + AT_MAGIC + 2));
    }
    enum esk_err err = esk_compress(
        (enum esk_codec)(attributes & ESK_BATCH_CODEC_MASK),
        esk_slice((*batch)->data + ESK_BATCH_HEADER_BYTES, (*batch)->size - ESK_BATCH_HEADER_BYTES),
        &bytes, error);
    esk_batch_seal(bytes.data, (uint32_t)bytes.size);
    esk_block_release(*batch);
    *batch = err == ESK_OK ? esk_block_copy(esk_buffer_slice(&bytes)) : nullptr;
    esk_buffer_fini(&bytes);
    return err;
}

enum esk_err esk_message_convert_stored(struct esk_slice message, int64_t from_offset,
                                        struct esk_block **batch, struct esk_error *error) {
    struct conversion conversion = {.inflatable_bytes = ESK_INFLATED_BYTES_MAX,
                                    .error = error,
                                    .keeps_offsets = true,
                                    .from_offset = from_offset};
    esk_batch_builder_begin(&conversion.builder, -1, message.size + ESK_BATCH_HEADER_BYTES);
    enum esk_err err = add_messages(&conversion, message, false);
    *batch = nullptr;
    if (err == ESK_OK && conversion.builder.record_count > 0) {
        *batch = esk_batch_builder_finish(&conversion.builder);
        esk_batch_patch((*batch)->data, conversion.base_offset, -1);
        err = restore_attributes(batch, message.data, error);
    }
    esk_batch_builder_abandon(&conversion.builder);
    return err;
}

/* --- Converting batches to a message set --- */

static void write_nullable(struct esk_buffer *set, struct esk_slice bytes) {
    esk_buffer_u32(set, bytes.data != nullptr ? (uint32_t)bytes.size : UINT32_MAX);
    if (bytes.size > 0) {
        esk_buffer_append(set, bytes.data, bytes.size);
    }
}

static void write_message(struct esk_message_set_writer *writer,
                          const struct esk_batch_header *header, const struct esk_record *record) {
    struct esk_buffer *set = &writer->set;
    size_t start = set->size;
    esk_buffer_u64(set, (uint64_t)(header->base_offset + record->offset_delta));
    esk_buffer_u64(set, 0); /* The size and CRC are filled in below. */
    esk_buffer_u8(set, (uint8_t)writer->magic);
    esk_buffer_u8(set, writer->magic > 0 ? header->attributes & ESK_BATCH_LOG_APPEND_TIME : 0);
    if (writer->magic > 0) {
        esk_buffer_u64(set, (uint64_t)esk_record_timestamp_ms(header, record));
    }
    write_nullable(set, record->key);
    write_nullable(set, record->value);
    uint8_t *message = set->data + start;
    size_t size = set->size - start;
    esk_store_u32(message + ESK_BATCH_AT_LENGTH, (uint32_t)(size - AT_CRC));
    esk_store_u32(message + AT_CRC, (uint32_t)crc32_z(0, message + AT_MAGIC, size - AT_MAGIC));
    writer->is_full = set->size > writer->bytes_max;
    if (writer->is_full && start > 0) {
        set->size = start;
    }
}

static enum esk_err write_batch(struct esk_message_set_writer *writer, struct esk_slice batch,
                                const struct esk_batch_header *header) {
    struct esk_buffer scratch = {0};
    struct esk_slice records;
    struct esk_record record;
    enum esk_err err =
        esk_batch_records(batch, header, ESK_INFLATED_BYTES_MAX, &scratch, &records, nullptr);
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    while (err == ESK_OK && !writer->is_full && esk_record_next(&iterator, &record)) {
        if (header->base_offset + record.offset_delta >= writer->offset) {
            write_message(writer, header, &record);
        }
    }
    writer->inflated_bytes += records.size;
    esk_buffer_fini(&scratch);
    return iterator.failed ? ESK_ERR_CORRUPT : err;
}

enum esk_err esk_message_set_add(struct esk_message_set_writer *writer, struct esk_slice batches) {
    while (batches.size > 0 && !writer->is_full) {
        struct esk_batch_header header;
        enum esk_err err = esk_batch_parse(batches, &header, nullptr);
        if (err == ESK_OK && !(header.attributes & ESK_BATCH_CONTROL)) {
            err = write_batch(writer, batches, &header);
        }
        if (err != ESK_OK) {
            return err;
        }
        batches = esk_slice(batches.data + header.size_bytes, batches.size - header.size_bytes);
    }
    return ESK_OK;
}
