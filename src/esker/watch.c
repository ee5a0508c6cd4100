/* SPDX-License-Identifier: Apache-2.0 */
/* The thread of watch.h. */
#include "esker/watch.h"

#include "base/min_max.h"
#include "esker/stop.h"
#include "esker/systemd.h"
#include "observe/progress.h"
#include "runtime/data_directory.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <unistd.h>

#define PROGRESS_LINE_TICKS 5

static atomic_bool checks_directory;

static void log_progress(const struct esk_progress *progress, const struct esk_log *log) {
    const struct esk_field fields[] = {
        esk_field_text("step", progress->step), esk_field_u64("read_bytes", progress->read_bytes),
        esk_field_u64("written_bytes", progress->written_bytes),
        esk_field_u64("done_bytes", ESK_MIN(progress->done_bytes, progress->total_bytes)),
        esk_field_u64("total_bytes", progress->total_bytes)};
    const size_t count = countof(fields);
    esk_log_line(log, ESK_LOG_INFO, "start-progress",
                 "the start or recovery is still running, and no client port is open", fields,
                 progress->total_bytes > 0 ? count : count - 2);
}

static void *watch(void *log) {
    for (uint64_t tick = 1;; tick++) {
        sleep(1);
        const struct esk_progress progress = esk_progress_read();
        if (progress.is_starting && progress.step != nullptr && tick % PROGRESS_LINE_TICKS == 0) {
            log_progress(&progress, log);
        }
        esk_systemd_tick(&progress, log);
        struct esk_error error;
        if (atomic_load(&checks_directory) && esk_data_directory_check(&error) != ESK_OK) {
            atomic_store(&checks_directory, false);
            esk_stop_fail(&error);
        }
    }
    return nullptr;
}

enum esk_err esk_watch_begin(const struct esk_log *log, struct esk_error *error) {
    pthread_t thread;
    int failed = pthread_create(&thread, nullptr, watch, (void *)(uintptr_t)log);
    if (failed) {
        return esk_fail_errno(error, ESK_ERR_LIMIT, failed,
                              "cannot start the thread 'watch' (limits are the container's pids, "
                              "systemd's TasksMax, ulimit -u, memory)");
    }
    pthread_setname_np(thread, "watch");
    pthread_detach(thread);
    return ESK_OK;
}

void esk_watch_data_directory(void) {
    atomic_store(&checks_directory, true);
}
