/* SPDX-License-Identifier: Apache-2.0 */
/* Structured logging. A line has an event name, a readable message and fields, and is written in
 * one call, as text or JSON. Any thread may log. The clock and the output are function pointers, so
 * that the simulation can log too.
 *
 *   2026-11-30T06:44:00.123Z info listening: ready address=127.0.0.1:9000
 *   {"time":"2026-11-30T06:44:00.123Z","level":"info","event":"listening","text":"ready",
 *    "address":"127.0.0.1:9000"}
 *
 * Values may contain any bytes. They are escaped, so that an entry is always a single line and JSON
 * output is always valid JSON and UTF-8. Invalid UTF-8 becomes U+FFFD in JSON and \xNN in text. The
 * event "audit" is written at every log level. */
#pragma once

#include "observe/metrics.h"

#include <stddef.h>
#include <stdint.h>

enum esk_log_level { ESK_LOG_ERROR, ESK_LOG_WARN, ESK_LOG_INFO, ESK_LOG_DEBUG };

struct esk_log {
    enum esk_log_level level; /* Lines that are more verbose than this level are dropped. */
    bool json;
    int64_t (*wall_ms)(void *context);
    /* Writes a line, which includes its newline. It may be called from any thread. */
    void (*write)(void *context, enum esk_log_level level, const char *line, size_t size);
    void *context;
};

/* A field of a log line, created by the functions below. Its strings are borrowed during the
 * call. */
struct esk_field {
    const char *name;
    enum { ESK_FIELD_TEXT, ESK_FIELD_INTEGER, ESK_FIELD_UNSIGNED } kind;
    const char *text;
    int64_t integer;
};
static inline struct esk_field esk_field_text(const char *name, const char *text) {
    return (struct esk_field){name, ESK_FIELD_TEXT, text, 0};
}
static inline struct esk_field esk_field_i64(const char *name, int64_t value) {
    return (struct esk_field){name, ESK_FIELD_INTEGER, nullptr, value};
}
static inline struct esk_field esk_field_u64(const char *name, uint64_t value) {
    return (struct esk_field){name, ESK_FIELD_UNSIGNED, nullptr, (int64_t)value};
}

/* Logs a line. `event` is a short, stable name such as "listening", and `text` is the readable
 * message. `log` may be nullptr. */
void esk_log_line(const struct esk_log *log, enum esk_log_level level, const char *event,
                  const char *text, const struct esk_field *fields, size_t count);

/* The number of this process's log lines that were lost. The code that writes the output counts
 * them. */
extern struct esk_counter esk_log_dropped_lines;

/* The size limit of a log line. Values are truncated to fit, and then end in "...". */
#define ESK_LOG_LINE_BYTES 4096

#define ESK_LOG(log, level, event, text, ...)                                                      \
    esk_log_line((log), (level), (event), (text), (struct esk_field[]){__VA_ARGS__},               \
                 sizeof((struct esk_field[]){__VA_ARGS__}) / sizeof(struct esk_field))
