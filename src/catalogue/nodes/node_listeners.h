/* SPDX-License-Identifier: Apache-2.0 */
/* The list of a node's client listeners, as the catalogue stores it. An example is
 * "inside=kafka://node-1:9092 outside=kafka://localhost:19092". Any thread may call these
 * functions. */
#pragma once

#include "base/memory.h"

struct esk_node_listener {
    struct esk_slice name;
    struct esk_slice protocol; /* "http", "binary" or "kafka". */
    struct esk_slice address;  /* HOST:PORT */
};

/* Appends a listener to a list. No text may contain a space, and the name may not contain '='. */
void esk_node_listeners_add(struct esk_buffer *list, const char *name, const char *protocol,
                            const char *address);
/* Reads the listener at *rest and advances *rest. The result borrows from the list. Returns false
 * at the end of the list, and at a malformed item. */
bool esk_node_listeners_next(const char **rest, struct esk_node_listener *listener);
