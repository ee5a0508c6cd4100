/* SPDX-License-Identifier: Apache-2.0 */
/* What a protocol server tells the connection layer about a client, for the list of connections.
 * These functions run in the connection's loop. They copy a text only when it has changed, and
 * shorten a very long one. */
#pragma once

#include "base/bytes.h"

struct esk_connection;

bool esk_connection_is_tls(const struct esk_connection *connection);
/* Counts a request, and returns whether it is the connection's first. */
bool esk_connection_count_request(struct esk_connection *connection);
/* Says that the running callback works for this client's request (runtime/long_turn.h). `operation`
 * must be static. */
void esk_connection_note_request(const struct esk_connection *connection, const char *operation);
void esk_connection_set_user(struct esk_connection *connection, struct esk_slice name);
/* Sets the id of the key or user that has logged in, and returns whether it has changed. */
bool esk_connection_change_login(struct esk_connection *connection, uint64_t id);
void esk_connection_set_client_id(struct esk_connection *connection, struct esk_slice id);
/* Sets the client's software, such as "librdkafka/2.3.0". */
void esk_connection_set_software(struct esk_connection *connection, struct esk_slice software);
