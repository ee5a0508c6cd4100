/* SPDX-License-Identifier: Apache-2.0 */
/* What a protocol server counts in the account of a connection's client (broker/report/clients/
 * table.h). The client is the one that description.h last described. These functions run in the
 * connection's loop, also after the connection has closed. */
#pragma once

#include "broker/report/clients/table.h"

struct esk_connection;

/* Names the user of a failed login, or none if `name` is empty. It counts as the client's user
 * until the next esk_connection_set_user. */
void esk_connection_claim_user(struct esk_connection *connection, struct esk_slice name);
/* Returns that name, or nullptr. It is valid until the user is next claimed or set. */
const char *esk_connection_claimed_user(const struct esk_connection *connection);

void esk_connection_count_topic(struct esk_connection *connection, struct esk_slice topic,
                                enum esk_clients_flow flow, uint64_t bytes);
void esk_connection_count_throttle(struct esk_connection *connection, uint64_t delay_ms,
                                   const char *reason);
void esk_connection_count_error(struct esk_connection *connection,
                                const struct esk_clients_error *error);
/* Fills in an error of the broker's own kinds. The caller adds the topic and the group. */
struct esk_clients_error esk_clients_error_of(enum esk_err err, const char *operation,
                                              const char *text);
