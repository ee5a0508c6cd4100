/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/report/owner_load_private.h"

#include "platform/probe.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#define SHARDS 4

static struct esk_loop loops[SHARDS];
static uint64_t cpu_ns[SHARDS];

static uint64_t loop_cpu_ns(struct esk_loop *loop) {
    return cpu_ns[loop - loops];
}

static void the_owners_are_the_bottleneck_only_if_more_journals_would_help(void **) {
    static const struct {
        uint32_t journals, percents[SHARDS];
        bool is_bottleneck;
    } samples[] = {
        {2, {95, 95, 5, 5}, false}, /* The first sample covers the start. */
        {2, {95, 85, 30, 40}, true},  {2, {60, 60, 5, 5}, false},
        {2, {100, 10, 5, 5}, false},  /* One partition is busy. */
        {2, {95, 95, 90, 90}, false}, /* The machine is full. */
        {2, {95, 95, 5, 5}, true},    {4, {95, 95, 95, 95}, false},
    };
    struct esk_loop *all[SHARDS] = {&loops[0], &loops[1], &loops[2], &loops[3]};
    const struct esk_probe probe = {.loop_cpu_ns = loop_cpu_ns};
    const struct esk_broker_options options = {
        .probe = &probe, .loops = all, .shard_count = SHARDS};
    struct eski_owner_load load = {0};
    for (size_t i = 0; i < countof(samples); i++) {
        for (size_t shard = 0; shard < SHARDS; shard++) {
            cpu_ns[shard] += samples[i].percents[shard];
        }
        assert_int_equal(
            eski_owner_load_sample(&load, &options, samples[i].journals, 100 * (i + 1)),
            samples[i].is_bottleneck);
    }
}

static void more_journals_end_the_bottleneck_of_the_same_work(void **) {
    struct esk_loop *all[SHARDS] = {&loops[0], &loops[1], &loops[2], &loops[3]};
    const struct esk_probe probe = {.loop_cpu_ns = loop_cpu_ns};
    const struct esk_broker_options options = {
        .probe = &probe, .loops = all, .shard_count = SHARDS};
    for (uint32_t journals = 2; journals <= SHARDS; journals++) {
        struct eski_owner_load restarted = {0};
        assert_false(eski_owner_load_sample(&restarted, &options, journals, 100));
        for (uint32_t shard = 0; shard < journals; shard++) {
            cpu_ns[shard] += 190 / journals;
        }
        assert_int_equal(eski_owner_load_sample(&restarted, &options, journals, 200),
                         journals == 2);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_owners_are_the_bottleneck_only_if_more_journals_would_help),
        cmocka_unit_test(more_journals_end_the_bottleneck_of_the_same_work),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
