/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/cli/timestamp.h"

#include "base/command_line.h"
#include "base/date_time.h"
#include "base/time_units.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

int64_t esk_now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

uint64_t esk_steady_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * ESK_NS_PER_S + (uint64_t)now.tv_nsec;
}

static bool read_date(const char *text, int64_t *ms) {
    struct esk_date_time time = {0};
    const bool is_valid = esk_date_time_read(text, true, &time);
    *ms = time.ms;
    return is_valid;
}

/* Returns why a number was probably not meant as milliseconds since 1970, or "". Ten digits are the
 * years 2001 to 2286 as seconds, and fewer digits are before May 1970 as milliseconds. */
const char *esk_timestamp_hint(const char *text) {
    text += *text == '@';
    const size_t size = strlen(text);
    if (strspn(text, "0123456789") != size || strspn(text, "0") == size) {
        return "";
    }
    if (size == 10) {
        return "; this looks like seconds since 1970: add 000 for milliseconds";
    }
    const bool is_date_and_time = (size == 12 || size == 14) && strncmp(text, "20", 2) == 0;
    return size < 10 || is_date_and_time
               ? "; a number means milliseconds since 1970, so write a date with hyphens"
               : "";
}

const char *esk_offset_keyword(const char *text) {
    if (strcmp(text, "beginning") == 0 || strcmp(text, "earliest") == 0) {
        return "start";
    }
    return strcmp(text, "latest") == 0 ? "end" : text;
}

bool esk_timestamp_read(const char *text, int64_t now_ms, int64_t *ms) {
    uint64_t number;
    text += *text == '@';
    if (*text == '-' && esk_quantity_read(text + 1, ESK_QUANTITY_MS, &number)) {
        *ms = number < (uint64_t)now_ms ? now_ms - (int64_t)number : 0;
        return true;
    }
    if (esk_quantity_read(text, ESK_QUANTITY_COUNT, &number)) {
        *ms = (int64_t)number;
        return number <= INT64_MAX && *esk_timestamp_hint(text) == '\0';
    }
    return read_date(text, ms);
}

const char *esk_timestamp_text(int64_t ms, char text[ESK_TIMESTAMP_TEXT_BYTES]) {
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    if (ms < 0 || !localtime_r(&seconds, &parts)) {
        snprintf(text, ESK_TIMESTAMP_TEXT_BYTES, "%" PRId64, ms);
        return text;
    }
    size_t size = strftime(text, ESK_TIMESTAMP_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(text + size, ESK_TIMESTAMP_TEXT_BYTES - size, ".%03d", (int)(ms % 1000));
    return text;
}
