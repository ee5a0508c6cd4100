/* SPDX-License-Identifier: Apache-2.0 */
/* Rewrites uncommitted entries, which no checkpoint can cover, from an old file or from another
 * journal. The copies are ordinary records, so the first copy replaces all entries from its index
 * on. No entry can be lost that way, because the copies become valid atomically: they share one
 * frame, or the head of a new file.
 *
 * A copy has no claim of disk space, and borrows that of its batch, which cannot be written to a
 * segment yet. Only the oldest file is therefore emptied, so that few entries exist three times. */
#include "journal/journal_private.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <stdlib.h>

/* If the disk or the journal is nearly full, copies may be this many times the other records. */
#define SHORT_COPIES_FACTOR 16

struct relocation {
    struct esk_journal_append append; /* Must be first: the journal frees the struct through it. */
    uint8_t records[];
};

static uint8_t *copy_entry(uint8_t *at, uint64_t group_id, const struct esk_entry *entry) {
    at = eski_entry_encode(at, group_id, entry, 0);
    if (entry->payload.size > 0) {
        memcpy(at, entry->payload.data, entry->payload.size);
    }
    return at + entry->payload.size;
}

/* Returns true if the next file was ready so late that the current file alone exceeds
 * held_bytes_max. No produce request is admitted then, but the journal only rolls when it builds a
 * frame, so a relocation has to supply that frame. */
static bool is_overgrown(const struct esk_journal *journal) {
    const struct eski_file *current = journal->rotation.current;
    const uint64_t bytes = eski_file_counted_bytes(current);
    return journal->rotation.next != nullptr && bytes > current->prepared_bytes &&
           bytes - current->excess_bytes > journal->options.held_bytes_max;
}

/* A large batch fills a file on its own, so its copy would be in an old file again at once. It is
 * therefore copied only if its file must go. */
static bool may_stay(const struct esk_journal *journal, const struct eski_file *file) {
    return file->excess_bytes > 0 && !file->stale && !esk_journal_is_erasing(journal) &&
           journal->held_bytes < journal->options.held_bytes_max / 4 * 3;
}

/* Returns whether `file` is the oldest that a group needs, and whether enough was written since the
 * last copies. Entries that fill several files would otherwise be copied without end. */
static bool is_worth_emptying(const struct esk_journal *journal, const struct eski_file *file) {
    const struct esk_link *files = &journal->rotation.files;
    uint64_t copied_bytes = 0, other_bytes = 0;
    bool has_passed = false;
    for (const struct esk_link *link = files->next; link != files; link = link->next) {
        const struct eski_file *each = ESK_CONTAINER(link, struct eski_file, link);
        has_passed |= each == file;
        if (!has_passed && each->held > 0) {
            return false;
        }
        copied_bytes += has_passed ? each->copied_bytes : 0;
        other_bytes += has_passed ? eski_file_counted_bytes(each) - each->copied_bytes : 0;
    }
    const uint64_t held_max = journal->options.held_bytes_max;
    bool is_short = journal->rotation.is_short_of_space || journal->held_bytes >= held_max / 4 * 3;
    return copied_bytes <= (is_short ? SHORT_COPIES_FACTOR : 1) * other_bytes || file->stale ||
           esk_journal_is_erasing(journal) || journal->rotation.prepare_no_space ||
           journal->held_bytes > held_max;
}

/* Many copies at once would make the current file grow into one that must itself be copied whole.
 */
static bool has_room_for_copies(const struct esk_journal *journal) {
    const struct eski_journal_rotation *rotation = &journal->rotation;
    uint64_t end = rotation->current->prepared_bytes;
    end += rotation->next != nullptr ? rotation->next->prepared_bytes : 0;
    return journal->relocating_bytes == 0 ||
           eski_file_counted_bytes(rotation->current) + journal->relocating_bytes < end;
}

#define RELOCATED_BYTES_MAX (ESKI_FRAME_BYTES_MAX - ESKI_RELOCATE_BYTES - ESKI_BLOCK_BYTES)

bool esk_journal_should_relocate(const struct esk_journal *journal, uint64_t group_id,
                                 uint64_t index) {
    const struct eski_journal_group *group = eski_journal_group_find(&journal->groups, group_id);
    const struct eski_file_hold *hold = group && !group->relocating ? group->first : nullptr;
    while (hold && hold->index_max < index) {
        hold = hold->next;
    }
    return hold && !may_stay(journal, hold->file) &&
           (hold->file != journal->rotation.current || is_overgrown(journal)) &&
           is_worth_emptying(journal, hold->file) && has_room_for_copies(journal);
}

bool esk_journal_relocate(struct esk_journal *journal, uint64_t group_id,
                          const struct esk_entry *entries, size_t count) {
    ESK_ASSERT(count > 0);
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += ESKI_ENTRY_HEADER_BYTES + entries[i].payload.size;
    }
    if (size > RELOCATED_BYTES_MAX) {
        return false;
    }
    ESK_REACHED(ENTRIES_CARRIED);
    struct relocation *relocation = esk_alloc(sizeof(*relocation) + size);
    uint8_t *at = relocation->records;
    for (size_t i = 0; i < count; i++) {
        at = copy_entry(at, group_id, &entries[i]);
    }
    relocation->append = (struct esk_journal_append){
        .group_id = group_id, .entry.payload = esk_slice(relocation->records, size)};
    eski_journal_group_obtain(&journal->groups, group_id)->relocating = true;
    journal->relocating_bytes += size;
    eski_append_own(journal, &relocation->append);
    return true;
}

void esk_journal_recovery_add(struct esk_journal_recovery *recovery, uint64_t group_id,
                              const struct esk_entry *entry) {
    size_t size = ESKI_ENTRY_HEADER_BYTES + entry->payload.size;
    copy_entry(esk_buffer_grow(&recovery->added, size), group_id, entry);
    recovery->added.size += size;
}

struct esk_slice eski_relocated_enter(struct esk_journal *journal, struct esk_reader *records) {
    const uint8_t *start = records->at;
    struct eski_record record;
    ESK_ASSERT(eski_record_decode(records, &record, nullptr) == ESK_OK);
    struct eski_journal_group *group = eski_journal_group_obtain(&journal->groups, record.group_id);
    group->relocating = false;
    eski_journal_group_note_payload(group, journal->rotation.current);
    (void)eski_journal_group_enter(&journal->groups, group, record.entry.index,
                                   journal->rotation.current);
    return esk_slice(start, (size_t)(records->at - start));
}
