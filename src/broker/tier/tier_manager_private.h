/* SPDX-License-Identifier: Apache-2.0 */
/* The tier manager does the cluster-wide work of tiered storage: claims, copies of the catalogue,
 * and removing the objects of deleted topics. These tasks are long, non-urgent sequences
 * of calls to the object store and to Raft groups. They are therefore written as blocking code on
 * dedicated threads, which reach the broker through shard 0's loop (loop_calls.c). Functions here
 * block unless noted. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/tier/tier.h"
#include "broker/topics/topics.h"
#include "tier/transfer.h"

/* A shard's copy of the stored catalogue's tiered topics. Whoever swaps `news` out owns it. */
struct eski_listed_copy {
    _Atomic(struct eski_listed *) news;
    struct eski_listed *current;
};

/* Whether the data directory is the original; see inquiry_private.h. */
struct eski_inquiry {
    struct esk_tier_place place, recorded; /* Where it is, and what its file `tier.place` says. */
    bool has_file;
    bool is_original; /* It made its last claim in this place, and has not yielded since. */
    /* This node's own inquiry: */
    uint64_t number;
    uint64_t deadline_ns; /* When its current wait ends; 0 if no inquiry runs. */
    bool is_withdrawn;
    struct esk_buffer earlier_claims; /* Of the asked clusters, when the inquiry began. */
    /* The inquiries that this node has answered last: */
    uint64_t answered_peer;
    uint64_t answered_sum; /* Of those in the store, which may refuse to delete them. */
    /* When this node first and last listed the present objection (objections.c); 0 if never. */
    uint64_t objection_first_ns, objection_last_ns;
};

struct eski_tier_manager {
    struct esk_broker_shard *shard0;
    struct esk_tier *tier;
    /* One thread for the periodic rounds and all modifying operations. */
    struct esk_executor *worker;
    /* The threads for the list, check and verify operations, which may hang in the object store. */
    struct esk_executor *query_workers;
    struct esk_executor *reporter;       /* Runs the status operation, which must not hang. */
    struct eski_tier_shard *tier_shards; /* Indexed by shard. */
    struct esk_mail round;
    bool is_round_out;      /* A periodic round is running. Used only on shard 0. */
    atomic_uint operations; /* The administrative operations in progress. */
    _Atomic int64_t copied_ms;
    struct eski_listed_copy *listed_copies; /* Indexed by shard. */
    /* What a verify has last downloaded. Whoever swaps it out owns it. */
    _Atomic(struct eski_listed *) verified;
    _Atomic uint64_t verified_until_ns;
    uint64_t stopped_ns; /* Used only by the thread that stops the broker. */
    /* Used only by `worker`: */
    uint64_t checked_ns; /* When the clusters' claims on the object store were last checked. */
    uint64_t rival;      /* Another cluster's claim that was last found in the store; 0 if none. */
    struct eski_inquiry inquiry;
    uint64_t copied_ns, rewritten_ns;
    /* While partitions wait for the stored catalogue: its last download, and the wait's start. */
    uint64_t learned_ns, unlisted_since_ns;
    uint64_t listed_hash;    /* The hash of the topics that the shards were last given. */
    uint64_t clear_retry_ns; /* After a failure, deleted topics wait for this time. */
    uint64_t copied_revision, copied_uploads;
    uint64_t catalogue_hash, commits_hash; /* Hashes of the last uploaded copies; 0 if none. */
};

/* A copy of the catalogue's tiered storage state, for use outside the loop. */
struct eski_catalogue_view {
    struct esk_uuid cluster;
    uint64_t revision;
    bool has_unlisted; /* A topic with a row has partitions that may not upload yet. */
    bool leads;        /* This node leads the catalogue. */
    bool has_peers;
    /* This cluster has at some time written a claim, its ownership mark, to the object store. */
    bool has_claimed;
    struct esk_tier_state tier_state; /* An owned copy. */
    /* The struct esk_tier_topic rows for newly tiered or deleted topics. They are committed once an
     * uploaded catalogue reflects the change. */
    struct esk_buffer due_rows;
};

/* --- The tier manager's RPC to a Raft group's leader (rpc.c) --- */

enum eski_tier_rpc_type : uint8_t {
    ESKI_TIER_RPC_STATS,    /* Returns a topic partition's tier statistics. */
    ESKI_TIER_RPC_MANIFEST, /* Returns a topic partition's encoded manifest in `answer`. */
    ESKI_TIER_RPC_SUBMIT,   /* Submits the manifest entry in `bytes`. */
    ESKI_TIER_RPC_FORGET,
    /* Returns an offset partition's committed offsets as size-prefixed entries. */
    ESKI_TIER_RPC_COMMITS,
    ESKI_TIER_RPC_SET_COMMITS, /* Submits one entry of committed offsets, given in `bytes`. */
};

struct eski_tier_rpc {
    struct esk_rpc rpc; /* The caller sets group_id, and the arena if it expects an `answer`. */
    enum eski_tier_rpc_type request;
    struct esk_slice bytes;
    struct esk_tier_stats stats;
    struct esk_slice answer;
    struct esk_submit submit;
};

/* --- Blocking calls into shard 0's loop (loop_calls.c) --- */

void eski_tier_manager_run_in_loop(struct eski_tier_manager *tier_manager,
                                   void (*function)(struct esk_broker_shard *shard0, void *context),
                                   void *context);
/* Decides a catalogue change, like the callback of esk_change. It may run several times. */
typedef enum esk_err eski_decision(void *context, const struct esk_catalogue *catalogue,
                                   struct esk_catalogue_change *entry, struct esk_error *error);
enum esk_err eski_tier_manager_change(struct eski_tier_manager *tier_manager, eski_decision *decide,
                                      void *context, struct esk_error *error);
enum esk_err eski_tier_manager_call(struct eski_tier_manager *tier_manager,
                                    struct eski_tier_rpc *rpc, struct esk_error *error);

/* --- Reading and changing the catalogue's tiered storage state (catalogue_view.c) --- */

struct eski_catalogue_view eski_tier_manager_view(struct eski_tier_manager *tier_manager);
void eski_catalogue_view_fini(struct eski_catalogue_view *catalogue_view);
enum esk_err eski_tier_manager_set_row(struct eski_tier_manager *tier_manager,
                                       struct esk_tier_topic row, struct esk_error *error);
enum esk_err eski_tier_manager_find_topic(struct eski_tier_manager *tier_manager,
                                          struct esk_slice name, struct esk_topic_view *view,
                                          struct esk_error *error);

/* --- Claims on the object store (claims.c) --- */

enum eski_claim_mode {
    ESKI_CLAIM_CHECK, /* Writes no new claim if nothing has changed. */
    ESKI_CLAIM_RENEW,
    ESKI_CLAIM_TAKE, /* Also removes other clusters' claims. */
};
/* Checks or renews this node's claim, and updates the tier's claim_state. ESK_OK means that this
 * cluster owns the store, and ESK_ERR_AGAIN that an inquiry is running. */
enum esk_err eski_tier_manager_claim(struct eski_tier_manager *tier_manager,
                                     enum eski_claim_mode how, struct esk_error *error);
enum esk_err eski_claim_write(struct esk_tier *tier, struct esk_uuid cluster, uint64_t claim,
                              struct esk_error *error);

/* --- Periodic tasks that need a valid claim (metadata_uploads.c, deleted_topics.c) --- */

/* Uploads the copies of the catalogue and the committed offsets, if they have changed. */
enum esk_err eski_tier_manager_copy(struct eski_tier_manager *tier_manager,
                                    struct esk_error *error);
/* Deletes objects of deleted topics for up to half of interval_ms, and reports its failures. */
void eski_tier_manager_clear_deleted(struct eski_tier_manager *tier_manager,
                                     const struct eski_catalogue_view *catalogue_view);

/* --- Reading the store's copy of the catalogue (stored_catalogue.c) --- */

/* These two return the tiered topics of a catalogue, or of a stored copy. The caller frees them. */
struct eski_listed *eski_listed_collect(const struct esk_catalogue *catalogue);
enum esk_err eski_listed_download(struct esk_tier *tier, struct esk_uuid cluster,
                                  struct eski_listed **listed, struct esk_error *error);
/* Returns how many partitions the topic has in `listed`, which may be nullptr. */
uint32_t eski_listed_count(const struct eski_listed *listed, struct esk_uuid topic);
/* Gives each shard a copy, which its loop gets from eski_listed_of. Only `worker` publishes. */
void eski_listed_publish(struct eski_tier_manager *tier_manager, const struct eski_listed *listed);
const struct eski_listed *eski_listed_of(const struct esk_broker_shard *shard);
/* Publishes what the stored copy lists. Fails if it is unreadable, or a newer one is overdue. */
enum esk_err eski_tier_manager_learn_listed(struct eski_tier_manager *tier_manager,
                                            const struct eski_catalogue_view *catalogue_view,
                                            struct esk_error *error);

/* --- Administrative operations (queries.c, store_check.c, operations.c) --- */

typedef enum esk_err eski_tier_work(struct eski_tier_manager *tier_manager,
                                    struct esk_tier_operation *operation);
eski_tier_work eski_tier_status, eski_tier_list, eski_tier_check_store;
/* Adds a fault to a verify if a restore would not find all the objects of the partition's manifest
 * `own` (restorable.c). */
enum esk_err eski_tier_verify_restorable(struct eski_tier_manager *tier_manager,
                                         struct esk_tier_operation *operation,
                                         const struct esk_uploaded_manifest *own);
/* Runs the last step of a verify (abandoned.c), which sets operation->abandoned and
 * abandoned_count. */
enum esk_err eski_tier_find_abandoned(struct eski_tier_manager *tier_manager,
                                      struct esk_tier_operation *operation,
                                      const struct esk_remote_owner *owner, uint64_t group_id);
