/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that logs the progress of a start; see progress_log.h. Most steps cannot know their
 * size, so each line also has the bytes that the kernel has counted for the process. */
#include "esker/progress_log.h"

#include "base/min_max.h"
#include "observe/progress.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define INTERVAL_S 5

static struct {
    pthread_mutex_t mutex; /* Guards is_over. */
    pthread_cond_t changed;
    bool is_over, has_thread;
    pthread_t thread;
    const struct esk_log *log;
} reporter = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* Adds up to two fields, and returns their number. Some kernels have no such accounting. */
static size_t add_io_fields(struct esk_field *fields) {
    static const char *const names[] = {"read_bytes", "written_bytes"};
    static const char *const labels[] = {"rchar:", "wchar:"};
    char line[64];
    size_t count = 0;
    FILE *file = fopen("/proc/self/io", "re");
    if (file == NULL) {
        return 0;
    }
    while (count < 2 && fgets(line, sizeof(line), file) != NULL &&
           strncmp(line, labels[count], strlen(labels[count])) == 0) {
        fields[count] =
            esk_field_u64(names[count], strtoull(line + strlen(labels[count]), NULL, 10));
        count++;
    }
    fclose(file);
    return count;
}

static void report(void) {
    const struct esk_progress progress = esk_progress_read();
    struct esk_field fields[5] = {esk_field_text("step", progress.step)};
    size_t count = 1;
    if (progress.step == NULL) {
        return;
    }
    if (progress.total_bytes > 0) {
        fields[count++] =
            esk_field_u64("done_bytes", ESK_MIN(progress.done_bytes, progress.total_bytes));
        fields[count++] = esk_field_u64("total_bytes", progress.total_bytes);
    }
    count += add_io_fields(fields + count);
    esk_log_line(reporter.log, ESK_LOG_INFO, "start-progress",
                 "the broker is still starting, and opens its client ports afterwards", fields,
                 count);
}

static void *report_until_over(void *unused) {
    (void)unused;
    pthread_mutex_lock(&reporter.mutex);
    while (!reporter.is_over) {
        struct timespec due;
        clock_gettime(CLOCK_MONOTONIC, &due);
        due.tv_sec += INTERVAL_S;
        if (pthread_cond_clockwait(&reporter.changed, &reporter.mutex, CLOCK_MONOTONIC, &due) ==
            ETIMEDOUT) {
            report();
        }
    }
    pthread_mutex_unlock(&reporter.mutex);
    return NULL;
}

void esk_progress_log_begin(const struct esk_log *log) {
    reporter.log = log;
    reporter.has_thread = pthread_create(&reporter.thread, NULL, report_until_over, NULL) == 0;
    if (reporter.has_thread) {
        pthread_setname_np(reporter.thread, "progress");
    }
}

void esk_progress_log_end(void) {
    pthread_mutex_lock(&reporter.mutex);
    reporter.is_over = true;
    pthread_cond_signal(&reporter.changed);
    pthread_mutex_unlock(&reporter.mutex);
    if (reporter.has_thread) {
        pthread_join(reporter.thread, NULL);
    }
}
