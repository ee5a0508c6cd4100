/* SPDX-License-Identifier: Apache-2.0 */
/* A platform that lends files which are already open; see backup_files.h. */
#include "esker/backup_files.h"

#include "base/list.h"
#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

struct backups {
    struct esk_platform platform;
    const struct esk_options *options;
    struct esk_file *loans; /* One for each source. Its `inner` is nullptr unless that is open. */
};

static struct esk_file *find(struct esk_platform *platform, const char *path) {
    const struct backups *backups = ESK_CONTAINER(platform, struct backups, platform);
    for (size_t i = 0; i < backups->options->source_count; i++) {
        if (backups->loans[i].inner != nullptr && strcmp(backups->options->sources[i], path) == 0) {
            return &backups->loans[i];
        }
    }
    return nullptr;
}

static enum esk_err file_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    struct esk_file *loan = find(platform, path);
    if (loan == nullptr) {
        return esk_file_open(platform->inner, path, flags, file, error);
    }
    *file = loan;
    return ESK_OK;
}

static enum esk_err folder_list(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    return find(platform, path) != nullptr
               ? esk_fail_errno(error, ESK_ERR_IO, ENOTDIR, "list %s", path)
               : esk_folder_list(platform->inner, path, visit, context, error);
}

static void keep_open(struct esk_file *) {
}

struct esk_platform *esk_backup_files_open(struct esk_platform *inner,
                                           const struct esk_options *options) {
    static const struct esk_platform_ops ops = {.file_open = file_open, .folder_list = folder_list};
    static const struct esk_file_ops loan_ops = {.close = keep_open};
    if (options->source_count == 0) {
        return nullptr;
    }
    struct backups *backups = esk_alloc(sizeof(*backups));
    *backups = (struct backups){
        {&ops, inner}, options, esk_alloc_zeroed(options->source_count, sizeof(struct esk_file))};
    for (size_t i = 0; i < options->source_count; i++) {
        struct stat status;
        struct esk_file *file = nullptr;
        /* The recovery reports any source that cannot be opened. */
        if (stat(options->sources[i], &status) == 0 && S_ISREG(status.st_mode) &&
            esk_file_open(inner, options->sources[i], ESK_FILE_READ, &file, nullptr) == ESK_OK) {
            backups->loans[i] = (struct esk_file){&loan_ops, file};
        }
    }
    return &backups->platform;
}

void esk_backup_files_close(struct esk_platform *platform) {
    if (platform == nullptr) {
        return;
    }
    struct backups *backups = ESK_CONTAINER(platform, struct backups, platform);
    for (size_t i = 0; i < backups->options->source_count; i++) {
        esk_file_close(backups->loans[i].inner);
    }
    free(backups->loans);
    free(backups);
}
