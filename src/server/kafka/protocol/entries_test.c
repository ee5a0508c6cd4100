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
    bool is_stopping;
    int begun, skipped, finished;
} world;

static uint64_t now_ns(struct esk_loop *loop) {
    (void)loop;
    return world.now_ns;
}

struct esk_loop *esk_broker_shard_loop(const struct esk_broker_shard *shard) {
    static const struct esk_loop_ops ops = {.now_ns = now_ns};
    static struct esk_loop loop = {.ops = &ops};
    (void)shard;
    return &loop;
}

bool esk_connection_stopping(const struct esk_connection *connection) {
    (void)connection;
    return world.is_stopping;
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
    (void)entries;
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

static void no_entry_starts_once_the_broker_is_stopping(void **state) {
    (void)state;
    start(&cheap, 30);
    end_entry(1, ESK_OK);
    world.is_stopping = true;
    end_entry(1, ESK_OK);
    expect_end(2, 28);
}

static void a_call_waits_for_a_majority_once_even_with_two_loops(void **state) {
    (void)state;
    start(&cheap, 30);
    end_entry(5000, ESK_ERR_OUTCOME_UNKNOWN);
    expect_end(1, 29);
    assert_int_equal(world.entries.refusal.code, ESK_ERR_NO_QUORUM); /* Nothing was written. */
    esk_kafka_entries_init(&world.entries, &world.call, &cheap, 10);
    esk_kafka_entries_run(&world.entries);
    expect_end(1, 39);
}

static void slow_results_and_quick_refusals_skip_nothing(void **state) {
    (void)state;
    start(&cheap, 4);
    end_entry(5000, ESK_OK);
    end_entry(1, ESK_ERR_NOT_LEADER);
    end_entry(5000, ESK_ERR_NOT_FOUND);
    end_entry(1, ESK_OK);
    expect_end(4, 0);
}

static void an_expedited_call_ends_sooner_if_its_entries_are_costly(void **state) {
    (void)state;
    start(&costly, 30);
    world.call.expedite = NULL;
    end_entry(1, ESK_OK);
    expect_end(1, 29);
    start(&cheap, ESK_KAFKA_STEP_ENTRIES + 5);
    world.call.expedite = NULL;
    while (world.finished == 0) {
        end_entry(1, ESK_OK);
    }
    expect_end(ESK_KAFKA_STEP_ENTRIES, 5);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_entry_starts_once_the_broker_is_stopping),
        cmocka_unit_test(a_call_waits_for_a_majority_once_even_with_two_loops),
        cmocka_unit_test(slow_results_and_quick_refusals_skip_nothing),
        cmocka_unit_test(an_expedited_call_ends_sooner_if_its_entries_are_costly),
    };
    return cmocka_run_group_tests_name("server.kafka.protocol.entries", tests, NULL, NULL);
}
