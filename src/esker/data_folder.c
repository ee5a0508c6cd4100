/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the data directory; see data_folder.h. */
#include "esker/data_folder.h"

#include "backup/unpack.h"
#include "esker/data_mount.h"
#include "esker/watch.h"
#include "runtime/data_directory.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

/* The files of a broker that has run here tell more than the directory, which anyone may own. */
static struct stat find_owner(const char *folder) {
    char *meta = esk_text_format("%s/esker.meta", folder);
    struct stat status = {0};
    if (esk_path_stat(meta, &status) != 0) {
        (void)esk_path_stat(folder, &status);
    }
    free(meta);
    return status;
}

/* `install -d -o esker` leaves a directory in root's group, so the user's own group is preferred.
 */
static bool become(const struct stat *owner) {
    struct passwd entry, *user = nullptr;
    char texts[4096];
    (void)getpwuid_r(owner->st_uid, &entry, texts, sizeof texts, &user);
    gid_t group = user != nullptr ? user->pw_gid : owner->st_gid;
    return (user != nullptr ? initgroups(user->pw_name, group) : setgroups(0, nullptr)) == 0 &&
           setgid(group) == 0 && setuid(owner->st_uid) == 0;
}

/* A broker that serves stays root, which it may need for its ports and for its certificates. */
static void respect_owner(const char *path, bool is_offline, const struct esk_log *log) {
    const struct stat owner = find_owner(path);
    if (owner.st_uid == 0) {
        ESK_LOG(log, is_offline ? ESK_LOG_WARN : ESK_LOG_DEBUG, "data-of-root",
                "the data directory and its files belong to root; if the broker runs as another "
                "user, give them to that user afterwards, as with chown -R esker:",
                esk_field_text("data", path));
    } else if (is_offline && become(&owner)) {
        ESK_LOG(log, ESK_LOG_INFO, "data-owner", "this run continues as the owner of the data",
                esk_field_u64("user", owner.st_uid));
    } else {
        ESK_LOG(log, ESK_LOG_WARN, "data-of-root",
                "the data belongs to another user, who cannot open the files that root creates; "
                "run the broker as that user, or give the files back afterwards with chown -R",
                esk_field_text("data", path), esk_field_u64("user", owner.st_uid));
    }
}

enum esk_err esk_data_folder_open(struct esk_platform *platform, const char *path, bool is_offline,
                                  const struct esk_log *log, struct esk_error *error) {
    struct stat status;
    if (stat(path, &status) == 0 && !S_ISDIR(status.st_mode)) {
        return esk_fail(error, ESK_ERR_INVALID, "--data-dir %.300s: it is not a directory", path);
    }
    if (stat(path, &status) == 0 && status.st_uid == 0 && access(path, R_OK | X_OK) != 0) {
        return esk_fail(
            error, ESK_ERR_PERMISSION,
            "%.150s belongs to root; give it to the broker's user with sudo chown -R %u: %.150s",
            path, (unsigned)geteuid(), path);
    }
    enum esk_err err = is_offline ? ESK_OK : esk_data_mount_check(platform, path, error);
    err = err == ESK_OK ? esk_folder_make(platform, path, error) : err;
    err = err == ESK_OK ? esk_data_directory_hold(path, error) : err;
    err = err == ESK_OK ? esk_backup_check_unpacked(path, error) : err;
    if (err != ESK_OK) {
        return err;
    }
    if (geteuid() == 0) {
        respect_owner(path, is_offline, log);
    }
    if (!is_offline) {
        esk_data_mount_remember(platform, path, log);
    }
    esk_watch_data_directory();
    return ESK_OK;
}
