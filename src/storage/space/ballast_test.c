/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that the ballast file always covers the admitted bytes, including on a full disk and with
 * concurrent loops and workers. */
#include "support/storage/storage_fixture.h"

#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define STEP 100
#define BOUND 1000
#define PATH "/data/reserve"

struct world {
    struct fake_disk disk;
    struct esk_ballast *ballast;
};

static int start(void **state) {
    struct world *world = esk_alloc_zeroed(1, sizeof(*world));
    fake_disk_init(&world->disk);
    world->ballast = esk_ballast_create(&world->disk.platform, PATH, STEP, BOUND);
    *state = world;
    return 0;
}

static int stop(void **state) {
    struct world *world = *state;
    esk_ballast_destroy(world->ballast);
    fake_disk_fini(&world->disk);
    free(world);
    return 0;
}

static uint64_t file_size(struct world *world) {
    struct fake_node *node = fake_find(&world->disk, PATH);
    return node ? node->size : 0;
}

static void the_largest_batch_fits_together_with_its_growth(void **state) {
    struct esk_ballast *ballast = ((struct world *)*state)->ballast;
    esk_ballast_keep_headroom(ballast);
    for (uint64_t room = 0; room < BOUND; room++) {
        uint64_t bytes = esk_ballast_largest_batch(ballast, room);
        assert_true(bytes + esk_ballast_growth(ballast, bytes) <= room);
        assert_true(bytes + 1 + esk_ballast_growth(ballast, bytes + 1) > room);
    }
}

static void a_step_is_admitted_before_there_is_a_file(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_AGAIN);
    assert_int_equal(file_size(world), 0);
    assert_int_equal(esk_ballast_grow(world->ballast, 1, nullptr), ESK_OK);
    assert_int_equal(file_size(world), 2 * STEP);
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_AGAIN);
    esk_ballast_give(world->ballast, 2 * STEP);
}

static void it_grows_to_the_bound_and_no_further(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, BOUND, nullptr), ESK_OK);
    assert_int_equal(file_size(world), BOUND);
    assert_int_equal(esk_ballast_take(world->ballast, BOUND), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_AGAIN);
    assert_int_equal(esk_ballast_grow(world->ballast, 1, nullptr), ESK_ERR_AGAIN);
    assert_int_equal(file_size(world), BOUND);
    esk_ballast_give(world->ballast, BOUND);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_OK);
    esk_ballast_give(world->ballast, 1);
}

static void growth_is_requested_before_writes_wait(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_take(world->ballast, STEP / 2), ESK_OK);
    assert_int_equal(esk_ballast_wanted(world->ballast), 0);
    uint64_t taken = STEP / 2;
    for (uint64_t size = STEP; size < BOUND; size = file_size(world)) {
        uint64_t more = size / 2 + 1 - taken;
        assert_int_equal(esk_ballast_take(world->ballast, more), ESK_OK);
        taken += more;
        assert_int_equal(
            esk_ballast_grow(world->ballast, esk_ballast_wanted(world->ballast), nullptr), ESK_OK);
        assert_true(file_size(world) > size);
    }
    assert_int_equal(file_size(world), BOUND);
    assert_int_equal(esk_ballast_take(world->ballast, BOUND - taken), ESK_OK);
    assert_int_equal(esk_ballast_wanted(world->ballast), 0);
    esk_ballast_give(world->ballast, BOUND);
}

/* Growing ahead requests more space than is needed yet. */
static void growing_ahead_uses_the_available_space(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, 4 * STEP, nullptr), ESK_OK);
    world->disk.capacity = 6 * STEP;
    uint64_t taken = 2 * STEP + 1;
    assert_int_equal(esk_ballast_take(world->ballast, taken), ESK_OK);
    for (uint64_t size = 5 * STEP; size <= 6 * STEP; size += STEP) {
        uint64_t ahead = esk_ballast_wanted(world->ballast);
        assert_true(ahead > STEP);
        assert_int_equal(esk_ballast_grow(world->ballast, ahead, nullptr), ESK_OK);
        assert_int_equal(file_size(world), size);
        assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
        taken += STEP;
    }
    assert_int_equal(esk_ballast_grow(world->ballast, esk_ballast_wanted(world->ballast), nullptr),
                     ESK_ERR_NO_SPACE);
    assert_int_equal(esk_ballast_take(world->ballast, 6 * STEP - taken), ESK_OK);
    esk_ballast_give(world->ballast, 6 * STEP);
}

static void takes_while_it_grows_ahead_do_not_keep_it_small(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, 6 * STEP, nullptr), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, 5 * STEP), ESK_OK);
    /* The admitted bytes plus `ahead` equal BOUND. */
    uint64_t ahead = esk_ballast_wanted(world->ballast);
    /* After this take, the admitted bytes plus `ahead` exceed BOUND. */
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_OK);
    assert_int_equal(esk_ballast_grow(world->ballast, ahead, nullptr), ESK_OK);
    assert_int_equal(file_size(world), BOUND);
    esk_ballast_give(world->ballast, 5 * STEP + 1);
}

static void a_full_disk_refuses_until_growing_works_again(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, 0, nullptr), ESK_OK);
    world->disk.capacity = STEP + 50;
    struct esk_error error = {0};
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_AGAIN);
    assert_int_equal(esk_ballast_grow(world->ballast, 1, &error), ESK_ERR_NO_SPACE);
    /* Growth is not retried for each record. */
    assert_int_equal(esk_ballast_wanted(world->ballast), 0);
    assert_non_null(strstr(error.text, PATH));
    assert_int_equal(file_size(world), STEP); /* No partial step remains. */
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_NO_SPACE);
    esk_ballast_give(world->ballast, STEP);
    /* The existing step covers this take. */
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    world->disk.capacity = BOUND;
    assert_int_equal(esk_ballast_grow(world->ballast, 1, nullptr), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    esk_ballast_give(world->ballast, 2 * STEP);
}

static void nothing_is_admitted_without_a_file_once_growing_failed(void **state) {
    struct world *world = *state;
    world->disk.capacity = 10;
    assert_int_equal(esk_ballast_grow(world->ballast, 0, nullptr), ESK_ERR_NO_SPACE);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_NO_SPACE);
}

/* An I/O error is fatal to the broker, and must not be reported as a full disk meanwhile. */
static void only_a_full_disk_is_called_full(void **state) {
    struct world *world = *state;
    fake_disk_fail(&world->disk, 1, FAKE_OTHER, ESK_ERR_IO);
    assert_int_equal(esk_ballast_grow(world->ballast, 0, nullptr), ESK_ERR_IO);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_AGAIN);
}

static void spending_frees_the_blocks_and_admits_nothing_more(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, 3 * STEP, nullptr), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, 3 * STEP), ESK_OK);
    uint64_t used = world->disk.used;
    assert_int_equal(esk_ballast_spend(world->ballast, nullptr), ESK_OK);
    assert_int_equal(world->disk.used, used - 3 * STEP);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_NO_SPACE);
    esk_ballast_give(world->ballast, 2 * STEP);
    assert_int_equal(esk_ballast_take(world->ballast, 1), ESK_ERR_NO_SPACE);
    assert_int_equal(esk_ballast_grow(world->ballast, 0, nullptr), ESK_OK);
    assert_int_equal(file_size(world), STEP); /* Covers the bytes still admitted. */
    esk_ballast_give(world->ballast, STEP);
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    esk_ballast_give(world->ballast, STEP);
}

static void a_file_from_an_earlier_run_is_used_or_spent(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, 5 * STEP, nullptr), ESK_OK);
    esk_ballast_destroy(world->ballast);
    world->ballast = esk_ballast_create(&world->disk.platform, PATH, STEP, BOUND);
    assert_int_equal(esk_ballast_spend(world->ballast, nullptr), ESK_OK);
    assert_int_equal(file_size(world), 0);

    assert_int_equal(esk_ballast_grow(world->ballast, 5 * STEP, nullptr), ESK_OK);
    world->disk.capacity = 5 * STEP;
    esk_ballast_destroy(world->ballast);
    world->ballast = esk_ballast_create(&world->disk.platform, PATH, STEP, BOUND);
    assert_int_equal(esk_ballast_grow(world->ballast, 2 * STEP, nullptr), ESK_OK);
    assert_int_equal(file_size(world), 2 * STEP);
}

static void it_shrinks_to_what_is_admitted(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, BOUND, nullptr), ESK_OK);
    assert_int_equal(esk_ballast_take(world->ballast, STEP + 1), ESK_OK);
    assert_int_equal(esk_ballast_shrink(world->ballast, nullptr), ESK_OK);
    assert_int_equal(file_size(world), 2 * STEP);
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_ERR_AGAIN);
    esk_ballast_give(world->ballast, STEP + 1);
    assert_int_equal(esk_ballast_shrink(world->ballast, nullptr), ESK_OK);
    assert_int_equal(file_size(world), STEP);
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    esk_ballast_give(world->ballast, STEP);
}

static void noise_is_written_where_nothing_can_be_allocated(void **state) {
    struct world *world = *state;
    world->disk.no_allocate = true;
    assert_int_equal(esk_ballast_grow(world->ballast, STEP + 1, nullptr), ESK_OK);
    assert_int_equal(file_size(world), 2 * STEP);
    assert_int_equal(fake_find(&world->disk, PATH)->bytes[2 * STEP - 1], 0xa7);
    world->disk.capacity = 2 * STEP + 30;
    assert_int_equal(esk_ballast_grow(world->ballast, 3 * STEP, nullptr), ESK_ERR_NO_SPACE);
    assert_int_equal(file_size(world), 2 * STEP);
}

/* Fails each call in turn, and checks that the file is never smaller than the admission limit. */
static void whatever_call_fails_the_limit_stays_below_the_file(void **state) {
    struct world *world = *state;
    for (uint64_t n = 1;; n++) {
        assert_int_equal(esk_ballast_spend(world->ballast, nullptr), ESK_OK);
        assert_int_equal(esk_ballast_grow(world->ballast, 0, nullptr), ESK_OK);
        fake_disk_fail(&world->disk, n, FAKE_ANY, ESK_ERR_IO);
        enum esk_err err = esk_ballast_grow(world->ballast, 4 * STEP, nullptr);
        err = err == ESK_OK ? esk_ballast_shrink(world->ballast, nullptr) : err;
        err = err == ESK_OK ? esk_ballast_spend(world->ballast, nullptr) : err;
        bool failed = world->disk.failed != 0;
        world->disk.fail_in = 0;
        assert_int_equal(err, failed ? ESK_ERR_IO : ESK_OK);
        uint64_t taken = 0;
        while (esk_ballast_take(world->ballast, 10) == ESK_OK) {
            taken += 10;
        }
        assert_true(taken <= file_size(world));
        esk_ballast_give(world->ballast, taken);
        if (!failed) {
            assert_true(n > 6);
            return;
        }
    }
}

#define TURNS 20000

static void *take_and_give(void *context) {
    struct world *world = context;
    uint32_t random = (uint32_t)(uintptr_t)&random;
    for (int i = 0; i < TURNS; i++) {
        random = random * 1664525 + 1013904223;
        uint64_t bytes = 1 + (random >> 16) % (4 * STEP);
        if (esk_ballast_take(world->ballast, bytes) == ESK_OK) {
            /* Until these bytes are given back, no worker may shrink the file below them. */
            for (int look = 0; look < 4; look++) {
                sched_yield();
                pthread_mutex_lock(&world->disk.lock);
                uint64_t size = file_size(world);
                pthread_mutex_unlock(&world->disk.lock);
                if (size < bytes) {
                    return world;
                }
            }
            esk_ballast_give(world->ballast, bytes);
        }
    }
    return nullptr;
}

static void *grow_and_shrink(void *context) {
    struct world *world = context;
    for (int i = 0; i < TURNS; i++) {
        enum esk_err err = esk_ballast_grow(world->ballast, (uint64_t)(i % 5) * STEP, nullptr);
        if ((err != ESK_OK && err != ESK_ERR_AGAIN) ||
            esk_ballast_shrink(world->ballast, nullptr) != ESK_OK) {
            return world;
        }
    }
    return nullptr;
}

static void loops_and_workers_agree(void **state) {
    struct world *world = *state;
    assert_int_equal(esk_ballast_grow(world->ballast, 0, nullptr), ESK_OK);
    pthread_t threads[5];
    for (size_t i = 0; i < 5; i++) {
        pthread_create(&threads[i], nullptr, i < 3 ? take_and_give : grow_and_shrink, world);
    }
    for (size_t i = 0; i < 5; i++) {
        void *result = nullptr;
        pthread_join(threads[i], &result);
        assert_null(result);
    }
    assert_int_equal(esk_ballast_shrink(world->ballast, nullptr), ESK_OK);
    assert_int_equal(file_size(world), STEP);
    /* No bytes remain admitted. */
    assert_int_equal(esk_ballast_take(world->ballast, STEP), ESK_OK);
    esk_ballast_give(world->ballast, STEP);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_largest_batch_fits_together_with_its_growth, start,
                                        stop),
        cmocka_unit_test_setup_teardown(a_step_is_admitted_before_there_is_a_file, start, stop),
        cmocka_unit_test_setup_teardown(it_grows_to_the_bound_and_no_further, start, stop),
        cmocka_unit_test_setup_teardown(growth_is_requested_before_writes_wait, start, stop),
        cmocka_unit_test_setup_teardown(growing_ahead_uses_the_available_space, start, stop),
        cmocka_unit_test_setup_teardown(takes_while_it_grows_ahead_do_not_keep_it_small, start,
                                        stop),
        cmocka_unit_test_setup_teardown(a_full_disk_refuses_until_growing_works_again, start, stop),
        cmocka_unit_test_setup_teardown(nothing_is_admitted_without_a_file_once_growing_failed,
                                        start, stop),
        cmocka_unit_test_setup_teardown(only_a_full_disk_is_called_full, start, stop),
        cmocka_unit_test_setup_teardown(spending_frees_the_blocks_and_admits_nothing_more, start,
                                        stop),
        cmocka_unit_test_setup_teardown(a_file_from_an_earlier_run_is_used_or_spent, start, stop),
        cmocka_unit_test_setup_teardown(it_shrinks_to_what_is_admitted, start, stop),
        cmocka_unit_test_setup_teardown(noise_is_written_where_nothing_can_be_allocated, start,
                                        stop),
        cmocka_unit_test_setup_teardown(whatever_call_fails_the_limit_stays_below_the_file, start,
                                        stop),
        cmocka_unit_test_setup_teardown(loops_and_workers_agree, start, stop),
    };
    return cmocka_run_group_tests_name("storage.reserve", tests, nullptr, nullptr);
}
