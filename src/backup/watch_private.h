/* SPDX-License-Identifier: Apache-2.0 */
/* The backup service: a wrapper platform that intercepts the broker's file changes, and the running
 * backup's copy-on-write image, which it protects from those changes. */
#pragma once

#include "backup/backup.h"
#include "backup/image_private.h"

struct esk_backups {
    struct esk_platform platform;
    const char *data_folder;
    struct esk_disk_scheduler *scheduler;
    struct esk_executor *worker; /* One thread that creates, reads and destroys images. */
    struct esk_mail tidying;
    /* Held shared to create, rename, remove or truncate a file or to use `image`, and exclusively
     * to create or retire the image. Writes skip the lock while there is no image, so produce
     * requests continue during its creation. */
    pthread_rwlock_t lock;
    _Atomic(struct eski_image *) image; /* nullptr if no backup is running. */
};

extern const struct esk_platform_ops eski_watch_ops;
