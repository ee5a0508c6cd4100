/* SPDX-License-Identifier: Apache-2.0 */
/* Client ids of Kafka's protocol. The function is pure, and any thread may call it. */
#ifndef ESK_MODEL_CLIENT_ID_H
#define ESK_MODEL_CLIENT_ID_H

#include "base/bytes.h"

/* Returns the start of a client id that all instances of an application share: the id without its
 * trailing numbers and UUIDs, and without the separators (- _ . : # @ / and space) before them.
 * Java's "producer-17" gives "producer". The result is empty if the id has nothing else. */
struct esk_slice esk_client_id_stem(struct esk_slice id);

#endif
