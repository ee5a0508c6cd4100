/* SPDX-License-Identifier: Apache-2.0 */
/* Implements platform/network.h with TCP and TLS 1.3, using the cluster's key.
 * docs/internals/protocol-peers.md describes the bytes. */
#pragma once

#include "platform/network.h"
#include "platform/platform.h"

/* The platform and the loops are borrowed for the network's lifetime, and the strings for the
 * call. */
struct esk_peers_options {
    struct esk_platform *platform;
    struct esk_loop *const *loops; /* Loops from runtime/loop.h. */
    uint32_t loop_count;
    const char *bind;
    const char *key_file;
};

/* Reads the keys and starts to listen. Blocks. Shard 0's esk_port later accepts the connections. */
enum esk_err esk_peers_create(const struct esk_peers_options *options, struct esk_network **network,
                              struct esk_error *error);
/* Returns the listening address as ADDR:PORT. The string is borrowed. */
const char *esk_peers_address(const struct esk_network *network);
/* Frees the network. Call it outside any loop, after all ports have closed. Accepts nullptr. */
void esk_peers_destroy(struct esk_network *network);
/* Returns the cluster keys, which live as long as the network. */
const struct esk_cluster_keys *esk_peers_keys(const struct esk_network *network);
