/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the manifest's part of a snapshot. */
#include "partition/producers/manifest.h"

#include "tier/manifest.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define LENGTH_BYTES 4

static void a_part_with_a_listed_offset_has_its_golden_bytes(void **) {
    uint8_t bytes[1024];
    FILE *file = fopen("tests/golden/cold/snapshot-part-v2.bin", "rb");
    assert_non_null(file);
    const size_t size = fread(bytes, 1, sizeof(bytes), file);
    fclose(file);
    struct esk_slice part = esk_slice(bytes + LENGTH_BYTES, size - LENGTH_BYTES);
    struct eski_producers producers = {0};
    struct esk_buffer again = {0};
    assert_int_equal(eski_manifest_decode(&producers, part, nullptr), ESK_OK);
    assert_int_equal(producers.manifest->listed_offset, 4);
    eski_manifest_encode(&producers, &again);
    assert_true(esk_slice_equal(esk_buffer_slice(&again), esk_slice(bytes, size)));

    /* Until an entry sets the offset, earlier releases can read the part. */
    producers.manifest->listed_offset = again.size = 0;
    eski_manifest_encode(&producers, &again);
    assert_int_equal(again.data[LENGTH_BYTES + 1], 1);
    assert_int_equal(again.size, size - sizeof(uint64_t));
    esk_buffer_fini(&again);
    while (part.size-- > 0) {
        assert_int_equal(eski_manifest_decode(&producers, part, nullptr), ESK_ERR_CORRUPT);
    }
    assert_null(producers.manifest);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_part_with_a_listed_offset_has_its_golden_bytes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
