/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the part of `esk cluster nodes` that lists the advertised Kafka addresses and tries
 * them. A try sends ApiVersions, which needs no login, and if that fails, begins a TLS handshake.
 */
#include "base/address.h"
#include "base/min_max.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"
#include "wire/json/members.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define TRY_MS_MAX 3000
#define CORRELATION_ID 0x65736b21

struct outcome {
    bool works;
    const char *text;
};

static struct outcome ask(int fd) {
    static const uint8_t request[] = {0,   0,   0,   13, 0, 18,  0,   0,  'e',
                                      's', 'k', '!', 0,  3, 'e', 's', 'k'};
    uint8_t response[8];
    ssize_t size = send(fd, request, sizeof(request), MSG_NOSIGNAL) < 0
                       ? -1
                       : recv(fd, response, sizeof(response), MSG_WAITALL);
    if (size == sizeof(response) && esk_load_u32(response + 4) == CORRELATION_ID) {
        return (struct outcome){true, "answers"};
    }
    return (struct outcome){false, size > 0 ? "answers, but not in Kafka's protocol"
                                            : "connects, but does not answer"};
}

/* Only the handshake is tried, and with any certificate, because Kafka's clients have their own
 * authorities and credentials. */
static bool speaks_tls(int fd) {
    gnutls_certificate_credentials_t credentials = nullptr;
    gnutls_session_t session = nullptr;
    int result = GNUTLS_E_INTERNAL_ERROR;
    if (gnutls_certificate_allocate_credentials(&credentials) == 0 &&
        gnutls_init(&session, GNUTLS_CLIENT | GNUTLS_NO_SIGNAL) == 0 &&
        gnutls_set_default_priority(session) == 0 &&
        gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, credentials) == 0) {
        gnutls_transport_set_int(session, fd);
        gnutls_handshake_set_timeout(session, TRY_MS_MAX);
        result = gnutls_handshake(session);
    }
    if (session != nullptr) {
        gnutls_deinit(session);
    }
    if (credentials != nullptr) {
        gnutls_certificate_free_credentials(credentials);
    }
    return result == GNUTLS_E_SUCCESS || result == GNUTLS_E_FATAL_ALERT_RECEIVED;
}

/* Returns the socket, or -1 with errno set. */
static int connect_to(const struct addrinfo *target, uint32_t timeout_ms) {
    const struct timeval timeout = {timeout_ms / 1000, (suseconds_t)(timeout_ms % 1000) * 1000};
    int fd = socket(target->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) != 0 ||
                    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) != 0 ||
                    connect(fd, target->ai_addr, target->ai_addrlen) != 0)) {
        int cause = errno == EINPROGRESS ? ETIMEDOUT : errno;
        close(fd);
        errno = cause;
        return -1;
    }
    return fd;
}

static struct outcome try_target(const struct addrinfo *target, uint32_t timeout_ms) {
    int fd = connect_to(target, timeout_ms);
    if (fd < 0) {
        return (struct outcome){false, strerror(errno)};
    }
    struct outcome outcome = ask(fd);
    close(fd);
    if (!outcome.works && (fd = connect_to(target, timeout_ms)) >= 0) {
        outcome = speaks_tls(fd) ? (struct outcome){true, "answers with TLS"} : outcome;
        close(fd);
    }
    return outcome;
}

static struct outcome try_address(struct esk_slice address, uint32_t timeout_ms) {
    const struct esk_address split = esk_address_split(address);
    char *text = esk_text_format("%.*s", (int)split.host.size, (const char *)split.host.data);
    struct outcome outcome = {false, "is not HOST:PORT"};
    struct addrinfo *found = nullptr;
    if (split.host.size > 0 && split.port != ESK_ADDRESS_NO_PORT) {
        char port[12];
        (void)snprintf(port, sizeof port, "%d", split.port);
        int code = getaddrinfo(text, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
        outcome.text = code != 0 ? gai_strerror(code) : outcome.text;
    }
    for (const struct addrinfo *each = found; each != nullptr && !outcome.works;
         each = each->ai_next) {
        outcome = try_target(each, timeout_ms);
    }
    if (found != nullptr) {
        freeaddrinfo(found);
    }
    free(text);
    return outcome;
}

struct listing {
    struct esk_json_writer writer;
    uint32_t timeout_ms; /* 0 if the addresses are not tried. */
    size_t count, failed_count;
};

static void add_row(struct listing *listing, const struct esk_json_value *node,
                    struct esk_slice listener, struct esk_slice address) {
    struct esk_json_writer *writer = &listing->writer;
    listing->count++;
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "node", esk_json_field_number(node, "node"));
    esk_json_add_string(writer, "listener", listener);
    esk_json_add_string(writer, "address", address);
    if (listing->timeout_ms > 0) {
        const struct outcome outcome = try_address(address, listing->timeout_ms);
        listing->failed_count += !outcome.works;
        esk_json_write_key(writer, "works");
        esk_json_write_bool(writer, outcome.works);
        esk_json_add_text(writer, "result", outcome.text);
    }
    esk_json_close_object(writer);
}

static void add_node(struct listing *listing, const struct esk_json_value *node) {
    size_t before = listing->count;
    struct esk_json_iterator listeners = esk_json_field_elements(node, "listeners");
    for (struct esk_json_value each; esk_json_next_element(&listeners, &each);) {
        if (esk_slice_equal(esk_json_field_text(&each, "protocol"), esk_slice_text("kafka"))) {
            add_row(listing, node, esk_json_field_text(&each, "name"),
                    esk_json_field_text(&each, "address"));
        }
    }
    if (listing->count == before && esk_json_field_text(node, "kafka").size > 0) {
        add_row(listing, node, esk_slice_text("kafka"), esk_json_field_text(node, "kafka"));
    }
}

static void print_rows(struct esk_buffer *out, struct esk_buffer *json, bool tries) {
    const struct esk_column columns[] = {{">NODE", "node", false},
                                         {"KAFKA LISTENER", "listener", false},
                                         {"ADVERTISED", "address", false},
                                         {tries ? "FROM HERE" : nullptr, "result", false},
                                         {0}};
    struct esk_json_document *document = esk_json_document_create();
    struct esk_json_value root;
    struct esk_error error;
    if (esk_json_document_parse(document, esk_buffer_slice(json), &root, &error) == ESK_OK) {
        esk_listing_print(out, &root, &(struct esk_listing){"kafka_addresses", columns});
    }
    esk_json_document_destroy(document);
}

/* Writes the rows of all nodes as a JSON object. */
static struct listing list_addresses(const struct esk_json_value *cluster, uint32_t timeout_ms,
                                     struct esk_buffer *json, size_t *node_count) {
    struct listing listing = {.writer = esk_json_writer(json), .timeout_ms = timeout_ms};
    esk_json_open_object(&listing.writer);
    esk_json_write_key(&listing.writer, "kafka_addresses");
    esk_json_open_array(&listing.writer);
    struct esk_json_iterator nodes = esk_json_field_elements(cluster, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node); ++*node_count) {
        add_node(&listing, &node);
    }
    esk_json_close_array(&listing.writer);
    esk_json_close_object(&listing.writer);
    esk_buffer_u8(json, '\n');
    return listing;
}

void esk_cluster_print_kafka(struct esk_buffer *out, const struct esk_json_value *cluster) {
    struct esk_buffer json = {0};
    size_t node_count = 0;
    if (list_addresses(cluster, 0, &json, &node_count).count > node_count) {
        esk_buffer_u8(out, '\n');
        print_rows(out, &json, false);
    }
    esk_buffer_fini(&json);
}

int esk_cluster_try_kafka(struct esk_session *session, const struct esk_json_value *cluster) {
    struct esk_buffer json = {0};
    size_t node_count = 0;
    const struct listing listing = list_addresses(
        cluster, ESK_MIN(session->client.timeout_ms, (uint32_t)TRY_MS_MAX), &json, &node_count);
    if (session->is_json) {
        esk_buffer_append(&session->out, json.data, json.size);
    } else if (listing.count > 0) {
        const bool shows_results = true;
        print_rows(&session->out, &json, shows_results);
    } else {
        esk_buffer_append_text(
            &session->out,
            "No Kafka address is advertised. A single broker then names the "
            "address at which each client has reached it.\n"
            "Its log has the port, by default 9092, in the event listening with door=kafka.\n");
    }
    esk_buffer_fini(&json);
    int code = esk_session_flush(session);
    if (listing.failed_count != 0) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "Kafka clients on this host cannot use %zu of %zu addresses; check "
                               "--advertise-kafka or advertise= in --listener, and the network",
                               listing.failed_count, listing.count);
    }
    return code;
}
