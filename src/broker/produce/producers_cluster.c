/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the producers of a cluster by merging each node's list on a helper thread. Among a
 * partition's replicas, the highest sequence number is reported. */
#include "broker/produce/producers.h"
#include "broker/produce/producers_private.h"
#include "broker/rpc/rpc.h"

#include <stdlib.h>

struct list_rpc {
    struct esk_rpc rpc;
    struct esk_producer_list list; /* Used only by the shard that serves the RPC. */
    /* Output: the encoded list, so that only the serving loop iterates over the entries. */
    struct esk_slice packed;
};

struct merging {
    struct esk_rpc_round nodes;
    struct esk_producer_list *list;
    struct esk_arena arenas[ESK_NODES_MAX];
    struct esk_slice packed[ESK_NODES_MAX];
    struct esk_mail mail;
};

static void serde_producer(struct esk_serde *serde, struct esk_producer_entry *entry) {
    if (esk_serde_number(serde, entry->producer_id != nullptr) != 0) {
        esk_serde_text(serde, &entry->producer_id);
    }
    ESK_SERDE(serde, entry->numeric_id);
    ESK_SERDE(serde, entry->owner);
    ESK_SERDE(serde, entry->last_used_ms);
    ESK_SERDE_ARRAY(serde, entry->partitions, entry->partition_count);
    for (size_t i = 0; i < entry->partition_count; i++) {
        struct esk_producer_partition *partition = (void *)&entry->partitions[i];
        esk_serde_text(serde, &partition->topic);
        ESK_SERDE(serde, partition->partition);
        ESK_SERDE(serde, partition->last_sequence);
    }
}

/* --- The RPC that lists one node's producers --- */

static void serde_packed(struct esk_serde *serde, struct esk_rpc *rpc) {
    esk_serde_bytes(serde, &ESK_CONTAINER(rpc, struct list_rpc, rpc)->packed);
}

static void node_listed(struct esk_producer_list *list, enum esk_err err) {
    struct list_rpc *own = ESK_CONTAINER(list, struct list_rpc, list);
    struct esk_buffer bytes = {0};
    struct esk_serde serde = {.out = &bytes};
    for (size_t i = 0; i < list->count; i++) {
        serde_producer(&serde, &list->producers[i]);
    }
    own->packed = esk_arena_copy(own->rpc.arena, esk_buffer_slice(&bytes));
    esk_buffer_fini(&bytes);
    esk_producer_list_fini(list);
    esk_rpc_respond(&own->rpc, err);
}

static void serve_list(struct esk_rpc *rpc, struct esk_partition *) {
    struct esk_producer_list *list = &ESK_CONTAINER(rpc, struct list_rpc, rpc)->list;
    list->done = node_listed;
    eski_producers_list_here(rpc->server, list);
}

const struct esk_rpc_kind esk_producers_rpc = {
    .number = ESK_RPC_PRODUCERS,
    .size = sizeof(struct list_rpc),
    .is_idempotent = true,
    .answer = serde_packed,
    .serve = serve_list,
};

/* --- Merging the producer lists of all nodes --- */

static void absorb(struct esk_producer_entry *entry, const struct esk_producer_entry *other,
                   struct esk_arena *arena) {
    size_t count = entry->partition_count + other->partition_count;
    struct esk_producer_partition *all = esk_arena_alloc_array(arena, count, sizeof(*all));
    memcpy(all, entry->partitions, entry->partition_count * sizeof(*all));
    memcpy(all + entry->partition_count, other->partitions, other->partition_count * sizeof(*all));
    qsort(all, count, sizeof(*all), eski_producer_partitions_compare);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || eski_producer_partitions_compare(&all[kept - 1], &all[i]) != 0) {
            all[kept++] = all[i];
        } else if (all[i].last_sequence > all[kept - 1].last_sequence) {
            all[kept - 1] = all[i];
        }
    }
    if (other->last_used_ms > entry->last_used_ms) {
        *entry = *other;
    }
    entry->partitions = all;
    entry->partition_count = kept;
}

static void merged(struct esk_mail *mail) {
    struct merging *merging = ESK_CONTAINER(mail, struct merging, mail);
    struct esk_producer_list *list = merging->list;
    eski_operation_end(merging->nodes.home);
    free(merging);
    list->done(list, ESK_OK);
}

static void merge_on_helper(struct esk_mail *mail) {
    struct merging *merging = ESK_CONTAINER(mail, struct merging, mail);
    struct esk_producer_list *list = merging->list;
    struct esk_buffer entries = {0};
    esk_buffer_grow(&entries, sizeof(*list->producers));
    for (size_t n = 0; n < ESK_NODES_MAX; n++) {
        struct esk_serde serde = {.in = esk_reader(merging->packed[n]), .arena = &list->arena};
        while (esk_reader_left(&serde.in) > 0) {
            struct esk_producer_entry entry = {0};
            serde_producer(&serde, &entry);
            esk_buffer_append(&entries, &entry, serde.in.failed ? 0 : sizeof(entry));
        }
        esk_arena_fini(&merging->arenas[n]);
    }
    struct esk_producer_entry *all = list->producers = (void *)entries.data;
    size_t count = entries.size / sizeof(*all);
    qsort(all, count, sizeof(*all), eski_producers_compare);
    for (size_t i = 0; i < count; i++) {
        if (list->count > 0 && eski_producers_compare(&all[list->count - 1], &all[i]) == 0) {
            absorb(&all[list->count - 1], &all[i], &list->arena);
        } else {
            all[list->count++] = all[i];
        }
    }
    eski_post(merging->nodes.home, mail, merged);
}

static bool prepare_node(struct esk_rpc_round *nodes, size_t index, struct esk_rpc *rpc) {
    rpc->arena = &ESK_CONTAINER(nodes, struct merging, nodes)->arenas[index];
    return esk_rpc_round_each_node(nodes, index, rpc);
}

static void collect_node(struct esk_rpc_round *nodes, size_t index, struct esk_rpc *rpc,
                         enum esk_err err) {
    if (err == ESK_OK) {
        ESK_CONTAINER(nodes, struct merging, nodes)->packed[index] =
            ESK_CONTAINER(rpc, struct list_rpc, rpc)->packed;
    }
}

static void all_listed(struct esk_rpc_round *nodes) {
    struct merging *merging = ESK_CONTAINER(nodes, struct merging, nodes);
    eski_operation_begin(nodes->home);
    merging->mail.run = merge_on_helper;
    esk_post(nodes->home->broker->helpers, &merging->mail);
}

void esk_broker_producer_list(struct esk_broker_shard *shard, struct esk_producer_list *list) {
    if (shard->transport == nullptr) {
        eski_producers_list_here(shard, list);
        return;
    }
    struct merging *merging = esk_alloc_zeroed(1, sizeof(*merging));
    *list = (struct esk_producer_list){.done = list->done};
    merging->list = list;
    merging->nodes = (struct esk_rpc_round){.kind = &esk_producers_rpc,
                                            .count = ESK_NODES_MAX,
                                            .prepare = prepare_node,
                                            .collect = collect_node,
                                            .done = all_listed};
    esk_rpc_round_start(shard, &merging->nodes);
}
