/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/cluster/integrity/counter_message.h"

#include "base/serde.h"

static void serde_message(struct esk_serde *serde, struct eski_counter_message *message) {
    ESK_SERDE(serde, message->wants_answer);
    ESK_SERDE(serde, message->remembered.run);
    ESK_SERDE(serde, message->remembered.value);
    ESK_SERDE(serde, message->own.run);
    ESK_SERDE(serde, message->own.value);
    ESK_SERDE(serde, message->has_voted_from_copy);
}

void eski_counter_message_encode(struct eski_counter_message message, struct esk_buffer *bytes) {
    serde_message(&(struct esk_serde){.out = bytes}, &message);
}

bool eski_counter_message_decode(struct esk_slice bytes, struct eski_counter_message *message) {
    struct esk_serde serde = {.in = esk_reader(bytes)};
    *message = (struct eski_counter_message){0};
    serde_message(&serde, message);
    return !serde.in.failed;
}
