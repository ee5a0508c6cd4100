/* SPDX-License-Identifier: Apache-2.0 */
/* Moves the journal files and the node's own files that cannot be opened to lost/, before a start
 * that tolerates damage reads them. The start then handles each file like a damaged or missing one.
 * Everything blocks and runs in the starting thread. */
#include "storage/repair/unopenable.h"

#include "broker/cluster/integrity/node_state.h"
#include "broker/lifecycle/start_private.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define JOURNAL_SUFFIX ".journal"

static enum esk_err set_aside(const struct esk_broker *broker, const char *label, const char *path,
                              bool *was_moved, struct esk_error *error) {
    return esk_unopenable_file_set_aside(broker->options.platform, broker->options.log,
                                         broker->data_folder, label, path, was_moved, error);
}

enum esk_err eski_unopenable_node_files_set_aside(const struct esk_broker *broker,
                                                  struct esk_error *error) {
    static const char *const names[] = {ESKI_NODE_STATE_NAME, ESKI_NODE_COPY_NAME, "esker.meta"};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < countof(names) && err == ESK_OK; i++) {
        char *path = esk_text_format("%s/%s", broker->data_folder, names[i]);
        bool was_moved;
        err = set_aside(broker, "unopenable", path, &was_moved, error);
        free(path);
    }
    return err;
}

/* Leaves an empty file in the place of a numbered journal file. Recovery reports such a file as
 * damaged, whereas it can notice a missing file only if other files refer to it. */
static enum esk_err leave_empty_file(struct esk_platform *platform, const char *folder,
                                     const char *path, struct esk_error *error) {
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    esk_file_close(file);
    return err == ESK_OK ? esk_folder_sync(platform, folder, error) : err;
}

static enum esk_err collect_name(void *names, const char *name, bool) {
    esk_buffer_append(names, name, strlen(name) + 1);
    return ESK_OK;
}

static bool has_suffix(const char *name, const char *suffix) {
    size_t size = strlen(name), suffix_size = strlen(suffix);
    return size >= suffix_size && strcmp(name + size - suffix_size, suffix) == 0;
}

static enum esk_err check_journal(const struct esk_broker *broker, uint32_t shard,
                                  struct esk_error *error) {
    /* The evidence comes last, because it reveals a missing journal file if this start is
     * interrupted. */
    static const char *const suffixes[] = {JOURNAL_SUFFIX, ".spare", "next.tmp", "evidence"};
    struct esk_platform *platform = broker->options.platform;
    char *folder = eski_layout_journal(broker->data_folder, broker->layout, shard);
    char *label = esk_text_format("unopenable-journal-%" PRIu32, shard);
    struct esk_buffer names = {0};
    enum esk_err err = esk_folder_list(platform, folder, collect_name, &names, error);
    err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    for (size_t i = 0; i < countof(suffixes); i++) {
        for (size_t at = 0; at < names.size && err == ESK_OK;) {
            const char *name = (const char *)names.data + at;
            char *path = esk_text_format("%s/%s", folder, name);
            bool was_moved = false;
            if (has_suffix(name, suffixes[i])) {
                err = set_aside(broker, label, path, &was_moved, error);
            }
            if (err == ESK_OK && was_moved && has_suffix(name, JOURNAL_SUFFIX)) {
                err = leave_empty_file(platform, folder, path, error);
            }
            at += strlen(name) + 1;
            free(path);
        }
    }
    esk_buffer_fini(&names);
    free(label);
    free(folder);
    return err;
}

enum esk_err eski_unopenable_journal_files_set_aside(const struct esk_broker *broker,
                                                     struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t shard = 0; shard < broker->journal_count && err == ESK_OK; shard++) {
        err = check_journal(broker, shard, error);
    }
    return err;
}
