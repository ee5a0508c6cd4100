/* SPDX-License-Identifier: Apache-2.0 */
/* Shared code of the schema fuzzers. The input is up to three texts separated by NUL bytes: a newer
 * schema, an older schema, and a schema that both may reference as "r". */
#pragma once

#include "fuzz.h"

#include "base/assert.h"
#include "schema/schema.h"

#include <string.h>

/* Checks that an accepted schema is compatible with itself. If `is_text`, the canonical form is
 * itself a schema, and must be its own canonical form. Returns whether the schema was accepted. */
static inline bool check_one(enum esk_schema_type type, struct esk_slice text, bool is_text) {
    struct esk_buffer canonical;
    struct esk_buffer again;
    struct esk_error error = {0};
    esk_buffer_init(&canonical);
    esk_buffer_init(&again);
    enum esk_err err = esk_schema_canonical(type, esk_schema_standalone(text), &canonical, &error);
    ESK_ASSERT(err == ESK_OK || err == ESK_ERR_INVALID || err == ESK_ERR_TOO_LARGE);
    ESK_ASSERT(err == ESK_OK || strncmp(error.text, "schema", 6) == 0);
    if (err == ESK_OK) {
        err = esk_schema_backward(type, esk_schema_standalone(text), esk_schema_standalone(text),
                                  &error);
        ESK_ASSERT(err == ESK_OK ||
                   (err == ESK_ERR_INVALID && strstr(error.text, "too complex") != nullptr));
        err = ESK_OK;
    }
    if (err == ESK_OK && is_text) {
        ESK_ASSERT(esk_schema_canonical(type, esk_schema_standalone(esk_buffer_slice(&canonical)),
                                        &again, &error) == ESK_OK);
        ESK_ASSERT(esk_slice_equal(esk_buffer_slice(&canonical), esk_buffer_slice(&again)));
    }
    if (type == ESK_SCHEMA_PROTOBUF) { /* Every accepted schema must be printable. */
        ESK_ASSERT(esk_schema_proto_text(esk_schema_standalone(text), &again, &error) == ESK_OK ||
                   err != ESK_OK);
        (void)esk_schema_descriptor(esk_schema_standalone(text), &again, &error);
    }
    struct esk_schema_identity identity = {0};
    again.size = 0;
    if (type == ESK_SCHEMA_PROTOBUF) {
        esk_schema_move_map_entries(esk_schema_standalone(text), &again);
    } else {
        esk_schema_repair_json(type, text, &again);
    }
    text = again.size > 0 ? esk_buffer_slice(&again) : text;
    ESK_ASSERT(esk_schema_identify(type, esk_schema_standalone(text), true, &identity, nullptr) ==
                   ESK_OK ||
               err != ESK_OK);
    esk_schema_identity_fini(&identity);
    esk_buffer_fini(&canonical);
    esk_buffer_fini(&again);
    return err == ESK_OK;
}

/* Checks that schemas with references, valid or not, yield only the documented errors. */
static inline void check_referring(enum esk_schema_type type, const struct esk_slice texts[3]) {
    const struct esk_schema_reference reference = {esk_slice_text("r"), texts[2]};
    const struct esk_schema_source newer = {texts[0], &reference, 1};
    const struct esk_schema_source older = {texts[1], &reference, 1};
    struct esk_buffer canonical;
    struct esk_error error = {0};
    esk_buffer_init(&canonical);
    enum esk_err err = esk_schema_canonical(type, newer, &canonical, &error);
    ESK_ASSERT(err == ESK_OK || err == ESK_ERR_INVALID || err == ESK_ERR_TOO_LARGE);
    err = esk_schema_backward(type, newer, older, &error);
    ESK_ASSERT(err == ESK_OK || err == ESK_ERR_CONFLICT || err == ESK_ERR_INVALID ||
               err == ESK_ERR_TOO_LARGE);
    esk_buffer_fini(&canonical);
}

static inline void check_input(enum esk_schema_type type, const uint8_t *data, size_t size,
                               bool is_text) {
    struct esk_slice texts[3];
    size_t count = 0;
    for (size_t at = 0; count < 3 && at <= size; count++) {
        const uint8_t *end = count < 2 && size > at ? memchr(data + at, 0, size - at) : nullptr;
        texts[count] = esk_slice(data + at, end != nullptr ? (size_t)(end - data) - at : size - at);
        at += texts[count].size + 1;
    }
    bool good = check_one(type, texts[0], is_text);
    if (count == 3) {
        check_referring(type, texts);
    }
    if (count < 2) {
        return;
    }
    good = check_one(type, texts[1], is_text) && good;
    struct esk_error error = {0};
    enum esk_err err = esk_schema_backward(type, esk_schema_standalone(texts[0]),
                                           esk_schema_standalone(texts[1]), &error);
    ESK_ASSERT(err != ESK_ERR_CONFLICT || strncmp(error.text, "backward-incompatible: ", 23) == 0);
    ESK_ASSERT(err == ESK_OK || err == ESK_ERR_CONFLICT || err == ESK_ERR_INVALID ||
               (!good && err == ESK_ERR_TOO_LARGE));
}
