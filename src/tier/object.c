/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the header and trailing sections of an object of records, and validates its index. */
#include "tier/object.h"

#include "base/assert.h"
#include "base/hash.h"
#include "model/limits.h"

#define MAGIC "ESKEROBJ"
#define VERSION 1
/* The batches recorded for each producer: as many as a Kafka producer may have in flight. */
#define WINDOW_BATCHES 5

enum section {
    SECTION_BATCHES = 1,
    SECTION_INDEX,
    SECTION_EPOCHS,
    SECTION_ABORTED,
    SECTION_WINDOWS
};

/* A producer's last batches. */
struct window {
    int64_t producer_id;
    uint64_t count;
    struct window_batch {
        int64_t base_offset;
        int32_t base_sequence, last_offset_delta;
        int16_t epoch;
    } batches[WINDOW_BATCHES];
};

struct esk_object_index_entry esk_object_index_entry(struct esk_slice index, size_t number) {
    ESK_ASSERT(number < index.size / ESK_OBJECT_INDEX_ENTRY_BYTES);
    const uint8_t *at = index.data + number * ESK_OBJECT_INDEX_ENTRY_BYTES;
    return (struct esk_object_index_entry){esk_load_u64(at), esk_load_u32(at + 8),
                                           esk_load_u32(at + 12), (int64_t)esk_load_u64(at + 16)};
}

bool esk_object_index_fits(struct esk_slice index, const struct esk_manifest_item *item) {
    uint64_t offset = item->name.base_offset, bytes = 0;
    for (size_t i = 0; i < index.size / ESK_OBJECT_INDEX_ENTRY_BYTES; i++) {
        struct esk_object_index_entry point = esk_object_index_entry(index, i);
        if (point.end_offset <= offset || point.size < ESK_BATCH_HEADER_BYTES ||
            point.size > ESK_OBJECT_BLOCK_BYTES + ESK_BATCH_ENTRY_BYTES_MAX) {
            return false;
        }
        offset = point.end_offset;
        bytes += point.size;
    }
    return offset <= item->end_offset && bytes == item->batch_bytes &&
           esk_crc32c(0, index.data, index.size) == item->index_checksum;
}

void esk_object_begin(struct esk_object_builder *builder, struct esk_manifest_item *item,
                      const struct esk_remote_owner *owner, const char *topic_name, bool has_gaps) {
    *builder = (struct esk_object_builder){.item = item, .point.largest_ms = -1};
    esk_u64_map_init(&builder->window_numbers);
    struct esk_writer head = esk_writer(builder->head, sizeof(builder->head));
    esk_write_bytes(&head, esk_slice_text(MAGIC));
    esk_write_u32(&head, 0); /* Reserved for the checksum of the rest. */
    size_t checked_from = esk_writer_size(&head);
    esk_write_u32(&head, VERSION);
    esk_write_bytes(&head, esk_slice(item->name.origin.bytes, ESK_UUID_BYTES));
    esk_write_bytes(&head, esk_slice(owner->topic.bytes, ESK_UUID_BYTES));
    esk_write_u64(&head, item->name.base_offset);
    esk_write_u64(&head, item->end_offset);
    esk_write_u64(&head, (uint64_t)item->newest.wall_ms);
    esk_write_u32(&head, owner->partition);
    esk_write_u8(&head, has_gaps);
    esk_write_u8(&head, 0); /* The object's codec. */
    esk_write_u8(&head, 0); /* The object's cipher. */
    esk_write_u8(&head, (uint8_t)strlen(topic_name));
    esk_write_bytes(&head, esk_slice_text(topic_name));
    ESK_ASSERT(!head.failed);
    esk_store_u32(builder->head + strlen(MAGIC), esk_crc32c(0, builder->head + checked_from,
                                                            sizeof(builder->head) - checked_from));
    *item = (struct esk_manifest_item){
        .name = item->name,
        .end_offset = item->end_offset,
        .object_count = 1,
        .checksum = esk_crc32c(0, builder->head, sizeof(builder->head)),
        .newest = item->newest,
        .largest_ms = -1,
    };
}

static void end_block(struct esk_object_builder *builder) {
    esk_buffer_u64(&builder->tail, builder->point.end_offset);
    esk_buffer_u32(&builder->tail, builder->point.size);
    esk_buffer_u32(&builder->tail, builder->point.checksum);
    esk_buffer_u64(&builder->tail, (uint64_t)builder->point.largest_ms);
    builder->point = (struct esk_object_index_entry){.largest_ms = -1};
}

static void record_producer(struct esk_object_builder *builder,
                            const struct esk_batch_header *header) {
    uint64_t id = (uint64_t)header->producer_id;
    uintptr_t number = (uintptr_t)esk_u64_map_get(&builder->window_numbers, id);
    if (number == 0) {
        const struct window empty = {.producer_id = header->producer_id};
        esk_buffer_append(&builder->windows, &empty, sizeof(empty));
        number = builder->windows.size / sizeof(empty);
        esk_u64_map_put(&builder->window_numbers, id, (void *)number);
    }
    struct window *window = (struct window *)(void *)builder->windows.data + (number - 1);
    window->batches[window->count++ % WINDOW_BATCHES] =
        (struct window_batch){header->base_offset, header->base_sequence, header->last_offset_delta,
                              header->producer_epoch};
}

void esk_object_add(struct esk_object_builder *builder, const uint8_t *batch,
                    const struct esk_batch_header *header) {
    struct esk_manifest_item *item = builder->item;
    struct esk_object_index_entry *point = &builder->point;
    if (item->batch_bytes == 0 || header->leader_epoch != item->last_epoch) {
        esk_buffer_u32(&builder->epochs, (uint32_t)header->leader_epoch);
        esk_buffer_u64(&builder->epochs, (uint64_t)header->base_offset);
        item->first_epoch = item->batch_bytes == 0 ? header->leader_epoch : item->first_epoch;
        item->last_epoch = header->leader_epoch;
    }
    if (header->producer_id >= 0 && !(header->attributes & ESK_BATCH_CONTROL)) {
        record_producer(builder, header);
    }
    item->batch_bytes += header->size_bytes;
    item->checksum = esk_crc32c(item->checksum, batch, header->size_bytes);
    item->largest_ms = esk_tier_later_ms(item->largest_ms, header->max_timestamp_ms);
    point->end_offset = esk_batch_end_offset(header);
    point->size += header->size_bytes;
    point->checksum = esk_crc32c(point->checksum, batch, header->size_bytes);
    point->largest_ms = esk_tier_later_ms(point->largest_ms, header->max_timestamp_ms);
    if (point->size >= ESK_OBJECT_BLOCK_BYTES) {
        end_block(builder);
    }
}

static void append_windows(struct esk_object_builder *builder) {
    const struct window *window = (const void *)builder->windows.data;
    for (size_t left = builder->window_numbers.count; left > 0; left--, window++) {
        uint64_t first = window->count > WINDOW_BATCHES ? window->count - WINDOW_BATCHES : 0;
        for (uint64_t i = first; i < window->count; i++) {
            const struct window_batch *batch = &window->batches[i % WINDOW_BATCHES];
            esk_buffer_u64(&builder->tail, (uint64_t)window->producer_id);
            esk_buffer_u16(&builder->tail, (uint16_t)batch->epoch);
            esk_buffer_u32(&builder->tail, (uint32_t)batch->base_sequence);
            esk_buffer_u32(&builder->tail, (uint32_t)batch->last_offset_delta + 1);
            esk_buffer_u64(&builder->tail, (uint64_t)batch->base_offset);
        }
    }
}

static void append_row(struct esk_buffer *tail, enum section section, uint64_t position,
                       uint64_t size, uint32_t checksum) {
    esk_buffer_u32(tail, section);
    esk_buffer_u32(tail, checksum);
    esk_buffer_u64(tail, position);
    esk_buffer_u64(tail, size);
}

void esk_object_end(struct esk_object_builder *builder, struct esk_slice aborted) {
    struct esk_manifest_item *item = builder->item;
    struct esk_buffer *tail = &builder->tail;
    size_t ends[SECTION_WINDOWS + 1] = {0}; /* Where each section ends in `tail`. */
    if (builder->point.size > 0) {
        end_block(builder);
    }
    ends[SECTION_INDEX] = tail->size;
    esk_buffer_append(tail, builder->epochs.data, builder->epochs.size);
    ends[SECTION_EPOCHS] = tail->size;
    esk_buffer_append(tail, aborted.data, aborted.size);
    ends[SECTION_ABORTED] = tail->size;
    append_windows(builder);
    size_t table = ends[SECTION_WINDOWS] = tail->size;

    item->index_position = ESK_OBJECT_HEAD_BYTES + item->batch_bytes;
    append_row(tail, SECTION_BATCHES, 0, item->index_position, item->checksum);
    for (enum section section = SECTION_INDEX; section <= SECTION_WINDOWS; section++) {
        size_t from = ends[section - 1], size = ends[section] - from;
        append_row(tail, section, item->index_position + from, size,
                   esk_crc32c(0, tail->data + from, size));
    }
    esk_buffer_u32(tail, esk_crc32c(0, tail->data + table, tail->size - table));
    esk_buffer_u32(tail, SECTION_WINDOWS);
    item->index_size = (uint32_t)ends[SECTION_INDEX];
    item->index_checksum = esk_crc32c(0, tail->data, item->index_size);
    item->checksum = esk_crc32c(item->checksum, tail->data, tail->size);
    item->size = item->index_position + tail->size;
}

void esk_object_builder_fini(struct esk_object_builder *builder) {
    esk_buffer_fini(&builder->tail);
    esk_buffer_fini(&builder->epochs);
    esk_buffer_fini(&builder->windows);
    esk_u64_map_fini(&builder->window_numbers);
}
