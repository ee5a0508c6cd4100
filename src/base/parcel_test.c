/* SPDX-License-Identifier: Apache-2.0 */
#include "base/parcel.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

struct sample {
    int32_t negative;
    uint64_t largest;
    struct esk_slice none, empty;
    const char **words;
    uint32_t word_count;
    enum esk_err err;
};

static void carry_sample(struct esk_parcel *parcel, struct sample *sample) {
    ESK_CARRY(parcel, sample->negative);
    ESK_CARRY(parcel, sample->largest);
    esk_carry_bytes(parcel, &sample->none);
    esk_carry_bytes(parcel, &sample->empty);
    ESK_CARRY_ARRAY(parcel, sample->words, sample->word_count);
    for (uint32_t i = 0; i < sample->word_count; i++) {
        esk_carry_text(parcel, &sample->words[i]);
    }
    esk_carry_err(parcel, &sample->err);
}

static const uint8_t packed[] = {3, 1, 1, 0, 4, 2, 'a', 4, 'b', 'c', 2};

static void packs_to_fixed_bytes(void **state) {
    (void)state;
    const char *words[] = {"a", "bc"};
    struct sample sample = {-2, UINT64_MAX, {0}, esk_slice_text(""), words, 2, ESK_ERR_INVALID};
    struct esk_buffer out = {0};
    carry_sample(&(struct esk_parcel){.out = &out}, &sample);
    assert_true(esk_slice_equal(esk_buffer_slice(&out), esk_slice(packed, sizeof(packed))));
    esk_buffer_fini(&out);
}

static void unpacks_only_the_whole(void **state) {
    (void)state;
    struct esk_arena arena = {0};
    struct sample sample = {0};
    for (size_t size = 0; size <= sizeof(packed); size++) {
        struct esk_parcel parcel = {.in = esk_reader(esk_slice(packed, size)), .arena = &arena};
        carry_sample(&parcel, &sample);
        assert_int_equal(parcel.in.failed, size < sizeof(packed));
    }
    assert_true(sample.negative == -2);
    assert_true(sample.largest == UINT64_MAX);
    assert_null(sample.none.data);
    assert_non_null(sample.empty.data);
    assert_string_equal(sample.words[1], "bc");
    esk_arena_fini(&arena);
}

static void bounds_counts_and_codes(void **state) {
    (void)state;
    struct esk_parcel parcel = {.in = esk_reader(esk_slice_text("\xfe\x7f\xfe\x7f.."))};
    enum esk_err err = ESK_OK;
    esk_carry_err(&parcel, &err);
    assert_int_equal(err, ESK_ERR_INTERNAL);
    assert_int_equal(esk_carry_count(&parcel, 0), 0);
    assert_true(parcel.in.failed);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(packs_to_fixed_bytes),
        cmocka_unit_test(unpacks_only_the_whole),
        cmocka_unit_test(bounds_counts_and_codes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
