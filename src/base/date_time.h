/* SPDX-License-Identifier: Apache-2.0 */
/* Reads dates and times in the forms of ISO 8601. Any thread may call it. */
#pragma once

#include <stdint.h>

struct esk_date_time {
    int64_t ms; /* Since 1970; 0 for an earlier time. */
    bool has_seconds, has_zone;
};

/* Reads 2030-01-31, 2030-01-31T12:00, or the same with seconds and their fraction. A space may
 * stand for the T. A zone such as Z, UTC or +02:00 may follow. A time without one is in UTC, or in
 * this machine's zone if `is_local`. Returns false for other texts, and for days that a month
 * lacks. */
bool esk_date_time_read(const char *text, bool is_local, struct esk_date_time *time);
