/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what idle transactional ids cost and when they expire, through the broker in virtual
 * time. */
#include "support/broker/scene.h"

#include "base/time_units.h"
#include "broker/transactions/transaction_coordinator_private.h"

#include <stdcountof.h>

static int setup(void **state) {
    struct scene *scene = scene_create();
    scene->options.shard_count = 1;
    scene->options.retention_interval_ms = 100000000;
    *state = scene;
    start(scene);
    return 0;
}

static enum esk_err outcome;

static void note_outcome(struct esk_rpc *, enum esk_err err) {
    outcome = err;
}

/* Calls InitProducerId for the id `number`, padded to `width` bytes. Returns the new epoch. */
static int init_id(struct scene *scene, unsigned number, int width) {
    char id[ESK_TRANSACTIONAL_ID_BYTES_MAX + 1];
    snprintf(id, sizeof id, "%-*u", width, number);
    struct esk_transaction_request request = {
        .rpc.done = note_outcome,
        .id = esk_slice_text(id),
        .command = {.action = ESK_TRANSACTION_INIT, .producer = {-1, -1}, .timeout_ms = 1000},
    };
    outcome = ESK_ERR_AGAIN;
    esk_broker_transact(shard(scene, 0), &request);
    run_all(scene->world);
    assert_int_equal(outcome, ESK_OK);
    return request.producer.epoch;
}

static size_t count_idle_ids(struct scene *scene) {
    struct esk_offsets **offsets = shard(scene, 0)->owned->offsets;
    return offsets[0]->transactions.idle.count + offsets[1]->transactions.idle.count;
}

/* Advances time. The last hour passes in small steps, so that a whole expiry scan fits into it. */
static void pass_hours(struct scene *scene, unsigned hours) {
    advance(scene->world, (hours - 1) * ESK_NS_PER_HOUR);
    for (unsigned i = 0; i < 60; i++) {
        advance(scene->world, ESK_NS_PER_HOUR / 60);
    }
}

static void an_idle_id_has_no_driver_and_expires_after_a_week(void **state) {
    struct scene *scene = *state;
    for (unsigned i = 0; i < 1200; i++) { /* Enough ids for several scan steps in each partition. */
        assert_int_equal(init_id(scene, i, 1), 0);
    }
    assert_int_equal(shard(scene, 0)->owned->transaction_coordinator->by_id.count, 0);
    pass_hours(scene, 6 * 24);
    assert_int_equal(init_id(scene, 5, 1), 1);
    stop(scene);
    start(scene);
    assert_int_equal(count_idle_ids(scene), 1200);
    pass_hours(scene, 2 * 24);
    assert_int_equal(count_idle_ids(scene), 1);
    assert_int_equal(shard(scene, 0)->owned->transaction_coordinator->by_id.count, 0);
    assert_int_equal(init_id(scene, 5, 1), 2);
    assert_int_equal(init_id(scene, 6, 1), 0);
}

static void run_empty_transaction(struct scene *scene, const char *id) {
    struct esk_producer_id_and_epoch producer = {-1, -1};
    static const enum esk_transaction_action actions[] = {
        ESK_TRANSACTION_INIT, ESK_TRANSACTION_ADD_PARTITIONS, ESK_TRANSACTION_COMMIT};
    uint64_t group_id = ESK_FIRST_OFFSET_GROUP;
    for (size_t i = 0; i < countof(actions); i++) {
        struct esk_transaction_request request = {
            .rpc.done = note_outcome,
            .id = esk_slice_text(id),
            .command = {.action = actions[i],
                        .producer = producer,
                        .timeout_ms = 1000,
                        .groups = &group_id,
                        .group_count = actions[i] == ESK_TRANSACTION_ADD_PARTITIONS},
        };
        outcome = ESK_ERR_AGAIN;
        esk_broker_transact(shard(scene, 0), &request);
        run_all(scene->world);
        assert_int_equal(outcome, ESK_OK);
        producer = request.producer;
    }
}

static void an_id_in_repeated_use_stays_while_the_memory_is_crowded(void **state) {
    struct scene *scene = *state;
    run_empty_transaction(scene, "9001");
    run_empty_transaction(scene, "9002");
    run_empty_transaction(scene, "9002");
    for (unsigned i = 0; i < 850; i++) {
        (void)init_id(scene, i, ESK_TRANSACTIONAL_ID_BYTES_MAX);
    }
    for (unsigned hour = 0; hour < 2; hour++) { /* Other ids stay in use, and keep it crowded. */
        for (unsigned minute = 0; minute < 60; minute++) {
            advance(scene->world, ESK_NS_PER_HOUR / 60);
            for (unsigned i = minute % 30; i < 850; i += 30) {
                (void)init_id(scene, i, ESK_TRANSACTIONAL_ID_BYTES_MAX);
            }
        }
    }
    assert_int_equal(init_id(scene, 9001, 1), 0);
    assert_int_equal(init_id(scene, 9002, 1), 2);
}

static void ids_expire_after_an_hour_while_their_memory_is_crowded(void **state) {
    struct scene *scene = *state;
    for (unsigned i = 0; i < 850; i++) { /* The ids take 85 % of 1 MiB. */
        (void)init_id(scene, i, ESK_TRANSACTIONAL_ID_BYTES_MAX);
    }
    pass_hours(scene, 2);
    struct esk_limit_usage usage = eski_transactional_id_memory(shard(scene, 0));
    assert_in_range(100 * usage.used / usage.max, 1, 74);
}

static void a_longer_expiry_applies_until_the_memory_is_crowded(void **state) {
    struct scene *scene = *state;
    stop(scene);
    scene->options.transactional_id_expiry_ms = 24 * ESK_MS_PER_DAY;
    start(scene);
    run_empty_transaction(scene, "9002");
    run_empty_transaction(scene, "9002");
    pass_hours(scene, 8 * 24);
    assert_int_equal(count_idle_ids(scene), 1);
    for (unsigned i = 0; i < 850; i++) {
        (void)init_id(scene, i, ESK_TRANSACTIONAL_ID_BYTES_MAX);
    }
    for (unsigned minute = 0; minute < 40; minute++) {
        advance(scene->world, ESK_NS_PER_HOUR / 60);
    }
    assert_int_equal(init_id(scene, 9002, 1), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_longer_expiry_applies_until_the_memory_is_crowded, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_idle_id_has_no_driver_and_expires_after_a_week, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_id_in_repeated_use_stays_while_the_memory_is_crowded,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(ids_expire_after_an_hour_while_their_memory_is_crowded,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
