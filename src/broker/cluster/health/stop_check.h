/* SPDX-License-Identifier: Apache-2.0 */
/* Answers whether a node may stop now: whether every Raft group in which it votes would keep its
 * majority and its min.insync.replicas. The answer comes from the leaders' announcements, so it
 * needs no RPC, and it reserves nothing (see stop_reservation.h). */
#pragma once

#include "broker/cluster/health/overview.h"
#include "platform/executor.h"

enum esk_stop_loss {
    ESK_STOP_LOSES_NOTHING,
    ESK_STOP_LOSES_LEAD_DELAY, /* A node might have to lead before its --lead-delay has passed. */
    ESK_STOP_LOSES_MIN_IN_SYNC,
    ESK_STOP_LOSES_MAJORITY,
};

struct esk_stop_risks {
    struct esk_group_sample groups;
    enum esk_stop_loss losses[ESK_OVERVIEW_ROWS_MAX]; /* Indexed like groups.ids. */
};

/* The caller zeroes the struct, sets `node` and `done`, and keeps it valid until `done`. */
struct esk_stop_check {
    uint32_t node; /* 0 is replaced by this node's id. */
    void (*done)(struct esk_stop_check *check);
    /* Outputs. Waiting can help the groups in `blocking`. Those in `unavoidable` would need the
     * node even if all other nodes were up and had caught up. */
    struct esk_stop_risks blocking, unavoidable;
    /* Internal state: */
    struct esk_broker_shard *shard;
    uint64_t next_group;
    struct esk_mail mail;
};

/* Starts the check in the shard's loop, where `done` runs later. Returns false, and starts nothing,
 * if the node is not a member. */
bool esk_broker_check_stop(struct esk_broker_shard *shard, struct esk_stop_check *check);
