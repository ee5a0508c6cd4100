/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the scan finds the same values wherever the borders of its blocks fall. */
#include "wire/json/source.h"

#include "base/byte_vector.h"
#include "base/memory.h"
#include "wire/json/document.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cmocka.h>

static void expect_compact(struct esk_slice source, const char *expected) {
    uint8_t *exact = memcpy(esk_alloc(source.size), source.data, source.size);
    uint8_t *out = esk_alloc(source.size);
    assert_int_equal(esk_json_source_compact(esk_slice(exact, source.size), out), strlen(expected));
    assert_memory_equal(out, expected, strlen(expected));
    free(exact);
    free(out);
}

static void values_keep_their_text_at_every_position(void **) {
    static const struct {
        const char *source, *compact;
        int depth;
    } values[] = {
        {"1.10000000000000000000000001e+400", "1.10000000000000000000000001e+400", 0},
        {"\"\\\\\"", "\"\\\\\"", 0},
        {"\"\\\\\\\" ]},:[{ \\\\\\\\\"", "\"\\\\\\\" ]},:[{ \\\\\\\\\"", 0},
        {"[ ]", "[]", 1},
        {"{ \"a :\" :\t[ [ 1 ,\r\n{ } ] , \"é [[[\" ] , \"\\\"\" : null }",
         "{\"a :\":[[1,{}],\"é [[[\"],\"\\\"\":null}", 4},
    };
    struct esk_json_document *document = esk_json_document_create();
    for (int shift = 0; shift < 140; shift++) {
        for (size_t i = 0; i < countof(values); i++) {
            struct esk_buffer text = {0};
            struct esk_json_value root;
            const char *const source = values[i].source;
            esk_buffer_format(&text, "{\"%*s\":%s,\"b\":%*s%s ,%*s\"}:\\\"\":%*s%s\n} ", shift, ":",
                              source, shift, "", source, shift, "", shift / 2, "", source);
            memset(esk_buffer_grow(&text, ESK_JSON_PADDING), '}', ESK_JSON_PADDING);
            const struct esk_slice all = esk_buffer_slice(&text);
            assert_int_equal(esk_json_document_parse(document, all, &root, nullptr), ESK_OK);
            expect_compact(esk_json_source_field(all, &root, "b"), values[i].compact);
            expect_compact(esk_json_source_field(all, &root, "}:\""), values[i].compact);
            struct esk_slice rest = esk_json_source_open(all);
            for (int field = 0; field < 3; field++) {
                expect_compact(esk_json_source_next(&rest), values[i].compact);
            }
            assert_int_equal(rest.size, 1);
            assert_int_equal(esk_json_source_depth(all), values[i].depth + 1);
            esk_buffer_fini(&text);
        }
    }
    esk_json_document_destroy(document);
}

/* Only arm64 uses the product, so this test also runs it on x86-64. */
static void both_ways_collect_the_same_bits_of_a_vector(void **) {
    for (uint32_t bits = 0; bits < 1u << ESK_VECTOR_BYTES; bits++) {
        uint8_t bytes[ESK_VECTOR_BYTES];
        for (unsigned i = 0; i < ESK_VECTOR_BYTES; i++) {
            bytes[i] = (uint8_t)((bits >> i & 1) << 7 | (bits * (i + 1) & 0x7f));
        }
        assert_int_equal(esk_vector_bits(esk_vector_load(bytes)), bits);
        assert_int_equal(esk_vector_bits_by_product(esk_vector_load(bytes)), bits);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_keep_their_text_at_every_position),
        cmocka_unit_test(both_ways_collect_the_same_bits_of_a_vector),
    };
    return cmocka_run_group_tests_name("wire.json.source", tests, nullptr, nullptr);
}
