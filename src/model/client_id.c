/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the parts of a client id that change with each instance; see client_id.h. */
#include "model/client_id.h"

#include "base/hash.h"

#include <ctype.h>

/* Returns the size of `form` if the id ends with it, and otherwise 0. An x is any hex digit. */
static size_t match_end(struct esk_slice id, const char *form) {
    size_t size = strlen(form);
    if (id.size < size) {
        return 0;
    }
    const uint8_t *end = id.data + id.size - size;
    for (size_t i = 0; i < size; i++) {
        if (form[i] == 'x' ? !isxdigit(end[i]) : end[i] != (uint8_t)form[i]) {
            return 0;
        }
    }
    return size;
}

static size_t suffix_size(struct esk_slice id) {
    size_t size = match_end(id, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx");
    size = size > 0 ? size : match_end(id, "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx");
    if (size > 0) {
        return size;
    }
    while (size < id.size && isdigit(id.data[id.size - 1 - size])) {
        size++;
    }
    return size;
}

static bool is_separator(uint8_t byte) {
    return byte != 0 && strchr("-_.:#@/ ", byte) != nullptr;
}

struct esk_slice esk_client_id_stem(struct esk_slice id) {
    for (size_t size; (size = suffix_size(id)) > 0;) {
        id.size -= size;
        while (id.size > 0 && is_separator(id.data[id.size - 1])) {
            id.size--;
        }
    }
    return id;
}

uint64_t esk_client_key(struct esk_slice id, struct esk_slice host) {
    return esk_hash128(id.data, id.size, esk_hash128(host.data, host.size, 0).low).low;
}
