/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the format of java.util.Properties. Like Kafka, it drops the blanks around a value. All
 * results are in the arena, and all errors are ESK_ERR_INVALID. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

struct esk_property {
    struct esk_property *next;
    char *name, *value;
    unsigned number; /* The line on which the property begins. */
};

/* Reads a file of up to 1 MiB as UTF-8 with line feeds. A file that is not UTF-8 is ISO-8859-1, as
 * in Java. The message of an error begins with the path. */
enum esk_err esk_java_text_load(struct esk_arena *arena, const char *path, char **text,
                                struct esk_error *error);
/* Sets *first to the list of the properties, in their order. */
enum esk_err esk_properties_parse(struct esk_arena *arena, const char *text,
                                  struct esk_property **first, struct esk_error *error);
enum esk_err esk_properties_load(struct esk_arena *arena, const char *path,
                                 struct esk_property **first, struct esk_error *error);
/* Decodes a value, which may have several lines. Returns nullptr if an escape is malformed. */
char *esk_property_decode(struct esk_arena *arena, const char *text);
/* Appends a name or a value, with the escapes that it needs. */
void esk_property_encode(struct esk_buffer *out, const char *text);
