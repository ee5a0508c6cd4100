/* SPDX-License-Identifier: Apache-2.0 */
/* An inventory describes the data directory of a stopped node: how far each replica's log reaches,
 * and which files hold it. A recovery chooses its replicas from those of all sources. Pure. */
#pragma once

#include "model/uuid.h"

#include <stddef.h>

/* The group id of the journals' files, which all replicas need. */
#define ESKI_INVENTORY_ALL_GROUPS UINT64_MAX

struct eski_volume_replica {
    uint64_t group_id;
    uint64_t last_term, last_index; /* Of the log's last entry, committed or not. */
    bool is_lost;
    bool is_left_out;     /* A backup has the node's journal, but not this replica's files. */
    bool awaits_snapshot; /* It has deleted its segments to make room for its leader's. */
    /* Its state may have been derived from damaged files. It may then have its node's current term
     * and its former index, whatever records remain. */
    bool may_be_salvaged;
    uint32_t voter_count;
};

struct eski_volume_file {
    const char *path; /* Relative to the data directory. */
    uint64_t group_id, size;
};

struct eski_inventory {
    struct esk_uuid cluster; /* Unset if it is unknown. */
    uint32_t *members;       /* The cluster's nodes, according to the replica of the catalogue. */
    struct eski_volume_replica *replicas;
    struct eski_volume_file *files;
    size_t member_count, replica_count, file_count;
};

/* Returns whether a restore prefers `one`. As in an election (Raft thesis, 3.6.1), the later term
 * wins and then the higher index, so the best of a majority's logs has every committed entry. */
bool eski_volume_replica_is_better(const struct eski_volume_replica *one,
                                   const struct eski_volume_replica *other);

/* Returns whether a restore prefers the best of a group's `salvaged_count` replicas that may be
 * salvaged to the best of the others. */
bool eski_salvaged_replica_is_needed(const struct eski_volume_replica *salvaged,
                                     uint32_t salvaged_count,
                                     const struct eski_volume_replica *intact);
