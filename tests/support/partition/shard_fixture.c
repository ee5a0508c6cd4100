/* SPDX-License-Identifier: Apache-2.0 */
/* Starts, stops and crashes the shard, and writes and reads its records. */
#include "support/partition/shard_fixture.h"

#include "partition/links.h"

#include "base/min_max.h"
#include "storage/segment/readahead.h"

void run_all(struct world *world) {
    fake_run_all(&world->fake);
}

void advance(struct world *world, uint64_t ns) {
    fake_advance(&world->fake, ns);
}

/* --- a state machine --- */

static enum esk_err numbers_apply(struct esk_state_machine *machine, const struct esk_entry *entry,
                                  struct esk_error *error) {
    struct numbers *numbers = ESK_CONTAINER(machine, struct numbers, machine);
    if (entry->payload.size != 8 || numbers->count == 64) {
        return esk_fail(error, ESK_ERR_CORRUPT, "not a number");
    }
    numbers->items[numbers->count++] = esk_load_u64(entry->payload.data);
    return ESK_OK;
}

static void numbers_snapshot(struct esk_state_machine *machine,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct numbers *numbers = ESK_CONTAINER(machine, struct numbers, machine);
    for (size_t i = 0; i < numbers->count; i++) {
        uint8_t bytes[8];
        esk_store_u64(bytes, numbers->items[i]);
        emit(context, esk_slice(bytes, sizeof(bytes)));
    }
}

static void numbers_clear(struct esk_state_machine *machine) {
    ESK_CONTAINER(machine, struct numbers, machine)->count = 0;
}

const struct esk_state_machine_ops numbers_ops = {
    .apply = numbers_apply, .snapshot = numbers_snapshot, .clear = numbers_clear};

/* --- life cycle --- */

static void on_failed(void *context, const struct esk_error *error) {
    struct world *world = context;
    world->failed++;
    world->error = *error;
}

void on_started(void *context) {
    ((struct world *)context)->started++;
}

void on_stopped(void *context) {
    ((struct world *)context)->stopped++;
}

static int64_t log_wall_ms(void *) {
    return 0;
}

static void log_write(void *, enum esk_log_level, const char *line, size_t size) {
    assert_true(line[size - 1] == '\n');
}

static void set_options(struct world *world) {
    static const struct esk_log log = {
        .level = ESK_LOG_DEBUG, .wall_ms = log_wall_ms, .write = log_write};
    world->options = (struct esk_log_shard_options){
        .platform = &world->fake.disk.platform,
        .loop = &world->fake.loop.loop,
        .storage = &world->storage,
        .node = 1,
        .journal = {.folder = JOURNAL,
                    .file_bytes = 1u << 20,
                    .held_bytes_max = 8u << 20,
                    .frame_bytes_max = 64u << 10,
                    .writes_max = 2,
                    .flush_every_records = 1,
                    .flush_interval_ms = 3600000,
                    .log = &log},
        .tail_bytes_max = 64u << 10,
        .tail_flush_bytes = 16u << 10,
        .open_files_max = 2,
        .index_bytes_max = 512,
        .key_map_bytes = 1u << 20,
        .log = &log,
        .failed = on_failed,
        .context = world,
    };
}

enum esk_err world_recover(struct world *world) {
    esk_readahead_destroy(world->storage.readahead); /* Its worker ends with the others. */
    world->storage.readahead = esk_readahead_create(&world->storage, 0);
    world->fake.worker_count = 0;
    world->started = world->stopped = world->failed = 0;
    world->numbers = (struct numbers){.machine = {&numbers_ops, ESK_ENTRY_CATALOGUE}};
    executor_clear(&world->fake.loop);
    world->options.helpers = &fake_add_worker(&world->fake)->loop.executor;
    esk_node_links_destroy(world->options.links);
    world->options.links = esk_node_links_create();
    enum esk_err err = esk_log_shard_recover(&world->options, &world->shard, &world->error);
    for (unsigned i = 0; err == ESK_OK && i < PARTITIONS_MAX; i++) {
        const struct esk_partition_spec spec = {
            .group_id = FIRST_GROUP + i,
            .settings = {.segment_bytes = (uint32_t)world->segment_bytes,
                         .segment_ms = world->segment_ms,
                         .max_compaction_lag_ms = INT64_MAX,
                         .mirror_phase = world->membership.settings.mirror_phase,
                         .min_cleanable_dirty_ratio = 0.5,
                         .retention_ms = world->retention_ms,
                         .retention_bytes = world->retention_bytes,
                         .cleanup_policy = world->compaction
                                               ? ESK_CLEANUP_DELETE | ESK_CLEANUP_COMPACT
                                               : ESK_CLEANUP_DELETE,
                         .tombstone_retention_ms = world->tombstone_retention_ms},
            .machine = i == 0 && world->machine ? &world->numbers.machine : nullptr,
            .applies_durably = i == 0 && world->machine,
            .survives_alone = world->membership.survives_alone,
            .replica = world->membership.replica,
            .initial_members = world->membership.initial_members,
        };
        err = esk_log_shard_recover_partition(world->shard, &spec, nullptr, &world->partitions[i],
                                              &world->error);
    }
    if (err == ESK_OK) {
        err = esk_log_shard_replay(world->shard, UINT64_MAX, &world->error);
    }
    return err == ESK_OK ? esk_log_shard_verify(world->shard, &world->error) : err;
}

enum esk_err world_open(struct world *world) {
    enum esk_err err = esk_log_shard_open(world->shard, &world->error);
    if (err == ESK_OK) {
        esk_log_shard_start(world->shard, on_started, world);
        run_all(world);
        assert_int_equal(world->started, 1);
    }
    return err;
}

enum esk_err world_start(struct world *world) {
    enum esk_err err = world_recover(world);
    err = err == ESK_OK ? world_open(world) : err;
    if (err != ESK_OK && world->shard != nullptr) {
        esk_log_shard_destroy(world->shard);
        world->shard = nullptr;
    }
    return err;
}

void world_stop(struct world *world) {
    esk_log_shard_stop(world->shard, on_stopped, world);
    for (int i = 0; i < 100 && world->stopped == 0; i++) {
        /* At most 10 s in total, longer than any stop may take. */
        advance(world, UINT64_C(100000000));
    }
    assert_int_equal(world->stopped, 1);
    esk_log_shard_destroy(world->shard);
    world->shard = nullptr;
    run_all(world);
}

struct world *world_create(bool machine) {
    struct world *world = esk_alloc_zeroed(1, sizeof(*world));
    fake_platform_init(&world->fake);
    world->fake.disk.random_byte = 7;
    world->machine = machine;
    world->segment_bytes = 4096;
    world->retention_ms = world->retention_bytes = -1;
    world->segment_ms = 3600000;
    storage_start(&world->storage, &world->fake.disk, 0);
    esk_ballast_destroy(world->storage.ballast);
    world->storage.ballast =
        esk_ballast_create(&world->fake.disk.platform, "/data/reserve", 64u << 10, 1u << 20);
    set_options(world);
    return world;
}

void world_destroy(struct world *world) {
    if (world->shard != nullptr) {
        world_stop(world);
    }
    esk_readahead_destroy(world->storage.readahead);
    world->storage.readahead = nullptr;
    storage_stop(&world->storage);
    fake_platform_fini(&world->fake);
    esk_node_links_destroy(world->options.links);
    free(world);
}

/* --- crashes --- */

void world_kill(struct world *world) {
    struct fake_disk *disk = &world->fake.disk;
    struct fake_node *nodes = esk_alloc_zeroed(disk->count, sizeof(*nodes));
    size_t count = 0;
    for (size_t i = 0; i < disk->count; i++) {
        const struct fake_node *node = disk->nodes[i];
        if (node->path != nullptr) {
            nodes[count] = (struct fake_node){.path = esk_text_copy(node->path),
                                              .folder = node->folder,
                                              .bytes = esk_alloc(node->size + 1),
                                              .size = node->size};
            if (node->size > 0) {
                memcpy(nodes[count].bytes, node->bytes, node->size);
            }
            count++;
        }
    }
    disk->fail_in = 0;
    disk->capacity = 1u << 30;
    world_stop(world); /* The stop's disk changes are undone below. */
    for (size_t i = disk->count; i-- > 0;) {
        free(disk->nodes[i]->path);
        disk->nodes[i]->path = nullptr;
        fake_forget(disk, disk->nodes[i]);
    }
    for (size_t i = 0; i < count; i++) {
        struct fake_node *node = fake_add(disk, nodes[i].path, nodes[i].folder);
        if (nodes[i].size > 0) {
            fake_resize(disk, node, nodes[i].size);
            memcpy(node->bytes, nodes[i].bytes, nodes[i].size);
        }
        node->dirty = false;
        free(nodes[i].path);
        free(nodes[i].bytes);
    }
    free(nodes);
}

enum esk_err world_crash(struct world *world) {
    world_kill(world);
    return world_start(world);
}

/* --- records --- */

void write_done(struct esk_submit *submit, enum esk_err err) {
    struct write *write = ESK_CONTAINER(submit, struct write, submit);
    write->done++;
    write->err = err;
}

void write_begin(struct world *world, unsigned partition, struct write *write, uint64_t number,
                 size_t size) {
    uint8_t *value = esk_alloc_zeroed(1, size + 8);
    struct esk_batch_builder builder;
    esk_store_u64(value, number);
    esk_batch_builder_begin(&builder, fake_wall_ms(&world->fake), 64);
    assert_int_equal(esk_batch_builder_add(&builder, esk_slice(nullptr, 0),
                                           esk_slice(value, size + 8), nullptr, 0),
                     ESK_OK);
    free(value);
    *write = (struct write){.submit = {.kind = ESK_ENTRY_BATCH,
                                       .block = esk_batch_builder_finish(&builder),
                                       .may_be_early = true,
                                       .connection_id = world->connection_id,
                                       .record_count = 1,
                                       .done = write_done}};
    esk_partition_submit(world->partitions[partition], &write->submit);
}

enum esk_err write_number(struct world *world, unsigned partition, uint64_t number, size_t size) {
    struct write write;
    write_begin(world, partition, &write, number, size);
    run_all(world);
    assert_int_equal(write.done, 1);
    return write.err;
}

void write_entry(struct world *world, struct write *write, uint64_t number) {
    struct esk_block *block = esk_block_create(8);
    esk_store_u64(block->data, number);
    block->size = 8;
    *write = (struct write){
        .submit = {
            .kind = ESK_ENTRY_CATALOGUE, .strict = true, .block = block, .done = write_done}};
    esk_partition_submit(world->partitions[0], &write->submit);
}

static void reading_done(struct esk_read *read, enum esk_err err) {
    struct reading *reading = ESK_CONTAINER(read, struct reading, read);
    reading->done++;
    reading->err = err;
}

void read_begin(struct world *world, unsigned partition, struct reading *reading, uint64_t offset,
                uint64_t bytes_max, uint32_t wait_ms) {
    *reading = (struct reading){.read = {.offset = offset,
                                         .bytes_max = bytes_max,
                                         .records_max = UINT32_MAX,
                                         .wait_ms = wait_ms,
                                         .reader = world->reader,
                                         .done = reading_done}};
    esk_partition_read(world->partitions[partition], &reading->read);
}

size_t read_numbers(struct reading *reading, uint64_t *numbers) {
    size_t count = 0;
    for (uint32_t i = 0; i < reading->read.part_count; i++) {
        const struct esk_read_part *part = &reading->read.parts[i];
        uint32_t at = 0;
        while (at < part->size) {
            struct esk_batch_header header;
            struct esk_slice batch =
                esk_slice(part->block->data + part->position + at, part->size - at);
            assert_int_equal(esk_batch_parse(batch, &header, nullptr), ESK_OK);
            assert_true(esk_batch_crc_valid(batch.data, &header));
            assert_int_equal(header.base_offset, reading->read.offset + count);
            struct esk_buffer scratch;
            struct esk_slice records;
            struct esk_record record;
            esk_buffer_init(&scratch);
            batch.size = header.size_bytes;
            assert_int_equal(
                esk_batch_records(batch, &header, 1u << 20, &scratch, &records, nullptr), ESK_OK);
            struct esk_record_iterator iterator = esk_record_iterator(records, header.record_count);
            assert_true(esk_record_next(&iterator, &record));
            numbers[count++] = esk_load_u64(record.value.data);
            esk_buffer_fini(&scratch);
            at += (uint32_t)header.size_bytes;
        }
    }
    return count;
}

void expect_numbers(struct world *world, unsigned partition, uint64_t from, uint64_t to) {
    uint64_t offset = 0;
    uint64_t next = from;
    for (;;) {
        struct reading reading;
        uint64_t numbers[512];
        read_begin(world, partition, &reading, offset, 4000, 0);
        run_all(world);
        assert_int_equal(reading.done, 1);
        assert_int_equal(reading.err, ESK_OK);
        reading.read.offset = ESK_MAX(offset, reading.read.start_offset);
        size_t count = read_numbers(&reading, numbers);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(numbers[i], next++);
        }
        esk_read_release(&reading.read);
        offset = reading.read.next_offset;
        if (offset >= reading.read.high_watermark) {
            break;
        }
        assert_true(count > 0);
    }
    assert_int_equal(next, to);
}
