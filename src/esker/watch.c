/* SPDX-License-Identifier: Apache-2.0 */
/* The thread of watch.h. */
#include "esker/watch.h"

#include "esker/stop.h"
#include "esker/systemd.h"
#include "runtime/data_directory.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

static atomic_bool checks_directory;

static void *watch(void *log) {
    for (;;) {
        sleep(1);
        esk_systemd_tick(log);
        struct esk_error error;
        if (atomic_load(&checks_directory) && esk_data_directory_check(&error) != ESK_OK) {
            atomic_store(&checks_directory, false);
            esk_stop_fail(&error);
        }
    }
    return NULL;
}

enum esk_err esk_watch_begin(const struct esk_log *log, struct esk_error *error) {
    pthread_t thread;
    int failed = pthread_create(&thread, NULL, watch, (void *)(uintptr_t)log);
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
