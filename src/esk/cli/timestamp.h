/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and formats human-readable times, and reads the wall and monotonic clocks. */
#pragma once

#include "base/memory.h"
#include "base/time_units.h"

#define ESK_TIMESTAMP_TEXT_BYTES 48

int64_t esk_now_ms(void);     /* Returns milliseconds since 1970. */
uint64_t esk_steady_ns(void); /* Reads the monotonic clock. */
static inline uint64_t esk_steady_ms(void) {
    return esk_steady_ns() / ESK_NS_PER_MS;
}

/* Parses a time, with an optional leading @, in one of three forms:
 * 2026-12-24[T08:00[:00[.000]][Z|+01:00]] (local time if it has no zone), a duration before now_ms
 * such as -1h, or milliseconds since 1970. Times before 1970 become 0. Returns false for other
 * text, and for a number that was probably meant as seconds or as a date. */
bool esk_timestamp_read(const char *text, int64_t now_ms, int64_t *ms);
/* Returns a hint, possibly empty, to append to the error for a text that esk_timestamp_read
 * rejected. */
const char *esk_timestamp_hint(const char *text);
/* Translates the names that Kafka's tools use for the log's start and end to "start" and "end".
 * Returns any other text unchanged. */
const char *esk_offset_keyword(const char *text);
/* Formats a local time as 2026-12-24T08:00:00.000, which esk_timestamp_read accepts. Returns
 * `text`. */
const char *esk_timestamp_text(int64_t ms, char text[ESK_TIMESTAMP_TEXT_BYTES]);
