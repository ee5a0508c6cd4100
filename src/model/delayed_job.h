/* SPDX-License-Identifier: Apache-2.0 */
/* A delayed job is a record with a header that says when a queue may deliver it. The value is the
 * time in milliseconds since 1970, in decimal digits. Headers with other values are ignored, and of
 * several times the last one counts. The functions are pure. */
#ifndef ESK_MODEL_DELAYED_JOB_H
#define ESK_MODEL_DELAYED_JOB_H

#include "model/record.h"

#define ESK_DELIVER_AT_HEADER "esker-deliver-at-ms"
#define ESK_DELIVER_AT_DIGITS_MAX 18

static inline bool esk_is_deliver_at_header(struct esk_slice name) {
    return name.size == sizeof(ESK_DELIVER_AT_HEADER) - 1 &&
           memcmp(name.data, ESK_DELIVER_AT_HEADER, sizeof(ESK_DELIVER_AT_HEADER) - 1) == 0;
}

/* Sets *time_ms if the header has a job's time. */
static inline void esk_deliver_at_read(struct esk_slice name, struct esk_slice value,
                                       int64_t *time_ms) {
    if (!esk_is_deliver_at_header(name) || value.size == 0 ||
        value.size > ESK_DELIVER_AT_DIGITS_MAX) {
        return;
    }
    int64_t number = 0;
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] < '0' || value.data[i] > '9') {
            return;
        }
        number = number * 10 + (value.data[i] - '0');
    }
    *time_ms = number;
}

/* Returns when the record is due, or 0 if it is no delayed job. */
static inline int64_t esk_record_deliver_at_ms(struct esk_record record) {
    int64_t time_ms = 0;
    for (struct esk_record_header header;
         record.header_count > 0 && esk_record_header_next(&record, &header);) {
        esk_deliver_at_read(header.name, header.value, &time_ms);
    }
    return time_ms;
}

#endif
