/* SPDX-License-Identifier: Apache-2.0 */
/* The part of mirroring that runs in shard 0 of the catalogue's leader: the metadata rounds, which
 * include promotions. The functions that take a shard do nothing in other shards. */
#pragma once

#include "broker/mirror/control/mirrors.h"

/* Makes the node examine the mirrors. Called at the start, after catalogue changes, and repeatedly
 * while the shard stops. */
void esk_mirror_control_notify(struct esk_broker_shard *shard);
void esk_mirror_control_fini(struct esk_broker_shard *shard);
/* Appends the gauges of the mirrors in Prometheus's format. */
void esk_mirror_control_metrics(struct esk_broker_shard *shard, struct esk_buffer *out);

struct esk_mirror_stats {
    struct esk_slice name;
    uint64_t behind_ms; /* The lag of its records or the age of its metadata, whichever is more. */
    uint64_t diverged_count; /* The promoted partitions that have new records on the source. */
    bool has_failed;
};
/* Visits the mirrors, in shard 0. Only the catalogue's leader has any. */
void esk_mirror_control_each(struct esk_broker_shard *shard0,
                             void (*visit)(void *context, const struct esk_mirror_stats *mirror),
                             void *context);

/* How long the leader may take to serve a call. */
#define ESK_MIRROR_CONTROL_WAIT_MS 14000

enum esk_mirror_request : uint8_t {
    ESK_MIRROR_REQUEST_REPORT,
    ESK_MIRROR_REQUEST_ROUND, /* Fails if the source's metadata cannot be read. */
    ESK_MIRROR_REQUEST_PROMOTION,
};

/* An RPC to the catalogue's leader. It needs an arena. */
struct esk_mirror_control_call {
    struct esk_rpc rpc;
    uint64_t mirror_id;
    enum esk_mirror_request request;
    struct esk_slice topics; /* As in struct esk_mirror_operation. */
    enum esk_mirror_offsets offsets;
    bool is_dry_run, is_forced;
    struct esk_encoded_warnings warnings; /* Output. */
    bool has_failed;                      /* Output: the last round found a failure. */
    /* Output: the Raft group id and the source's end of each promoted partition, as u64. After a
     * refresh, the following partitions are included, with -1 if the end could not be read. */
    struct esk_slice ends;
    /* The leader's state: */
    struct esk_link link;
    uint64_t arrived_ns;
};
extern const struct esk_rpc_kind esk_mirror_control_rpc;
