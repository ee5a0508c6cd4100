/* SPDX-License-Identifier: Apache-2.0 */
/* Work that grows with the number of groups or transactional ids must not block a shard's loop.
 * Work that reads the shard's state is done in steps, one per loop iteration. Work on a private
 * copy, such as sorting, goes to a helper thread. */
#pragma once

#include "broker/core/shards.h"
#include "platform/executor.h"

/* The target number of items, such as groups or transactional ids, that one loop iteration
 * handles. */
#define ESK_STEP_ENTRIES 500
/* The hash map buckets that one step scans; a map may be nearly empty. */
#define ESK_STEP_BUCKETS 4000

/* Records the size of a step for esker_listing_step_max_entries, in the shard's loop. */
void esk_step_record(struct esk_broker_shard *shard, size_t entry_count);

/* A job for esk_offload_run. It is owned by the caller, and must stay valid until `done`, which may
 * free it. */
struct esk_offload {
    void (*work)(struct esk_offload *offload); /* Must not access the shard's state. */
    void (*done)(struct esk_offload *offload); /* Runs in the shard's loop. */
    /* Internal state: */
    struct esk_broker_shard *shard;
    struct esk_mail mail;
};
/* Runs `work` and then `done`; called in the shard's loop. For up to ESK_STEP_ENTRIES entries, both
 * run before this function returns. For more, `work` runs on a helper thread, and a stop of the
 * broker waits for it. */
void esk_offload_run(struct esk_broker_shard *shard, struct esk_offload *offload,
                     size_t entry_count);
