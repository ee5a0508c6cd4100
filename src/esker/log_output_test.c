/* SPDX-License-Identifier: Apache-2.0 */
/* A process has one stderr and one log thread, so each case runs in a child whose stderr is a pipe.
 * The parent reads the pipe or deliberately leaves it unread. */
#include "esker/log_output.h"

#include "base/assert.h"
#include "base/memory.h"

#include <fcntl.h>
#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { MANY = 40000 }; /* More lines, of at least 100 bytes, than the buffers hold. */

struct child {
    pid_t pid;
    int log;  /* The read end of the child's stderr. */
    int said; /* Receives a byte when the child is ready for its log to be read. */
};

static struct esk_log logger;
static int say; /* In the child, the write end of `said`. */

static void write_lines(unsigned count) {
    static char padding[80];
    memset(padding, 'x', sizeof(padding) - 1);
    for (unsigned i = 0; i < count; i++) {
        ESK_LOG(&logger, ESK_LOG_INFO, "line", "a line", esk_field_u64("number", i),
                esk_field_text("padding", padding));
    }
}

static struct child start(int run(void), int flags) {
    int log[2];
    int said[2];
    assert_int_equal(pipe2(log, flags), 0);
    assert_int_equal(pipe(said), 0);
    struct child child = {fork(), log[0], said[0]};
    if (child.pid == 0) {
        alarm(60); /* Ends a test that hangs. */
        signal(SIGABRT, SIG_DFL);
        dup2(log[1], STDERR_FILENO);
        close(log[0]);
        close(log[1]);
        say = said[1];
        struct esk_error error;
        if (esk_log_output_begin(&error) != ESK_OK) {
            _exit(1);
        }
        logger = esk_log_to_stderr(ESK_LOG_INFO, false);
        _exit(run());
    }
    close(log[1]);
    close(said[1]);
    fcntl(log[0], F_SETFL, 0);
    return child;
}

/* Reads the child's log to its end. The caller frees the text. */
static char *read_log(struct child *child) {
    struct esk_buffer text;
    esk_buffer_init(&text);
    for (ssize_t got = 1; got > 0;) {
        got = read(child->log, esk_buffer_grow(&text, 65536), 65536);
        text.size += got > 0 ? (size_t)got : 0;
    }
    esk_buffer_u8(&text, 0);
    close(child->log);
    return (char *)text.data;
}

static int end_of(struct child *child) {
    int status = 0;
    assert_int_equal(waitpid(child->pid, &status, 0), child->pid);
    close(child->said);
    return status;
}

/* Consumes consecutively numbered lines from *text and returns the next expected number. */
static unsigned take_lines(char **text, unsigned count) {
    for (char *at; (at = strstr(*text, " number=")) && at < strchr(*text, '\n'); count++) {
        assert_int_equal(strtoul(at + strlen(" number="), nullptr, 10), count);
        *text = strchr(*text, '\n') + 1;
    }
    return count;
}

static int write_and_end(void) {
    write_lines(1000);
    esk_log_output_flush();
    return 7;
}

static void what_was_logged_before_an_end_arrives(void **) {
    const int flags[] = {0, O_NONBLOCK}; /* Another user of the pipe may set O_NONBLOCK. */
    for (int i = 0; i < 2; i++) {
        struct child child = start(write_and_end, flags[i]);
        char *text = read_log(&child);
        char *rest = text;
        assert_int_equal(take_lines(&rest, 0), 1000);
        assert_string_equal(rest, "");
        assert_int_equal(WEXITSTATUS(end_of(&child)), 7);
        free(text);
    }
}

static int write_and_fail(void) {
    write_lines(100);
    ESK_ASSERT(logger.json);
    return 0;
}

static void a_failed_assertion_is_the_last_line(void **) {
    struct child child = start(write_and_fail, 0);
    char *text = read_log(&child);
    char *rest = text;
    assert_int_equal(take_lines(&rest, 0), 100);
    assert_ptr_equal(strstr(rest, "esker: assertion failed: logger.json ("), rest);
    int status = end_of(&child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    free(text);
}

static int write_without_reader(void) {
    write_lines(MANY);
    esk_log_output_flush();
    return esk_counter_get(&esk_log_dropped_lines) > 0 ? 8 : 1;
}

static void a_stalled_reader_delays_only_the_exit(void **) {
    struct child child = start(write_without_reader, 0);
    assert_int_equal(WEXITSTATUS(end_of(&child)), 8);
    close(child.log);
}

static int write_until_read(void) {
    write_lines(MANY);
    uint64_t dropped = esk_counter_get(&esk_log_dropped_lines);
    bool told = write(say, "", 1) == 1;
    esk_log_output_flush();
    esk_log_line(&logger, ESK_LOG_INFO, "after", "all is well", nullptr, 0);
    esk_log_output_flush();
    return told && dropped == esk_counter_get(&esk_log_dropped_lines) ? 9 : 1;
}

static void dropped_lines_are_reported_in_their_place(void **) {
    struct child child = start(write_until_read, 0);
    char byte;
    assert_int_equal(read(child.said, &byte, 1), 1);
    char *text = read_log(&child);
    char *rest = text;
    unsigned number = take_lines(&rest, 0);
    assert_true(number > 2000);
    /* If the writer thread was first scheduled late, there are two gaps. */
    for (char *at; (at = strstr(rest, " warn log-dropped: ")) && at < strchr(rest, '\n');) {
        number += (unsigned)strtoul(strstr(at, " lines=") + strlen(" lines="), nullptr, 10);
        rest = strchr(rest, '\n') + 1;
        number = take_lines(&rest, number);
    }
    assert_int_equal(number, MANY);
    assert_non_null(strstr(rest, " info after: all is well\n"));
    assert_int_equal(WEXITSTATUS(end_of(&child)), 9);
    free(text);
}

static int warn_after_a_burst(void) {
    write_lines(MANY);
    esk_log_line(&logger, ESK_LOG_WARN, "limit-reached", "a limit is reached", nullptr, 0);
    if (write(say, "", 1) == 1) {
        pause(); /* The parent ends this process. */
    }
    return 1;
}

static void a_burst_of_other_lines_leaves_room_for_warnings(void **) {
    struct child child = start(warn_after_a_burst, 0);
    char line[512];
    assert_int_equal(read(child.said, line, 1), 1);
    FILE *log = fdopen(child.log, "r");
    do {
        assert_non_null(fgets(line, sizeof(line), log));
    } while (!strstr(line, " warn limit-reached: "));
    kill(child.pid, SIGKILL);
    end_of(&child);
    fclose(log);
}

static int write_to_a_full_disk(void) {
    int full = open("/dev/full", O_WRONLY);
    int log = dup(STDERR_FILENO);
    dup2(full, STDERR_FILENO);
    write_lines(3);
    esk_log_output_flush();
    dup2(log, STDERR_FILENO);
    write_lines(1);
    esk_log_output_flush();
    return (int)esk_counter_get(&esk_log_dropped_lines);
}

static void lines_that_were_refused_count_as_dropped(void **) {
    struct child child = start(write_to_a_full_disk, 0);
    char *text = read_log(&child);
    const char *notice = strstr(text, " warn log-dropped: ");
    assert_non_null(notice);
    assert_non_null(strstr(notice, " lines=3\n"));
    assert_non_null(strstr(notice, " number=0 "));
    assert_int_equal(WEXITSTATUS(end_of(&child)), 3);
    free(text);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_logged_before_an_end_arrives),
        cmocka_unit_test(a_failed_assertion_is_the_last_line),
        cmocka_unit_test(a_stalled_reader_delays_only_the_exit),
        cmocka_unit_test(dropped_lines_are_reported_in_their_place),
        cmocka_unit_test(a_burst_of_other_lines_leaves_room_for_warnings),
        cmocka_unit_test(lines_that_were_refused_count_as_dropped),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
