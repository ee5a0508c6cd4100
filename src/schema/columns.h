/* SPDX-License-Identifier: Apache-2.0 */
/* Describes the top-level fields of a schema as the columns of a table, whose cells are text. Any
 * thread may call this, and the work is that of compiling the schema. */
#pragma once

#include "schema/schema.h"

/* The JSON values that a field takes. A field with none of these takes only certain strings, such
 * as dates or the symbols of an enum. */
enum {
    ESK_COLUMN_TEXT = 1, /* Any string. */
    ESK_COLUMN_INTEGER = 2,
    ESK_COLUMN_FRACTION = 4,
    ESK_COLUMN_BOOL = 8,
    ESK_COLUMN_NESTED = 16, /* An array or an object. */
    ESK_COLUMN_NULL = 32,
    ESK_COLUMN_BYTES = 64, /* A string in base64. */
    ESK_COLUMN_ANY = 128,  /* Every value. The other bits then say what a cell probably is. */
};

struct esk_schema_column {
    struct esk_slice name;      /* A NUL follows it. */
    struct esk_slice json_name; /* The name in decoded JSON, which differs only for Protobuf. */
    unsigned takes;
    bool prefers_absence;  /* An empty text is better left out than given. */
    struct esk_slice zero; /* The value that Protobuf's JSON leaves out; nullptr data if none. */
};

struct esk_schema_columns {
    struct esk_schema_column *columns;
    size_t count;
    bool is_open; /* The schema may accept other fields too. */
};

/* Lists the fields in their declared order, in the arena. `message` names a Protobuf message, or is
 * empty for the first. Returns ESK_ERR_NOT_FOUND if the schema's values have no fields, and
 * otherwise the errors of esk_schema_codec_create. */
enum esk_err esk_schema_columns(enum esk_schema_type type, struct esk_schema_source source,
                                struct esk_slice message, struct esk_arena *arena,
                                struct esk_schema_columns *columns, struct esk_error *error);
