/* SPDX-License-Identifier: Apache-2.0 */
/* The signal handler can run at any time, so the exit message is double-buffered. */
#include "esk/cli/interrupt.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GRACE_S 5

static volatile sig_atomic_t came; /* the first signal's number */
static volatile sig_atomic_t current;
static char texts[2][1024];

void esk_exit_by_signal(int number) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    (void)signal(number, SIG_DFL);
    (void)sigprocmask(SIG_UNBLOCK, &set, nullptr);
    (void)raise(number);
    _exit(128 + number);
}

static void handle(int number) {
    if (!came && number != SIGALRM) {
        came = number;
        (void)alarm(GRACE_S);
        return;
    }
    const char *text = texts[current];
    size_t size = strlen(text);
    if (size && write(STDERR_FILENO, text, size) < 0) {
        /* The error cannot be reported anywhere. */
    }
    esk_exit_by_signal(came ? came : number);
}

void esk_interrupt_begin(void) {
    static const int numbers[] = {SIGINT, SIGTERM, SIGALRM};
    /* Without SA_RESTART, blocking calls fail with EINTR. */
    struct sigaction action = {.sa_handler = handle};
    struct sigaction before;
    for (size_t i = 0; i < countof(numbers); i++) {
        if (sigaction(numbers[i], nullptr, &before) == 0 &&
            (before.sa_handler != SIG_IGN || numbers[i] == SIGALRM)) {
            (void)sigaction(numbers[i], &action, nullptr);
        }
    }
}

bool esk_interrupted(void) {
    return came != 0;
}

int esk_interrupt_poll(struct pollfd *pollers, size_t count, int timeout_ms) {
    struct timespec timeout = {.tv_sec = timeout_ms / 1000,
                               .tv_nsec = (long)(timeout_ms % 1000) * 1000000};
    sigset_t signals;
    sigset_t before;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &signals, &before);
    int ready = -1;
    int number = EINTR;
    if (!came) {
        ready = ppoll(pollers, (nfds_t)count, timeout_ms < 0 ? nullptr : &timeout, &before);
        number = errno;
    }
    (void)sigprocmask(SIG_SETMASK, &before, nullptr);
    errno = number;
    return ready;
}

void esk_interrupt_set_message(const char *format, ...) {
    int next = !current;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(texts[next], sizeof(texts[next]), format, arguments);
    va_end(arguments);
    current = next;
}

void esk_interrupt_end(void) {
    if (came) {
        (void)alarm(0);
        esk_exit_by_signal(came);
    }
}
