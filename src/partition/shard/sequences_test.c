/* SPDX-License-Identifier: Apache-2.0 */
/* Tests producer sequences, partly against a naive model: the validation rules, retries of records
 * in flight, windows across checkpoints and crashes, producer locks, and producer expiry. */
#include "support/partition/sequences_fixture.h"

#include "base/min_max.h"

#define FEW 8
#define PRODUCERS 5
#define SEQUENCES_MAX 4096

/* --- The rules for validating sequences --- */

static void next_is_written_a_retry_is_not_others_are_refused(void **state) {
    struct world *world = *state;
    expect_new(world, 7, 42, 0); /* An unknown producer may start at any sequence. */
    expect_new(world, 7, 43, 1);
    expect_duplicate(world, 7, 42, 0);
    expect_verdict(world, 7, 45, ESK_SEQUENCE_GAP);
    expect_verdict(world, 7, 41, ESK_SEQUENCE_TOO_LOW); /* Sequence 41 was never accepted. */
    expect_new(world, 8, 0, 2);                         /* Another producer is independent. */
    expect_new(world, 7, 44, 3);
    expect_duplicate(world, 7, 44, 3);
    expect_duplicate(world, 7, 43, 1);
    for (int64_t sequence = 45; sequence < 200; sequence++) {
        expect_new(world, 7, sequence, (uint64_t)sequence - 41);
    }
    expect_duplicate(world, 7, 72, 31); /* The window holds the last 128 sequences, 72 to 199. */
    expect_verdict(world, 7, 71, ESK_SEQUENCE_TOO_LOW);
}

static void a_request_is_validated_in_order_and_as_a_whole(void **state) {
    struct world *world = *state;
    struct produce produce;
    const int64_t mixed[] = {5, 6, 5, 7, 6};
    begin(world, 0, &produce, 7, mixed, 5);
    run_all(world);
    assert_int_equal(produce.sequences.new_count, 3);
    assert_int_equal(offset_of(&produce, 2), 0);
    assert_true(produce.items[2].duplicate);
    assert_int_equal(offset_of(&produce, 3), 2);
    assert_int_equal(offset_of(&produce, 4), 1);
    const int64_t retried[] = {7, 8, 6, 9};
    begin(world, 0, &produce, 7, retried, 4);
    run_all(world);
    assert_int_equal(produce.sequences.new_count, 2);
    assert_int_equal(offset_of(&produce, 0), 2);
    assert_int_equal(offset_of(&produce, 1), 3);
    assert_int_equal(offset_of(&produce, 2), 1);
    assert_int_equal(offset_of(&produce, 3), 4);
    const int64_t skipping[] = {10, 12};
    begin(world, 0, &produce, 7, skipping, 2);
    run_all(world);
    assert_int_equal(produce.verdict, ESK_SEQUENCE_GAP);
    assert_int_equal(produce.sequences.failed, 1);
    assert_int_equal(produce.sequences.expected, 11);
    expect_new(world, 7, 10, 5); /* No record of the refused request was written. */
}

static void sequences_end_at_the_top_without_wrapping(void **state) {
    struct world *world = *state;
    expect_new(world, 7, INT64_MAX - 1, 0);
    expect_new(world, 7, INT64_MAX, 1);
    expect_duplicate(world, 7, INT64_MAX, 1);
    expect_verdict(world, 7, 0, ESK_SEQUENCE_TOO_LOW);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_duplicate(world, 7, INT64_MAX - 1, 0);
    world_stop(world);
    assert_int_equal(world_start(world), ESK_OK);
    expect_duplicate(world, 7, INT64_MAX, 1);
    expect_verdict(world, 7, 0, ESK_SEQUENCE_TOO_LOW);
}

/* --- Retries and locks while records are in flight --- */

static void a_retry_of_a_record_in_flight_waits_for_it(void **state) {
    struct world *world = *state;
    struct produce first, retry, more;
    const int64_t sequences[] = {0, 1};
    begin(world, 0, &first, 7, sequences, 2);
    begin(world, 0, &retry, 7, sequences, 2);
    const int64_t mixed[] = {1, 2};
    begin(world, 0, &more, 7, mixed, 2);
    while (first.done == 0) {
        assert_int_equal(retry.done + more.done, 0);
        bool ran = run_one(&world->fake.loop);
        for (unsigned i = 0; i < world->fake.worker_count; i++) {
            ran |= run_one(&world->fake.workers[i]);
        }
        assert_true(ran);
    }
    run_all(world);
    assert_int_equal(retry.done, 1);
    assert_int_equal(retry.err, ESK_OK);
    assert_int_equal(offset_of(&retry, 0), 0);
    assert_int_equal(offset_of(&retry, 1), 1);
    assert_int_equal(more.done, 1);
    assert_int_equal(offset_of(&more, 0), 1);
    assert_int_equal(offset_of(&more, 1), 2);
    assert_int_equal(world->partitions[0]->next_offset, 3);
}

static void removal_done(struct esk_partition_removal *removal) {
    removal->count = 0;
}

static void locks_are_granted_in_order_and_end_with_the_partition(void **state) {
    struct world *world = *state;
    struct produce holder = {.sequences = {.producer_id = 7, .taken = on_taken}};
    struct produce second, third, other, waiting;
    const int64_t sequences[] = {0, 1};
    assert_true(esk_sequences_lock(world->partitions[0], &holder.sequences));
    begin(world, 0, &second, 7, sequences, 1);
    begin(world, 0, &third, 7, sequences + 1, 1);
    begin(world, 0, &other, 8, sequences, 1);
    run_all(world);
    assert_int_equal(second.done + third.done, 0);
    assert_int_equal(other.done, 1);
    esk_sequences_unlock(&holder.sequences);
    run_all(world);
    assert_int_equal(second.done, 1);
    assert_int_equal(third.done, 1);
    assert_int_equal(offset_of(&third, 0), offset_of(&second, 0) + 1);
    assert_true(esk_sequences_lock(world->partitions[0], &holder.sequences));
    begin(world, 0, &waiting, 7, sequences + 1, 1);
    const uint64_t group = FIRST_GROUP;
    struct esk_partition_removal removal = {.group_ids = &group, .count = 1, .done = removal_done};
    esk_log_shard_remove_partitions(world->shard, &removal);
    run_all(world);
    assert_int_equal(waiting.taken, 1);
    assert_int_equal(waiting.err, ESK_ERR_NOT_FOUND);
    esk_sequences_unlock(&holder.sequences); /* Unlocking frees the removed partition. */
    assert_int_equal(removal.count, 0);
}

static void an_unknown_producer_needs_memory(void **state) {
    struct world *world = *state;
    world->options.producer_bytes_max = 2000;
    world_stop(world);
    assert_int_equal(world_start(world), ESK_OK);
    uint64_t producer = 0;
    bool duplicate;
    uint64_t offset;
    while (one(world, producer, 0, &duplicate, &offset) == ESK_SEQUENCE_FITS) {
        producer++;
    }
    assert_true(producer > 3 && producer < 20);
    expect_verdict(world, producer, 0, ESK_SEQUENCE_FULL);
    expect_new(world, 0, 1, producer); /* A known producer can continue. */
    size_t budget = 2;
    assert_true(esk_log_shard_forget_producer(world->shard, 1, &budget));
    assert_true(esk_log_shard_forget_producer(world->shard, 2, &budget));
    assert_false(esk_log_shard_forget_producer(world->shard, 0, &budget));
    expect_new(world, producer, 5, producer + 1);
}

static void a_forgotten_producer_is_unknown(void **state) {
    struct world *world = *state;
    struct produce flying;
    const int64_t sequence = 5;
    struct esk_producer_view views[4];
    expect_new(world, 7, 0, 0);
    begin(world, 1, &flying, 7, &sequence, 1);
    run_all(world);
    assert_int_equal(esk_log_shard_producer_views(world->shard, 7, 0, views, 4), 2);
    assert_int_equal(views[1].group_id, FIRST_GROUP + 1);
    assert_int_equal(views[1].last_sequence, 5);
    assert_int_equal(esk_log_shard_producer_views(world->shard, 7, 1, views, 4), 1);
    assert_int_equal(esk_log_shard_producer_views(world->shard, 8, 0, views, 4), 0);
    const int64_t next = 1;
    begin(world, 0, &flying, 7, &next, 1);
    size_t budget = 1;
    assert_false(esk_log_shard_forget_producer(world->shard, 7, &budget));
    budget = 1000;
    /* The producer has a record in flight. */
    assert_true(esk_log_shard_forget_producer(world->shard, 7, &budget));
    assert_int_equal(budget, 999);
    run_all(world);
    assert_int_equal(flying.done, 1);
    assert_int_equal(esk_log_shard_producer_views(world->shard, 7, 0, views, 4), 0);
    assert_int_equal(world->shard->producers.bytes, 0);
    expect_new(world, 7, 100, 2);
}

/* --- Random produces compared with a model --- */

struct model {
    int64_t next[PRODUCERS]; /* The next expected sequence; -1 for an unknown producer. */
    int64_t first[PRODUCERS];
    int64_t low[PRODUCERS]; /* The first sequence of the last request that had new records. */
    uint64_t offsets[PRODUCERS][SEQUENCES_MAX];
    uint64_t count; /* The number of records in the log. */
    uint64_t values[PRODUCERS * SEQUENCES_MAX];
};

/* Returns the expected validation result for one record. `next` is the expected sequence after the
 * request's earlier records. */
static enum esk_sequence_verdict model_judge(const struct model *model, unsigned producer,
                                             int64_t next, int64_t floor, int64_t sequence,
                                             bool *duplicate) {
    *duplicate = next >= 0 && sequence < next;
    if (next < 0 || sequence == next) {
        return ESK_SEQUENCE_FITS;
    }
    if (sequence > next) {
        return ESK_SEQUENCE_GAP;
    }
    return sequence < floor || sequence < model->first[producer] ? ESK_SEQUENCE_TOO_LOW
                                                                 : ESK_SEQUENCE_FITS;
}

struct expected {
    struct produce produce;
    enum esk_sequence_verdict verdict;
    uint32_t count;
    uint64_t offsets[ITEMS_MAX];
    bool duplicates[ITEMS_MAX];
};

static int64_t lowest_of(const int64_t *sequences, uint32_t count) {
    int64_t low = sequences[0];
    for (uint32_t i = 1; i < count; i++) {
        low = ESK_MIN(sequences[i], low);
    }
    return low;
}

static void begin_random(struct world *world, struct model *model, struct expected *expected) {
    unsigned producer = (unsigned)rand() % PRODUCERS;
    int64_t sequences[ITEMS_MAX] = {0};
    int64_t start = model->next[producer] < 0 ? rand() % 50 : model->next[producer];
    expected->count = 1 + (uint32_t)rand() % (rand() % 40 == 0 ? 200 : FEW);
    /* Retries the last request, possibly with more records. */
    if (model->next[producer] >= 0 && rand() % 10 == 0) {
        start = model->low[producer];
        expected->count += (uint32_t)(model->next[producer] - start);
        expected->count = ESK_MIN(expected->count, ITEMS_MAX);
    } else if (rand() % 3 == 0) {
        start -= rand() % 10 == 0 ? rand() % 140 : rand() % 12;
    }
    bool ordered = expected->count > FEW && rand() % 2 == 0;
    for (uint32_t i = 0; i < expected->count; i++) {
        sequences[i] = start + i - (!ordered && rand() % 8 == 0 ? rand() % 4 : 0);
        sequences[i] += !ordered && rand() % 60 == 0;
        sequences[i] = ESK_MAX(sequences[i], 0);
    }
    int64_t next = model->next[producer];
    int64_t first = model->first[producer];
    uint64_t count = model->count;
    int64_t low = lowest_of(sequences, expected->count);
    int64_t known = 0;
    for (uint32_t i = 0; i < expected->count; i++) {
        known += sequences[i] < next;
    }
    bool again = next >= 0 && low == model->low[producer] && known > next - low - 128;
    int64_t floor = again && low < next - 128 ? low : next - 128;
    expected->verdict = ESK_SEQUENCE_FITS;
    for (uint32_t i = 0; i < expected->count && expected->verdict == ESK_SEQUENCE_FITS; i++) {
        if (next < 0) {
            model->first[producer] = sequences[i];
        }
        expected->verdict =
            model_judge(model, producer, next, floor, sequences[i], &expected->duplicates[i]);
        if (expected->verdict == ESK_SEQUENCE_FITS && !expected->duplicates[i]) {
            model->values[count] = value_of(producer, sequences[i]);
            model->offsets[producer][sequences[i]] = count++;
            next = sequences[i] + 1;
        }
        expected->offsets[i] = model->offsets[producer][sequences[i]];
    }
    if (expected->verdict == ESK_SEQUENCE_FITS) {
        model->low[producer] = next > model->next[producer] ? low : model->low[producer];
        model->next[producer] = next;
        model->count = count;
    } else {
        model->first[producer] = first;
    }
    begin(world, 0, &expected->produce, producer, sequences, expected->count);
}

static void check(const struct expected *expected) {
    assert_int_equal(expected->produce.done, 1);
    assert_int_equal(expected->produce.err, ESK_OK);
    assert_int_equal(expected->produce.verdict, expected->verdict);
    for (uint32_t i = 0; i < expected->count && expected->verdict == ESK_SEQUENCE_FITS; i++) {
        assert_int_equal(expected->produce.items[i].duplicate, expected->duplicates[i]);
        assert_int_equal(offset_of(&expected->produce, i), expected->offsets[i]);
    }
}

/* Asserts that the log has every record exactly once, at its expected offset. */
static void check_log(struct world *world, const struct model *model) {
    uint64_t at = 0;
    while (at < model->count) {
        struct reading reading;
        read_begin(world, 0, &reading, at, 20000, 0);
        run_all(world);
        assert_int_equal(reading.err, ESK_OK);
        assert_int_equal(reading.read.high_watermark, model->count);
        for (uint32_t i = 0; i < reading.read.part_count; i++) {
            const struct esk_read_part *part = &reading.read.parts[i];
            for (uint32_t position = 0; position < part->size;) {
                struct esk_batch_header header;
                struct esk_record record;
                struct esk_slice batch =
                    esk_slice(part->block->data + part->position + position, part->size - position);
                assert_int_equal(esk_batch_parse(batch, &header, nullptr), ESK_OK);
                assert_true(esk_batch_crc_valid(batch.data, &header));
                struct esk_record_iterator iterator =
                    esk_record_iterator(esk_slice(batch.data + ESK_BATCH_HEADER_BYTES,
                                                  header.size_bytes - ESK_BATCH_HEADER_BYTES),
                                        header.record_count);
                for (at = (uint64_t)header.base_offset; esk_record_next(&iterator, &record); at++) {
                    assert_true(at < model->count);
                    assert_true(esk_load_u64(record.value.data) == model->values[at]);
                }
                assert_false(iterator.failed);
                position += header.size_bytes;
            }
        }
        esk_read_release(&reading.read);
    }
}

static void random_sequences_are_as_the_model_has_them(void **state) {
    struct world *world = *state;
    static struct model model;
    static struct expected flying[6];
    for (unsigned seed = 1; seed <= 12; seed++) {
        srand(seed);
        memset(&model, 0, sizeof(model));
        for (unsigned i = 0; i < PRODUCERS; i++) {
            model.next[i] = -1;
        }
        for (int step = 0; step < 400; step++) {
            unsigned count = 1 + (unsigned)rand() % 6;
            for (unsigned i = 0; i < count; i++) {
                begin_random(world, &model, &flying[i]);
            }
            run_all(world);
            for (unsigned i = 0; i < count; i++) {
                check(&flying[i]);
            }
            if (rand() % 20 == 0) {
                advance(world, (uint64_t)(rand() % 3) * 1000000000); /* May trigger a checkpoint. */
            } else if (rand() % 50 == 0) {
                world_stop(world);
                assert_int_equal(world_start(world), ESK_OK);
            } else if (rand() % 30 == 0) {
                assert_int_equal(world_crash(world), ESK_OK);
            }
        }
        check_log(world, &model);
        world_destroy(world);
        *state = world = world_create(false);
        assert_int_equal(world_start(world), ESK_OK);
    }
}

static void checkpoint_notified(struct esk_journal_append *) {
}

/* A checkpoint's sequence windows may reflect later entries than the checkpoint itself, because
 * entries keep being applied while the windows are encoded. */
static void windows_may_be_later_than_their_checkpoint(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    for (int64_t sequence = 0; sequence < 300; sequence++) {
        expect_new(world, 7, sequence, (uint64_t)sequence);
    }
    struct eski_tail_flush *flush = eski_tail_flush_create(partition, 1u << 20, true);
    assert_non_null(flush);
    expect_new(world, 7, 300, 300);
    expect_new(world, 8, 0, 301);
    assert_true(eski_tail_flush_encode(flush, SIZE_MAX));
    assert_int_equal(eski_tail_flush_execute(flush), ESK_OK);
    bool checkpoint;
    struct esk_raft_group_state group_state;
    struct esk_error error;
    assert_int_equal(eski_tail_flush_finish(flush, &checkpoint, &group_state, &error), ESK_OK);
    assert_true(checkpoint && group_state.checkpoint.snapshot_index > 0);
    assert_true(group_state.checkpoint.next_offset == 300);
    eski_tail_flush_destroy(flush);
    struct esk_journal_append append = {.group_id = FIRST_GROUP,
                                        .state = &group_state,
                                        .part = ESK_STATE_CHECKPOINT,
                                        .strict = true,
                                        .persisted = checkpoint_notified,
                                        .durable = checkpoint_notified};
    esk_journal_append(world->shard->journal, &append);
    run_all(world);
    assert_int_equal(world_crash(world), ESK_OK);
    assert_int_equal(world->partitions[0]->checkpoint.next_offset, 300);
    expect_duplicate(world, 7, 300, 300);
    expect_duplicate(world, 8, 0, 301);
    expect_verdict(world, 7, 172, ESK_SEQUENCE_TOO_LOW);
    expect_new(world, 7, 301, 302);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(next_is_written_a_retry_is_not_others_are_refused,
                                        setup_world, teardown_world),
        cmocka_unit_test_setup_teardown(a_request_is_validated_in_order_and_as_a_whole, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(sequences_end_at_the_top_without_wrapping, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(a_retry_of_a_record_in_flight_waits_for_it, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(locks_are_granted_in_order_and_end_with_the_partition,
                                        setup_world, teardown_world),
        cmocka_unit_test_setup_teardown(an_unknown_producer_needs_memory, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(a_forgotten_producer_is_unknown, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(random_sequences_are_as_the_model_has_them, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(windows_may_be_later_than_their_checkpoint, setup_world,
                                        teardown_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
