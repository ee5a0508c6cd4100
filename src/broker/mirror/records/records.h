/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the records of mirrored topics. Each shard fetches for the partitions that it leads, and
 * ends their copies once the catalogue has promoted their topics. Functions run in the shard's
 * loop. docs/internals/mirrors.md describes the design. */
#pragma once

#include "broker/rpc/rpc.h"

#define ESK_MIRROR_VERIFY_FAULTS_MAX 16

/* Looks for mirrored topics. Called at the start, and after a snapshot of the catalogue. */
void esk_mirror_records_start(struct esk_broker_shard *shard);
/* Makes the shard examine its partitions soon. Called after each change of the catalogue. */
void esk_mirror_records_notify(struct esk_broker_shard *shard);
/* Closes the connections to all sources. May be called repeatedly. */
void esk_mirror_records_stop(struct esk_broker_shard *shard);
void esk_mirror_records_fini(struct esk_broker_shard *shard);

/* --- RPCs to a partition's leader. They need no arena. --- */

enum esk_mirror_partition_state : uint8_t {
    ESK_MIRROR_PARTITION_FOLLOWING,
    ESK_MIRROR_PARTITION_FAILED,
    ESK_MIRROR_PARTITION_PROMOTED, /* The partition accepts writes. */
};

struct esk_mirror_status_call {
    struct esk_rpc rpc;
    /* The request: whether a promotion waits for the copy, and how long it has waited. */
    bool is_awaited;
    uint64_t awaited_ms;
    enum esk_mirror_partition_state state;
    uint64_t copied_offset;
    /* The source's high watermark and last stable offset; -1 if this leader has not seen them. */
    int64_t source_end_offset, source_stable_offset;
    uint64_t lag_ms; /* 0 only if the source has just confirmed that the copy is complete. */
    /* How long ago the last fetch was sent that found the copy complete; UINT64_MAX if none did. */
    uint64_t complete_age_ms;
    char error[384];   /* Why the partition has failed or is not advancing; may be empty. */
    char warning[256]; /* May be empty. */
};
extern const struct esk_rpc_kind esk_mirror_status_rpc;

/* Compares about 1 MiB of records with the source, also after a promotion. A shard serves a few
 * calls at a time, so set rpc.wait_ms to ESK_RPC_STORAGE_WAIT_MS and keep rounds narrow. Fails with
 * ESK_ERR_UNAVAILABLE and a text if the source cannot be read. */
struct esk_mirror_verify_call {
    struct esk_rpc rpc;
    uint64_t from_offset;          /* The request: 0, or an earlier call's next_offset. */
    uint64_t records, next_offset; /* next_offset may stay while a compacted log is read again. */
    bool is_done;
    uint32_t fault_count;
    uint64_t fault_offsets[ESK_MIRROR_VERIFY_FAULTS_MAX]; /* The first differences of this call. */
    /* Internal. A call with on_probed is local, and only finds where the source's next record from
     * from_offset on is (hole_probes.c). */
    struct esk_link link;
    void (*on_probed)(struct esk_mirror_verify_call *call, enum esk_err err);
    uint64_t hole_end_offset;
};
extern const struct esk_rpc_kind esk_mirror_verify_rpc;
