/* SPDX-License-Identifier: Apache-2.0 */
/* Fills, damages, compacts and scrubs the replicas of replicas_fixture.h. A segment holds eight
 * records here. */
#pragma once

#include "support/partition/replicas_fixture.h"

#define FOLDER "/data/groups/0000000000000065/"
#define COUNT 44    /* Five sealed segments, and four records in the active segment. */
#define PAYLOAD 200 /* A byte position within a batch's value. */

#define DELETED 3    /* The offset of a value that is later deleted. */
#define TOMBSTONE 26 /* The offset of that value's tombstone. */
#define REPLACED 18  /* The offset of a value that the next record replaces. */
#define SURVIVORS (first_bits(COUNT) - (1u << DELETED) - (1u << TOMBSTONE) - (1u << REPLACED))

static inline struct fake_node *find_file(uint32_t node, const char *path) {
    struct fake_node *file = fake_find(&on_node(node)->fake.disk, path);
    assert_non_null(file);
    return file;
}

static inline const char *segment_path(uint32_t node, uint64_t offset) {
    static char path[100];
    const struct eski_segment *segment = eski_segment_at(records_at(node), offset);
    snprintf(path, sizeof(path),
             segment->revision > 0 ? FOLDER "%020llu.%08x.segment" : FOLDER "%020llu.segment",
             (unsigned long long)segment->base_offset, segment->revision);
    return path;
}

static inline struct fake_node *segment_file(uint32_t node, uint64_t offset) {
    return find_file(node, segment_path(node, offset));
}

static inline uint8_t *stored_batch(uint32_t node, uint64_t offset) {
    const struct fake_node *file = segment_file(node, offset);
    uint8_t *batch = file->bytes + ESK_SEGMENT_HEADER_BYTES;
    while (esk_load_u64(batch) != offset) {
        batch += ESK_BATCH_LENGTH_BYTES + esk_load_u32(batch + ESK_BATCH_AT_LENGTH);
        assert_true(batch + ESK_BATCH_HEADER_BYTES < file->bytes + file->size);
    }
    return batch;
}

static inline void flip(uint32_t node, uint64_t offset, size_t at) {
    stored_batch(node, offset)[at] ^= 1;
}

/* Reads the log from `from` on with one read, and sets a bit in *offsets for each batch. The read
 * must complete without a timeout. */
static inline enum esk_err read_log(uint32_t node, uint64_t from, uint64_t *offsets) {
    struct reading reading;
    struct esk_batch_header header;
    read_begin(on_node(node), RECORDS, &reading, from, 1u << 20, 0);
    pass_ms(100);
    assert_int_equal(reading.done, 1);
    *offsets = 0;
    for (uint32_t i = 0; i < reading.read.part_count; i++) {
        const struct esk_read_part *part = &reading.read.parts[i];
        for (uint32_t at = 0; at < part->size; at += header.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            assert_null(esk_batch_parse_stored(batch, part->size - at, &header));
            assert_true(esk_batch_crc_valid(batch, &header));
            assert_in_range(header.base_offset, 0, 63);
            assert_true(*offsets < UINT64_C(1) << header.base_offset);
            *offsets |= UINT64_C(1) << header.base_offset;
        }
    }
    esk_read_release(&reading.read);
    return reading.err;
}

static inline uint64_t offsets_at(uint32_t node) {
    uint64_t offsets;
    assert_int_equal(read_log(node, 0, &offsets), ESK_OK);
    return offsets;
}

static inline uint64_t first_bits(unsigned count) {
    return (UINT64_C(1) << count) - 1;
}

static inline void scrubbed(struct esk_scrub_pass *pass) {
    pass->done = nullptr;
}

static inline struct esk_scrub_totals scrub(uint32_t node) {
    struct esk_scrub_pass pass = {.done = scrubbed};
    esk_log_shard_run_scrub(on_node(node)->shard, &pass);
    pass_ms(500);
    assert_null(pass.done);
    return pass.totals;
}

/* Node 2 acknowledges the last record and restarts without knowing that it was committed. Node 3
 * never received it. Node 1 is then elected by node 3, and has no applied entry left in memory. */
static inline void leave_last_record_unapplied_on_follower(void) {
    set_dead(3, true);
    write_numbers(0, COUNT);
    set_dead(2, true);
    crash(2);
    pass_ms(3000);
    crash(1);
    assert_int_equal(records_at(2)->next_offset, COUNT - 1);
    assert_int_equal(records_at(1)->checkpoint.next_offset, COUNT);
}

/* Writes one keyed record; a size of 0 writes a tombstone. */
static inline void write_keyed(uint8_t key, size_t size) {
    static const uint8_t value[408];
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, fake_wall_ms(&on_node(NODES)->fake), 64);
    assert_int_equal(esk_batch_builder_add(&builder, esk_slice(&key, 1),
                                           esk_slice(size == 0 ? nullptr : value, size), nullptr,
                                           0),
                     ESK_OK);
    struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                     .block = esk_batch_builder_finish(&builder),
                                     .record_count = 1,
                                     .done = write_done}};
    esk_partition_submit(records_at(leader_of(RECORDS)), &write.submit);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

static inline void fill_keyed(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        on_node(node)->compaction = true;
        records_at(node)->settings.cleanup_policy |= ESK_CLEANUP_COMPACT;
    }
    for (uint8_t offset = 0; offset < COUNT; offset++) {
        uint8_t key = offset == TOMBSTONE ? DELETED : offset == REPLACED ? REPLACED + 1 : offset;
        write_keyed(key, offset == TOMBSTONE ? 0 : 408);
    }
    pass_ms(3000);
}

static inline void compacted(struct esk_compaction_pass *pass) {
    pass->done = nullptr;
}

/* Runs a full compaction pass on `node`. Tombstones expire immediately. */
static inline void compact(uint32_t node) {
    struct esk_compaction_pass pass = {.done = compacted, .everything = true};
    esk_log_shard_run_compaction(on_node(node)->shard, &pass);
    pass_ms(300);
    assert_null(pass.done);
}
