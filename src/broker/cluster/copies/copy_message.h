/* SPDX-License-Identifier: Apache-2.0 */
/* The requests that a node sends to the addresses in --join while its data directory may be a copy.
 * They travel like join requests, but begin with bytes that are invalid in those. An empty broker
 * therefore refuses them with a join response, which names its cluster. The functions are pure, and
 * the values of the enums are sent between nodes. */
#pragma once

#include "base/serde.h"
#include "broker/cluster/copies/declarations.h"
#include "model/uuid.h"

#define ESKI_COPY_READ_BYTES_MAX (4u << 20)

enum eski_copy_verb : uint8_t {
    ESKI_COPY_DESCRIBE = 0,  /* Asks for the address that the responder advertises. */
    ESKI_COPY_INVENTORY = 1, /* Asks for the encoded inventory (inventory.h). */
    ESKI_COPY_READ = 2, /* Asks for bytes of the inventory's files, without the trailing zeros. */
    ESKI_COPY_COUNTERS = 4,    /* Asks a member for its encoded state (node_state.h). */
    ESKI_COPY_BEGIN_AUDIT = 5, /* Makes a donor verify its replicas. */
    ESKI_COPY_AUDIT = 6,       /* Asks for the result (audit_message.h), and fails until then. */
    ESKI_COPY_READ_RUN = 7,    /* Asks for bytes of a run in that result. */
    /* Tells a donor that the collector has all that it needs, except the records that it names. */
    ESKI_COPY_RELEASE_EXCEPT = 8,
};

struct eski_copy_request {
    enum eski_copy_verb verb;
    /* Only a READ_RUN has these four, and its range is one of the segment's positions. */
    uint64_t group_id, segment_offset;
    bool is_in_journal, is_incoming;
    struct esk_slice uncollected; /* Only a RELEASE_EXCEPT has it: the bytes of that file. */
    const char *declaration;      /* The sender's --declare-copy; may be empty. */
    uint32_t inventory_crc;       /* For a donor: the inventory that the sender expects. */
    uint64_t position, size; /* A READ's range in the concatenation of the inventory's files. */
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
    uint64_t token; /* Identifies a waiting process, which may be the sender under an alias. */
    enum eski_restore_stage stage;
    uint32_t inventory_crc;
    uint64_t entry_count; /* The sum of the last Raft indexes of its replicas. */
    const char *failure;  /* Empty unless the request has failed. */
    struct esk_slice payload;
};

/* Every node since release 0.10 adds this to its entry_count. A collector refuses older ones. */
#define ESKI_COPY_CAN_AUDIT (UINT64_C(1) << 62)

static inline bool eski_copy_can_audit(const struct eski_copy_response *response) {
    return response->entry_count >= ESKI_COPY_CAN_AUDIT;
}

/* Each encodes or decodes a message, and returns false if a decoded message is invalid. */
bool eski_copy_request_serde(struct esk_serde *serde, struct eski_copy_request *request);
bool eski_copy_response_serde(struct esk_serde *serde, struct eski_copy_response *response);
