/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a Java client's properties into TLS credentials and a SASL user; see login.h. */
#include "kafka_tools/login.h"

#include "client/tls/trust.h"
#include "kafka_tools/program.h"
#include "security/certificates.h"
#include "security/java/jaas.h"

#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

static const char *property(const char *name) {
    const char *value = esk_property_value(ESK_OF_CLIENT, name, "");
    return *value != '\0' ? value : nullptr;
}

/* Returns a file in memory with the property's value, or nullptr. */
static const char *as_file(const char *name) {
    const char *value = property(name);
    if (value == nullptr) {
        return nullptr;
    }
    const int fd = memfd_create(name, MFD_CLOEXEC);
    if (fd < 0 || write(fd, value, strlen(value)) != (ssize_t)strlen(value)) {
        esk_tool_fail("a file in memory cannot be created: %m");
    }
    return esk_tool_format("/proc/self/fd/%d", fd);
}

/* Reads the properties in any case, because Java accepts them without TLS too. */
static struct esk_tls_client_options read_tls(bool has_tls) {
    const char *store = property("ssl.keystore.location"),
               *key_password = as_file("ssl.key.password"),
               *trusted = property("ssl.truststore.location");
    const struct esk_certificate_files files = {
        .certificate = as_file("ssl.keystore.certificate.chain") ?: store,
        .key = as_file("ssl.keystore.key") ?: store,
        .password = as_file("ssl.keystore.password") ?: key_password,
        .client_authorities = as_file("ssl.truststore.certificates") ?: trusted,
        .authorities_password = as_file("ssl.truststore.password")};
    struct esk_tls_client_options tls = {
        .accepts_any_host =
            *esk_property_value(ESK_OF_CLIENT, "ssl.endpoint.identification.algorithm", "https") ==
            '\0'};
    /* A store's contents show its type, and Esker's brokers offer only TLS 1.2 and 1.3. */
    const char *unneeded =
        "ssl.keystore.type ssl.truststore.type ssl.protocol ssl.enabled.protocols";
    while (unneeded != nullptr) {
        (void)property(esk_tool_split(&unneeded, " "));
    }
    if (!has_tls) {
        return tls;
    }
    if ((files.certificate == nullptr) != (files.key == nullptr)) {
        esk_tool_fail("set both ssl.keystore.key and ssl.keystore.certificate.chain");
    }
    static struct esk_certificates *certificates;
    struct esk_error error;
    if (esk_certificates_load(&files, &certificates, &error) != ESK_OK) {
        /* The message begins with an option of the broker. */
        const char *cause = error.text, *option = esk_tool_split(&cause, ": ");
        esk_tool_fail("the %s store: %s", strstr(option, "-ca") != nullptr ? "trust" : "key",
                      cause);
    }
    tls.credentials = esk_certificates_credentials(certificates);
    if (files.client_authorities == nullptr) {
        esk_tls_trust_system(tls.credentials);
    }
    return tls;
}

/* Without sasl.jaas.config, Java reads the section KafkaClient of the JVM's JAAS file. */
static void read_user(const char *jaas, struct esk_tool_login *login) {
    const char *path = esk_jaas_file_named(esk_tool_arena, getenv("KAFKA_OPTS") ?: "");
    struct esk_buffer options = {0};
    struct esk_property *line = nullptr;
    struct esk_error error;
    enum esk_err err = ESK_OK;
    char *text;
    if (jaas != nullptr) {
        err = esk_jaas_read_options(jaas, nullptr, &options, &error);
    } else if (path != nullptr &&
               (err = esk_java_text_load(esk_tool_arena, path, &text, &error)) == ESK_OK) {
        err = esk_jaas_read_options(text, "KafkaClient", &options, &error);
    }
    if (err != ESK_OK ||
        esk_properties_parse(esk_tool_arena, esk_tool_text(esk_buffer_slice(&options)), &line,
                             &error) != ESK_OK) {
        esk_tool_fail("%s: %s", jaas != nullptr ? "sasl.jaas.config" : "KAFKA_OPTS", error.text);
    }
    esk_buffer_fini(&options);
    for (; line != nullptr; line = line->next) {
        login->user = strcmp(line->name, "username") == 0 ? line->value : login->user;
        login->password = strcmp(line->name, "password") == 0 ? line->value : login->password;
    }
    if (login->user == nullptr || login->password == nullptr) {
        esk_tool_fail("set sasl.jaas.config to a login module with a username and a password");
    }
}

struct esk_tool_login esk_tool_login_read(const char *protocol) {
    protocol = property("security.protocol") ?: protocol;
    const bool has_sasl = strncasecmp(protocol, "SASL_", 5) == 0;
    const char *transport = protocol + (has_sasl ? 5 : 0);
    if (strcasecmp(transport, "SSL") != 0 && strcasecmp(transport, "PLAINTEXT") != 0) {
        esk_tool_fail("security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    }
    struct esk_tool_login login = {.tls = read_tls(strcasecmp(transport, "SSL") == 0)};
    const char *mechanism = property("sasl.mechanism") ?: "", *jaas = property("sasl.jaas.config");
    if (has_sasl) {
        if (strcmp(mechanism, "PLAIN") != 0 && strcmp(mechanism, "SCRAM-SHA-256") != 0 &&
            strcmp(mechanism, "SCRAM-SHA-512") != 0) {
            esk_tool_fail("set sasl.mechanism to PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
        }
        login.mechanism = mechanism;
        read_user(jaas, &login);
    }
    return login;
}
