/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's use of tiered storage. Readers need nothing from this header, because a read below
 * the local start goes to the object store automatically. Functions run in the shard's event
 * loop. */
#pragma once

#include "partition/span.h"
#include "tier/manifest.h"
#include "tier/tier.h"

struct esk_metrics;
struct esk_log_shard;

/* --- Queries that work on any replica --- */

struct esk_tier_stats {
    uint64_t start_offset;
    uint64_t local_offset; /* The first offset that this replica has locally. */
    /* The offset after the last record in the object store; start_offset if there is none. */
    uint64_t remote_offset;
    uint64_t end_offset;
    uint64_t object_count, remote_bytes;
    uint64_t local_bytes;
    /* The bytes of sealed segments that are not yet uploaded, or whose manifest upload failed. */
    uint64_t pending_bytes;
    int32_t remote_epoch; /* The leader epoch of the last remote record; -1 if none. */
};
struct esk_tier_stats esk_partition_tier_stats(const struct esk_partition *partition);
/* Appends the partition's manifest to `out` in the format of esk_uploaded_manifest_encode. Appends
 * nothing if there is no manifest. */
void esk_partition_encode_manifest(const struct esk_partition *partition, bool with_aborted,
                                   struct esk_buffer *out);
/* Waits for data from the object store without starting a read. Returns true if the offset is being
 * downloaded; the watch then fires when a read of that offset would complete at once. */
bool esk_partition_watch_remote(struct esk_partition *partition, uint64_t offset,
                                struct esk_watch *watch);

/* --- Manifest changes on the leader; only `done` needs to be set in a submit --- */

/* Submits a manifest change. The entry is durable before `done`, and never waits for disk space. */
void esk_partition_submit_manifest_entry(struct esk_partition *partition,
                                         struct esk_manifest_entry *entry,
                                         struct esk_submit *submit);
/* Gives up the records that exist only in the object store, and clears the manifest's object names.
 * Deletes nothing from the object store. */
void esk_partition_forget_remote(struct esk_partition *partition, struct esk_submit *submit);

/* --- The tier scheduler (partition/tier), which runs uploads, manifest copies and deletions --- */

struct esk_tier_scheduler;

struct esk_tier_scheduler_options {
    struct esk_tier *tier;
    uint64_t cache_bytes;
    unsigned *operations; /* Counts the operations in progress. The shard may stop only at 0. */
    struct esk_metrics *metrics;
};

/* A partition's tiered storage settings from the catalogue. */
struct esk_archiver_config {
    struct esk_uuid cluster;
    struct esk_remote_owner owner;
    /* A copy of the catalogue in the object store contains the partition's topic. */
    bool is_listed;
    bool is_adopted;
};

/* Creates the shard's tier scheduler, and enables reads from the object store. */
struct esk_tier_scheduler *
esk_tier_scheduler_create(struct esk_log_shard *shard,
                          const struct esk_tier_scheduler_options *options);
/* Starts the partition's next task if one is due. Called once a tick for each partition that uses
 * or has used tiered storage. */
void esk_tier_scheduler_poll(struct esk_tier_scheduler *tier_scheduler,
                             struct esk_partition *partition, const char *topic_name,
                             const struct esk_archiver_config *orders);
/* Ends a tick, after its last esk_tier_scheduler_poll. */
void esk_tier_scheduler_end_round(struct esk_tier_scheduler *tier_scheduler);
/* Stops the scheduler when the object store client closes. May be called repeatedly. */
void esk_tier_scheduler_stop(struct esk_tier_scheduler *tier_scheduler);
/* Frees the scheduler after the stop. Any thread may call it. */
void esk_tier_scheduler_destroy(struct esk_tier_scheduler *tier_scheduler);
