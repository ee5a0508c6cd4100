/* SPDX-License-Identifier: Apache-2.0 */
/* A queue for a busy resource that gives each flow, such as a connection or a topic, an equal share
 * of bytes. A flow that sends less than its share does not wait at all.
 *
 * The queue's virtual time is the number of bytes that a flow has received if it has always been
 * waiting. Each flow has a tag, which its own bytes advance. The waiting flow with the lowest tag
 * is served next, and a flow may pass the queue while its tag stays within an allowance of the
 * virtual time. The items of one flow keep their order. The queue belongs to one loop. */
#pragma once

#include "base/deadlines.h"
#include "base/list.h"
#include "base/map.h"

struct eski_flow_queue {
    uint64_t allowance_bytes, virtual_time;
    struct esk_u64_map flows;
    struct esk_deadlines waiting, idle; /* The flows with and without items, by their tags. */
};

void eski_flow_queue_init(struct eski_flow_queue *queue, uint64_t allowance_bytes);
void eski_flow_queue_fini(struct eski_flow_queue *queue);

/* Returns true, and charges the flow, if its bytes need not wait although the resource is busy. */
bool eski_flow_try_pass(struct eski_flow_queue *queue, uint64_t flow_id, uint64_t bytes);
/* Appends an item to its flow. esk_list_remove takes it out at any time. */
void eski_flow_wait(struct eski_flow_queue *queue, uint64_t flow_id, struct esk_link *item);
/* Returns the item that is to be served next, or nullptr. */
struct esk_link *eski_flow_queue_first(struct eski_flow_queue *queue);
/* Charges a flow for bytes that the resource had room for. */
void eski_flow_charge(struct eski_flow_queue *queue, uint64_t flow_id, uint64_t bytes);
