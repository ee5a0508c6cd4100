/* SPDX-License-Identifier: Apache-2.0 */
/* Prints records as Kafka's default formatter does. */
#pragma once

#include "model/record_batch.h"

struct esk_formatter {
    bool has_timestamp, has_partition, has_offset, has_headers, has_key, has_value;
    const char *key_separator, *line_separator, *headers_separator, *null_literal;
    /* The size of a key or value that is a big-endian integer, or 0 for text. */
    size_t key_integer_bytes, value_integer_bytes;
};

struct esk_formatter esk_formatter_read(void); /* Reads the flags and properties. */
void esk_formatter_print(const struct esk_formatter *formatter, int32_t partition,
                         const struct esk_batch_header *header, struct esk_record *record);
