/* SPDX-License-Identifier: Apache-2.0 */
/* What a SASL mechanism is to sasl.c: a function from the client's token to the broker's. */
#ifndef ESK_SERVER_KAFKA_ACCESS_SASL_PRIVATE_H
#define ESK_SERVER_KAFKA_ACCESS_SASL_PRIVATE_H

#include "server/kafka/protocol/call.h"

#define ESKI_SASL_TOKEN_BYTES_MAX 4096

/* Between the two steps of SCRAM. It names the key by id, so the second step meets the key and its
 * verifier as they are then. */
struct eski_scram {
    uint64_t key_id;             /* 0: before the first step */
    struct esk_slice header;     /* in `text`, as the next two */
    struct esk_slice transcript; /* so far */
    struct esk_slice nonce;
    uint8_t text[2048];
};

struct eski_sasl_step {
    struct esk_kafka_call *call;
    struct esk_slice token;
    enum esk_scram_hash hash;
    struct eski_scram *scram;
    /* out */
    struct esk_slice reply;
    bool is_last; /* then `caller` is who it is */
    struct esk_caller caller;
    struct esk_error error;
};

enum esk_err eski_sasl_plain(struct eski_sasl_step *step);
enum esk_err eski_sasl_bearer(struct eski_sasl_step *step);
enum esk_err eski_sasl_scram(struct eski_sasl_step *step);

/* Takes a field off the text, and its separator if it has one. */
struct esk_slice eski_sasl_take_field(struct esk_slice *text, char separator);
/* Takes the prefix off the text; false: it has none such. */
bool eski_sasl_take_prefix(struct esk_slice *text, const char *prefix);

#endif
