/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/compute_pool.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SHARDS 16
#define FLOOD 100

/* A worker on which no job ends until the pool is destroyed. */
static struct esk_mail jobs[ESK_WORK_CLASS_COUNT][FLOOD], *posted[ESK_WORK_CLASS_COUNT * FLOOD];
static unsigned thread_count, posted_count, ended_count;

static void post(struct esk_executor *, struct esk_mail *mail) {
    posted[posted_count++] = mail;
}

static struct esk_executor *create_worker(struct esk_platform *platform, const char *name,
                                          unsigned threads) {
    static const struct esk_executor_ops ops = {.post = post};
    static struct esk_executor worker = {&ops};
    (void)platform, (void)name;
    thread_count = threads;
    return &worker;
}

static void destroy_worker(struct esk_platform *platform, struct esk_executor *worker) {
    (void)platform, (void)worker;
    for (unsigned i = 0; i < posted_count; i++) {
        posted[i]->run(posted[i]);
    }
}

static void run_job(struct esk_mail *) {
    ended_count++;
}

/* Posts the jobs of many clients, and returns how many of them get a thread. */
static unsigned flood(struct esk_compute_pool *pool, enum esk_work_class work_class) {
    unsigned before = posted_count;
    for (unsigned client = 0; client < FLOOD; client++) {
        jobs[work_class][client].run = run_job;
        esk_compute_pool_post(pool, work_class, client, &jobs[work_class][client]);
    }
    assert_true(posted_count <= thread_count);
    return posted_count - before;
}

static void records_get_a_thread_for_each_shard_beside_floods_of_other_work(void **) {
    static const struct esk_platform_ops ops = {.worker_create = create_worker,
                                                .worker_destroy = destroy_worker};
    struct esk_platform platform = {.ops = &ops};
    struct esk_compute_pool *pool = esk_compute_pool_create(&platform, SHARDS);
    assert_int_equal(flood(pool, ESK_WORK_PASSWORDS), 1);
    assert_int_equal(flood(pool, ESK_WORK_TOKENS), 1);
    assert_in_range(flood(pool, ESK_WORK_HANDSHAKES), 2, SHARDS / 3);
    assert_in_range(flood(pool, ESK_WORK_ADMIN), 2, SHARDS / 3);
    assert_int_equal(flood(pool, ESK_WORK_CONTROL), 2);
    assert_int_equal(flood(pool, ESK_WORK_SCHEMAS), SHARDS);
    assert_int_equal(flood(pool, ESK_WORK_RECORDS), SHARDS);
    esk_compute_pool_destroy(pool);
    assert_int_equal(ended_count, ESK_WORK_CLASS_COUNT * FLOOD);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_get_a_thread_for_each_shard_beside_floods_of_other_work),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
