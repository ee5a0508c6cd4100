/* SPDX-License-Identifier: Apache-2.0 */
/* Builds a window's index. Neighbouring blocks are joined whenever they fit into one, so any two
 * neighbours have more than ESK_QUEUE_BLOCK_RUNS_MAX runs together, however the window has
 * changed. */
#include "queues/index.h"

#include <stdckdint.h>

#define FILTER_BITS (64 * ESK_QUEUE_FILTER_WORDS)
/* The Bloom filter bits set for each lock holder. This gives a full block a false positive rate of
 * 1 in 400. */
#define FILTER_HASHES 4

/* Adds the holder to a Bloom filter. Each multiplication by 2^64 / phi gives a bit position in the
 * highest bits. */
static void add_holder(uint64_t *filter, uint64_t holder) {
    holder = esk_holder_identity(holder);
    for (int i = 0; i < FILTER_HASHES; i++) {
        holder = (holder ^ holder >> 32) * UINT64_C(0x9e3779b97f4a7c15);
        uint64_t bit = (holder >> 48) % FILTER_BITS;
        filter[bit / 64] |= UINT64_C(1) << bit % 64;
    }
}

bool esk_queue_block_may_hold(const struct esk_queue_block *block, uint64_t holder) {
    uint64_t wanted[ESK_QUEUE_FILTER_WORDS] = {0}, absent = 0;
    add_holder(wanted, holder);
    for (size_t i = 0; i < ESK_QUEUE_FILTER_WORDS; i++) {
        absent |= wanted[i] & ~block->holders[i];
    }
    return absent == 0;
}

bool esk_queue_run_read(struct esk_reader *reader, uint64_t *offset, struct esk_queue_run *run) {
    uint64_t count = esk_read_uvarint(reader);
    uint64_t done = esk_read_uvarint(reader);
    *run = (struct esk_queue_run){.first = *offset, .end = *offset + count};
    run->deliveries = esk_read_u8(reader);
    run->holder = esk_read_uvarint(reader);
    run->until_ms = esk_read_uvarint(reader);
    if (run->deliveries & ESK_QUEUE_RUN_HAS_REASON) {
        run->deliveries &= (uint8_t)~ESK_QUEUE_RUN_HAS_REASON;
        run->reason = esk_read_bytes(reader, esk_read_uvarint(reader));
        if (run->reason.size == 0 || run->reason.size > ESK_QUEUE_REASON_BYTES_MAX ||
            !esk_queue_run_is_archiving(run)) {
            return false;
        }
    }
    if (run->holder != 0 && run->deliveries > 0 && run->until_ms / ESK_QUEUE_RUN_HAS_LAPSED == 1) {
        run->former_holder = run->holder;
        run->holder = 0;
        run->until_ms -= ESK_QUEUE_RUN_HAS_LAPSED;
    }
    return !reader->failed && count > 0 && count <= ESK_QUEUE_TRACKED_MAX &&
           run->first <= INT64_MAX && (run->holder == 0 || run->deliveries > 0) &&
           !ckd_add(offset, run->end, done) && *offset <= INT64_MAX;
}

const struct esk_queue_block *esk_queue_index_match(const struct esk_queue_encoded *encoded,
                                                    uint64_t offset,
                                                    const struct esk_reader *reader,
                                                    size_t *cursor) {
    while (*cursor < encoded->block_count && encoded->blocks[*cursor].first < offset) {
        (*cursor)++;
    }
    if (*cursor == encoded->block_count) {
        return nullptr;
    }
    const struct esk_queue_block *block = &encoded->blocks[*cursor];
    return block->first == offset && block->size <= esk_reader_left(reader) &&
                   memcmp(reader->at, encoded->bytes.data + block->position, block->size) == 0
               ? block
               : nullptr;
}

void esk_queue_counts_add(struct esk_queue_counts *counts, struct esk_queue_counts more) {
    counts->available += more.available;
    counts->held += more.held;
    counts->delayed += more.delayed;
    counts->archiving += more.archiving;
}

struct esk_queue_counts esk_queue_run_counts(const struct esk_queue_run *run) {
    struct esk_queue_counts counts = {0};
    uint32_t *state = run->holder != 0                  ? &counts.held
                      : esk_queue_run_is_archiving(run) ? &counts.archiving
                      : run->until_ms != 0              ? &counts.delayed
                                                        : &counts.available;
    *state = (uint32_t)(run->end - run->first);
    return counts;
}

static struct esk_queue_block block_of_run(const struct esk_queue_run *run, uint64_t next) {
    struct esk_queue_block block = {
        .first = run->first,
        .next = next,
        .earliest_until_ms = run->holder != 0 || run->until_ms != 0 ? run->until_ms : UINT64_MAX,
        .counts = esk_queue_run_counts(run),
        .run_count = 1,
        .deliveries_max = esk_queue_run_is_archiving(run) ? 0 : run->deliveries,
        .gateways = esk_holder_gateway_bit(run->holder),
    };
    add_holder(block.holders, run->holder | run->former_holder);
    return block;
}

static void append_block(struct esk_buffer *index, const struct esk_queue_block *block) {
    struct esk_queue_block *last =
        index->size > 0 ? (void *)(index->data + index->size - sizeof *last) : nullptr;
    if (last == nullptr || last->run_count + block->run_count > ESK_QUEUE_BLOCK_RUNS_MAX) {
        esk_buffer_append(index, block, sizeof *block);
        return;
    }
    last->next = block->next;
    last->size += block->size;
    esk_queue_counts_add(&last->counts, block->counts);
    last->run_count = (uint8_t)(last->run_count + block->run_count);
    last->gateways |= block->gateways;
    if (block->earliest_until_ms < last->earliest_until_ms) {
        last->earliest_until_ms = block->earliest_until_ms;
    }
    if (block->deliveries_max > last->deliveries_max) {
        last->deliveries_max = block->deliveries_max;
    }
    for (size_t i = 0; i < ESK_QUEUE_FILTER_WORDS; i++) {
        last->holders[i] |= block->holders[i];
    }
}

enum esk_err esk_queue_index_build(const struct esk_queue_encoded *old, uint64_t start,
                                   struct esk_slice bytes, struct esk_buffer *index,
                                   size_t *decoded_count) {
    struct esk_reader reader = esk_reader(bytes);
    uint64_t offset = start, pending = 0;
    size_t cursor = 0;
    *decoded_count = 0;
    if (bytes.size > 0) {
        (void)esk_read_u32(&reader); /* Skip the coordinator's epoch. */
    }
    while (esk_reader_left(&reader) > 0 && !reader.failed && pending <= ESK_QUEUE_TRACKED_MAX) {
        const uint8_t *from = reader.at;
        const struct esk_queue_block *unchanged =
            esk_queue_index_match(old, offset, &reader, &cursor);
        struct esk_queue_block block;
        struct esk_queue_run run;
        if (unchanged != nullptr) {
            block = *unchanged;
            offset = block.next;
            (void)esk_read_bytes(&reader, block.size);
        } else if (esk_queue_run_read(&reader, &offset, &run)) {
            block = block_of_run(&run, offset);
            (*decoded_count)++;
        } else {
            return ESK_ERR_CORRUPT;
        }
        block.position = (uint32_t)(from - bytes.data);
        block.size = (uint32_t)(reader.at - from);
        pending += esk_queue_counts_sum(block.counts);
        append_block(index, &block);
    }
    if (index->size == sizeof(struct esk_queue_block)) {
        index->size = 0;
    }
    return reader.failed || offset > INT64_MAX || pending > ESK_QUEUE_TRACKED_MAX ? ESK_ERR_CORRUPT
                                                                                  : ESK_OK;
}
