/* SPDX-License-Identifier: Apache-2.0 */
/* Measures file sizes with stat, and the process through /proc. Files that disappear during a scan
 * are skipped. */
#include "runtime/probe.h"
#include "base/memory.h"
#include "base/time_units.h"
#include "runtime/data_directory.h"
#include "runtime/loop.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define STAT_BLOCK_BYTES 512
/* The deepest folder level that is measured. Symbolic links are followed, because a journal may be
 * stored elsewhere, and this limit ends cycles. */
#define DEPTH_MAX 3

static uint64_t bytes_below(int parent, const char *name, unsigned depth) {
    struct stat status;
    if (fstatat(parent, name, &status, 0) != 0) {
        return 0;
    }
    if (!S_ISDIR(status.st_mode)) {
        return (uint64_t)status.st_blocks * STAT_BLOCK_BYTES;
    }
    int descriptor = depth < DEPTH_MAX ? openat(parent, name, O_DIRECTORY | O_CLOEXEC) : -1;
    if (descriptor < 0) {
        return 0;
    }
    DIR *folder = fdopendir(descriptor);
    if (folder == nullptr) {
        close(descriptor);
        return 0;
    }
    uint64_t bytes = 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != nullptr;) {
        if (entry->d_name[0] != '.') {
            bytes += bytes_below(descriptor, entry->d_name, depth + 1);
        }
    }
    closedir(folder);
    return bytes;
}

static uint64_t path_bytes(const char *path) {
    const struct esk_path_at at = esk_path_at(path);
    return bytes_below(at.folder, at.name, 0);
}

static bool can_create_file(const char *folder) {
    char *path = esk_text_format("%s/inode.tmp", folder);
    int fd = esk_path_open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) {
        close(fd);
        esk_path_unlink(path);
    }
    free(path);
    return fd >= 0;
}

/* Some FUSE file systems create inodes on demand, and always report none as free. */
static uint64_t free_inodes(const char *path) {
    struct statvfs status;
    bool is_limited = esk_path_statvfs(path, &status) == 0 && status.f_files > 0 &&
                      (status.f_favail > 0 || !can_create_file(path));
    return is_limited ? status.f_favail : UINT64_MAX;
}

static uint64_t count_descriptors(void) {
    struct stat status;
    if (stat("/proc/self/fd", &status) == 0 && status.st_size > 0) {
        /* Since Linux 6.2, the size of /proc/self/fd is the number of open descriptors. */
        return (uint64_t)status.st_size;
    }
    DIR *folder = opendir("/proc/self/fd");
    if (folder == nullptr) {
        return 0;
    }
    uint64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != nullptr;) {
        count += entry->d_name[0] != '.';
    }
    closedir(folder);
    return count - 1; /* Exclude the descriptor of the listing itself. */
}

static uint64_t number_after(const char *text, const char *label) {
    const char *at = strstr(text, label);
    return at ? strtoull(at + strlen(label), nullptr, 10) : 0;
}

static void read_process(struct esk_process_stats *stats) {
    char status[4096] = "";
    FILE *file = fopen("/proc/self/status", "re");
    if (file != nullptr) {
        status[fread(status, 1, sizeof status - 1, file)] = '\0';
        (void)fclose(file);
    }
    struct timespec cpu = {0};
    struct rlimit files = {0};
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    *stats = (struct esk_process_stats){
        .cpu_ns = (uint64_t)cpu.tv_sec * ESK_NS_PER_S + (uint64_t)cpu.tv_nsec,
        .resident_bytes = number_after(status, "\nVmRSS:") * 1024,
        .virtual_bytes = number_after(status, "\nVmSize:") * 1024,
        .threads = number_after(status, "\nThreads:"),
        .descriptors = count_descriptors(),
        .descriptors_max = files.rlim_cur,
    };
}

const struct esk_probe esk_runtime_probe = {.path_bytes = path_bytes,
                                            .free_inodes = free_inodes,
                                            .process = read_process,
                                            .loop_cpu_ns = esk_loop_cpu_ns};
