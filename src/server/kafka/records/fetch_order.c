/* SPDX-License-Identifier: Apache-2.0 */
/* Orders a Fetch's partitions by when they last got records; see fetch_order_private.h. */
#include "server/kafka/records/fetch_order_private.h"

#include "base/hash.h"
#include "broker/core/memory.h"

#include <stdlib.h>

/* The order is forgotten after this many responses without a cap. One would be too few, because
 * clients leave out the partitions whose records they have not processed yet. */
#define UNCAPPED_RESPONSES_MAX 16
/* It is also forgotten when it has this many partitions more than the request. */
#define ABSENT_PARTITIONS_MAX 4096
#define PARTITION_BYTES 48 /* A slot of the map, with its share of the empty slots. */

struct place {
    uintptr_t turn;
    size_t index; /* In the request. */
};

static uint64_t key_of(const struct eski_fetch_entry *entry) {
    uint64_t topic = entry->name.size > 0 ? esk_hash64(entry->name.data, entry->name.size)
                                          : esk_hash64(&entry->id, sizeof entry->id);
    return topic + (uint32_t)entry->partition;
}

static int compare_places(const void *a, const void *b) {
    const struct place *left = a, *right = b;
    if (left->turn != right->turn) {
        return left->turn < right->turn ? -1 : 1;
    }
    return left->index < right->index ? -1 : left->index > right->index;
}

bool eski_fetch_order_assign(struct esk_kafka_call *call, const struct eski_fetch_list *list) {
    const struct esk_kafka_fetch_request *request = call->request;
    const struct esk_kafka_fetch_order *order = &call->session->fetch_order;
    /* A client that lowers MaxBytes may be below the cap, and then its own order holds (KIP-74). */
    if (list->is_incremental || order->turns.count == 0 || request->max_bytes < order->bytes_max) {
        for (size_t i = 0; i < list->count; i++) {
            list->entries[i]->row = (uint32_t)i;
        }
        return false;
    }
    struct place *places = esk_kafka_alloc(call, list->count, sizeof *places);
    for (size_t i = 0; i < list->count; i++) {
        void *turn = esk_u64_map_get(&order->turns, key_of(list->entries[i]));
        places[i] = (struct place){(uintptr_t)turn, i};
    }
    qsort(places, list->count, sizeof *places, compare_places);
    for (size_t i = 0; i < list->count; i++) {
        list->entries[places[i].index]->row = (uint32_t)i;
    }
    return true;
}

void eski_fetch_order_note(struct esk_kafka_call *call, const struct eski_fetch_list *list,
                           const struct esk_fetch *fetch) {
    const struct esk_kafka_fetch_request *request = call->request;
    struct esk_kafka_fetch_order *order = &call->session->fetch_order;
    bool is_capped = fetch->memory.is_shrunk ||
                     (fetch->is_full && (int64_t)fetch->bytes_max < request->max_bytes);
    if (is_capped && !list->is_incremental && list->count > 1) {
        order->responses_left = UNCAPPED_RESPONSES_MAX;
        order->bytes_max = request->max_bytes;
    } else if (order->responses_left == 0) {
        return;
    } else {
        order->responses_left = list->is_incremental ? 0 : order->responses_left - 1;
    }
    if (order->responses_left == 0 || order->turns.count > list->count + ABSENT_PARTITIONS_MAX) {
        esk_u64_map_fini(&order->turns);
    }
    for (size_t i = 0; i < list->count && order->responses_left > 0; i++) {
        const struct eski_fetch_entry *entry = list->entries[i];
        if (fetch->items[entry->row].bytes > 0) {
            esk_u64_map_put(&order->turns, key_of(entry), (void *)(order->turn + entry->row + 1));
        }
    }
    order->turn += list->count;
    esk_request_memory_release(call->broker, ESK_BUDGET_FETCHES, order->charged_bytes);
    order->charged_bytes = order->turns.count * PARTITION_BYTES;
    esk_request_memory_count(call->broker, ESK_BUDGET_FETCHES, order->charged_bytes);
}
