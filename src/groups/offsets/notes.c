/* SPDX-License-Identifier: Apache-2.0 */
/* Implements notes.h. A note is the metadata of a row in the group's `notes`. */
#include "groups/offsets/notes.h"

#include "groups/offsets/source_commits.h"

#include "base/min_max.h"

#define REMOVAL_PAUSE_MS 900000 /* After this time, a loss begins a new count. */

const struct esk_partition_note *
esk_partition_note_find(const struct esk_consumer_group_state *group, uint64_t topic,
                        uint32_t partition) {
    const struct esk_committed *row = esk_commits_find(&group->notes, topic, partition);
    return row != nullptr ? (const void *)row->metadata.data : nullptr;
}

struct esk_partition_note *esk_partition_note_obtain(struct esk_consumer_group_state *group,
                                                     uint64_t topic, uint32_t partition) {
    static const struct esk_partition_note empty;
    if (esk_partition_note_find(group, topic, partition) == nullptr) {
        const struct esk_committed row = {
            .topic = topic, .partition = partition, .metadata = esk_slice(&empty, sizeof(empty))};
        esk_commits_change(&group->notes, &row, 1);
    }
    return (struct esk_partition_note *)esk_partition_note_find(group, topic, partition);
}

void esk_partition_note_removal(struct esk_partition_note *note, uint64_t count, int64_t now_ms) {
    bool continues = now_ms - note->removed_ms <= REMOVAL_PAUSE_MS;
    note->removed_count = (continues ? note->removed_count : 0) + count;
    note->removed_ms = now_ms;
}

void esk_partition_note_given_up(struct esk_partition_note *note, uint64_t count,
                                 uint64_t first_offset, int64_t now_ms) {
    bool continues = note->given_up_count > 0 && now_ms - note->given_up_ms <= REMOVAL_PAUSE_MS;
    note->given_up_count = (continues ? note->given_up_count : 0) + count;
    note->given_up_offset = continues ? ESK_MIN(note->given_up_offset, first_offset) : first_offset;
    note->given_up_ms = now_ms;
}

void esk_consumer_group_note_committer(struct esk_consumer_group_state *group, uint64_t key) {
    size_t at = 0;
    while (at + 1 < ESK_COMMITTERS_MAX && group->committers[at] != key) {
        at++;
    }
    memmove(&group->committers[1], &group->committers[0], at * sizeof(key));
    group->committers[0] = key;
}

/* Estimates the offsets that a consumer has read between two commits, of which the first lies below
 * the end of a deletion. It may have read records that it had fetched earlier, and may have reset
 * its offset to either end of the log, so its previous rate is the best evidence. */
static uint64_t likely_read(const struct esk_committed *old, const struct esk_committed *next,
                            uint64_t removed_end_offset) {
    if (old->recent_offsets <= 0 || old->recent_ms == 0) {
        return next->offset - ESK_MIN(next->offset, removed_end_offset);
    }
    double elapsed_ms = ESK_MAX((double)next->time_ms - (double)old->time_ms, 0.0);
    double expected = (double)old->recent_offsets * elapsed_ms / (double)old->recent_ms + 0.5;
    uint64_t step = next->offset - old->offset;
    return expected < (double)step ? (uint64_t)expected : step;
}

void esk_consumer_group_advance(struct esk_consumer_group_state *group,
                                const struct esk_committed *changes, size_t count) {
    esk_source_commits_preserve(group, changes, count);
    for (size_t i = 0; i < count && group->notes.count > 0; i++) {
        const struct esk_committed *next = &changes[i];
        const struct esk_partition_note *note =
            esk_partition_note_find(group, next->topic, next->partition);
        const struct esk_committed *old =
            note != nullptr ? esk_commits_find(&group->commits, next->topic, next->partition)
                            : nullptr;
        if (old != nullptr && old->offset < note->removed_end_offset &&
            old->offset < next->offset && next->offset != ESK_NO_COMMIT) {
            /* The change replaces this commit at once, and counts the distance from it. */
            group->commits.items[old - group->commits.items].offset =
                next->offset - likely_read(old, next, note->removed_end_offset);
        }
    }
    esk_commits_change(&group->commits, changes, count);
}
