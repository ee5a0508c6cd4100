/* SPDX-License-Identifier: Apache-2.0 */
/* After a failed assertion the program's state cannot be trusted, so the process prints the
 * location and aborts. */
#include "base/assert.h"
#include "base/min_max.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define LINE_BYTES 512 /* Longer abort messages are truncated. */

static void to_stderr(const char *line, size_t size) {
    fwrite(line, 1, size, stderr);
    fflush(stderr);
}

void (*esk_abort_writer)(const char *line, size_t size) = to_stderr;

void esk_abort(const char *format, ...) {
    char line[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(line, sizeof(line) - 1, format, arguments);
    va_end(arguments);
    size_t size = length < 0 ? 0 : ESK_MIN((size_t)length, sizeof(line) - 2);
    line[size] = '\n';
    esk_abort_writer(line, size + 1);
    abort();
}

void esk_assert_fail(const char *file, int line, const char *condition) {
    esk_abort("esker: assertion failed: %s (%s:%d)", condition, file, line);
}
