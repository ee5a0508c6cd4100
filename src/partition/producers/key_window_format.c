/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes idempotency keys, both in the trailer after a batch in the journal and in a partition's
 * snapshot. docs/internals/format-journal.md and docs/internals/format-data-folder.md describe the
 * bytes, and key_window_test.c has examples. */
#include "partition/producers/key_window.h"

#include "base/assert.h"

#define VERSION 1
#define HASH_BYTES 16
#define PART_KEYS_MAX 4096

static void store_hash(uint8_t *at, const struct esk_idempotency_hash *hash) {
    esk_store_u64(at, hash->low);
    esk_store_u32(at + 8, hash->high);
    esk_store_u32(at + 12, hash->contents);
}

static struct esk_idempotency_hash load_hash(const uint8_t *at) {
    return (struct esk_idempotency_hash){esk_load_u64(at), esk_load_u32(at + 8),
                                         esk_load_u32(at + 12)};
}

/* --- The trailer of an entry --- */

size_t eski_keys_submit(struct eski_producers *producers, const struct esk_submit *submit,
                        uint64_t base_offset, int64_t time_ms) {
    const struct esk_keyed_records *keyed = submit->keyed;
    struct esk_block *block = submit->block;
    ESK_ASSERT(block->capacity - block->size >= esk_key_trailer_bytes(keyed->new_count));
    uint8_t *at = block->data + block->size;
    at[0] = VERSION;
    esk_store_u64(at + 1, submit->owner);
    esk_store_u64(at + 9, (uint64_t)time_ms);
    at += ESK_KEY_TRAILER_HEAD_BYTES;
    for (uint32_t i = 0, delta = 0; i < keyed->count; i++) {
        const struct esk_keyed_record *item = &keyed->items[i];
        if (item->state == ESK_KEYED_NEW) {
            esk_store_u32(at, delta);
            store_hash(at + 4, &item->hash);
            at += ESK_KEY_TRAILER_KEY_BYTES;
            eski_keys_add(producers, submit->owner, &item->hash, base_offset + delta,
                          eski_key_time_s(time_ms));
        }
        delta += esk_keyed_record_is_in_batch(item);
    }
    return esk_key_trailer_bytes(keyed->new_count);
}

static enum esk_err check_trailer(const uint8_t *trailer, size_t size, uint32_t record_count,
                                  struct esk_error *error) {
    if (size > 0 && trailer[0] != VERSION) {
        return esk_fail(
            error, ESK_ERR_VERSION,
            "an entry with idempotency keys has version %u; this program knows version 1",
            trailer[0]);
    }
    bool is_sound = size > ESK_KEY_TRAILER_HEAD_BYTES &&
                    (size - ESK_KEY_TRAILER_HEAD_BYTES) % ESK_KEY_TRAILER_KEY_BYTES == 0;
    uint32_t least = 0;
    for (size_t at = ESK_KEY_TRAILER_HEAD_BYTES; is_sound && at < size;
         at += ESK_KEY_TRAILER_KEY_BYTES) {
        uint32_t delta = esk_load_u32(trailer + at);
        is_sound = delta >= least && delta < record_count;
        least = delta + 1;
    }
    return is_sound ? ESK_OK
                    : esk_fail(error, ESK_ERR_CORRUPT, "an entry's idempotency keys are malformed");
}

enum esk_err eski_keys_apply(struct eski_producers *producers, const struct eski_sequenced *batch,
                             struct esk_error *error) {
    const uint8_t *trailer = batch->payload.data + batch->batch_bytes;
    const size_t size = batch->payload.size - batch->batch_bytes;
    enum esk_err err = check_trailer(trailer, size, batch->record_count, error);
    /* A snapshot that is newer than its checkpoint may include the entry. */
    if (err != ESK_OK || (producers->keys != nullptr && batch->index <= producers->keys->index)) {
        return err;
    }
    const uint64_t owner = esk_load_u64(trailer + 1);
    const uint32_t time_s = eski_key_time_s((int64_t)esk_load_u64(trailer + 9));
    for (size_t at = ESK_KEY_TRAILER_HEAD_BYTES; at < size; at += ESK_KEY_TRAILER_KEY_BYTES) {
        const uint64_t offset = batch->base_offset + esk_load_u32(trailer + at);
        /* The keys of an entry that was submitted here are in flight already. */
        if (producers->keys == nullptr || producers->keys->applied_end == producers->keys->end) {
            const struct esk_idempotency_hash hash = load_hash(trailer + at + 4);
            eski_keys_add(producers, owner, &hash, offset, time_s);
        }
        ESK_ASSERT(eski_key_at(producers->keys, producers->keys->applied_end)->offset == offset);
        producers->keys->applied_end++;
    }
    producers->keys->index = batch->index;
    eski_producers_mark_changed(producers, batch->index);
    return ESK_OK;
}

/* --- The parts of a snapshot --- */

void eski_keys_begin_snapshot(struct eski_producers *producers) {
    struct eski_key_window *window = producers->keys;
    if (window != nullptr) {
        window->cursor = (struct eski_key_cursor){0, window->applied_end, window->index};
    }
}

static void encode_part(struct eski_key_window *window, struct esk_buffer *buffer) {
    struct eski_key_cursor *cursor = &window->cursor;
    const uint64_t end = ESK_MIN(cursor->end, cursor->next + PART_KEYS_MAX);
    const size_t position = buffer->size;
    uint64_t offset = 0, owner = 0;
    uint32_t time_s = 0;
    esk_buffer_u32(buffer, 0);
    esk_buffer_u8(buffer, ESKI_KEYS_KIND);
    esk_buffer_u8(buffer, VERSION);
    esk_buffer_u64(buffer, cursor->index);
    for (; cursor->next < end; cursor->next++) {
        const struct eski_key *key = eski_key_at(window, cursor->next);
        uint8_t hash[HASH_BYTES];
        esk_buffer_uvarint(buffer, (key->offset - offset) << 1 | (key->owner->id != owner));
        if (key->owner->id != owner) {
            esk_buffer_u64(buffer, key->owner->id);
        }
        esk_buffer_uvarint(buffer, (uint32_t)(key->time_s - time_s));
        store_hash(hash, &key->hash);
        esk_buffer_append(buffer, hash, sizeof hash);
        offset = key->offset;
        owner = key->owner->id;
        time_s = key->time_s;
    }
    esk_store_u32(buffer->data + position, (uint32_t)(buffer->size - position - 4));
}

bool eski_keys_encode(struct eski_producers *producers, struct esk_buffer *buffer, size_t size) {
    struct eski_key_window *window = producers->keys;
    if (window == nullptr) {
        return true;
    }
    window->cursor.next = ESK_MAX(window->cursor.next, window->first);
    while (window->cursor.next < window->cursor.end && buffer->size < size) {
        encode_part(window, buffer);
    }
    return window->cursor.next >= window->cursor.end;
}

enum esk_err eski_keys_decode(struct eski_producers *producers, struct esk_slice part,
                              struct esk_error *error) {
    struct esk_reader reader = esk_reader(part);
    (void)esk_read_u16(&reader); /* Skips the kind and version. */
    const uint64_t index = esk_read_u64(&reader);
    uint64_t offset = 0, owner = 0;
    uint32_t time_s = 0;
    do {
        uint64_t step = esk_read_uvarint(&reader);
        owner = step & 1 ? esk_read_u64(&reader) : owner;
        offset = (offset + (step >> 1)) & INT64_MAX;
        time_s += esk_read_uvarint32(&reader);
        const struct esk_slice bytes = esk_read_bytes(&reader, HASH_BYTES);
        if (reader.failed) {
            return esk_fail(error, ESK_ERR_CORRUPT, "its idempotency keys are malformed");
        }
        /* Release 0.10 kept the keys of lost records, whose offsets were then used again. */
        (void)eski_keys_forget_lost(producers, offset, UINT64_MAX);
        const struct esk_idempotency_hash hash = load_hash(bytes.data);
        eski_keys_add(producers, owner, &hash, offset, time_s);
        producers->keys->applied_end++;
        producers->keys->index = index;
    } while (esk_reader_left(&reader) > 0);
    producers->applied_index = ESK_MAX(producers->applied_index, index);
    return ESK_OK;
}
