/* SPDX-License-Identifier: Apache-2.0 */
/* Appending a record frees the previous record of its key and leaves that record's slot empty.
 * Empty slots and old tombstones are removed once they outnumber the rest, so an append takes
 * constant time on average. */
#include "groups/offsets/commit_log.h"

#include "base/assert.h"
#include "model/record_batch.h"

#include <stdlib.h>

/* The versions of Kafka's OffsetCommitKey, GroupMetadataKey and OffsetCommitValue. Version 3 is the
 * newest value that Burrow decodes. */
#define COMMIT_KEY_VERSION 1
#define GROUP_KEY_VERSION 2
#define COMMIT_VALUE_VERSION 3
#define RECORD_OVERHEAD_BYTES_MAX 32 /* A record's lengths, attributes and deltas. */

struct record {
    uint64_t offset;
    uint64_t topic; /* The topic's id; 0 in a tombstone. */
    int64_t time_ms;
    uint32_t key_size;
    uint32_t value_size; /* 0 in a tombstone. */
    uint8_t bytes[];     /* The key and then the value. */
};

struct slot {
    uint64_t offset;
    struct record *record; /* nullptr if a later record has the same key. */
};

static struct slot *slots_of(const struct esk_commit_log *log) {
    return (void *)log->slots.data;
}

static size_t slot_count(const struct esk_commit_log *log) {
    return log->slots.size / sizeof(struct slot);
}

static struct esk_slice key_of(const struct record *record) {
    return esk_slice(record->bytes, record->key_size);
}

static struct esk_slice value_of(const struct record *record) {
    return esk_slice(record->value_size > 0 ? record->bytes + record->key_size : nullptr,
                     record->value_size);
}

static enum esk_tombstone_kind kind_of(const struct record *record) {
    return esk_load_u16(record->bytes) == GROUP_KEY_VERSION ? ESK_TOMBSTONE_OF_GROUP
                                                            : ESK_TOMBSTONE_OF_COMMIT;
}

/* Returns the index of the first slot whose offset is at least `offset`. */
static size_t find_slot(const struct esk_commit_log *log, uint64_t offset) {
    size_t low = 0;
    size_t high = slot_count(log);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (slots_of(log)[middle].offset < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void remove_record(struct esk_commit_log *log, struct record *record) {
    slots_of(log)[find_slot(log, record->offset)].record = nullptr;
    log->tombstone_counts[kind_of(record)] -= record->value_size == 0;
    (void)esk_map_remove(&log->by_key, key_of(record));
    free(record);
}

static void compact_if_due(struct esk_commit_log *log) {
    size_t tombstone_count = 0, excess_count = 0;
    for (size_t kind = 0; kind < ESK_TOMBSTONE_KINDS; kind++) {
        size_t count = log->tombstone_counts[kind];
        tombstone_count += count;
        excess_count += count > ESK_TOMBSTONES_KEPT ? count - ESK_TOMBSTONES_KEPT : 0;
    }
    if (slot_count(log) <= 2 * log->by_key.count &&
        excess_count <= log->by_key.count - tombstone_count + ESK_TOMBSTONES_KEPT) {
        return;
    }
    struct slot *slots = slots_of(log);
    for (size_t i = 0; i < slot_count(log); i++) {
        if (slots[i].record != nullptr && slots[i].record->value_size == 0 &&
            log->tombstone_counts[kind_of(slots[i].record)] > ESK_TOMBSTONES_KEPT) {
            remove_record(log, slots[i].record);
        }
    }
    size_t kept = 0;
    for (size_t i = 0; i < slot_count(log); i++) {
        if (slots[i].record != nullptr) {
            slots[kept++] = slots[i];
        }
    }
    log->slots.size = kept * sizeof(*slots);
}

/* Appends a record, or a tombstone if `value` is empty. `key` may point into the older record. */
static void append(struct esk_commit_log *log, struct esk_slice key, struct esk_slice value,
                   uint64_t topic, int64_t time_ms) {
    struct record *record = esk_alloc(sizeof(*record) + key.size + value.size);
    *record = (struct record){log->end_offset++, topic, time_ms, (uint32_t)key.size,
                              (uint32_t)value.size};
    memcpy(record->bytes, key.data, key.size);
    if (value.size > 0) {
        memcpy(record->bytes + key.size, value.data, value.size);
    }
    struct record *older = esk_map_get(&log->by_key, key);
    if (older != nullptr) {
        remove_record(log, older);
    }
    (void)esk_map_put(&log->by_key, key_of(record), record);
    log->tombstone_counts[kind_of(record)] += value.size == 0;
    const struct slot slot = {record->offset, record};
    esk_buffer_append(&log->slots, &slot, sizeof slot);
}

static void write_string(struct esk_buffer *out, struct esk_slice text) {
    ESK_ASSERT(text.size <= INT16_MAX);
    esk_buffer_u16(out, (uint16_t)text.size);
    if (text.size > 0) {
        esk_buffer_append(out, text.data, text.size);
    }
}

static struct esk_buffer commit_key(struct esk_slice group, struct esk_slice topic,
                                    uint32_t partition) {
    struct esk_buffer key = {0};
    esk_buffer_u16(&key, COMMIT_KEY_VERSION);
    write_string(&key, group);
    write_string(&key, topic);
    esk_buffer_u32(&key, partition);
    return key;
}

static struct esk_buffer group_key(struct esk_slice group) {
    struct esk_buffer key = {0};
    esk_buffer_u16(&key, GROUP_KEY_VERSION);
    write_string(&key, group);
    return key;
}

void esk_commit_log_init(struct esk_commit_log *log, uint64_t first_offset, int32_t leader_epoch,
                         int64_t time_ms) {
    *log = (struct esk_commit_log){
        .start_offset = first_offset, .end_offset = first_offset, .leader_epoch = leader_epoch};
    esk_map_init(&log->by_key);
    esk_commit_log_remove_group(log, esk_slice_text(""), time_ms);
}

void esk_commit_log_fini(struct esk_commit_log *log) {
    for (size_t i = 0; i < slot_count(log); i++) {
        free(slots_of(log)[i].record);
    }
    esk_buffer_fini(&log->slots);
    esk_map_fini(&log->by_key);
}

void esk_commit_log_put(struct esk_commit_log *log, struct esk_slice group, struct esk_slice topic,
                        const struct esk_committed *commit) {
    struct esk_buffer key = commit_key(group, topic, commit->partition);
    struct esk_buffer value = {0};
    esk_buffer_u16(&value, COMMIT_VALUE_VERSION);
    esk_buffer_u64(&value, commit->negative_offset < 0 ? (uint64_t)commit->negative_offset
                                                       : commit->offset);
    esk_buffer_u32(&value, (uint32_t)commit->leader_epoch);
    write_string(&value, commit->metadata);
    esk_buffer_u64(&value, (uint64_t)commit->time_ms);
    const struct record *older = esk_map_get(&log->by_key, esk_buffer_slice(&key));
    if (older == nullptr || older->topic != commit->topic ||
        !esk_slice_equal(value_of(older), esk_buffer_slice(&value))) {
        append(log, esk_buffer_slice(&key), esk_buffer_slice(&value), commit->topic,
               commit->time_ms);
        compact_if_due(log);
    }
    esk_buffer_fini(&value);
    esk_buffer_fini(&key);
}

void esk_commit_log_remove(struct esk_commit_log *log, struct esk_slice group,
                           struct esk_slice topic, uint32_t partition, int64_t time_ms) {
    struct esk_buffer key = commit_key(group, topic, partition);
    const struct record *older = esk_map_get(&log->by_key, esk_buffer_slice(&key));
    if (older != nullptr && older->value_size > 0) {
        append(log, esk_buffer_slice(&key), esk_slice(nullptr, 0), 0, time_ms);
        compact_if_due(log);
    }
    esk_buffer_fini(&key);
}

void esk_commit_log_remove_topic(struct esk_commit_log *log, uint64_t topic, int64_t time_ms) {
    for (size_t i = 0, count = slot_count(log); i < count; i++) {
        const struct record *record = slots_of(log)[i].record;
        if (record != nullptr && record->value_size > 0 && record->topic == topic) {
            append(log, key_of(record), esk_slice(nullptr, 0), 0, time_ms);
        }
    }
    compact_if_due(log);
}

void esk_commit_log_remove_group(struct esk_commit_log *log, struct esk_slice group,
                                 int64_t time_ms) {
    struct esk_buffer key = group_key(group);
    append(log, esk_buffer_slice(&key), esk_slice(nullptr, 0), 0, time_ms);
    compact_if_due(log);
    esk_buffer_fini(&key);
}

void esk_commit_log_restore(struct esk_commit_log *log,
                            const struct esk_offsets_tombstone_kept *kept, int64_t time_ms) {
    struct esk_buffer key = kept->topic == 0
                                ? group_key(kept->group)
                                : commit_key(kept->group, kept->topic_name, kept->partition);
    if (esk_map_get(&log->by_key, esk_buffer_slice(&key)) == nullptr) {
        append(log, esk_buffer_slice(&key), esk_slice(nullptr, 0), 0, time_ms);
    }
    esk_buffer_fini(&key);
}

/* --- Reading --- */

static size_t record_bytes_max(const struct record *record) {
    return (size_t)record->key_size + record->value_size + RECORD_OVERHEAD_BYTES_MAX;
}

/* Appends one batch that begins with the record in slot `at`, and continues while the offsets are
 * consecutive and the records fit. Returns the next slot. */
static size_t write_batch(const struct esk_commit_log *log, size_t at, size_t bytes_max,
                          struct esk_buffer *out) {
    const struct slot *slots = slots_of(log);
    const struct record *first = slots[at].record;
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, first->time_ms,
                            ESK_BATCH_HEADER_BYTES + record_bytes_max(first));
    do {
        const struct record *record = slots[at++].record;
        builder.delta_ms = record->time_ms - first->time_ms;
        enum esk_err err =
            esk_batch_builder_add(&builder, key_of(record), value_of(record), nullptr, 0);
        ESK_ASSERT(err == ESK_OK);
    } while (at < slot_count(log) && slots[at].record != nullptr &&
             slots[at].offset == slots[at - 1].offset + 1 &&
             out->size + builder.block->size + record_bytes_max(slots[at].record) <= bytes_max);
    struct esk_block *batch = esk_batch_builder_finish(&builder);
    esk_batch_patch(batch->data, (int64_t)first->offset, log->leader_epoch);
    esk_buffer_append(out, batch->data, batch->size);
    esk_block_release(batch);
    return at;
}

struct esk_block *esk_commit_log_read(const struct esk_commit_log *log, uint64_t offset,
                                      size_t bytes_max) {
    ESK_ASSERT(offset < log->end_offset);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer out = {0};
    for (size_t at = find_slot(log, offset); at < slot_count(log);) {
        const struct record *record = slots_of(log)[at].record;
        if (record == nullptr) {
            at++;
        } else if (out.size == 0 ||
                   out.size + ESK_BATCH_HEADER_BYTES + record_bytes_max(record) <= bytes_max) {
            at = write_batch(log, at, bytes_max, &out);
        } else {
            break;
        }
    }
    return esk_block_copy(esk_buffer_slice(&out));
}

bool esk_commit_log_find_time(const struct esk_commit_log *log, int64_t *time_ms,
                              uint64_t *offset) {
    for (size_t i = 0; i < slot_count(log); i++) {
        const struct record *record = slots_of(log)[i].record;
        if (record != nullptr && record->time_ms >= *time_ms) {
            *time_ms = record->time_ms;
            *offset = record->offset;
            return true;
        }
    }
    return false;
}

int64_t esk_commit_log_largest_time_ms(const struct esk_commit_log *log) {
    int64_t largest_ms = 0;
    for (size_t i = 0; i < slot_count(log); i++) {
        const struct record *record = slots_of(log)[i].record;
        if (record != nullptr && record->time_ms > largest_ms) {
            largest_ms = record->time_ms;
        }
    }
    return largest_ms;
}
