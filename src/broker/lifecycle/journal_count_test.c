/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/lifecycle/journal_count_private.h"

#include "broker/core/budgets_private.h"
#include "groups/classic/classic.h"
#include "model/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#define GIB (UINT64_C(1) << 30)
#define SOURCE_RESPONSE_BYTES_MAX (128u << 20) /* See broker/source/frames.c. */

static struct esk_broker_options options_of(uint32_t shard_count, uint64_t memory_bytes) {
    struct esk_broker_options options;
    esk_broker_options_init(&options);
    options.shard_count = shard_count;
    options.memory_bytes = memory_bytes;
    return options;
}

static void the_scarcest_resource_decides(void **) {
    static const struct {
        uint32_t shards, memory_gib, free_gib, writes, journals;
        const char *reason;
    } cases[] = {
        {1, 64, 900, 90000, 1, "shards"},       {7, 64, 900, 90000, 2, "shards"},
        {8, 64, 900, 90000, 4, "shards"},       {16, 4, 32, 6000, 8, "shards"},
        {256, 64, 900, 90000, 16, "highest"},   {64, 3, 900, 90000, 4, "--memory"},
        {64, 1, 900, 90000, 2, "--memory"},     {64, 64, 15, 90000, 2, "space"},
        {64, 64, 900, 3000, 2, "faster"},       {64, 64, 900, 9000, 8, "faster"},
        {64, 64, 900, 0, 2, "not be measured"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        const struct esk_broker_options options =
            options_of(cases[i].shards, cases[i].memory_gib * GIB);
        const struct eski_journal_choice choice =
            eski_journal_count_fit(&options, cases[i].free_gib * GIB, cases[i].writes);
        assert_int_equal(choice.count, cases[i].journals);
        assert_non_null(strstr(choice.reason, cases[i].reason));
    }
}

static void more_journals_lower_no_limit_on_sizes(void **) {
    for (uint64_t memory = GIB / 32; memory <= 16 * GIB; memory += GIB / 32) {
        const struct esk_broker_options options = options_of(64, memory);
        uint32_t count = eski_journal_count_fit(&options, UINT64_MAX, UINT64_MAX).count;
        const struct eski_budgets budgets = eski_budgets_divide(&options, count);
        assert_int_equal(budgets.journal_held_bytes,
                         options.journal_held_bytes_max / ESK_JOURNALS_USUAL);
        if (count > ESK_JOURNALS_USUAL) {
            assert_true(3 * budgets.source_bytes + ESK_BATCH_FRAMING_BYTES >=
                        SOURCE_RESPONSE_BYTES_MAX);
            assert_true(budgets.tail_bytes / 2 >= ESK_BATCH_ENTRY_BYTES_MAX);
            assert_true(budgets.group_bytes / 2 >= ESK_CLASSIC_BYTES_MAX);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_scarcest_resource_decides),
        cmocka_unit_test(more_journals_lower_no_limit_on_sizes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
