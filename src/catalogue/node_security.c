/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the nodes' security settings; see node_security.h. */
#include "catalogue/node_security.h"

struct esk_catalogue_change esk_node_security_entry(uint32_t node, const char *settings) {
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_SECURITY,
                                         .node_security = {node, esk_slice_text(settings)}};
}

bool esk_node_requires_auth(const struct esk_node *node) {
    static const char start[] = "auth=required";
    return node->security != NULL && strncmp(node->security, start, sizeof start - 1) == 0;
}

static bool agree(const struct esk_node *a, const struct esk_node *b) {
    return a->security != NULL && b->security != NULL && strcmp(a->security, b->security) == 0;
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
    return node->security != NULL && !agree(node, usual);
}
