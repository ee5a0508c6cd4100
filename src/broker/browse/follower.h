/* SPDX-License-Identifier: Apache-2.0 */
/* A follower continues a forward browse beyond the end of its topic, by waiting for new records.
 * A shard's followers that have the same query and cursor share one browse. All functions run in
 * the shard's loop, and none blocks. */
#pragma once

#include "broker/browse/browse.h"

struct esk_follower {
    /* It has completed at least once, and has neither records nor memory. Its `cursor` is its
     * `next`. Its `done` must not call esk_follower_next. */
    struct esk_browse *browse;
    /* Followers with equal queries must filter and render records in the same way. */
    struct esk_slice query;
    /* Internal state, initially zero: */
    struct esk_log_watch *watch;
    uint64_t topic_id;
    uint32_t partition_count;
    uint64_t version;       /* The watch's version when the last complete browse began, or 0. */
    uint64_t due_ns;        /* The next browse does not begin earlier. */
    struct eski_line *line; /* Set until `done`. */
    struct esk_link link;
    bool is_cancelled;
};

/* Browses as soon as the topic may have changed. The browse may find no records. */
void esk_follower_next(struct esk_broker_shard *shard, struct esk_follower *follower);
/* Ends the wait for the next browse, and returns true. `done` is then not called, and the browse is
 * unchanged. Returns false, and does nothing, if the follower's own browse is running. */
bool esk_follower_withdraw(struct esk_follower *follower);
/* Like esk_follower_withdraw, but cancels a running browse. */
bool esk_follower_cancel(struct esk_follower *follower);
/* Releases the follower's watch. It must not be waiting. */
void esk_follower_fini(struct esk_follower *follower);
