/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the Avro record codec. The conventions are those of schema/codec_private.h. */
#pragma once

#include "schema/avro/avro_private.h"
#include "schema/codec_private.h"

#define ESKI_COMPARISONS_PER_STEP 8

bool eski_avro_encode(const void *state, struct eski_conversion *conversion,
                      const struct esk_json_value *value);
/* Appends one value. encode.c explains is_default. */
bool eski_avro_encode_value(struct eski_conversion *conversion, const struct eski_avro *type,
                            const struct esk_json_value *value, bool is_default);

/* --- Unions (union.c) --- */

bool eski_avro_encode_union(struct eski_conversion *conversion, const struct eski_avro *type,
                            const struct esk_json_value *value, bool is_default);
/* Wraps the output after `start`, a value of the branch `index`, in the branch's name if
 * ESK_UNIONS_NAMED requires that. */
void eski_avro_name_branch(struct eski_conversion *conversion, const struct eski_avro *type,
                           size_t index, size_t start);

/* --- Logical types (logical.c) --- */

/* Returns whether the type has a logical type with a JSON form of its own. */
bool eski_avro_has_text_form(const struct eski_avro *type);
/* These write the value of an int or long, and of a bytes or fixed, in the type's JSON form. */
void eski_avro_put_number(struct eski_conversion *conversion, const struct eski_avro *type,
                          int64_t number);
bool eski_avro_put_bytes(struct eski_conversion *conversion, const struct eski_avro *type,
                         struct esk_slice bytes);
/* These are the reverse. The bytes are appended to the output without their size. */
bool eski_avro_read_number(struct eski_conversion *conversion, const struct eski_avro *type,
                           const struct esk_json_value *value, int64_t *number);
bool eski_avro_append_bytes(struct eski_conversion *conversion, const struct eski_avro *type,
                            const struct esk_json_value *value);
/* Checks a string against its logical type. */
bool eski_avro_check_string(struct eski_conversion *conversion, const struct eski_avro *type,
                            struct esk_slice text);

/* --- Decimals (decimal.c) --- */

/* Writes a big-endian two's complement number, divided by 10^scale, as a string. */
bool eski_avro_put_decimal(struct eski_conversion *conversion, struct esk_slice unscaled,
                           int64_t scale);
/* Appends the unscaled value of a decimal or big-decimal, and returns its scale. */
bool eski_avro_append_decimal(struct eski_conversion *conversion, const struct eski_avro *type,
                              const struct esk_json_value *value, int64_t *scale);

/* Appends the JSON of the value at the start of `bytes` (decode.c). */
bool eski_avro_decode_value(struct eski_conversion *conversion, const struct eski_avro *type,
                            struct esk_slice bytes);
