/* SPDX-License-Identifier: Apache-2.0 */
/* The interface through which all code from the journal to the broker accesses time, random
 * numbers, disk and threads. It has two implementations: src/runtime (epoll, real files and
 * threads) and tests/sim (a virtual clock and a faulty disk, driven by one seed). */
#pragma once

#include "platform/executor.h"
#include "platform/file.h"

struct esk_platform_ops {
    uint64_t (*monotonic_ns)(struct esk_platform *platform);
    /* Returns milliseconds since 1970. This clock may jump. */
    int64_t (*wall_ms)(struct esk_platform *platform);
    /* Returns a number that changes with each boot of the machine, or 0 if that is unknown. */
    uint64_t (*boot_id)(struct esk_platform *platform);
    void (*random_bytes)(struct esk_platform *platform, void *bytes, size_t size);
    /* Creates a worker whose `threads` threads serve one FIFO queue. Destroying the worker waits
     * until all queued mails have run. */
    struct esk_executor *(*worker_create)(struct esk_platform *platform, const char *name,
                                          unsigned threads);
    void (*worker_destroy)(struct esk_platform *platform, struct esk_executor *worker);
    /* Sleeps on a worker. Use it only to pace background writes. */
    void (*pause)(struct esk_platform *platform, uint64_t ns);

    enum esk_err (*file_open)(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error);
    enum esk_err (*folder_make)(struct esk_platform *platform, const char *path,
                                struct esk_error *error);
    enum esk_err (*folder_sync)(struct esk_platform *platform, const char *path,
                                struct esk_error *error);
    enum esk_err (*folder_list)(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error);
    enum esk_err (*path_rename)(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error);
    enum esk_err (*path_remove)(struct esk_platform *platform, const char *path,
                                struct esk_error *error);
    enum esk_err (*path_space)(struct esk_platform *platform, const char *path,
                               uint64_t *free_bytes, uint64_t *total_bytes,
                               struct esk_error *error);
    enum esk_err (*path_sync_all)(struct esk_platform *platform, const char *path,
                                  struct esk_error *error);
};
struct esk_platform {
    const struct esk_platform_ops *ops;
    /* The wrapped platform, which serves every operation that is nullptr in `ops`. nullptr if this
     * platform wraps none. */
    struct esk_platform *inner;
};

static inline uint64_t esk_monotonic_ns(struct esk_platform *platform) {
    ESKI_FIND_LAYER(platform, monotonic_ns);
    return platform->ops->monotonic_ns(platform);
}

static inline int64_t esk_wall_ms(struct esk_platform *platform) {
    ESKI_FIND_LAYER(platform, wall_ms);
    return platform->ops->wall_ms(platform);
}

static inline uint64_t esk_boot_id(struct esk_platform *platform) {
    ESKI_FIND_LAYER(platform, boot_id);
    return platform->ops->boot_id != nullptr ? platform->ops->boot_id(platform) : 0;
}

static inline void esk_random_bytes(struct esk_platform *platform, void *bytes, size_t size) {
    ESKI_FIND_LAYER(platform, random_bytes);
    platform->ops->random_bytes(platform, bytes, size);
}

static inline struct esk_executor *esk_worker_create(struct esk_platform *platform,
                                                     const char *name, unsigned threads) {
    ESKI_FIND_LAYER(platform, worker_create);
    return platform->ops->worker_create(platform, name, threads);
}

static inline void esk_worker_destroy(struct esk_platform *platform, struct esk_executor *worker) {
    ESKI_FIND_LAYER(platform, worker_destroy);
    platform->ops->worker_destroy(platform, worker);
}

static inline void esk_pause(struct esk_platform *platform, uint64_t ns) {
    ESKI_FIND_LAYER(platform, pause);
    platform->ops->pause(platform, ns);
}
