/* SPDX-License-Identifier: Apache-2.0 */
/* Holds one group's committed offsets in a sorted array, and encodes changes to it as the field
 * `commits` of the entry offsets_committed (docs/internals/format-groups.md). Not thread-safe. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define ESK_COMMIT_METADATA_BYTES_MAX 4096 /* Kafka's offset.metadata.max.bytes */
/* As the offset of a change, this removes the partition's committed offset. */
#define ESK_NO_COMMIT UINT64_MAX
#define ESK_COMMIT_KEPT 0       /* As retention_ms: the committed offset never expires. */
#define ESK_COMMIT_EXPIRES (-1) /* As retention_ms: the broker's offset retention applies. */

enum esk_commit_origin {
    ESK_COMMIT_BY_CLIENT,
    ESK_COMMIT_MIRRORED, /* A mirror wrote it, and it never expires. */
    /* A mirror wrote it, and its topic was promoted by time_ms. From then on, the broker's offset
     * retention applies. */
    ESK_COMMIT_PROMOTED,
};

struct esk_committed {
    uint64_t topic;
    uint32_t partition;
    int32_t leader_epoch; /* The leader epoch of the last record consumed, or -1 if unknown. */
    uint64_t offset;
    int64_t time_ms; /* The commit time by the offset partition's clock, or 0 if unknown. */
    /* For a client's commit: ESK_COMMIT_KEPT, ESK_COMMIT_EXPIRES, or a positive duration counted
     * from time_ms. The field also holds the origin, which keeps a commit small. */
    int64_t retention_ms;
    struct esk_slice metadata; /* Owned inside a struct esk_commits, and borrowed elsewhere. */
    /* If below 0, a Kafka client committed this value, and `offset` is 0. Only OffsetFetch shows
     * such a commit; for every other reader the partition has no commit. */
    int64_t negative_offset;
    /* The commit has advanced by recent_offsets in the recent_ms before time_ms.
     * esk_commits_change maintains these and the following fields, and they are not stored. */
    float recent_offsets;
    uint16_t recent_ms;
    /* If is_repeated, the same offset had been committed for pause_s at time_ms. Otherwise, pause_s
     * is the result of esk_committed_interval_ms. Sharing the field keeps a commit at 64 bytes. */
    unsigned pause_s : 15, is_repeated : 1;
};

enum esk_commit_origin esk_committed_origin(const struct esk_committed *commit);
/* Replaces the commit's retention too. For ESK_COMMIT_BY_CLIENT, it becomes ESK_COMMIT_KEPT. */
void esk_committed_set_origin(struct esk_committed *commit, enum esk_commit_origin origin);
/* A tracked commit is a mirrored one that survives a client's commit; see source_commits.h. */
bool esk_committed_is_tracked(const struct esk_committed *commit);
void esk_committed_set_tracked(struct esk_committed *commit);

/* Returns the next offset to consume, or ESK_NO_COMMIT if the commit is nullptr or the client
 * committed a negative offset. */
static inline uint64_t esk_committed_position(const struct esk_committed *commit) {
    return commit == nullptr || commit->negative_offset < 0 ? ESK_NO_COMMIT : commit->offset;
}

/* Returns the offsets per second by which the commit has recently advanced. */
double esk_committed_rate(const struct esk_committed *commit, int64_t now_ms);
/* Returns for how long the offset is known to have been the same. After 9 hours of repeated
 * commits, the result is INT64_MAX. */
uint64_t esk_committed_unchanged_ms(const struct esk_committed *commit, int64_t now_ms);
/* Returns the longest recent time between two advances, rounded up, or 0 if it is unknown. */
uint64_t esk_committed_interval_ms(const struct esk_committed *commit);

/* A zeroed struct is valid and empty. */
struct esk_commits {
    struct esk_committed *items; /* Sorted by topic id, then by partition. */
    size_t count;
    size_t capacity;
    size_t metadata_bytes;
};
void esk_commits_fini(struct esk_commits *commits);

/* Compares two commits by topic id, then by partition. */
int esk_committed_compare(const struct esk_committed *left, const struct esk_committed *right);
/* Returns the index of the commit, or the index at which it would be inserted. */
size_t esk_commits_position(const struct esk_commits *commits, uint64_t topic, uint32_t partition);
/* Returns the commit, or nullptr if there is none. The pointer is valid until the next change. */
const struct esk_committed *esk_commits_find(const struct esk_commits *commits, uint64_t topic,
                                             uint32_t partition);

/* Inserts, replaces or removes commits. `changes` must be sorted and name each partition once. */
void esk_commits_change(struct esk_commits *commits, const struct esk_committed *changes,
                        size_t count);
/* Removes the commits of the partitions in `named`, which must be sorted. */
void esk_commits_remove(struct esk_commits *commits, const struct esk_committed *named,
                        size_t count);
void esk_commits_drop_topic(struct esk_commits *commits, uint64_t topic);
/* Removes the changes that would replace a commit that is not mirrored. Returns the new count. */
size_t esk_commits_omit_local(const struct esk_commits *commits, struct esk_committed *changes,
                              size_t count);

/* Appends the encoding of `changes`, which must be sorted and name each partition once. */
void esk_commits_encode(const struct esk_committed *changes, size_t count, struct esk_buffer *out);
/* Decodes a list of changes. The caller frees *changes with free(); their metadata borrows from
 * `bytes`. Returns ESK_ERR_CORRUPT if the changes are out of order or out of range, or the length
 * is wrong. */
enum esk_err esk_commits_decode(struct esk_slice bytes, struct esk_committed **changes,
                                size_t *count, struct esk_error *error);
