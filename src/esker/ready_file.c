/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and removes the ready file. The file describes a running process, so it is not synced.
 * That process holds a lock on it, which tells its file from that of a killed broker. */
#include "esker/ready_file.h"

#include "wire/json/writer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static int written_fd = -1; /* Holds the lock. */

static enum esk_err fail(const char *path, struct esk_error *error) {
    return esk_fail_errno(error, ESK_ERR_IO, errno, "--ready-file %.300s", path);
}

static bool is_locked(const char *path) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool is_held = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    close(fd);
    return is_held;
}

enum esk_err esk_ready_file_remove(const char *path, struct esk_error *error) {
    if (written_fd >= 0) {
        close(written_fd);
        written_fd = -1;
    }
    struct stat status;
    if (path == nullptr || strcmp(path, "-") == 0 || lstat(path, &status) != 0) {
        return ESK_OK;
    }
    if (!S_ISREG(status.st_mode)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--ready-file %.300s: it is not a regular file; name a file, or - for "
                        "standard output",
                        path);
    }
    if (is_locked(path)) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "--ready-file %.300s: it is in use by another broker; stop that broker, or "
                        "name another file",
                        path);
    }
    return unlink(path) == 0 ? ESK_OK : fail(path, error);
}

static bool write_line(int fd, const struct esk_buffer *json) {
    return dprintf(fd, "%.*s\n", (int)json->size, (const char *)json->data) > 0;
}

static enum esk_err replace(const char *path, const struct esk_buffer *json,
                            struct esk_error *error) {
    char *temporary = esk_text_format("%s.XXXXXX", path);
    enum esk_err err = ESK_OK;
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0) {
        err = fail(path, error);
    } else {
        fchmod(fd, 0644); /* The reader may be another user, such as one outside the container. */
        flock(fd, LOCK_EX | LOCK_NB); /* Without locks, the file is only unprotected. */
        if (!write_line(fd, json) || rename(temporary, path) != 0) {
            err = fail(path, error);
            unlink(temporary);
            close(fd);
        } else {
            written_fd = fd;
        }
    }
    free(temporary);
    return err;
}

enum esk_err esk_ready_file_write(const char *path, char *const addresses[ESK_PROTOCOL_COUNT],
                                  struct esk_error *error) {
    if (path == nullptr) {
        return ESK_OK;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer json = {0};
    struct esk_json_writer writer = esk_json_writer(&json);
    esk_json_open_object(&writer);
    for (unsigned protocol = ESK_PROTOCOL_COUNT; protocol-- > 0;) {
        esk_json_write_key(&writer, esk_protocol_names[protocol]);
        if (addresses[protocol] != nullptr) {
            esk_json_write_text(&writer, addresses[protocol]);
        } else {
            esk_json_write_null(&writer);
        }
    }
    esk_json_close_object(&writer);
    return strcmp(path, "-") != 0             ? replace(path, &json, error)
           : write_line(STDOUT_FILENO, &json) ? ESK_OK
                                              : fail(path, error);
}
