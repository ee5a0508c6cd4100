/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds the memory of schedules, at the expense of whoever makes them grow:
 *
 * - A producer's new delayed jobs are refused. A job that was accepted is always indexed, or it
 *   would hold up others, so the limit can be exceeded by the jobs of about a second. Only a
 * group's coordinator knows the size of its schedules. While they are too large, it tells every
 * node once a second to refuse the delayed jobs of the group's topics for a few seconds.
 * - A queue that was created or moved behind existing jobs is catching up. It pauses at the limit,
 *   and causes no refusal of a produce.
 * - A postponed job stays in its window, and a cancellation is refused, long before either could
 *   cause such a refusal. Copies of the jobs' times use only memory that is plentiful. */
#include "broker/queues/scheduler_private.h"

#include "base/min_max.h"
#include "broker/groups/coordinator_private.h"
#include "groups/offsets/notes.h"

#include <stdlib.h>

/* A search of this many offsets that ends the catching up is made despite the limit. */
#define LAST_SEARCH_OFFSETS_MAX 8192

struct refusal {
    struct esk_rpc rpc;
    uint64_t topic;
};

static void serde_refusal(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, ESK_CONTAINER(rpc, struct refusal, rpc)->topic);
}

static void serve_refusal(struct esk_rpc *rpc, struct esk_partition *) {
    esk_delays_refuse(rpc->server->broker, ESK_CONTAINER(rpc, struct refusal, rpc)->topic);
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_delay_refusal_rpc = {
    .number = ESK_RPC_DELAY_REFUSAL,
    .size = sizeof(struct refusal),
    .is_idempotent = true,
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_refusal,
    .serve = serve_refusal,
};

static void on_sent(struct esk_rpc *rpc, enum esk_err err) {
    (void)err; /* The next round tries again. */
    free(ESK_CONTAINER(rpc, struct refusal, rpc));
}

static void send_refusal(struct esk_broker_shard *shard, uint32_t node, uint64_t topic) {
    struct refusal *refusal = esk_alloc(sizeof *refusal);
    *refusal = (struct refusal){{&esk_delay_refusal_rpc, .node = node, .done = on_sent}, topic};
    esk_rpc_send(shard, &refusal->rpc);
}

void eski_delay_limit_enforce(struct esk_broker_shard *shard,
                              const struct esk_consumer_group_state *state) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    const size_t own = esk_stored_schedules_bytes(&state->schedules);
    if (own == 0 || own <= esk_limit_holder_max(eski_delayed_job_memory(shard), own)) {
        return;
    }
    uint64_t topic = 0;
    for (size_t i = 0; i < state->schedules.count; i++) {
        const struct esk_stored_schedule *item = &state->schedules.items[i];
        if (item->topic == topic || item->schedule.is_catching_up) {
            continue;
        }
        topic = item->topic;
        send_refusal(shard, esk_broker_node(shard), topic);
        for (uint32_t n = 0; n < nodes->count; n++) {
            if (nodes->all[n].id != esk_broker_node(shard)) {
                send_refusal(shard, nodes->all[n].id, topic);
            }
        }
    }
}

bool eski_schedules_have_room(const struct esk_broker_shard *shard,
                              const struct esk_consumer_group_state *state, size_t bytes) {
    const struct esk_limit_usage usage = eski_delayed_job_memory(shard);
    const size_t own = esk_stored_schedules_bytes(&state->schedules);
    return usage.used + bytes <= usage.max && own + bytes <= esk_limit_holder_max(usage, own) / 2;
}

bool eski_schedules_may_keep_times(const struct esk_broker_shard *shard) {
    if (!esk_broker_has_level(shard->broker, ESK_LEVEL_JOB_TIMES)) {
        return false;
    }
    const struct esk_limit_usage usage = eski_delayed_job_memory(shard);
    return usage.used < usage.max / 4;
}

static bool is_paused(const struct esk_broker_shard *shard,
                      const struct esk_queue_schedule *stored) {
    if (stored == nullptr || !stored->is_catching_up) {
        return false;
    }
    const struct esk_limit_usage usage = eski_delayed_job_memory(shard);
    return usage.used >= usage.max;
}

uint64_t eski_schedule_limit_end(const struct esk_broker_shard *shard,
                                 const struct esk_queue_window *window, uint64_t log_end) {
    const uint64_t indexed = ESK_MAX(window->next_offset, window->schedule.next.scanned_offset);
    return indexed < log_end && is_paused(shard, window->schedule.stored) ? indexed : log_end;
}

bool eski_scan_must_pause(const struct esk_broker_shard *shard,
                          const struct esk_queue_schedule *stored,
                          const struct esk_queue_scan *scan) {
    const uint64_t offsets_max = scan->ends_catching_up ? LAST_SEARCH_OFFSETS_MAX : 0;
    return !scan->is_review && scan->end - scan->first > offsets_max && is_paused(shard, stored);
}

void eski_schedule_prepare(const struct esk_broker_shard *shard,
                           const struct esk_consumer_group_state *state,
                           const struct esk_queue_limits *rules, struct esk_partition_note *note,
                           struct esk_queue_window *window) {
    struct esk_schedule_edit *edit = &window->schedule;
    if (note == nullptr || !esk_broker_has_level(shard->broker, ESK_LEVEL_JOB_TIMES)) {
        return;
    }
    note->has_caught_up &= !window->is_restarted;
    if (edit->stored == nullptr && edit->next.parked_count > 0) {
        edit->next.is_catching_up = !note->has_caught_up;
    }
    if (window->has_postponed && !rules->is_ordered && eski_schedules_have_room(shard, state, 0)) {
        esk_queue_window_park_postponed(window, rules);
    }
}
