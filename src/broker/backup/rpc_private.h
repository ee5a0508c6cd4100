/* SPDX-License-Identifier: Apache-2.0 */
/* The two RPCs that the node serving a backup sends to partitions and nodes. A token identifies one
 * attempt to establish the backup cut, the consistent point of a cluster backup (cut_private.h). */
#pragma once

#include "broker/backup/backup_private.h"
#include "broker/rpc/rpc.h"
#include "partition/file_check.h"
#include "partition/replicas.h"

/* A node drops its snapshots and frozen files for a backup after this long without an RPC for that
 * backup. */
#define ESKI_BACKUP_IDLE_MS 30000

#define ESKI_CHECK_WAIT_MS (3 * ESK_FILE_CHECK_REPAIR_MS)
#define ESKI_DAMAGE_REASON "a file is damaged or missing, and could not be repaired"

/* --- The per-partition RPC of a cluster backup (cut_rpc.c) ---
 *
 * The RPC locates any partition's leader. For an offset partition, it also pauses and resumes
 * transaction decisions, and takes and fetches a snapshot. */

/* These values are part of the protocol between nodes. */
enum eski_cut_step : uint8_t {
    /* Finds the leader, which responds after a read barrier. If a majority of replicas is down, any
     * remaining replica responds without is_current. */
    ESKI_CUT_LOCATE,
    /* Makes an offset partition's leader delay transaction decisions (transactions/hold.h). */
    ESKI_CUT_HOLD,
    ESKI_CUT_SNAPSHOT, /* Makes a node encode the offset partition's state and keep the bytes. */
    /* Ends the delay of transaction decisions that ESKI_CUT_HOLD began. is_current is false if the
     * delay had already ended, by its timeout or a leader change. */
    ESKI_CUT_RELEASE,
    ESKI_CUT_FETCH, /* Fetches up to 1 MiB of the kept snapshot, starting at byte `position`. */
    ESKI_CUT_STEPS,
};

struct eski_cut_rpc {
    struct esk_rpc rpc;
    enum eski_cut_step step;
    uint64_t token;
    uint64_t position;
    /* The fields of the response: */
    uint64_t replica;
    bool is_current;
    uint64_t revision; /* The revision of the responding node's catalogue. */
    uint64_t size;     /* The snapshot's size. */
    struct esk_slice bytes;
    struct esk_read_barrier barrier; /* Used only on the responding node. */
};
extern const struct esk_rpc_kind eski_backup_cut_rpc;
void eski_snapshots_drop(struct esk_broker_shard *shard);

/* --- The RPC that streams one node's files for a backup, served by its shard 0 (part_rpc.c) --- */

/* These values are part of the protocol between nodes. */
enum eski_part_step : uint8_t {
    /* Freezes the node's journals and the files of `replicas` in a copy-on-write image. The
     * broker's writes continue. */
    ESKI_PART_OPEN,
    ESKI_PART_READ, /* Reads the next archive frames, whose checksums continue from `checksum`. */
    ESKI_PART_KEEP,
    ESKI_PART_CLOSE,
    /* Checks and repairs the files of all replicas, before OPEN. Needs no token. */
    ESKI_PART_CHECK,
    ESKI_PART_STEPS,
};

struct eski_part_replica {
    uint64_t group_id;
    uint64_t replica; /* 0 accepts any replica on the node. */
};

struct eski_part_rpc {
    struct esk_rpc rpc;
    enum eski_part_step step;
    uint64_t token;
    struct eski_part_replica *replicas; /* Sorted by Raft group id. */
    size_t replica_count;
    /* The archive's running checksum: before the frames of an ESKI_PART_READ in the request, and
     * after them in the response. */
    uint32_t checksum;
    /* The fields of the response: */
    uint64_t revision, total_bytes;
    struct esk_slice bytes;
    bool is_last;
    /* The damaged replicas that ESKI_PART_CHECK found. A replica may occur several times. */
    struct esk_damaged_replica *damaged;
    size_t damaged_count;
};
extern const struct esk_rpc_kind eski_backup_part_rpc;
void eski_part_close(struct esk_broker_shard *shard);

/* --- Checking a node's files before a backup (check_rpc.c) --- */

/* Serves ESKI_PART_CHECK. */
void eski_part_check(struct eski_part_rpc *call);

/* A shard's state for a backup that this or another node serves. */
struct eski_backup_shard {
    struct esk_broker_shard *shard;
    struct esk_u64_map snapshots; /* Snapshots of offset partitions, by Raft group id. */
    struct esk_timer snapshots_timer;
    /* This node's part of the backup archive, or nullptr. Only shard 0 uses this and the members
     * below. */
    struct esk_backup *part;
    uint64_t part_token;
    struct eski_part_rpc *part_request; /* The RPC that waits for a read of `part`, or nullptr. */
    bool is_part_closing;
    struct esk_timer part_timer;
};
