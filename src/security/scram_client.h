/* SPDX-License-Identifier: Apache-2.0 */
/* The client's side of a SCRAM exchange (RFC 5802), without channel binding or SASLprep, as in
 * Kafka. Call the functions in their order here. They do no I/O, and any thread may call them. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "security/scram.h"

#define ESK_SCRAM_NONCE_BYTES 32

/* The caller zeroes the struct, and sets `hash`. */
struct esk_scram_client {
    enum esk_scram_hash hash;
    struct esk_buffer transcript; /* The RFC's AuthMessage. */
    uint8_t nonce[ESK_SCRAM_NONCE_BYTES];
    struct esk_scram_verifier verifier;
};

/* Appends the first message. `bits` must be random. */
void esk_scram_client_begin(struct esk_scram_client *client, const char *user,
                            const uint8_t bits[ESK_SCRAM_NONCE_BYTES / 4 * 3],
                            struct esk_buffer *message);
/* Replaces the message by the start of the second one. Returns ESK_ERR_CORRUPT for a malformed
 * challenge, and ESK_ERR_UNAUTHENTICATED for a number of iterations that Kafka does not allow. */
enum esk_err esk_scram_client_challenge(struct esk_scram_client *client, struct esk_slice challenge,
                                        struct esk_buffer *message, struct esk_error *error);
/* Completes the second message. This takes milliseconds, so do not call it on an event loop. */
void esk_scram_client_prove(struct esk_scram_client *client, const char *password,
                            struct esk_buffer *message);
/* Returns ESK_ERR_UNAUTHENTICATED unless the server's last message proves that the server knows the
 * password too. */
enum esk_err esk_scram_client_verify(const struct esk_scram_client *client,
                                     struct esk_slice message, struct esk_error *error);
void esk_scram_client_fini(struct esk_scram_client *client);
