/* SPDX-License-Identifier: Apache-2.0 */
/* Builds a SCRAM client's messages and checks the server's; see scram_client.h. */
#include "security/scram_client.h"

#include "security/secret.h"
#include "wire/json/base64.h"

#define HEADER "n,,"
#define HEADER_BASE64 "biws"

void esk_scram_client_begin(struct esk_scram_client *client, const char *user,
                            const uint8_t bits[ESK_SCRAM_NONCE_BYTES / 4 * 3],
                            struct esk_buffer *message) {
    esk_base64_encode(esk_slice(bits, ESK_SCRAM_NONCE_BYTES / 4 * 3), client->nonce);
    esk_buffer_append_text(&client->transcript, "n=");
    for (const char *at = user; *at != '\0'; at++) {
        esk_buffer_format(&client->transcript, *at == '=' || *at == ',' ? "=%02X" : "%c", *at);
    }
    esk_buffer_append_text(&client->transcript, ",r=");
    esk_buffer_append(&client->transcript, client->nonce, sizeof client->nonce);
    esk_buffer_append_text(message, HEADER);
    esk_buffer_append(message, client->transcript.data, client->transcript.size);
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

enum esk_err esk_scram_client_challenge(struct esk_scram_client *client, struct esk_slice challenge,
                                        struct esk_buffer *message, struct esk_error *error) {
    struct esk_scram_verifier *verifier = &client->verifier;
    struct esk_slice rest = challenge;
    struct esk_slice nonce = take_attribute(&rest, 'r');
    verifier->salt_bytes = (uint8_t)decode(take_attribute(&rest, 's'), verifier->salt);
    verifier->iterations = read_number(take_attribute(&rest, 'i'));
    if (nonce.size <= sizeof client->nonce ||
        memcmp(nonce.data, client->nonce, sizeof client->nonce) != 0 || verifier->salt_bytes == 0) {
        return esk_fail(error, ESK_ERR_CORRUPT, "its SCRAM challenge is malformed");
    }
    if (verifier->iterations < ESK_SCRAM_ITERATIONS_MIN ||
        verifier->iterations > ESK_SCRAM_ITERATIONS_MAX) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "it asks for %u SCRAM iterations; set the password again with %d to %d",
                        (unsigned)verifier->iterations, ESK_SCRAM_ITERATIONS_MIN,
                        ESK_SCRAM_ITERATIONS_MAX);
    }
    message->size = 0;
    esk_buffer_append_text(message, "c=" HEADER_BASE64 ",r=");
    esk_buffer_append(message, nonce.data, nonce.size);
    esk_buffer_u8(&client->transcript, ',');
    esk_buffer_append(&client->transcript, challenge.data, challenge.size);
    esk_buffer_u8(&client->transcript, ',');
    esk_buffer_append(&client->transcript, message->data, message->size);
    return ESK_OK;
}

void esk_scram_client_prove(struct esk_scram_client *client, const char *password,
                            struct esk_buffer *message) {
    uint8_t proof[ESK_SCRAM_DIGEST_BYTES_MAX];
    size_t size = esk_scram_digest_bytes(client->hash);
    esk_scram_prove(client->hash, esk_slice_text(password), esk_buffer_slice(&client->transcript),
                    &client->verifier, proof);
    esk_buffer_append_text(message, ",p=");
    esk_base64_encode(esk_slice(proof, size),
                      esk_buffer_grow(message, esk_base64_encoded_size(size)));
    message->size += esk_base64_encoded_size(size);
}

enum esk_err esk_scram_client_verify(const struct esk_scram_client *client,
                                     struct esk_slice message, struct esk_error *error) {
    uint8_t expected[ESK_SCRAM_DIGEST_BYTES_MAX];
    uint8_t given[ESK_SCRAM_SALT_BYTES_MAX];
    size_t size = decode(take_attribute(&message, 'v'), given);
    esk_scram_sign(client->hash, &client->verifier, esk_buffer_slice(&client->transcript),
                   expected);
    return size == esk_scram_digest_bytes(client->hash) && esk_secret_equal(given, expected, size)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                          "its SCRAM signature is wrong, so it does not know the password");
}

void esk_scram_client_fini(struct esk_scram_client *client) {
    esk_secret_wipe(&client->verifier, sizeof client->verifier);
    esk_buffer_fini(&client->transcript);
}
