/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a listener's key store and trust store, in Kafka's settings or where the images keep them,
 * and checks that they can be loaded. */
#include "esker/kafka/listeners_private.h"

#include "security/certificates.h"

#include <strings.h>

#define SECRETS "/etc/kafka/secrets/" /* Apache's and Confluent's images name files in it. */

/* Returns a file with the setting's value, or nullptr without a setting. */
static const char *as_file(struct esk_kafka_config *config,
                           const struct eski_kafka_setting *setting) {
    return setting != nullptr ? eski_kafka_secret_file(config, setting->name, setting->value)
                              : nullptr;
}

/* Returns the file of a setting, or of the variable by which the images set it, or else nullptr. */
static const char *find_file(struct esk_kafka_config *config,
                             const struct eski_kafka_listener *listener, const char *name,
                             const char *variable) {
    const struct eski_kafka_setting *setting =
        eski_kafka_take(config, eski_kafka_prefixed(config, listener, name));
    if (setting == nullptr && (setting = eski_kafka_take(config, variable)) != nullptr) {
        return eski_kafka_text(config, SECRETS "%s", setting->value);
    }
    setting = setting ?: eski_kafka_take(config, name);
    return strstr(name, "password") != nullptr ? as_file(config, setting)
                                               : eski_kafka_value(setting, nullptr);
}

/* Returns a file with PEM from the settings, unless the listener has a store of its own. */
static const char *find_inline(struct esk_kafka_config *config,
                               const struct eski_kafka_listener *listener, const char *name,
                               const char *store) {
    return eski_kafka_find(config, eski_kafka_prefixed(config, listener, store)) == nullptr
               ? as_file(config, eski_kafka_take_for(config, listener, name))
               : nullptr;
}

static const char *bitnami_store(struct esk_kafka_config *config, const char *name,
                                 const char *pem_ending) {
    bool is_pem =
        strcasecmp(eski_kafka_value(eski_kafka_find(config, "tls.type"), "JKS"), "PEM") == 0;
    return eski_kafka_bitnami_file(
        config, eski_kafka_text(config, "certs/kafka.%s.%s", name, is_pem ? pem_ending : "jks"));
}

static void find_key_store(struct esk_kafka_config *config,
                           const struct eski_kafka_listener *listener,
                           struct esk_certificate_files *files) {
    const char *location = "ssl.keystore.location";
    files->key = find_inline(config, listener, "ssl.keystore.key", location);
    files->certificate = find_inline(config, listener, "ssl.keystore.certificate.chain", location);
    if (files->key == nullptr) {
        const char *store = find_file(config, listener, location, "ssl.keystore.filename");
        files->key = store ?: bitnami_store(config, "keystore", "key");
        files->certificate = store ?: bitnami_store(config, "keystore", "pem");
    }
    /* PEM has only a key's password, and PKCS #12 uses the store's password for the key too. */
    files->password =
        find_file(config, listener, "ssl.keystore.password", "ssl.keystore.credentials");
    if (files->password == nullptr) {
        files->password = find_file(config, listener, "ssl.key.password", "ssl.key.credentials");
    }
    if (files->password == nullptr) {
        files->password = as_file(config, eski_kafka_take(config, "certificate.password"));
    }
}

static void find_trust_store(struct esk_kafka_config *config,
                             const struct eski_kafka_listener *listener,
                             struct esk_certificate_files *files) {
    const char *location = "ssl.truststore.location";
    files->client_authorities =
        find_inline(config, listener, "ssl.truststore.certificates", location);
    if (files->client_authorities == nullptr) {
        files->client_authorities =
            find_file(config, listener, location, "ssl.truststore.filename");
    }
    if (files->client_authorities == nullptr) {
        files->client_authorities = eski_kafka_value(eski_kafka_take(config, "tls.truststore.file"),
                                                     bitnami_store(config, "truststore", "pem"));
    }
    files->authorities_password =
        find_file(config, listener, "ssl.truststore.password", "ssl.truststore.credentials")
            ?: as_file(config, eski_kafka_take(config, "certificate.password"));
}

static bool requires_certificates(struct esk_kafka_config *config,
                                  const struct eski_kafka_listener *listener) {
    struct eski_kafka_setting *setting =
        eski_kafka_take(config, eski_kafka_prefixed(config, listener, "ssl.client.auth"))
            ?: eski_kafka_take(config,
                               eski_kafka_name(config, eski_kafka_text(config, "tls.%s.client.auth",
                                                                       listener->name)));
    /* On a listener with SASL, Kafka reads only the setting with the prefix (KIP-684). */
    if (setting == nullptr && !listener->has_sasl) {
        setting = eski_kafka_take(config, "ssl.client.auth")
                      ?: eski_kafka_take(config, "tls.client.auth");
    }
    const char *value =
        eski_kafka_value(setting, config->is_bitnami && !listener->has_sasl ? "required" : "none");
    bool is_required = strcasecmp(value, "required") == 0;
    if (!is_required && strcasecmp(value, "none") != 0) {
        eski_kafka_mark(config, setting, ESKI_REFUSED,
                        "Esker has no optional client certificates. Write required or none.");
    }
    return is_required;
}

static void add_key(struct esk_kafka_config *config, struct eski_kafka_listener *listener,
                    const char *key, const char *path) {
    if (path != nullptr && strpbrk(path, ",;\n") != nullptr) {
        eski_kafka_mark(config, nullptr, ESKI_REFUSED,
                        "Rename %s, so that it has no comma or semicolon.", path);
    } else if (path != nullptr) {
        listener->tls_keys = eski_kafka_text(config, "%s,%s=%s", listener->tls_keys, key, path);
    }
}

void eski_kafka_apply_tls(struct esk_kafka_config *config, struct eski_kafka_listener *listener) {
    struct esk_certificate_files files = {
        .certificate = eski_kafka_users_option(config, ESK_OPTION_TLS_CERT),
        .key = eski_kafka_users_option(config, ESK_OPTION_TLS_KEY),
        .client_authorities = eski_kafka_users_option(config, ESK_OPTION_TLS_CLIENT_CA)};
    listener->has_client_certificates = requires_certificates(config, listener);
    if (files.certificate == nullptr) {
        find_key_store(config, listener, &files);
    }
    if (listener->has_client_certificates && files.client_authorities == nullptr) {
        find_trust_store(config, listener, &files);
    }
    struct esk_certificates *loaded = nullptr;
    struct esk_error error;
    if (files.certificate == nullptr || files.key == nullptr) {
        eski_kafka_mark(config, nullptr, ESKI_REFUSED,
                        "The listener %s has no certificate. Set ssl.keystore.location.",
                        listener->name);
        return;
    }
    if (listener->has_client_certificates && files.client_authorities == nullptr) {
        eski_kafka_mark(
            config, nullptr, ESKI_REFUSED,
            "The listener %s requires client certificates. Set ssl.truststore.location.",
            listener->name);
    } else if (esk_certificates_load(&files, &loaded, &error) != ESK_OK) {
        eski_kafka_mark(config, nullptr, ESKI_REFUSED, "The listener %s: %s", listener->name,
                        error.text);
    }
    esk_certificates_release(loaded);
    add_key(config, listener, "tls-cert", files.certificate);
    add_key(config, listener, "tls-key", files.key);
    add_key(config, listener, "tls-password-file", files.password);
    add_key(config, listener, "tls-client-ca", files.client_authorities);
    add_key(config, listener, "tls-client-ca-password-file", files.authorities_password);
}
