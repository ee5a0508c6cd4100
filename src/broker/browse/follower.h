/* SPDX-License-Identifier: Apache-2.0 */
/* A follower continues a forward browse beyond the end of its topic, by waiting for new records.
 * A shard's followers that have the same query and cursor share one browse, and so do those
 * that have selectors. All functions run in the shard's loop, and none blocks. */
#pragma once

#include "broker/browse/browse.h"

struct esk_follower {
    /* It has completed at least once, and has neither records nor memory. Its `cursor` is its
     * `next`. Its `done` must not call esk_follower_next. */
    struct esk_browse *browse;
    /* Followers with equal queries must filter and render records in the same way. */
    struct esk_slice query;
    /* A selector is a hash of a part of a record, such as its key. If this list of big-endian
     * 64-bit numbers is not empty, the browse accepts only records that have at least one of them.
     */
    struct esk_slice selectors;
    /* Appends a record's selectors. It runs on a helper thread, and is the same for all followers.
     */
    void (*list_selectors)(const struct esk_record *record, struct esk_buffer *out);
    /* Needed with selectors. If it returns false, the browse's `accepts` and `render` may get the
     * record in the loop and without `prepare`, and must not depend on the caller's rights. */
    bool (*needs_helper)(const struct esk_browse *browse, const struct esk_record *record);
    /* Internal state, initially zero: */
    struct esk_log_watch *watch;
    uint64_t topic_id;
    uint32_t partition_count;
    uint64_t version;       /* The watch's version when the last complete browse began, or 0. */
    uint64_t due_ns;        /* The next browse does not begin earlier. */
    struct eski_line *line; /* Set until `done`, unless the follower is parked. */
    struct eski_subscription *subscription;
    size_t subscriber_count; /* Of a dispatcher's follower. */
    struct esk_link link;
    bool is_cancelled;
};

/* Browses as soon as the topic may have changed. The browse may find no records. */
void esk_follower_next(struct esk_broker_shard *shard, struct esk_follower *follower);
/* Ends the wait for the next browse, and returns true. `done` is then not called, and the cursor
 * may have passed records that do not match. Returns false, and does nothing, if the follower's own
 * browse is running. */
bool esk_follower_withdraw(struct esk_follower *follower);
/* Like esk_follower_withdraw, but cancels a running browse. */
bool esk_follower_cancel(struct esk_follower *follower);
/* Releases the follower's watch. It must not be waiting. */
void esk_follower_fini(struct esk_follower *follower);
