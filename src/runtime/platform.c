/* SPDX-License-Identifier: Apache-2.0 */
/* The operating system's clocks, random numbers and threads, and the platform's operation table,
 * which combines them with files and workers. */
#include "runtime/platform.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/time_units.h"
#include "runtime/crash.h"
#include "runtime/runtime_private.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

thread_local const struct esk_executor *eski_current_executor;

struct runtime_platform {
    struct esk_platform platform;
    struct esk_executor *fallback; /* nullptr until esk_runtime_platform_prepare is called. */
    const struct esk_log *log;
    /* The wall clock offset from ESKER_CLOCK_AHEAD_MS in builds with test hooks; otherwise 0. */
    int64_t wall_ahead_ms;
    uint64_t boot_id;
    bool skips_syncs;
};

struct start {
    void *(*run)(void *context);
    void *context;
    char name[16]; /* Linux limits a thread name to 16 bytes, including the NUL. */
};

static void *run_thread(void *context) {
    struct start start = *(struct start *)context;
    free(context);
    pthread_setname_np(pthread_self(), start.name);
    esk_crash_watch_thread();
    return start.run(start.context);
}

enum esk_err eski_thread_start(pthread_t *thread, const char *name, void *(*run)(void *context),
                               void *context, struct esk_error *error) {
    struct start *start = esk_alloc(sizeof(*start));
    *start = (struct start){.run = run, .context = context};
    strncpy(start->name, name, sizeof(start->name) - 1);
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(thread, nullptr, run_thread, start);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (failed) {
        free(start);
        return esk_fail_errno(error, ESK_ERR_LIMIT, failed,
                              "cannot start the thread '%s' (limits are the container's pids, "
                              "systemd's TasksMax, ulimit -u, memory)",
                              name);
    }
    return ESK_OK;
}

uint64_t eski_monotonic_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * ESK_NS_PER_S + (uint64_t)now.tv_nsec;
}

static uint64_t monotonic_ns(struct esk_platform *) {
    return eski_monotonic_ns();
}

static struct runtime_platform *runtime_platform(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct runtime_platform, platform);
}

static int64_t wall_ms(struct esk_platform *platform) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000 +
           runtime_platform(platform)->wall_ahead_ms;
}

static uint64_t boot_id(struct esk_platform *platform) {
    return runtime_platform(platform)->boot_id;
}

static uint64_t read_boot_id(void) {
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (file == nullptr) {
        return 0;
    }
    char text[64];
    size_t size = fread(text, 1, sizeof(text), file);
    fclose(file);
    return esk_crc32c(0, text, size);
}

static void random_bytes(struct esk_platform *, void *bytes, size_t size) {
    uint8_t *at = bytes;
    while (size > 0) {
        ssize_t got = getrandom(at, size, 0);
        ESK_ASSERT(got > 0 || errno == EINTR);
        if (got > 0) {
            at += got;
            size -= (size_t)got;
        }
    }
}

void eski_pause(uint64_t ns) {
    struct timespec left = {(time_t)(ns / 1000000000), (long)(ns % 1000000000)};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

static void pause_ns(struct esk_platform *, uint64_t ns) {
    eski_pause(ns);
}

static struct esk_executor *worker_create(struct esk_platform *platform, const char *name,
                                          unsigned threads) {
    const struct runtime_platform *p = runtime_platform(platform);
    struct esk_error error;
    struct esk_executor *worker = eski_worker_create(name, threads, p->fallback, &error);
    if (!worker) {
        esk_abort("esker: %s", error.text);
    }
    if (error.code != ESK_OK) {
        ESK_LOG(p->log, ESK_LOG_WARN, "thread-refused",
                "a thread could not be started, so other threads do its work more slowly; raise "
                "the limit on tasks (pids, TasksMax, ulimit -u)",
                esk_field_text("reason", error.text));
    }
    return worker;
}

static void worker_destroy(struct esk_platform *, struct esk_executor *worker) {
    eski_worker_destroy(worker);
}

static const struct esk_platform_ops ops = {
    .monotonic_ns = monotonic_ns,
    .wall_ms = wall_ms,
    .boot_id = boot_id,
    .random_bytes = random_bytes,
    .worker_create = worker_create,
    .worker_destroy = worker_destroy,
    .pause = pause_ns,
    .file_open = eski_file_open,
    .folder_make = eski_runtime_folder_make,
    .folder_sync = eski_runtime_folder_sync,
    .folder_list = eski_runtime_folder_list,
    .path_rename = eski_runtime_path_rename,
    .path_remove = eski_runtime_path_remove,
    .path_space = eski_runtime_path_space,
    .path_sync_all = eski_runtime_path_sync_all,
};

struct esk_platform *esk_runtime_platform_create(void) {
    struct runtime_platform *p = esk_alloc_zeroed(1, sizeof(*p));
    p->platform.ops = &ops;
    p->boot_id = read_boot_id();
#ifdef ESK_TEST_HOOKS
    const char *ahead = getenv("ESKER_CLOCK_AHEAD_MS");
    p->wall_ahead_ms = ahead != nullptr ? strtoll(ahead, nullptr, 10) : 0;
    if (getenv("ESKER_REBOOTED") != nullptr) {
        random_bytes(&p->platform, &p->boot_id, sizeof(p->boot_id));
    }
#endif
    return &p->platform;
}

void esk_runtime_platform_skip_syncs(struct esk_platform *platform) {
    runtime_platform(platform)->skips_syncs = true;
}

bool eski_platform_skips_syncs(struct esk_platform *platform) {
    return runtime_platform(platform)->skips_syncs;
}

enum esk_err esk_runtime_platform_prepare(struct esk_platform *platform, const struct esk_log *log,
                                          struct esk_error *error) {
    struct runtime_platform *p = runtime_platform(platform);
    p->log = log;
    p->fallback = eski_worker_create("fallback", 1, nullptr, error);
    return p->fallback ? ESK_OK : error->code;
}

void esk_runtime_platform_destroy(struct esk_platform *platform) {
    if (!platform) {
        return;
    }
    struct runtime_platform *p = runtime_platform(platform);
    if (p->fallback) {
        eski_worker_destroy(p->fallback);
    }
    free(p);
}
