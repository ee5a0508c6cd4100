/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the descriptor shares, and implements the platform wrapper that retries failed opens.
 * Neither keeps mutable state. */
#include "platform/descriptors.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <stdlib.h>
#include <sys/resource.h>

/* Descriptors that are excluded from the shares. An idle broker uses 7, plus 6 per shard. Full
 * journals use 16, plus 4 per shard. Each of a shard's five workers opens one or two at a time. */
#define KEPT 40
#define KEPT_PER_SHARD 20
#define ADMINISTRATION 8
#define SEGMENTS_DIVISOR 4 /* Segments get a quarter of the remaining descriptors. */
#define SEGMENTS_PER_SHARD_MAX 1024
#define SEGMENTS_MIN 4 /* Segments get this many even under a very low limit. */

/* The 10 ms pause before a failed open is retried, if no file could be closed. */
#define PAUSE_NS 10000000u
#define TRIES_MAX 1000

uint64_t esk_descriptors_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return 1024; /* The default on Linux. */
    }
    struct rlimit raised = {limit.rlim_max, limit.rlim_max};
    if (limit.rlim_cur < limit.rlim_max && setrlimit(RLIMIT_NOFILE, &raised) == 0) {
        limit = raised;
    }
    return limit.rlim_cur;
}

struct esk_descriptors esk_descriptors_divide(uint64_t limit, uint32_t shard_count) {
    uint64_t kept = KEPT + ADMINISTRATION + (uint64_t)KEPT_PER_SHARD * shard_count;
    uint64_t left = kept < limit / 2 ? limit - kept : limit / 2;
    uint64_t segments = left / SEGMENTS_DIVISOR;
    uint64_t most = (uint64_t)SEGMENTS_PER_SHARD_MAX * shard_count;
    segments = ESK_MIN(segments, most);
    segments = ESK_MAX(segments, SEGMENTS_MIN);
    uint64_t connections = left > segments ? left - segments : 1;
    return (struct esk_descriptors){
        .connections = connections < UINT32_MAX ? (uint32_t)connections : UINT32_MAX,
        .administration = ADMINISTRATION,
        .segments = (uint32_t)segments,
    };
}

/* --- The guard: a platform wrapper that retries opens when descriptors run out --- */

struct guard {
    struct esk_platform platform;
    bool (*relieve)(void *context);
    void *context;
};

static struct guard *guard_of(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct guard, platform);
}

/* Returns whether to retry a call that returned `err`, after trying to free descriptors. */
static bool should_retry(struct guard *guard, enum esk_err err, unsigned *tries) {
    if (err != ESK_ERR_LIMIT || ++*tries == TRIES_MAX) {
        return false;
    }
    if (!guard->relieve(guard->context)) {
        esk_pause(guard->platform.inner, PAUSE_NS);
    }
    return true;
}

static enum esk_err file_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    struct guard *guard = guard_of(platform);
    unsigned tries = 0;
    enum esk_err err;
    do {
        err = esk_file_open(guard->platform.inner, path, flags, file, error);
    } while (should_retry(guard, err, &tries));
    return err;
}

/* A sync that has started never fails with ESK_ERR_LIMIT, so a retry never repeats a failed
 * sync. */
static enum esk_err folder_sync(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct guard *guard = guard_of(platform);
    unsigned tries = 0;
    enum esk_err err;
    do {
        err = esk_folder_sync(guard->platform.inner, path, error);
    } while (should_retry(guard, err, &tries));
    return err;
}

struct visit {
    enum esk_err (*run)(void *context, const char *name, bool is_folder);
    void *context;
    bool begun;
};

static enum esk_err visit_and_record(void *context, const char *name, bool is_folder) {
    struct visit *visit = context;
    visit->begun = true;
    return visit->run(visit->context, name, is_folder);
}

static enum esk_err folder_list(struct esk_platform *platform, const char *path,
                                enum esk_err (*run)(void *context, const char *name,
                                                    bool is_folder),
                                void *context, struct esk_error *error) {
    struct guard *guard = guard_of(platform);
    struct visit visit = {run, context, false};
    unsigned tries = 0;
    enum esk_err err;
    do {
        err = esk_folder_list(guard->platform.inner, path, visit_and_record, &visit, error);
    } while (!visit.begun && should_retry(guard, err, &tries));
    return err;
}

static const struct esk_platform_ops ops = {
    .file_open = file_open,
    .folder_sync = folder_sync,
    .folder_list = folder_list,
};

struct esk_platform *esk_descriptors_guard_create(struct esk_platform *inner,
                                                  bool (*relieve)(void *context), void *context) {
    struct guard *guard = esk_alloc(sizeof(*guard));
    *guard = (struct guard){{&ops, inner}, relieve, context};
    return &guard->platform;
}

void esk_descriptors_guard_destroy(struct esk_platform *guard) {
    if (guard != nullptr) {
        free(guard_of(guard));
    }
}
