/* SPDX-License-Identifier: Apache-2.0 */
/* Implements erasure.h. Files move from a partition's folder to the pool, to lost/ or into a
 * running backup, so the places are searched in that order. A folder that cannot be listed counts
 * as a remaining file. */
#include "storage/space/erasure.h"

#include "storage/incoming.h"
#include "storage/segment/segment_private.h"
#include "storage/space/leftovers.h"
#include "storage/space/pool.h"

#include <stdlib.h>

struct name_search {
    const char *folder, *part;
    bool (*matches)(const char *name, const char *part);
    char *found;
};

static bool contains(const char *name, const char *part) {
    return strstr(name, part) != nullptr;
}

static bool is_equal(const char *name, const char *part) {
    return strcmp(name, part) == 0;
}

static enum esk_err match_name(void *context, const char *name, bool) {
    struct name_search *search = context;
    if (search->found == nullptr && search->matches(name, search->part)) {
        search->found = esk_text_format("%s/%s", search->folder, name);
    }
    return ESK_OK;
}

/* Returns the path of an entry whose name matches `part`, or nullptr. Frees `folder`. */
static char *find_entry(const struct esk_storage *storage, char *folder,
                        bool (*matches)(const char *name, const char *part), const char *part) {
    struct name_search search = {.folder = folder, .part = part, .matches = matches};
    enum esk_err err = esk_folder_list(storage->platform, folder, match_name, &search, nullptr);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND && search.found == nullptr) {
        return folder;
    }
    free(folder);
    return search.found;
}

static char *find_in_data_folder(const struct esk_storage *storage, const char *name,
                                 const char *part) {
    ESK_CLEANUP_FREE char *data = esk_folder_of(storage->folder);
    return find_entry(storage, esk_text_format("%s/%s", data, name), contains, part);
}

static char *find_replaced_segment(const struct esk_storage *storage,
                                   const struct esk_erased_partition *partition) {
    struct esk_segment_file *files = nullptr;
    size_t count = 0, at = 0;
    char *found = nullptr;
    if (esk_segment_list(storage, partition->group_id, &files, &count, nullptr) != ESK_OK) {
        return eski_raft_group_path(storage, partition->group_id);
    }
    for (size_t i = 0; found == nullptr && i < count; i++) {
        const struct esk_segment_file *file = &files[i];
        while (at + 1 < partition->segment_count &&
               partition->segments[at].base_offset < file->base_offset) {
            at++;
        }
        bool is_current = partition->segments[at].base_offset == file->base_offset &&
                          partition->segments[at].revision <= file->revision;
        if (!is_current && !file->lone_index && file->base_offset < partition->end_offset) {
            found =
                eski_segment_path(storage, partition->group_id, file->base_offset, file->revision);
        }
    }
    free(files);
    return found;
}

static char *find_obsolete_file(const struct esk_storage *storage,
                                const struct esk_erased_partition *partition) {
    const struct esk_storage incoming = esk_incoming_storage(storage);
    const bool has_replica = partition->segment_count > 0;
    char *found =
        find_entry(storage, eski_raft_group_path(&incoming, partition->group_id), contains, "");
    if (found == nullptr) {
        found = find_entry(storage, eski_raft_group_path(storage, partition->group_id), contains,
                           has_replica ? ".foreign" : "");
    }
    if (found == nullptr && has_replica) {
        found = find_replaced_segment(storage, partition);
    }
    return found;
}

enum esk_remaining_file esk_storage_erase(const struct esk_storage *storage,
                                          const struct esk_erased_partition *partitions,
                                          size_t count, uint64_t *pool_number_end, char **path) {
    for (size_t i = 0; *pool_number_end == 0 && i < count; i++) {
        if ((*path = find_obsolete_file(storage, &partitions[i])) != nullptr) {
            return ESK_REMAINING_OBSOLETE;
        }
    }
    (void)esk_leftovers_remove(esk_pool_leftovers(storage->pool), nullptr);
    if ((*path = eski_pool_erase_all(storage->pool, pool_number_end)) != nullptr) {
        return ESK_REMAINING_POOLED;
    }
    if ((*path = find_in_data_folder(storage, "pool", ESK_LEFTOVER_FOLDER_PREFIX)) != nullptr) {
        return ESK_REMAINING_OBSOLETE;
    }
    /* A journal holds records of any topic, and so may another topic's reused file. */
    if ((*path = find_in_data_folder(storage, "lost", "")) != nullptr) {
        return ESK_REMAINING_LOST;
    }
    /* The folder is empty if the backup has read the values already. It would still end after the
     * erasure, and look like a later backup. */
    *path = find_entry(storage, esk_folder_of(storage->folder), is_equal, "backup.tmp");
    return *path != nullptr ? ESK_REMAINING_BACKUP : ESK_REMAINING_NONE;
}
