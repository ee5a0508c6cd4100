/* SPDX-License-Identifier: Apache-2.0 */
/* Prepares a new connection: the credentials file, a token for OAUTHBEARER, ApiVersions, the SASL
 * login if there is one, and a Metadata request without topics for the cluster's id. Each step
 * handles the previous step's result, and then sends a request or gives work to a helper thread. A
 * handshake that is abandoned during such work is freed when the work returns. */
#include "broker/source/source_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <stdlib.h>

#define STEP_TIMEOUT_MS 6000
#define REFUSED_TOKEN_MS 5000 /* A refused token is tried again for this long. */

typedef enum esk_err step_function(struct eski_source_handshake *handshake,
                                   struct esk_error *error);

struct eski_source_handshake {
    struct esk_broker_shard *shard;
    struct eski_source_connection *connection; /* nullptr once the handshake has ended. */
    step_function *next;
    struct esk_source_call call;
    bool is_at_helper;

    /* A helper uses only these members and `shard`. */
    struct esk_mail mail;
    char *file_name;
    struct esk_source_credentials credentials;
    struct esk_stream_tls *tls;
    struct eski_source_sasl sasl;
    struct esk_error load_error;
    struct eski_source_token token;

    struct esk_executor *worker; /* A slow provider must not occupy a shared helper. */
};

static void destroy(struct eski_source_handshake *handshake) {
    if (handshake->tls != nullptr) {
        handshake->shard->broker->options.dialer->tls_free(handshake->tls);
    }
    eski_source_sasl_fini(&handshake->sasl);
    eski_source_token_fini(&handshake->token);
    esk_source_credentials_fini(&handshake->credentials);
    free(handshake->file_name);
    free(handshake);
}

/* --- Work on a helper thread --- */

static struct eski_source_handshake *handshake_of(struct esk_mail *mail) {
    return ESK_CONTAINER(mail, struct eski_source_handshake, mail);
}

static void on_returned(struct esk_mail *mail) {
    struct eski_source_handshake *handshake = handshake_of(mail);
    eski_operation_end(handshake->shard);
    handshake->is_at_helper = false;
    if (handshake->worker != nullptr) {
        esk_worker_destroy(handshake->shard->broker->options.platform, handshake->worker);
        handshake->worker = nullptr;
    }
    if (handshake->connection != nullptr) {
        eski_source_connection_wake(handshake->connection);
    } else {
        destroy(handshake);
    }
}

static void load_files(struct esk_mail *mail) {
    struct eski_source_handshake *handshake = handshake_of(mail);
    const struct esk_broker_options *options = &handshake->shard->broker->options;
    struct esk_source_credentials *credentials = &handshake->credentials;
    struct esk_error *error = &handshake->load_error;
    error->code = esk_source_credentials_load(options, handshake->file_name, credentials, error);
    if (error->code == ESK_OK && credentials->has_tls &&
        options->dialer->tls_load(&credentials->tls, &handshake->tls, error) != ESK_OK) {
        esk_wrap(error, "the credentials file %s", handshake->file_name);
    }
    eski_post(handshake->shard, mail, on_returned);
}

static void fetch_token(struct esk_mail *mail) {
    struct eski_source_handshake *handshake = handshake_of(mail);
    struct esk_error *error = &handshake->load_error;
    error->code = eski_source_token_fetch(&handshake->credentials, &handshake->token, error);
    if (error->code != ESK_OK) {
        esk_wrap(error, "the provider in the credentials file %s gives no token",
                 handshake->file_name);
    }
    eski_post(handshake->shard, mail, on_returned);
}

static void compute_proof(struct esk_mail *mail) {
    struct eski_source_sasl *sasl = &handshake_of(mail)->sasl;
    esk_scram_client_prove(&sasl->scram, sasl->credentials->password, &sasl->message);
    eski_post(handshake_of(mail)->shard, mail, on_returned);
}

static void give_to_helper(struct eski_source_handshake *handshake,
                           void (*work)(struct esk_mail *mail)) {
    eski_operation_begin(handshake->shard);
    handshake->is_at_helper = true;
    handshake->mail.run = work;
    esk_post(handshake->worker != nullptr ? handshake->worker : handshake->shard->broker->helpers,
             &handshake->mail);
}

/* --- The steps, from the last to the first --- */

static enum esk_err ask(struct eski_source_handshake *handshake, enum esk_source_api api,
                        const void *request, step_function *next, struct esk_error *error) {
    struct esk_source_call *call = &handshake->call;
    eski_source_free_response(call);
    *call = (struct esk_source_call){.api = api, .request = request, .timeout_ms = STEP_TIMEOUT_MS};
    handshake->next = next;
    enum esk_err err = eski_source_write(handshake->connection, call, error);
    call->request = nullptr;
    return err;
}

static enum esk_err on_cluster_id(struct eski_source_handshake *handshake, struct esk_error *) {
    const struct esk_kafka_metadata_response *response = handshake->call.response;
    esk_source_copy_text(response->cluster_id, handshake->connection->cluster_id,
                         ESK_SOURCE_CLUSTER_ID_BYTES);
    eski_source_handshake_end(handshake->connection);
    return ESK_OK;
}

static enum esk_err ask_cluster_id(struct eski_source_handshake *handshake,
                                   struct esk_error *error) {
    const struct esk_kafka_metadata_request request = {0};
    return ask(handshake, ESK_SOURCE_METADATA, &request, on_cluster_id, error);
}

/* The broker's own message is left out, because it could repeat what it was sent. */
static enum esk_err fail_login(const struct eski_source_handshake *handshake, int16_t code,
                               const char *properties, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                    "it refused the %s login with %s; check %s in the credentials file %s",
                    esk_source_mechanisms[handshake->credentials.mechanism],
                    esk_source_error_name(code), properties, handshake->file_name);
}

static enum esk_err check_login(const struct eski_source_handshake *handshake,
                                struct esk_error *error) {
    const struct esk_kafka_sasl_authenticate_response *response = handshake->call.response;
    if (handshake->credentials.mechanism != ESK_SOURCE_OAUTHBEARER) {
        return response->error_code == ESK_KAFKA_ERR_NONE
                   ? ESK_OK
                   : fail_login(handshake, response->error_code, "sasl.username and sasl.password",
                                error);
    }
    /* A broker refuses a token with a challenge, and sends the error code only in the next step. */
    if (response->error_code == ESK_KAFKA_ERR_NONE && response->auth_bytes.size == 0) {
        return ESK_OK;
    }
    uint64_t *renewal_ns = &handshake->connection->source->token.renewal_ns;
    uint64_t soon_ns = esk_loop_now_ns(handshake->shard->loop) + REFUSED_TOKEN_MS * ESK_NS_PER_MS;
    *renewal_ns = ESK_MIN(soon_ns, *renewal_ns);
    return fail_login(handshake, ESK_KAFKA_ERR_SASL_AUTHENTICATION_FAILED,
                      "the client, scope and extensions", error);
}

static enum esk_err on_login(struct eski_source_handshake *handshake, struct esk_error *error) {
    const struct esk_kafka_sasl_authenticate_response *response = handshake->call.response;
    enum esk_err err = check_login(handshake, error);
    err = err ? err : eski_source_sasl_verify(&handshake->sasl, response->auth_bytes, error);
    /* The broker closes a connection that is used after its session's end (KIP-368). */
    if (response->session_lifetime_ms > 0 && response->session_lifetime_ms < UINT32_MAX) {
        uint64_t *expiry_ns = &handshake->connection->expiry_ns;
        uint64_t end_ns = esk_loop_now_ns(handshake->shard->loop) +
                          (uint64_t)response->session_lifetime_ms * ESK_NS_PER_MS / 4 * 3;
        *expiry_ns = ESK_MIN(end_ns, *expiry_ns);
    }
    return err ? err : ask_cluster_id(handshake, error);
}

static enum esk_err authenticate(struct eski_source_handshake *handshake, step_function *next,
                                 struct esk_error *error) {
    const struct esk_kafka_sasl_authenticate_request request = {
        .auth_bytes = esk_buffer_slice(&handshake->sasl.message)};
    return ask(handshake, ESK_SOURCE_SASL_AUTHENTICATE, &request, next, error);
}

static enum esk_err on_proof(struct eski_source_handshake *handshake, struct esk_error *error) {
    return authenticate(handshake, on_login, error);
}

static enum esk_err on_challenge(struct eski_source_handshake *handshake, struct esk_error *error) {
    const struct esk_kafka_sasl_authenticate_response *response = handshake->call.response;
    enum esk_err err = check_login(handshake, error);
    err = err ? err
              : esk_scram_client_challenge(&handshake->sasl.scram, response->auth_bytes,
                                           &handshake->sasl.message, error);
    if (err == ESK_OK) {
        handshake->next = on_proof;
        give_to_helper(handshake, compute_proof);
    }
    return err;
}

static enum esk_err on_mechanism(struct eski_source_handshake *handshake, struct esk_error *error) {
    const struct esk_kafka_sasl_handshake_response *response = handshake->call.response;
    if (response->error_code != ESK_KAFKA_ERR_NONE) {
        return fail_login(handshake, response->error_code, "security.protocol and sasl.mechanism",
                          error);
    }
    if (handshake->credentials.mechanism == ESK_SOURCE_OAUTHBEARER) {
        eski_source_sasl_present(&handshake->sasl, handshake->token.text);
        return authenticate(handshake, on_login, error);
    }
    eski_source_sasl_begin(&handshake->sasl, handshake->shard->broker->options.platform);
    bool is_plain = handshake->credentials.mechanism == ESK_SOURCE_PLAIN;
    return authenticate(handshake, is_plain ? on_login : on_challenge, error);
}

static enum esk_err on_versions(struct eski_source_handshake *handshake, struct esk_error *error) {
    const struct esk_kafka_api_versions_response *response = handshake->call.response;
    if (response->error_code != ESK_KAFKA_ERR_NONE) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED, "it refused ApiVersions with %s",
                        esk_source_error_name(response->error_code));
    }
    eski_source_set_versions(handshake->connection, response);
    if (!handshake->credentials.has_sasl) {
        return ask_cluster_id(handshake, error);
    }
    const struct esk_kafka_sasl_handshake_request request = {
        esk_slice_text(esk_source_mechanisms[handshake->credentials.mechanism])};
    return ask(handshake, ESK_SOURCE_SASL_HANDSHAKE, &request, on_mechanism, error);
}

static void on_stream(void *connection) {
    eski_source_connection_wake(connection);
}

static enum esk_err connect_stream(struct eski_source_handshake *handshake,
                                   struct esk_error *error) {
    struct eski_source_connection *connection = handshake->connection;
    struct esk_dialer *dialer = handshake->shard->broker->options.dialer;
    connection->stream =
        dialer->open(dialer, handshake->shard->loop, connection->address, &handshake->tls);
    connection->stream->ready = on_stream;
    connection->stream->context = connection;
    eski_source_set_versions(connection, nullptr);
    const struct esk_kafka_api_versions_request request = {0};
    return ask(handshake, ESK_SOURCE_API_VERSIONS, &request, on_versions, error);
}

static uint64_t hash_of_file(const struct eski_source_handshake *handshake) {
    return esk_hash64(handshake->credentials.text.data, handshake->credentials.text.size);
}

static enum esk_err on_token(struct eski_source_handshake *handshake, struct esk_error *error) {
    if (handshake->load_error.code != ESK_OK) {
        *error = handshake->load_error;
        return error->code;
    }
    struct eski_source_token *kept = &handshake->connection->source->token;
    eski_source_token_fini(kept);
    *kept =
        (struct eski_source_token){.text = esk_text_copy(handshake->token.text),
                                   .renewal_ns = esk_loop_now_ns(handshake->shard->loop) +
                                                 handshake->token.lifetime_ms / 2 * ESK_NS_PER_MS,
                                   .file_hash = hash_of_file(handshake)};
    return connect_stream(handshake, error);
}

static enum esk_err on_files(struct eski_source_handshake *handshake, struct esk_error *error) {
    const struct esk_broker_options *options = &handshake->shard->broker->options;
    const struct eski_source_token *kept = &handshake->connection->source->token;
    if (handshake->load_error.code != ESK_OK) {
        *error = handshake->load_error;
        return error->code;
    }
    if (handshake->credentials.mechanism != ESK_SOURCE_OAUTHBEARER) {
        return connect_stream(handshake, error);
    }
    if (esk_loop_now_ns(handshake->shard->loop) < kept->renewal_ns &&
        kept->file_hash == hash_of_file(handshake)) {
        handshake->token.text = esk_text_copy(kept->text);
        return connect_stream(handshake, error);
    }
    if (!options->dialer->allows_http) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED, "this broker cannot request tokens");
    }
    handshake->next = on_token;
    handshake->worker = esk_worker_create(options->platform, "token", 1);
    give_to_helper(handshake, fetch_token);
    return ESK_OK;
}

/* --- Life cycle --- */

void eski_source_handshake_begin(struct eski_source_connection *connection) {
    struct eski_source_handshake *handshake = esk_alloc(sizeof *handshake);
    *handshake = (struct eski_source_handshake){
        .shard = connection->source->shard,
        .connection = connection,
        .next = on_files,
        .file_name = esk_text_copy(connection->source->credentials),
        .sasl.credentials = &handshake->credentials,
    };
    connection->handshake = handshake;
    if (*handshake->file_name != '\0') {
        give_to_helper(handshake, load_files);
    }
}

enum esk_err eski_source_handshake_step(struct eski_source_connection *connection,
                                        struct esk_error *error) {
    struct eski_source_handshake *handshake = connection->handshake;
    return handshake->is_at_helper ? ESK_ERR_AGAIN : handshake->next(handshake, error);
}

const char *eski_source_handshake_hint(const struct eski_source_handshake *handshake) {
    if (handshake->next == on_versions) {
        return handshake->credentials.has_tls
                   ? "; check that this port has TLS, and whether it needs a client certificate"
                   : "; check that this is a Kafka port, and if this port has TLS, give the mirror "
                     "credentials with that protocol";
    }
    return handshake->credentials.has_sasl
               ? ""
               : "; if this port needs a login, give the mirror credentials with SASL";
}

void eski_source_handshake_end(struct eski_source_connection *connection) {
    struct eski_source_handshake *handshake = connection->handshake;
    connection->handshake = nullptr;
    handshake->connection = nullptr;
    eski_source_free_response(&handshake->call);
    if (!handshake->is_at_helper) {
        destroy(handshake);
    }
}
