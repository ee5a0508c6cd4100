/* SPDX-License-Identifier: Apache-2.0 */
/* A strict JSON parser (RFC 8259). In addition to grammar errors, it rejects duplicate keys,
 * nesting deeper than ESK_JSON_DEPTH_MAX, invalid UTF-8, lone surrogates and trailing bytes. It
 * skips a leading byte order mark.
 *
 * A document is created once and reused for many texts. Values and strings belong to the document
 * and are valid until the next parse or its destruction. The input text is not needed after
 * parsing. A document has one owner and is not thread-safe. Parse texts larger than
 * ESK_JSON_LOOP_BYTES_MAX on a helper thread, not on an event loop. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

#ifdef __cplusplus
extern "C" {
#endif

#define ESK_JSON_PADDING 64 /* Readable bytes, of any value, required after a text. */

enum esk_json_type {
    ESK_JSON_NULL,
    ESK_JSON_BOOL,
    ESK_JSON_INT64,  /* An exact integer, written without fraction or exponent. */
    ESK_JSON_UINT64, /* An exact integer above 2^63-1. */
    /* A number with a fraction or exponent, or an integer that fits neither type above. */
    ESK_JSON_REAL,
    ESK_JSON_STRING,
    ESK_JSON_ARRAY,
    ESK_JSON_OBJECT,
};

struct esk_json_value {
    enum esk_json_type type;
    union {
        bool boolean;
        int64_t int64;
        uint64_t uint64;
        struct {
            double real; /* The nearest double; infinite if the number is too large. */
            /* The original text if the number overflows a double or is an integer beyond 64 bits;
             * otherwise nullptr. */
            const char *digits;
        };
        struct esk_slice string; /* The unescaped text; `data` is never nullptr. */
        uintptr_t container[2];  /* An opaque handle of an array or object. */
    };
};

struct esk_json_document;
struct esk_json_document *esk_json_document_create(void);
void esk_json_document_destroy(struct esk_json_document *document); /* Accepts nullptr. */

/* Parses `text`, which may have up to 4 GiB and must be followed by ESK_JSON_PADDING readable
 * bytes. Returns ESK_ERR_INVALID with a message such as "invalid JSON at byte 17: expected ':'",
 * where bytes count from 0. `error` may be nullptr. */
enum esk_err esk_json_document_parse(struct esk_json_document *document, struct esk_slice text,
                                     struct esk_json_value *root, struct esk_error *error);

/* Returns the document's memory use: about 14 times the largest text since the last trim. */
size_t esk_json_document_bytes(const struct esk_json_document *document);
/* Frees the document's memory if it exceeds keep_bytes, which invalidates all values. */
void esk_json_document_trim(struct esk_json_document *document, size_t keep_bytes);

/* The remaining elements of an array or fields of an object. */
struct esk_json_iterator {
    uintptr_t at[2];
    uintptr_t end[2];
    enum esk_json_type type;
};

/* Returns an iterator over an array's elements or an object's fields, in text order. For any other
 * value the iterator is empty. */
struct esk_json_iterator esk_json_each(const struct esk_json_value *value);
/* Reads the next element. Returns false at the end, or if the iterator is not over an array. */
bool esk_json_next_element(struct esk_json_iterator *iterator, struct esk_json_value *value);
/* Reads the next field. Returns false at the end, or if the iterator is not over an object. */
bool esk_json_next_field(struct esk_json_iterator *iterator, struct esk_slice *key,
                         struct esk_json_value *value);
/* Returns the number of elements or fields, or 0 for a scalar. The count is exact up to 16,777,214
 * and a lower bound above that. */
size_t esk_json_count(const struct esk_json_value *value);
/* Looks up a field. Returns false if the field is absent or `object` is not an object. */
bool esk_json_find(const struct esk_json_value *object, const char *key,
                   struct esk_json_value *value);

/* Stores the value and returns true if it is an integer that fits. 1.0 and 1e3 are not integers. */
static inline bool esk_json_int64(const struct esk_json_value *value, int64_t *number) {
    *number = value->int64;
    return value->type == ESK_JSON_INT64;
}
static inline bool esk_json_uint64(const struct esk_json_value *value, uint64_t *number) {
    *number = value->uint64;
    return value->type == ESK_JSON_UINT64 || (value->type == ESK_JSON_INT64 && value->int64 >= 0);
}

/* Returns "null", "boolean", "integer", "number", "string", "array" or "object". */
const char *esk_json_type_name(enum esk_json_type type);

#ifdef __cplusplus
}
#endif
