/* SPDX-License-Identifier: Apache-2.0 */
/* The path of a catalogue change: it is decided in its node's queue (changes.c), submitted by the
 * leader (proposals.c), applied on every node and distributed to the shards (revisions.c), and
 * confirmed by the other nodes (propagation.c). Everything runs in shard 0's loop unless noted. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"
#include "transport/transport.h"

/* How long a catalogue change waits to be committed, and then again for the other nodes to confirm
 * it. This is long enough for several elections. */
#define ESKI_CHANGE_TIMEOUT_MS 5000

/* One shard's part of the work that a revision causes; used in that shard's loop. Shard 0's
 * catalogue may already be newer, so the work follows the current state, and the entry only
 * indicates what to examine. */
struct eski_effect {
    struct esk_broker_shard *shard;
    /* The revision came from a snapshot, so anything may have changed; entry, placements and groups
     * are empty. */
    bool is_snapshot_install;
    bool is_awaited; /* The revision comes from a change that this node submitted. */
    struct esk_catalogue_change entry;
    struct esk_slice placements;
    struct esk_topic_groups groups; /* The Raft groups of the entry's topic, if it has one. */
    /* The unfinished pieces of work that keep the effect from finishing. `begin` adds one for each
     * piece that it leaves running. */
    unsigned holds;
    struct eski_visits *visits; /* Internal. */
};
void eski_effect_release(struct eski_effect *effect);

struct eski_effects {
    void (*begin)(struct eski_effect *effect); /* Called once the shard's copy has the revision. */
    /* Called when all shards have released all holds of this and earlier revisions. */
    void (*finish)(const struct eski_effect *effect);
};

struct eski_proposal {
    uint32_t node;
    bool frees_room;
    uint64_t revision, number;
    struct esk_block *payload;
};

struct eski_changes {
    struct esk_broker_shard *shard0;
    /* The queue of this node's changes (changes.c): */
    struct esk_link queue;
    /* The proposal of the first changes in the queue; its payload is nullptr if there is none. */
    struct eski_proposal proposal;
    uint32_t proposed_count; /* The changes of that proposal that are not applied yet. */
    uint32_t sent_to, sent_count;
    uint64_t sent_ns, progress_ns;
    struct esk_timer timer;
    struct esk_mail mail; /* Is posted while mail.run is not nullptr. */
    /* The proposals that this node has received as the catalogue's leader (proposals.c): */
    /* At most one proposal for each node, in the order in which the nodes get their turns
     * (slots). */
    struct eski_proposal waiting[ESK_NODES_MAX];
    uint32_t waiting_count;
    struct eski_proposal submitted; /* The proposal in flight; its node is 0 if there is none. */
    struct esk_submit submit;
    struct esk_timer slot_timer; /* Is running while slot_timer.run is not nullptr. */
    /* The distribution of revisions to the shards (revisions.c): */
    const struct eski_effects *effects; /* nullptr until all shards run. */
    /* The revisions that are being distributed to the shards, in order. */
    struct esk_link revisions;
};

/* --- The queue of this node's changes (changes.c) --- */
/* Creates broker->changes, after recovery. A plain free() releases it. */
void eski_changes_init(struct esk_broker_shard *shard0);
/* Handles a new revision of the catalogue. `number` identifies the revision's proposal, and is 0
 * for a snapshot installation. Returns the local change that became this revision, or nullptr. The
 * caller must pass that change to eski_change_complete. */
struct eski_pending_change *eski_changes_revised(struct eski_changes *changes, uint64_t number);
void eski_change_complete(struct eski_pending_change *pending);
void eski_changes_refused(struct eski_changes *changes, uint64_t number, enum esk_err err);

/* Sends the current proposal to the leader (proposals.c). Returns false if it could not be sent. */
bool eski_proposal_send(struct eski_changes *changes, uint32_t leader);
void eski_proposal_receive(struct esk_broker_shard *shard0, const struct esk_delivery *delivery);
void eski_proposals_stop(struct eski_changes *changes);

/* --- Distributing revisions to the shards (revisions.c) --- */
void eski_revision_arrived(struct esk_catalogue *catalogue, struct esk_slice payload);
void eski_revisions_start(struct eski_changes *changes, const struct eski_effects *effects);

/* Waits until the other nodes have the change, and then calls its `done` (propagation.c). Runs in
 * the loop that submitted the change. */
void eski_change_await_propagation(struct esk_broker_shard *home, struct esk_change *change);
