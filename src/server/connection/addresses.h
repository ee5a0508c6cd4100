/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the connections of each client address, for protocol servers that limit them. All shards
 * share one table. Its lock is taken only when a connection opens or closes, never for a
 * request. */
#pragma once

#include "server/connection/connection.h"

#include "observe/limits.h"

struct esk_addresses;
/* Creates a table that allows each address connections_max connections. Usage and refusals are
 * reported under `limit`. */
struct esk_addresses *esk_addresses_create(uint32_t connections_max, enum esk_limit limit);
/* Frees the table. Every counted connection must have left. */
void esk_addresses_destroy(struct esk_addresses *addresses);

/* Counts a new connection of `peer`. Returns false, and counts nothing, if the address is at its
 * limit. Any thread may call it. */
bool esk_addresses_enter(struct esk_addresses *addresses, const struct esk_peer *peer);
/* Stops counting a connection that esk_addresses_enter accepted. Any thread may call it. */
void esk_addresses_leave(struct esk_addresses *addresses, const struct esk_peer *peer);
