/* SPDX-License-Identifier: Apache-2.0 */
/* Closes the connections that a removed authority has admitted. The file may still have another
 * authority for a client, such as a renewed or a cross-signed one, so each client's chain is
 * verified again. A helper thread does that with a copy of the chain, while the connection keeps
 * working. A handshake in progress still uses the old authorities, and is aborted. */
#include "server/connection/tls_private.h"

#include "base/hash.h"
#include "client/x509/paths.h"
#include "security/certificates.h"

#include <stdlib.h>

struct check {
    struct esk_connection *connection;     /* A reference. */
    struct esk_certificates *certificates; /* A reference. */
    struct esk_mail mail;
    bool is_trusted;
    unsigned count;
    gnutls_datum_t chain[]; /* Owned. */
};

static void on_checked(struct esk_mail *mail) {
    struct check *check = ESK_CONTAINER(mail, struct check, mail);
    struct esk_connection *connection = check->connection;
    if (!check->is_trusted && esk_connection_is_open(connection)) {
        char address[ESK_PEER_TEXT_BYTES];
        esk_peer_format(&connection->peer, address);
        ESK_LOG(connection->shard->server->options.log, ESK_LOG_WARN, "connection-closed",
                "the authority of the client's certificate was removed from tls-client-ca",
                esk_field_text("door", connection->listener->protocol_name ?: ""),
                esk_field_text("client", address));
        esk_connection_abort(connection);
    }
    while (check->count > 0) {
        free(check->chain[--check->count].data);
    }
    esk_certificates_release(check->certificates);
    free(check);
    esk_connection_release(connection);
}

static void check_on_helper(struct esk_mail *mail) {
    struct check *check = ESK_CONTAINER(mail, struct check, mail);
    check->is_trusted = esk_x509_has_authority(esk_certificates_credentials(check->certificates),
                                               check->chain, check->count);
    mail->run = on_checked;
    esk_post(&check->connection->shard->loop->executor, mail);
}

static void start_check(struct esk_connection *connection, struct esk_certificates *certificates) {
    unsigned count = 0;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(connection->tls->session, &count);
    if (chain == nullptr || count == 0) {
        return; /* No authority has admitted this client. */
    }
    struct check *check = esk_alloc_zeroed(1, sizeof *check + count * sizeof *chain);
    for (unsigned i = 0; i < count; i++) {
        check->chain[i].data = memcpy(esk_alloc(chain[i].size), chain[i].data, chain[i].size);
        check->chain[i].size = chain[i].size;
    }
    check->count = count;
    check->connection = connection;
    check->certificates = esk_certificates_retain(certificates);
    check->mail.run = check_on_helper;
    esk_connection_retain(connection);
    esk_compute_pool_post(connection->shard->server->options.compute, ESK_WORK_HANDSHAKES,
                          esk_hash64(connection->peer.bytes, ESK_PEER_BYTES), &check->mail);
}

void eski_tls_check_clients(struct eski_shard *shard, const struct esk_listener *listener,
                            struct esk_certificates *certificates) {
    for (struct esk_link *link = shard->connections.next; link != &shard->connections;
         link = link->next) {
        struct esk_connection *connection = ESK_CONTAINER(link, struct esk_connection, link);
        const struct eski_tls *tls = connection->tls;
        if (connection->listener != listener || !esk_connection_is_open(connection) ||
            tls == nullptr || tls->certificates == certificates) {
            continue;
        }
        if (tls->state == ESKI_TLS_ESTABLISHED) {
            start_check(connection, certificates);
        } else {
            esk_connection_abort(connection);
        }
    }
}
