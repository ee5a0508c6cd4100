/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the encoding of the evidence file. */
#include "journal/evidence_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static const struct eski_evidence golden = {1000, 3, 17, 64u << 20, 18};

static void evidence_has_its_golden_bytes(void **) {
    uint8_t stored[ESKI_EVIDENCE_BYTES + 1], written[ESKI_EVIDENCE_BYTES];
    struct eski_evidence read;
    FILE *file = fopen("tests/golden/evidence-v1.bin", "rb");
    assert_non_null(file);
    assert_int_equal(fread(stored, 1, sizeof(stored), file), ESKI_EVIDENCE_BYTES);
    fclose(file);
    eski_evidence_encode(&golden, written);
    assert_memory_equal(written, stored, ESKI_EVIDENCE_BYTES);
    assert_true(eski_evidence_decode(esk_slice(stored, ESKI_EVIDENCE_BYTES), &read));
    assert_memory_equal(&read, &golden, sizeof(read));
}

static void damaged_or_short_evidence_is_refused(void **) {
    uint8_t bytes[ESKI_EVIDENCE_BYTES];
    struct eski_evidence read;
    for (size_t at = 0; at < sizeof(bytes); at++) {
        eski_evidence_encode(&golden, bytes);
        assert_false(eski_evidence_decode(esk_slice(bytes, at), &read));
        bytes[at] ^= 1;
        assert_false(eski_evidence_decode(esk_slice(bytes, sizeof(bytes)), &read));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(evidence_has_its_golden_bytes),
        cmocka_unit_test(damaged_or_short_evidence_is_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
