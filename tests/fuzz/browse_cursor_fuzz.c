/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes browse cursors. An untrusted cursor must keep every position within its partition's
 * bounds, and must yield the same positions when it is written and read again. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/browse/partition_cursor_private.h"

#define CURSORS 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_partition_cursor cursors[CURSORS];
    struct eski_partition_cursor again[CURSORS];
    for (unsigned i = 0; i < CURSORS; i++) {
        cursors[i] = again[i] = (struct eski_partition_cursor){
            .is_backward = size % 2, .low = 3, .high = INT64_MAX, .reached_ms = ESKI_TIME_UNKNOWN};
    }
    if (!eski_browse_cursor_read(esk_slice(data, size), 0, cursors, CURSORS)) {
        return 0;
    }
    struct esk_buffer text = {0};
    eski_browse_cursor_write(0, cursors, CURSORS, &text);
    ESK_ASSERT(eski_browse_cursor_read(esk_buffer_slice(&text), 0, again, CURSORS));
    for (unsigned i = 0; i < CURSORS; i++) {
        ESK_ASSERT(cursors[i].low >= 3 && cursors[i].low <= cursors[i].high);
        ESK_ASSERT(eski_partition_cursor_position(&cursors[i]) ==
                   eski_partition_cursor_position(&again[i]));
        ESK_ASSERT(eski_partition_cursor_unread(&cursors[i]) == 0 ||
                   cursors[i].reached_ms == again[i].reached_ms);
    }
    esk_buffer_fini(&text);
    return 0;
}
