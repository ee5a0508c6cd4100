/* SPDX-License-Identifier: Apache-2.0 */
/* Client ids of Kafka's protocol. The functions are pure, and any thread may call them. */
#pragma once

#include "base/bytes.h"

/* Returns the start of a client id that all instances of an application share: the id without its
 * trailing numbers and UUIDs, and without the separators (- _ . : # @ / and space) before them.
 * Java's "producer-17" gives "producer". The result is empty if the id has nothing else. */
struct esk_slice esk_client_id_stem(struct esk_slice id);
/* Returns a hash of a whole client id and its host, which is the same on every node. */
uint64_t esk_client_key(struct esk_slice id, struct esk_slice host);
