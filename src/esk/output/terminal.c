/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/output/terminal.h"

#include "base/command_line.h"
#include "base/min_max.h"
#include "esk/output/sanitize.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define WIDTH_MIN 40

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

int esk_confirm(const struct esk_session *session, const char *question) {
    if (esk_arguments_number(session->arguments, "yes") || !isatty(STDIN_FILENO) ||
        !isatty(STDERR_FILENO)) {
        return ESK_EXIT_DONE;
    }
    struct esk_buffer line;
    esk_buffer_init(&line);
    esk_sanitize_append(&line, esk_slice_text(question), ESK_SANITIZE_LINE);
    esk_buffer_append_text(&line, " [y/N] ");
    fwrite(line.data, 1, line.size, stderr);
    esk_buffer_fini(&line);
    char answer[16];
    bool is_yes = fgets(answer, sizeof(answer), stdin) &&
                  (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
    return is_yes ? ESK_EXIT_DONE : esk_print_error(ESK_EXIT_FAILED, "nothing was changed");
}
