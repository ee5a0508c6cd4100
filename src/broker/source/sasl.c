/* SPDX-License-Identifier: Apache-2.0 */
/* The client's messages of PLAIN (RFC 4616), OAUTHBEARER (RFC 7628) and SCRAM (RFC 5802, without
 * channel binding). As in Kafka, names and passwords are used as they are, without SASLprep. */
#include "broker/source/source_private.h"

#include "security/secret.h"
#include "wire/json/base64.h"

#define HEADER "n,,"
#define HEADER_BASE64 "biws"

static enum esk_scram_hash hash_of(const struct eski_source_sasl *sasl) {
    return sasl->credentials->mechanism == ESK_SOURCE_SCRAM_SHA_256 ? ESK_SCRAM_SHA_256
                                                                    : ESK_SCRAM_SHA_512;
}

void eski_source_sasl_present(struct eski_source_sasl *sasl, const char *token) {
    const char *extensions = sasl->credentials->extensions;
    esk_buffer_format(&sasl->message, HEADER "\1auth=Bearer %s\1", token);
    for (const char *at = extensions; at != NULL && *at != '\0'; at++) {
        esk_buffer_u8(&sasl->message, *at == ',' ? 1 : (uint8_t)*at);
    }
    esk_buffer_append_text(&sasl->message, extensions != NULL ? "\1\1" : "\1");
}

void eski_source_sasl_begin(struct eski_source_sasl *sasl, struct esk_platform *platform) {
    const struct esk_source_credentials *credentials = sasl->credentials;
    if (credentials->mechanism == ESK_SOURCE_PLAIN) {
        esk_buffer_format(&sasl->message, "%c%s%c", 0, credentials->user, 0);
        esk_buffer_append_text(&sasl->message, credentials->password);
        return;
    }
    uint8_t bits[ESKI_SOURCE_NONCE_BYTES / 4 * 3];
    esk_random_bytes(platform, bits, sizeof bits);
    esk_base64_encode(esk_slice(bits, sizeof bits), sasl->nonce);
    esk_buffer_append_text(&sasl->transcript, "n=");
    for (const char *at = credentials->user; *at != '\0'; at++) {
        esk_buffer_format(&sasl->transcript, *at == '=' || *at == ',' ? "=%02X" : "%c", *at);
    }
    esk_buffer_append_text(&sasl->transcript, ",r=");
    esk_buffer_append(&sasl->transcript, sasl->nonce, sizeof sasl->nonce);
    esk_buffer_append_text(&sasl->message, HEADER);
    esk_buffer_append(&sasl->message, sasl->transcript.data, sasl->transcript.size);
}

/* Takes the next attribute from `rest`, and returns its value if it has this name. */
static struct esk_slice take_attribute(struct esk_slice *rest, uint8_t name) {
    if (rest->size < 2 || rest->data[0] != name || rest->data[1] != '=') {
        return esk_slice_text("");
    }
    const uint8_t *end = rest->data + rest->size;
    const uint8_t *comma = memchr(rest->data, ',', rest->size);
    struct esk_slice value = {rest->data + 2, (size_t)((comma ? comma : end) - rest->data) - 2};
    *rest = comma ? esk_slice(comma + 1, (size_t)(end - comma) - 1) : esk_slice(end, 0);
    return value;
}

/* Returns the number of decoded bytes, or 0 if the text is not base64 or too long. */
static size_t decode(struct esk_slice text, uint8_t bytes[ESK_SCRAM_SALT_BYTES_MAX]) {
    size_t size;
    return esk_base64_decoded_max(text.size) <= ESK_SCRAM_SALT_BYTES_MAX &&
                   esk_base64_decode(text, bytes, &size)
               ? size
               : 0;
}

/* Returns 0 if the text is not a number. */
static uint32_t read_number(struct esk_slice text) {
    uint32_t number = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.size > 9 || text.data[i] < '0' || text.data[i] > '9') {
            return 0;
        }
        number = number * 10 + (uint32_t)(text.data[i] - '0');
    }
    return number;
}

enum esk_err eski_source_sasl_challenge(struct eski_source_sasl *sasl, struct esk_slice challenge,
                                        struct esk_error *error) {
    struct esk_scram_verifier *verifier = &sasl->verifier;
    struct esk_slice rest = challenge;
    struct esk_slice nonce = take_attribute(&rest, 'r');
    verifier->salt_bytes = (uint8_t)decode(take_attribute(&rest, 's'), verifier->salt);
    verifier->iterations = read_number(take_attribute(&rest, 'i'));
    if (nonce.size <= sizeof sasl->nonce ||
        memcmp(nonce.data, sasl->nonce, sizeof sasl->nonce) != 0 || verifier->salt_bytes == 0) {
        return esk_fail(error, ESK_ERR_CORRUPT, "its SCRAM challenge is malformed");
    }
    if (verifier->iterations < ESK_SCRAM_ITERATIONS_MIN ||
        verifier->iterations > ESK_SCRAM_ITERATIONS_MAX) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "it asks for %u SCRAM iterations; set the password again with %d to %d",
                        (unsigned)verifier->iterations, ESK_SCRAM_ITERATIONS_MIN,
                        ESK_SCRAM_ITERATIONS_MAX);
    }
    sasl->message.size = 0;
    esk_buffer_append_text(&sasl->message, "c=" HEADER_BASE64 ",r=");
    esk_buffer_append(&sasl->message, nonce.data, nonce.size);
    esk_buffer_u8(&sasl->transcript, ',');
    esk_buffer_append(&sasl->transcript, challenge.data, challenge.size);
    esk_buffer_u8(&sasl->transcript, ',');
    esk_buffer_append(&sasl->transcript, sasl->message.data, sasl->message.size);
    return ESK_OK;
}

void eski_source_sasl_prove(struct eski_source_sasl *sasl) {
    uint8_t proof[ESK_SCRAM_DIGEST_BYTES_MAX];
    size_t size = esk_scram_digest_bytes(hash_of(sasl));
    esk_scram_prove(hash_of(sasl), esk_slice_text(sasl->credentials->password),
                    esk_buffer_slice(&sasl->transcript), &sasl->verifier, proof);
    esk_buffer_append_text(&sasl->message, ",p=");
    esk_base64_encode(esk_slice(proof, size),
                      esk_buffer_grow(&sasl->message, esk_base64_encoded_size(size)));
    sasl->message.size += esk_base64_encoded_size(size);
}

enum esk_err eski_source_sasl_verify(const struct eski_source_sasl *sasl, struct esk_slice message,
                                     struct esk_error *error) {
    if (sasl->credentials->mechanism == ESK_SOURCE_PLAIN ||
        sasl->credentials->mechanism == ESK_SOURCE_OAUTHBEARER) {
        return ESK_OK;
    }
    uint8_t expected[ESK_SCRAM_DIGEST_BYTES_MAX];
    uint8_t given[ESK_SCRAM_SALT_BYTES_MAX];
    size_t size = decode(take_attribute(&message, 'v'), given);
    esk_scram_sign(hash_of(sasl), &sasl->verifier, esk_buffer_slice(&sasl->transcript), expected);
    return size == esk_scram_digest_bytes(hash_of(sasl)) && esk_secret_equal(given, expected, size)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                          "its SCRAM signature is wrong, so it does not know the password");
}

void eski_source_sasl_fini(struct eski_source_sasl *sasl) {
    if (sasl->message.size > 0) {
        esk_secret_wipe(sasl->message.data, sasl->message.size);
    }
    esk_secret_wipe(&sasl->verifier, sizeof sasl->verifier);
    esk_buffer_fini(&sasl->message);
    esk_buffer_fini(&sasl->transcript);
}
