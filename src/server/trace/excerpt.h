/* SPDX-License-Identifier: Apache-2.0 */
/* What a watcher may see of a decoded message: a copy without secrets and of bounded size, which is
 * still a message of its layout. Driven by the codec's tables, so it knows every API. Pure. */
#ifndef ESK_SERVER_TRACE_EXCERPT_H
#define ESK_SERVER_TRACE_EXCERPT_H

#include "wire/kafka/codec.h"

/* Of strings, bytes and records; a single string may go beyond it. */
#define ESK_EXCERPT_BYTES_MAX (64u << 10)

/* All zero at first, but for the first member. */
struct esk_excerpt {
    bool lacks_records; /* `records` members have a size, and their bytes lie elsewhere */
    /* out */
    bool hides_secret;
    uint64_t omitted_bytes;
    uint64_t omitted_entries;
    /* internal */
    struct esk_arena arena;
    size_t bytes;
};

/* Appends the excerpt, encoded; errors as esk_kafka_encode. Unknown tagged fields are left out. */
enum esk_err esk_excerpt_encode(struct esk_excerpt *excerpt, const struct esk_kafka_layout *layout,
                                const void *body, struct esk_buffer *out);
/* What was left out, for people; empty: nothing. */
void esk_excerpt_explain(const struct esk_excerpt *excerpt, char *text, size_t size);

/* Whether any field of the message names the topic. uuid NULL: it has none. */
bool esk_message_names_topic(const struct esk_kafka_layout *layout, const void *body,
                             struct esk_slice name, const uint8_t *uuid);

#endif
