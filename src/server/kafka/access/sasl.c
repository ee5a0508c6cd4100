/* SPDX-License-Identifier: Apache-2.0 */
/* SaslHandshake (KIP-43) and SaslAuthenticate (KIP-152). The handshake selects a mechanism. Tokens
 * then arrive in SaslAuthenticate or, if the handshake was version 0, as frames without a header.
 * Any failure closes the connection. A later handshake ends the session and starts
 * re-authentication (KIP-368), which must use the same user: the same API key, a key in its chain
 * of replacements, or a token with the same name. */
#include "server/kafka/access/handlers.h"

#include "base/time_units.h"
#include "server/connection/listener.h"
#include "server/kafka/access/sasl_private.h"
#include "server/kafka/protocol/server.h"
#include "server/login/login.h"

#include <stdcountof.h>
#include <stdlib.h>

/* How long the response to a failed authentication is delayed, as in Kafka, because clients retry
 * at once. */
#define REFUSAL_DELAY_MS 100

static const struct mechanism {
    const char *name;
    enum esk_err (*step)(struct eski_sasl_step *step);
    enum esk_scram_hash hash;
} mechanisms[] = {
    {.name = "PLAIN", .step = eski_sasl_plain},
    {"SCRAM-SHA-256", eski_sasl_scram, ESK_SCRAM_SHA_256},
    {"SCRAM-SHA-512", eski_sasl_scram, ESK_SCRAM_SHA_512},
    {.name = "OAUTHBEARER", .step = eski_sasl_bearer},
};
#define MECHANISM_COUNT countof(mechanisms)

/* The state stored in session->sasl from the handshake until the last token. */
struct exchange {
    const struct mechanism *mechanism;
    struct eski_scram scram;
};

struct refusal {
    struct esk_timer delay;
    struct esk_kafka_call *call;
    struct esk_kafka_sasl_authenticate_response response;
};

static void send_refusal(struct esk_timer *delay) {
    struct refusal *refusal = ESK_CONTAINER(delay, struct refusal, delay);
    /* A frame without a header cannot carry an error. */
    bool is_bare = refusal->call->session->bare_handler != nullptr;
    esk_kafka_answer(refusal->call, is_bare ? nullptr : &refusal->response);
}

static void refuse_token(struct esk_kafka_call *call, int16_t code, const char *reason) {
    struct esk_loop *loop = esk_broker_shard_loop(call->broker);
    struct refusal *refusal = esk_kafka_alloc(call, 1, sizeof *refusal);
    refusal->call = call;
    refusal->response.error_code = code;
    refusal->response.error_message = esk_kafka_format(call, "Authentication failed: %s", reason);
    refusal->response.auth_bytes = esk_slice_text("");
    refusal->delay.run = send_refusal;
    (void)esk_kafka_fail(call, ESK_ERR_UNAUTHENTICATED, reason);
    esk_kafka_close_after_response(call, reason);
    esk_timer_start(loop, &refusal->delay,
                    esk_loop_now_ns(loop) + REFUSAL_DELAY_MS * ESK_NS_PER_MS);
}

/* Returns the time after which the client must authenticate again; 0 means never. */
static uint64_t session_lifetime_ms(const struct eski_sasl_step *step, uint64_t now_ns) {
    uint64_t lifetime_ms = step->call->options->session_ms;
    const struct esk_expiry *expiry = step->caller.expiry;
    if (expiry == nullptr) {
        return lifetime_ms;
    }
    uint64_t left_ms =
        expiry->due_ns > now_ns + ESK_NS_PER_MS ? (expiry->due_ns - now_ns) / ESK_NS_PER_MS : 1;
    return lifetime_ms != 0 && lifetime_ms < left_ms ? lifetime_ms : left_ms;
}

static enum esk_err begin_session(struct eski_sasl_step *step, uint64_t *lifetime_ms) {
    struct esk_kafka_session *session = step->call->session;
    if (session->is_admitted && session->caller.owner != step->caller.owner) {
        esk_caller_release(&step->caller);
        return esk_fail(
            &step->error, ESK_ERR_UNAUTHENTICATED,
            session->caller.key != nullptr
                ? "a connection can reauthenticate only with the same key or its replacement"
                : "a connection cannot change its user");
    }
    uint64_t now_ns = esk_loop_now_ns(esk_broker_shard_loop(step->call->broker));
    *lifetime_ms = session_lifetime_ms(step, now_ns);
    free(session->sasl);
    session->sasl = nullptr;
    session->bare_handler = nullptr;
    session->expires_ns = *lifetime_ms != 0 ? now_ns + *lifetime_ms * ESK_NS_PER_MS : 0;
    esk_kafka_session_admit(session, &step->caller);
    return ESK_OK;
}

static void end_step(struct eski_sasl_step *step, enum esk_err err) {
    struct esk_kafka_call *call = step->call;
    bool is_bare = call->session->bare_handler != nullptr;
    uint64_t lifetime_ms = 0;
    if (err == ESK_OK && step->is_last) {
        err = begin_session(step, &lifetime_ms);
    }
    if (err == ESK_ERR_UNAVAILABLE || err == ESK_ERR_THROTTLED) {
        /* Clients give up after SASL_AUTHENTICATION_FAILED, but retry after a disconnect. */
        (void)esk_kafka_fail(call, err, step->error.text);
        esk_kafka_close_after_response(call, step->error.text);
        esk_kafka_answer(call, nullptr);
    } else if (err != ESK_OK) {
        refuse_token(call, ESK_KAFKA_ERR_SASL_AUTHENTICATION_FAILED, step->error.text);
    } else {
        const struct esk_kafka_sasl_authenticate_response response = {
            .auth_bytes = step->reply, .session_lifetime_ms = (int64_t)lifetime_ms};
        esk_kafka_answer(call, is_bare ? (const void *)&step->reply : &response);
    }
}

static void on_logged_in(void *context, enum esk_err err, const struct esk_error *error) {
    struct eski_sasl_step *step = context;
    if (err != ESK_OK) {
        step->error = *error;
    }
    end_step(step, err);
}

/* Ends an exchange whose last step had the result `err`. */
static enum esk_err log_in(struct eski_sasl_step *step, const char *mechanism, enum esk_err err) {
    const struct esk_login login = {.logins = step->call->options->logins,
                                    .shard = step->call->broker,
                                    .connection = step->call->session->connection,
                                    .secret = step->secret,
                                    .mechanism = mechanism,
                                    .has_user = step->user.data != nullptr,
                                    .user = step->user,
                                    .acts_as = step->acts_as,
                                    .caller = &step->caller,
                                    .error = &step->error,
                                    .done = on_logged_in,
                                    .context = step};
    return err == ESK_OK && step->secret.size > 0 ? esk_login_start(&login)
                                                  : esk_login_conclude(&login, err);
}

static void answer_token(struct esk_kafka_call *call, struct esk_slice token) {
    struct exchange *exchange = call->session->sasl;
    struct eski_sasl_step *step = esk_kafka_alloc(call, 1, sizeof *step);
    *step = (struct eski_sasl_step){.call = call,
                                    .token = token,
                                    .hash = exchange->mechanism->hash,
                                    .scram = &exchange->scram,
                                    .file_users =
                                        esk_connection_listener(call->session->connection)->users,
                                    .reply = esk_slice_text("")};
    enum esk_err err = token.size <= ESKI_SASL_TOKEN_BYTES_MAX
                           ? exchange->mechanism->step(step)
                           : esk_fail(&step->error, ESK_ERR_INVALID, "a token has at most %d bytes",
                                      ESKI_SASL_TOKEN_BYTES_MAX);
    if (err != ESK_OK || step->is_last) {
        err = log_in(step, exchange->mechanism->name, err);
    }
    if (err != ESK_ERR_AGAIN) {
        end_step(step, err);
    }
}

static void answer_bare_token(struct esk_kafka_call *call) {
    answer_token(call, *(const struct esk_slice *)call->request);
}

void esk_kafka_sasl_authenticate(struct esk_kafka_call *call) {
    const struct esk_kafka_sasl_authenticate_request *request = call->request;
    if (call->session->sasl == nullptr) {
        refuse_token(call, ESK_KAFKA_ERR_ILLEGAL_SASL_STATE,
                     "the client sent a token without a SaslHandshake");
    } else {
        answer_token(call, request->auth_bytes);
    }
}

void esk_kafka_sasl_handshake(struct esk_kafka_call *call) {
    const struct esk_kafka_sasl_handshake_request *request = call->request;
    struct esk_kafka_session *session = call->session;
    const struct mechanism *chosen = nullptr;
    struct esk_slice names[MECHANISM_COUNT];
    struct esk_kafka_sasl_handshake_response response = {.mechanisms = {names, 0}};
    const char *offered = esk_connection_listener(session->connection)->mechanisms;
    for (size_t i = 0; i < MECHANISM_COUNT; i++) {
        const struct esk_slice name = esk_slice_text(mechanisms[i].name);
        if (offered == nullptr || strstr(offered, mechanisms[i].name) != nullptr) {
            names[response.mechanisms.count++] = name;
            chosen = esk_slice_equal(name, request->mechanism) ? &mechanisms[i] : chosen;
        }
    }
    if (session->sasl != nullptr) {
        response.error_code = ESK_KAFKA_ERR_ILLEGAL_SASL_STATE;
        esk_kafka_close_after_response(call,
                                       "the client sent a SaslHandshake during authentication");
    } else if (chosen == nullptr) {
        response.error_code = ESK_KAFKA_ERR_UNSUPPORTED_SASL_MECHANISM;
        esk_kafka_close_after_response(
            call, offered != nullptr
                      ? "the listener does not offer this SASL mechanism; change the "
                        "client's sasl.mechanism"
                      : "the SASL mechanism must be PLAIN, SCRAM or OAUTHBEARER");
    } else {
        struct exchange *exchange = esk_alloc_zeroed(1, sizeof *exchange);
        exchange->mechanism = chosen;
        session->sasl = exchange;
        session->bare_handler = call->version == 0 ? answer_bare_token : nullptr;
        session->expires_ns = esk_loop_now_ns(esk_broker_shard_loop(call->broker));
    }
    esk_kafka_answer(call, &response);
}
