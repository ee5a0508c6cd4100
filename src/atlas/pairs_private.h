/* SPDX-License-Identifier: Apache-2.0 */
/* Requests of a connection that wait for their answers, in the order in which they were sent. Kafka
 * answers in that order, so nearly always it is the oldest; some requests get no answer. */
#ifndef ESK_ATLAS_PAIRS_PRIVATE_H
#define ESK_ATLAS_PAIRS_PRIVATE_H

#include <stdbool.h>
#include <stdint.h>

#define ESKI_PAIRS_MAX 65536 /* that wait at a time */

struct eski_captured_frame {
    uint64_t position; /* of its size, in the stream */
    uint32_t size;     /* with its size */
    uint32_t captured; /* bytes of it from its beginning on; the size when it is whole */
    int32_t correlation_id;
    int16_t api_key; /* of requests */
    int16_t version;
    bool is_token; /* SASL's own bytes, without a header */
};

struct eski_pair {
    struct eski_captured_frame request;
    struct eski_captured_frame response;
    bool is_answered;
    uint32_t next; /* pair of the same bucket, as slot + 1 */
};

struct eski_pairs {
    struct eski_pair *slots; /* a ring */
    uint32_t *first;         /* by hash of the correlation id: the oldest and newest, as slot + 1 */
    uint32_t *last;
    uint32_t capacity; /* 0 or a power of two */
    uint32_t begin;    /* oldest slot */
    uint32_t count;
    uint32_t answered;
    uint32_t tokens;
};

void eski_pairs_fini(struct eski_pairs *pairs);
/* There is room for fewer than ESKI_PAIRS_MAX only. */
void eski_pairs_add(struct eski_pairs *pairs, const struct eski_captured_frame *request);
/* The oldest that waits for this correlation id, or (token) for a token; NULL: none. */
struct eski_pair *eski_pairs_find(struct eski_pairs *pairs, int32_t correlation_id);
struct eski_pair *eski_pairs_find_token(struct eski_pairs *pairs);
void eski_pairs_answer(struct eski_pairs *pairs, struct eski_pair *pair,
                       const struct eski_captured_frame *response);
/* Takes the oldest out; there is one. */
struct eski_pair eski_pairs_take(struct eski_pairs *pairs);

#endif
