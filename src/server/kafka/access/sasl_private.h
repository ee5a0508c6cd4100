/* SPDX-License-Identifier: Apache-2.0 */
/* The interface between sasl.c and the SASL mechanisms. A mechanism is a function that turns the
 * client's token into the broker's reply. */
#pragma once

#include "server/kafka/protocol/call.h"

#define ESKI_SASL_TOKEN_BYTES_MAX 32768 /* Room for the largest JWT and its extensions. */

/* State kept between the two steps of SCRAM. The second step finds the API key again, so it sees
 * any change to the key or its verifier. */
struct eski_scram {
    const struct esk_file_user *file_user;
    struct esk_slice header; /* The GS2 header. This slice and the next three point into `text`. */
    struct esk_slice transcript; /* The messages so far that the client's proof must cover. */
    struct esk_slice nonce, escaped_user;
    uint8_t text[2048];
};

struct eski_sasl_step {
    struct esk_kafka_call *call;
    struct esk_slice token;
    enum esk_scram_hash hash;
    struct eski_scram *scram;
    const struct esk_file_user *file_users; /* Those of the listener; may be nullptr. */
    /* The mechanism sets the remaining members. */
    struct esk_slice reply;
    bool is_last; /* The client has sent its last token. */
    /* After the last token, either `caller` identifies the client, or `secret` is not empty and
     * must still be checked. `user` goes with a password or a proof; its `data` is nullptr
     * otherwise.
     */
    struct esk_slice secret, user;
    struct esk_slice acts_as; /* The authorization id that came with a bearer token, or empty. */
    struct esk_caller caller;
    struct esk_error error;
};

enum esk_err eski_sasl_plain(struct eski_sasl_step *step);
enum esk_err eski_sasl_bearer(struct eski_sasl_step *step);
enum esk_err eski_sasl_scram(struct eski_sasl_step *step);

/* Removes the first field, and its separator if present, from `text`. Returns the field. */
struct esk_slice eski_sasl_take_field(struct esk_slice *text, char separator);
/* Removes `prefix` from `text`. Returns false if `text` does not start with the prefix. */
bool eski_sasl_take_prefix(struct esk_slice *text, const char *prefix);
/* Decodes =2C and =3D in a name (RFC 5801, 4). The result is in the call's memory. */
struct esk_slice eski_sasl_unescape(struct esk_kafka_call *call, struct esk_slice text);
