/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which error a produce reports when its partitions fail differently. */
#include "broker/produce/produce.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

static void an_unknown_outcome_is_never_reported_as_a_refusal(void **) {
    const enum esk_err unknown[] = {ESK_ERR_AGAIN, ESK_ERR_OUTCOME_UNKNOWN};
    const enum esk_err known[] = {ESK_OK, ESK_ERR_NO_SPACE, ESK_ERR_NOT_LEADER, ESK_ERR_NO_QUORUM,
                                  ESK_ERR_SEQUENCE_GAP};
    for (size_t u = 0; u < countof(unknown); u++) {
        for (size_t k = 0; k < countof(known); k++) {
            assert_int_equal(esk_produce_worse_error(known[k], unknown[u]), unknown[u]);
            assert_int_equal(esk_produce_worse_error(unknown[u], known[k]), unknown[u]);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unknown_outcome_is_never_reported_as_a_refusal),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
