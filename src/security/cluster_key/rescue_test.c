/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the life of a rescue's challenge, in virtual time. */
#include "security/cluster_key/rescue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_proof_works_once_and_for_a_minute(void **) {
    const struct esk_cluster_keys keys = {.count = 1};
    struct esk_rescue rescue = {&keys, 1};
    char challenge[ESK_RESCUE_CHALLENGE_BYTES], proof[ESK_RESCUE_PROOF_BYTES];
    esk_rescue_challenge(&rescue, 10, challenge);
    esk_rescue_prove(&keys.items[0], esk_slice_text(challenge), proof);
    assert_false(esk_rescue_accept(&rescue, esk_slice_text(proof), 70, 2));
    assert_true(esk_rescue_accept(&rescue, esk_slice_text(proof), 69, 2));
    assert_false(esk_rescue_accept(&rescue, esk_slice_text(proof), 69, 3));
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_proof_works_once_and_for_a_minute)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
