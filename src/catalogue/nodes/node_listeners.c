/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads the list of a node's client listeners; see node_listeners.h. */
#include "catalogue/nodes/node_listeners.h"

#include <string.h>

void esk_node_listeners_add(struct esk_buffer *list, const char *name, const char *protocol,
                            const char *address) {
    esk_buffer_format(list, "%s%s=%s://%s", list->size > 0 ? " " : "", name, protocol, address);
}

/* Takes the text up to `separator`, which must follow before the next space. */
static bool take(const char **rest, const char *separator, struct esk_slice *text) {
    const char *end = strstr(*rest, separator);
    if (end == nullptr || end >= *rest + strcspn(*rest, " ")) {
        return false;
    }
    *text = esk_slice(*rest, (size_t)(end - *rest));
    *rest = end + strlen(separator);
    return true;
}

bool esk_node_listeners_next(const char **rest, struct esk_node_listener *listener) {
    *rest += strspn(*rest, " ");
    if (!take(rest, "=", &listener->name) || !take(rest, "://", &listener->protocol)) {
        return false;
    }
    listener->address = esk_slice(*rest, strcspn(*rest, " "));
    *rest += listener->address.size;
    return true;
}
