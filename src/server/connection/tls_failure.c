/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a failed TLS handshake in the client's account, with its cause. Port probes are left out:
 * they send a few arbitrary bytes, offer SSL 3.0 as HAProxy does, or leave without an alert. */
#include "server/connection/tls_private.h"

#include "broker/report/clients/advice.h"
#include "security/certificates.h"
#include "server/connection/account.h"
#include "server/connection/proxy_header.h"

#include <stdio.h>

#include <gnutls/gnutls.h>

static void count(struct esk_connection *connection, const char *kind, const char *cause,
                  const char *detail) {
    char text[ESK_ERROR_TEXT_BYTES];
    const char *listener = connection->listener->name;
    (void)snprintf(text, sizeof text, "at the listener %s, %s%s%s", listener ? listener : "", cause,
                   detail ? ": " : "", detail ? detail : "");
    const struct esk_clients_error error = {
        .kind = kind, .operation = ESK_CLIENTS_HANDSHAKE, .text = esk_slice_text(text)};
    esk_connection_count_error(connection, &error);
}

/* Kafka's first request begins with its small size, and HTTP's with a method and a path. */
static bool begins_request(const char *protocol, struct esk_slice head) {
    if (protocol == nullptr || head.size < 4) {
        return false;
    }
    if (strcmp(protocol, "kafka") == 0) {
        return esk_load_u32(head.data) > 0 && head.data[0] == 0;
    }
    return strcmp(protocol, "http") == 0 ? memmem(head.data, head.size, " /", 2) != nullptr
                                         : memcmp(head.data, "ES01", 4) == 0;
}

void eski_tls_count_plain(struct esk_connection *connection, struct esk_slice head) {
    if (esk_is_proxy_header(head)) {
        esk_connection_report_proxy_header(connection, head);
    } else if (begins_request(connection->listener->protocol_name, head)) {
        count(connection, "TLS_REQUIRED", "it sent a request without TLS", nullptr);
    }
}

static void count_alert(struct esk_connection *connection, gnutls_alert_description_t alert) {
    const char *name = gnutls_alert_get_name(alert);
    if (alert == GNUTLS_A_UNKNOWN_CA ||
        (alert >= GNUTLS_A_BAD_CERTIFICATE && alert <= GNUTLS_A_CERTIFICATE_UNKNOWN)) {
        count(connection, "TLS_CERTIFICATE_REJECTED", "it rejected the broker's certificate", name);
    } else if (alert != GNUTLS_A_CLOSE_NOTIFY && alert != GNUTLS_A_USER_CANCELED) {
        count(connection, "TLS_FAILED", "it ended the handshake with an alert", name);
    }
}

void eski_tls_count_failure(struct esk_connection *connection) {
    const struct eski_tls *tls = connection->tls;
    if (!tls->offers_tls) {
        return;
    }
    if (tls->plain_alert != 0) {
        count_alert(connection, (gnutls_alert_description_t)tls->plain_alert);
        return;
    }
    switch (tls->result) {
    case GNUTLS_E_PREMATURE_TERMINATION:
    case GNUTLS_E_SESSION_EOF:
    case GNUTLS_E_PULL_ERROR:
    case GNUTLS_E_PUSH_ERROR:
        break;
    case GNUTLS_E_FATAL_ALERT_RECEIVED:
        count_alert(connection, gnutls_alert_get(tls->session));
        break;
    case GNUTLS_E_NO_CERTIFICATE_FOUND:
    case GNUTLS_E_CERTIFICATE_REQUIRED:
        count(connection, "TLS_CLIENT_CERTIFICATE_MISSING", "it sent no client certificate",
              nullptr);
        break;
    case GNUTLS_E_CERTIFICATE_ERROR:
    case GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR:
        count(connection, "TLS_CLIENT_CERTIFICATE_INVALID",
              "its client certificate did not pass verification",
              esk_client_certificate_fault(tls->session));
        break;
    case GNUTLS_E_UNSUPPORTED_VERSION_PACKET:
    case GNUTLS_E_NO_CIPHER_SUITES:
    case GNUTLS_E_UNKNOWN_CIPHER_SUITE:
        count(connection, "TLS_INCOMPATIBLE", "it offered no version or cipher that is allowed",
              nullptr);
        break;
    default:
        count(connection, "TLS_FAILED", "GnuTLS reported", gnutls_strerror(tls->result));
    }
}
