/* SPDX-License-Identifier: Apache-2.0 */
/* The record that a refused produce names. A leader's refusal reaches other nodes only as a
 * message, so the forms that this file reads are part of the peer protocol and must not change. The
 * function is pure, and any thread may call it. */
#pragma once

#include <stdint.h>
#include <string.h>

/* Each member is -1 if it is unknown. */
struct esk_refused_record {
    int64_t index;                        /* In the request's records. */
    int64_t partition, expected_sequence; /* Only if the record's sequence was refused. */
};

/* Reads "records[3]..." and "sequence ...: records[3].sequence is 9, partition 1 expects 5...". */
struct esk_refused_record esk_refused_record_of(const char *message);

/* These words tell a sequence that was used for another record from a retry that is too old. */
#define ESK_NOT_STORED_TEXT "was not stored"
static inline bool esk_refusal_says_not_stored(const char *message) {
    return strstr(message, ESK_NOT_STORED_TEXT) != nullptr;
}
