/* SPDX-License-Identifier: Apache-2.0 */
/* A blanked batch keeps its size, offsets and producer, and gets a new checksum. The indexes and
 * checkpoints therefore stay valid, and every release reads the backup. Damage is copied as it is,
 * so that it never gets a valid checksum. */
#include "backup/trimmed_private.h"

#include "model/record_batch.h"

#include <stdlib.h>

#define SEGMENT_HEADER_BYTES 4096
#define OFFSET_DIGITS 20
#define GROUP_DIGITS 16
#define VARINT_BYTES 5
/* A record's length, attributes, two deltas, null key, value's length and number of headers. */
#define FILLER_BYTES_MIN (2 * VARINT_BYTES + 5)

void eski_trimmed_begin(struct eski_trimmed *trimmed, const char *name) {
    const size_t folder_size = strlen("groups/") + GROUP_DIGITS + 1;
    trimmed->position = trimmed->start_offset = 0;
    /* A rewritten segment has a longer name, and checksums of its batch headers. */
    if (strlen(name) == folder_size + OFFSET_DIGITS + strlen(".segment") &&
        strncmp(name, "groups/", strlen("groups/")) == 0 &&
        strcmp(name + folder_size + OFFSET_DIGITS, ".segment") == 0) {
        trimmed->next_offset = strtoull(name + folder_size, nullptr, 10);
        trimmed->start_offset = esk_archive_checkpoints_log_start(
            &trimmed->checkpoints, strtoull(name + strlen("groups/"), nullptr, 16));
    }
}

static void zero(uint8_t *batch, struct esk_slice part) {
    if (part.size > 0) {
        memset(batch + (part.data - batch), 0, part.size);
    }
}

static void blank_records(uint8_t *batch, const struct esk_batch_header *header, uint64_t count) {
    struct esk_record_iterator records = esk_record_iterator(
        esk_slice(batch + ESK_BATCH_HEADER_BYTES, header->size_bytes - ESK_BATCH_HEADER_BYTES),
        header->record_count);
    struct esk_record record;
    while (esk_record_next(&records, &record) && (uint64_t)record.offset_delta < count) {
        zero(batch, record.key);
        zero(batch, record.value);
        for (struct esk_record_header each; esk_record_header_next(&record, &each);) {
            zero(batch, each.name);
            zero(batch, each.value);
        }
    }
}

static void store_long_varint(uint8_t *at, size_t value) {
    for (size_t i = 0; i < VARINT_BYTES; i++) {
        at[i] = (uint8_t)(((value * 2) >> (7 * i) & 0x7f) | (i + 1 < VARINT_BYTES ? 0x80 : 0));
    }
}

/* Replaces compressed records with one plain record of their size. */
static void replace_records(uint8_t *batch, const struct esk_batch_header *header) {
    uint8_t *record = batch + ESK_BATCH_HEADER_BYTES;
    const size_t size = header->size_bytes - ESK_BATCH_HEADER_BYTES;
    memset(record, 0, size);
    store_long_varint(record, size - VARINT_BYTES);
    record[VARINT_BYTES + 3] = 1; /* The key's length is -1. */
    store_long_varint(record + VARINT_BYTES + 4, size - FILLER_BYTES_MIN);
    esk_store_u16(batch + ESK_BATCH_AT_ATTRIBUTES,
                  header->attributes & (uint16_t)~ESK_BATCH_CODEC_MASK);
    esk_store_u32(batch + ESK_BATCH_AT_RECORD_COUNT, 1);
}

static void blank(uint8_t *batch, const struct esk_batch_header *header, uint64_t start_offset) {
    if ((header->attributes & ESK_BATCH_CONTROL) || !esk_batch_crc_valid(batch, header)) {
        return;
    }
    if (esk_batch_codec(header) == ESK_CODEC_NONE) {
        blank_records(batch, header, start_offset - (uint64_t)header->base_offset);
    } else if (esk_batch_end_offset(header) <= start_offset &&
               header->size_bytes >= ESK_BATCH_HEADER_BYTES + FILLER_BYTES_MIN) {
        replace_records(batch, header);
    }
    esk_batch_seal(batch, header->size_bytes);
}

/* Blanks the whole batches among the held bytes, and returns how many bytes are then final. */
static size_t blank_held(struct eski_trimmed *trimmed, uint64_t file_size) {
    struct esk_buffer *held = &trimmed->held;
    size_t at = trimmed->position == 0 ? SEGMENT_HEADER_BYTES : 0;
    struct esk_batch_header header;
    for (; trimmed->next_offset < trimmed->start_offset; at += header.size_bytes) {
        if (at + ESK_BATCH_HEADER_BYTES > held->size) {
            return at;
        }
        if (esk_batch_parse_stored(held->data + at, file_size - trimmed->position - at, &header) !=
                nullptr ||
            (uint64_t)header.base_offset != trimmed->next_offset) {
            break;
        }
        if (at + header.size_bytes > held->size) {
            return at;
        }
        blank(held->data + at, &header, trimmed->start_offset);
        trimmed->next_offset = esk_batch_end_offset(&header);
    }
    trimmed->start_offset = 0;
    return held->size;
}

struct esk_slice eski_trimmed_take(struct eski_trimmed *trimmed, struct esk_slice block,
                                   uint64_t file_size) {
    struct esk_buffer *held = &trimmed->held;
    if (trimmed->given_size > 0) {
        held->size -= trimmed->given_size;
        memmove(held->data, held->data + trimmed->given_size, held->size);
        trimmed->given_size = 0;
    }
    if (trimmed->next_offset < trimmed->start_offset) {
        esk_buffer_append(held, block.data, block.size);
        const bool is_last = trimmed->position + held->size == file_size;
        const size_t final_size = blank_held(trimmed, file_size);
        trimmed->given_size = is_last ? held->size : final_size;
        block = esk_slice(held->data, trimmed->given_size);
    }
    trimmed->position += block.size;
    return block;
}

void eski_trimmed_fini(struct eski_trimmed *trimmed) {
    esk_archive_checkpoints_fini(&trimmed->checkpoints);
    esk_buffer_fini(&trimmed->held);
}
