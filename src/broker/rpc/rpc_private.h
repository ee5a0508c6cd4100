/* SPDX-License-Identifier: Apache-2.0 */
/* The two halves of an RPC: the call (call.c), and the dispatch on the serving node (dispatch.c).
 *
 * Each message between nodes begins with its type and the caller's id of the attempt, followed by:
 *   request    kind, Raft group, target, catalogue revision, the kind's fields
 *   expedite   nothing
 *   response   error, error text, whether it was served, and if so the kind's fields */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/rpc/rpc.h"
#include "transport/transport.h"

enum eski_rpc_message : uint8_t { ESKI_RPC_REQUEST = 1, ESKI_RPC_EXPEDITE, ESKI_RPC_RESPONSE };
enum eski_rpc_target : uint8_t {
    ESKI_RPC_TO_LEADER,
    ESKI_RPC_TO_REPLICA,
    ESKI_RPC_TO_NODE,
    ESKI_RPC_TO_BLOCKED_LEADER,
};

/* The RPC state of one shard. */
struct eski_rpc_state {
    const struct esk_rpc_kind *const *kinds; /* Indexed by enum esk_rpc_number. */
    uint64_t last_id;
    struct esk_u64_map remote_calls;   /* Calls in flight to other nodes, by attempt id. */
    struct esk_u64_map ordered_queues; /* Keyed by Raft group id. */
    /* The number of ordered queues that remained when idle queues were last freed. */
    size_t queues_kept;
    struct esk_map inbound_rpcs; /* The inbound RPCs that can be expedited. */
    uint64_t inbound_bytes;      /* The memory of all inbound RPCs. */
    struct esk_u64_map bundles;  /* The bundles that are being filled, by the receiver's index. */
    struct esk_buffer scratch;
    struct eski_log_watches *log_watches; /* Their probes are standing RPCs; see broker/watches. */
};

/* Works like eski_post in the loop of `from`, but the mail travels together with the others that
 * `from` posts to the same shard at about this time. It must be part of a counted operation. */
void eski_post_bundled(struct esk_broker_shard *from, struct esk_broker_shard *to,
                       struct esk_mail *mail, void (*run)(struct esk_mail *mail));

/* Takes an RPC from the entry shard, where it began or arrived, to the Raft group's shard and
 * back. */
struct eski_rpc_dispatch {
    struct esk_rpc *rpc;
    struct esk_broker_shard *entry;
    enum eski_rpc_target target;
    uint64_t revision;
    void (*ended)(struct eski_rpc_dispatch *dispatch); /* Runs in the entry shard's loop. */
    enum esk_err err;                                  /* Output. */
    bool was_served;                                   /* Output. */
    /* Internal state: */
    bool is_serving;   /* Owned by the serving shard. */
    bool is_expedited; /* Owned by the entry shard, as is mails_out. */
    unsigned mails_out;
    struct esk_mail mail, expedite_mail;
};
void eski_rpc_dispatch_begin(struct eski_rpc_dispatch *dispatch);
void eski_rpc_dispatch_expedite(struct eski_rpc_dispatch *dispatch);
/* Sends an RPC without forwarding: this node serves it once, whether or not it leads, and `serve`
 * gets no partition. Such an RPC needs no call, only the dispatch that the caller provides until
 * `done`. Its kind needs no number and no serde functions. */
void eski_rpc_send_local(struct esk_broker_shard *home, struct esk_rpc *rpc,
                         struct eski_rpc_dispatch *dispatch);

/* Begins a message in the shard's scratch buffer. It is valid until the next message begins. */
struct esk_serde eski_rpc_message(struct eski_rpc_state *rpcs, enum eski_rpc_message type,
                                  uint64_t id);

/* RPCs from other nodes (dispatch.c). */
void eski_rpc_inbound_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery,
                              uint64_t id, struct esk_serde *request);
void eski_rpc_inbound_expedite(struct esk_broker_shard *shard, uint64_t channel, uint64_t id);
void eski_rpc_inbound_expedite_all(struct esk_broker_shard *shard);
