/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the message with a node's counter. An accepted message must survive a round trip, and must
 * be refused without its last byte. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/cluster/integrity/counter_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_counter_message message, again;
    if (!eski_counter_message_decode(esk_slice(data, size), &message)) {
        return 0;
    }
    struct esk_buffer bytes = {0};
    eski_counter_message_encode(message, &bytes);
    ESK_ASSERT(bytes.size <= size);
    ESK_ASSERT(eski_counter_message_decode(esk_buffer_slice(&bytes), &again));
    ESK_ASSERT(memcmp(&message, &again, sizeof(message)) == 0);
    ESK_ASSERT(!eski_counter_message_decode(esk_slice(bytes.data, bytes.size - 1), &again));
    esk_buffer_fini(&bytes);
    return 0;
}
