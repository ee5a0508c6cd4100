/* SPDX-License-Identifier: Apache-2.0 */
/* Causes real faults in a thread of a child process. Each fault must be reported, and the child
 * must end as it does without the handler, which includes whether it dumps core. */
#include "runtime/crash.h"
#include "runtime/runtime_private.h"

#include <ftw.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define CORE_BYTES 65536

static int ends[2];
static volatile uintptr_t bad_address = 16;

static void report(const struct esk_crash *crash) {
    dprintf(ends[1], "%s %s %s %s", crash->signal, crash->thread, crash->address, crash->backtrace);
}

static void report_and_block(const struct esk_crash *crash) {
    struct itimerval timer;
    report(crash);
    getitimer(ITIMER_REAL, &timer);
    timer.it_value = (struct timeval){0, timerisset(&timer.it_value)}; /* Shortens the alarm. */
    setitimer(ITIMER_REAL, &timer, nullptr);
    for (;;) {
        pause();
    }
}

static void *write_badly(void *context) {
    *(volatile char *)bad_address = 1;
    return context;
}

static void *call_badly(void *context) {
    ((void (*)(void))bad_address)();
    return context;
}

static void *overflow_stack(void *context) {
    void *(*volatile again)(void *context) = overflow_stack;
    return again(&context) == context ? nullptr : context;
}

static void *call_abort(void *) {
    abort();
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk) {
    (void)status, (void)kind, (void)walk;
    return remove(path);
}

static int status_after(void *fault(void *context), void (*reporter)(const struct esk_crash *)) {
    char folder[] = "/tmp/esker-crash-XXXXXX";
    assert_non_null(mkdtemp(folder));
    pid_t child = fork();
    if (child == 0) {
        pthread_t thread;
        setrlimit(RLIMIT_CORE, &(struct rlimit){CORE_BYTES, CORE_BYTES});
        signal(SIGSEGV, SIG_DFL);
        signal(SIGABRT, SIG_DFL);
        if (reporter != nullptr) {
            esk_crash_install(reporter);
        }
        if (chdir(folder) == 0 &&
            eski_thread_start(&thread, "faulty", fault, nullptr, nullptr) == ESK_OK) {
            pthread_join(thread, nullptr);
        }
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    nftw(folder, remove_entry, 1, FTW_DEPTH | FTW_PHYS);
    assert_true(WIFSIGNALED(status));
    return status;
}

static void faults_are_reported_and_still_dump_core(void **) {
    static const struct {
        void *(*fault)(void *context);
        void (*reporter)(const struct esk_crash *crash);
        const char *start;
    } cases[] = {
        {write_badly, report, "SIGSEGV faulty 0x10 runtime_crash_test+0x"},
        {call_badly, report, "SIGSEGV faulty 0x10 "},
        {overflow_stack, report, "SIGSEGV faulty 0x"},
        {call_abort, report, "SIGABRT faulty  libc"},
        {write_badly, report_and_block, "SIGSEGV"},
    };
    if (ESK_IS_SANITIZED) {
        skip();
    }
    for (size_t i = 0; i < countof(cases); i++) {
        char text[64] = "";
        assert_int_equal(pipe(ends), 0);
        assert_int_equal(status_after(cases[i].fault, cases[i].reporter),
                         status_after(cases[i].fault, nullptr));
        close(ends[1]);
        assert_true(read(ends[0], text, strlen(cases[i].start)) > 0);
        close(ends[0]);
        assert_string_equal(text, cases[i].start);
    }
}

static void a_sanitizer_keeps_its_handler(void **) {
    struct sigaction before, after;
    sigaction(SIGSEGV, nullptr, &before);
    esk_crash_install(report);
    sigaction(SIGSEGV, &before, &after);
    assert_int_equal(before.sa_sigaction == after.sa_sigaction, ESK_IS_SANITIZED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(faults_are_reported_and_still_dump_core),
        cmocka_unit_test(a_sanitizer_keeps_its_handler),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
