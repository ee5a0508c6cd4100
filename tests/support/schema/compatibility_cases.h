/* SPDX-License-Identifier: Apache-2.0 */
/* Test support for tables of older and newer schemas with their expected compatibility results. */
#pragma once

#include "schema/schema.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct pair {
    const char *older;
    const char *newer;
    /* The error text after "backward-incompatible: ", or nullptr if compatible. */
    const char *refusal;
};

static inline void check_pairs(enum esk_schema_type type, const struct pair *pairs, size_t count) {
    for (size_t i = 0; i < count; i++) {
        struct esk_error error = {0};
        enum esk_err err =
            esk_schema_backward(type, esk_schema_standalone(esk_slice_text(pairs[i].newer)),
                                esk_schema_standalone(esk_slice_text(pairs[i].older)), &error);
        if (pairs[i].refusal == nullptr) {
            if (err != ESK_OK) {
                fail_msg("pair %zu: %s", i, error.text);
            }
            continue;
        }
        char expected[ESK_ERROR_TEXT_BYTES];
        (void)snprintf(expected, sizeof expected, "backward-incompatible: %s", pairs[i].refusal);
        if (err != ESK_ERR_CONFLICT || strcmp(error.text, expected) != 0) {
            fail_msg("pair %zu: %d: %s; not: %s", i, (int)err, error.text, expected);
        }
    }
}

/* Checks that every schema in the table is compatible with itself. */
static inline void check_reflexive(enum esk_schema_type type, const struct pair *pairs,
                                   size_t count) {
    for (size_t i = 0; i < 2 * count; i++) {
        struct esk_slice text =
            esk_slice_text(i % 2 == 0 ? pairs[i / 2].older : pairs[i / 2].newer);
        struct esk_error error = {0};
        if (esk_schema_backward(type, esk_schema_standalone(text), esk_schema_standalone(text),
                                &error) != ESK_OK) {
            fail_msg("pair %zu with itself: %s", i / 2, error.text);
        }
    }
}

static inline void check_refused(enum esk_schema_type type, const char *text, const char *reason) {
    struct esk_error error = {0};
    struct esk_buffer canonical;
    esk_buffer_init(&canonical);
    if (esk_schema_canonical(type, esk_schema_standalone(esk_slice_text(text)), &canonical,
                             &error) != ESK_ERR_INVALID) {
        fail_msg("accepted: %s", text);
    }
    assert_string_equal(error.text, reason);
    esk_buffer_fini(&canonical);
}

static inline void check_same(enum esk_schema_type type, const char *one, const char *other,
                              bool same) {
    struct esk_buffer canonical[2];
    struct esk_error error = {0};
    esk_buffer_init(&canonical[0]);
    esk_buffer_init(&canonical[1]);
    assert_int_equal(esk_schema_canonical(type, esk_schema_standalone(esk_slice_text(one)),
                                          &canonical[0], &error),
                     ESK_OK);
    assert_int_equal(esk_schema_canonical(type, esk_schema_standalone(esk_slice_text(other)),
                                          &canonical[1], &error),
                     ESK_OK);
    if (esk_slice_equal(esk_buffer_slice(&canonical[0]), esk_buffer_slice(&canonical[1])) != same) {
        fail_msg("%s\n%s", one, other);
    }
    esk_buffer_fini(&canonical[0]);
    esk_buffer_fini(&canonical[1]);
}

/* Two versions of a schema, each with one reference. */
struct referring_pair {
    const char *name; /* The reference's name. */
    const char *older_reference, *older;
    const char *newer_reference, *newer;
    const char *refusal; /* As in struct pair. */
};

static inline void check_referring_pairs(enum esk_schema_type type,
                                         const struct referring_pair *pairs, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct esk_schema_reference references[2] = {
            {esk_slice_text(pairs[i].name), esk_slice_text(pairs[i].newer_reference)},
            {esk_slice_text(pairs[i].name), esk_slice_text(pairs[i].older_reference)}};
        const struct esk_schema_source newer = {esk_slice_text(pairs[i].newer), &references[0], 1};
        const struct esk_schema_source older = {esk_slice_text(pairs[i].older), &references[1], 1};
        struct esk_error error = {0};
        struct esk_buffer canonical;
        esk_buffer_init(&canonical);
        if (esk_schema_canonical(type, newer, &canonical, &error) != ESK_OK ||
            esk_schema_canonical(type, older, &canonical, &error) != ESK_OK ||
            esk_schema_backward(type, newer, newer, &error) != ESK_OK) {
            fail_msg("pair %zu: %s", i, error.text);
        }
        esk_buffer_fini(&canonical);
        enum esk_err err = esk_schema_backward(type, newer, older, &error);
        char expected[ESK_ERROR_TEXT_BYTES];
        (void)snprintf(expected, sizeof expected, "backward-incompatible: %s",
                       pairs[i].refusal != nullptr ? pairs[i].refusal : "");
        if (err != (pairs[i].refusal != nullptr ? ESK_ERR_CONFLICT : ESK_OK) ||
            (err != ESK_OK && strcmp(error.text, expected) != 0)) {
            fail_msg("pair %zu: %d: %s", i, (int)err, error.text);
        }
    }
}

/* Checks that a schema with one reference is rejected with the given reason. */
static inline void check_refused_with(enum esk_schema_type type, const char *name,
                                      const char *reference, const char *text, const char *reason) {
    const struct esk_schema_reference references = {esk_slice_text(name),
                                                    esk_slice_text(reference)};
    struct esk_error error = {0};
    struct esk_buffer canonical;
    esk_buffer_init(&canonical);
    assert_int_equal(
        esk_schema_canonical(type, (struct esk_schema_source){esk_slice_text(text), &references, 1},
                             &canonical, &error),
        ESK_ERR_INVALID);
    assert_string_equal(error.text, reason);
    esk_buffer_fini(&canonical);
}
