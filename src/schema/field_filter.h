/* SPDX-License-Identifier: Apache-2.0 */
/* Selects JSON texts by comparing one of their fields with a value, as in `total>=200`.
 * docs/reference/schema-rules.md defines the syntax and the comparisons. Does no I/O. */
#pragma once

#include "schema/codec.h"

/* How a field compares with the filter's value. A path can lead to many fields, so these are bits.
 */
enum esk_field_outcome {
    ESK_FIELD_LESS = 1,
    ESK_FIELD_EQUAL = 2,
    ESK_FIELD_GREATER = 4,
    ESK_FIELD_UNORDERED = 8, /* The field exists, but has another type. */
};

/* How the filter's value is compared. */
enum esk_field_operand {
    ESK_OPERAND_TEXT,
    ESK_OPERAND_NUMBER,
    ESK_OPERAND_DATE,
    ESK_OPERAND_CLOCK
};

struct esk_field_filter {
    struct esk_slice path;  /* Names and indexes, joined by dots; empty for the whole text. */
    struct esk_slice value; /* Without its quotes. */
    /* The two sides as they were written, because names and strings can contain any punctuation. */
    struct esk_slice written_path, written_value;
    unsigned wanted, unwanted; /* Masks of enum esk_field_outcome. */
    enum esk_field_operand operand;
    bool is_quoted;
    double real;     /* The value of a number. */
    int64_t seconds; /* With `nanos`, the value of a date or of a time of day. */
    uint32_t nanos;
};

/* Parses a filter, which then borrows `text` and the text.size bytes at `storage`. Returns
 * ESK_ERR_INVALID, with advice, for anything but one comparison. */
enum esk_err esk_field_filter_parse(struct esk_slice text, uint8_t *storage,
                                    struct esk_field_filter *filter, struct esk_error *error);

/* Returns the outcomes of all fields at the filter's path, or 0 if there is no such field or `json`
 * is not JSON. With is_decoded, order_id also names Protobuf's orderId. Use a helper thread. */
unsigned esk_field_filter_compare(const struct esk_field_filter *filter,
                                  struct esk_schema_workspace *workspace, struct esk_slice json,
                                  bool is_decoded);

static inline bool esk_field_filter_accepts(const struct esk_field_filter *filter,
                                            unsigned outcomes) {
    return (outcomes & filter->wanted) != 0 && (outcomes & filter->unwanted) == 0;
}
