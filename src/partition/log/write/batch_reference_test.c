/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the byte format of a batch reference. */
#include "partition/log/write/batch_reference.h"

#include "model/entry.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define GOLDEN_BYTES 101
#define TRAILER_BYTES 17

static struct esk_slice golden(uint8_t bytes[GOLDEN_BYTES + 1]) {
    FILE *file = fopen("tests/golden/reference-v1.bin", "rb");
    assert_non_null(file);
    assert_int_equal(fread(bytes, 1, GOLDEN_BYTES + 1, file), GOLDEN_BYTES);
    fclose(file);
    return esk_slice(bytes, GOLDEN_BYTES);
}

static void a_reference_has_its_golden_bytes(void **) {
    uint8_t bytes[GOLDEN_BYTES + 1];
    struct eski_batch_reference reference;
    assert_int_equal(eski_batch_reference_decode(golden(bytes), &reference, nullptr), ESK_OK);
    assert_int_equal(reference.kind, ESK_ENTRY_PRODUCER);
    assert_int_equal(reference.segment_offset, 1000);
    assert_int_equal(reference.position, 8192);
    assert_true(esk_slice_equal(reference.edge, esk_slice_text("edge")));
    assert_int_equal(esk_load_u64(reference.head.data), 1042);
    assert_int_equal(reference.trailer.size, TRAILER_BYTES);
    struct esk_block *block = eski_batch_reference_encode(&reference);
    assert_int_equal(block->size, GOLDEN_BYTES);
    assert_memory_equal(block->data, bytes, GOLDEN_BYTES);
    esk_block_release(block);
}

static void short_references_and_unknown_kinds_are_refused(void **) {
    uint8_t bytes[GOLDEN_BYTES + 1];
    struct eski_batch_reference reference;
    struct esk_slice whole = golden(bytes);
    for (size_t size = 0; size < GOLDEN_BYTES - TRAILER_BYTES; size++) {
        assert_int_equal(eski_batch_reference_decode(esk_slice(bytes, size), &reference, nullptr),
                         ESK_ERR_CORRUPT);
    }
    bytes[0] = ESK_ENTRY_BATCH_REFERENCE;
    assert_int_equal(eski_batch_reference_decode(whole, &reference, nullptr), ESK_ERR_VERSION);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reference_has_its_golden_bytes),
        cmocka_unit_test(short_references_and_unknown_kinds_are_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
