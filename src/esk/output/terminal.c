/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/output/terminal.h"

#include "base/command_line.h"
#include "base/min_max.h"
#include "esk/cli/interrupt.h"
#include "esk/output/sanitize.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#define WIDTH_MIN 40
#define ANSWER_TIMEOUT_MS 60000
#define TERMINAL_LINE_BYTES 4096 /* Linux's limit on a typed line. */

bool esk_terminal_has_colours(int fd) {
    const char *none = getenv("NO_COLOR");
    const char *kind = getenv("TERM");
    return isatty(fd) && !(none && *none) && kind && strcmp(kind, "dumb") != 0;
}

size_t esk_terminal_width(int fd) {
    const char *given = getenv("COLUMNS");
    struct winsize window;
    uint64_t width;
    if (!given || !esk_quantity_read(given, ESK_QUANTITY_COUNT, &width)) {
        width = ioctl(fd, TIOCGWINSZ, &window) == 0 ? window.ws_col : 0;
    }
    return width == 0 || width > ESK_HELP_WIDTH ? ESK_HELP_WIDTH : ESK_MAX(width, WIDTH_MIN);
}

struct esk_formatted esk_formatted_size(uint64_t bytes) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    struct esk_formatted formatted;
    double count = (double)bytes;
    size_t unit = 0;
    for (; count >= 1023.95 && unit + 1 < countof(units); unit++) {
        count /= 1024;
    }
    snprintf(formatted.text, sizeof(formatted.text), "%.*f %s", unit > 0, count, units[unit]);
    return formatted;
}

struct esk_formatted esk_formatted_duration(uint64_t ms) {
    static const uint64_t units_ms[] = {86400000, 3600000, 60000, 1000};
    static const char letters[] = "dhms";
    struct esk_formatted formatted;
    for (size_t i = 0; letters[i + 1]; i++) {
        if (ms >= units_ms[i]) {
            snprintf(formatted.text, sizeof(formatted.text), "%" PRIu64 "%c %u%c", ms / units_ms[i],
                     letters[i], (uint8_t)(ms % units_ms[i] / units_ms[i + 1]), letters[i + 1]);
            return formatted;
        }
    }
    snprintf(formatted.text, sizeof(formatted.text), "%" PRIu64 "s", ms / 1000);
    return formatted;
}

/* --- Asking for confirmation --- */

/* Returns a descriptor that the caller closes, or -1. A command that `su -c` has started has no
 * controlling terminal, but still has the terminal as its standard streams. */
static int open_terminal(void) {
    const int fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
    return fd < 0 && isatty(STDIN_FILENO) && isatty(STDERR_FILENO) ? dup(STDIN_FILENO) : fd;
}

bool esk_terminal_exists(void) {
    const int terminal = open_terminal();
    if (terminal >= 0) {
        close(terminal);
    }
    return terminal >= 0;
}

/* Returns nullptr after a yes, and otherwise what to add to the message. */
static const char *ask(int terminal, const char *question) {
    /* Reading would stop a background process, which could then not even time out. */
    const pid_t foreground = tcgetpgrp(terminal);
    if (foreground > 0 && foreground != getpgrp()) {
        return ", because a command in the background cannot ask for confirmation; add --yes";
    }
    struct esk_buffer line = {0};
    esk_sanitize_append(&line, esk_slice_text(question), ESK_SANITIZE_LINE);
    esk_buffer_append_text(&line, " [y/N] ");
    const int output = write(terminal, line.data, line.size) < 0 ? STDERR_FILENO : terminal;
    if (output != terminal) { /* Standard input may be open only for reading. */
        (void)!write(output, line.data, line.size);
    }
    esk_buffer_fini(&line);
    struct pollfd poller = {.fd = terminal, .events = POLLIN};
    const int ready = esk_interrupt_poll(&poller, 1, ANSWER_TIMEOUT_MS);
    if (ready == 0) {
        (void)tcflush(terminal, TCIFLUSH); /* The shell must not get a half-typed answer. */
        (void)!write(output, "\n", 1);
        return ", because no answer came within a minute; --yes skips the question";
    }
    char answer[TERMINAL_LINE_BYTES + 1] = "";
    (void)!read(terminal, answer, ready > 0 ? TERMINAL_LINE_BYTES : 0);
    return strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0 ? nullptr : "";
}

int esk_confirm(const struct esk_session *session, const char *question) {
    const int terminal = esk_arguments_number(session->arguments, "yes") ? -1 : open_terminal();
    if (terminal < 0) {
        return ESK_EXIT_DONE;
    }
    const char *refusal = ask(terminal, question);
    close(terminal);
    return refusal == nullptr ? ESK_EXIT_DONE
                              : esk_print_error(ESK_EXIT_FAILED, "nothing was changed%s", refusal);
}
