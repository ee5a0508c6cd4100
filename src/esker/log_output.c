/* SPDX-License-Identifier: Apache-2.0 */
/* Logging threads fill one buffer under a short lock while the writer thread drains the other; then
 * the buffers are swapped. After one line is dropped, only warnings and errors are accepted until
 * the swap, which keeps the gap in one place. The state is global, like stderr. */
#include "esker/log_output.h"

#include "base/assert.h"
#include "base/version.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define BUFFER_BYTES (576 << 10) /* Per buffer; untouched pages cost no memory. */
#define WARNING_BYTES (64 << 10) /* The part of a buffer that only warnings and errors may use. */

struct buffer {
    size_t size;
    uint64_t dropped; /* Lines dropped after the buffered lines. */
    char bytes[BUFFER_BYTES];
};

static struct {
    pthread_mutex_t mutex; /* Guards the members below, except the buffer being drained. */
    pthread_cond_t filled;
    pthread_cond_t emptied; /* Uses the monotonic clock. */
    struct buffer buffers[2];
    struct buffer *filling;
    uint64_t taken;   /* Lines accepted into a buffer. */
    uint64_t written; /* Accepted lines that are written; updated once per buffer. */
    bool json;        /* The format of the `log-dropped` line. */
    enum esk_log_level level;
} output = {.mutex = PTHREAD_MUTEX_INITIALIZER, .filling = &output.buffers[0]};

static uint64_t
    unreported_drops; /* Dropped lines not yet reported. Only the writer thread uses this. */

static bool is_journal; /* Set before the first line. */

/* A child of a service inherits JOURNAL_STREAM even if its stderr is redirected. */
static bool is_stderr_journal(void) {
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat status;
    if (stream == nullptr || fstat(STDERR_FILENO, &status) != 0) {
        return false;
    }
    char own[48];
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)status.st_dev,
             (unsigned long long)status.st_ino);
    return strcmp(stream, own) == 0;
}

/* Returns the prefix from which the journal takes a line's priority; see sd-daemon(3). */
static const char *prefix_of(enum esk_log_level level) {
    static const char *const prefixes[] = {[ESK_LOG_ERROR] = "<3>",
                                           [ESK_LOG_WARN] = "<4>",
                                           [ESK_LOG_INFO] = "<6>",
                                           [ESK_LOG_DEBUG] = "<7>"};
    return is_journal ? prefixes[level] : "";
}

static int64_t wall_ms(void *) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Waits until stderr is writable. Another process that shares the terminal or pipe may have made it
 * non-blocking. */
static bool wait_for_room(void) {
    struct pollfd output_poll = {.fd = STDERR_FILENO, .events = POLLOUT};
    return poll(&output_poll, 1, -1) >= 0 || errno == EINTR;
}

static bool write_whole(const char *line, size_t size) {
    while (size > 0) {
        ssize_t done = write(STDERR_FILENO, line, size);
        if (done > 0) {
            line += done;
            size -= (size_t)done;
        } else if (done == 0 || (errno != EINTR && (errno != EAGAIN || !wait_for_room()))) {
            return false;
        }
    }
    return true;
}

static bool write_with_prefix(enum esk_log_level level, const char *line, size_t size) {
    return write_whole(prefix_of(level), strlen(prefix_of(level))) && write_whole(line, size);
}

static void write_notice(void *, enum esk_log_level level, const char *line, size_t size) {
    if (write_with_prefix(level, line, size)) {
        unreported_drops = 0;
    }
}

static void report_dropped(void) {
    pthread_mutex_lock(&output.mutex);
    const struct esk_log log = {
        .level = output.level, .json = output.json, .wall_ms = wall_ms, .write = write_notice};
    pthread_mutex_unlock(&output.mutex);
    ESK_LOG(&log, ESK_LOG_WARN, "log-dropped",
            "log lines were dropped because the output was not read in time",
            esk_field_u64("lines", unreported_drops));
}

static void write_buffer(const struct buffer *buffer) {
    uint64_t failed = 0;
    const char *end = buffer->bytes + buffer->size;
    for (const char *at = buffer->bytes; at < end;) {
        const char *next = (const char *)memchr(at, '\n', (size_t)(end - at)) + 1;
        if (unreported_drops > 0) {
            report_dropped();
        }
        if (!write_whole(at, (size_t)(next - at))) {
            failed++;
            unreported_drops++;
        }
        at = next;
    }
    unreported_drops += buffer->dropped;
    if (unreported_drops > 0) {
        report_dropped();
    }
    if (failed > 0) {
        pthread_mutex_lock(&output.mutex);
        esk_counter_add(&esk_log_dropped_lines, failed);
        pthread_mutex_unlock(&output.mutex);
    }
}

static void *write_lines(void *) {
    esk_crash_watch_thread();
    pthread_mutex_lock(&output.mutex);
    for (;;) {
        while (output.filling->size == 0) {
            pthread_cond_wait(&output.filled, &output.mutex);
        }
        struct buffer *full = output.filling;
        uint64_t taken = output.taken;
        output.filling = &output.buffers[full == &output.buffers[0]];
        pthread_mutex_unlock(&output.mutex);
        write_buffer(full);
        pthread_mutex_lock(&output.mutex);
        full->size = 0;
        full->dropped = 0;
        output.written = taken;
        pthread_cond_broadcast(&output.emptied);
    }
    return nullptr;
}

static void write_line(void *, enum esk_log_level level, const char *line, size_t size) {
    pthread_mutex_lock(&output.mutex);
    struct buffer *buffer = output.filling;
    const size_t prefix_bytes = strlen(prefix_of(level)), end = buffer->size + prefix_bytes + size;
    bool fits = level <= ESK_LOG_WARN ? end <= BUFFER_BYTES
                                      : buffer->dropped == 0 && end <= BUFFER_BYTES - WARNING_BYTES;
    if (fits) {
        memcpy(buffer->bytes + buffer->size, prefix_of(level), prefix_bytes);
        memcpy(buffer->bytes + buffer->size + prefix_bytes, line, size);
        buffer->size = end;
        output.taken++;
    } else {
        buffer->dropped++;
        esk_counter_add(&esk_log_dropped_lines, 1);
    }
    pthread_mutex_unlock(&output.mutex);
    pthread_cond_signal(&output.filled);
}

void esk_log_output_write(const char *line, size_t size) {
    while (size > 0) {
        const char *end = memchr(line, '\n', size);
        size_t part = end != nullptr ? (size_t)(end - line) + 1 : size;
        write_line(nullptr, ESK_LOG_ERROR, line, part);
        line += part;
        size -= part;
    }
}

void esk_log_output_flush(void) {
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += ESK_LOG_FLUSH_S;
    pthread_mutex_lock(&output.mutex);
    uint64_t wanted = output.taken;
    int failed = 0;
    while (output.written < wanted && failed == 0) {
        failed = pthread_cond_timedwait(&output.emptied, &output.mutex, &until);
    }
    pthread_mutex_unlock(&output.mutex);
}

static void write_abort_message(const char *line, size_t size) {
    esk_log_output_write(line, size);
    esk_log_output_flush();
}

static void write_unqueued(void *, enum esk_log_level level, const char *line, size_t size) {
    write_with_prefix(level, line, size);
}

void esk_log_output_crash(const struct esk_crash *crash) {
    const struct esk_log log = {.json = output.json, .wall_ms = wall_ms, .write = write_unqueued};
    ESK_LOG(
        &log, ESK_LOG_ERROR, "crashed", "the broker got a fatal signal; please report this line",
        esk_field_text("signal", crash->signal), esk_field_text("version", ESK_VERSION),
        esk_field_text("commit", esk_git_commit), esk_field_text("thread", crash->thread),
        esk_field_text("address", crash->address), esk_field_text("backtrace", crash->backtrace));
    esk_log_output_flush();
}

enum esk_err esk_log_output_begin(struct esk_error *error) {
    is_journal = is_stderr_journal();
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&output.emptied, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_cond_init(&output.filled, nullptr);
    /* With SIGTTOU blocked, the thread can write to a terminal even from a background process. */
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_t thread;
    int failed = pthread_create(&thread, nullptr, write_lines, nullptr);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (failed) {
        return esk_fail_errno(error, ESK_ERR_LIMIT, failed, "cannot start a thread for the log");
    }
    pthread_setname_np(thread, "log");
    pthread_detach(thread);
    esk_abort_writer = write_abort_message;
    return ESK_OK;
}

struct esk_log esk_log_to_stderr(enum esk_log_level level, bool json) {
    pthread_mutex_lock(&output.mutex);
    output.level = level;
    output.json = json;
    pthread_mutex_unlock(&output.mutex);
    return (struct esk_log){.level = level, .json = json, .wall_ms = wall_ms, .write = write_line};
}
