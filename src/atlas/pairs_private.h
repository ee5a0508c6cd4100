/* SPDX-License-Identifier: Apache-2.0 */
/* A queue of a captured connection's pending requests, in the order in which they were sent. Kafka
 * responds in that order, so a response nearly always matches the oldest request. Some requests get
 * no response. */
#pragma once

#include <stdint.h>

#define ESKI_PAIRS_MAX 65536 /* The limit on requests queued at once. */

struct eski_captured_frame {
    uint64_t position; /* The stream position of the frame's size field. */
    uint32_t size;     /* In bytes, including the size field. */
    /* The number of leading bytes captured; equals `size` for a complete frame. */
    uint32_t captured;
    int32_t correlation_id;
    int16_t api_key; /* Set only for a request. */
    int16_t version;
    bool is_token; /* A raw SASL token, which has no Kafka header. */
};

struct eski_pair {
    struct eski_captured_frame request;
    struct eski_captured_frame response;
    bool is_answered;
    uint32_t next; /* The next pair in the hash bucket as slot + 1, or 0. */
};

struct eski_pairs {
    struct eski_pair *slots; /* A ring buffer. */
    /* `first` and `last` hold each hash bucket's oldest and newest pair as slot + 1, or 0. Buckets
     * are chosen by correlation id. */
    uint32_t *first;
    uint32_t *last;
    uint32_t capacity; /* 0 or a power of two */
    uint32_t begin;    /* The slot of the oldest pair. */
    uint32_t count;
    uint32_t answered;
    uint32_t tokens;
};

void eski_pairs_fini(struct eski_pairs *pairs);
/* Appends a request. The queue must hold fewer than ESKI_PAIRS_MAX pairs. */
void eski_pairs_add(struct eski_pairs *pairs, const struct eski_captured_frame *request);
/* These return the oldest unanswered request with the correlation id, or the oldest unanswered SASL
 * token. They return nullptr if there is none. */
struct eski_pair *eski_pairs_find(struct eski_pairs *pairs, int32_t correlation_id);
struct eski_pair *eski_pairs_find_token(struct eski_pairs *pairs);
void eski_pairs_answer(struct eski_pairs *pairs, struct eski_pair *pair,
                       const struct eski_captured_frame *response);
/* Removes and returns the oldest pair. The queue must not be empty. */
struct eski_pair eski_pairs_take(struct eski_pairs *pairs);
