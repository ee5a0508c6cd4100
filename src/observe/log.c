/* SPDX-License-Identifier: Apache-2.0 */
/* A log line is built in a fixed buffer on the stack and written in one call. Long values are
 * truncated, and a field that no longer fits is omitted, so a line is always well-formed. */
#include "observe/log.h"

#include "base/utf8.h"
#include "observe/log_control.h"
#include "observe/log_repeats.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define VALUE_BYTES 1024 /* The longest value after escaping. */
#define END_BYTES 8      /* Reserved for the closing brace and the newline. */

struct line {
    char bytes[ESK_LOG_LINE_BYTES];
    size_t size;
};

struct esk_counter esk_log_dropped_lines;

const char *const esk_log_level_names[ESK_LOG_LEVEL_COUNT] = {"error", "warn", "info", "debug"};

static atomic_int level_override = -1;

/* A ring of the recent warnings. Untouched pages cost no memory. */
static struct line warnings[ESK_LOG_WARNINGS_KEPT];
static uint64_t warning_count;
static pthread_mutex_t warnings_mutex = PTHREAD_MUTEX_INITIALIZER;

/* Appends the bytes if they all fit. Otherwise appends nothing and returns false. */
static bool append(struct line *line, const char *bytes, size_t size) {
    if (size > sizeof(line->bytes) - END_BYTES - line->size) {
        return false;
    }
    memcpy(line->bytes + line->size, bytes, size);
    line->size += size;
    return true;
}

static void append_text(struct line *line, const char *text) {
    append(line, text, strlen(text));
}

/* Returns whether a viewer may treat the code point as a control, a line break or a change of
 * direction, or may not show it. */
static bool is_hidden(uint32_t point) {
    static const unsigned ranges[][2] = {{0x80, 0x9f},     {0x61c, 0x61c},   {0x200b, 0x200f},
                                         {0x2028, 0x202e}, {0x2060, 0x206f}, {0xfeff, 0xfeff}};
    for (size_t i = 0; i < countof(ranges) && ranges[i][0] <= point; i++) {
        if (point <= ranges[i][1]) {
            return true;
        }
    }
    return false;
}

/* Writes the escaped form of the character at `at` to `out`, and returns its size (at most 8
 * bytes). Sets *taken to the number of input bytes consumed. */
static size_t escape(const unsigned char *at, size_t left, bool json, char *out, size_t *taken) {
    const uint32_t point = esk_utf8_first(esk_slice(at, left), taken);
    unsigned char c = at[0];
    if (point == ESK_UTF8_MALFORMED) {
        *taken = 1;
        return (size_t)snprintf(out, 8, json ? "\\ufffd" : "\\x%02x", c);
    }
    if (c == '"' || c == '\\') {
        out[0] = '\\';
        out[1] = (char)c;
        return 2;
    }
    if (c < 0x20 || c == 0x7f) {
        return (size_t)snprintf(out, 8, json ? "\\u%04x" : "\\x%02x", c);
    }
    if (is_hidden(point)) {
        return (size_t)snprintf(out, 8, "\\u%04x", point & 0xffff);
    }
    memcpy(out, at, *taken);
    return *taken;
}

/* Returns whether there is room for the field's name plus a number or the start of a string. */
static bool has_room(const struct line *line, const char *name) {
    return strlen(name) + 32 <= sizeof(line->bytes) - END_BYTES - line->size;
}

/* Appends the escaped value, without quotes. */
static void append_escaped(struct line *line, const char *value, bool json) {
    size_t left = strnlen(value, VALUE_BYTES);
    const unsigned char *at = (const unsigned char *)value;
    size_t written = 0;
    while (left > 0) {
        char out[8];
        size_t taken;
        size_t size = escape(at, left, json, out, &taken);
        if (written + size > VALUE_BYTES - 3 || !append(line, out, size)) {
            append(line, "...", 3);
            return;
        }
        written += size;
        at += taken;
        left -= taken;
    }
    if (*at != '\0') {
        append(line, "...", 3);
    }
}

static bool needs_quotes(const char *value) {
    if (*value == '\0') {
        return true;
    }
    for (const unsigned char *at = (const unsigned char *)value; *at; at++) {
        if (*at <= ' ' || *at >= 0x7f || *at == '"' || *at == '\\' || *at == '=') {
            return true;
        }
    }
    return false;
}

static void append_json_text(struct line *line, const char *name, const char *value) {
    if (!has_room(line, name)) {
        return;
    }
    size_t before = line->size;
    append_text(line, line->size > 1 ? ",\"" : "\"");
    append_text(line, name);
    append_text(line, "\":\"");
    append_escaped(line, value, true);
    if (!append(line, "\"", 1)) {
        line->size = before;
    }
}

static void append_number(struct line *line, const struct esk_field *field) {
    char digits[24];
    if (field->kind == ESK_FIELD_INTEGER) {
        snprintf(digits, sizeof(digits), "%" PRId64, field->integer);
    } else {
        snprintf(digits, sizeof(digits), "%" PRIu64, (uint64_t)field->integer);
    }
    append_text(line, digits);
}

static void append_json_field(struct line *line, const struct esk_field *field) {
    if (field->kind == ESK_FIELD_TEXT) {
        append_json_text(line, field->name, field->text ? field->text : "");
        return;
    }
    if (!has_room(line, field->name)) {
        return;
    }
    append_text(line, ",\"");
    append_text(line, field->name);
    append_text(line, "\":");
    append_number(line, field);
}

static void append_plain_field(struct line *line, const struct esk_field *field) {
    if (!has_room(line, field->name)) {
        return;
    }
    append(line, " ", 1);
    append_text(line, field->name);
    append(line, "=", 1);
    if (field->kind != ESK_FIELD_TEXT) {
        append_number(line, field);
        return;
    }
    const char *value = field->text ? field->text : "";
    bool quotes = needs_quotes(value);
    size_t before = line->size;
    append_text(line, quotes ? "\"" : "");
    append_escaped(line, value, false);
    if (!append(line, "\"", quotes)) {
        line->size = before;
    }
}

static void format_time(int64_t wall_ms, char *out, size_t size) {
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    size_t length = strftime(out, size, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(out + length, size - length, ".%03dZ", (int)(wall_ms % 1000));
}

static struct line format_line(const struct esk_log *log, enum esk_log_level level,
                               const char *event, const char *text, const struct esk_field *fields,
                               size_t count, uint64_t suppressed) {
    char time_text[40];
    format_time(log->wall_ms(log->context), time_text, sizeof(time_text));
    struct line line;
    line.size = 0;
    if (log->json) {
        append(&line, "{", 1);
        append_json_text(&line, "time", time_text);
        append_json_text(&line, "level", esk_log_level_names[level]);
        append_json_text(&line, "event", event);
        append_json_text(&line, "text", text);
    } else {
        append_text(&line, time_text);
        append(&line, " ", 1);
        append_text(&line, esk_log_level_names[level]);
        append(&line, " ", 1);
        append_text(&line, event);
        append(&line, ": ", 2);
        append_escaped(&line, text, false);
    }
    const struct esk_field last = esk_field_u64("repeats_omitted", suppressed);
    for (size_t i = 0; i < count + (suppressed > 0); i++) {
        const struct esk_field *field = i < count ? &fields[i] : &last;
        if (log->json) {
            append_json_field(&line, field);
        } else {
            append_plain_field(&line, field);
        }
    }
    memcpy(line.bytes + line.size, log->json ? "}\n" : "\n", 2);
    line.size += log->json ? 2 : 1;
    return line;
}

void esk_log_line(const struct esk_log *log, enum esk_log_level level, const char *event,
                  const char *text, const struct esk_field *fields, size_t count) {
    if (!log) {
        return;
    }
    bool is_written = level <= esk_log_get_level(log) || strcmp(event, "audit") == 0;
    bool is_kept = level <= ESK_LOG_WARN;
    uint64_t suppressed = 0;
    if (is_kept ? !esk_log_repeats_admit(log, event, fields, count, &suppressed) : !is_written) {
        return;
    }
    const struct line line = format_line(log, level, event, text, fields, count, suppressed);
    if (is_written) {
        log->write(log->context, level, line.bytes, line.size);
    }
    if (is_kept) {
        pthread_mutex_lock(&warnings_mutex);
        warnings[warning_count++ % ESK_LOG_WARNINGS_KEPT] = line;
        pthread_mutex_unlock(&warnings_mutex);
    }
}

enum esk_log_level esk_log_get_level(const struct esk_log *log) {
    int level = atomic_load_explicit(&level_override, memory_order_relaxed);
    return level < 0 ? log->level : (enum esk_log_level)level;
}

void esk_log_set_level(const struct esk_log *log, enum esk_log_level level) {
    atomic_store(&level_override, (int)level);
    const struct esk_field field = esk_field_text("log_level", esk_log_level_names[level]);
    const struct line line = format_line(log, ESK_LOG_INFO, "log-level-set",
                                         "an admin has set the log level", &field, 1, 0);
    log->write(log->context, ESK_LOG_INFO, line.bytes, line.size);
}

void esk_log_recent_warnings(struct esk_buffer *lines) {
    pthread_mutex_lock(&warnings_mutex);
    for (uint64_t i = 0; i < ESK_LOG_WARNINGS_KEPT; i++) {
        const struct line *line = &warnings[(warning_count + i) % ESK_LOG_WARNINGS_KEPT];
        if (line->size > 0) {
            esk_buffer_append(lines, line->bytes, line->size);
        }
    }
    pthread_mutex_unlock(&warnings_mutex);
}
