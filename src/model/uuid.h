/* SPDX-License-Identifier: Apache-2.0 */
/* The UUIDs that identify a cluster and its topics to Kafka's clients. The functions are pure. */
#pragma once

#include "base/bytes.h"

#define ESK_UUID_BYTES 16
#define ESK_UUID_TEXT_BYTES 23 /* Includes the terminating NUL. */

struct esk_uuid {
    uint8_t bytes[ESK_UUID_BYTES]; /* All zeros means no id. */
};

static inline uint64_t esk_uuid_high(struct esk_uuid uuid) {
    return esk_load_u64(uuid.bytes);
}

static inline uint64_t esk_uuid_low(struct esk_uuid uuid) {
    return esk_load_u64(uuid.bytes + 8);
}

static inline bool esk_uuid_is_none(const uint8_t bytes[ESK_UUID_BYTES]) {
    return (esk_load_u64(bytes) | esk_load_u64(bytes + 8)) == 0;
}

struct esk_uuid esk_uuid(uint64_t high, uint64_t low);
/* Returns a version 4 UUID made from random bits. Its text never begins with '-', which Kafka's
 * tools would parse as an option. */
struct esk_uuid esk_uuid_from_random(struct esk_uuid bits);
/* Formats a UUID as Kafka does: URL-safe base64 without padding. */
void esk_uuid_text(const uint8_t bytes[ESK_UUID_BYTES], char text[ESK_UUID_TEXT_BYTES]);
/* Reads that format. Returns false if the text is anything else. */
bool esk_uuid_parse(const char *text, struct esk_uuid *uuid);
