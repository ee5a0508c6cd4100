/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the input as a frame between nodes, which must encode to the same bytes. Also applies it
 * as a catalogue entry, after which the catalogue's snapshot must be readable. */
#include "fuzz.h"

#include "catalogue/placement/raft_groups_private.h"
#include "transport/frames_private.h"

#define ECHO_FLAGS_POSITION 30
#define SLOW_FLAG_POSITION 56

static void restore(void *copy, struct esk_slice payload) {
    ESK_ASSERT(esk_catalogue_apply(copy, payload, nullptr, nullptr) == ESK_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_node_frame frame;
    uint8_t head[ESKI_FRAME_HEAD_BYTES_MAX];
    const bool is_valid = eski_node_frame_decode(esk_slice(data, size), &frame);
    /* A hello or an ack without a level may end early. */
    if (is_valid && ((frame.type != ESKI_FRAME_HEARTBEAT_ACK && frame.type != ESKI_FRAME_HELLO) ||
                     frame.level != 0)) {
        size_t head_size = eski_node_frame_encode(&frame, head);
        ESK_ASSERT(head_size <= size);
        if (frame.type == ESKI_FRAME_HEARTBEAT_ACK) { /* Its flags are normalized to 0 or 1. */
            memcpy(head + ECHO_FLAGS_POSITION, data + ECHO_FLAGS_POSITION, 2);
            head[SLOW_FLAG_POSITION] = data[SLOW_FLAG_POSITION];
        }
        ESK_ASSERT(memcmp(head, data, head_size) == 0);
    }
    if (size == 0 || data[0] < ESK_CATALOGUE_REVISED || data[0] > ESK_CATALOGUE_CLUSTER_REFOUNDED) {
        return 0;
    }
    struct esk_catalogue made, copy;
    struct esk_error error;
    esk_catalogue_init(&made, 17);
    esk_catalogue_init(&copy, 17);
    if (esk_catalogue_apply(&made, esk_slice(data, size), nullptr, &error) == ESK_OK &&
        made.by_id.count == 0) {
        eski_cluster_snapshot(&made, restore, &copy);
        ESK_ASSERT(copy.placements.count == made.placements.count);
        ESK_ASSERT(copy.nodes.count == made.nodes.count);
    }
    esk_catalogue_fini(&made);
    esk_catalogue_fini(&copy);
    return 0;
}
