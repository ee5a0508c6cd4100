/* SPDX-License-Identifier: Apache-2.0 */
/* Formats responses in the way common to most commands: a list as a table, and anything else as
 * lines. */
#pragma once

#include "esk/cli/session.h"

struct esk_column {
    const char *head;  /* The heading; a leading '>' marks a numeric column. */
    const char *field; /* The JSON field to take from each element. */
    /* The value is in milliseconds since 1970 or, in a numeric column, a duration in ms. */
    bool is_time;
};

/* A table of the elements of an array. The rows of definitions/esk.toml describe them. */
struct esk_listing {
    const char *array;
    const struct esk_column *columns; /* The last one has no head. */
};

/* Returns the object's field, or JSON null if the field is missing. */
struct esk_json_value esk_listing_find(const struct esk_json_value *object, const char *name);

/* Appends a value in readable form: null as -, an array's elements joined by commas, and a small
 * object's values joined by colons, as in write:orders.,read:billing for a key's rules. A larger
 * object is printed as name=value pairs separated by spaces. */
void esk_listing_value(struct esk_buffer *out, const struct esk_json_value *value);

/* Appends a field's value as esk_listing_value does. On a terminal, a number whose name contains
 * "bytes" is rounded, as in 1.5 GiB. */
void esk_listing_field(struct esk_buffer *out, struct esk_slice name,
                       const struct esk_json_value *value);

/* Appends milliseconds as one word, such as 3m20s, and any other value as esk_listing_value does.
 */
void esk_listing_duration(struct esk_buffer *out, const struct esk_json_value *value);

/* Appends the table of an array that is a field of `root`. */
void esk_listing_print(struct esk_buffer *out, const struct esk_json_value *root,
                       const struct esk_listing *listing);
/* Does the same after an empty line, unless the array is empty or missing. */
void esk_listing_print_further(struct esk_buffer *out, const struct esk_json_value *root,
                               const struct esk_listing *listing);
/* Appends the object's fields as "name value" lines. */
void esk_listing_print_fields(struct esk_buffer *out, const struct esk_json_value *root);
