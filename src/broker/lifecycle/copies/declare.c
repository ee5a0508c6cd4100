/* SPDX-License-Identifier: Apache-2.0 */
/* The nodes of a declared copy ask each other for their state, in rounds. Nothing changes until all
 * addresses of --join answer with the same declaration, or as empty nodes.
 *
 * In a move, each node then records the others' addresses. In a restore or rehearsal, the node with
 * the most log entries collects the best replicas, and founds a new cluster from them as --restore
 * does. Once that cluster runs, the other nodes set aside what it has not taken over, delete their
 * replicas, and join it. */
#include "broker/lifecycle/copies/declare.h"

#include "broker/cluster/integrity/node_state.h"
#include "broker/lifecycle/copies/declare_private.h"
#include "broker/lifecycle/merge_private.h"
#include "broker/lifecycle/start.h"
#include "broker/tier/place.h"

#include <stdio.h>
#include <stdlib.h>

#define LABEL_BYTES_MAX 63
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_-"

static bool has_purpose(const char *declaration, const char *purpose) {
    size_t size = strlen(purpose);
    return strncmp(declaration, purpose, size) == 0 && declaration[size] == ':';
}

enum esk_err esk_copy_declaration_check(const char *declaration, struct esk_error *error) {
    if (has_purpose(declaration, "restore") || has_purpose(declaration, "move") ||
        has_purpose(declaration, "rehearsal")) {
        const char *label = strchr(declaration, ':') + 1;
        size_t size = strspn(label, LABEL_CHARACTERS);
        if (size > 0 && size <= LABEL_BYTES_MAX && label[size] == '\0') {
            return ESK_OK;
        }
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "--declare-copy must be restore:LABEL, move:LABEL or rehearsal:LABEL. The "
                    "label, such as today's date, has 1 to %d letters, digits or any of . : _ -",
                    LABEL_BYTES_MAX);
}

static bool is_move(const struct eski_declaring *declaring) {
    return has_purpose(declaring->port.declaration, "move");
}

enum esk_err eski_declaring_record(struct eski_declaring *declaring, enum eski_restore_stage stage,
                                   struct esk_error *error) {
    struct eski_declarations *declarations = &declaring->declarations;
    eski_declarations_add(declarations, declaring->port.declaration);
    declarations->stage = declaring->port.own.stage = stage;
    if (!is_move(declaring)) {
        declarations->is_rehearsal = has_purpose(declaring->port.declaration, "rehearsal");
        declarations->moved_count = 0;
    }
    return eski_declarations_store(declaring->platform, declaring->folder, declarations, error);
}

/* --- One round of requests --- */

static bool is_of_own_cluster(const struct eski_declaring *declaring,
                              const struct eski_copy_response *state) {
    return memcmp(&state->cluster, &declaring->layout.cluster, sizeof(state->cluster)) == 0;
}

static enum esk_err add_peer(struct eski_declaring *declaring, const char *address,
                             const struct eski_copy_response *state, struct esk_error *error) {
    struct eski_copy_peer peer = {.state = *state};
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
                        "If that cluster was restored without this node, start this node with an "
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

/* Fills in `peers`, and returns the first reason to wait. If a running node has completed the
 * declaration, sets *finished to its state. */
static enum esk_err ask_peers(struct eski_declaring *declaring, struct eski_copy_response *finished,
                              struct esk_error *error) {
    struct eski_copy_port *port = &declaring->port;
    enum esk_err result = ESK_OK;
    declaring->peer_count = 0;
    for (size_t i = 0; i < port->address_count; i++) {
        const struct eski_copy_request request = {.verb = ESKI_COPY_DESCRIBE};
        struct eski_copy_response state;
        struct esk_error reason;
        enum esk_err err = eski_copy_port_ask(port, port->addresses[i], request, &state, &reason);
        if (err == ESK_OK && state.role == ESKI_COPY_MEMBER && state.has_declaration) {
            *finished = state;
        }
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

static enum esk_err record_move(struct eski_declaring *declaring, struct esk_error *error) {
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
    return eski_declaring_record(declaring, ESKI_RESTORE_NONE, error);
}

/* --- A restore or a rehearsal --- */

/* The node with the most entries usually has the newest snapshot, and so fetches the least. */
static bool is_better_collector(const struct eski_copy_response *one,
                                const struct eski_copy_response *other) {
    bool has_begun = one->stage == ESKI_RESTORE_COLLECTING;
    if (has_begun != (other->stage == ESKI_RESTORE_COLLECTING)) {
        return has_begun;
    }
    if (one->entry_count != other->entry_count) {
        return one->entry_count > other->entry_count;
    }
    return one->node < other->node;
}

static enum esk_err collect_or_wait(struct eski_declaring *declaring, struct esk_error *error) {
    const struct eski_copy_response *best = &declaring->port.own;
    const char *address = nullptr;
    for (size_t i = 0; i < declaring->peer_count; i++) {
        if (is_better_collector(&declaring->peers[i].state, best)) {
            best = &declaring->peers[i].state;
            address = declaring->peers[i].address;
        }
    }
    if (address != nullptr) {
        return esk_fail(error, ESK_ERR_AGAIN, "the node at %s collects the replicas; see its log",
                        address);
    }
    return eski_collector_run(declaring, error);
}

static enum esk_err run_round(struct eski_declaring *declaring, struct esk_error *error) {
    struct eski_copy_response finished = {0};
    enum esk_err err = eski_donor_audit_if_wanted(declaring, error);
    if (err != ESK_OK) {
        return err;
    }
    err = ask_peers(declaring, &finished, error);
    enum eski_restore_stage stage = declaring->declarations.stage;
    if (finished.has_declaration && !is_move(declaring)) {
        if (stage == ESKI_RESTORE_DONATED && !is_of_own_cluster(declaring, &finished)) {
            err = eski_volume_set_aside(declaring, declaring->groups_folder, true, error);
            return err == ESK_OK ? eski_declaring_record(declaring, ESKI_RESTORE_EMPTYING, error)
                                 : err;
        }
        if (stage == ESKI_RESTORE_NONE && is_of_own_cluster(declaring, &finished)) {
            /* This node joined the restored cluster while the option was absent. */
            return eski_declaring_record(declaring, ESKI_RESTORE_NONE, error);
        }
    }
    if (err != ESK_OK) {
        return err;
    }
    if (is_move(declaring)) {
        return record_move(declaring, error);
    }
    return collect_or_wait(declaring, error);
}

static enum esk_err agree_with_peers(struct eski_declaring *declaring, struct esk_error *error) {
    struct eski_copy_port *port = &declaring->port;
    enum esk_err err =
        eski_layout_load(declaring->platform, declaring->folder, &declaring->layout, error);
    if (err == ESK_ERR_NOT_FOUND) { /* The data that this node will get is no copy. */
        return eski_declaring_record(declaring, ESKI_RESTORE_NONE, error);
    }
    port->own = (struct eski_copy_response){.cluster = declaring->layout.cluster,
                                            .node = declaring->layout.node,
                                            .stage = declaring->declarations.stage};
    if (err == ESK_OK && !is_move(declaring)) {
        port->serve = eski_donor_serve;
        err = eski_donor_take_inventory(declaring, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    eski_copy_port_open(port);
    declaring->is_port_open = true;
    while ((err = run_round(declaring, error)) == ESK_ERR_AGAIN && port->address_count > 0) {
        eski_copy_port_wait(port, error);
    }
    declaring->is_port_open = false;
    eski_copy_port_close(port);
    return err;
}

/* This needs the collector's old journals, which the merge replaces. */
static enum esk_err release_held_replicas(struct eski_declaring *declaring,
                                          struct esk_error *error) {
    enum esk_err err =
        eski_layout_load(declaring->platform, declaring->folder, &declaring->layout, error);
    if (err == ESK_OK) {
        err = eski_volume_set_aside(declaring, declaring->held_folder, false, error);
    }
    err = err == ESK_OK ? eski_uncollected_remove(declaring, error) : err;
    return err == ESK_OK ? eski_declaring_remove_folder(declaring, ESKI_HELD_FOLDER, error) : err;
}

/* Turns the collected replicas into a single broker's data directory, by a run like that of
 * --restore. That run takes the lock itself. */
static enum esk_err merge_collected(struct eski_declaring *declaring, struct esk_file **lock,
                                    struct esk_error *error) {
    struct esk_broker_options options = *declaring->port.options;
    struct esk_broker *broker = nullptr;
    options.network = nullptr;
    options.dialer = nullptr;
    options.tier = nullptr;
    options.journals_kept = nullptr;
    options.founds_new_cluster = options.is_restored = true;
    enum esk_err err = eski_node_state_remove(declaring->platform, declaring->folder, error);
    esk_file_close(*lock);
    *lock = nullptr;
    if (err == ESK_OK) {
        err = esk_broker_start(&options, &broker, error);
    }
    if (err == ESK_OK) {
        err = esk_broker_stop(broker, error);
    }
    if (err == ESK_OK) {
        err = eski_layout_lock(declaring->platform, declaring->folder, lock, error);
    }
    if (err == ESK_OK) {
        err = eski_declaring_remove_folder(declaring, ESKI_COLLECTED_PARTS_FOLDER, error);
    }
    if (err == ESK_OK) {
        err = eski_declaring_record(declaring, ESKI_RESTORE_FOUNDING, error);
    }
    return err;
}

static enum esk_err carry_out_declaration(struct eski_declaring *declaring, struct esk_file **lock,
                                          struct esk_error *error) {
    const enum eski_restore_stage *stage = &declaring->declarations.stage;
    enum esk_err err = ESK_OK;
    if (*stage != ESKI_RESTORE_COLLECTED && *stage != ESKI_RESTORE_EMPTYING) {
        err = agree_with_peers(declaring, error);
    }
    if (err == ESK_OK && *stage == ESKI_RESTORE_COLLECTED) {
        err = release_held_replicas(declaring, error);
        err = err == ESK_OK ? merge_collected(declaring, lock, error) : err;
    }
    if (err == ESK_OK && *stage == ESKI_RESTORE_EMPTYING) {
        err = eski_donor_empty(declaring, error);
        if (err == ESK_OK) {
            err = eski_declaring_record(declaring, ESKI_RESTORE_NONE, error);
        }
    }
    if (err == ESK_ERR_CORRUPT && !is_move(declaring)) {
        const struct esk_error cause = *error;
        esk_error_set(
            error, err, "%.280s; %s", cause.text,
            declaring->has_damaged_journal
                ? "begin again from other snapshots. Or start this node once without "
                  "--declare-copy, so that it salvages its records, and then with it again"
                : "begin again from other snapshots, or keep the damaged volume, and use an "
                  "empty one in its place with --accept-data-loss");
    }
    if (err != ESK_OK) {
        esk_wrap(error, "--declare-copy %s", declaring->port.declaration);
    }
    return err;
}

/* --- Deciding whether there is anything to do --- */

static void end_founding_if_done(struct eski_declaring *declaring) {
    struct esk_error ignored; /* The start that follows reports any lasting fault. */
    if (declaring->declarations.stage != ESKI_RESTORE_FOUNDING ||
        (eski_layout_load(declaring->platform, declaring->folder, &declaring->layout, &ignored) ==
             ESK_OK &&
         esk_uuid_is_none(declaring->layout.cluster.bytes))) {
        return;
    }
    declaring->declarations.stage = ESKI_RESTORE_NONE;
    (void)!eski_declarations_store(declaring->platform, declaring->folder, &declaring->declarations,
                                   &ignored);
}

static enum esk_err declare_if_due(struct eski_declaring *declaring, struct esk_file **lock,
                                   struct esk_error *error) {
    const struct eski_declarations *declarations = &declaring->declarations;
    const char *declaration = declaring->port.declaration;
    end_founding_if_done(declaring);
    bool is_unfinished =
        declarations->stage != ESKI_RESTORE_NONE && declarations->stage != ESKI_RESTORE_FOUNDING;
    if (is_unfinished && strcmp(declaration, declarations->texts[0]) != 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s is part of an unfinished restore; start all nodes with --declare-copy "
                        "%s to finish it",
                        declaring->folder, declarations->texts[0]);
    }
    if (declaration[0] == '\0') {
        return ESK_OK;
    }
    if (is_unfinished || !eski_declarations_have(declarations, declaration)) {
        return carry_out_declaration(declaring, lock, error);
    }
    ESK_LOG(declaring->port.options->log, ESK_LOG_INFO, "copy-declared-before",
            "--declare-copy is ignored, because this data directory has carried it out; a new copy "
            "needs a new label",
            esk_field_text("declaration", declaration));
    return ESK_OK;
}

enum esk_err esk_copy_declare(const struct esk_broker_options *options, const char *declaration,
                              struct esk_copy_outcome *outcome, struct esk_error *error) {
    struct eski_declaring declaring = {
        .platform = options->platform,
        .folder = options->data_folder,
        .port = {.options = options, .declaration = declaration != nullptr ? declaration : ""}};
    struct eski_declarations *declarations = &declaring.declarations;
    struct esk_file *lock = nullptr;
    *outcome = (struct esk_copy_outcome){0};
    if (declaration == nullptr &&
        eski_declarations_load(options->platform, declaring.folder, declarations, error) ==
            ESK_OK &&
        declarations->count == 0) {
        return ESK_OK;
    }
    esk_arena_init(&declaring.arena, 0);
    declaring.groups_folder = esk_text_format("%s/groups", declaring.folder);
    declaring.held_folder = esk_text_format("%s/" ESKI_HELD_FOLDER, declaring.folder);
    enum esk_err err = eski_layout_lock(options->platform, declaring.folder, &lock, error);
    if (err == ESK_OK) {
        err = eski_declarations_load(options->platform, declaring.folder, declarations, error);
    }
    if (err == ESK_OK) {
        err = declare_if_due(&declaring, &lock, error);
    }
    outcome->founds_cluster = declarations->stage == ESKI_RESTORE_FOUNDING;
    outcome->is_rehearsal = declarations->is_rehearsal;
    esk_file_close(lock);
    esk_buffer_fini(&declaring.encoded_inventory);
    esk_buffer_fini(&declaring.encoded_audits);
    free(declaring.groups_folder);
    free(declaring.held_folder);
    esk_arena_fini(&declaring.arena);
    return err;
}
