/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's members in the catalogue. The list is empty in a broker that never ran with
 * --cluster-bind. Each copy is used by one thread only. */
#pragma once

#include "model/entries.h"
#include "model/limits.h"

#define ESK_FIRST_NODE 1

/* The values are stored on disk. */
enum esk_node_state : uint8_t {
    ESK_NODE_JOINING = 0, /* The node has an id, but has not served yet. */
    ESK_NODE_ACTIVE = 1,
    /* The node's replicas move to other nodes, except those that no other node can take. */
    ESK_NODE_DRAINING = 2,
    ESK_NODE_REMOVING = 3,
};

struct esk_node {
    uint32_t id;
    enum esk_node_state state;
    uint32_t level;
    uint64_t token;
    char *name;                                   /* nullptr if the node has no name. */
    char *address, *rack, *http, *binary, *kafka; /* Each may be empty. */
    char *listeners;        /* See node_listeners.h. It is empty unless the node uses --listener. */
    char *security;         /* See node_security.h. It is nullptr until the node has recorded it. */
    char *version, *commit; /* Both are nullptr until the node has recorded them. */
    uint64_t memory_bytes;  /* Its --memory, or 0 without peers or until it is recorded. */
};

struct esk_nodes {
    struct esk_node all[ESK_NODES_MAX]; /* Sorted by id. */
    uint32_t count;
    uint32_t next_id;
    uint32_t level;            /* The cluster's feature level; 0 without members. */
    uint64_t rebuild_after_ms; /* The cluster's default for --rebuild-after. */
    struct esk_catalogue_stop_reserved stop_reservation; /* Its node is 0 if there is none. */
};

void esk_nodes_init(struct esk_nodes *nodes);
void esk_nodes_fini(struct esk_nodes *nodes);

/* Returns nullptr for an unknown id. */
const struct esk_node *esk_nodes_find(const struct esk_nodes *nodes, uint32_t id);
/* Returns whether the node counts towards the possible number of replicas: it is active or
 * draining. The count of such nodes is reported as at least 1. */
bool esk_node_is_eligible(const struct esk_node *node);
uint32_t esk_nodes_eligible_count(const struct esk_nodes *nodes);
bool esk_node_has_name(const struct esk_node *node, const char *name);
/* Returns the eligible node that replaces `node`, or nullptr: the newest later node of that name.
 */
const struct esk_node *esk_nodes_successor(const struct esk_nodes *nodes,
                                           const struct esk_node *node);
/* Returns the entry that describes the node. The entry borrows from *node. */
struct esk_catalogue_change esk_node_description(const struct esk_node *node);
/* Returns the entry that lists a node's listeners. The entry borrows `listeners`. */
struct esk_catalogue_change esk_node_listeners_entry(uint32_t node, const char *listeners);
/* Returns the entry that records what a node runs. The entry borrows both texts. */
struct esk_catalogue_change esk_node_version_entry(uint32_t node, const char *version,
                                                   const char *commit, uint64_t memory_bytes);

/* Applies a change. Returns ESK_ERR_CORRUPT if it is inconsistent with the state, and
 * ESK_ERR_VERSION for a feature level above this program's. */
enum esk_err esk_nodes_apply(struct esk_nodes *nodes, const struct esk_catalogue_change *change,
                             struct esk_error *error);

/* Returns the highest level that all members have recorded as supported, up to this program's.
 * A member that has last run a release before the previous one does not count. It is refused until
 * it is upgraded, and this node already writes formats that it cannot read. */
uint32_t esk_nodes_common_level(const struct esk_nodes *nodes);
