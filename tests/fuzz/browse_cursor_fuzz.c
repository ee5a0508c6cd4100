/* SPDX-License-Identifier: Apache-2.0 */
/* A cursor from a stranger leaves the lanes within their partitions, and what is written of them
 * leads to the same places. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/browse/lane_private.h"

#define LANES 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_lane lanes[LANES];
    struct eski_lane again[LANES];
    for (unsigned i = 0; i < LANES; i++) {
        lanes[i] = again[i] = (struct eski_lane){
            .is_backward = i % 2, .low = 3, .high = INT64_MAX, .reached_ms = ESKI_TIME_UNKNOWN};
    }
    if (!eski_cursor_read(esk_slice(data, size), 0, lanes, LANES)) {
        return 0;
    }
    struct esk_buffer text = {0};
    eski_cursor_write(0, lanes, LANES, &text);
    ESK_ASSERT(eski_cursor_read(esk_buffer_slice(&text), 0, again, LANES));
    for (unsigned i = 0; i < LANES; i++) {
        ESK_ASSERT(lanes[i].low >= 3 && lanes[i].low <= lanes[i].high);
        ESK_ASSERT(eski_lane_position(&lanes[i]) == eski_lane_position(&again[i]));
        ESK_ASSERT(eski_lane_unread(&lanes[i]) == 0 || lanes[i].reached_ms == again[i].reached_ms);
    }
    esk_buffer_fini(&text);
    return 0;
}
