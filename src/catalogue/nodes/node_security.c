/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the nodes' security settings; see node_security.h. */
#include "catalogue/nodes/node_security.h"

/* Returns the settings without those of single listeners. */
static struct esk_slice summary_of(const char *settings) {
    const char *end = strstr(settings, ESK_LISTENER_SECURITY_START);
    return end != nullptr ? esk_slice(settings, (size_t)(end - settings))
                          : esk_slice_text(settings);
}

struct esk_catalogue_change esk_node_security_entry(uint32_t node, struct esk_slice settings) {
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_SECURITY,
                                         .node_security = {node, settings}};
}

bool esk_node_requires_auth(const struct esk_node *node) {
    static const char start[] = "auth=required";
    return node->security != nullptr && strncmp(node->security, start, sizeof start - 1) == 0;
}

/* Returns whether the settings say that listeners differ, but not how, as release 0.4 stored them.
 */
static bool lacks_listeners(const char *settings) {
    return strstr(settings, "-listeners=some") != nullptr &&
           strstr(settings, ESK_LISTENER_SECURITY_START) == nullptr;
}

static bool agree(const struct esk_node *a, const struct esk_node *b) {
    if (a->security == nullptr || b->security == nullptr) {
        return false;
    }
    return lacks_listeners(a->security) || lacks_listeners(b->security)
               ? esk_slice_equal(summary_of(a->security), summary_of(b->security))
               : strcmp(a->security, b->security) == 0;
}

bool esk_node_security_differs(const struct esk_nodes *nodes, const struct esk_node *node) {
    const struct esk_node *usual = node;
    uint32_t best = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        uint32_t score = esk_node_requires_auth(&nodes->all[i]);
        for (uint32_t j = 0; j < nodes->count; j++) {
            score += agree(&nodes->all[i], &nodes->all[j]) ? 2 : 0;
        }
        if (score > best) {
            best = score;
            usual = &nodes->all[i];
        }
    }
    return node->security != nullptr && !agree(node, usual);
}
