/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which names and versions get a remedy. */
#include "model/client_remedies.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#define FIXED ESK_REMEDY_LIST_CRASHED_NODES
#define OPEN ESK_REMEDY_WITHHOLD_INSTANCE_ID

static void a_remedy_applies_unless_the_version_is_known_to_be_fixed(void **) {
    static const struct esk_client_remedy table[] = {
        {FIXED, "librdkafka", {"rdkafka", "confluent-kafka"}, "2.17.1"},
        {OPEN, "kgo", {0}, ""},
        {0},
    };
    static const struct {
        const char *name, *version;
        uint32_t flags;
    } cases[] = {
        {"librdkafka", "2.9.9", FIXED},
        {"librdkafka", "2.17.0", FIXED},
        {"librdkafka", "2.17.1", 0},
        {"librdkafka", "v3.0.0", 0},
        {"librdkafka", "2.17.1-RC1", FIXED},
        {"librdkafka", "3", FIXED},
        {"librdkafka", "", FIXED},
        {"librdkafka", "99999999999999999999.0.0", FIXED},
        {"confluent-kafka-python", "3.0.0-rdkafka-2.16.2", FIXED},
        {"shop", "1.0.0-librdkafka-2.16.2", FIXED},
        {"shop", "1.0.0-librdkafka-2.17.1", 0},
        {"shop", "3.0.0-rdkafka", FIXED},
        {"confluent-kafka-dotnet", "3.0.0", FIXED},
        {"kgo", "v99.0.0", OPEN},
        {"kgo-fork", "1.0.0", 0},
        {"", "", 0},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        assert_int_equal(esk_client_remedies_select(table, cases[i].name, cases[i].version),
                         cases[i].flags);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_remedy_applies_unless_the_version_is_known_to_be_fixed),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
