/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the message in which nodes exchange their node counters, which reveal a node
 * that was started from an older copy of its data directory (node_state.h, counters.c). The
 * functions are pure. */
#pragma once

#include "base/memory.h"
#include "broker/cluster/integrity/node_state.h"

struct eski_counter_message {
    uint64_t wants_answer;
    /* The receiver's node counter, as the sender last recorded it. */
    struct eski_node_counter remembered;
    /* The sender's counter; its value is 0 if it is not announced yet. */
    struct eski_node_counter own;
    /* Nonzero if the sender runs from an older copy of its folder, and the receiver's higher
     * counter revealed that only after the sender had begun to vote. */
    uint64_t has_voted_from_copy;
};

void eski_counter_message_encode(struct eski_counter_message message, struct esk_buffer *bytes);
/* Decodes a message, or returns false if it is malformed. Bytes after the known fields are
 * ignored. */
bool eski_counter_message_decode(struct esk_slice bytes, struct eski_counter_message *message);
