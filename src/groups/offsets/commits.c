/* SPDX-License-Identifier: Apache-2.0 */
/* Most changes replace an existing commit, which costs one binary search. New commits are merged in
 * from the end of the array, so that even 10,000 of them cost a single pass. */
#include "groups/offsets/commits.h"

#include "base/min_max.h"
#include "model/timeline.h"

#include <stdlib.h>

/* The values of retention_ms that stand for an origin, in memory and in entries. */
#define STORED_MIRRORED (-2)
#define STORED_PROMOTED (-3)
#define STORED_TRACKED (-4)

enum esk_commit_origin esk_committed_origin(const struct esk_committed *commit) {
    return commit->retention_ms == STORED_MIRRORED || esk_committed_is_tracked(commit)
               ? ESK_COMMIT_MIRRORED
           : commit->retention_ms == STORED_PROMOTED ? ESK_COMMIT_PROMOTED
                                                     : ESK_COMMIT_BY_CLIENT;
}

void esk_committed_set_origin(struct esk_committed *commit, enum esk_commit_origin origin) {
    commit->retention_ms = origin == ESK_COMMIT_MIRRORED   ? STORED_MIRRORED
                           : origin == ESK_COMMIT_PROMOTED ? STORED_PROMOTED
                                                           : ESK_COMMIT_KEPT;
}

bool esk_committed_is_tracked(const struct esk_committed *commit) {
    return commit->retention_ms == STORED_TRACKED;
}

void esk_committed_set_tracked(struct esk_committed *commit) {
    commit->retention_ms = STORED_TRACKED;
}

/* Kafka's auto.commit.interval.ms. A shorter wait for the next commit does not lower a rate. */
#define COMMIT_INTERVAL_MS 5000
#define PAUSE_S_MAX 0x7fff
#define CHANGE_BYTES_MIN 7 /* Each of the seven fields takes at least one byte. */

int esk_committed_compare(const struct esk_committed *left, const struct esk_committed *right) {
    if (left->topic != right->topic) {
        return left->topic < right->topic ? -1 : 1;
    }
    return left->partition < right->partition ? -1 : left->partition > right->partition;
}

size_t esk_commits_position(const struct esk_commits *commits, uint64_t topic, uint32_t partition) {
    const struct esk_committed wanted = {.topic = topic, .partition = partition};
    /* Most groups have all partitions of one topic, and a take looks up each of them. */
    if (partition < commits->count &&
        esk_committed_compare(&commits->items[partition], &wanted) == 0) {
        return partition;
    }
    size_t low = 0;
    size_t high = commits->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (esk_committed_compare(&commits->items[middle], &wanted) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct esk_committed *esk_commits_find(const struct esk_commits *commits, uint64_t topic,
                                             uint32_t partition) {
    size_t at = esk_commits_position(commits, topic, partition);
    bool is_there = at < commits->count && commits->items[at].topic == topic &&
                    commits->items[at].partition == partition;
    return is_there ? &commits->items[at] : nullptr;
}

static void release(struct esk_commits *commits, struct esk_committed *commit) {
    commits->metadata_bytes -= commit->metadata.size;
    free((void *)commit->metadata.data);
}

void esk_commits_fini(struct esk_commits *commits) {
    for (size_t i = 0; i < commits->count; i++) {
        release(commits, &commits->items[i]);
    }
    free(commits->items);
    *commits = (struct esk_commits){0};
}

static struct esk_committed adopt(struct esk_commits *commits, struct esk_committed change) {
    size_t size = change.metadata.size;
    change.metadata.data =
        size == 0 ? nullptr : memcpy(esk_alloc(size), change.metadata.data, size);
    commits->metadata_bytes += size;
    return change;
}

/* Inserts the changes whose partitions have no commit yet. `fresh` is the number of such
 * changes. */
static void merge(struct esk_commits *commits, const struct esk_committed *changes, size_t count,
                  size_t fresh) {
    size_t old = commits->count;
    commits->count += fresh;
    if (commits->count > commits->capacity) {
        commits->capacity = commits->count + old / 2;
        commits->items = esk_realloc(commits->items, commits->capacity * sizeof(*changes));
    }
    while (fresh > 0) {
        int order =
            old == 0 ? -1 : esk_committed_compare(&commits->items[old - 1], &changes[count - 1]);
        if (order < 0) {
            commits->items[old + --fresh] = adopt(commits, changes[--count]);
        } else {
            old--;
            commits->items[old + fresh] = commits->items[old];
            count -= order == 0;
        }
    }
}

static void remove_marked(struct esk_commits *commits) {
    size_t kept = 0;
    for (size_t i = 0; i < commits->count; i++) {
        if (commits->items[i].offset == ESK_NO_COMMIT) {
            release(commits, &commits->items[i]);
        } else {
            commits->items[kept++] = commits->items[i];
        }
    }
    commits->count = kept;
    if (kept < commits->capacity / 2) {
        commits->capacity = kept + 1;
        commits->items = esk_realloc(commits->items, (kept + 1) * sizeof(*commits->items));
    }
}

/* Older progress fades as the window moves on. A commit that goes back or crosses a recovery's gap
 * begins a new history. */
static struct esk_committed with_history(struct esk_committed next,
                                         const struct esk_committed *old) {
    next.recent_offsets = 0;
    next.recent_ms = 0;
    next.pause_s = 0;
    next.is_repeated = false;
    if (old->time_ms > 0 && next.time_ms >= old->time_ms && next.offset >= old->offset &&
        next.offset - old->offset < ESK_RESTORE_GAP) {
        float elapsed_ms = (float)(next.time_ms - old->time_ms);
        float old_ms = old->recent_ms;
        float kept_ms = ESK_MIN(old_ms, ESK_MAX(ESK_RATE_WINDOW_MS - elapsed_ms, 0.0F));
        float kept = kept_ms < old_ms ? kept_ms / old_ms : 1;
        next.recent_offsets = kept * old->recent_offsets + (float)(next.offset - old->offset);
        next.recent_ms = (uint16_t)ESK_MIN(kept_ms + elapsed_ms, (float)UINT16_MAX);
        if (elapsed_ms > UINT16_MAX) {
            next.recent_offsets *= UINT16_MAX / elapsed_ms; /* The rate stays the same. */
        }
        int64_t pause_s =
            (old->is_repeated ? old->pause_s : 0) + next.time_ms / 1000 - old->time_ms / 1000;
        next.is_repeated = next.offset == old->offset;
        if (!next.is_repeated) {
            pause_s = ESK_MAX(pause_s + 1, (int64_t)old->pause_s * 3 / 4);
        }
        next.pause_s = (unsigned)ESK_MIN(pause_s, (int64_t)PAUSE_S_MAX) & PAUSE_S_MAX;
    }
    return next;
}

uint64_t esk_committed_unchanged_ms(const struct esk_committed *commit, int64_t now_ms) {
    uint64_t age_ms = now_ms > commit->time_ms ? (uint64_t)now_ms - (uint64_t)commit->time_ms : 0;
    uint64_t repeated_s = commit->is_repeated ? (uint64_t)commit->pause_s : 0;
    return repeated_s == PAUSE_S_MAX ? INT64_MAX : age_ms + repeated_s * 1000;
}

uint64_t esk_committed_interval_ms(const struct esk_committed *commit) {
    return commit->is_repeated ? 0 : (uint64_t)commit->pause_s * 1000;
}

double esk_committed_rate(const struct esk_committed *commit, int64_t now_ms) {
    double idle_ms = (double)now_ms - (double)commit->time_ms;
    double window_ms = (double)commit->recent_ms + ESK_MAX(idle_ms - COMMIT_INTERVAL_MS, 0.0);
    return idle_ms > 2 * ESK_RATE_WINDOW_MS
               ? 0
               : (double)commit->recent_offsets * 1000 / ESK_MAX(window_ms, 1000.0);
}

void esk_commits_change(struct esk_commits *commits, const struct esk_committed *changes,
                        size_t count) {
    size_t fresh = 0;
    bool removes = false;
    for (size_t i = 0; i < count; i++) {
        size_t at = esk_commits_position(commits, changes[i].topic, changes[i].partition);
        if (at < commits->count && esk_committed_compare(&commits->items[at], &changes[i]) == 0) {
            const struct esk_committed next = with_history(changes[i], &commits->items[at]);
            release(commits, &commits->items[at]);
            commits->items[at] = adopt(commits, next);
        } else {
            fresh++;
        }
        removes |= changes[i].offset == ESK_NO_COMMIT;
    }
    merge(commits, changes, count, fresh);
    if (removes) {
        remove_marked(commits);
    }
}

void esk_commits_remove(struct esk_commits *commits, const struct esk_committed *named,
                        size_t count) {
    for (size_t i = 0; i < count; i++) {
        size_t at = esk_commits_position(commits, named[i].topic, named[i].partition);
        if (at < commits->count && esk_committed_compare(&commits->items[at], &named[i]) == 0) {
            commits->items[at].offset = ESK_NO_COMMIT;
        }
    }
    remove_marked(commits);
}

void esk_commits_drop_topic(struct esk_commits *commits, uint64_t topic) {
    for (size_t i = esk_commits_position(commits, topic, 0);
         i < commits->count && commits->items[i].topic == topic; i++) {
        commits->items[i].offset = ESK_NO_COMMIT;
    }
    remove_marked(commits);
}

size_t esk_commits_omit_local(const struct esk_commits *commits, struct esk_committed *changes,
                              size_t count) {
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct esk_committed *old =
            esk_commits_find(commits, changes[i].topic, changes[i].partition);
        if (old == nullptr || esk_committed_origin(old) == ESK_COMMIT_MIRRORED) {
            changes[kept++] = changes[i];
        }
    }
    return kept;
}

/* --- Encoding and decoding changes to commits --- */

void esk_commits_encode(const struct esk_committed *changes, size_t count, struct esk_buffer *out) {
    esk_buffer_uvarint(out, count);
    for (size_t i = 0; i < count; i++) {
        const struct esk_committed *change = &changes[i];
        esk_buffer_uvarint(out, change->topic);
        esk_buffer_uvarint(out, change->partition);
        esk_buffer_varint(out, (int64_t)change->offset);
        esk_buffer_varint(out, change->leader_epoch);
        esk_buffer_varint(out, change->time_ms);
        esk_buffer_varint(out, change->retention_ms);
        esk_buffer_uvarint(out, change->metadata.size);
        esk_buffer_append(out, change->metadata.data, change->metadata.size);
    }
    for (size_t i = 0; i < count; i++) {
        if (changes[i].negative_offset < 0) {
            esk_buffer_uvarint(out, i);
            esk_buffer_varint(out, changes[i].negative_offset);
        }
    }
}

/* Reads the list that follows the changes. For each negative commit, in ascending order, the list
 * has the commit's index and its value. */
static bool read_negative_offsets(struct esk_reader *reader, struct esk_committed *changes,
                                  size_t count) {
    for (uint64_t first = 0; esk_reader_left(reader) > 0;) {
        uint64_t position = esk_read_uvarint(reader);
        int64_t offset = esk_read_varint(reader);
        if (reader->failed || position < first || position >= count || offset >= 0) {
            return false;
        }
        changes[position].negative_offset = offset;
        first = position + 1;
    }
    return true;
}

static bool read_change(struct esk_reader *reader, struct esk_committed *change) {
    *change = (struct esk_committed){.topic = esk_read_uvarint(reader)};
    change->partition = esk_read_uvarint32(reader);
    change->offset = (uint64_t)esk_read_varint(reader);
    int64_t leader_epoch = esk_read_varint(reader);
    change->leader_epoch = (int32_t)leader_epoch;
    change->time_ms = esk_read_varint(reader);
    change->retention_ms = esk_read_varint(reader);
    change->metadata = esk_read_bytes(reader, esk_read_uvarint(reader));
    return !reader->failed && leader_epoch == change->leader_epoch && change->time_ms >= 0 &&
           change->retention_ms >= STORED_TRACKED &&
           change->metadata.size <= ESK_COMMIT_METADATA_BYTES_MAX;
}

enum esk_err esk_commits_decode(struct esk_slice bytes, struct esk_committed **changes,
                                size_t *count, struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    uint32_t announced = esk_read_uvarint32(&reader);
    bool is_sound = !reader.failed && announced <= bytes.size / CHANGE_BYTES_MIN;
    struct esk_committed *read = esk_alloc(is_sound ? announced * sizeof(*read) : 0);
    for (size_t i = 0; is_sound && i < announced; i++) {
        is_sound = read_change(&reader, &read[i]) &&
                   (i == 0 || esk_committed_compare(&read[i - 1], &read[i]) < 0);
    }
    if (!is_sound || !read_negative_offsets(&reader, read, announced)) {
        free(read);
        esk_error_set(error, ESK_ERR_CORRUPT,
                      "stored commits are truncated, out of order or out of range");
        return ESK_ERR_CORRUPT;
    }
    *changes = read;
    *count = announced;
    return ESK_OK;
}
