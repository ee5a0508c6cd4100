/* SPDX-License-Identifier: Apache-2.0 */
/* Derives the watermark (storage/space/account.h) from what a shard holds. Besides its admitted
 * batches, a shard claims room for the following:
 * - small journal files, so that commits, deletions and the next start can be written;
 * - each partition's states in the journal, and the files that its next checkpoint and roll create;
 * - one step of compaction, because a shard rewrites one segment at a time;
 * - the entries that leaders appended before they learned that this disk is full.
 *
 * The figures are estimates for blocks of 4 KiB. The ballast covers what they miss. */
#include "partition/log/log.h"

#include "base/min_max.h"
#include "partition/log/tier.h"
#include "partition/producers/key_window.h"
#include "storage/space/ballast.h"
#include "storage/space/disk_full.h"

#define BLOCK_BYTES UINT64_C(4096)
#define JOURNAL_SHARE 4  /* A journal claims this share of the ballast's step, which is 4 MiB. */
#define JOURNAL_INODES 8 /* They also serve for compaction and for replacing small files. */
#define STATE_BYTES 2048 /* A group's states at a start and a roll, and a share of a frame. */
#define INDEX_SHARE 128  /* An index is smaller than this share of its segment. */
/* A partition's uncommitted entries are taken to be at most this share of its records. */
#define REPLICATED_SHARE 8
#define SEGMENTS_VISITED_MAX 64

/* A folder, and a segment file with its header and its last, partly filled block. */
static const struct esk_space new_segment = {3 * BLOCK_BYTES, 2};
/* An index, a snapshot of the producers, and a timeline. */
static const struct esk_space small_files = {3 * BLOCK_BYTES, 3};

static struct esk_space sum(struct esk_space a, struct esk_space b) {
    return (struct esk_space){a.bytes + b.bytes, a.inodes + b.inodes};
}

/* Claims or releases only the difference, because a release takes effect at the next measurement.
 */
static void replace(const struct esk_log_shard *shard, struct esk_space *old,
                    struct esk_space next) {
    struct esk_account *account = shard->options.storage->account;
    uint64_t bytes = ESK_MIN(old->bytes, next.bytes);
    uint64_t inodes = ESK_MIN(old->inodes, next.inodes);
    esk_account_claim(account, (struct esk_space){next.bytes - bytes, next.inodes - inodes});
    esk_account_release(account, (struct esk_space){old->bytes - bytes, old->inodes - inodes});
    *old = next;
}

/* Returns the size of the partition's newest segments, up to bytes_max. */
static uint64_t recent_bytes(const struct esk_partition *partition, uint64_t bytes_max) {
    size_t count = ESK_MIN(partition->segment_count, (size_t)SEGMENTS_VISITED_MAX);
    uint64_t bytes = 0;
    for (size_t i = 1; i <= count && bytes < bytes_max; i++) {
        bytes += partition->segments[partition->segment_count - i]->bytes;
    }
    return ESK_MIN(bytes, bytes_max);
}

static struct esk_space files_to_write(const struct esk_partition *partition) {
    struct esk_space files = {STATE_BYTES + partition->claims.snapshot_bytes, 0};
    if (partition->machine != nullptr) {
        return sum(files, (struct esk_space){2 * BLOCK_BYTES, 2}); /* A folder and a snapshot. */
    }
    files.bytes += eski_keys_count(&partition->producers) * ESKI_KEY_SNAPSHOT_BYTES;
    if (!partition->claims.has_records) {
        return files;
    }
    for (size_t i = partition->segment_count; i-- > 0 && !partition->segments[i]->stored;) {
        files.bytes += partition->segments[i]->bytes / INDEX_SHARE;
        files = partition->segments[i]->on_disk ? files : sum(files, new_segment);
    }
    return sum(files, small_files);
}

/* Returns the claim for entries that leaders appended before they learned of the full disk. */
static uint64_t blocked_claim(const struct esk_log_shard *shard, uint64_t replicated_bytes) {
    uint64_t least = esk_ballast_step_bytes(shard->options.storage->ballast) / ESK_BLOCKED_SHARE;
    uint64_t bytes = ESK_MIN(replicated_bytes, eski_shard_open_bytes_max(shard));
    return shard->options.peers != nullptr ? ESK_MAX(bytes, least) : bytes;
}

static uint64_t blocked_bytes_max(const struct esk_log_shard *shard) {
    return blocked_claim(shard, shard->admission.claims.replicated_bytes);
}

uint64_t eski_claims_of_followers(const struct esk_partition *partition) {
    return blocked_claim(partition->shard, partition->claims.replicated_bytes);
}

/* Another program may have taken the claimed space. A batch that cannot be flushed would keep its
 * segment from ever being sealed and deleted. It is therefore refused if a trim can make room for
 * it by deleting that segment without a commit (replication/trimmed_records.c). */
static bool should_await_trim(const struct esk_partition *partition, uint64_t batch_bytes) {
    const struct esk_log_shard *shard = partition->shard;
    uint64_t bytes = shard->admission.tail_bytes + batch_bytes + partition->claims.files.bytes;
    return bytes > esk_storage_writable_bytes(shard->options.storage) &&
           bytes < eski_active_segment(partition)->written &&
           eski_manifest_of(partition) == nullptr;
}

/* A disk that is too full for a batch may have room for a part, which then needs no claim. */
static uint64_t part_above_watermark(const struct esk_log_shard *shard, uint64_t batch_bytes) {
    uint64_t room = esk_account_largest_batch(shard->options.storage); /* 1 stands for none. */
    return room > 1 && !shard->segment_writer.stuck ? ESK_MIN(room, batch_bytes) : 0;
}

bool eski_claims_take_blocked(struct esk_partition *partition, uint64_t batch_bytes) {
    struct eski_shard_claims *all = &partition->shard->admission.claims;
    uint64_t bytes = all->blocked_bytes + batch_bytes + eski_claims_first_files(partition).bytes;
    if (bytes > blocked_bytes_max(partition->shard)) {
        bytes -= part_above_watermark(partition->shard, batch_bytes);
    }
    if (batch_bytes > 0 && (bytes > blocked_bytes_max(partition->shard) ||
                            should_await_trim(partition, batch_bytes))) {
        return false;
    }
    all->blocked_bytes = batch_bytes > 0 ? bytes : all->blocked_bytes;
    return true;
}

/* Sets the partition's parts of the claim that the shard makes for all its partitions. */
static void set_shared(struct esk_partition *partition, uint64_t compaction_bytes,
                       uint64_t replicated_bytes) {
    struct esk_log_shard *shard = partition->shard;
    struct eski_partition_claims *own = &partition->claims;
    struct eski_shard_claims *all = &shard->admission.claims;
    all->compaction_bytes = all->compaction_bytes - own->compaction_bytes + compaction_bytes;
    all->replicated_bytes = all->replicated_bytes - own->replicated_bytes + replicated_bytes;
    own->compaction_bytes = compaction_bytes;
    own->replicated_bytes = replicated_bytes;
    all->step_bytes = ESK_MAX(all->step_bytes, compaction_bytes);
    all->step_bytes = ESK_MIN(all->step_bytes, all->compaction_bytes);
    uint64_t bytes = esk_ballast_step_bytes(shard->options.storage->ballast) / JOURNAL_SHARE +
                     all->step_bytes + blocked_bytes_max(shard);
    replace(shard, &all->space, (struct esk_space){bytes, JOURNAL_INODES});
}

/* Most offset partitions never get a file, so a state machine's inodes count as spare. */
static void set_files(struct esk_partition *partition, struct esk_space files) {
    if (partition->machine != nullptr) {
        esk_account_count_spare_inodes(partition->shard->options.storage->account,
                                       (int64_t)files.inodes -
                                           (int64_t)partition->claims.files.inodes);
    }
    replace(partition->shard, &partition->claims.files, files);
}

void eski_claims_update(struct esk_partition *partition) {
    const struct esk_topic_config *settings = &partition->settings;
    bool is_compacted = (settings->cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
    uint64_t replicated_max = partition->replica != nullptr ? ESKI_OPEN_BYTES_MAX : 0;
    partition->claims.has_records |= partition->next_offset > 0;
    set_files(partition, files_to_write(partition));
    set_shared(partition, recent_bytes(partition, is_compacted ? settings->segment_bytes : 0),
               recent_bytes(partition, replicated_max * REPLICATED_SHARE) / REPLICATED_SHARE);
}

struct esk_space eski_claims_first_files(const struct esk_partition *partition) {
    return partition->claims.has_records ? (struct esk_space){0} : sum(new_segment, small_files);
}

struct esk_space eski_claims_new_files(const struct esk_partition *partition,
                                       uint64_t batch_bytes) {
    if (!partition->claims.has_records) {
        return eski_claims_first_files(partition);
    }
    const struct eski_segment *active = eski_active_segment(partition);
    uint64_t bytes = eski_is_leading(partition) ? partition->submit.segment_bytes : active->bytes;
    bool begins_segment = bytes == 0 || bytes + batch_bytes > active->limit_bytes;
    return (struct esk_space){0, begins_segment ? new_segment.inodes : 0};
}

enum esk_err eski_claims_admit(struct esk_partition *partition, uint64_t batch_bytes) {
    const struct esk_space files = eski_claims_new_files(partition, batch_bytes);
    enum esk_err err = esk_account_try_claim(partition->shard->options.storage->account,
                                             sum(files, (struct esk_space){batch_bytes, 0}));
    if (err == ESK_OK) {
        partition->claims.files = sum(partition->claims.files, files);
        partition->claims.has_records = true;
    }
    return err;
}

void eski_claims_add_segment(struct esk_partition *partition) {
    set_files(partition, sum(partition->claims.files, new_segment));
}

void eski_claims_release(struct esk_partition *partition) {
    set_files(partition, (struct esk_space){0});
    set_shared(partition, 0, 0);
}
