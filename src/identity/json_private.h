/* SPDX-License-Identifier: Apache-2.0 */
/* Access to the string members of tokens and key sets. */
#pragma once

#include "base/memory.h"
#include "wire/json/document.h"

/* Returns whether the value is a string that equals `text`. */
static inline bool eski_json_is(const struct esk_json_value *value, const char *text) {
    return value->type == ESK_JSON_STRING && esk_slice_equal(value->string, esk_slice_text(text));
}

/* Returns whether the object has a member `name` that equals `text`. */
static inline bool eski_json_member_is(const struct esk_json_value *object, const char *name,
                                       const char *text) {
    struct esk_json_value value;
    return esk_json_find(object, name, &value) && eski_json_is(&value, text);
}

/* Returns an owned copy of a member, or nullptr if it is absent, is not a string or has a NUL. */
static inline char *eski_json_member_copy(const struct esk_json_value *object, const char *name) {
    struct esk_json_value value;
    if (!esk_json_find(object, name, &value) || value.type != ESK_JSON_STRING ||
        memchr(value.string.data, 0, value.string.size) != nullptr) {
        return nullptr;
    }
    return esk_text_format("%.*s", (int)value.string.size, (const char *)value.string.data);
}

/* Pads the text as the parser requires, and parses it. */
static inline enum esk_err eski_json_parse(struct esk_json_document *document,
                                           struct esk_buffer *text, struct esk_json_value *root,
                                           struct esk_error *error) {
    memset(esk_buffer_grow(text, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    return esk_json_document_parse(document, esk_buffer_slice(text), root, error);
}
