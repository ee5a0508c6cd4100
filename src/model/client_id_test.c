/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which parts of a client id count as the name of an instance. */
#include "model/client_id.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

static void a_stem_has_no_trailing_number_or_uuid(void **) {
    const char *cases[][2] = {
        {"producer-17", "producer"},
        {"worker17", "worker"},
        {"rdkafka", "rdkafka"},
        {"s3-sink", "s3-sink"},
        {"cafe-", "cafe-"},
        {"app-10.0.3.7:4711", "app"},
        {"app_123e4567-e89b-12d3-a456-42661417400F", "app"},
        {"app-123e4567-e89b-12d3-a456-426614174000-2", "app"},
        {"app-123e4567e89b12d3a45642661417400f", "app"},
        {"123e4567-e89b-12d3-a456-426614174000", ""},
        {"", ""},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct esk_slice stem = esk_client_id_stem(esk_slice_text(cases[i][0]));
        if (!esk_slice_equal(stem, esk_slice_text(cases[i][1]))) {
            fail_msg("%s gave %.*s", cases[i][0], (int)stem.size, stem.data);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_stem_has_no_trailing_number_or_uuid)};
    return cmocka_run_group_tests_name("model.client_id", tests, nullptr, nullptr);
}
