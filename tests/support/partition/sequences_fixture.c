/* SPDX-License-Identifier: Apache-2.0 */
/* Locks, validates and submits sequence numbers in the order that the broker does. */
#include "support/partition/sequences_fixture.h"

static void produce_done(struct esk_submit *submit, enum esk_err err) {
    struct produce *produce = ESK_CONTAINER(submit, struct produce, submit);
    produce->done++;
    produce->err = err;
}

uint64_t value_of(uint64_t producer, int64_t sequence) {
    return producer * 1000003 ^ (uint64_t)sequence * UINT64_C(0x9e3779b97f4a7c15);
}

static struct esk_block *batch_of(const struct produce *produce) {
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, 1700000000000, 64);
    for (uint32_t i = 0; i < produce->sequences.count; i++) {
        uint8_t value[8];
        esk_store_u64(value, value_of(produce->sequences.producer_id, produce->items[i].sequence));
        if (!produce->items[i].duplicate) {
            assert_int_equal(esk_batch_builder_add(&builder, esk_slice(nullptr, 0),
                                                   esk_slice(value, 8), nullptr, 0),
                             ESK_OK);
        }
    }
    struct esk_block *block = esk_batch_builder_finish(&builder);
    return esk_block_grow(block, block->size + ESK_SEQUENCE_TRAILER_BYTES);
}

static void go_on(struct produce *produce) {
    struct esk_sequences *sequences = &produce->sequences;
    produce->verdict = esk_sequences_validate(sequences);
    produce->submit = (struct esk_submit){.done = produce_done};
    if (produce->verdict != ESK_SEQUENCE_FITS) {
        esk_sequences_unlock(sequences);
        produce->done++;
    } else if (sequences->new_count == 0) {
        esk_sequences_await(sequences, &produce->submit);
        esk_sequences_unlock(sequences);
    } else {
        produce->submit.kind = ESK_ENTRY_PRODUCER;
        produce->submit.strict = true;
        produce->submit.block = batch_of(produce);
        produce->submit.record_count = sequences->new_count;
        produce->submit.sequences = sequences;
        esk_partition_submit(sequences->partition, &produce->submit);
    }
}

void on_taken(struct esk_sequences *sequences, enum esk_err err) {
    struct produce *produce = ESK_CONTAINER(sequences, struct produce, sequences);
    produce->taken++;
    produce->err = err;
    if (err == ESK_OK) {
        go_on(produce);
    } else {
        produce->done++;
    }
}

void begin(struct world *world, unsigned partition, struct produce *produce, uint64_t producer,
           const int64_t *sequences, uint32_t count) {
    assert_true(count <= ITEMS_MAX);
    memset(produce, 0, sizeof(*produce));
    for (uint32_t i = 0; i < count; i++) {
        produce->items[i] = (struct esk_sequence){.sequence = sequences[i], .record = i};
    }
    produce->sequences = (struct esk_sequences){
        .producer_id = producer, .items = produce->items, .count = count, .taken = on_taken};
    if (esk_sequences_lock(world->partitions[partition], &produce->sequences)) {
        go_on(produce);
    }
}

uint64_t offset_of(const struct produce *produce, uint32_t item) {
    return produce->items[item].offset +
           (produce->items[item].here ? produce->submit.base_offset : 0);
}

enum esk_sequence_verdict one(struct world *world, uint64_t producer, int64_t sequence,
                              bool *duplicate, uint64_t *offset) {
    struct produce produce;
    begin(world, 0, &produce, producer, &sequence, 1);
    run_all(world);
    assert_int_equal(produce.done, 1);
    assert_int_equal(produce.err, ESK_OK);
    *duplicate = produce.items[0].duplicate;
    *offset = offset_of(&produce, 0);
    return produce.verdict;
}

void expect_new(struct world *world, uint64_t producer, int64_t sequence, uint64_t at) {
    bool duplicate;
    uint64_t offset;
    assert_int_equal(one(world, producer, sequence, &duplicate, &offset), ESK_SEQUENCE_FITS);
    assert_false(duplicate);
    assert_int_equal(offset, at);
}

void expect_duplicate(struct world *world, uint64_t producer, int64_t sequence, uint64_t at) {
    bool duplicate;
    uint64_t offset;
    assert_int_equal(one(world, producer, sequence, &duplicate, &offset), ESK_SEQUENCE_FITS);
    assert_true(duplicate);
    assert_int_equal(offset, at);
}

void expect_verdict(struct world *world, uint64_t producer, int64_t sequence,
                    enum esk_sequence_verdict verdict) {
    bool duplicate;
    uint64_t offset;
    uint64_t before = world->partitions[0]->next_offset;
    assert_int_equal(one(world, producer, sequence, &duplicate, &offset), verdict);
    assert_int_equal(world->partitions[0]->next_offset, before);
}

int setup_world(void **state) {
    *state = world_create(false);
    assert_int_equal(world_start(*state), ESK_OK);
    return 0;
}

int teardown_world(void **state) {
    world_destroy(*state);
    return 0;
}
