/* SPDX-License-Identifier: Apache-2.0 */
/* Implements flow_queue.h. A flow is forgotten once the virtual time has reached its tag. */
#include "partition/log/write/flow_queue.h"

#include "base/memory.h"
#include "base/min_max.h"

#include <stdlib.h>

struct flow {
    uint64_t id;
    struct esk_deadline tag;
    struct esk_deadlines *heap; /* A flow whose items were removed leaves `waiting` only later. */
    struct esk_link items;
};

void eski_flow_queue_init(struct eski_flow_queue *queue, uint64_t allowance_bytes) {
    *queue = (struct eski_flow_queue){.allowance_bytes = allowance_bytes};
    esk_u64_map_init(&queue->flows);
    esk_deadlines_init(&queue->waiting);
    esk_deadlines_init(&queue->idle);
}

void eski_flow_queue_fini(struct eski_flow_queue *queue) {
    void *flow;
    for (size_t position = 0; esk_u64_map_next(&queue->flows, &position, nullptr, &flow);) {
        free(flow);
    }
    esk_u64_map_fini(&queue->flows);
    esk_deadlines_fini(&queue->waiting);
    esk_deadlines_fini(&queue->idle);
}

static struct flow *obtain(struct eski_flow_queue *queue, uint64_t flow_id) {
    struct flow *flow = esk_u64_map_get(&queue->flows, flow_id);
    if (flow == nullptr) {
        flow = esk_alloc(sizeof(*flow));
        *flow = (struct flow){.id = flow_id, .heap = &queue->idle};
        esk_list_init(&flow->items);
        esk_deadlines_push(flow->heap, &flow->tag, queue->virtual_time);
        esk_u64_map_put(&queue->flows, flow_id, flow);
    }
    return flow;
}

/* Advances the flow's tag, and puts the flow into the right heap. */
static void place(struct eski_flow_queue *queue, struct flow *flow, uint64_t bytes) {
    uint64_t tag = ESK_MAX(flow->tag.due_ns, queue->virtual_time) + bytes;
    esk_deadlines_remove(flow->heap, &flow->tag);
    flow->heap = esk_list_empty(&flow->items) ? &queue->idle : &queue->waiting;
    esk_deadlines_push(flow->heap, &flow->tag, tag);
}

bool eski_flow_try_pass(struct eski_flow_queue *queue, uint64_t flow_id, uint64_t bytes) {
    struct flow *flow = obtain(queue, flow_id);
    uint64_t ahead = flow->tag.due_ns - ESK_MIN(flow->tag.due_ns, queue->virtual_time);
    if (!esk_list_empty(&flow->items) || ahead + bytes > queue->allowance_bytes) {
        return false;
    }
    place(queue, flow, bytes);
    return true;
}

void eski_flow_wait(struct eski_flow_queue *queue, uint64_t flow_id, struct esk_link *item) {
    struct flow *flow = obtain(queue, flow_id);
    esk_list_append(&flow->items, item);
    if (flow->heap == &queue->idle) {
        place(queue, flow, 0);
    }
}

struct esk_link *eski_flow_queue_first(struct eski_flow_queue *queue) {
    while (queue->waiting.count > 0) {
        struct flow *flow = ESK_CONTAINER(esk_deadlines_min(&queue->waiting), struct flow, tag);
        if (!esk_list_empty(&flow->items)) {
            return flow->items.next;
        }
        place(queue, flow, 0);
    }
    return nullptr;
}

void eski_flow_charge(struct eski_flow_queue *queue, uint64_t flow_id, uint64_t bytes) {
    if (queue->flows.count == 0) {
        return; /* The resource has not been busy lately. */
    }
    size_t sharing_count = queue->waiting.count;
    if (sharing_count > 0) {
        place(queue, obtain(queue, flow_id), bytes);
    }
    queue->virtual_time += sharing_count > 0 ? (bytes + sharing_count - 1) / sharing_count : bytes;
    struct esk_deadline *tag;
    while ((tag = esk_deadlines_pop(&queue->idle, queue->virtual_time)) != nullptr) {
        free(esk_u64_map_remove(&queue->flows, ESK_CONTAINER(tag, struct flow, tag)->id));
    }
}
