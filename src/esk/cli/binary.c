/* SPDX-License-Identifier: Apache-2.0 */
/* Derives libesker's options from esk's settings. */
#include "esk/cli/binary.h"

#include <stdlib.h>

/* Returns a comma-separated list of the HTTP servers' hosts with the default ES01 port. The caller
 * frees it. */
static char *default_addresses(const struct esk_http_servers *servers) {
    struct esk_buffer list = {0};
    for (size_t i = 0; i < servers->count; i++) {
        const char *host = servers->items[i].host;
        esk_buffer_format(&list, strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, ESK_BINARY_PORT);
        esk_buffer_u8(&list, i + 1 < servers->count ? ',' : '\0');
    }
    return (char *)list.data;
}

/* Returns the comma-separated list, which it takes, with its first `count` addresses moved to the
 * end. The caller frees the result. */
static char *rotate(char *list, size_t count) {
    for (char *comma; count > 0 && (comma = strchr(list, ',')); count--) {
        char *rotated = esk_text_format("%s,%.*s", comma + 1, (int)(comma - list), list);
        free(list);
        list = rotated;
    }
    return list;
}

/* Returns the token of the login's session, which is opened over HTTP, or nullptr. */
static const char *session_token(const struct esk_session *session) {
    const char *user = session->settings.binary_identity.login;
    struct esk_http_client client;
    struct esk_error error;
    if (!user || !session->client.server->login ||
        strcmp(user, session->settings.identity.login) != 0) {
        return nullptr;
    }
    esk_http_client_init(&client, session->client.server, session->client.timeout_ms);
    if (esk_http_login_open(&client, &error) != ESK_OK) {
        (void)esk_print_error(ESK_EXIT_FAILED, "%s", error.text);
    }
    esk_http_client_fini(&client);
    return *session->login.token ? session->login.token : nullptr;
}

void esk_binary_init(struct esk_binary *binary, const struct esk_session *session) {
    const struct esk_settings *settings = &session->settings;
    const struct esk_client_identity *identity = &settings->binary_identity;
    struct esk_client_options *options = &binary->options;
    binary->address = settings->binary_server ? esk_text_copy(settings->binary_server)
                                              : default_addresses(&session->servers);
    binary->address =
        rotate(binary->address, (size_t)(session->client.server - session->servers.items));
    esk_client_options_init(options);
    options->address = binary->address;
    options->key = identity->key ? identity->key : session_token(session);
    /* The node that was chosen for HTTP has the same place in both lists, and some sessions work
     * only on the node that opened them. */
    options->prefers_first_address = session->servers.count > 1 || options->key != identity->key;
    options->tls = session->client.server->is_secure;
    options->tls_ca_file = identity->ca;
    options->tls_insecure = identity->insecure;
    options->tls_cert_file = identity->cert;
    options->tls_key_file = identity->cert_key;
    options->gzip = esk_arguments_number(session->arguments, "gzip") != 0;
    options->connect_timeout_ms = (uint32_t)settings->timeout_ms;
    options->request_timeout_ms = (uint32_t)settings->timeout_ms;
}

void esk_binary_fini(struct esk_binary *binary) {
    free(binary->address);
}

int esk_binary_check(const struct esk_arguments *arguments) {
    bool is_alone =
        esk_arguments_number(arguments, "gzip") && !esk_arguments_number(arguments, "binary");
    return is_alone
               ? esk_print_error(ESK_EXIT_USAGE, "--gzip is for the binary protocol: add --binary")
               : ESK_EXIT_DONE;
}

struct esk_client *esk_binary_open(const struct esk_session *session, const char *producer_id) {
    struct esk_binary binary;
    struct esk_client *client;
    struct esk_client_error error;
    esk_binary_init(&binary, session);
    binary.options.producer_id = producer_id;
    if (esk_client_open(&binary.options, &client, &error) != ESK_CLIENT_OK) {
        bool is_nobody = error.code == ESK_CLIENT_CONNECT;
        (void)esk_print_error(ESK_EXIT_FAILED, "%s%s", error.text,
                              is_nobody
                                  ? "; start the broker with --bind-binary, or name its address "
                                    "with --binary-server"
                              : error.code == ESK_CLIENT_UNAUTHENTICATED
                                  ? esk_key_hint(&session->settings.binary_identity)
                                  : "");
    }
    esk_binary_fini(&binary);
    return client;
}

int esk_binary_print_error(const struct esk_session *session,
                           const struct esk_client_error *error) {
    bool is_broker = error->code <= ESK_CLIENT_BROKER;
    return esk_print_error(
        ESK_EXIT_FAILED, "%s%s%s", is_broker ? "the broker answered: " : "", error->text,
        error->code == ESK_CLIENT_UNAUTHENTICATED ? esk_key_hint(&session->settings.binary_identity)
                                                  : "");
}
