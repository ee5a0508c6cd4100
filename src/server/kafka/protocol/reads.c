/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a request's reads in rounds; see reads.h. */
#include "server/kafka/protocol/reads.h"

#include "base/hash.h"
#include "base/list.h"
#include "base/min_max.h"
#include "server/kafka/protocol/entries.h"

#define RESPONSE_BYTES_MAX (32u << 20)
/* The most bytes that one request may copy from coordinators. OffsetFetch copies all offsets of a
 * group, however few of them it returns. */
#define COPIED_BYTES_MAX (256u << 20)
/* An arena of up to this size is kept for the next read, and does not count as a copy. */
#define SMALL_ARENA_BYTES 4096
#define WIDTH_FIRST 16
#define WIDTH_MAX 128
#define ROUND_BYTES                                                                                \
    (8u << 20) /* A round has as many reads as the largest so far fits into this.                  \
                */

struct eski_reads {
    struct esk_kafka_entries entries;
    const struct esk_kafka_reads_ops *ops;
    uint8_t *results;
    struct esk_kafka_read *all;
    size_t first_bytes; /* The size of the call's arena before the first read. */
    size_t kept_bytes, copied_bytes, largest_bytes;
};

static bool is_full(const struct eski_reads *reads) {
    return reads->entries.call->arena.bytes - reads->first_bytes + reads->kept_bytes >
               RESPONSE_BYTES_MAX ||
           reads->copied_bytes > COPIED_BYTES_MAX;
}

bool esk_kafka_read_lacks_room(const struct esk_kafka_read *read) {
    return is_full(read->reads);
}

static void *current_result(const struct eski_reads *reads) {
    return reads->results + (size_t)reads->entries.index * reads->ops->result_bytes;
}

static void skip_entry(struct esk_kafka_entries *entries) {
    struct eski_reads *reads = ESK_CONTAINER(entries, struct eski_reads, entries);
    (void)reads->ops->prepare(entries->call, entries->index, current_result(reads));
}

static bool begin_entry(struct esk_kafka_entries *entries) {
    struct eski_reads *reads = ESK_CONTAINER(entries, struct eski_reads, entries);
    struct esk_kafka_read *read = esk_kafka_entries_state(entries, reads->ops->read_bytes);
    if (read->reads == nullptr) {
        *read = (struct esk_kafka_read){.call = entries->call,
                                        .is_one_of_many = entries->count > 1,
                                        .reads = reads,
                                        .next = reads->all};
        reads->all = read;
    }
    read->index = entries->index;
    read->result = current_result(reads);
    read->name = reads->ops->prepare(read->call, read->index, read->result);
    return !is_full(reads) &&
           !esk_kafka_entries_postpone_repeat(entries,
                                              esk_hash64(read->name.data, read->name.size)) &&
           reads->ops->begin(read);
}

void esk_kafka_read_end(struct esk_kafka_read *read, enum esk_err err) {
    struct eski_reads *reads = read->reads;
    size_t bytes = read->kept_bytes;
    if (bytes > 0) {
        esk_kafka_charge(read->call, bytes);
        reads->kept_bytes += bytes;
        read->kept_bytes = 0;
    }
    if (read->arena != nullptr && read->arena->bytes > SMALL_ARENA_BYTES) {
        bytes += read->arena->bytes;
        reads->copied_bytes += read->arena->bytes;
        esk_arena_fini(read->arena);
    } else if (read->arena != nullptr) {
        esk_arena_reset(read->arena);
    }
    reads->largest_bytes = ESK_MAX(bytes, reads->largest_bytes);
    reads->entries.width = (uint32_t)ESK_MAX(ROUND_BYTES / reads->largest_bytes, (size_t)2);
    esk_kafka_entries_resume(&reads->entries, err);
}

static void finish_reads(struct esk_kafka_entries *entries) {
    struct eski_reads *reads = ESK_CONTAINER(entries, struct eski_reads, entries);
    for (struct esk_kafka_read *read = reads->all; read != nullptr; read = read->next) {
        if (read->arena != nullptr) {
            esk_arena_fini(read->arena);
        }
    }
    (void)esk_kafka_alloc(entries->call, 1, 1); /* This charges what the last reads have copied. */
    reads->ops->answer(entries->call, reads->results, entries->count);
}

void esk_kafka_reads_run(struct esk_kafka_call *call, const struct esk_kafka_reads_ops *ops,
                         int32_t count) {
    static const struct esk_kafka_entries_ops steps = {begin_entry, skip_entry,
                                                       .finish = finish_reads};
    struct eski_reads *reads = esk_kafka_alloc(call, 1, sizeof(*reads));
    reads->ops = ops;
    reads->results = esk_kafka_alloc(call, (size_t)count, ops->result_bytes);
    reads->first_bytes = call->arena.bytes;
    reads->largest_bytes = ROUND_BYTES / WIDTH_MAX;
    esk_kafka_entries_init(&reads->entries, call, &steps, count);
    reads->entries.width = WIDTH_FIRST;
    esk_kafka_entries_run(&reads->entries);
}
