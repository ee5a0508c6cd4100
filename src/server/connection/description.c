/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps each connection's user, client id, software and traffic, and lists a shard's connections
 * for the broker (broker/report/connections.h). */
#include "server/connection/description.h"

#include "base/min_max.h"
#include "runtime/long_turn.h"
#include "runtime/loop.h"
#include "security/principal.h"
#include "server/connection/connection_private.h"

#include <stdlib.h>

/* The longest text that a client can make the broker keep before it has authenticated. */
#define CLIENT_TEXT_BYTES_MAX 255

bool esk_connection_is_tls(const struct esk_connection *connection) {
    return connection->tls != nullptr;
}

void eski_connection_count(struct esk_connection *connection, enum esk_traffic traffic,
                           uint64_t amount) {
    uint64_t now_ns = esk_loop_now_ns(connection->shard->loop);
    eski_meter_add(&connection->meter, traffic, amount, now_ns);
    if (traffic == ESK_TRAFFIC_BYTES_SENT) {
        eski_account_settle(connection, now_ns);
    }
}

bool esk_connection_count_request(struct esk_connection *connection) {
    eski_connection_count(connection, ESK_TRAFFIC_REQUESTS, 1);
    return connection->meter.totals[ESK_TRAFFIC_REQUESTS] == 1;
}

static void set_text(struct esk_connection *connection, char **kept, struct esk_slice text,
                     size_t bytes_max) {
    text.size = text.size > 0 ? strnlen((const char *)text.data, ESK_MIN(text.size, bytes_max)) : 0;
    if (!esk_slice_equal(text, esk_slice_text(*kept != nullptr ? *kept : ""))) {
        connection->account = (struct esk_clients_handle){0};
        free(*kept);
        *kept = text.size > 0 ? esk_text_format("%.*s", (int)text.size, (const char *)text.data)
                              : nullptr;
    }
}

void esk_connection_set_user(struct esk_connection *connection, struct esk_slice name) {
    if (connection->claimed_user != nullptr) {
        free(connection->claimed_user);
        connection->claimed_user = nullptr;
        connection->account = (struct esk_clients_handle){0};
    }
    set_text(connection, &connection->user, name, ESK_PRINCIPAL_NAME_BYTES_MAX);
}

bool esk_connection_change_login(struct esk_connection *connection, uint64_t id) {
    bool has_changed = connection->login_id != id;
    connection->login_id = id;
    return has_changed;
}

void esk_connection_set_client_id(struct esk_connection *connection, struct esk_slice id) {
    set_text(connection, &connection->client_id, id, CLIENT_TEXT_BYTES_MAX);
}

void esk_connection_set_software(struct esk_connection *connection, struct esk_slice software) {
    set_text(connection, &connection->software, software, CLIENT_TEXT_BYTES_MAX);
}

void eski_description_free(struct esk_connection *connection) {
    free(connection->user);
    free(connection->claimed_user);
    free(connection->client_id);
    free(connection->software);
}

static const char *or_empty(const char *text) {
    return text != nullptr ? text : "";
}

void esk_connection_note_request(const struct esk_connection *connection, const char *operation) {
    esk_loop_note_request(connection->shard->loop, or_empty(connection->listener->protocol_name),
                          operation, esk_slice_text(or_empty(connection->user)),
                          connection->peer.bytes);
}

void eski_description_list(struct esk_connection_source *source, struct esk_arena *scratch,
                           struct esk_buffer *rows) {
    struct eski_shard *shard = ESK_CONTAINER(source, struct eski_shard, source);
    for (struct esk_link *link = shard->connections.next; link != &shard->connections;
         link = link->next) {
        struct esk_connection *connection = ESK_CONTAINER(link, struct esk_connection, link);
        char *address = esk_arena_alloc(scratch, ESK_PEER_TEXT_BYTES);
        esk_peer_format(&connection->peer, address);
        struct esk_connection_row row = {
            .texts = {[ESK_CONNECTION_USER] = or_empty(connection->user),
                      [ESK_CONNECTION_CLIENT_ID] = or_empty(connection->client_id),
                      [ESK_CONNECTION_SOFTWARE] = or_empty(connection->software),
                      [ESK_CONNECTION_ADDRESS] = address,
                      [ESK_CONNECTION_PROTOCOL] = or_empty(connection->listener->protocol_name),
                      [ESK_CONNECTION_LISTENER] = connection->listener->name},
            .port = connection->peer_port,
            .is_tls = connection->tls != nullptr,
        };
        eski_meter_read(&connection->meter, esk_loop_now_ns(shard->loop), &row);
        esk_buffer_append(rows, &row, sizeof row);
    }
}
