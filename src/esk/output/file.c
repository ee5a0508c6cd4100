/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/output/file.h"

#include "esk/output/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static int print_errno(const struct esk_output_file *file) {
    const char *path = file->fd == STDOUT_FILENO ? "standard output" : file->path;
    return esk_print_error(ESK_EXIT_FAILED, "%s: %s", file->part_path ? file->part_path : path,
                           strerror(errno));
}

int esk_output_file_open(struct esk_output_file *file, const char *path, unsigned mode) {
    struct stat status;
    *file = (struct esk_output_file){.path = path, .fd = STDOUT_FILENO};
    if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0) {
        return isatty(STDOUT_FILENO)
                   ? esk_print_error(ESK_EXIT_USAGE, "standard output is a terminal; name a file")
                   : ESK_EXIT_DONE;
    }
    if (strcmp(path, "/dev/stderr") == 0) {
        file->fd = STDERR_FILENO;
        return ESK_EXIT_DONE;
    }
    bool exists = stat(path, &status) == 0;
    if (exists && !S_ISREG(status.st_mode)) {
        file->fd = open(path, O_WRONLY | O_CLOEXEC);
        return file->fd < 0 ? print_errno(file) : ESK_EXIT_DONE;
    }
    /* A link's target is replaced, but only if the kernel has let `stat` follow the link. */
    if (exists && lstat(path, &status) == 0 && S_ISLNK(status.st_mode)) {
        file->target = realpath(path, nullptr);
        if (file->target == nullptr) {
            return print_errno(&(struct esk_output_file){.path = path, .fd = -1});
        }
        file->path = file->target;
    }
    char *part_path = esk_text_format("%s.part", file->path);
    file->fd = open(part_path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, mode);
    if (file->fd < 0 || (flock(file->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)) {
        int code =
            esk_print_error(ESK_EXIT_FAILED, "%s: %s", part_path,
                            file->fd < 0 ? strerror(errno) : "another command is writing it");
        free(part_path);
        return code;
    }
    file->part_path = part_path;
    if (fstat(file->fd, &status) == 0) { /* An earlier run may have left wider rights. */
        (void)fchmod(file->fd, status.st_mode & mode);
    }
    return ESK_EXIT_DONE;
}

int esk_output_file_keep(struct esk_output_file *file, uint64_t size) {
    bool has_failed = file->part_path &&
                      (ftruncate(file->fd, (off_t)size) != 0 || lseek(file->fd, 0, SEEK_END) < 0);
    return has_failed ? print_errno(file) : ESK_EXIT_DONE;
}

int esk_output_file_write(struct esk_output_file *file, struct esk_slice bytes) {
    while (bytes.size) {
        ssize_t count = write(file->fd, bytes.data, bytes.size);
        if (count < 0 && errno != EINTR) {
            return print_errno(file);
        }
        if (count > 0) {
            bytes = esk_slice(bytes.data + count, bytes.size - (size_t)count);
        }
    }
    return ESK_EXIT_DONE;
}

int esk_output_file_finish(struct esk_output_file *file) {
    if (!file->part_path) {
        return ESK_EXIT_DONE;
    }
    if (fsync(file->fd) != 0 || rename(file->part_path, file->path) != 0) {
        return print_errno(file);
    }
    free(file->part_path);
    file->part_path = nullptr;
    const char *slash = strrchr(file->path, '/');
    char *folder = esk_text_format("%.*s.", slash ? (int)(slash + 1 - file->path) : 0, file->path);
    int fd = open(folder, O_RDONLY | O_CLOEXEC);
    free(folder);
    if (fd < 0) {
        return ESK_EXIT_DONE; /* A write-only folder cannot be opened for fsync. */
    }
    int code = fsync(fd) == 0 || errno == EINVAL ? ESK_EXIT_DONE : print_errno(file);
    close(fd);
    return code;
}

int esk_output_file_report(const struct esk_output_file *file, struct esk_session *session) {
    esk_progress_clear();
    if (file->fd != STDOUT_FILENO) {
        return esk_session_flush(session);
    }
    fwrite(session->out.data, 1, session->out.size, stderr);
    return ESK_EXIT_DONE;
}

void esk_output_file_close(struct esk_output_file *file, bool keeps_part) {
    if (file->part_path && !keeps_part) {
        (void)unlink(file->part_path);
    }
    if (file->fd > STDERR_FILENO) {
        close(file->fd);
    }
    free(file->part_path);
    free(file->target);
}
