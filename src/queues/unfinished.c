/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the stored window as it is. A job whose last lease has expired therefore counts as
 * unfinished until the queue stores that it is dead. */
#include "queues/unfinished.h"

#include "queues/index.h"

void esk_queue_mark_unfinished(const struct esk_queue_encoded *window,
                               const struct esk_queue_schedule *schedule,
                               const struct esk_offset_range *ranges, size_t count, bool *is_held) {
    struct esk_reader reader = esk_reader(window->bytes);
    struct esk_queue_run run = {0};
    uint64_t next_offset = window->start;
    if (window->bytes.size > 0) {
        (void)esk_read_u32(&reader); /* The coordinator's epoch. */
    }
    for (size_t i = 0; i < count; i++) {
        while (run.end <= ranges[i].first) {
            if (esk_reader_left(&reader) == 0 || !esk_queue_run_read(&reader, &next_offset, &run)) {
                run = (struct esk_queue_run){.first = next_offset, .end = UINT64_MAX};
            }
        }
        is_held[i] = is_held[i] || run.first < ranges[i].end ||
                     (schedule != nullptr &&
                      esk_queue_schedule_has_job(schedule, ranges[i].first, ranges[i].end));
    }
}
