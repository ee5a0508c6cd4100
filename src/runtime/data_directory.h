/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a process in the data directory that it has opened. A path can come to name another
 * directory, as when a disk is mounted there. The lock in the first directory does not cover that
 * one, so every path at or below the held directory is resolved from its descriptor. Links and
 * mounts inside the directory are followed as usual.
 *
 * A process holds at most one directory. Any thread may call these functions, except that no other
 * thread may use a file during esk_data_directory_hold. */
#pragma once

#include "base/error.h"

#include <dirent.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

/* Opens the existing directory `path`, and holds it until the process ends. Blocks. The errors are
 * those of platform/file.h. */
enum esk_err esk_data_directory_hold(const char *path, struct esk_error *error);

/* Returns ESK_ERR_CONFLICT if the held directory's path now names another directory. The message
 * says where the held directory is. Returns ESK_OK in all other cases, also if the path names
 * nothing or cannot be examined. Blocks. */
enum esk_err esk_data_directory_check(struct esk_error *error);

/* A path as the two arguments of openat and its relatives. */
struct esk_path_at {
    int folder;       /* The held directory, or AT_FDCWD for a path outside it. */
    const char *name; /* Borrowed from the path. */
};
struct esk_path_at esk_path_at(const char *path); /* Does not block. */

/* These block, and report failures like the functions of the C library that they are named for. */
int esk_path_open(const char *path, int flags, mode_t mode);
DIR *esk_path_opendir(const char *path);
int esk_path_stat(const char *path, struct stat *status);
int esk_path_statvfs(const char *path, struct statvfs *status);
int esk_path_mkdir(const char *path, mode_t mode);
int esk_path_unlink(const char *path); /* Also removes an empty folder. */
