/* SPDX-License-Identifier: Apache-2.0 */
/* Memory, texts, clocks and failure; see program.h. */
#include "kafka_tools/program.h"

#include "base/assert.h"

#include <errno.h>
#include <stdarg.h>
#include <sys/random.h>
#include <time.h>

static struct esk_arena lasting;
struct esk_arena *esk_tool_arena = &lasting;
const char *esk_tool_failure_prefix;

static char *format_list(const char *format, va_list arguments) {
    char *made;
    ESK_ASSERT(vasprintf(&made, format, arguments) >= 0);
    char *text = esk_tool_text(esk_slice_text(made));
    free(made);
    return text;
}

[[noreturn]]
void esk_tool_fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    const char *message = format_list(format, arguments);
    va_end(arguments);
    if (esk_tool_failure_prefix != nullptr) {
        printf("%s%s\n", esk_tool_failure_prefix, message);
    }
    (void)fflush(stdout);
    fprintf(stderr, "%s: %s\n", program_invocation_short_name, message);
    _Exit(1);
}

char *esk_tool_format(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = format_list(format, arguments);
    va_end(arguments);
    return text;
}

char *esk_tool_text(struct esk_slice bytes) {
    return esk_arena_text(esk_tool_arena, bytes.data != nullptr ? bytes : esk_slice_text(""));
}

char *esk_tool_split(const char **rest, const char *separator) {
    const char *start = *rest;
    if (start == nullptr) {
        return nullptr;
    }
    const char *end = strstr(start, separator);
    *rest = end != nullptr ? end + strlen(separator) : nullptr;
    return esk_tool_text(esk_slice(start, end != nullptr ? (size_t)(end - start) : strlen(start)));
}

int64_t esk_tool_number(const char *text, const char *what, int64_t min, int64_t max) {
    char *end;
    errno = 0;
    const int64_t number = strtoll(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || number < min || number > max) {
        esk_tool_fail("%s must be a number from %" PRId64 " to %" PRId64 ", and not '%s'", what,
                      min, max, text);
    }
    return number;
}

struct esk_regex *esk_tool_pattern(const char *text) {
    const char *rest = text ?: ".*";
    char *pattern = esk_tool_format("%s", rest), *end = pattern;
    for (; *rest != '\0'; rest++) {
        if (strchr(" \"'", *rest) == nullptr) {
            *end++ = (char)(*rest == ',' ? '|' : *rest);
        }
    }
    struct esk_regex *regex;
    struct esk_error error;
    if (esk_regex_compile(esk_slice(pattern, (size_t)(end - pattern)), &regex, &error) != ESK_OK) {
        esk_tool_fail("%s is an invalid regex: %s", text, error.text);
    }
    return regex;
}

static int64_t clock_ms(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t esk_tool_now_ms(void) {
    return clock_ms(CLOCK_MONOTONIC);
}

int64_t esk_tool_wall_ms(void) {
    return clock_ms(CLOCK_REALTIME);
}

void esk_tool_random(void *bytes, size_t size) {
    ESK_ASSERT(getrandom(bytes, size, 0) == (ssize_t)size);
}

/* The capacity is the next power of two, so it needs no member. */
void *esk_tool_append(const void *items, int32_t *count, const void *item, size_t size) {
    const size_t used = (size_t)*count;
    uint8_t *room = (uint8_t *)(uintptr_t)items;
    if ((used & (used - 1)) == 0) {
        room = esk_arena_alloc_array(esk_tool_arena, ESK_MAX(2 * used, (size_t)1), size);
        if (used > 0) {
            memcpy(room, items, used * size);
        }
    }
    memcpy(room + used * size, item, size);
    ++*count;
    return room;
}

int esk_tool_compare_texts(const void *one, const void *other) {
    return strcmp(*(const char *const *)one, *(const char *const *)other);
}

const char *esk_tool_join(const int32_t *numbers, int32_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer list = {0};
    for (int32_t i = 0; i < count; i++) {
        esk_buffer_format(&list, "%s%d", i > 0 ? "," : "", numbers[i]);
    }
    return esk_tool_text(esk_buffer_slice(&list));
}
