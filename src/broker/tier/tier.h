/* SPDX-License-Identifier: Apache-2.0 */
/* Administrative operations on tiered storage, which any node serves. They follow the conventions
 * for operations in broker.h. */
#pragma once

#include "broker/rpc/rpc.h"
#include "catalogue/tier_state.h"
#include "partition/tier.h"

enum esk_tier_command {
    ESK_TIER_STATUS, /* Returns `status`, and rows of struct esk_tier_partition. */
    ESK_TIER_LIST,   /* Returns rows of struct esk_tier_object. */
    ESK_TIER_CHECK,  /* Returns status.location, and rows of struct esk_tier_step. */
    ESK_TIER_VERIFY, /* Runs for a few seconds, and returns rows of struct esk_tier_fault. */
    /* Makes this cluster the object store's only writer, even if another cluster has claimed the
     * store. */
    ESK_TIER_CLAIM,
    ESK_TIER_FORGET,
};

struct esk_tier_partition {
    const char *topic;
    uint32_t partition;
    uint64_t group_id;
    bool is_tiered;
    bool has_stats; /* The partition's leader responded. */
    struct esk_tier_stats stats;
};

struct esk_tier_object {
    struct esk_manifest_item item;
    struct esk_remote_path path;
};

struct esk_tier_fault {
    struct esk_tier_object object;
    struct esk_error error;
};

/* One step of a check of the object store. */
struct esk_tier_step {
    const char *name;
    struct esk_error error; /* Its code is ESK_OK if the step succeeded. */
};

struct esk_tier_status {
    const char *location; /* nullptr if the broker has no tiered storage. */
    enum esk_tier_claim_state claim_state;
    enum esk_tier_phase phase;
    bool knows_skew;
    int64_t skew_ms;
    uint64_t deleted_topics; /* Deleted topics whose objects are not yet removed. */
    struct esk_tier_failure last_failure;
};

/* The caller sets the request's members and zeroes the rest. */
struct esk_tier_operation {
    enum esk_tier_command verb;
    struct esk_slice name; /* The topic's name. */
    uint32_t partition;
    /* A list or verify begins with the object that contains this record offset, or the next object.
     * With has_more, it is set to the offset to pass in the next call. */
    uint64_t offset;
    uint64_t objects_max;
    bool reads_all; /* Verify whole objects, not only their indexes. */
    void (*done)(struct esk_tier_operation *operation, enum esk_err err);
    /* Outputs: */
    struct esk_error error;
    struct esk_buffer rows;
    struct esk_arena arena;
    bool has_more;
    struct esk_tier_status status;
    struct esk_uuid cluster;
    /* When the cluster's catalogue was uploaded; 0 if this node has not uploaded it since it
     * started. */
    int64_t copied_ms;
    uint64_t object_count, bytes;
    /* Set by a verify: the number of record objects that are in the store but not in the manifest.
     * `abandoned` has the paths of the first few. */
    uint64_t abandoned_count;
    struct esk_buffer abandoned; /* An array of struct esk_remote_path. */
    /* Internal state: */
    struct esk_broker_shard *home;
    struct esk_mail mail;
    enum esk_err err;
};

void esk_broker_tier(struct esk_broker_shard *shard, struct esk_tier_operation *operation);

/* Returns this node's last failure of tiered storage, or zeros. Any thread may call it. */
struct esk_tier_failure esk_broker_tier_failure(const struct esk_broker *broker);
/* Returns the remedy if this node reaches its store but cannot use it, and otherwise nullptr. Any
 * thread may call it. */
const char *esk_broker_tier_remedy(const struct esk_broker *broker);

static inline void esk_tier_operation_fini(struct esk_tier_operation *operation) {
    esk_buffer_fini(&operation->rows);
    esk_buffer_fini(&operation->abandoned);
    esk_arena_fini(&operation->arena);
}

/* --- Hooks for the broker's start and stop; called with or without an object store --- */

extern const struct esk_rpc_kind esk_tier_rpc;
/* Call it for each shard in order, after the shard's metrics exist and before its loop runs. */
void esk_broker_tier_prepare(struct esk_broker_shard *shard);
/* Start and stop run on the shard's loop. */
void esk_broker_tier_start(struct esk_broker_shard *shard);
void esk_broker_tier_stop(struct esk_broker_shard *shard);
/* Logs one warning if topics use tiered storage but this node has no --tier. Call it on the shard's
 * loop after each catalogue change. */
void esk_broker_tier_warn_if_off(struct esk_broker_shard *shard);
/* Polled during shutdown. Returns an error once object store calls have hung for too long, as
 * happens when the kernel blocks on a folder store. */
enum esk_err esk_broker_tier_check_stop(struct esk_broker *broker, struct esk_error *error);
void esk_broker_tier_destroy(struct esk_broker *broker);
