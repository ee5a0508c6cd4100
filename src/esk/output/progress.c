/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/output/progress.h"

#include "base/min_max.h"
#include "esk/cli/timestamp.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define PAUSE_MS 200

static bool is_on_screen;

struct esk_progress esk_progress_begin(bool is_shown, uint64_t before, uint64_t total) {
    return (struct esk_progress){
        .is_shown = is_shown, .before = before, .total = total, .began_ms = esk_steady_ms()};
}

void esk_progress_show(struct esk_progress *progress, uint64_t done, uint64_t records,
                       uint64_t bytes) {
    uint64_t now_ms = esk_steady_ms();
    if (!progress->is_shown || now_ms < progress->shown_ms + PAUSE_MS) {
        return;
    }
    double passed_ms = (double)(now_ms - progress->began_ms + 1);
    bool is_known = done > progress->before && done <= progress->total;
    struct esk_buffer line;
    esk_buffer_init(&line);
    if (is_known) {
        esk_buffer_format(&line, "%d%%, ", (int)(100.0 * (double)done / (double)progress->total));
    }
    if (records) {
        esk_buffer_format(&line, "%" PRIu64 " records, ", records);
    }
    if (bytes) {
        esk_buffer_format(&line, "%s/s, ",
                          esk_formatted_size((uint64_t)((double)bytes * 1000 / passed_ms)).text);
    }
    if (is_known) {
        double left_ms =
            passed_ms * (double)(progress->total - done) / (double)(done - progress->before);
        esk_buffer_format(&line, "%s left, ", esk_formatted_duration((uint64_t)left_ms).text);
    }
    if (line.size == 0) {
        return;
    }
    line.size -= strlen(", ");
    size_t width = esk_terminal_width(STDERR_FILENO) - 1; /* A wrapped line could not be erased. */
    fprintf(stderr, "\r%.*s\x1b[K", (int)ESK_MIN(line.size, width), (const char *)line.data);
    esk_buffer_fini(&line);
    progress->shown_ms = now_ms;
    is_on_screen = true;
}

void esk_progress_clear(void) {
    if (is_on_screen) {
        fputs("\r\x1b[K", stderr);
    }
    is_on_screen = false;
}
