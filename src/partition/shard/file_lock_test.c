/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the lock on a partition's files (log/file_lock.h), and jobs and their gate (log/job.h). */
#include "support/partition/shard_fixture.h"

static struct eski_file_waiter waiter;
static unsigned retries, works, dones;
static bool is_taken;

static int setup(void **state) {
    struct world *world = *state = world_create(false);
    assert_int_equal(world_start(world), ESK_OK);
    retries = works = dones = 0;
    is_taken = false;
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static void try_to_take(struct eski_file_waiter *woken) {
    retries++;
    is_taken = eski_file_lock_take(woken);
}

static void a_waiter_is_woken_by_the_release_and_does_not_poll(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    eski_file_lock_acquire(partition, ESKI_USE_DIRECT_WRITE);
    eski_file_lock_wait(&waiter, partition, ESKI_USE_REPAIR, try_to_take);
    advance(world, ESK_NS_PER_S);
    assert_int_equal(retries, 1);
    eski_file_lock_release(partition, ESKI_USE_DIRECT_WRITE);
    assert_false(is_taken);
    advance(world, 0);
    assert_true(is_taken);
    eski_file_lock_release(partition, ESKI_USE_REPAIR);
    advance(world, ESK_NS_PER_S);
    assert_int_equal(retries, 2);
}

static void a_waiter_excludes_newcomers_until_it_is_cancelled(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    eski_file_lock_wait(&waiter, partition, ESKI_USE_REPAIR, try_to_take);
    assert_false(eski_file_lock_allows(partition, ESKI_USE_DIRECT_WRITE));
    assert_false(eski_file_lock_allows(partition, ESKI_USE_RETENTION));
    assert_true(eski_file_lock_allows(partition, ESKI_USE_FLUSH));
    eski_file_lock_cancel(&waiter);
    assert_true(eski_file_lock_allows(partition, ESKI_USE_DIRECT_WRITE));
    advance(world, ESK_NS_PER_S);
    assert_int_equal(retries, 0);
}

static void count_retry(struct eski_file_waiter *) {
    retries++;
}

static void a_waiter_is_woken_when_its_reference_is_the_last(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    eski_partition_retain(partition);
    eski_partition_retain(partition);
    eski_file_lock_wait(&waiter, partition, ESKI_USE_INSTALLATION, count_retry);
    advance(world, 0);
    eski_partition_release(partition);
    advance(world, 0);
    assert_int_equal(retries, 2);
    eski_file_lock_cancel(&waiter);
    eski_partition_release(partition);
}

static void removed(struct esk_partition_removal *removal) {
    removal->done = nullptr;
}

static void a_stop_waits_for_a_removal_that_waits_for_the_files(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    const uint64_t group_ids[] = {FIRST_GROUP, FIRST_GROUP + 1};
    struct esk_partition_removal removal = {.group_ids = group_ids, .count = 2, .done = removed};
    eski_file_lock_acquire(partition, ESKI_USE_DIRECT_WRITE);
    esk_log_shard_remove_partitions(world->shard, &removal);
    esk_log_shard_stop(world->shard, on_stopped, world);
    advance(world, 5 * ESK_NS_PER_S);
    assert_non_null(removal.done);
    assert_int_equal(world->stopped, 0);
    eski_file_lock_release(partition, ESKI_USE_DIRECT_WRITE);
    advance(world, 0);
    assert_null(removal.done);
    assert_int_equal(world->stopped, 1);
    esk_log_shard_destroy(world->shard);
    world->shard = nullptr;
}

static void work(struct eski_job *) {
    works++;
}

static void start_again(struct eski_job *job) {
    assert_true(eski_is_removed(job->partition));
    assert_false(job->shard->closing);
    if (++dones < 3) {
        eski_job_start(job, job->shard->options.helpers, work, start_again);
    }
}

static void a_job_keeps_its_removed_partition_and_delays_the_stop(void **state) {
    struct world *world = *state;
    const uint64_t group_id = FIRST_GROUP;
    struct esk_partition_removal removal = {.group_ids = &group_id, .count = 1, .done = removed};
    struct eski_job job = eski_partition_job(world->partitions[0]);
    eski_job_start(&job, world->options.helpers, work, start_again);
    esk_log_shard_remove_partitions(world->shard, &removal);
    esk_log_shard_stop(world->shard, on_stopped, world);
    advance(world, 5 * ESK_NS_PER_S);
    assert_int_equal(works, 3);
    assert_int_equal(dones, 3);
    assert_int_equal(world->stopped, 1);
    esk_log_shard_destroy(world->shard);
    world->shard = nullptr;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_waiter_is_woken_by_the_release_and_does_not_poll),
        TEST(a_waiter_excludes_newcomers_until_it_is_cancelled),
        TEST(a_waiter_is_woken_when_its_reference_is_the_last),
        TEST(a_stop_waits_for_a_removal_that_waits_for_the_files),
        TEST(a_job_keeps_its_removed_partition_and_delays_the_stop),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
