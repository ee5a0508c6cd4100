/* SPDX-License-Identifier: Apache-2.0 */
/* Retention and compaction of a shard's partitions, which run as passes in the shard's event
 * loop. */
#pragma once

#include "partition/log/log.h"
#include "storage/compaction/compaction.h"

/* The requests for passes of one kind, and the running pass. */
struct eski_passes {
    const struct eski_pass_kind *kind;
    struct esk_link waiting;
    struct esk_link served; /* The requests that the running pass will complete. */
    struct eski_pass *running;
};

/* The tier scheduler's answer to a request to release local segments (tier/release.c). */
enum eski_release_verdict {
    ESKI_RELEASE_NOW,   /* The caller releases them, although their objects cannot be read. */
    ESKI_RELEASE_SOON,  /* The scheduler reads their objects, and then releases them. */
    ESKI_RELEASE_LATER, /* The scheduler does so once the object store works again. */
};

/* The cleaning state of a shard. */
struct eski_cleaning {
    struct eski_passes retention;
    struct eski_passes compaction;
    /* The request for a pass that only follows new holes. Its `done` is nullptr unless it is queued
     * or running. The shard is set if holes were added meanwhile. */
    struct esk_compaction_pass hole_pass;
    struct esk_log_shard *shard_with_new_holes;
    /* The compaction thread, created by the first pass that has work. */
    struct esk_executor *compactor;
    struct eski_erasures *erasures; /* One allocation of erasure.c, or nullptr before the first. */
    /* The shard's tier scheduler, or nullptr without tiered storage. notify_tier_scheduler reports
     * each checkpoint to it. */
    struct esk_tier_scheduler *tier_scheduler;
    void (*notify_tier_scheduler)(struct esk_tier_scheduler *tier_scheduler,
                                  struct esk_partition *partition);
    enum eski_release_verdict (*request_release)(struct esk_tier_scheduler *tier_scheduler,
                                                 struct esk_partition *partition);
};

extern const struct eski_cleaner eski_cleaner;
struct eski_cleaning *eski_cleaning_create(void);
void eski_cleaning_destroy(struct eski_cleaning *cleaning, struct esk_platform *platform);

/* Resumes a retention pass that waits for this partition's checkpoint, or for the release of its
 * local segments. Also called when the partition is removed. */
void eski_retention_resume(struct esk_partition *partition);
/* Returns the offset below which the files are beyond their local retention. It is at most the end
 * of the records that an uploaded manifest lists. */
uint64_t eski_local_retention_offset(const struct esk_partition *partition);
/* Makes the compaction of a removed partition end soon. The caller retains the partition. */
void eski_compaction_on_removal(struct esk_partition *partition);
/* Returns how many segments are sealed, durable in their files, and wholly below the last durable
 * checkpoint. Cleaning may change only those segments. */
size_t eski_checkpointed_segments(const struct esk_partition *partition);
bool eski_segment_is_checkpointed(const struct esk_partition *partition,
                                  const struct eski_segment *segment);
/* Returns whether the segment's newest record is older than retention_ms. */
bool eski_segment_is_old(const struct esk_partition *partition, const struct eski_segment *segment,
                         int64_t now_ms);
/* Returns whether the active segment is old enough to be sealed. */
bool eski_open_segment_is_due(const struct esk_partition *partition);
