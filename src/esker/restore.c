/* SPDX-License-Identifier: Apache-2.0 */
/* Unpacks the backup of --restore. The backup is opened before the data directory, because root may
 * then become a user who cannot read it. */
#include "esker/restore.h"

#include "backup/unpack.h"
#include "esker/data_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* `lines` has one partition name per line. */
static void log_missing_partitions(const struct esk_log *log, struct esk_slice lines) {
    for (size_t at = 0; at < lines.size;) {
        const uint8_t *end = memchr(lines.data + at, '\n', lines.size - at);
        size_t size = end != nullptr ? (size_t)(end - lines.data) - at : lines.size - at;
        char *name = esk_text_format("%.*s", (int)size, (const char *)lines.data + at);
        ESK_LOG(log, ESK_LOG_WARN, "backup-partial",
                "the backup is partial: this partition is missing or may be incomplete",
                esk_field_text("partition", name));
        free(name);
        at += size + 1;
    }
}

enum esk_err esk_restore_unpack(struct esk_platform *platform, const char *backup,
                                const char *folder, const struct esk_log *log, bool *is_partial,
                                struct esk_error *error) {
    int fd = strcmp(backup, "-") == 0 ? dup(STDIN_FILENO) : open(backup, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return esk_fail_errno(error, ESK_ERR_IO, errno, "--restore %s: open", backup);
    }
    struct esk_buffer missing = {0};
    int64_t time_ms = 0;
    enum esk_err err = esk_data_folder_open(platform, folder, true, log, error);
    if (err == ESK_OK) {
        err = esk_backup_unpack(platform, fd, folder, &time_ms, &missing, error);
        if (err != ESK_OK) {
            esk_wrap(error, "--restore %s", backup);
        }
    }
    close(fd);
    if (err == ESK_OK) {
        *is_partial = missing.size > 0;
        log_missing_partitions(log, esk_buffer_slice(&missing));
        char taken[32];
        (void)strftime(taken, sizeof(taken), "%Y-%m-%dT%H:%M:%SZ",
                       gmtime_r(&(time_t){time_ms / 1000}, &(struct tm){}));
        ESK_LOG(log, ESK_LOG_INFO, "unpacked", "the backup matches its checksums; opening it",
                esk_field_text("taken", taken));
    }
    esk_buffer_fini(&missing);
    return err;
}
