/* SPDX-License-Identifier: Apache-2.0 */
/* SASL/SCRAM (RFC 5802, KIP-84) without channel binding. The messages are:
 *
 *   client  n,[a=USER],n=USER,r=NONCE[,extensions]
 *   broker  r=NONCE+OURS,s=SALT,i=ITERATIONS
 *   client  c=HEADER,r=NONCE+OURS[,extensions],p=PROOF
 *   broker  v=SIGNATURE */
#include "server/kafka/access/sasl_private.h"

#include "broker/access/namesakes.h"
#include "security/file_users.h"
#include "server/kafka/protocol/server.h"
#include "wire/json/base64.h"

#define NONCE_BYTES 24

static enum esk_err refuse_form(struct eski_sasl_step *step, const char *what) {
    return esk_fail(&step->error, ESK_ERR_INVALID, "the SCRAM message has %s", what);
}

static enum esk_err refuse_credentials(struct eski_sasl_step *step) {
    return esk_fail(&step->error, ESK_ERR_UNAUTHENTICATED,
                    "wrong user or password; the user is a key's name or id");
}

static struct esk_slice to_base64(struct esk_kafka_call *call, struct esk_slice bytes) {
    size_t size = esk_base64_encoded_size(bytes.size);
    uint8_t *text = esk_kafka_alloc(call, size + 1, 1); /* The extra byte is a terminating NUL. */
    esk_base64_encode(bytes, text);
    return esk_slice(text, size);
}

static struct esk_slice concatenate(struct esk_kafka_call *call, struct esk_slice a,
                                    const char *between, struct esk_slice b) {
    size_t size = a.size + strlen(between) + b.size;
    uint8_t *text = esk_kafka_alloc(call, size, 1);
    memcpy(mempcpy(mempcpy(text, a.data, a.size), between, strlen(between)), b.data, b.size);
    return esk_slice(text, size);
}

struct esk_slice eski_sasl_unescape(struct esk_kafka_call *call, struct esk_slice text) {
    uint8_t *name = esk_kafka_alloc(call, text.size + 1, 1);
    size_t size = 0;
    while (text.size > 0) {
        if (eski_sasl_take_prefix(&text, "=2C")) {
            name[size++] = ',';
        } else if (eski_sasl_take_prefix(&text, "=3D")) {
            name[size++] = '=';
        } else {
            name[size++] = *text.data++;
            text.size--;
        }
    }
    return esk_slice(name, size);
}

/* Builds the server-first message, and saves the transcript that the client's proof must cover. */
static enum esk_err challenge(struct eski_sasl_step *step,
                              const struct esk_scram_verifier *verifier, size_t header_bytes,
                              struct esk_slice user, struct esk_slice client_nonce) {
    struct esk_kafka_call *call = step->call;
    struct eski_scram *scram = step->scram;
    uint8_t bits[NONCE_BYTES];
    esk_random_bytes(call->options->platform, bits, sizeof bits);
    struct esk_slice nonce =
        concatenate(call, client_nonce, "", to_base64(call, esk_slice(bits, sizeof bits)));
    struct esk_slice salt = to_base64(call, esk_slice(verifier->salt, verifier->salt_bytes));
    struct esk_slice terms =
        esk_kafka_format(call, "s=%s,i=%u", (const char *)salt.data, verifier->iterations);
    step->reply = concatenate(call, esk_slice_text("r"), "=", concatenate(call, nonce, ",", terms));
    struct esk_slice both = concatenate(call, step->token, ",", step->reply);
    if (both.size > sizeof scram->text) {
        return refuse_form(step, "a nonce or extension that is too long");
    }
    memcpy(scram->text, both.data, both.size);
    scram->escaped_user = esk_slice(scram->text + (user.data - step->token.data), user.size);
    scram->header = esk_slice(scram->text, header_bytes);
    scram->transcript = esk_slice(scram->text + header_bytes, both.size - header_bytes);
    scram->nonce = esk_slice(scram->text + step->token.size + strlen(",r="), nonce.size);
    return ESK_OK;
}

static enum esk_err answer_first(struct eski_sasl_step *step) {
    struct esk_slice rest = step->token;
    if (!eski_sasl_take_prefix(&rest, "n,") && !eski_sasl_take_prefix(&rest, "y,")) {
        return refuse_form(step, "no header, or one that asks for channel binding");
    }
    struct esk_slice acts_as = eski_sasl_take_field(&rest, ',');
    size_t header_bytes = step->token.size - rest.size;
    struct esk_slice user = eski_sasl_take_field(&rest, ',');
    struct esk_slice nonce = eski_sasl_take_field(&rest, ',');
    if (!eski_sasl_take_prefix(&user, "n=") || !eski_sasl_take_prefix(&nonce, "r=") ||
        nonce.size == 0) {
        return refuse_form(step, "no user or no nonce");
    }
    if (acts_as.size > 0 &&
        !(eski_sasl_take_prefix(&acts_as, "a=") && esk_slice_equal(acts_as, user))) {
        return refuse_form(step, "an authorization id that differs from the user");
    }
    step->user = eski_sasl_unescape(step->call, user);
    const struct esk_file_user *listed = esk_file_user_find(step->file_users, step->user);
    const struct esk_key *key =
        esk_namesakes_find_login(step->call->broker, step->user, step->hash);
    /* As in Kafka, a user of the configuration may have another password for SCRAM. */
    if (listed != nullptr && !(key != nullptr && key->about.verifiers[step->hash].is_from_client)) {
        step->scram->file_user = listed;
        return challenge(step, &listed->verifiers[step->hash], header_bytes, user, nonce);
    }
    if (key == nullptr) {
        return refuse_credentials(step);
    }
    if (key->about.verifiers[step->hash].iterations == 0) {
        return esk_fail(&step->error, ESK_ERR_UNAUTHENTICATED,
                        "the key has no credential for this mechanism: replace the key, give it "
                        "one, or use PLAIN");
    }
    return challenge(step, &key->about.verifiers[step->hash], header_bytes, user, nonce);
}

/* Compares only the end of the nonce, because librdkafka before 2.6.1 prepends its own nonce a
 * second time. */
static bool is_our_nonce(struct esk_slice given, struct esk_slice ours) {
    return given.size >= ours.size &&
           memcmp(given.data + given.size - ours.size, ours.data, ours.size) == 0;
}

static enum esk_err answer_final(struct eski_sasl_step *step) {
    struct esk_kafka_call *call = step->call;
    const struct eski_scram *scram = step->scram;
    step->user = eski_sasl_unescape(call, scram->escaped_user);
    struct esk_slice rest = step->token;
    struct esk_slice header = eski_sasl_take_field(&rest, ',');
    struct esk_slice nonce = eski_sasl_take_field(&rest, ',');
    if (!eski_sasl_take_prefix(&header, "c=") ||
        !esk_slice_equal(header, to_base64(call, scram->header)) ||
        !eski_sasl_take_prefix(&nonce, "r=") || !is_our_nonce(nonce, scram->nonce)) {
        return refuse_form(step, "a different header or nonce than the first message");
    }
    while (rest.size > 0 && !eski_sasl_take_prefix(&rest, "p=")) {
        (void)eski_sasl_take_field(&rest, ',');
    }
    uint8_t *proof = esk_kafka_alloc(call, rest.size + 1, 1);
    size_t proof_bytes;
    if (rest.size == 0 || !esk_base64_decode(rest, proof, &proof_bytes)) {
        return refuse_form(step, "no proof in base64");
    }
    struct esk_slice proved =
        esk_slice(step->token.data, step->token.size - rest.size - strlen(",p="));
    struct esk_slice transcript = concatenate(call, scram->transcript, ",", proved);
    const struct esk_slice given = esk_slice(proof, proof_bytes);
    struct esk_key *key = nullptr;
    const struct esk_scram_verifier *verifiers = nullptr;
    if (scram->file_user == nullptr) {
        key = esk_namesakes_find_prover(call->broker, step->user, step->hash, transcript, given);
        verifiers = key != nullptr ? key->about.verifiers : nullptr;
    } else if (esk_scram_is_proof(step->hash, &scram->file_user->verifiers[step->hash], transcript,
                                  given)) {
        verifiers = scram->file_user->verifiers;
    }
    if (verifiers == nullptr) {
        return refuse_credentials(step);
    }
    uint8_t signature[ESK_SCRAM_DIGEST_BYTES_MAX];
    esk_scram_sign(step->hash, &verifiers[step->hash], transcript, signature);
    step->reply =
        concatenate(call, esk_slice_text("v"), "=",
                    to_base64(call, esk_slice(signature, esk_scram_digest_bytes(step->hash))));
    step->is_last = true;
    if (key == nullptr) {
        return esk_broker_caller_keyless(call->broker, ESK_PRINCIPAL_FILE, step->user,
                                         &step->caller, &step->error);
    }
    step->caller = esk_broker_caller_of(call->broker, key);
    return ESK_OK;
}

enum esk_err eski_sasl_scram(struct eski_sasl_step *step) {
    return step->scram->nonce.size == 0 ? answer_first(step) : answer_final(step);
}
