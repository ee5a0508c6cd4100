/* SPDX-License-Identifier: Apache-2.0 */
/* A delayed job is a record with a header that says when a queue may deliver it. The value is the
 * time in milliseconds since 1970, in decimal digits, and of several times the last one counts. A
 * produce with any other value is refused. In a record that is stored already, such a header is
 * ignored. The functions are pure. */
#pragma once

#include "model/record.h"

#define ESK_DELIVER_AT_HEADER "esker-deliver-at-ms"
#define ESK_DELIVER_AT_DIGITS_MAX 18
#define ESK_DELIVER_AT_INVALID INT64_MAX          /* It is higher than any time. */
#define ESK_JOB_DELAY_MS_MAX INT64_C(31622400000) /* 366 days. */

static inline bool esk_is_deliver_at_header(struct esk_slice name) {
    return name.size == sizeof(ESK_DELIVER_AT_HEADER) - 1 &&
           memcmp(name.data, ESK_DELIVER_AT_HEADER, sizeof(ESK_DELIVER_AT_HEADER) - 1) == 0;
}

/* Returns whether a time lies before March 1973 as milliseconds, and so was meant as seconds or as
 * a duration. 0 is valid, and means at once. */
static inline bool esk_time_is_too_small(int64_t time) {
    return time > 0 && time < INT64_C(100000000000);
}

/* Returns the time in the header's value, or ESK_DELIVER_AT_INVALID. */
static inline int64_t esk_deliver_at_parse(struct esk_slice value) {
    if (value.size == 0 || value.size > ESK_DELIVER_AT_DIGITS_MAX) {
        return ESK_DELIVER_AT_INVALID;
    }
    int64_t number = 0;
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] < '0' || value.data[i] > '9') {
            return ESK_DELIVER_AT_INVALID;
        }
        number = number * 10 + (value.data[i] - '0');
    }
    return esk_time_is_too_small(number) ? ESK_DELIVER_AT_INVALID : number;
}

/* Raises *latest_ms to the header's time, or to ESK_DELIVER_AT_INVALID, if it is that of a job. */
static inline void esk_deliver_at_keep_latest(struct esk_slice name, struct esk_slice value,
                                              int64_t *latest_ms) {
    const int64_t time_ms = esk_is_deliver_at_header(name) ? esk_deliver_at_parse(value) : 0;
    *latest_ms = time_ms > *latest_ms ? time_ms : *latest_ms;
}

/* Returns when a stored record is due, or 0 if it is no delayed job. */
static inline int64_t esk_record_deliver_at_ms(struct esk_record record) {
    int64_t time_ms = 0;
    for (struct esk_record_header header;
         record.header_count > 0 && esk_record_header_next(&record, &header);) {
        const int64_t read_ms = esk_is_deliver_at_header(header.name)
                                    ? esk_deliver_at_parse(header.value)
                                    : ESK_DELIVER_AT_INVALID;
        time_ms = read_ms != ESK_DELIVER_AT_INVALID ? read_ms : time_ms;
    }
    return time_ms;
}
