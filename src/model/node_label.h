/* SPDX-License-Identifier: Apache-2.0 */
/* How messages refer to a node. Ids follow the order of joining, so an id alone can suggest the
 * wrong machine. */
#pragma once

#include <stdint.h>
#include <stdio.h>

struct esk_node_label {
    char text[160];
};

/* Returns "oak (node 2)", or "node 2" if `name` is nullptr or empty. A node without a name goes by
 * its address. A long name is cut between two characters. */
static inline struct esk_node_label esk_node_label(uint32_t node, const char *name) {
    struct esk_node_label label;
    int size = 0;
    while (name != nullptr && name[size] != '\0' && size < 128) {
        size++;
    }
    while (size > 0 && (name[size] & 0xc0) == 0x80) {
        size--;
    }
    if (size == 0) {
        snprintf(label.text, sizeof(label.text), "node %u", node);
    } else {
        snprintf(label.text, sizeof(label.text), "%.*s (node %u)", size, name, node);
    }
    return label;
}
