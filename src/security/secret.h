/* SPDX-License-Identifier: Apache-2.0 */
/* The secrets of API keys, which are "esk_" followed by 256 random bits. Only a secret's hash is
 * stored. The bits cannot be guessed, so neither a salt nor a slow hash is needed. Any thread may
 * call these functions. */
#pragma once

#include "base/bytes.h"
#include "model/limits.h"

#define ESK_SECRET_RANDOM_BYTES 32
#define ESK_SECRET_BYTES 48 /* "esk_", 43 base64url digits and a NUL. */
#define ESK_SECRET_HASH_BYTES 32

/* Formats random bits as a secret. */
void esk_secret_format(const uint8_t bits[ESK_SECRET_RANDOM_BYTES], char secret[ESK_SECRET_BYTES]);
/* Computes the SHA-256 hash of a token. */
void esk_secret_hash(struct esk_slice token, uint8_t hash[ESK_SECRET_HASH_BYTES]);
/* Computes the HMAC-SHA-256 of a text. */
void esk_secret_sign(const uint8_t key[ESK_SECRET_HASH_BYTES], struct esk_slice text,
                     uint8_t signature[ESK_SECRET_HASH_BYTES]);
/* Compares in constant time, so that timing does not reveal where the bytes differ. */
bool esk_secret_equal(const uint8_t *a, const uint8_t *b, size_t size);
/* Returns whether the text has a part that looks like a secret, and so must not be logged. */
bool esk_secret_is_within(struct esk_slice text);
/* Zeroes the bytes in a way that the compiler cannot optimise away. */
void esk_secret_wipe(void *bytes, size_t size);
