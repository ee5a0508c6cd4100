/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when the loop over a request's entries skips the remaining ones, in virtual time. */
#include "server/kafka/protocol/entries.h"

#include "base/time_units.h"
#include "server/connection/connection.h"
#include "server/kafka/protocol/steps.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct {
    struct esk_kafka_session session;
    struct esk_kafka_call call;
    struct esk_kafka_entries entries;
    uint64_t now_ns;
    bool is_stopping, lacks_memory;
    uint64_t subject_count;
    int begun, skipped, finished;
} world;

static uint64_t now_ns(struct esk_loop *) {
    return world.now_ns;
}

struct esk_loop *esk_broker_shard_loop(const struct esk_broker_shard *) {
    static const struct esk_loop_ops ops = {.now_ns = now_ns};
    static struct esk_loop loop = {.ops = &ops};
    return &loop;
}

bool esk_connection_stopping(const struct esk_connection *) {
    return world.is_stopping;
}

void *esk_kafka_alloc(struct esk_kafka_call *call, size_t count, size_t size) {
    return esk_arena_alloc_array(&call->arena, count, size);
}

bool esk_kafka_charge_concurrent(struct esk_kafka_call *) {
    return !world.lacks_memory;
}

static bool on_begin(struct esk_kafka_entries *entries) {
    assert_int_equal(entries->index, world.begun++);
    return true;
}

static void on_skip(struct esk_kafka_entries *entries) {
    assert_int_not_equal(entries->refusal.code, ESK_OK);
    world.skipped++;
}

static void on_finish(struct esk_kafka_entries *entries) {
    esk_arena_fini(&entries->call->arena);
    world.finished++;
}

static const struct esk_kafka_entries_ops cheap = {on_begin, on_skip, on_finish, false};
static const struct esk_kafka_entries_ops costly = {on_begin, on_skip, on_finish, true};

static void start(const struct esk_kafka_entries_ops *ops, int32_t count) {
    memset(&world, 0, sizeof world);
    world.call.session = &world.session;
    esk_kafka_entries_init(&world.entries, &world.call, ops, count);
    esk_kafka_entries_run(&world.entries);
}

static void end_entry(uint64_t after_ms, enum esk_err err) {
    world.now_ns += after_ms * ESK_NS_PER_MS;
    esk_kafka_entries_resume(&world.entries, err);
}

static void expect_end(int begun, int skipped) {
    assert_int_equal(world.finished--, 1);
    assert_int_equal(world.begun, begun);
    assert_int_equal(world.skipped, skipped);
}

static void no_entry_starts_once_the_broker_is_stopping(void **) {
    start(&cheap, 30);
    end_entry(1, ESK_OK);
    world.is_stopping = true;
    end_entry(1, ESK_OK);
    expect_end(2, 28);
}

static void a_call_waits_for_a_majority_once_even_with_two_loops(void **) {
    start(&cheap, 30);
    end_entry(5000, ESK_ERR_OUTCOME_UNKNOWN);
    expect_end(1, 29);
    assert_int_equal(world.entries.refusal.code, ESK_ERR_NO_QUORUM); /* Nothing was written. */
    esk_kafka_entries_init(&world.entries, &world.call, &cheap, 10);
    esk_kafka_entries_run(&world.entries);
    expect_end(1, 39);
}

static void slow_results_and_quick_refusals_skip_nothing(void **) {
    start(&cheap, 4);
    end_entry(5000, ESK_OK);
    end_entry(1, ESK_ERR_NOT_LEADER);
    end_entry(5000, ESK_ERR_NOT_FOUND);
    end_entry(1, ESK_OK);
    expect_end(4, 0);
}

static void an_expedited_call_ends_sooner_if_its_entries_are_costly(void **) {
    start(&costly, 30);
    world.call.expedite = nullptr;
    end_entry(1, ESK_OK);
    expect_end(1, 29);
    start(&cheap, ESK_KAFKA_STEP_ENTRIES + 5);
    world.call.expedite = nullptr;
    while (world.finished == 0) {
        end_entry(1, ESK_OK);
    }
    expect_end(ESK_KAFKA_STEP_ENTRIES, 5);
}

static bool on_begin_in_round(struct esk_kafka_entries *entries) {
    (void)esk_kafka_entries_state(entries, 1);
    return !esk_kafka_entries_postpone_repeat(entries,
                                              (uint64_t)entries->index % world.subject_count) &&
           on_begin(entries);
}

/* Runs 12 entries with a width of 4. */
static void expect_rounds_of(int size) {
    static const struct esk_kafka_entries_ops ops = {on_begin_in_round, .finish = on_finish};
    world.call.session = &world.session;
    world.begun = 0;
    esk_kafka_entries_init(&world.entries, &world.call, &ops, 12);
    world.entries.width = 4;
    esk_kafka_entries_run(&world.entries);
    for (int ended = 0; ended < 12; ended++) {
        assert_int_equal(world.begun, (ended / size + 1) * size);
        end_entry(1, ESK_OK);
    }
    expect_end(12, 0);
}

static void a_round_ends_at_its_width_at_a_repeat_and_without_memory(void **) {
    memset(&world, 0, sizeof world);
    world.subject_count = 12;
    expect_rounds_of(4);
    world.subject_count = 3;
    expect_rounds_of(3);
    world.lacks_memory = true;
    expect_rounds_of(1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_round_ends_at_its_width_at_a_repeat_and_without_memory),
        cmocka_unit_test(no_entry_starts_once_the_broker_is_stopping),
        cmocka_unit_test(a_call_waits_for_a_majority_once_even_with_two_loops),
        cmocka_unit_test(slow_results_and_quick_refusals_skip_nothing),
        cmocka_unit_test(an_expedited_call_ends_sooner_if_its_entries_are_costly),
    };
    return cmocka_run_group_tests_name("server.kafka.protocol.entries", tests, nullptr, nullptr);
}
