/* SPDX-License-Identifier: Apache-2.0 */
/* Formats the cells of one row of an object tree: a scanned node's name, type, value and
 * description. The text tree, the HTML site and the byte grid all use these functions. */
#pragma once

#include "atlas/frame.h"
#include "base/memory.h"

#define ESK_ATLAS_VALUE_CHARS 48 /* The default limit on the characters shown of a value. */
/* The limit on a value's characters with --full. Longer values are still truncated. */
#define ESK_ATLAS_VALUE_CHARS_FULL (4 << 20)
/* Longer descriptions are truncated to 75 characters plus "...". */
#define ESK_ATLAS_ABOUT_CHARS 78

/* Appends the node's name, such as "BrokerId", "[0]", "length" or "tagged_fields". */
void esk_atlas_row_name(const struct esk_atlas_input *input, const struct esk_kafka_scan_node *node,
                        struct esk_buffer *text);
/* Appends the node's type, if any, such as "int32", "compact_nullable_string" or "struct". */
void esk_atlas_row_type(const struct esk_atlas_input *input, const struct esk_kafka_scan_node *node,
                        struct esk_buffer *text);
/* Appends the node's value, if any, such as `= "orders" (int16 len=6)`. */
void esk_atlas_row_value(const struct esk_atlas_input *input,
                         const struct esk_kafka_scan_node *node, size_t chars_max,
                         struct esk_buffer *text);
/* Returns the node's full description, or "". A generated description is stored in `scratch`. */
const char *esk_atlas_row_about(const struct esk_atlas_input *input,
                                const struct esk_kafka_scan_node *node, char scratch[64]);
