/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a probe. The callbacks stand for this sequential code:
 *
 *   while the mark is the known one, and time is left:                  // examine
 *       await a change of a covered partition or queue, or the deadline // examine_soon
 *   respond with the coverage
 *
 * A partition's watch also fires when its leader changes or it is deleted, which changes the mark.
 * A stopping shard fails the probe. */
#include "broker/watches/probe_private.h"

#include "base/hash.h"
#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "partition/replicas.h"
#include "partition/span.h"
#include "partition/transactions.h"

#include <stdlib.h>

#define OWNERS_MAX 1024 /* No node has as many shards. */

struct eski_partition_probe {
    struct esk_watch watch;
    struct eski_probe *probe;
    struct esk_partition *partition; /* Valid only within `examine`. */
};

static struct eski_probe *probe_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct eski_probe, rpc);
}

static struct eski_queue_slot *slot_of(const struct esk_broker_shard *shard,
                                       struct esk_slice queue) {
    return &shard->rpcs->log_watches->slots[esk_hash64(queue.data, queue.size) % ESKI_QUEUE_SLOTS];
}

static void examine_soon(struct eski_probe *probe) {
    esk_timer_start(probe->rpc.server->loop, &probe->timer, 0);
}

static void on_partition_changed(struct esk_watch *watch) {
    examine_soon(ESK_CONTAINER(watch, struct eski_partition_probe, watch)->probe);
}

/* Returns the partition if this shard leads it, or else nullptr. */
static struct esk_partition *find_led(struct esk_broker_shard *shard, uint64_t group_id) {
    struct esk_partition *partition = eski_owner(shard->broker, group_id) == shard
                                          ? esk_log_shard_find(shard->owned->log, group_id)
                                          : nullptr;
    return partition != nullptr && esk_partition_leads(partition) ? partition : nullptr;
}

static void add_to_mark(struct eski_probe *probe, uint64_t group_id, uint64_t one, uint64_t other) {
    const uint64_t state[] = {group_id, one, other};
    probe->coverage.mark += esk_hash64(state, sizeof state);
}

static void find_coverage(struct eski_probe *probe) {
    struct esk_broker_shard *shard = probe->rpc.server;
    struct eski_coverage *coverage = &probe->coverage;
    *coverage = (struct eski_coverage){0};
    for (size_t i = 0; i < probe->count; i++) {
        struct esk_partition *partition = find_led(shard, probe->group_ids[i]);
        if (partition != nullptr) {
            probe->partitions[coverage->partition_count++] =
                (struct eski_partition_probe){{.changed = on_partition_changed}, probe, partition};
            const uint64_t stable = esk_partition_stable_offset(partition);
            add_to_mark(probe, probe->group_ids[i], esk_partition_end_offset(partition), stable);
            coverage->offset_sum += stable;
        }
    }
    if (probe->queue.size == 0) {
        return;
    }
    const uint32_t index = eski_queue_partition(shard, probe->queue);
    const struct esk_partition *log = find_led(shard, ESK_FIRST_OFFSET_GROUP + index);
    coverage->has_queue = log != nullptr && esk_coordinator_term_is_active(shard, index);
    if (coverage->has_queue) {
        add_to_mark(probe, ESK_FIRST_OFFSET_GROUP + index,
                    (uint64_t)esk_partition_leader_epoch(log),
                    slot_of(shard, probe->queue)->change_count);
    }
}

static void examine(struct esk_timer *timer) {
    struct eski_probe *probe = ESK_CONTAINER(timer, struct eski_probe, timer);
    struct esk_broker_shard *shard = probe->rpc.server;
    esk_list_remove(&probe->queue_link);
    while (probe->watch_count > 0) {
        esk_list_remove(&probe->partitions[--probe->watch_count].watch.link);
    }
    find_coverage(probe);
    if (probe->coverage.mark != probe->known_mark || shard->stopping ||
        esk_loop_now_ns(shard->loop) >= probe->deadline_ns) {
        free(probe->partitions);
        esk_rpc_respond(&probe->rpc, shard->stopping ? ESK_ERR_UNAVAILABLE : ESK_OK);
        return;
    }
    for (; probe->watch_count < probe->coverage.partition_count; probe->watch_count++) {
        struct eski_partition_probe *each = &probe->partitions[probe->watch_count];
        esk_list_init(&each->watch.link);
        (void)esk_partition_watch(each->partition, &each->watch); /* Only a stop refuses it. */
    }
    if (probe->coverage.has_queue) {
        esk_list_append(&slot_of(shard, probe->queue)->probes, &probe->queue_link);
    }
    esk_timer_start(shard->loop, timer, probe->deadline_ns);
}

static void serve_probe(struct esk_rpc *rpc, struct esk_partition *) {
    struct eski_probe *probe = probe_of(rpc);
    probe->owner_count = rpc->server->broker->journal_count;
    probe->partitions = esk_alloc_uninitialized((probe->count + 1) * sizeof *probe->partitions);
    probe->deadline_ns = esk_loop_now_ns(rpc->server->loop) + rpc->wait_ms * ESK_NS_PER_MS;
    probe->timer.run = examine;
    esk_list_init(&probe->queue_link);
    examine(&probe->timer);
}

static void expedite_probe(struct esk_rpc *rpc) {
    probe_of(rpc)->deadline_ns = 0;
    examine_soon(probe_of(rpc));
}

/* Examines the slot's probes for one queue, or all of them if `queue` is nullptr. */
static void examine_slot(const struct eski_queue_slot *slot, const struct esk_slice *queue) {
    for (struct esk_link *link = slot->probes.next; link != &slot->probes; link = link->next) {
        struct eski_probe *probe = ESK_CONTAINER(link, struct eski_probe, queue_link);
        if (queue == nullptr || esk_slice_equal(probe->queue, *queue)) {
            examine_soon(probe);
        }
    }
}

void esk_log_watches_on_queue_change(struct esk_broker_shard *shard, struct esk_slice queue) {
    struct eski_queue_slot *slot = slot_of(shard, queue);
    slot->change_count++;
    examine_slot(slot, &queue);
}

void esk_log_watches_on_term_end(struct esk_broker_shard *shard) {
    for (size_t i = 0; i < ESKI_QUEUE_SLOTS; i++) {
        examine_slot(&shard->rpcs->log_watches->slots[i], nullptr);
    }
}

/* --- RPC encoding --- */

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_probe *probe = probe_of(rpc);
    ESK_SERDE(serde, rpc->wait_ms);
    ESK_SERDE(serde, probe->known_mark);
    esk_serde_bytes(serde, &probe->queue);
    ESK_SERDE_ARRAY(serde, probe->group_ids, probe->count);
    for (size_t i = 0; i < probe->count; i++) {
        ESK_SERDE(serde, probe->group_ids[i]);
    }
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_probe *probe = probe_of(rpc);
    ESK_SERDE(serde, probe->coverage.mark);
    ESK_SERDE(serde, probe->coverage.partition_count);
    ESK_SERDE(serde, probe->coverage.offset_sum);
    ESK_SERDE(serde, probe->coverage.has_queue);
    ESK_SERDE(serde, probe->owner_count);
    esk_serde_require(serde, probe->owner_count <= OWNERS_MAX);
}

const struct esk_rpc_kind esk_probe_rpc = {
    .number = ESK_RPC_PROBE,
    .size = sizeof(struct eski_probe),
    .is_idempotent = true,
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_request,
    .answer = serde_answer,
    .serve = serve_probe,
    .expedite = expedite_probe,
};
