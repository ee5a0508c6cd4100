/* SPDX-License-Identifier: Apache-2.0 */
/* The version and variant bits follow RFC 9562, section 5.4. */
#include "model/uuid.h"

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

struct esk_uuid esk_uuid(uint64_t high, uint64_t low) {
    struct esk_uuid uuid;
    esk_store_u64(uuid.bytes, high);
    esk_store_u64(uuid.bytes + 8, low);
    return uuid;
}

struct esk_uuid esk_uuid_from_random(struct esk_uuid bits) {
    bits.bytes[0] &= 0x7f;
    bits.bytes[6] = (uint8_t)((bits.bytes[6] & 0x0f) | 0x40);
    bits.bytes[8] = (uint8_t)((bits.bytes[8] & 0x3f) | 0x80);
    return bits;
}

void esk_uuid_text(const uint8_t bytes[ESK_UUID_BYTES], char text[ESK_UUID_TEXT_BYTES]) {
    uint8_t padded[ESK_UUID_BYTES + 1] = {0};
    memcpy(padded, bytes, ESK_UUID_BYTES);
    for (unsigned bit = 0; bit < 8 * ESK_UUID_BYTES; bit += 6) {
        *text++ = digits[esk_load_u16(padded + bit / 8) >> (10 - bit % 8) & 63];
    }
    *text = '\0';
}

bool esk_uuid_parse(const char *text, struct esk_uuid *uuid) {
    uint8_t padded[ESK_UUID_BYTES + 1] = {0};
    if (strlen(text) != ESK_UUID_TEXT_BYTES - 1 || text[strspn(text, digits)] != '\0') {
        return false;
    }
    for (unsigned bit = 0; bit < 8 * ESK_UUID_BYTES; bit += 6) {
        const unsigned digit = (unsigned)(strchr(digits, *text++) - digits);
        esk_store_u16(padded + bit / 8,
                      (uint16_t)(esk_load_u16(padded + bit / 8) | digit << (10 - bit % 8)));
    }
    memcpy(uuid->bytes, padded, ESK_UUID_BYTES);
    return padded[ESK_UUID_BYTES] == 0;
}
