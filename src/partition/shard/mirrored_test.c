/* SPDX-License-Identifier: Apache-2.0 */
/* Plays a mirror's source from a seed, while replicas crash, lose messages and fall behind. */
#include "support/partition/replicas_fixture.h"

#include "model/record_batch.h"
#include "partition/log/log.h"
#include "partition/mirrored.h"
#include "partition/producers/mirrored_state.h"
#include "partition/transactions.h"

#include <stdio.h>
#include <stdlib.h>

#define SEEDS 12 /* ESKER_SEEDS overrides it. */
#define BATCHES 150
#define PRODUCERS 3

static struct {
    struct esk_mirrored_batch batches[BATCHES];
    struct esk_batch_header headers[BATCHES];
    uint64_t start_offset, end_offset;
} source;
static uint64_t random_state;

static uint32_t below(uint32_t bound) {
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(random_state >> 33) % bound;
}

static struct esk_block *sparse_batch(int64_t producer_id, uint32_t count) {
    static const uint8_t value[300];
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, 1700000000000, 0);
    builder.producer_id = producer_id;
    builder.base_sequence = builder.producer_epoch = 0;
    for (uint32_t i = 0; i < count; i++) {
        builder.skipped_offsets += (int32_t)below(3);
        assert_int_equal(esk_batch_builder_add(&builder, esk_slice_text("key"),
                                               esk_slice(value, below(sizeof(value))), nullptr, 0),
                         ESK_OK);
    }
    struct esk_block *block = esk_batch_builder_finish(&builder);
    esk_store_u16(block->data + ESK_BATCH_AT_ATTRIBUTES, ESK_BATCH_TRANSACTIONAL);
    esk_batch_seal(block->data, block->size);
    return block;
}

static void make_source(void) {
    static const uint64_t starts[] = {0, 77, UINT64_C(1) << 61};
    bool is_aborting[PRODUCERS] = {0};
    uint64_t offset = source.start_offset = starts[below(3)];
    for (size_t i = 0; i < BATCHES; i++) {
        uint32_t id = below(PRODUCERS), count = i == 0 ? 3 : below(4);
        struct esk_mirrored_batch *batch = &source.batches[i];
        if (is_aborting[id] && below(3) == 0) {
            batch->block = esk_marker_batch(&(struct esk_marker){.producer_id = id}, 1);
            batch->role = ESK_MIRRORED_ABORT_MARKER;
            is_aborting[id] = false;
        } else {
            is_aborting[id] |= count > 0 && below(4) == 0;
            batch->block = sparse_batch(id, count);
            batch->role = is_aborting[id] && count > 0 ? ESK_MIRRORED_ABORTED : ESK_MIRRORED_PLAIN;
        }
        esk_batch_patch(batch->block->data, (int64_t)offset, 7000);
        assert_null(esk_batch_parse_stored(batch->block->data, UINT32_MAX, &source.headers[i]));
        offset = source.end_offset = esk_batch_end_offset(&source.headers[i]);
        offset += below(20) == 0 ? (uint64_t)below(1u << 30) << 4 : (uint64_t)below(2) * below(9);
    }
    source.start_offset += below(2); /* The log may start inside its first batch. */
}

struct fetch {
    struct esk_mirrored_write write;
    struct esk_mirrored_batch batches[8];
};

static void on_written(struct esk_mirrored_write *write, enum esk_err) {
    write->done = nullptr;
}

static void begin_fetch(struct fetch *fetch, struct esk_partition *partition) {
    struct esk_mirrored_write *write = &fetch->write;
    *write = (struct esk_mirrored_write){.is_from_source = true,
                                         .batches = fetch->batches,
                                         .source_start_offset = source.start_offset,
                                         .source_end_offset = source.end_offset + 1,
                                         .done = on_written};
    for (size_t i = 0, most = 1 + below(8); i < BATCHES && write->batch_count < most; i++) {
        uint64_t end = esk_batch_end_offset(&source.headers[i]);
        if (end > partition->next_offset && end > source.start_offset) {
            const struct esk_block *block = source.batches[i].block;
            fetch->batches[write->batch_count++] = (struct esk_mirrored_batch){
                .block = esk_block_grow(esk_block_copy(esk_slice(block->data, block->size)),
                                        block->size + ESK_MIRRORED_TRAILER_BYTES),
                .role = source.batches[i].role};
        }
    }
    esk_partition_write_mirrored(partition, write);
}

static void heal(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        net.is_mute[node] = net.is_dead[node] = false;
    }
    notify_health();
}

static struct esk_partition *await_leader(void) {
    for (uint64_t deadline_ms = net.now_ms + 60000; leader_of(RECORDS) == 0;) {
        assert_true(net.now_ms < deadline_ms);
        pass_ms(STEP_MS);
    }
    return records_at(leader_of(RECORDS));
}

static void fetch_with_fault(void) {
    struct fetch fetch;
    begin_fetch(&fetch, await_leader());
    uint32_t node = below(2) ? leader_of(RECORDS) : 1 + below(NODES), fault = below(8);
    for (uint32_t left = below(80); left > 0 && happen(); left--) {
    }
    if (fault < 2) {
        crash(node);
    } else if (fault == 2) {
        heal();
        net.is_mute[node] = true;
        set_dead(node, true);
    } else if (fault == 3) {
        pass_ms(2500); /* The tails are flushed, so a dead replica will need a snapshot. */
    }
    for (uint64_t deadline_ms = net.now_ms + 60000; fetch.write.done != nullptr;) {
        assert_true(net.now_ms < deadline_ms);
        pass_ms(STEP_MS);
    }
}

static void set_phase(enum esk_mirror_phase phase) {
    for (uint32_t node = 1; node <= NODES; node++) {
        on_node(node)->membership.settings.mirror_phase = phase;
        records_at(node)->settings.mirror_phase = phase;
    }
}

static bool is_shown(const struct esk_batch_header *header, bool committed_only) {
    return header->record_count > 0 && esk_batch_end_offset(header) > source.start_offset &&
           (uint64_t)header->base_offset < source.end_offset &&
           !(committed_only && (header->attributes & ESK_BATCH_CONTROL));
}

static size_t next_shown(size_t i, bool committed_only) {
    while (i < BATCHES && (!is_shown(&source.headers[i], committed_only) ||
                           (committed_only && source.batches[i].role == ESK_MIRRORED_ABORTED))) {
        i++;
    }
    return i;
}

static void on_read(struct esk_read *read, enum esk_err err) {
    assert_int_equal(err, ESK_OK);
    read->done = nullptr;
}

static void expect_source(struct esk_partition *partition, bool committed_only) {
    size_t i = next_shown(0, committed_only);
    for (uint64_t offset = 0; offset < source.end_offset;) {
        struct esk_read read = {.offset = offset,
                                .bytes_max = 2000,
                                .records_max = 1 + below(9),
                                .committed_only = committed_only,
                                .own_copy_only = true,
                                .done = on_read};
        esk_partition_read(partition, &read);
        pass_ms(0);
        assert_true(read.done == nullptr && read.next_offset > offset);
        for (uint32_t p = 0; p < read.part_count; p++) {
            struct esk_batch_header header;
            for (uint32_t at = 0; at < read.parts[p].size; at += header.size_bytes) {
                const uint8_t *batch = read.parts[p].block->data + read.parts[p].position + at;
                assert_null(esk_batch_parse_stored(batch, UINT32_MAX, &header));
                assert_in_range(header.leader_epoch, 1, esk_partition_leader_epoch(partition));
                if (is_shown(&header, committed_only)) {
                    assert_true(i < BATCHES);
                    assert_int_equal(header.base_offset, source.headers[i].base_offset);
                    assert_memory_equal(batch + ESK_BATCH_AT_MAGIC,
                                        source.batches[i].block->data + ESK_BATCH_AT_MAGIC,
                                        header.size_bytes - ESK_BATCH_AT_MAGIC);
                    i = next_shown(i + 1, committed_only);
                }
            }
        }
        offset = read.next_offset;
        esk_read_release(&read);
    }
    assert_int_equal(i, BATCHES);
}

static void expect_failed_over(struct esk_partition *partition) {
    struct esk_partition_stats stats;
    esk_partition_stats(partition, &stats);
    assert_false(esk_partition_is_mirrored(partition));
    assert_int_equal(esk_partition_mirrored_state(partition)->end_offset, source.end_offset);
    assert_int_equal(stats.start_offset, source.start_offset);
    assert_int_equal(stats.stable_offset, stats.high_watermark);
    assert_in_range(stats.high_watermark - source.end_offset - ESK_RESTORE_GAP, 1, 1 + PRODUCERS);
    assert_in_range(esk_offset_distance(&stats.gaps, source.end_offset, stats.high_watermark), 1,
                    1 + PRODUCERS);
    assert_int_equal(partition->producers.states_by_id.count, 0);
    assert_int_equal(esk_partition_participants(partition)->by_id.count, 0);
    expect_source(partition, false);
    expect_source(partition, true);
}

static enum esk_err write_locally(void) {
    struct write write;
    heal();
    pass_ms(3000);
    write_begin(on_node(leader_of(RECORDS)), RECORDS, &write, 1, 10);
    return outcome_of(&write);
}

static void run_seed(uint64_t seed) {
    random_state = seed;
    range_bytes_min = seed % 2 * 64;
    start_nodes(true);
    set_phase(ESK_MIRROR_FOLLOWING);
    make_source();
    for (unsigned round = 0; await_leader()->next_offset < source.end_offset ||
                             await_leader()->log_start < source.start_offset;
         round++) {
        assert_true(round < 10 * BATCHES);
        uint64_t start = (uint64_t)source.headers[below(BATCHES / 2)].base_offset + below(2);
        source.start_offset =
            below(12) == 0 && start > source.start_offset ? start : source.start_offset;
        fetch_with_fault();
    }
    assert_int_equal(write_locally(), ESK_ERR_POLICY);
    set_phase(ESK_MIRROR_FAILED_OVER);
    while (esk_partition_is_mirrored(await_leader())) {
        fetch_with_fault();
    }
    assert_int_equal(write_locally(), ESK_OK);
    crash(1 + below(NODES));
    pass_ms(5000);
    for (uint32_t node = 1; node <= NODES; node++) {
        expect_failed_over(records_at(node));
    }
    for (size_t i = 0; i < BATCHES; i++) {
        esk_block_release(source.batches[i].block);
    }
    stop_nodes(nullptr);
}

static void faults_neither_repeat_nor_skip_a_batch(void **) {
    const char *count = getenv("ESKER_SEEDS");
    unsigned chunks = 0;
    for (uint64_t seed = 1; seed <= (count != nullptr ? strtoull(count, nullptr, 10) : SEEDS);
         seed++) {
        print_message("seed %llu\n", (unsigned long long)seed);
        run_seed(seed);
        chunks += net.chunks;
    }
    assert_true(chunks > 0);
}

/* The file holds a state entry, a batch entry and the snapshot after both, each after its size. */
static void the_entries_and_the_snapshot_have_their_golden_bytes(void **state) {
    uint8_t golden[512];
    struct esk_counter counter = {0};
    struct eski_producer_index index;
    struct eski_producers applied, loaded;
    struct esk_buffer snapshot = {0};
    uint64_t end_offset;
    FILE *file = fopen("tests/golden/copy-v1.bin", "rb");
    (void)state;
    assert_non_null(file);
    struct esk_reader reader =
        esk_reader(esk_slice(golden, fread(golden, 1, sizeof(golden), file)));
    fclose(file);
    eski_producer_index_init(&index, 0, &counter);
    eski_producers_init(&applied, &index, 1);
    eski_producers_init(&loaded, &index, 2);
    struct esk_entry entry = {.index = 4,
                              .payload = esk_read_bytes(&reader, esk_read_u32(&reader))};
    assert_int_equal(eski_mirrored_apply_state(&applied, &entry, &end_offset, nullptr), ESK_OK);
    entry =
        (struct esk_entry){.index = 5, .payload = esk_read_bytes(&reader, esk_read_u32(&reader))};
    assert_int_equal(eski_mirrored_apply_batch(&applied, &entry,
                                               entry.payload.size - ESK_MIRRORED_TRAILER_BYTES,
                                               nullptr),
                     ESK_OK);
    eski_mirrored_encode(applied.copy, &snapshot);
    assert_int_equal(snapshot.size, esk_reader_left(&reader));
    assert_memory_equal(snapshot.data, reader.at, snapshot.size);
    assert_int_equal(eski_producers_decode(&loaded, esk_buffer_slice(&snapshot), nullptr), ESK_OK);
    assert_int_equal(loaded.copy->state.end_offset, 102);
    assert_int_equal(loaded.copy->state.last.source_epoch, 6);
    assert_int_equal(eski_mirrored_stable_offset(loaded.copy, 102), 100);
    esk_buffer_fini(&snapshot);
    eski_producers_fini(&applied);
    eski_producers_fini(&loaded);
    eski_producer_index_fini(&index);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_entries_and_the_snapshot_have_their_golden_bytes),
        cmocka_unit_test(faults_neither_repeat_nor_skip_a_batch),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
