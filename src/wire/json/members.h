/* SPDX-License-Identifier: Apache-2.0 */
/* Each function adds one member, a key and its value, to the writer's open object. The key must
 * need no escaping. */
#pragma once

#include "wire/json/writer.h"

static inline void esk_json_add_null(struct esk_json_writer *writer, const char *key) {
    esk_json_write_key(writer, key);
    esk_json_write_null(writer);
}

static inline void esk_json_add_uint64(struct esk_json_writer *writer, const char *key,
                                       uint64_t number) {
    esk_json_write_key(writer, key);
    esk_json_write_uint64(writer, number);
}

static inline void esk_json_add_int64(struct esk_json_writer *writer, const char *key,
                                      int64_t number) {
    esk_json_write_key(writer, key);
    esk_json_write_int64(writer, number);
}

/* These two functions write null unless is_known is set. */
static inline void esk_json_add_uint64_or_null(struct esk_json_writer *writer, const char *key,
                                               bool is_known, uint64_t number) {
    if (is_known) {
        esk_json_add_uint64(writer, key, number);
    } else {
        esk_json_add_null(writer, key);
    }
}
static inline void esk_json_add_int64_or_null(struct esk_json_writer *writer, const char *key,
                                              bool is_known, int64_t number) {
    if (is_known) {
        esk_json_add_int64(writer, key, number);
    } else {
        esk_json_add_null(writer, key);
    }
}

/* These two functions write null for a nullptr pointer, and "" for an empty text. */
static inline void esk_json_add_string(struct esk_json_writer *writer, const char *key,
                                       struct esk_slice text) {
    esk_json_write_key(writer, key);
    esk_json_write_string(writer, text);
}
static inline void esk_json_add_text(struct esk_json_writer *writer, const char *key,
                                     const char *text) {
    esk_json_add_string(writer, key,
                        text != nullptr ? esk_slice_text(text) : esk_slice(nullptr, 0));
}

/* These two functions write null for an empty text too. */
static inline void esk_json_add_string_or_null(struct esk_json_writer *writer, const char *key,
                                               struct esk_slice text) {
    esk_json_add_string(writer, key, text.size > 0 ? text : esk_slice(nullptr, 0));
}
static inline void esk_json_add_text_or_null(struct esk_json_writer *writer, const char *key,
                                             const char *text) {
    esk_json_add_text(writer, key, text != nullptr && text[0] != '\0' ? text : nullptr);
}
