/* SPDX-License-Identifier: Apache-2.0 */
/* Operating system statistics about this process and its files, for reports. No stored state
 * depends on them, so a simulated broker has no probe. Only workers may call a probe. A value that
 * cannot be determined is 0. */
#pragma once

#include <stdint.h>

struct esk_process_stats {
    uint64_t cpu_ns; /* User time plus system time. */
    uint64_t resident_bytes;
    uint64_t virtual_bytes;
    uint64_t threads;
    uint64_t descriptors;
    uint64_t descriptors_max;
};

struct esk_loop;

struct esk_probe {
    /* Returns the disk space that a file occupies, or that a folder and its contents occupy. */
    uint64_t (*path_bytes)(const char *path);
    /* Returns the inodes that the path's file system has left, or UINT64_MAX if it has no limit. */
    uint64_t (*free_inodes)(const char *path);
    void (*process)(struct esk_process_stats *stats);
    /* Returns the CPU time of a running loop. It does not block, so a loop may call it too. */
    uint64_t (*loop_cpu_ns)(struct esk_loop *loop);
};
