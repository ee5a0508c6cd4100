/* SPDX-License-Identifier: Apache-2.0 */
/* Implements erasure.h. The files are marked as stale, and files.c removes them. */
#include "journal/erasure.h"

#include "journal/journal_private.h"

uint64_t esk_journal_erase(struct esk_journal *journal, const uint64_t *group_ids, size_t count) {
    /* A scheduled erasure may be that of a replica that has just moved to another node. */
    struct eski_file_set files = journal->erasure.files;
    for (size_t i = 0; i < count; i++) {
        const struct eski_journal_group *group =
            eski_journal_group_find(&journal->groups, group_ids[i]);
        if (group != nullptr) {
            files = eski_file_set_union(files, group->payload_files);
        }
    }
    const uint64_t last_file = journal->rotation.number_next;
    if (journal->state == ESKI_JOURNAL_RUNNING && (count > 0 || files.highest > 0)) {
        journal->erasure.renewed = false;
        eski_files_erase(journal, files);
        eski_journal_advance(journal);
    }
    return last_file;
}

static bool has_stale_file(const struct esk_link *files, uint64_t last_file) {
    for (const struct esk_link *link = files->next; link != files; link = link->next) {
        const struct eski_file *file = ESK_CONTAINER(link, struct eski_file, link);
        if (file->stale && file->number <= last_file) {
            return true;
        }
    }
    return false;
}

enum esk_err esk_journal_erasure_result(const struct esk_journal *journal, uint64_t last_file) {
    const struct eski_journal_rotation *rotation = &journal->rotation;
    if (rotation->prepare_no_space) {
        return ESK_ERR_NO_SPACE;
    }
    if (journal->state != ESKI_JOURNAL_RUNNING || has_stale_file(&rotation->files, last_file) ||
        has_stale_file(&rotation->retiring, last_file) ||
        has_stale_file(&rotation->releasing, last_file) ||
        (rotation->preparing && rotation->prepare.file->stale)) {
        return ESK_ERR_AGAIN;
    }
    return atomic_load(&journal->erasure.has_left_spare) ? ESK_ERR_CONFLICT : ESK_OK;
}
