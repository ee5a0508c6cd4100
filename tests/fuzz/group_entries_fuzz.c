/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the entries of an offset partition, each preceded by a u16 length. The resulting state
 * must be restorable from its own snapshot. A stored classic group must time out until it is empty,
 * whatever its members' bytes are. */
#include "fuzz.h"

#include "base/assert.h"
#include "groups/classic/classic.h"
#include "groups/consumer_protocol.h"
#include "groups/offsets/offsets.h"

static enum esk_err apply(struct esk_offsets *offsets, struct esk_slice payload) {
    const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS, .payload = payload};
    struct esk_error error;
    return offsets->machine.ops->apply(&offsets->machine, &entry, &error);
}

static void restore(void *offsets, struct esk_slice payload) {
    ESK_ASSERT(apply(offsets, payload) == ESK_OK);
}

/* Returns whether the entry's generation is so high that incrementing it could exceed the decoder's
 * limit. */
static bool is_absurd(struct esk_slice payload) {
    struct esk_offsets_change change;
    return esk_offsets_decode(payload, &change, nullptr) == ESK_OK &&
           ((change.kind == ESK_OFFSETS_GROUP_ASSIGNED &&
             change.group_assigned.generation > UINT64_C(1) << 61) ||
            (change.kind == ESK_OFFSETS_SERVED_CHANGED &&
             change.served_changed.generation > UINT64_C(1) << 61));
}

static void collect(void *bytes, struct esk_slice payload) {
    esk_buffer_append(bytes, payload.data, payload.size);
}

static void walk(struct esk_consumer_topics topics) {
    while (esk_consumer_topics_next(&topics)) {
        ESK_ASSERT(topics.name.data + topics.name.size + (size_t)topics.partition_count * 4 <=
                   topics.reader.end);
    }
}

static void run_classic_metadata(void *context, const struct esk_consumer_group_state *stored) {
    struct esk_classic_host *host = context;
    struct esk_classic group;
    esk_classic_init(&group, host, (int32_t)(stored->generation & INT32_MAX),
                     esk_consumer_group_classic_metadata(stored), 0);
    struct esk_slice type = esk_buffer_slice(&group.protocol_type);
    ESK_CLASSIC_EACH(member, &group) {
        walk(esk_consumer_subscription(type, member->about.protocols[0].metadata));
        walk(esk_consumer_assignment(type, member->about.assignment));
    }
    for (int i = 0; i < 4 && group.due_ms != ESK_CLASSIC_NEVER; i++) {
        esk_classic_tick(&group, group.due_ms);
    }
    esk_classic_tick(&group, group.now_ms + UINT32_MAX);
    ESK_ASSERT(group.phase == ESK_GROUP_EMPTY);
    ESK_ASSERT(host->bytes == 0);
    esk_classic_fini(&group);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_offsets made, restored;
    struct esk_buffer first = {0}, second = {0};
    struct esk_reader reader = esk_reader(esk_slice(data, size));
    esk_offsets_init(&made);
    esk_offsets_init(&restored);
    while (esk_reader_left(&reader) > 0) {
        struct esk_slice payload = esk_read_bytes(&reader, esk_read_u16(&reader));
        if (!is_absurd(payload)) {
            (void)apply(&made, payload);
        }
    }
    made.machine.ops->snapshot(&made.machine, restore, &restored);
    made.machine.ops->snapshot(&made.machine, collect, &first);
    restored.machine.ops->snapshot(&restored.machine, collect, &second);
    ESK_ASSERT(esk_slice_equal(esk_buffer_slice(&first), esk_buffer_slice(&second)));
    ESK_ASSERT(made.bytes == restored.bytes);
    esk_offsets_each(&made, run_classic_metadata, &(struct esk_classic_host){0});
    esk_buffer_fini(&first);
    esk_buffer_fini(&second);
    esk_offsets_fini(&made);
    esk_offsets_fini(&restored);
    return 0;
}
