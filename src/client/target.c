/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and resolves broker addresses, and loads the TLS certificates. */
#include "client/channel.h"
#include "client/socket/socket.h"

#include "base/address.h"
#include "base/text_file.h"
#include "client/tls/trust.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/random.h>

#define DEFAULT_ADDRESS "127.0.0.1:9001"
#define PEM_BYTES_MAX (4 * 1024 * 1024)

enum esk_client_code eski_client_fail(struct esk_client_error *error, enum esk_client_code code,
                                      const char *format, ...) {
    if (error) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(error->text, sizeof(error->text), format, arguments);
        va_end(arguments);
        error->code = code;
    }
    return code;
}

static enum esk_client_code parse_address(struct eski_target *target, const char *address,
                                          struct esk_client_error *error) {
    const struct esk_address split = esk_address_of(address);
    const char *host = (const char *)split.host.data;
    const size_t size = split.host.size;
    bool is_odd = !split.is_valid || size == 0 || split.port <= 0;
    for (size_t i = 0; i < size && !is_odd; i++) {
        is_odd = host[i] <= ' ' || host[i] == '/' || host[i] == '@' || host[i] == 0x7f;
    }
    if (is_odd) {
        return eski_client_fail(error, ESK_CLIENT_INVALID,
                                "address '%s': expected HOST:PORT, such as %s or [::1]:9001",
                                address, DEFAULT_ADDRESS);
    }
    target->servers[target->server_count].host = esk_text_format("%.*s", (int)size, host);
    target->servers[target->server_count++].port = esk_text_format("%d", split.port);
    return ESK_CLIENT_OK;
}

static enum esk_client_code parse_addresses(struct eski_target *target, const char *list,
                                            struct esk_client_error *error) {
    char *copy = esk_text_copy(list);
    char *rest = copy;
    enum esk_client_code code = ESK_CLIENT_OK;
    while (rest && code == ESK_CLIENT_OK) {
        const char *address = strsep(&rest, ",");
        code = target->server_count < ESKI_SERVERS_MAX
                   ? parse_address(target, address + strspn(address, " "), error)
                   : eski_client_fail(error, ESK_CLIENT_INVALID, "address: more than %d servers",
                                      ESKI_SERVERS_MAX);
    }
    free(copy);
    return code;
}

static void choose(struct eski_target *target, uint32_t server) {
    target->server = server;
    target->host = target->servers[server].host;
    target->port = target->servers[server].port;
    target->server_name = target->given_name ? target->given_name : target->host;
}

void eski_target_next_server(struct eski_target *target) {
    choose(target, (target->server + 1) % target->server_count);
    if (target->addresses) {
        freeaddrinfo(target->addresses);
        target->addresses = nullptr;
    }
}

/* Returns why a certificate or key file is unusable, which GnuTLS's message does not say, or
 * nullptr if the file looks like PEM. */
static const char *find_cause(const char *path) {
    static const char begin[] = "-----BEGIN ";
    FILE *file = fopen(path, "re");
    if (!file) {
        return strerror(errno);
    }
    char *text = esk_alloc_uninitialized(PEM_BYTES_MAX);
    size_t size = fread(text, 1, PEM_BYTES_MAX, file);
    int number = ferror(file) ? errno : 0;
    fclose(file);
    bool is_pem = memmem(text, size, begin, sizeof(begin) - 1) != nullptr;
    bool is_utf16 = esk_looks_like_utf16(esk_slice(text, size));
    free(text);
    return number     ? strerror(number)
           : is_pem   ? nullptr
           : is_utf16 ? "it is UTF-16; save it as UTF-8"
                      : "it is not PEM text in ASCII or UTF-8";
}

static enum esk_client_code refuse_tls_file(struct esk_client_error *error, const char *what,
                                            const char *file, int result) {
    const char *cause = find_cause(file);
    return eski_client_fail(error, ESK_CLIENT_INVALID, "%s %s: %s", what, file,
                            cause ? cause : gnutls_strerror(result));
}

static enum esk_client_code load_certificates(struct eski_target *target,
                                              const struct esk_client_options *options,
                                              struct esk_client_error *error) {
    int result = gnutls_certificate_allocate_credentials(&target->credentials);
    if (result < 0) {
        return eski_client_fail(error, ESK_CLIENT_INVALID, "TLS: %s", gnutls_strerror(result));
    }
    if (options->tls_ca_file) {
        result = gnutls_certificate_set_x509_trust_file(target->credentials, options->tls_ca_file,
                                                        GNUTLS_X509_FMT_PEM);
        if (result <= 0) {
            return refuse_tls_file(error, "tls_ca_file", options->tls_ca_file,
                                   result ? result : GNUTLS_E_NO_CERTIFICATE_FOUND);
        }
    } else if (!options->tls_insecure) {
        esk_tls_trust_system(target->credentials);
    }
    if (options->tls_cert_file) {
        result = gnutls_certificate_set_x509_key_file(target->credentials, options->tls_cert_file,
                                                      options->tls_key_file, GNUTLS_X509_FMT_PEM);
        if (result < 0) {
            return find_cause(options->tls_cert_file)
                       ? refuse_tls_file(error, "tls_cert_file", options->tls_cert_file, result)
                       : refuse_tls_file(error, "tls_key_file", options->tls_key_file, result);
        }
    }
    return ESK_CLIENT_OK;
}

enum esk_client_code eski_target_init(struct eski_target *target,
                                      const struct esk_client_options *options,
                                      struct esk_client_error *error) {
    memset(target, 0, sizeof(*target));
    const char *address = options->address ? options->address : DEFAULT_ADDRESS;
    enum esk_client_code code = parse_addresses(target, address, error);
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    if (!options->tls_cert_file != !options->tls_key_file) {
        return eski_client_fail(error, ESK_CLIENT_INVALID,
                                "tls_cert_file and tls_key_file must be set together");
    }
    target->tls = options->tls;
    target->tls_insecure = options->tls_insecure;
    target->given_name =
        options->tls_server_name ? esk_text_copy(options->tls_server_name) : nullptr;
    uint32_t chance = 0; /* It stays 0 if the system has no random numbers yet. */
    if (!options->prefers_first_address) {
        (void)!getrandom(&chance, sizeof chance, GRND_NONBLOCK);
    }
    choose(target, chance % target->server_count);
    return target->tls ? load_certificates(target, options, error) : ESK_CLIENT_OK;
}

void eski_target_fini(struct eski_target *target) {
    if (target->addresses) {
        freeaddrinfo(target->addresses);
    }
    if (target->credentials) {
        gnutls_certificate_free_credentials(target->credentials);
    }
    for (uint32_t i = 0; i < target->server_count; i++) {
        free(target->servers[i].host);
        free(target->servers[i].port);
    }
    free(target->given_name);
    memset(target, 0, sizeof(*target));
}

enum esk_client_code eski_target_resolve(struct eski_target *target,
                                         struct esk_client_error *error) {
    struct addrinfo *found = nullptr;
    int result = esk_socket_resolve(target->host, target->port, &found);
    if (result != 0) {
        return eski_client_fail(error, ESK_CLIENT_CONNECT, "%s: %s", target->host,
                                gai_strerror(result));
    }
    if (target->addresses) {
        freeaddrinfo(target->addresses);
    }
    target->addresses = found;
    return ESK_CLIENT_OK;
}
