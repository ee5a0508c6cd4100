/* SPDX-License-Identifier: Apache-2.0 */
/* Defines the value types used in the generated message structs (wire/kafka/messages.h). Strings,
 * bytes and records are borrowed slices. A slice whose `data` is nullptr is null, which differs
 * from empty. */
#pragma once

#include "base/bytes.h"

struct esk_kafka_uuid {
    uint8_t bytes[16];
};

/* A tagged field that is not in the definitions. It is kept so that it can be encoded again. */
struct esk_kafka_unknown_tag {
    const struct esk_kafka_unknown_tag *next; /* The next higher tag, or nullptr. */
    uint32_t tag;
    struct esk_slice data; /* never null */
};

/* The in-memory representation of every array member of a message struct. */
struct esk_kafka_array {
    const void *items;
    int32_t count; /* -1 for a null array. */
};
