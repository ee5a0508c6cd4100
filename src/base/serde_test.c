/* SPDX-License-Identifier: Apache-2.0 */
#include "base/serde.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

struct sample {
    int32_t negative;
    uint64_t largest;
    struct esk_slice none, empty;
    const char **words;
    uint32_t word_count;
    enum esk_err err;
};

static void serde_sample(struct esk_serde *serde, struct sample *sample) {
    ESK_SERDE(serde, sample->negative);
    ESK_SERDE(serde, sample->largest);
    esk_serde_bytes(serde, &sample->none);
    esk_serde_bytes(serde, &sample->empty);
    ESK_SERDE_ARRAY(serde, sample->words, sample->word_count);
    for (uint32_t i = 0; i < sample->word_count; i++) {
        esk_serde_text(serde, &sample->words[i]);
    }
    esk_serde_err(serde, &sample->err);
}

static const uint8_t packed[] = {3, 1, 1, 0, 4, 2, 'a', 4, 'b', 'c', 2};

static void encodes_to_fixed_bytes(void **) {
    const char *words[] = {"a", "bc"};
    struct sample sample = {-2, UINT64_MAX, {0}, esk_slice_text(""), words, 2, ESK_ERR_INVALID};
    struct esk_buffer out = {0};
    serde_sample(&(struct esk_serde){.out = &out}, &sample);
    assert_true(esk_slice_equal(esk_buffer_slice(&out), esk_slice(packed, sizeof(packed))));
    esk_buffer_fini(&out);
}

static void truncated_input_fails_to_decode(void **) {
    struct esk_arena arena = {0};
    struct sample sample = {0};
    for (size_t size = 0; size <= sizeof(packed); size++) {
        struct esk_serde serde = {.in = esk_reader(esk_slice(packed, size)), .arena = &arena};
        serde_sample(&serde, &sample);
        assert_int_equal(serde.in.failed, size < sizeof(packed));
    }
    assert_true(sample.negative == -2);
    assert_true(sample.largest == UINT64_MAX);
    assert_null(sample.none.data);
    assert_non_null(sample.empty.data);
    assert_string_equal(sample.words[1], "bc");
    esk_arena_fini(&arena);
}

static void bounds_counts_and_codes(void **) {
    struct esk_serde serde = {.in = esk_reader(esk_slice_text("\xfe\x7f\xfe\x7f.."))};
    enum esk_err err = ESK_OK;
    esk_serde_err(&serde, &err);
    assert_int_equal(err, ESK_ERR_INTERNAL);
    assert_int_equal(esk_serde_count(&serde, 0), 0);
    assert_true(serde.in.failed);
}

static void a_kind_that_does_not_fit_its_type_fails_to_decode(void **) {
    enum shape : uint8_t { CIRCLE = 1 } shape = 0;
    const int64_t numbers[] = {CIRCLE, UINT8_MAX, 256 + CIRCLE, CIRCLE - 256};
    for (size_t i = 0; i < countof(numbers); i++) {
        struct esk_buffer out = {0};
        esk_buffer_varint(&out, numbers[i]);
        struct esk_serde serde = {.in = esk_reader(esk_buffer_slice(&out))};
        ESK_SERDE(&serde, shape);
        const bool fits = numbers[i] == (uint8_t)numbers[i];
        assert_int_equal(serde.in.failed, !fits);
        assert_int_equal(shape, fits ? numbers[i] : 0);
        esk_buffer_fini(&out);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(encodes_to_fixed_bytes),
        cmocka_unit_test(truncated_input_fails_to_decode),
        cmocka_unit_test(bounds_counts_and_codes),
        cmocka_unit_test(a_kind_that_does_not_fit_its_type_fails_to_decode),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
