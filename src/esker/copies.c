/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the broker on a data directory that may be a copy; see copies.h. */
#include "esker/copies.h"

#include "base/hash.h"
#include "broker/lifecycle/copies/declare.h"
#include "broker/tier/place.h"
#include "esker/recover.h"
#include "platform/descriptors.h"
#include "runtime/data_directory.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#define ZFS_MAGIC 0x2fc12fc1

static uint64_t hash_text(const char *text) {
    return esk_hash64(text, strlen(text));
}

/* Returns whether a snapshot on this file system is always another device. Through FUSE or NFS, for
 * example, all subvolumes of btrfs have one device number, and the same inode numbers. */
static bool has_device_per_snapshot(const char *folder) {
    static const uint32_t types[] = {EXT4_SUPER_MAGIC,     XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                     F2FS_SUPER_MAGIC,     ZFS_MAGIC,       TMPFS_MAGIC,
                                     OVERLAYFS_SUPER_MAGIC};
    struct statfs status = {0};
    int descriptor = esk_path_open(folder, O_PATH | O_CLOEXEC, 0);
    if (descriptor >= 0) {
        (void)fstatfs(descriptor, &status);
        close(descriptor);
    }
    for (size_t i = 0; i < countof(types); i++) {
        if (types[i] == (uint32_t)status.f_type) {
            return true;
        }
    }
    return false;
}

/* Returns the first line that begins with `prefix`, or nullptr. The caller frees it. */
static char *find_line(const char *path, const char *prefix) {
    FILE *file = fopen(path, "re");
    char *line = nullptr;
    size_t capacity = 0;
    bool is_found = false;
    while (file != nullptr && !is_found && getline(&line, &capacity, file) > 0) {
        is_found = strncmp(line, prefix, strlen(prefix)) == 0;
    }
    if (file != nullptr) {
        fclose(file);
    }
    if (!is_found) {
        free(line);
    }
    return is_found ? line : nullptr;
}

/* Returns the folder's line of /proc/self/mountinfo, or nullptr. The caller frees it. */
static char *describe_mount(const char *folder) {
    static const char label[] = "mnt_id:";
    int descriptor = esk_path_open(folder, O_PATH | O_CLOEXEC, 0);
    if (descriptor < 0) {
        return nullptr;
    }
    char text[64];
    snprintf(text, sizeof(text), "/proc/self/fdinfo/%d", descriptor);
    char *id = find_line(text, label);
    close(descriptor);
    if (id == nullptr) {
        return nullptr;
    }
    snprintf(text, sizeof(text), "%lu ", strtoul(id + strlen(label), nullptr, 10));
    free(id);
    return find_line("/proc/self/mountinfo", text);
}

/* Hashes what is mounted at the folder, because two containers may have one path for different
 * directories. The line's fields are "ID PARENT DEVICE ROOT ... - TYPE SOURCE OPTIONS". */
static uint64_t hash_mount(const char *folder) {
    char *line = describe_mount(folder), *rest = line;
    uint64_t hashes[2] = {0};
    size_t source_at = SIZE_MAX;
    const char *field;
    for (size_t at = 0; (field = strsep(&rest, " ")) != nullptr; at++) {
        if (at == 3 || at == source_at) {
            hashes[at == source_at] = hash_text(field);
        } else if (source_at == SIZE_MAX && strcmp(field, "-") == 0) {
            source_at = at + 2;
        }
    }
    free(line);
    return esk_hash64(hashes, sizeof(hashes));
}

/* A snapshot of a volume has the same inode numbers, but is another device, in another boot, or at
 * another path of its file system. On its original's host, it has another path. */
static struct esk_tier_place locate(struct esk_platform *platform, const char *folder,
                                    const char *address) {
    struct stat status = {0};
    char host[256] = "", path[PATH_MAX] = "";
    (void)!realpath(folder, path);
    (void)esk_path_stat(folder, &status);
    (void)gethostname(host, sizeof(host) - 1);
    uint64_t node = address != nullptr ? hash_text(address) : 0, device = status.st_dev;
    if (!has_device_per_snapshot(folder)) {
        const uint64_t parts[] = {device, hash_mount(folder), hash_text(path)};
        device = esk_hash64(parts, sizeof(parts));
    }
    const uint64_t in_boot[] = {node, status.st_ino, device, esk_boot_id(platform)};
    const uint64_t on_host[] = {node, status.st_ino, hash_text(host), hash_text(path)};
    return (struct esk_tier_place){.in_boot = esk_hash64(in_boot, sizeof(in_boot)) | 1,
                                   .on_host = esk_hash64(on_host, sizeof(on_host)) | 1};
}

static bool has_nothing_to_close(void *) {
    return false;
}

/* Like the broker, it waits if descriptors are short for a moment. */
static enum esk_err declare(const struct esk_options *given, struct esk_broker_options options,
                            bool *is_rehearsal, struct esk_error *error) {
    options.platform =
        esk_descriptors_guard_create(options.platform, has_nothing_to_close, nullptr);
    const enum esk_err err = esk_copy_declare(&options, given->values[ESK_OPTION_DECLARE_COPY].text,
                                              is_rehearsal, error);
    esk_descriptors_guard_destroy(options.platform);
    return err;
}

enum esk_err esk_declare_and_start(const struct esk_options *given,
                                   struct esk_broker_options *options,
                                   struct esk_tier_options *tier, struct esk_broker **broker,
                                   struct esk_error *error) {
    tier->locate = locate;
    if (given->is_recovery) {
        return esk_recover_run(given, options, &tier->is_rehearsal, error);
    }
    /* A backup is never the original. */
    enum esk_err err = options->is_restored
                           ? esk_tier_place_store(options->platform, options->data_folder,
                                                  (struct esk_tier_place){0}, error)
                           : declare(given, *options, &tier->is_rehearsal, error);
    return err ? err : esk_broker_start(options, broker, error);
}
