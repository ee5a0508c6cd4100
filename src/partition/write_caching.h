/* SPDX-License-Identifier: Apache-2.0 */
/* What readers need to know about write caching. All functions run in the shard's event loop, and
 * none blocks.
 *
 * The leader of a topic with write_caching may acknowledge a batch before the batch is committed.
 * Until it is applied, such a batch is an *early batch*: its producer knows its offset, but no read
 * returns it. Whatever begins after the acknowledgement must see the batch, so code that reports
 * the log end, or finds nothing there, first awaits the early batches.
 *
 * A busy partition always has early batches. A reader therefore takes a *mark* when it begins, and
 * ignores the batches that were acknowledged after the mark. */
#pragma once

#include "partition/replicas.h"

#define ESK_EARLY_MARK_NOW UINT64_MAX /* The mark of a reader that begins now. */

/* Returns the mark that covers all batches which the shard has acknowledged so far. */
uint64_t esk_log_shard_early_mark(const struct esk_log_shard *shard);
/* Returns whether the partition has an early batch that the mark covers. */
bool esk_partition_has_early_batches(const struct esk_partition *partition, uint64_t mark);
/* Returns a partition that this shard leads and that has such a batch, or nullptr. */
struct esk_partition *esk_log_shard_find_early_batches(const struct esk_log_shard *shard,
                                                       uint64_t mark);

/* Calls wait->done once the present early batches are applied, but never inside this call. Unlike a
 * read barrier, this does not confirm the leader. The wait fails if the replica does not lead any
 * more, or if a batch is still not applied 5 s after its acknowledgement. The error is then
 * ESK_ERR_UNAVAILABLE with a single replica, and else ESK_ERR_NOT_LEADER or ESK_ERR_NO_QUORUM. */
void esk_partition_await_early_batches(struct esk_partition *partition,
                                       struct esk_read_barrier *wait);

/* Returns whether a read with these limits is expected to reach the end of the applied log. */
bool esk_partition_is_near_end(const struct esk_partition *partition, const struct esk_read *read);

/* Voids the receipts of a node, because a connection to it has ended. */
void esk_log_shard_void_receipts(struct esk_log_shard *shard, uint32_t node);
