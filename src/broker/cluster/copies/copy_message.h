/* SPDX-License-Identifier: Apache-2.0 */
/* The requests that a node sends to the addresses in --join while its data directory may be a copy.
 * They travel like join requests, but begin with bytes that are invalid in those. An empty broker
 * therefore refuses them with a join response, which names its cluster. The functions are pure, and
 * the values of the enums are sent between nodes. */
#pragma once

#include "base/serde.h"
#include "broker/cluster/copies/declarations.h"
#include "model/uuid.h"

/* Release 0.11 has used the other values up to 8, to restore volumes. */
enum eski_copy_verb : uint8_t {
    ESKI_COPY_DESCRIBE = 0, /* Asks for the address that the responder advertises. */
    ESKI_COPY_COUNTERS = 4, /* Asks a member for its encoded state (node_state.h). */
};

struct eski_copy_request {
    enum eski_copy_verb verb;
    const char *declaration; /* The sender's --declare-copy; may be empty. */
    uint32_t node;           /* The sender; 0 if unknown. */
    bool is_renamed; /* The stored members have shown the sender that only its address is new. */
};

enum eski_copy_role : uint8_t {
    ESKI_COPY_EMPTY = 0,   /* The responder has no data, and waits to join a cluster. */
    ESKI_COPY_WAITING = 1, /* It has data, and takes no part in a cluster yet. */
    ESKI_COPY_MEMBER = 2,  /* It runs as a node of `cluster`. */
};

struct eski_copy_response {
    enum eski_copy_role role;
    bool has_declaration; /* It carries out the request's declaration, or has done so. */
    /* It is a member whose address is not in its catalogue yet. Or it waits, and the stored members
     * have shown it, and the nodes that ask it, that only their addresses are new. */
    bool has_new_address;
    struct esk_uuid cluster;
    uint32_t node;
    uint64_t token;      /* Identifies a waiting process, which may be the sender under an alias. */
    const char *failure; /* Empty unless the request has failed. */
    struct esk_slice payload;
};

/* Each encodes or decodes a message, and returns false if a decoded message is invalid. */
bool eski_copy_request_serde(struct esk_serde *serde, struct eski_copy_request *request);
bool eski_copy_response_serde(struct esk_serde *serde, struct eski_copy_response *response);
