/* SPDX-License-Identifier: Apache-2.0 */
/* Detects and ends orphans (Kafka's hanging transactions): transactions that are open in a
 * partition but unknown to every coordinator. Nothing else would end them, so they would block
 * read_committed consumers forever. They are left by partitions that have lost a marker, by
 * offset partitions that have lost entries, and by the recoveries of earlier releases.
 *
 * Each shard regularly compares the open transactions of the partitions that it leads with those of
 * all coordinators. A transaction is an orphan only if no offset partition lists it after a read
 * barrier, or if its coordinator lists a later transaction of its producer.
 *
 * An orphan ends as its coordinator or another partition remembers. If none does, it is aborted
 * once it is older than --max-transaction-timeout, or as soon as its producer's next transaction
 * waits for it. A partition that cannot be asked delays that by at most the same timeout. */
#pragma once

#include "broker/rpc/rpc.h"

/* One transaction in one partition. */
struct esk_orphan {
    uint64_t group_id;
    uint64_t producer_id;
    uint64_t serial;
    int16_t epoch;
    /* How long the transaction has been open. Offset commits staged by a transaction have no start
     * time, so their age counts from when they were first seen. */
    uint64_t age_ms;
};

/* Returns the name of the topic with this Raft group, or "$offsets", and sets *partition. Returns
 * nullptr if the topic has been deleted. The name is borrowed for this event loop iteration. */
const char *esk_broker_orphan_topic(const struct esk_broker_shard *shard, uint64_t group_id,
                                    uint32_t *partition);

/* Lists the orphans that the nodes found in their last checks. A node that does not respond is
 * omitted, so the listing cannot fail. The operation follows the conventions of broker.h. */
struct esk_orphan_listing {
    struct esk_arena *arena; /* The caller's arena for the result, which must have no limit. */
    void (*done)(struct esk_orphan_listing *listing);
    struct esk_orphan *orphans; /* Output. */
    size_t count;
};
void esk_broker_list_orphans(struct esk_broker_shard *shard, struct esk_orphan_listing *listing);
