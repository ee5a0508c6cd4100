/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the entries that change the cluster's members and feature level; see nodes.h. */
#include "catalogue/nodes/nodes.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "catalogue/kinds_private.h"
#include "model/feature_level.h"
#include "platform/network.h"
#include "transport/kinds.h"

#include <stdlib.h>

void esk_nodes_init(struct esk_nodes *nodes) {
    *nodes = (struct esk_nodes){.next_id = ESK_FIRST_NODE};
}

static void free_texts(struct esk_node *node) {
    free(node->address);
    free(node->rack);
    free(node->http);
    free(node->binary);
    free(node->kafka);
}

static void free_node(struct esk_node *node) {
    free_texts(node);
    free(node->listeners);
    free(node->name);
    free(node->security);
    free(node->version);
    free(node->commit);
}

void esk_nodes_fini(struct esk_nodes *nodes) {
    for (uint32_t i = 0; i < nodes->count; i++) {
        free_node(&nodes->all[i]);
    }
}

const struct esk_node *esk_nodes_find(const struct esk_nodes *nodes, uint32_t id) {
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (nodes->all[i].id == id) {
            return &nodes->all[i];
        }
    }
    return nullptr;
}

bool esk_node_is_eligible(const struct esk_node *node) {
    return node->state == ESK_NODE_ACTIVE || node->state == ESK_NODE_DRAINING;
}

uint32_t esk_nodes_eligible_count(const struct esk_nodes *nodes) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        count += esk_node_is_eligible(&nodes->all[i]);
    }
    return count > 0 ? count : 1;
}

bool esk_node_has_name(const struct esk_node *node, const char *name) {
    return node->name != nullptr && strcmp(node->name, name) == 0;
}

const struct esk_node *esk_nodes_successor(const struct esk_nodes *nodes,
                                           const struct esk_node *node) {
    for (uint32_t i = nodes->count; node->name != nullptr && i-- > 0;) {
        const struct esk_node *later = &nodes->all[i];
        if (later->id > node->id && esk_node_is_eligible(later) &&
            esk_node_has_name(later, node->name)) {
            return later;
        }
    }
    return nullptr;
}

struct esk_catalogue_change esk_node_description(const struct esk_node *node) {
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_DESCRIBED,
                                         .node_described = {
                                             .node = node->id,
                                             .state = (uint8_t)node->state,
                                             .level = node->level,
                                             .token = node->token,
                                             .address = esk_slice_text(node->address),
                                             .rack = esk_slice_text(node->rack),
                                             .http = esk_slice_text(node->http),
                                             .binary = esk_slice_text(node->binary),
                                             .kafka = esk_slice_text(node->kafka),
                                         }};
}

struct esk_catalogue_change esk_node_listeners_entry(uint32_t node, const char *listeners) {
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_LISTENERS,
                                         .node_listeners = {node, esk_slice_text(listeners)}};
}

struct esk_catalogue_change esk_node_version_entry(uint32_t node, const char *version,
                                                   const char *commit, uint64_t memory_bytes) {
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_NODE_VERSION,
        .node_version = {node, esk_slice_text(version), esk_slice_text(commit), memory_bytes}};
}

static enum esk_err fail_inconsistent(struct esk_error *error, const char *what, uint32_t node) {
    return esk_fail(error, ESK_ERR_CORRUPT, "the catalogue entry is inconsistent: %s (node %u)",
                    what, node);
}

static char *copy_text(struct esk_slice text) {
    return esk_text_format("%.*s", (int)text.size, text.size > 0 ? (const char *)text.data : "");
}

static enum esk_err apply_described(struct esk_nodes *nodes,
                                    const struct esk_catalogue_node_described *entry,
                                    struct esk_error *error) {
    const struct esk_node *known = esk_nodes_find(nodes, entry->node);
    if (entry->state > ESK_NODE_REMOVING || entry->address.size > ESK_ADDRESS_BYTES_MAX) {
        return fail_inconsistent(error, "the node's state or address is invalid", entry->node);
    }
    if (known == nullptr && (entry->node < nodes->next_id || entry->node >= INT32_MAX ||
                             nodes->count == ESK_NODES_MAX)) {
        return fail_inconsistent(error, "the id was used before, or there are too many nodes",
                                 entry->node);
    }
    struct esk_node *node = &nodes->all[known != nullptr ? known - nodes->all : nodes->count];
    if (known != nullptr) {
        free_texts(node);
    } else {
        nodes->count++;
        nodes->next_id = entry->node + 1;
    }
    *node = (struct esk_node){
        .id = entry->node,
        .state = entry->state,
        .level = entry->level,
        .token = entry->token,
        .name = known != nullptr ? known->name : nullptr,
        .security = known != nullptr ? known->security : nullptr,
        .version = known != nullptr ? known->version : nullptr,
        .commit = known != nullptr ? known->commit : nullptr,
        .memory_bytes = known != nullptr ? known->memory_bytes : 0,
        .address = copy_text(entry->address),
        .rack = copy_text(entry->rack),
        .http = copy_text(entry->http),
        .binary = copy_text(entry->binary),
        .kafka = copy_text(entry->kafka),
        .listeners = known != nullptr ? known->listeners : esk_text_copy(""),
    };
    return ESK_OK;
}

static enum esk_err apply_listeners(struct esk_nodes *nodes,
                                    const struct esk_catalogue_node_listeners *entry,
                                    struct esk_error *error) {
    const struct esk_node *known = esk_nodes_find(nodes, entry->node);
    if (known == nullptr) {
        return fail_inconsistent(error, "it sets the listeners of an unknown node", entry->node);
    }
    struct esk_node *node = &nodes->all[known - nodes->all];
    free(node->listeners);
    node->listeners = copy_text(entry->listeners);
    return ESK_OK;
}

static enum esk_err apply_named(struct esk_nodes *nodes,
                                const struct esk_catalogue_node_named *entry,
                                struct esk_error *error) {
    const struct esk_node *known = esk_nodes_find(nodes, entry->node);
    if (known == nullptr || entry->name.size == 0) {
        return fail_inconsistent(error, "the node is unknown, or its name is invalid", entry->node);
    }
    struct esk_node *node = &nodes->all[known - nodes->all];
    free(node->name);
    node->name = copy_text(entry->name);
    return ESK_OK;
}

static enum esk_err apply_security(struct esk_nodes *nodes,
                                   const struct esk_catalogue_node_security *entry,
                                   struct esk_error *error) {
    const struct esk_node *known = esk_nodes_find(nodes, entry->node);
    if (known == nullptr) {
        return fail_inconsistent(error, "it has security settings for an unknown node",
                                 entry->node);
    }
    struct esk_node *node = &nodes->all[known - nodes->all];
    free(node->security);
    node->security = copy_text(entry->settings);
    return ESK_OK;
}

static enum esk_err apply_version(struct esk_nodes *nodes,
                                  const struct esk_catalogue_node_version *entry,
                                  struct esk_error *error) {
    const struct esk_node *known = esk_nodes_find(nodes, entry->node);
    if (known == nullptr) {
        return fail_inconsistent(error, "it sets the version of an unknown node", entry->node);
    }
    struct esk_node *node = &nodes->all[known - nodes->all];
    free(node->version);
    free(node->commit);
    node->version = copy_text(entry->release);
    node->commit = copy_text(entry->commit);
    node->memory_bytes = entry->memory_bytes;
    return ESK_OK;
}

static enum esk_err apply_removed(struct esk_nodes *nodes, uint32_t id, struct esk_error *error) {
    const struct esk_node *node = esk_nodes_find(nodes, id);
    if (node == nullptr) {
        return fail_inconsistent(error, "the node to remove does not exist", id);
    }
    size_t at = (size_t)(node - nodes->all);
    free_node(&nodes->all[at]);
    nodes->count--;
    memmove(nodes->all + at, nodes->all + at + 1, (nodes->count - at) * sizeof(*node));
    return ESK_OK;
}

enum esk_err esk_nodes_apply(struct esk_nodes *nodes, const struct esk_catalogue_change *change,
                             struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_NODE_DESCRIBED:
        return apply_described(nodes, &change->node_described, error);
    case ESK_CATALOGUE_NODE_LISTENERS:
        return apply_listeners(nodes, &change->node_listeners, error);
    case ESK_CATALOGUE_NODE_NAMED:
        return apply_named(nodes, &change->node_named, error);
    case ESK_CATALOGUE_NODE_SECURITY:
        return apply_security(nodes, &change->node_security, error);
    case ESK_CATALOGUE_NODE_VERSION:
        return apply_version(nodes, &change->node_version, error);
    case ESK_CATALOGUE_STOP_RESERVED:
        nodes->stop_reservation = change->stop_reserved;
        return ESK_OK;
    case ESK_CATALOGUE_CLUSTER_FOUNDED:
        nodes->rebuild_after_ms = change->cluster_founded.rebuild_after_ms;
        return ESK_OK;
    case ESK_CATALOGUE_NODE_REMOVED:
        return apply_removed(nodes, change->node_removed.node, error);
    case ESK_CATALOGUE_LEVEL_RAISED:
        if (change->level_raised.level > esk_feature_level()) {
            return esk_fail(error, ESK_ERR_VERSION,
                            "the cluster has feature level %u; this program knows level %u, so "
                            "upgrade this node",
                            change->level_raised.level, esk_feature_level());
        }
        nodes->level = change->level_raised.level;
        return ESK_OK;
    case ESK_CATALOGUE_NOT_OF_NODES:
        break;
    }
    eski_kind_misrouted(change);
}

uint32_t esk_nodes_common_level(const struct esk_nodes *nodes) {
    uint32_t level = esk_feature_level();
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (nodes->all[i].level >= ESK_BASELINE_LEVEL) {
            level = ESK_MIN(nodes->all[i].level, level);
        }
    }
    return level;
}
