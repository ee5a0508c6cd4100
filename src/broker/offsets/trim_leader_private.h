/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the queries of a trim (trim.h) in the loop of the partition's leader. */
#pragma once

#include "broker/offsets/queries.h"
#include "partition/replicas.h"
#include "partition/search.h"

struct eski_served_trim {
    struct esk_broker_shard *shard;
    struct esk_offset_query *query; /* It has the partition's bounds as of its arrival. */
    /* Called once, never inside the starting call. search.error has the cause of a failed read. */
    void (*done)(struct eski_served_trim *served, enum esk_err err);
    /* Internal state: */
    uint64_t group_id;
    uint64_t end_offset; /* The end of the extent, as far as it is known. */
    bool was_leading;
    struct esk_read_barrier read_barrier;
    struct esk_search search;
    struct esk_submit submit;
    struct esk_mail mail;
};

void eski_trim_serve(struct eski_served_trim *served, struct esk_partition *partition);
