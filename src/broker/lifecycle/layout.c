/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/lifecycle/layout.h"

#include "base/hash.h"
#include "base/memory.h"
#include "journal/journal.h"
#include "model/feature_level.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The fields of esker.meta are: magic, version, layout, journal count, offset partitions and node.
 * Version 2, which only cluster nodes write, adds the cluster uuid, the catalogue replica and
 * flags. Version 3, which only single brokers write, adds the feature level instead. The file ends
 * with a CRC-32C of all preceding bytes. */
#define META_MAGIC 0x45534b4du /* "ESKM" */
#define META_VERSION_OF_NODE 2u
#define META_VERSION 3u
#define META_BYTES_MAX 60
/* No layout has the number 0, so this folder in `journal` never has anything to keep. */
#define SCRATCH "0-0"

enum esk_err eski_layout_lock(struct esk_platform *platform, const char *folder,
                              struct esk_file **lock, struct esk_error *error) {
    char *path = esk_text_format("%s/lock", folder);
    enum esk_err err = esk_folder_make(platform, folder, error);
    if (err == ESK_OK) {
        err = esk_folder_sync_own_name(platform, folder, error);
    }
    if (err == ESK_OK) {
        err = esk_file_open(platform, path, ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE, lock,
                            error);
    }
    if (err == ESK_OK) {
        err = esk_file_lock(*lock, error);
        if (err != ESK_OK) {
            esk_file_close(*lock);
            *lock = nullptr;
        }
        if (err == ESK_ERR_CONFLICT) {
            esk_error_set(
                error, err,
                "data directory %s is in use by another broker; stop that broker, or name "
                "another --data-dir",
                folder);
        }
    }
    free(path);
    return err;
}

/* Records that a Raft group's folder exists, which proves that a broker has served from here. */
static enum esk_err visit_group(void *context, const char *, bool is_folder) {
    bool *found = context;
    *found |= is_folder;
    return ESK_OK;
}

static enum esk_err missing_meta(struct esk_platform *platform, const char *folder,
                                 struct esk_error *error) {
    bool found = false;
    char *groups = esk_text_format("%s/groups", folder);
    enum esk_err err = esk_folder_list(platform, groups, visit_group, &found, error);
    free(groups);
    if (found) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s has data but no esker.meta; see docs/guides/recovery.md", folder);
    }
    /* The data directory is new. If `groups` is missing, err is already ESK_ERR_NOT_FOUND. */
    return err == ESK_OK ? ESK_ERR_NOT_FOUND : err;
}

static enum esk_err parse(const char *path, struct esk_slice bytes, struct eski_layout *layout,
                          struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    uint32_t magic = esk_read_u32(&reader);
    uint32_t version = esk_read_u32(&reader);
    layout->layout = esk_read_u64(&reader);
    layout->journal_count = esk_read_u32(&reader);
    layout->offset_partitions = esk_read_u32(&reader);
    layout->node = esk_read_u32(&reader);
    bool is_of_node = version == META_VERSION_OF_NODE;
    uint64_t uuid_high = is_of_node ? esk_read_u64(&reader) : 0;
    layout->cluster = esk_uuid(uuid_high, is_of_node ? esk_read_u64(&reader) : 0);
    layout->catalogue_replica = is_of_node ? esk_read_u64(&reader) : 0;
    layout->is_refounding = is_of_node && esk_read_u32(&reader) != 0;
    layout->level = version == META_VERSION ? esk_read_u32(&reader) : 0;
    uint32_t crc = esk_read_u32(&reader);
    if (!reader.failed && magic == META_MAGIC && (version == 0 || version > META_VERSION)) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "%s has version %u; this program knows version %u, so run the release that "
                        "wrote the file",
                        path, version, META_VERSION);
    }
    if (reader.failed || esk_reader_left(&reader) > 0 || magic != META_MAGIC ||
        crc != esk_crc32c(0, bytes.data, bytes.size - 4) || layout->journal_count == 0 ||
        layout->offset_partitions == 0) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s is damaged (%zu bytes); see docs/guides/recovery.md", path, bytes.size);
    }
    if (layout->level > esk_feature_level()) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "%s has feature level %u; this program knows level %u, so run the release "
                        "that wrote the file",
                        path, layout->level, esk_feature_level());
    }
    return ESK_OK;
}

enum esk_err eski_layout_load(struct esk_platform *platform, const char *folder,
                              struct eski_layout *layout, struct esk_error *error) {
    char *path = esk_text_format("%s/esker.meta", folder);
    uint8_t *bytes;
    size_t size;
    enum esk_err err = esk_file_load(platform, path, 4096, &bytes, &size, error);
    if (err == ESK_ERR_NOT_FOUND) {
        err = missing_meta(platform, folder, error);
    } else if (err == ESK_OK) {
        err = parse(path, esk_slice(bytes, size), layout, error);
        free(bytes);
    }
    free(path);
    return err;
}

enum esk_err eski_layout_store(struct esk_platform *platform, const char *folder,
                               const struct eski_layout *layout, struct esk_error *error) {
    uint8_t bytes[META_BYTES_MAX];
    bool is_of_node = !esk_uuid_is_none(layout->cluster.bytes);
    struct esk_writer writer = esk_writer(bytes, sizeof(bytes));
    esk_write_u32(&writer, META_MAGIC);
    esk_write_u32(&writer, is_of_node ? META_VERSION_OF_NODE : META_VERSION);
    esk_write_u64(&writer, layout->layout);
    esk_write_u32(&writer, layout->journal_count);
    esk_write_u32(&writer, layout->offset_partitions);
    esk_write_u32(&writer, layout->node);
    if (is_of_node) {
        esk_write_bytes(&writer, esk_slice(layout->cluster.bytes, ESK_UUID_BYTES));
        esk_write_u64(&writer, layout->catalogue_replica);
        esk_write_u32(&writer, layout->is_refounding);
    } else {
        esk_write_u32(&writer, esk_feature_level());
    }
    esk_write_u32(&writer, esk_crc32c(0, bytes, esk_writer_size(&writer)));
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/esker.meta", folder);
    return esk_file_store(platform, path, esk_slice(bytes, esk_writer_size(&writer)), error);
}

char *eski_layout_journal(const char *folder, uint64_t layout, uint32_t shard) {
    return esk_text_format("%s/journal/%llu-%u", folder, (unsigned long long)layout, shard);
}

enum esk_err eski_layout_hold_space(struct esk_platform *platform, const char *folder,
                                    uint64_t bytes, struct esk_error *error) {
    char *holder = esk_text_format("%s/journal/" SCRATCH, folder);
    char *path = esk_text_format("%s/space", holder);
    struct esk_file *file = nullptr;
    enum esk_err err = esk_folder_make(platform, holder, error);
    if (err == ESK_OK) {
        err = esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    }
    if (err == ESK_OK) {
        err = esk_file_allocate(file, 0, bytes, error);
    }
    esk_file_close(file);
    free(path);
    free(holder);
    return err == ESK_ERR_UNSUPPORTED ? ESK_OK : err;
}

/* --- Checking that a data directory without esker.meta is new --- */

static enum esk_err stop_at_entry(void *context, uint64_t, const struct esk_entry *,
                                  struct esk_error *error) {
    bool *found = context;
    *found = true;
    return esk_fail(error, ESK_ERR_CORRUPT, "the journal still has an entry");
}

/* Fails if the journal cannot be read, because it may then have entries. */
static enum esk_err scan_for_entries(struct esk_journal_recovery *recovery, bool *found,
                                     struct esk_error *error) {
    *found = false;
    enum esk_err err =
        esk_journal_recovery_replay(recovery, UINT64_MAX, stop_at_entry, found, error);
    for (size_t i = 0; !*found && i < esk_journal_recovery_count(recovery); i++) {
        *found = esk_journal_recovery_state(recovery, i)->checkpoint.applied_index > 0;
    }
    return *found ? ESK_OK : err;
}

struct orphans {
    struct esk_platform *platform;
    const char *data;
    const char *journals;
    struct esk_error *error;
};

static enum esk_err check_orphan(void *context, const char *name, bool is_folder) {
    const struct orphans *orphans = context;
    if (!is_folder || strcmp(name, SCRATCH) == 0) {
        return ESK_OK;
    }
    char *path = esk_text_format("%s/%s", orphans->journals, name);
    const struct esk_journal_options options = {.platform = orphans->platform, .folder = path};
    struct esk_journal_recovery *recovery;
    enum esk_err err = esk_journal_recover(&options, &recovery, orphans->error);
    if (err == ESK_OK) {
        bool found;
        err = scan_for_entries(recovery, &found, orphans->error);
        if (found) {
            err = esk_fail(orphans->error, ESK_ERR_CORRUPT,
                           "%s has data in %s but no esker.meta; see docs/guides/recovery.md",
                           orphans->data, path);
        }
        esk_journal_recovery_destroy(recovery);
    }
    free(path);
    return err;
}

enum esk_err eski_layout_check_fresh(struct esk_platform *platform, const char *folder,
                                     struct esk_error *error) {
    char *journals = esk_text_format("%s/journal", folder);
    struct orphans orphans = {platform, folder, journals, error};
    enum esk_err err = esk_folder_list(platform, journals, check_orphan, &orphans, error);
    free(journals);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

/* --- Testing for paths, and removing folders such as the journals of other layouts --- */

static enum esk_err ignore_name(void *, const char *, bool) {
    return ESK_OK;
}

bool eski_has_folder(struct esk_platform *platform, const char *path) {
    return esk_folder_list(platform, path, ignore_name, nullptr, nullptr) != ESK_ERR_NOT_FOUND;
}

bool eski_has_file(struct esk_platform *platform, const char *path) {
    struct esk_file *file = nullptr;
    const bool is_there = esk_file_open(platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK;
    esk_file_close(file);
    return is_there;
}

struct cleaning {
    struct esk_platform *platform;
    const char *folder;
    uint64_t layout; /* The one whose journals stay. */
    struct esk_error *error;
};

static enum esk_err remove_entry(void *context, const char *name, bool is_folder) {
    const struct cleaning *cleaning = context;
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", cleaning->folder, name);
    return (is_folder ? eski_remove_tree : esk_path_remove)(cleaning->platform, path,
                                                            cleaning->error);
}

enum esk_err eski_remove_tree(struct esk_platform *platform, const char *path,
                              struct esk_error *error) {
    enum esk_err err = esk_folder_list(platform, path, remove_entry,
                                       &(struct cleaning){platform, path, .error = error}, error);
    err = err ? err : esk_path_remove(platform, path, error);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

enum esk_err eski_remove_tree_atomically(struct esk_platform *platform, const char *parent,
                                         const char *name, const char *scratch,
                                         struct esk_error *error) {
    ESK_CLEANUP_FREE char *folder = esk_text_format("%s/%s", parent, name);
    ESK_CLEANUP_FREE char *renamed = esk_text_format("%s/%s", parent, scratch);
    enum esk_err err = eski_remove_tree(platform, renamed, error); /* A crash may have left it. */
    err = err ? err : esk_path_rename(platform, folder, renamed, error);
    err = err ? err : esk_folder_sync(platform, parent, error);
    if (err == ESK_OK) {
        (void)eski_remove_tree(platform, renamed, error);
    }
    return err;
}

static enum esk_err clean_one(void *context, const char *name, bool is_folder) {
    struct cleaning *cleaning = context;
    char *end;
    unsigned long long layout = strtoull(name, &end, 10);
    if (!is_folder || end == name || *end != '-' || layout == cleaning->layout) {
        return ESK_OK;
    }
    if (cleaning->layout == 0) { /* eski_layout_check_fresh would refuse half a journal. */
        return eski_remove_tree_atomically(cleaning->platform, cleaning->folder, name, SCRATCH,
                                           cleaning->error);
    }
    enum esk_err err = remove_entry(cleaning, name, true);
    /* The number of an earlier layout is never used again, so the next start can retry. */
    return layout < cleaning->layout ? ESK_OK : err;
}

enum esk_err eski_layout_clean(struct esk_platform *platform, const char *folder, uint64_t layout,
                               struct esk_error *error) {
    ESK_CLEANUP_FREE char *journals = esk_text_format("%s/journal", folder);
    struct cleaning cleaning = {platform, journals, layout, error};
    enum esk_err err = esk_folder_make(platform, journals, error);
    if (err == ESK_OK) {
        err = esk_folder_sync(platform, folder, error);
    }
    return err != ESK_OK ? err : esk_folder_list(platform, journals, clean_one, &cleaning, error);
}
