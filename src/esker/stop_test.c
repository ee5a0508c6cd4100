/* SPDX-License-Identifier: Apache-2.0 */
/* Signals end processes, so each case runs in a child and reports through its exit code. */
#include "esker/stop.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static int exit_code(int run(void), bool serves) {
    pid_t child = fork();
    if (child == 0) {
        alarm(60); /* Ends a test that hangs. */
        if (esk_stop_begin(nullptr) != ESK_OK) {
            _exit(1);
        }
        if (serves) {
            esk_stop_serve(nullptr);
            (void)esk_stop_open();
        }
        _exit(run());
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static int exit_code_of(int run(void)) {
    return exit_code(run, true);
}

static int one_signal(void) {
    kill(getpid(), SIGPIPE); /* ignored */
    kill(getpid(), SIGXFSZ);
    bool before = esk_stop_requested();
    kill(getpid(), SIGTERM);
    bool failed = esk_stop_wait();
    return before || failed || !esk_stop_requested() ? 10 : 11;
}

static void a_signal_requests_a_stop(void **) {
    assert_int_equal(exit_code_of(one_signal), 11);
}

static int two_signals(void) {
    kill(getpid(), SIGINT);
    esk_stop_wait();
    kill(getpid(), SIGTERM);
    while (pause() != 0) { /* Simulates a shutdown that never finishes. */
    }
    return 0;
}

static void a_second_signal_ends_at_once(void **) {
    assert_int_equal(exit_code_of(two_signals), ESK_EXIT_FAILURE);
}

static int failure(void) {
    struct esk_error error = {ESK_ERR_IO, "sync failed"};
    esk_stop_fail(&error);
    return esk_stop_wait() && esk_stop_requested() ? 12 : 13;
}

static void a_failure_requests_a_stop_and_is_reported(void **) {
    assert_int_equal(exit_code_of(failure), 12);
}

static void end_by_hangup(void *count) {
    if (++*(int *)count == 2) {
        kill(getpid(), SIGTERM);
    } else {
        kill(getpid(), SIGHUP);
    }
}

static int hangups(void) {
    int count = 0;
    esk_stop_on_hangup(end_by_hangup, &count);
    kill(getpid(), SIGHUP); /* before the wait */
    return esk_stop_wait() ? 14 : 15 + count;
}

static void a_hangup_runs_what_was_set_and_goes_on(void **) {
    assert_int_equal(exit_code_of(hangups), 17);
}

static int wait_for_ever(void) {
    kill(getpid(), SIGHUP);
    kill(getpid(), SIGTERM);
    while (pause() != 0) { /* Simulates a file read that blocks forever. */
    }
    return 0;
}

static void before_there_is_anything_to_stop_a_signal_ends_cleanly(void **) {
    assert_int_equal(exit_code(wait_for_ever, false), ESK_EXIT_CLEAN);
}

static int strange_signal(void) {
    kill(getpid(), SIGUSR1);
    kill(getpid(), SIGHUP);
    int count = 1;
    esk_stop_on_hangup(end_by_hangup, &count);
    return esk_stop_wait() ? 18 : 19;
}

/* Log rotation tools send SIGUSR1 to processes that have a log file open. */
static void sigusr1_is_no_failure(void **) {
    assert_int_equal(exit_code_of(strange_signal), 19);
}

static int long_start(void) {
    esk_stop_serve(nullptr);
    kill(getpid(), SIGTERM);
    while (pause() != 0) { /* Never checks for a stop request. */
    }
    return 0;
}

static void a_start_is_broken_off(void **) {
    assert_int_equal(exit_code(long_start, false), ESK_EXIT_CLEAN);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_signal_requests_a_stop),
        cmocka_unit_test(a_second_signal_ends_at_once),
        cmocka_unit_test(a_start_is_broken_off),
        cmocka_unit_test(a_failure_requests_a_stop_and_is_reported),
        cmocka_unit_test(a_hangup_runs_what_was_set_and_goes_on),
        cmocka_unit_test(before_there_is_anything_to_stop_a_signal_ends_cleanly),
        cmocka_unit_test(sigusr1_is_no_failure),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
