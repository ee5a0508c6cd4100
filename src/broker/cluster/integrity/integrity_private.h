/* SPDX-License-Identifier: Apache-2.0 */
/* Whether this node may trust what it has stored, and the way back to trust. Three parts share
 * this state; docs/reference/failures.md describes them.
 *
 *   counters.c      the counter exchange, which detects that the folder is an older copy
 *   rebuild.c       replaces a lost replica of the catalogue
 *   replacement.c   replaces the other lost replicas
 *
 * Unless noted, everything belongs to shard 0's loop, or to the starting thread before the loops
 * run. Only a node of a cluster has this state. */
#pragma once

#include "broker/cluster/copies/declarations.h"
#include "broker/cluster/integrity/node_state.h"
#include "broker/core/visits_private.h"
#include "broker/metadata/changes.h"
#include "broker/rpc/rpc.h"
#include "partition/salvage.h"

/* How far this node trusts its copy of the catalogue. A lost (damaged or rolled-back) catalogue may
 * be older than the node's replicas. The node may already have had, and voted with, any replica
 * that a newer catalogue places on it. */
enum eski_catalogue_trust {
    ESKI_CATALOGUE_TRUSTED,
    ESKI_CATALOGUE_UNTRUSTED, /* The catalogue is not used to create or remove replicas. */
    /* The catalogue is current again. Replicas that it places here but that are missing are created
     * marked as lost, so that they take no part in Raft. */
    ESKI_CATALOGUE_REVIEWED,
};

/* The state of the exchange of node counters (node_state.h) with one peer, since this process
 * started. */
struct eski_peer_exchange {
    bool has_answered; /* The peer has reported the counter that it stores for this node. */
    /* After this node had begun to take part in Raft, the peer reported a counter that this data
     * folder does not account for, so the folder is an older copy. */
    bool remembers_more;
    /* The peer has voted from an older copy of its folder, which only this node could detect. */
    bool went_on_without;
    /* The id of the peer's process run when this node last sent to it, and the counter value that
     * was sent. */
    uint64_t sent_run, sent_value;
};

/* The RPC by which a node has its replica of the catalogue replaced. */
struct eski_renewal {
    struct esk_rpc rpc;
    uint32_t node;
    /* Input: the placement serial of the replica to replace. Output: the serial of the replica that
     * the catalogue now places on the node. */
    uint32_t serial;
    bool is_renewed;          /* Output. */
    struct esk_change change; /* Used only on the leader, as is next_serial. */
    uint32_t next_serial;
};

struct eski_integrity {
    struct esk_broker *broker;
    atomic_uint trust; /* An enum eski_catalogue_trust. Any thread may read it. */
    struct eski_declarations declarations; /* Used by copies/addresses.c. */

    /* The state of the file esker.node: */
    bool has_file;    /* The file was loaded or is being created. */
    bool is_new_file; /* This start found no readable esker.node. */
    /* A helper thread owns `storing` while is_storing is set. */
    struct eski_node_state state, storing;
    struct eski_node_state stored;
    bool is_dirty, is_storing, has_stored;
    struct esk_mail store_mail;
    enum esk_err store_result;
    struct esk_error store_error;

    /* The state of the counter exchange (counters.c): */
    bool is_muted; /* The replicas take no part in Raft until the peers' counters are checked. */
    uint64_t started_ns, raised_for_ns;
    uint64_t unknown_members_ns; /* Until then, further unknown members are awaited. */
    struct esk_timer timer;
    struct eski_peer_exchange exchanges[ESK_NODES_MAX - 1];

    /* The state of replacing a lost catalogue replica (rebuild.c): */
    bool is_busy; /* The renewal RPC, the replica's creation or a shard review is in progress. */
    bool has_new_replica;
    struct eski_renewal renewal;
    struct esk_partition_spec spec;
    struct esk_partition_creation creation;
    struct eski_visits review;
    /* At least one shard has not finished comparing its replicas with the rebuilt catalogue. */
    atomic_bool review_is_open;
};

/* Returns how far the local catalogue is trusted. Any thread may call it. */
static inline enum eski_catalogue_trust eski_catalogue_trust(const struct esk_broker *broker) {
    return broker->integrity == nullptr
               ? ESKI_CATALOGUE_TRUSTED
               : (enum eski_catalogue_trust)atomic_load(&broker->integrity->trust);
}

static inline bool eski_trusts_catalogue(const struct esk_broker *broker) {
    return eski_catalogue_trust(broker) == ESKI_CATALOGUE_TRUSTED;
}

/* --- The counter exchange, which detects an older copy of the folder (counters.c) --- */

/* Copies the broker's identity into the in-memory state of esker.node. */
void eski_node_state_identify(struct eski_integrity *integrity);
/* Schedules a write of esker.node. */
void eski_node_state_changed(struct eski_integrity *integrity);
/* Starts new counters, for a node that has no esker.node or only the copy without counters. */
void eski_counters_begin_anew(struct eski_integrity *integrity);
void eski_counters_start(struct esk_broker_shard *shard0);
void eski_counters_stop(struct esk_broker_shard *shard0);
/* Called when a peer's status has changed. */
void eski_counters_on_node_status(struct esk_broker_shard *shard0);
void eski_counters_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery);
/* Returns whether a starting node still waits for the counter message of a peer that may
 * respond. */
bool eski_counters_are_awaited(const struct esk_broker_shard *shard0);

/* --- Replacing a lost replica of the catalogue (rebuild.c) --- */

extern const struct esk_rpc_kind eski_renewal_rpc;
/* Begins to replace the lost replica of the catalogue. Returns false if this node cannot do so and
 * must exit. */
bool eski_rebuild_begin(struct esk_broker_shard *shard0);
void eski_rebuild_tick(struct eski_integrity *integrity);

/* --- Replacing other lost replicas, in the loop of the group's shard (replacement.c) --- */

enum eski_eviction { ESKI_EVICT_LATER, ESKI_EVICT_DELETE, ESKI_EVICT_SET_ASIDE };
/* Decides what to do with a local replica that the catalogue does not name. */
enum eski_eviction eski_replacement_decide(struct esk_broker_shard *shard,
                                           struct esk_partition *partition);

enum eski_replacement_step {
    ESKI_REPLACEMENT_NONE,   /* The replica is intact. */
    ESKI_REPLACEMENT_WAITS,  /* Check again soon. */
    ESKI_REPLACEMENT_REPORT, /* Request a new replica id from the catalogue, then check again. */
};
enum eski_replacement_step eski_replacement_advance(struct esk_broker_shard *shard,
                                                    struct esk_partition *partition,
                                                    const struct esk_placement *placement);
