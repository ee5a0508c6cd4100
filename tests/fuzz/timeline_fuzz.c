/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the body of a partition's `timeline` file and the backlog that nodes send each other, and
 * computes lags from what they accept. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/serde.h"
#include "model/timeline.h"

#include <stdlib.h>

#define GROUP_ID 17

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_backlog(const struct esk_backlog *backlog) {
    const struct esk_offset_gaps gaps = {0};
    for (uint32_t i = 0; i < backlog->count; i++) {
        const struct esk_unread unread =
            esk_backlog_unread(backlog, &gaps, backlog->spans[i].end_offset - 1);
        ESK_ASSERT(unread.records > 0 && unread.age_ms >= 0 && unread.retention_percent <= 100);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_buffer file = {0};
    esk_buffer_append_text(&file, "ESKTIMES");
    esk_buffer_u32(&file, 1);
    esk_buffer_u32(&file, esk_crc32c(esk_crc32c(0, file.data + 8, 4), data, size));
    esk_buffer_append(&file, data, size);
    struct esk_timeline timeline = esk_timeline_decode(esk_buffer_slice(&file), GROUP_ID);
    struct esk_backlog *backlog = esk_backlog_create(&timeline, 0, INT64_C(1700000009000));
    read_backlog(backlog);
    struct esk_serde serde = {.in = esk_reader(esk_slice(data, size))};
    esk_backlog_serde(&serde, &backlog);
    if (backlog != nullptr && !serde.in.failed) {
        read_backlog(backlog);
    }
    free(backlog);
    esk_timeline_fini(&timeline);
    esk_buffer_fini(&file);
    return 0;
}
