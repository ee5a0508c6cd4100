/* SPDX-License-Identifier: Apache-2.0 */
/* In a move, the nodes ask each other for their state, in rounds. Nothing changes until all
 * addresses of --join answer with the same declaration, or as empty nodes. Each node then records
 * the others' addresses. A rehearsal only marks the data directory. */
#include "broker/lifecycle/copies/declare.h"

#include "broker/cluster/copies/copy_port.h"
#include "broker/cluster/integrity/node_state.h"
#include "broker/lifecycle/layout.h"
#include "broker/tier/place.h"
#include "transport/join_request.h"

#include <stdio.h>
#include <stdlib.h>

#define LABEL_BYTES_MAX 63
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_-"

/* A node with data that has answered at an address of --join. */
struct peer {
    char address[ESK_ADDRESS_BYTES_MAX + 1]; /* The address that it advertises. */
    struct eski_copy_response state;
};

struct declaring {
    struct esk_platform *platform;
    const char *folder;
    struct eski_copy_port port;
    struct eski_declarations declarations;
    struct eski_layout layout;
    struct peer peers[ESK_NODES_MAX - 1];
    size_t peer_count;
};

static bool has_purpose(const char *declaration, const char *purpose) {
    size_t size = strlen(purpose);
    return strncmp(declaration, purpose, size) == 0 && declaration[size] == ':';
}

enum esk_err esk_copy_declaration_check(const char *declaration, struct esk_error *error) {
    /* A value for a restore, which release 0.11 has carried out, may remain in the options. */
    if (has_purpose(declaration, "restore") || has_purpose(declaration, "move") ||
        has_purpose(declaration, "rehearsal")) {
        const char *label = strchr(declaration, ':') + 1;
        size_t size = strspn(label, LABEL_CHARACTERS);
        if (size > 0 && size <= LABEL_BYTES_MAX && label[size] == '\0') {
            return ESK_OK;
        }
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "--declare-copy must be move:LABEL or rehearsal:LABEL. The "
                    "label, such as today's date, has 1 to %d letters, digits or any of . : _ -",
                    LABEL_BYTES_MAX);
}

static enum esk_err record(struct declaring *declaring, struct esk_error *error) {
    struct eski_declarations *declarations = &declaring->declarations;
    eski_declarations_add(declarations, declaring->port.declaration);
    declarations->is_rehearsal |= has_purpose(declaring->port.declaration, "rehearsal");
    return eski_declarations_store(declaring->platform, declaring->folder, declarations, error);
}

/* --- One round of requests --- */

static bool is_of_own_cluster(const struct declaring *declaring,
                              const struct eski_copy_response *state) {
    return memcmp(&state->cluster, &declaring->layout.cluster, sizeof(state->cluster)) == 0;
}

static enum esk_err add_peer(struct declaring *declaring, const char *address,
                             const struct eski_copy_response *state, struct esk_error *error) {
    struct peer peer = {.state = *state};
    if (state->role == ESKI_COPY_EMPTY || state->token == declaring->port.own.token) {
        return ESK_OK;
    }
    if (!state->has_declaration) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "the node at %s runs without --declare-copy %s. If it is part of the copy, "
                        "restart it with that option. If it is in use, correct --join, or start "
                        "this node without the option",
                        address, declaring->port.declaration);
    }
    if (!is_of_own_cluster(declaring, state)) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "the node at %s has another cluster's data; correct --join or the volumes. "
                        "If that cluster was recovered without this node, start this node with an "
                        "empty data directory",
                        address);
    }
    snprintf(peer.address, sizeof(peer.address), "%.*s", (int)state->payload.size,
             (const char *)state->payload.data);
    bool is_duplicate = state->node == declaring->layout.node;
    for (size_t i = 0; i < declaring->peer_count; i++) {
        if (strcmp(declaring->peers[i].address, peer.address) == 0) {
            return ESK_OK; /* --join has two names for this peer. */
        }
        is_duplicate |= declaring->peers[i].state.node == state->node;
    }
    if (is_duplicate) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "the node at %s has the data of node %u, and so has another node; give "
                        "each node its own volume",
                        address, state->node);
    }
    if (declaring->peer_count == ESK_NODES_MAX - 1) {
        return esk_fail(error, ESK_ERR_AGAIN, "--join has more than %d nodes", ESK_NODES_MAX);
    }
    declaring->peers[declaring->peer_count++] = peer;
    return ESK_OK;
}

/* Fills in `peers`, and returns the first reason to wait. */
static enum esk_err ask_peers(struct declaring *declaring, struct esk_error *error) {
    struct eski_copy_port *port = &declaring->port;
    enum esk_err result = ESK_OK;
    declaring->peer_count = 0;
    for (size_t i = 0; i < port->address_count; i++) {
        const struct eski_copy_request request = {.verb = ESKI_COPY_DESCRIBE};
        struct eski_copy_response state;
        struct esk_error reason;
        enum esk_err err = eski_copy_port_ask(port, port->addresses[i], request, &state, &reason);
        if (err == ESK_OK) {
            err = add_peer(declaring, port->addresses[i], &state, &reason);
        }
        if (err != ESK_OK && result == ESK_OK) {
            result = esk_fail(error, ESK_ERR_AGAIN, "%s", reason.text);
        }
    }
    return result;
}

/* --- A move --- */

static void add_moved_node(struct eski_declarations *declarations, uint32_t node,
                           const char *address) {
    struct eski_moved_node *moved = &declarations->moved[declarations->moved_count++];
    moved->node = node;
    snprintf(moved->address, sizeof(moved->address), "%s", address);
}

static enum esk_err record_move(struct declaring *declaring, struct esk_error *error) {
    const struct esk_broker_options *options = declaring->port.options;
    struct eski_declarations *declarations = &declaring->declarations;
    struct eski_node_state state;
    bool is_from_copy;
    if (declaring->peer_count == 0 &&
        eski_node_state_load(declaring->platform, declaring->folder, &state, &is_from_copy,
                             error) == ESK_OK &&
        eski_node_state_peer_count(&state) > 0) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "no other node with data has answered; list the new addresses of all "
                        "nodes in --join, and check that their volumes are mounted");
    }
    declarations->moved_count = 0;
    if (options->network != nullptr) {
        add_moved_node(declarations, declaring->layout.node, options->cluster_address);
    }
    for (size_t i = 0; i < declaring->peer_count; i++) {
        add_moved_node(declarations, declaring->peers[i].state.node, declaring->peers[i].address);
    }
    if (options->tier != nullptr && options->tier->locate != nullptr) {
        esk_tier_place_record_move(declaring->platform, declaring->folder,
                                   options->tier->locate(declaring->platform, declaring->folder,
                                                         options->cluster_address));
    }
    ESK_LOG(options->log, ESK_LOG_INFO, "copy-moved",
            "the cluster continues at its new addresses; never start its old nodes again",
            esk_field_u64("nodes", declaring->peer_count + 1));
    return record(declaring, error);
}

static enum esk_err move(struct declaring *declaring, struct esk_error *error) {
    struct eski_copy_port *port = &declaring->port;
    port->own = (struct eski_copy_response){.cluster = declaring->layout.cluster,
                                            .node = declaring->layout.node};
    eski_copy_port_open(port);
    enum esk_err err;
    for (;;) {
        err = ask_peers(declaring, error);
        err = err ? err : record_move(declaring, error);
        if (err != ESK_ERR_AGAIN || port->address_count == 0) {
            break;
        }
        eski_copy_port_wait(port, error);
    }
    eski_copy_port_close(port);
    return err;
}

/* --- Deciding what there is to do --- */

static enum esk_err carry_out(struct declaring *declaring, struct esk_error *error) {
    const char *declaration = declaring->port.declaration;
    if (has_purpose(declaration, "restore")) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a start restores no volumes; remove the option, and run esker recover "
                        "unless this node is to join a running cluster");
    }
    enum esk_err err =
        eski_layout_load(declaring->platform, declaring->folder, &declaring->layout, error);
    if (err != ESK_OK) { /* The data that an empty node will get is no copy. */
        return err == ESK_ERR_NOT_FOUND ? record(declaring, error) : err;
    }
    if (has_purpose(declaration, "move")) {
        return move(declaring, error);
    }
    if (!esk_uuid_is_none(declaring->layout.cluster.bytes)) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s belongs to a node of a cluster. If it is a copy, first make it a new "
                        "cluster with esker recover. If it is in use, remove the option",
                        declaring->folder);
    }
    return record(declaring, error);
}

static enum esk_err declare_if_due(struct declaring *declaring, struct esk_error *error) {
    const char *declaration = declaring->port.declaration;
    enum esk_err err =
        eski_declarations_check_finished(&declaring->declarations, declaring->folder, error);
    if (err != ESK_OK || declaration[0] == '\0') {
        return err;
    }
    if (eski_declarations_have(&declaring->declarations, declaration)) {
        ESK_LOG(declaring->port.options->log, ESK_LOG_INFO, "copy-declared-before",
                "--declare-copy is ignored, because this data directory has carried it out; a new "
                "copy needs a new label",
                esk_field_text("declaration", declaration));
        return ESK_OK;
    }
    err = carry_out(declaring, error);
    if (err != ESK_OK) {
        esk_wrap(error, "--declare-copy %s", declaration);
    }
    return err;
}

enum esk_err esk_copy_declare(const struct esk_broker_options *options, const char *declaration,
                              bool *is_rehearsal, struct esk_error *error) {
    struct declaring declaring = {
        .platform = options->platform,
        .folder = options->data_folder,
        .port = {.options = options, .declaration = declaration != nullptr ? declaration : ""}};
    struct eski_declarations *declarations = &declaring.declarations;
    struct esk_file *lock = nullptr;
    *is_rehearsal = false;
    if (declaration == nullptr &&
        eski_declarations_load(options->platform, declaring.folder, declarations, error) ==
            ESK_OK &&
        declarations->count == 0) {
        return ESK_OK;
    }
    enum esk_err err = eski_layout_lock(options->platform, declaring.folder, &lock, error);
    err = err ? err
              : eski_declarations_load(options->platform, declaring.folder, declarations, error);
    err = err ? err : declare_if_due(&declaring, error);
    *is_rehearsal = declarations->is_rehearsal;
    esk_file_close(lock);
    return err;
}
