/* SPDX-License-Identifier: Apache-2.0 */
/* RPCs to the leader of a Raft group, or to a given node. All work reaches other nodes this way.
 *
 * A struct esk_rpc is the first member of a struct that holds the request and response fields. If
 * this node leads, that struct itself is mailed to the group's shard. Otherwise the request is
 * encoded, and the leader decodes it into a zeroed struct and serves that. There is only one hop: a
 * node that does not lead refuses, and the caller retries until its deadline. The server's
 * catalogue is at least as new as the caller's was. An RPC is an operation as described in
 * broker.h. A broker without a cluster leads every group, and uses RPCs in the same way. */
#pragma once

#include "base/list.h"
#include "base/serde.h"
#include "broker/core/shards.h"
#include "broker/metadata/replica_set.h"

/* How long an RPC may take to find a leader, and then how long an attempt waits for the response in
 * addition to wait_ms. It covers several elections. */
#define ESK_RPC_TIMEOUT_MS 5000
/* A value of esk_rpc.wait_ms for RPCs whose `serve` may wait for a busy disk or for tiered storage.
 * The wait ends early if the leader dies. */
#define ESK_RPC_STORAGE_WAIT_MS 20000

/* These numbers are sent between nodes, so they are never changed or reused. Each number has a row
 * in lifecycle/rpc_kinds.c. */
enum esk_rpc_number : uint8_t {
    ESK_RPC_PRODUCE = 1,
    ESK_RPC_CONSUME,
    ESK_RPC_OFFSETS,
    ESK_RPC_STATS,
    ESK_RPC_COMMIT,
    ESK_RPC_GROUP,
    ESK_RPC_GROUPS,
    ESK_RPC_MEMBER,
    ESK_RPC_RESET,
    ESK_RPC_CLEANING,
    ESK_RPC_PRODUCERS,
    ESK_RPC_ELECTION,
    ESK_RPC_QUORUM,
    ESK_RPC_CATALOGUE_RENEWAL = 14,
    ESK_RPC_REPLICA_INSPECTION,
    ESK_RPC_MAJORITY_CHECK,
    ESK_RPC_SCRUB = 17,
    ESK_RPC_CATALOGUE_BARRIER = 19,
    ESK_RPC_ERASURE = 22,
    ESK_RPC_TRANSACTIONS = 24,
    ESK_RPC_TRANSACTION_MARKER,
    ESK_RPC_TRANSACTION_LISTING,
    ESK_RPC_SHARES = 32,
    ESK_RPC_DELAY_REFUSAL = 35,
    ESK_RPC_PROBE = 37,
    ESK_RPC_TIER = 40,
    ESK_RPC_REVISION = 48,
    ESK_RPC_TOPIC_DROP,
    ESK_RPC_BACKUP_CUT = 50,
    ESK_RPC_BACKUP_PART = 51,
    ESK_RPC_TRANSACTIONS_KNOWN = 52,
    ESK_RPC_ORPHANS = 53,
    ESK_RPC_TRANSACTION_OUTCOME = 55,
    ESK_RPC_CONNECTIONS = 62,
    ESK_RPC_CLIENTS = 67,
    ESK_RPC_STRICT_PRODUCE = 76,
    ESK_RPC_CONDITIONAL_APPEND = 80,
    ESK_RPC_KEYED_PRODUCE = 85,
    ESK_RPC_KEY_EVIDENCE = 92,
    ESK_RPC_REDRIVE_LOCK = 96,
    ESK_RPC_MIRROR_STATUS = 97,
    ESK_RPC_MIRROR_VERIFY = 98,
    ESK_RPC_MIRROR_CONTROL = 100,
    ESK_RPC_MIRROR_COMMITS = 101,
    ESK_RPC_MIRROR_GROUPS = 102,
    ESK_RPC_REMOVALS = 108,
    ESK_RPC_FETCHES = 109,
    ESK_RPC_HOLDS = 110,
    ESK_RPC_NODE_WARNINGS = 111,
    ESK_RPC_DIAGNOSTICS = 114,
    ESK_RPC_JOB = 115,
    ESK_RPC_HELD_RANGES = 116,
    ESK_RPC_REPLICA_LOSS = 117,
    ESK_RPC_MIRROR_REWIND = 120,
    ESK_RPC_FIRST_ATTEMPTS = 122,
    ESK_RPC_LEASE_ACKS = 125,
    ESK_RPC_NUMBER_LIMIT = 128,
};

struct esk_rpc;
struct esk_partition;

struct esk_rpc_kind {
    enum esk_rpc_number number;
    size_t size; /* The size of the struct that begins with the struct esk_rpc. */
    /* Serving twice is harmless, so the RPC is retried after an unknown outcome. */
    bool is_idempotent;
    bool is_ordered; /* The RPCs of one loop for one Raft group are served in call order. */
    /* While a majority of the replicas is dead, any live replica may serve. */
    bool allows_follower;
    bool names_shard; /* group_id is the index of any shard, including one without partitions. */
    bool ignores_catalogue; /* A node whose catalogue is older than the caller's may serve too. */
    /* If set, a node that reaches no majority fails the RPC instead of waiting for a leader, so
     * that the client tries another node. */
    bool fails_when_isolated;
    void (*request)(struct esk_serde *serde, struct esk_rpc *rpc);
    /* Encodes or decodes the response, even if `serve` responded with an error. May be nullptr. */
    void (*answer)(struct esk_serde *serde, struct esk_rpc *rpc);
    /* Serves the request in the loop of rpc->server, and calls esk_rpc_respond at once or later.
     * For an RPC to a leader, the partition leads, and an offset partition has an active
     * coordinator term. The partition is borrowed for this loop iteration, and is nullptr for an
     * RPC to a node. May run again for the same struct after ESK_ERR_NOT_LEADER. */
    void (*serve)(struct esk_rpc *rpc, struct esk_partition *partition);
    /* Makes a waiting `serve` respond now. Runs in the same loop, between `serve` and
     * esk_rpc_respond. May be nullptr. */
    void (*expedite)(struct esk_rpc *rpc);
    /* Frees what an inbound RPC holds outside its arena, whether or not it was served. May be
     * nullptr. */
    void (*clean)(struct esk_rpc *rpc);
};

/* The caller zeroes every field that it does not set. */
struct esk_rpc {
    const struct esk_rpc_kind *kind;
    uint64_t group_id;
    /* If not 0, the RPC goes to this node regardless of leadership, and fails if the node is
     * dead. */
    uint32_t node;
    bool is_unordered;      /* Exempts this RPC from the ordering of its kind. */
    bool ignores_catalogue; /* Acts like the kind's flag, for this RPC only. */
    /* The RPC is one of many, and may share its changes of thread with them (bundle.c). Other mails
     * may overtake it, so it must not be ordered, and its kind must not have `expedite`. */
    bool is_bundled;
    /* While no leader is known, a blocked one may serve (partition/replicas.h). Needs the kind's
     * allows_follower. */
    bool allows_blocked_leader;
    /* How long `serve` may deliberately wait, as in a long poll. It is added to the timeout for the
     * response. */
    uint32_t wait_ms;
    /* No retry begins after this time; 0 means ESK_RPC_TIMEOUT_MS from now. */
    uint64_t deadline_ns;
    /* Holds the response's bytes, texts and arrays, and `serve` may use it too. nullptr if the
     * response has none. */
    struct esk_arena *arena;
    /* Receives the result of `serve`, or one of these errors:
     * - ESK_ERR_NOT_FOUND: the Raft group does not exist.
     * - ESK_ERR_UNAVAILABLE: the RPC was not served, or is idempotent and may have been served.
     * - ESK_ERR_OUTCOME_UNKNOWN: the RPC may have been served. */
    void (*done)(struct esk_rpc *rpc, enum esk_err err);
    struct esk_error error;          /* Output. `serve` may set the text. */
    struct esk_broker_shard *server; /* The shard in which `serve` runs. */
    /* For `serve`: the calling node and the `start` of its process, or zeros for this node. */
    uint32_t caller_node;
    uint64_t caller_start;
    struct eski_rpc_call *call;         /* Internal state of the calling side. */
    struct eski_rpc_dispatch *dispatch; /* Internal state of the serving side. */
};

/* An RPC without fields or effect. Its success shows that the node or leader serves. */
extern const struct esk_rpc_kind esk_empty_rpc;

void esk_rpc_send(struct esk_broker_shard *home, struct esk_rpc *rpc);
/* Makes the RPC stop waiting and complete soon with the result that it has so far. Called in the
 * caller's loop, before `done`. */
void esk_rpc_expedite(struct esk_rpc *rpc);
/* Completes `serve`, in the server's loop. ESK_ERR_NOT_LEADER means that nothing was done and the
 * caller should retry at the leader. */
void esk_rpc_respond(struct esk_rpc *rpc, enum esk_err err);
/* Replaces esk_rpc_respond for an RPC from this node whose work has ended in the caller's loop,
 * which is not the server's. `done` may run inside this call, and `expedite` may run after it. */
void esk_rpc_respond_at_home(struct esk_rpc *rpc, enum esk_err err);

/* --- Rounds: many RPCs of one kind under one deadline --- */

struct esk_rpc_round {
    const struct esk_rpc_kind *kind;
    size_t count;
    size_t width; /* The most RPCs in flight at once; 0 selects 256. */
    /* Fills the zeroed struct of RPC number `index`. Returns false to skip that RPC. */
    bool (*prepare)(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc);
    /* Receives the result of one RPC. The RPC's struct is freed after the call. */
    void (*collect)(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                    enum esk_err err);
    void (*done)(struct esk_rpc_round *round);
    /* Internal state: */
    struct esk_broker_shard *home;
    size_t next, under_way;
    uint64_t deadline_ns;
    struct esk_mail mail;
};
void esk_rpc_round_start(struct esk_broker_shard *home, struct esk_rpc_round *round);
/* Implements `prepare` for a round of ESK_NODES_MAX RPCs that calls every node, including this
 * node. */
bool esk_rpc_round_each_node(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc);

/* --- Life cycle of a shard's RPC state, and events from the transport --- */

struct esk_delivery;
/* Borrows `kinds`, which is indexed by enum esk_rpc_number and holds nullptr for an unused number.
 */
void esk_rpc_shard_init(struct esk_broker_shard *shard,
                        const struct esk_rpc_kind *const kinds[ESK_RPC_NUMBER_LIMIT]);
void esk_rpc_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery);
/* Ends the attempts in flight to a node whose channel has ended or that is dead, because no
 * response will come. */
void esk_rpc_channel_ended(struct esk_broker_shard *shard, uint32_t node);
/* Expedites all RPCs to and from other nodes. May be called repeatedly. */
void esk_rpc_shard_stop(struct esk_broker_shard *shard);
void esk_rpc_shard_fini(struct esk_broker_shard *shard);
