/* SPDX-License-Identifier: Apache-2.0 */
/* Deletes the oldest records of many partitions. A trim first settles its *extent*, which is the
 * offset before which it deletes in each partition, and only then deletes. Freeing a full disk lets
 * producers resume, so asking for the log end again would delete their new records. Every retry
 * therefore keeps the extent, and a caller that repeats a failed trim must pass that extent too.
 *
 * The operation follows the conventions of broker.h. The caller is responsible for authorization.
 */
#pragma once

#include "broker/offsets/queries.h"

#define ESK_TRIM_TO_END (-1)
/* A value of retry_ms. A last attempt of 10 s still ends within the 30 s that clients wait. */
#define ESK_TRIM_RETRY_MS 15000

struct esk_trim {
    /* The caller sets the items and the flags, but not `done`. An item has the kind ESK_OFFSET_END
     * with an offset or ESK_TRIM_TO_END, or ESK_OFFSET_TIME. Its topic's name must stay valid. When
     * its extent is settled, it gets the kind ESK_OFFSET_TRIM, and is forwarded to any leader. It
     * succeeds only when the deletion of its whole extent is committed. */
    struct esk_offset_queries queries;
    bool is_settled; /* Input and output: the items have their extent. */
    bool is_dry_run; /* Only settles the extent. */
    /* Items whose extent cannot be settled fail alone. Otherwise nothing is deleted then. */
    bool allows_partial;
    uint32_t retry_ms; /* For how long attempts begin while a leader waits for a full replica. */
    void (*done)(struct esk_trim *trim);
    /* Internal state: */
    struct esk_broker_shard *shard;
    uint64_t deadline_ns;
    unsigned attempts;
};
void esk_broker_trim(struct esk_broker_shard *shard, struct esk_trim *trim);

/* Returns whether a failed item may have taken effect, and a repetition can finish it. */
bool esk_trim_is_unfinished(const struct esk_offset_query *item);
/* Names the obstacle of a failed item in `error`, and returns the error code. */
enum esk_err esk_trim_explain(const struct esk_broker_shard *shard,
                              const struct esk_offset_query *item, struct esk_error *error);

/* --- trim_extent.c: the extent of consecutive partitions of one topic as a text --- */

/* Returns the extent of `count` settled items, at least one. The caller frees it. */
char *esk_trim_extent_format(const struct esk_offset_query *items, size_t count);
/* Gives `trim` the settled items of `text`, which the caller frees even after an error. Fails with
 * ESK_ERR_INVALID. */
enum esk_err esk_trim_extent_parse(struct esk_slice text, struct esk_slice topic,
                                   struct esk_trim *trim, struct esk_error *error);
