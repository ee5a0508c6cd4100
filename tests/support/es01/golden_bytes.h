/* SPDX-License-Identifier: Apache-2.0 */
/* Gives the tests of this folder access to the golden bytes in tests/golden/es01-v1.txt. */
#pragma once

#include "base/bytes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* Returns the golden bytes with the given name. They are valid until the next call. */
static inline struct esk_slice golden(const char *name) {
    static uint8_t bytes[256];
    char line[1024];
    size_t size = 0;
    size_t length = strlen(name);
    FILE *file = fopen("tests/golden/es01-v1.txt", "r");
    assert_non_null(file);
    while (size == 0 && fgets(line, sizeof line, file)) {
        unsigned byte;
        int used;
        const char *at = line + length;
        if (strncmp(line, name, length) != 0 || *at != ' ') {
            continue;
        }
        while (sscanf(at, " %2x%n", &byte, &used) == 1) {
            assert_true(size < sizeof bytes);
            bytes[size++] = (uint8_t)byte;
            at += used;
        }
    }
    fclose(file);
    assert_true(size > 0);
    return esk_slice(bytes, size);
}

#define assert_text(slice, text) assert_true(esk_slice_equal((slice), esk_slice_text(text)))
#define assert_golden(slice, name) assert_true(esk_slice_equal((slice), golden(name)))
