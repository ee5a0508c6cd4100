/* SPDX-License-Identifier: Apache-2.0 */
/* While a watch has waiters, it keeps a probe (probe_private.h) in each shard that leads one of its
 * partitions or coordinates its queue, and signals when a probe returns with a new mark.
 *
 * The table of leaders only says where to send probes. The watch believes their responses, and is
 * blind unless these add up to all that it watches. Any failure or change of a leader therefore
 * ends in polls and in a new search for the leaders, until the watch sees everything again.
 *
 * A watch outlives its last client for a moment, because a worker soon returns. It is freed once
 * its probes are back. */
#include "broker/watches/probe_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/metadata/replica_set.h"

#include <stdlib.h>

#define PROBE_WAIT_MS 30000
/* A probe does not notice that its shard has begun to lead another partition. */
#define BLIND_PROBE_WAIT_MS 200
#define LINGER_NS (2 * ESK_NS_PER_S)
/* Changes of the catalogue cause at most one signal in this time. */
#define CATALOGUE_PAUSE_NS (200 * ESK_NS_PER_MS)
/* The memory for each partition, including that of the probes in the serving shards. */
#define PARTITION_BYTES 96
#define NEVER UINT64_MAX

/* The probes of one watch for one shard of one node. */
struct target {
    struct eski_probe probe;
    struct esk_log_watch *watch;
    struct target *next;
    uint32_t node, shard_index;
    struct eski_coverage coverage; /* From the last response. */
    bool has_answered;             /* The last probe has succeeded. */
    bool is_out;
};

struct esk_log_watch {
    struct esk_broker_shard *shard;
    struct esk_buffer key; /* The sorted Raft group ids, the queue's name, the kind, their sizes. */
    size_t count;
    struct esk_slice queue;
    size_t client_count;
    struct esk_link waiters;
    uint64_t version;
    bool is_signal_kept; /* The last signal woke fewer workers than it should have. */
    struct target *targets;
    size_t probes_out;
    uint64_t covered_count; /* The sums of the targets' coverage. */
    uint32_t covered_queues;
    /* Polls while the watch has clients, and otherwise ends the watch. */
    struct esk_timer timer;
    uint64_t poll_ns; /* When the next poll is due, or NEVER. */
    bool is_ending;
};

static uint64_t *group_ids_of(const struct esk_log_watch *watch) {
    return (void *)watch->key.data;
}

static uint64_t bytes_of(const struct esk_log_watch *watch) {
    return sizeof *watch + sizeof(struct target) + watch->count * PARTITION_BYTES;
}

size_t esk_log_watch_client_count(const struct esk_log_watch *watch) {
    return watch->client_count;
}

uint64_t esk_log_watch_version(const struct esk_log_watch *watch) {
    return watch->version;
}

bool esk_log_watch_is_blind_to_logs(const struct esk_log_watch *watch) {
    return watch->covered_count != watch->count;
}

bool esk_log_watch_is_blind_to_queue(const struct esk_log_watch *watch) {
    return watch->covered_queues != (watch->queue.size > 0);
}

static bool is_blind(const struct esk_log_watch *watch) {
    return esk_log_watch_is_blind_to_logs(watch) || esk_log_watch_is_blind_to_queue(watch);
}

/* --- Signals --- */

/* Wakes `count` waiters, and more of them until they can take record_count records. */
static void wake(struct esk_log_watch *watch, size_t count, uint64_t record_count) {
    watch->version++;
    while ((count > 0 || record_count > 0) && !esk_list_empty(&watch->waiters)) {
        struct esk_log_waiter *waiter =
            ESK_CONTAINER(watch->waiters.next, struct esk_log_waiter, link);
        count -= count > 0;
        record_count -= ESK_MIN(record_count, (uint64_t)waiter->records_max);
        esk_list_remove(&waiter->link);
        waiter->woken(waiter);
    }
    watch->is_signal_kept = count > 0;
}

void esk_log_watch_signal(struct esk_log_watch *watch, size_t count) {
    wake(watch, count, 0);
}

static void signal_change(struct esk_log_watch *watch, uint64_t record_count) {
    wake(watch, watch->queue.size > 0 ? 1 : SIZE_MAX, record_count);
}

void esk_log_watch_poll(struct esk_log_watch *watch, uint64_t pause_ns) {
    const uint64_t due_ns = esk_loop_now_ns(watch->shard->loop) + pause_ns;
    if (due_ns < watch->poll_ns) {
        watch->poll_ns = due_ns;
        esk_timer_start(watch->shard->loop, &watch->timer, due_ns);
    }
}

/* --- Probes --- */

static void on_probe_back(struct esk_rpc *rpc, enum esk_err err);

static void send_probe(struct target *target) {
    struct esk_log_watch *watch = target->watch;
    const uint32_t wait_ms = is_blind(watch) ? BLIND_PROBE_WAIT_MS : PROBE_WAIT_MS;
    target->probe = (struct eski_probe){
        .rpc = {.kind = &esk_probe_rpc,
                .node = target->node,
                .group_id = target->shard_index,
                .wait_ms = target->has_answered ? wait_ms : 0,
                /* The watch would miss changes during a retry, and not know that it is blind. */
                .deadline_ns = 1,
                .done = on_probe_back},
        .group_ids = group_ids_of(watch),
        .count = watch->count,
        .queue = watch->queue,
        .known_mark = target->coverage.mark,
    };
    target->is_out = true;
    watch->probes_out++;
    esk_rpc_send(watch->shard, &target->probe.rpc);
}

static void add_target(struct esk_log_watch *watch, uint32_t node, uint32_t shard_index) {
    struct target **end = &watch->targets;
    for (; *end != nullptr; end = &(*end)->next) {
        if ((*end)->node == node && (*end)->shard_index == shard_index) {
            return;
        }
    }
    *end = esk_alloc_zeroed(1, sizeof **end);
    **end = (struct target){.watch = watch, .node = node, .shard_index = shard_index};
}

/* Another node's number of owners is unknown until its shard 0 has answered. */
static void add_leader(struct esk_log_watch *watch, uint64_t group_id) {
    struct esk_broker *broker = watch->shard->broker;
    const uint32_t node = esk_broker_leader(watch->shard, group_id);
    if (node == broker->node) {
        add_target(watch, node, eski_owner(broker, group_id)->index);
    } else if (node != 0) {
        add_target(watch, node, 0);
    }
}

/* A probe that has failed is repeated only for a new waiter, whose polls set the pace. */
static void send_probes(struct esk_log_watch *watch) {
    if (watch->shard->stopping) {
        return;
    }
    for (size_t i = 0; i < watch->count && esk_log_watch_is_blind_to_logs(watch); i++) {
        add_leader(watch, group_ids_of(watch)[i]);
    }
    if (esk_log_watch_is_blind_to_queue(watch)) {
        add_leader(watch,
                   ESK_FIRST_OFFSET_GROUP + eski_queue_partition(watch->shard, watch->queue));
    }
    for (struct target *target = watch->targets; target != nullptr; target = target->next) {
        if (!target->is_out && (is_blind(watch) || target->coverage.mark != 0)) {
            send_probe(target);
        }
    }
}

static void recall_probes(const struct esk_log_watch *watch) {
    for (struct target *target = watch->targets; target != nullptr; target = target->next) {
        if (target->is_out) {
            esk_rpc_expedite(&target->probe.rpc);
        }
    }
}

static void free_if_unused(struct esk_log_watch *watch) {
    if (watch->probes_out > 0) {
        return;
    }
    for (struct target *next; watch->targets != nullptr; watch->targets = next) {
        next = watch->targets->next;
        free(watch->targets);
    }
    esk_request_memory_release(watch->shard, ESK_BUDGET_FETCHES, bytes_of(watch));
    esk_buffer_fini(&watch->key);
    free(watch);
}

static void on_probe_back(struct esk_rpc *rpc, enum esk_err err) {
    struct target *target = ESK_CONTAINER(rpc, struct target, probe.rpc);
    struct esk_log_watch *watch = target->watch;
    const struct eski_coverage old = target->coverage;
    const bool was_blind = is_blind(watch);
    target->is_out = false;
    watch->probes_out--;
    if (watch->is_ending) {
        free_if_unused(watch);
        return;
    }
    target->has_answered = err == ESK_OK;
    target->coverage = err == ESK_OK ? target->probe.coverage : (struct eski_coverage){0};
    watch->covered_count += target->coverage.partition_count - old.partition_count;
    watch->covered_queues += (uint32_t)(target->coverage.has_queue - old.has_queue);
    if (is_blind(watch) && !was_blind) {
        recall_probes(watch);
    }
    for (uint32_t i = 1; err == ESK_OK && is_blind(watch) && i < target->probe.owner_count; i++) {
        add_target(watch, target->node, i);
    }
    if (target->coverage.mark != old.mark) {
        const bool has_grown = target->coverage.partition_count == old.partition_count &&
                               target->coverage.offset_sum > old.offset_sum;
        signal_change(watch, has_grown ? target->coverage.offset_sum - old.offset_sum : 0);
    }
    if (!esk_list_empty(&watch->waiters) && !watch->shard->stopping && err == ESK_OK &&
        (is_blind(watch) || target->coverage.mark != 0)) {
        send_probe(target);
    }
}

bool esk_log_watch_wait(struct esk_log_watch *watch, struct esk_log_waiter *waiter,
                        uint64_t version) {
    if (watch->queue.size > 0 ? watch->is_signal_kept : version != watch->version) {
        watch->is_signal_kept = false;
        return false;
    }
    esk_list_append(&watch->waiters, &waiter->link);
    send_probes(watch);
    return true;
}

/* --- Life cycle of a watch --- */

static void end_watch(struct esk_log_watch *watch) {
    esk_timer_stop(watch->shard->loop, &watch->timer);
    esk_map_remove(&watch->shard->rpcs->log_watches->by_key, esk_buffer_slice(&watch->key));
    watch->is_ending = true;
    recall_probes(watch);
    free_if_unused(watch);
}

static void on_timer(struct esk_timer *timer) {
    struct esk_log_watch *watch = ESK_CONTAINER(timer, struct esk_log_watch, timer);
    watch->poll_ns = NEVER;
    if (watch->client_count == 0) {
        end_watch(watch);
    } else if (!esk_list_empty(&watch->waiters)) {
        signal_change(watch, 0);
    }
}

static int compare_ids(const void *a, const void *b) {
    const uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return (one > other) - (one < other);
}

struct esk_log_watch *esk_log_watch_open(struct esk_broker_shard *shard, const uint64_t *group_ids,
                                         size_t count, struct esk_slice queue,
                                         struct esk_slice kind) {
    struct esk_buffer key = {0};
    ESK_ASSERT(count > 0);
    esk_buffer_append(&key, group_ids, count * sizeof *group_ids);
    qsort(key.data, count, sizeof *group_ids, compare_ids);
    esk_buffer_append(&key, queue.data, queue.size);
    esk_buffer_append(&key, kind.data, kind.size);
    esk_buffer_u64(&key, queue.size);
    esk_buffer_u64(&key, kind.size);
    struct esk_log_watch *watch =
        esk_map_get(&shard->rpcs->log_watches->by_key, esk_buffer_slice(&key));
    if (watch != nullptr) {
        esk_buffer_fini(&key);
    } else {
        watch = esk_alloc(sizeof *watch);
        *watch = (struct esk_log_watch){
            .shard = shard,
            .key = key,
            .count = count,
            .queue = esk_slice(key.data + count * sizeof *group_ids, queue.size),
            .version = 1,
            .timer.run = on_timer,
        };
        esk_list_init(&watch->waiters);
        esk_map_put(&shard->rpcs->log_watches->by_key, esk_buffer_slice(&key), watch);
        esk_request_memory_count(shard, ESK_BUDGET_FETCHES, bytes_of(watch));
    }
    if (watch->client_count++ == 0) {
        watch->poll_ns = NEVER;
        esk_timer_stop(shard->loop, &watch->timer);
    }
    return watch;
}

void esk_log_watch_close(struct esk_log_watch *watch) {
    if (watch == nullptr || --watch->client_count > 0) {
        return;
    }
    struct esk_broker_shard *shard = watch->shard;
    if (shard->stopping || esk_request_memory_is_short(shard, ESK_BUDGET_FETCHES)) {
        end_watch(watch);
    } else {
        esk_timer_start(shard->loop, &watch->timer, esk_loop_now_ns(shard->loop) + LINGER_NS);
    }
}

/* --- The watches of a shard --- */

struct esk_watch_clients *esk_watch_clients_of(const struct esk_broker_shard *shard) {
    return &shard->rpcs->log_watches->clients;
}

static void signal_all(struct esk_timer *timer) {
    struct eski_log_watches *watches =
        ESK_CONTAINER(timer, struct eski_log_watches, catalogue_timer);
    void *watch;
    watches->catalogue_signal_ns = esk_loop_now_ns(watches->shard->loop);
    watches->clients.catalogue_signals++;
    for (size_t position = 0; esk_map_next(&watches->by_key, &position, nullptr, &watch);) {
        signal_change(watch, 0);
    }
}

void esk_log_watches_on_catalogue_change(struct esk_broker_shard *shard) {
    struct eski_log_watches *watches = shard->rpcs->log_watches;
    if (watches->by_key.count > 0 && !shard->stopping) {
        esk_timer_start(shard->loop, &watches->catalogue_timer,
                        watches->catalogue_signal_ns + CATALOGUE_PAUSE_NS);
    }
}

void esk_log_watches_init(struct esk_broker_shard *shard) {
    struct eski_log_watches *watches = shard->rpcs->log_watches =
        esk_alloc_zeroed(1, sizeof *watches);
    watches->shard = shard;
    watches->catalogue_timer.run = signal_all;
    esk_map_init(&watches->by_key);
    for (size_t i = 0; i < ESKI_QUEUE_SLOTS; i++) {
        esk_list_init(&watches->slots[i].probes);
    }
}

void esk_log_watches_stop(struct esk_broker_shard *shard) {
    void *value;
    esk_timer_stop(shard->loop, &shard->rpcs->log_watches->catalogue_timer);
    for (size_t position = 0;
         esk_map_next(&shard->rpcs->log_watches->by_key, &position, nullptr, &value);) {
        struct esk_log_watch *watch = value;
        if (watch->client_count == 0) {
            end_watch(watch);
        } else {
            recall_probes(watch);
            esk_log_watch_signal(watch, SIZE_MAX);
        }
    }
}

void esk_log_watches_fini(struct esk_broker_shard *shard) {
    esk_map_fini(&shard->rpcs->log_watches->by_key);
    free(shard->rpcs->log_watches);
}
