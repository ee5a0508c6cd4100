/* SPDX-License-Identifier: Apache-2.0 */
/* The watched platform, and the image that it keeps from changes. */
#ifndef ESK_BACKUP_WATCH_PRIVATE_H
#define ESK_BACKUP_WATCH_PRIVATE_H

#include "backup/backup.h"
#include "backup/image_private.h"

struct esk_backups {
    struct esk_platform platform;
    struct esk_platform *inner;
    const char *data_folder;
    struct esk_executor *worker; /* one thread, which takes, reads and drops images */
    struct esk_mail tidying;
    /* Shared by who changes names, cuts a file, or uses `image`; exclusive while that changes.
     * Writes pass it by when there is no image, so produces go on while one is taken. */
    pthread_rwlock_t lock;
    _Atomic(struct eski_image *) image; /* NULL: no backup runs */
};

extern const struct esk_platform_ops eski_watch_ops;

#endif
