/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the excerpt of a decoded Kafka message that a trace shows: a copy of bounded size and
 * without secrets, which is still a valid message of the same layout. The codec's tables drive it,
 * so it covers every API. There is no shared state. */
#pragma once

#include "wire/kafka/codec.h"

/* The most bytes of strings, byte fields and records in one excerpt. A single string may exceed
 * this. */
#define ESK_EXCERPT_BYTES_MAX (64u << 10)

/* The state of one excerpt. Initialize it to zero, except for lacks_records. */
struct esk_excerpt {
    /* The message's `records` members have only a size; their bytes are stored elsewhere. */
    bool lacks_records;
    /* The next three members are outputs. */
    bool hides_secret;
    uint64_t omitted_bytes;
    uint64_t omitted_entries;
    /* The remaining members are private to excerpt.c. */
    struct esk_arena arena;
    size_t bytes;
};

/* Appends the encoded excerpt of `body`, without unknown tagged fields. Returns the errors of
 * esk_kafka_encode. */
enum esk_err esk_excerpt_encode(struct esk_excerpt *excerpt, const struct esk_kafka_layout *layout,
                                const void *body, struct esk_buffer *out);
/* Writes a human-readable note on what the excerpt omits, or an empty string if it omits
 * nothing. */
void esk_excerpt_explain(const struct esk_excerpt *excerpt, char *text, size_t size);

/* Returns whether any field of the message refers to the topic by name or by id. `uuid` is nullptr
 * if the topic has no id. */
bool esk_message_names_topic(const struct esk_kafka_layout *layout, const void *body,
                             struct esk_slice name, const uint8_t *uuid);
