/* SPDX-License-Identifier: Apache-2.0 */
/* Reads ranges of a log one after the other, and notes which records are not due. */
#include "broker/queues/scheduler_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/consume/walk.h"
#include "broker/core/broker_private.h"
#include "model/delayed_job.h"

/* The records of one read are walked in the event loop. */
#define READ_BYTES_MAX (1u << 20)
#define READ_RECORDS_MAX 8192
#define RUN_NS (50 * ESK_NS_PER_MS) /* After this time, the findings are handed over. */
/* So are those of a search with this many chunks, which bounds how far it can pass a limit. */
#define FOUND_CHUNKS_MAX 256
/* A review keeps the jobs' times if it has read this much for each chunk. */
#define COSTLY_CHUNK_BYTES 16384

static struct esk_queue_scan *current_scan(const struct eski_scanner *scanner) {
    return (struct esk_queue_scan *)(void *)scanner->scans.data + scanner->next;
}

static bool has_time(const struct eski_scanner *scanner) {
    return esk_loop_now_ns(scanner->shard->loop) < scanner->deadline_ns &&
           !scanner->shard->stopping;
}

static void add_found(struct esk_buffer *found, uint64_t offset, int64_t due_ms) {
    struct esk_queue_chunk *last =
        found->size > 0 ? (void *)(found->data + found->size - sizeof *last) : nullptr;
    const struct esk_queue_chunk chunk = {.base = esk_chunk_base(offset),
                                          .parked = UINT64_C(1) << offset % ESK_CHUNK_OFFSETS,
                                          .earliest_ms = due_ms};
    if (last != nullptr && last->base == chunk.base) {
        last->parked |= chunk.parked;
        last->earliest_ms = ESK_MIN(last->earliest_ms, due_ms);
    } else {
        esk_buffer_append(found, &chunk, sizeof chunk);
    }
}

static enum esk_err examine_records(struct eski_scanner *scanner) {
    struct esk_queue_scan *scan = current_scan(scanner);
    const int64_t now_ms = esk_delays_now_ms(scanner->shard);
    struct esk_consume_walk walk;
    enum esk_err err;
    bool has_record;
    scan->log_start = scanner->consume.start_offset;
    scanner->read_bytes += ESK_MAX(scanner->consume.stored_bytes, scanner->consume.inflated_bytes);
    esk_consume_walk_begin(&walk, &scanner->consume);
    while ((err = esk_consume_walk_next(&walk, &has_record, &scanner->consume.error)) == ESK_OK &&
           has_record && walk.record_offset < scan->end) {
        const int64_t due_ms = esk_record_deliver_at_ms(walk.record);
        if (due_ms > now_ms) {
            add_found(&scanner->found, walk.record_offset, due_ms);
            if (scanner->keeps_times) {
                const struct esk_job_time time = {walk.record_offset, due_ms};
                esk_buffer_append(&scanner->times, &time, sizeof time);
            }
        } else {
            scan->due_offset = ESK_MIN(scan->due_offset, walk.record_offset);
        }
    }
    const uint64_t end = err == ESK_OK && has_record ? scan->end : walk.next_offset;
    scanner->cursor = ESK_MAX(scanner->cursor, ESK_MIN(end, scan->end));
    esk_consume_walk_end(&walk);
    return err;
}

static void end_scan(struct eski_scanner *scanner) {
    struct esk_queue_scan *scan = current_scan(scanner);
    if (scanner->cursor < scan->end) {
        scanner->is_cut_short |= scanner->cursor > scan->first;
        scanner->has_failed |= scanner->cursor == scan->first;
        scan->ends_catching_up = false;
    }
    scan->end = scanner->cursor;
    scan->due_offset = ESK_MIN(scan->due_offset, scan->end);
    scan->found_count = scanner->found.size / sizeof *scan->found;
    if (scan->found_count > 0) {
        scan->found = memcpy(esk_arena_alloc(&scanner->arena, scanner->found.size),
                             scanner->found.data, scanner->found.size);
    }
    const uint64_t chunk_count = (scan->end - scan->first) / ESK_CHUNK_OFFSETS + 1;
    if (scanner->times.size > 0 && scanner->read_bytes / chunk_count >= COSTLY_CHUNK_BYTES) {
        scan->time_count = scanner->times.size / sizeof *scan->times;
        scan->times = memcpy(esk_arena_alloc(&scanner->arena, scanner->times.size),
                             scanner->times.data, scanner->times.size);
    }
    esk_buffer_fini(&scanner->times);
    esk_buffer_fini(&scanner->found);
    scanner->next++;
}

static void begin_scans(struct eski_scanner *scanner);
static void on_read(struct esk_consume *consume, enum esk_err err);

/* Returns false if the partition's topic is gone, or if the partition has no leader. */
static bool read_on(struct eski_scanner *scanner) {
    const struct esk_queue_scan *scan = current_scan(scanner);
    const struct esk_topic *topic = esk_catalogue_topic(&scanner->shard->catalogue, scan->topic);
    if (topic == nullptr || topic->deleted || scan->partition >= topic->groups.count ||
        esk_broker_leader(scanner->shard, esk_partition_group(&topic->groups, scan->partition)) ==
            0) {
        return false;
    }
    scanner->consume = (struct esk_consume){
        .topic = esk_arena_copy(&scanner->arena, esk_slice_text(topic->name)),
        .partition = scan->partition,
        .offset = scanner->cursor,
        .records_max = (uint32_t)ESK_MIN(scan->end - scanner->cursor, (uint64_t)READ_RECORDS_MAX),
        .bytes_max = READ_BYTES_MAX,
        .shows_uncommitted = scanner->shows_uncommitted,
        .is_response = true,
        .done = on_read,
    };
    esk_broker_consume(scanner->shard, &scanner->consume);
    return true;
}

/* A review is never cut short for time, because only a whole one gives a chunk a later time. */
static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct eski_scanner *scanner = ESK_CONTAINER(consume, struct eski_scanner, consume);
    const struct esk_queue_scan *scan = current_scan(scanner);
    const uint64_t before = scanner->cursor;
    const bool goes_on =
        err == ESK_OK && consume->topic_id == scan->topic && examine_records(scanner) == ESK_OK &&
        scanner->cursor > before && scanner->cursor < scan->end &&
        (scan->is_review ||
         (has_time(scanner) && scanner->found.size / sizeof *scan->found < FOUND_CHUNKS_MAX));
    esk_consume_fini(consume);
    if (!goes_on || !read_on(scanner)) {
        end_scan(scanner);
        begin_scans(scanner);
    }
}

static void begin_scans(struct eski_scanner *scanner) {
    while (scanner->next < scanner->scans.size / sizeof(struct esk_queue_scan) &&
           has_time(scanner)) {
        struct esk_queue_scan *scan = current_scan(scanner);
        scanner->cursor = scan->needs_no_read ? scan->end : scan->first;
        scanner->read_bytes = 0;
        scan->due_offset = scan->end;
        if (scanner->cursor < scan->end && read_on(scanner)) {
            return;
        }
        end_scan(scanner);
    }
    scanner->done(scanner);
}

void eski_scanner_run(struct eski_scanner *scanner) {
    scanner->deadline_ns = esk_loop_now_ns(scanner->shard->loop) + RUN_NS;
    begin_scans(scanner);
}
