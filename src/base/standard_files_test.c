/* SPDX-License-Identifier: Apache-2.0 */
/* Each case closes descriptors in a child process, which reports the result as its exit code. */
#include "base/standard_files.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

/* Returns whether all three descriptors are open, I/O fails on those that were closed, and the next
 * file gets the descriptor that it would have got otherwise. */
static bool child_is_right(unsigned closed) {
    int next = open("/dev/null", O_RDONLY);
    close(next);
    for (int fd = 0; fd < 3; fd++) {
        if (closed & (1u << fd)) {
            close(fd);
        }
    }
    esk_standard_files_open();
    char byte = 0;
    for (int fd = 0; fd < 3; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            return false;
        }
        ssize_t done = fd == 0 ? read(fd, &byte, 1) : write(fd, &byte, 1);
        if ((closed & (1u << fd)) && (done >= 0 || errno != EBADF)) {
            return false;
        }
    }
    return open("/dev/null", O_RDONLY) == next;
}

static void closed_descriptors_are_filled_and_still_fail(void **) {
    for (unsigned closed = 0; closed < 8; closed++) {
        pid_t child = fork();
        if (child == 0) {
            /* Redirect the other descriptors to /dev/null, so that the test prints nothing. */
            int nothing = open("/dev/null", O_RDWR);
            for (int fd = 0; fd < 3; fd++) {
                dup2(nothing, fd);
            }
            close(nothing);
            _exit(child_is_right(closed) ? 42 : 1);
        }
        int status = 0;
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFEXITED(status));
        assert_int_equal(WEXITSTATUS(status), 42);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(closed_descriptors_are_filled_and_still_fail),
    };
    return cmocka_run_group_tests_name("base.standard_files", tests, nullptr, nullptr);
}
