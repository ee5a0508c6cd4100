/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a copy away from its original's nodes; see addresses_private.h.
 *
 * A node with a new address continues at once if --join leads to a member. Otherwise it was only
 * renamed if all of the following hold, and they are checked in rounds:
 *
 * - A member answers at a stored address, is not this node, and has seen no later run of it.
 * - This node, the members that answer and the other nodes of --join are together no more than the
 *   cluster has. A copy whose --join lists the other copies fails here even before those start.
 * - The waiting nodes that --join names, and those that ask this node, have passed both checks. */
#include "broker/cluster/copies/addresses_private.h"

#include "broker/cluster/copies/copy_port.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "transport/join_request.h"

#include <stdlib.h>

/* A node that may be a copy repeats its requests within this time, plus the time that the silent
 * stored addresses cost this node too. */
#define LISTEN_MS 500

/* Returns the node's address after a declared move, or nullptr. */
static const char *moved_address(const struct eski_declarations *declarations, uint32_t node) {
    for (uint32_t i = 0; i < declarations->moved_count; i++) {
        if (declarations->moved[i].node == node) {
            return declarations->moved[i].address;
        }
    }
    return nullptr;
}

static const char *known_address(const struct esk_broker *broker, const struct esk_node *node) {
    const char *moved = moved_address(&broker->integrity->declarations, node->id);
    return moved != nullptr ? moved : node->address;
}

static bool has_new_address(const struct esk_broker *broker) {
    const struct esk_node *own = esk_nodes_find(&broker->shards[0].catalogue.nodes, broker->node);
    return own != nullptr &&
           strcmp(known_address(broker, own), broker->options.cluster_address) != 0;
}

static bool lists_known_peer(const struct esk_broker *broker, const struct eski_copy_port *port) {
    const struct esk_nodes *nodes = &broker->shards[0].catalogue.nodes;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        for (size_t i = 0; i < port->address_count && node->id != broker->node; i++) {
            if (strcmp(port->addresses[i], known_address(broker, node)) == 0) {
                return true;
            }
        }
    }
    return false;
}

static bool is_member(const struct eski_copy_port *port, const struct eski_copy_response *peer) {
    return peer->role == ESKI_COPY_MEMBER &&
           memcmp(&peer->cluster, &port->own.cluster, sizeof(peer->cluster)) == 0;
}

/* --- Finding out whether a node with a new address was only renamed --- */

/* Who is behind the addresses of --join. Each set has a bit for each row of the catalogue's nodes.
 */
struct join_targets {
    bool has_member;          /* A member whose address the catalogue has. */
    uint32_t renamed_members; /* The other members, which may be copies too. */
    uint32_t waiting_nodes;
    uint32_t unknown_count;  /* The addresses that are silent, or lead to something else. */
    bool has_former_address; /* --join is the original's, so its silent addresses are no copies. */
    uint32_t doubtful_node;  /* A waiting node that has not passed the checks; 0 if none. */
};

/* Returns 0 unless the responder is another node in this node's catalogue. */
static uint32_t peer_bit(const struct esk_broker *broker, const struct eski_copy_response *peer) {
    const struct esk_nodes *nodes = &broker->shards[0].catalogue.nodes;
    const struct esk_node *node = esk_nodes_find(nodes, peer->node);
    bool is_peer = node != nullptr && node->id != broker->node &&
                   memcmp(&peer->cluster, &broker->uuid, sizeof(peer->cluster)) == 0;
    return is_peer ? 1u << (node - nodes->all) : 0;
}

static struct join_targets follow_join(const struct esk_broker *broker, struct eski_copy_port *port,
                                       const char *former_address) {
    const struct eski_copy_request request = {.verb = ESKI_COPY_DESCRIBE};
    struct join_targets targets = {0};
    for (size_t i = 0; i < port->address_count && !targets.has_member; i++) {
        struct eski_copy_response peer;
        struct esk_error ignored;
        if (strcmp(port->addresses[i], former_address) == 0) {
            targets.has_former_address = true;
            continue;
        }
        if (eski_copy_port_ask(port, port->addresses[i], request, &peer, &ignored) != ESK_OK) {
            targets.unknown_count++;
        } else if (is_member(port, &peer) && !peer.has_new_address) {
            targets.has_member = true;
        } else if (peer_bit(broker, &peer) == 0) {
            targets.unknown_count += peer.token != port->own.token;
        } else if (peer.role == ESKI_COPY_MEMBER) {
            targets.renamed_members |= peer_bit(broker, &peer);
        } else {
            targets.waiting_nodes |= peer_bit(broker, &peer);
            targets.doubtful_node = peer.has_new_address ? targets.doubtful_node : peer.node;
        }
    }
    return targets;
}

static bool has_seen_later_counter(const struct esk_broker *broker, struct esk_slice peer_state) {
    const struct eski_integrity *integrity = broker->integrity;
    struct eski_node_state state;
    if (!integrity->has_file || integrity->is_new_file ||
        !eski_node_state_decode(peer_state, &state)) {
        return false;
    }
    for (size_t i = 0; i < ESK_NODES_MAX - 1; i++) {
        if (state.peers[i].node == broker->node) {
            return !eski_node_state_accounts_for(&integrity->state, state.peers[i].counter);
        }
    }
    return false;
}

/* Asks the stored addresses, and compares them with `targets`. Returns ESK_ERR_CONFLICT if the
 * directory is certainly a copy, and ESK_ERR_AGAIN if that is still open. */
static enum esk_err ask_stored_members(const struct esk_broker *broker, struct eski_copy_port *port,
                                       const struct join_targets *targets,
                                       struct esk_error *error) {
    const struct esk_nodes *nodes = &broker->shards[0].catalogue.nodes;
    const struct eski_copy_request request = {.verb = ESKI_COPY_COUNTERS};
    uint32_t members = targets->renamed_members;
    bool has_answer = false;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        const char *address = known_address(broker, node);
        struct eski_copy_response peer;
        if (eski_copy_port_ask(port, address, request, &peer, error) != ESK_OK ||
            !is_member(port, &peer)) {
            continue;
        }
        if (peer.node == broker->node) {
            return esk_fail(error, ESK_ERR_CONFLICT, "its original was found running at %s",
                            address);
        }
        if (has_seen_later_counter(broker, peer.payload)) {
            return esk_fail(error, ESK_ERR_CONFLICT,
                            "node %u has seen it run with newer data than this", peer.node);
        }
        members |= peer_bit(broker, &peer);
        has_answer = true;
    }
    if (!has_answer) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "no member answers at a stored address or at an address of --join");
    }
    int found_count = __builtin_popcount(members) + __builtin_popcount(targets->waiting_nodes);
    uint32_t unknown_count = targets->has_former_address ? 0 : targets->unknown_count;
    if (1 + (uint32_t)found_count + unknown_count > nodes->count) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "--join names more other nodes than are missing at their stored addresses");
    }
    return ESK_OK;
}

static enum esk_err check_other_waiting_nodes(const struct eski_copy_port *port,
                                              const struct join_targets *targets,
                                              struct esk_error *error) {
    if (targets->doubtful_node != 0) {
        return esk_fail(error, ESK_ERR_AGAIN, "--join leads to node %u, which may be a copy",
                        targets->doubtful_node);
    }
    if (eski_copy_port_has_doubtful_asker(port)) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "another node with a new address waits for it, and may be a copy");
    }
    return ESK_OK;
}

/* --- At the start --- */

static void await_confirmation(const struct esk_broker *broker, struct eski_copy_port *port) {
    const char *former_address =
        known_address(broker, esk_nodes_find(&broker->shards[0].catalogue.nodes, broker->node));
    struct esk_error finding, reason;
    enum esk_err err = ESK_ERR_AGAIN;
    for (;;) {
        struct join_targets targets = follow_join(broker, port, former_address);
        if (!targets.has_member && err != ESK_ERR_CONFLICT) {
            err = ask_stored_members(broker, port, &targets, &finding);
            port->is_renamed = err == ESK_OK;
        }
        if (err == ESK_OK) {
            esk_join_port_wait(port->join_port, LISTEN_MS);
        }
        if (err == ESK_OK && targets.waiting_nodes != 0) { /* The nodes exchange their outcomes. */
            targets = follow_join(broker, port, former_address);
        }
        if (err == ESK_OK) {
            err = check_other_waiting_nodes(port, &targets, &finding);
        }
        if (targets.has_member || err == ESK_OK) {
            return;
        }
        esk_error_set(&reason, err, "node %u was at %s, and is now at %s; %s", broker->node,
                      former_address, broker->options.cluster_address, finding.text);
        eski_copy_port_wait(port, &reason);
    }
}

enum esk_err eski_addresses_confirm(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_broker_options *options = &broker->options;
    const struct esk_nodes *nodes = &broker->shards[0].catalogue.nodes;
    enum esk_err err = eski_declarations_load(options->platform, broker->data_folder,
                                              &broker->integrity->declarations, error);
    if (err != ESK_OK || nodes->count < 2 || !has_new_address(broker)) {
        return err;
    }
    struct eski_copy_port port = {.options = options,
                                  .declaration = "",
                                  .own = {.cluster = broker->uuid, .node = broker->node}};
    eski_copy_port_open(&port);
    if (!lists_known_peer(broker, &port)) {
        await_confirmation(broker, &port);
    }
    eski_copy_port_close(&port);
    return ESK_OK;
}

/* --- On a running node --- */

struct move_end {
    struct esk_mail mail;
    struct esk_broker_shard *shard0;
};

static void move_end_stored(struct esk_mail *mail) {
    struct move_end *end = ESK_CONTAINER(mail, struct move_end, mail);
    eski_operation_end(end->shard0);
    free(end);
}

/* The declarations no longer change in this run. If the write fails, the next start repeats it. */
static void store_move_end(struct esk_mail *mail) {
    struct esk_broker_shard *shard0 = ESK_CONTAINER(mail, struct move_end, mail)->shard0;
    const struct esk_broker *broker = shard0->broker;
    (void)!eski_declarations_store(broker->options.platform, broker->data_folder,
                                   &broker->integrity->declarations, &(struct esk_error){0});
    eski_post(shard0, mail, move_end_stored);
}

void eski_addresses_apply_move(struct esk_broker_shard *shard0, struct esk_cluster_member *members,
                               size_t count) {
    struct eski_declarations *declarations = &shard0->broker->integrity->declarations;
    bool is_recorded = count > 0;
    for (size_t i = 0; i < count; i++) {
        const char *moved = moved_address(declarations, members[i].node);
        if (moved != nullptr && strcmp(moved, members[i].address) != 0) {
            members[i].address = moved;
            is_recorded = false;
        }
    }
    if (is_recorded && declarations->moved_count > 0 && !shard0->stopping) {
        struct move_end *end = esk_alloc(sizeof(*end));
        *end = (struct move_end){.mail.run = store_move_end, .shard0 = shard0};
        declarations->moved_count = 0;
        eski_operation_begin(shard0);
        esk_post(shard0->broker->helpers, &end->mail);
    }
}

bool eski_copy_request_receive(struct esk_broker_shard *shard,
                               const struct esk_delivery *delivery) {
    const struct esk_broker *broker = shard->broker;
    struct eski_copy_request request = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    struct esk_serde serde = {.in = esk_reader(delivery->body), .arena = &arena};
    bool is_copy_request = shard->index == 0 && eski_copy_request_serde(&serde, &request);
    if (is_copy_request) {
        struct esk_buffer bytes = {0};
        struct eski_copy_response response = {
            .role = ESKI_COPY_MEMBER,
            .has_declaration =
                eski_declarations_have(&broker->integrity->declarations, request.declaration),
            .has_new_address = has_new_address(broker),
            .cluster = broker->uuid,
            .node = broker->node,
            .failure = "",
            .payload = esk_slice_text(broker->options.cluster_address)};
        uint8_t state[ESKI_NODE_STATE_BYTES];
        if (request.verb == ESKI_COPY_COUNTERS) {
            eski_node_state_encode(&broker->integrity->state, state);
            response.payload = esk_slice(state, sizeof(state));
        }
        eski_copy_response_serde(&(struct esk_serde){.out = &bytes}, &response);
        esk_transport_reply(shard->transport, delivery->channel, ESK_DELIVERY_JOIN,
                            &(struct esk_message_body){.head = esk_buffer_slice(&bytes)});
        esk_buffer_fini(&bytes);
    }
    esk_arena_fini(&arena);
    return is_copy_request;
}
