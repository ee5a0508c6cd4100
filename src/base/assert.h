/* SPDX-License-Identifier: Apache-2.0 */
/* Assertions, which catch bugs in Esker and stay enabled in release builds. External input is never
 * asserted: invalid input produces an error. */
#pragma once

#include <stddef.h>

/* Prints the file, line and condition to stderr and aborts. Any thread may call it. */
[[noreturn]]
void esk_assert_fail(const char *file, int line, const char *condition);

#define ESK_ASSERT(condition)                                                                      \
    (__builtin_expect(!!(condition), 1) ? (void)0 : esk_assert_fail(__FILE__, __LINE__, #condition))

/* Writes a newline-terminated line to stderr just before the process aborts. A program that has its
 * own log replaces this hook, so that the line appears after the log's pending output. The hook may
 * be called from any thread. */
extern void (*esk_abort_writer)(const char *line, size_t size);

/* Writes the formatted message through esk_abort_writer and aborts. Any thread may call it. */
[[noreturn, gnu::format(printf, 1, 2)]]
void esk_abort(const char *format, ...);
