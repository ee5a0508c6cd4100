/* SPDX-License-Identifier: Apache-2.0 */
/* One thread waits for signals, and one mutex guards the state. The state is global, like signal
 * dispositions. */
#include "esker/stop.h"

#include "esker/log_output.h"
#include "esker/systemd.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define ECHO_MS 50 /* A repeat of the first signal within this time is ignored. */

static struct {
    pthread_mutex_t mutex; /* Guards the flags from `serves` to `hung_up`. */
    pthread_cond_t changed;
    bool serves; /* esk_stop_serve was called. */
    bool opens;  /* Startup is over, so clients may have received responses. */
    bool requested;
    bool failed;
    bool hung_up;
    /* Only the waiting thread uses the callbacks and their contexts. */
    void (*on_hangup)(void *context);
    void *context;
    void (*on_second)(void *context);
    void *second_context;
    const struct esk_log *log;
    pthread_t thread;
    atomic_bool has_task;
    atomic_bool has_input_ended;
} stop = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* Returns the signals that the signal thread waits for. SIGUSR1 is internal: a failure sends it so
 * that the thread starts the exit timeout. */
static sigset_t waited_signals(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    sigaddset(&set, SIGUSR1);
    return set;
}

static void hang_up(void) {
    pthread_mutex_lock(&stop.mutex);
    stop.hung_up = true;
    pthread_cond_broadcast(&stop.changed);
    pthread_mutex_unlock(&stop.mutex);
}

static bool has_failed(void) {
    pthread_mutex_lock(&stop.mutex);
    bool failed = stop.failed;
    pthread_mutex_unlock(&stop.mutex);
    return failed;
}

static bool is_starting(void) {
    pthread_mutex_lock(&stop.mutex);
    bool starts = !stop.opens && !stop.failed;
    pthread_mutex_unlock(&stop.mutex);
    return starts;
}

[[noreturn]]
static void end(int code) {
    esk_log_output_flush();
    _exit(code);
}

static void end_if_starting(void) {
    /* No client has been served, and startup is safe to interrupt anywhere. */
    if (is_starting()) {
        esk_log_line(stop.log, ESK_LOG_INFO, "stopped", "the broker was stopped during startup",
                     nullptr, 0);
        end(atomic_load(&stop.has_task) ? ESK_EXIT_FAILURE : ESK_EXIT_CLEAN);
    }
}

/* Requests a stop. Returns true if a stop was already requested. */
static bool request_stop(bool failed) {
    pthread_mutex_lock(&stop.mutex);
    if (!stop.serves) {
        _exit(ESK_EXIT_CLEAN);
    }
    bool before = stop.requested;
    stop.requested = true;
    stop.failed = stop.failed || failed;
    pthread_cond_broadcast(&stop.changed);
    pthread_mutex_unlock(&stop.mutex);
    return before;
}

static const char *signal_name(int number) {
    return number == SIGTERM ? "SIGTERM" : "SIGINT";
}

/* Records the first signal, and returns whether a later signal is a duplicate of it. GNU timeout,
 * for example, signals its child and then the child's process group. */
static bool record_and_match_signal(int number, struct timespec *first_at, int *first) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (*first == 0) {
        *first = number;
        *first_at = now;
        return false;
    }
    int64_t passed_ms =
        (now.tv_sec - first_at->tv_sec) * 1000 + (now.tv_nsec - first_at->tv_nsec) / 1000000;
    return number == *first && passed_ms < ECHO_MS;
}

static void *wait_for_signals(void *) {
    sigset_t set = waited_signals();
    bool failed = false;
    int first = 0;
    struct timespec first_at = {0};
    for (;;) {
        const struct timespec timeout = {ESK_STOP_FAILED_MS / 1000,
                                         ESK_STOP_FAILED_MS % 1000 * 1000000};
        int number = failed ? sigtimedwait(&set, nullptr, &timeout) : sigwaitinfo(&set, nullptr);
        if (number < 0 && errno == EAGAIN) {
            esk_log_line(stop.log, ESK_LOG_ERROR, "exit",
                         "the broker did not stop in time after the failure", nullptr, 0);
            end(ESK_EXIT_FAILURE);
        }
        if (number == SIGUSR1) {
            failed = has_failed(); /* Other processes may send SIGUSR1 too. */
        } else if (number == SIGHUP) {
            hang_up();
        } else if (number > 0 && record_and_match_signal(number, &first_at, &first)) {
            continue;
        } else if (number > 0 && request_stop(false)) {
            if (atomic_exchange(&stop.has_input_ended, false)) {
                continue; /* Parents often close the pipe and send a signal together. */
            }
            ESK_LOG(stop.log, ESK_LOG_WARN, "exit",
                    "a second signal arrived, so the broker exits at once",
                    esk_field_text("signal", signal_name(number)));
            end(ESK_EXIT_FAILURE);
        } else if (number > 0) {
            ESK_LOG(stop.log, ESK_LOG_INFO, "stopping", "the broker was asked to stop by a signal",
                    esk_field_text("signal", signal_name(number)));
            end_if_starting();
        }
    }
    return nullptr;
}

enum esk_err esk_stop_begin(struct esk_error *error) {
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);
    /* nohup sets SIGHUP to ignored, which would discard reload requests. */
    signal(SIGHUP, SIG_DFL);
    sigset_t set = waited_signals();
    pthread_sigmask(SIG_BLOCK, &set, nullptr);
    int failed = pthread_create(&stop.thread, nullptr, wait_for_signals, nullptr);
    if (failed) {
        return esk_fail_errno(error, ESK_ERR_LIMIT, failed, "cannot start a thread for signals");
    }
    pthread_setname_np(stop.thread, "signals");
    return ESK_OK;
}

void esk_stop_serve(const struct esk_log *log) {
    pthread_mutex_lock(&stop.mutex);
    stop.log = log;
    stop.serves = true;
    pthread_mutex_unlock(&stop.mutex);
}

static void *wait_for_eof(void *) {
    ssize_t size;
    do {
        char ignored[256];
        poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1);
        size = read(STDIN_FILENO, ignored, sizeof ignored);
    } while (size > 0 || (size < 0 && (errno == EINTR || errno == EAGAIN)));
    atomic_store(&stop.has_input_ended, true);
    if (!request_stop(false)) {
        esk_log_line(stop.log, ESK_LOG_INFO, "stopping", "standard input has ended", nullptr, 0);
        end_if_starting();
    }
    return nullptr;
}

enum esk_err esk_stop_on_eof(struct esk_error *error) {
    pthread_t thread;
    int failed = pthread_create(&thread, nullptr, wait_for_eof, nullptr);
    if (failed) {
        return esk_fail_errno(error, ESK_ERR_LIMIT, failed,
                              "cannot start a thread for --stop-on-eof");
    }
    pthread_setname_np(thread, "input");
    pthread_detach(thread);
    return ESK_OK;
}

void esk_stop_task_begin(void) {
    atomic_store(&stop.has_task, true);
}

void esk_stop_task_end(void) {
    request_stop(false);
}

void esk_stop_fail(const struct esk_error *error) {
    ESK_LOG(stop.log, ESK_LOG_ERROR, "failed", error->text,
            esk_field_text("code", esk_err_name(error->code)));
    esk_systemd_failed(error);
    request_stop(true);
    pthread_kill(stop.thread, SIGUSR1);
}

void esk_stop_on_hangup(void (*run)(void *context), void *context) {
    stop.on_hangup = run;
    stop.context = context;
}

void esk_stop_on_second(void (*run)(void *context), void *context) {
    stop.on_second = run;
    stop.second_context = context;
}

static struct timespec in_a_second(void) {
    struct timespec then;
    clock_gettime(CLOCK_MONOTONIC, &then);
    then.tv_sec += 1;
    return then;
}

static void run_unlocked(void (*run)(void *context), void *context) {
    pthread_mutex_unlock(&stop.mutex);
    if (run) {
        run(context);
    }
    pthread_mutex_lock(&stop.mutex);
}

bool esk_stop_wait(void) {
    struct timespec due = in_a_second();
    pthread_mutex_lock(&stop.mutex);
    while (!stop.requested) {
        if (stop.hung_up) {
            stop.hung_up = false;
            run_unlocked(stop.on_hangup, stop.context);
        } else if (stop.on_second == nullptr) {
            pthread_cond_wait(&stop.changed, &stop.mutex);
        } else if (pthread_cond_clockwait(&stop.changed, &stop.mutex, CLOCK_MONOTONIC, &due) ==
                   ETIMEDOUT) {
            due = in_a_second();
            run_unlocked(stop.on_second, stop.second_context);
        }
    }
    bool failed = stop.failed;
    pthread_mutex_unlock(&stop.mutex);
    return failed;
}

bool esk_stop_open(void) {
    pthread_mutex_lock(&stop.mutex);
    stop.opens = !stop.requested;
    bool opens = stop.opens;
    pthread_mutex_unlock(&stop.mutex);
    return opens;
}

bool esk_stop_requested(void) {
    pthread_mutex_lock(&stop.mutex);
    bool requested = stop.requested;
    pthread_mutex_unlock(&stop.mutex);
    return requested;
}
