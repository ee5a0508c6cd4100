/* SPDX-License-Identifier: Apache-2.0 */
/* A take runs in rounds: it queries the logs' end offsets, acquires offsets, reads them, and sends
 * corrections for what it did not deliver. Offsets are locked before they are read, so two takes
 * never read the same records. The first round also carries the worker's acknowledgements.
 *
 * Between rounds, the take waits at a log watch, which it shares with the shard's other workers of
 * the same queue and partitions. The watch wakes only as many of them as there are new jobs, so a
 * take that may have left jobs behind wakes others. The watch reports appends, releases and due
 * jobs. Its shared poll finds the end of a lock or a back-off, and room in a full window. */
#include "broker/queues/delivery_private.h"
#include "broker/queues/queue_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/queries.h"
#include "broker/watches/log_watch.h"
#include "model/limits.h"
#include "observe/limits.h"

#include <stdlib.h>

/* The pause between polls while any job is unfinished, or the coordinator cannot be watched. */
#define PAUSE_MS 200
/* The pause while the group's window is full, or a partition cannot be watched. */
#define BLIND_PAUSE_MS 20
/* The pause in an empty queue. These polls only show the group's status that it has workers. */
#define IDLE_PAUSE_MS 5000
/* The pause grows by 1 ms per this many partitions in the take. */
#define ITEMS_PER_PAUSE_MS 10
/* How many workers a take wakes. They wake others in turn, so a backlog soon reaches all. */
#define SUCCESSORS 2
/* The most bytes that one take returns. It is limited because records are copied or rendered in the
 * event loop. */
#define TAKE_BYTES_MAX (4u << 20)
/* For how long after its deadline a take may go on passing delayed jobs, to find one that is due.
 */
#define PASSING_NS ESK_NS_PER_S
#define ITEM_BYTES (sizeof(struct esk_offset_query) + sizeof(struct esk_queue_item))

struct take_job {
    struct esk_broker_shard *shard;
    struct esk_queue_take *take;
    uint64_t deadline_ns;
    uint32_t partition_count; /* That of the first item's topic when the take began. */
    bool is_expedited;
    bool is_pausing;
    bool awaits_memory;
    bool has_acks;          /* The acknowledgements are not applied yet. */
    bool searches_start;    /* This round looks up the start of new windows by timestamp. */
    struct esk_arena arena; /* Reset for each round. */
    struct esk_offset_queries ends;
    struct esk_queue_call call;
    struct eski_delivery delivery;
    struct esk_log_watch *watch; /* nullptr until the take first waits. */
    struct esk_log_waiter waiter;
    bool may_leave_jobs; /* The take was woken or got jobs, and has not seen that none is left. */
    bool expects_jobs;   /* Jobs may become available without a signal. */
    struct esk_timer pause;
};

static void begin_round(struct take_job *job);

static void *allocate_items(struct take_job *job, size_t size) {
    return esk_arena_alloc_array(&job->arena, job->take->count + 1, size);
}

static void wake_successors(struct take_job *job) {
    if (job->watch != nullptr && job->may_leave_jobs) {
        esk_log_watch_signal(job->watch, SUCCESSORS);
    }
    job->may_leave_jobs = false;
}

static void end_take(struct take_job *job, enum esk_err err) {
    struct esk_queue_take *take = job->take;
    if (err != ESK_OK) {
        take->request.error = job->call.rpc.error;
    }
    wake_successors(job);
    esk_log_watch_close(job->watch);
    esk_request_memory_release(job->shard, ESK_BUDGET_FETCHES, take->count * ITEM_BYTES);
    esk_reservation_trim(&take->memory);
    eski_operation_end(job->shard);
    esk_arena_fini(&job->arena);
    free(job);
    take->internal = nullptr;
    take->request.done(&take->request, err);
}

/* --- Between the rounds of a take: waiting for new records --- */

static void on_pause_over(struct esk_timer *timer) {
    struct take_job *job = ESK_CONTAINER(timer, struct take_job, pause);
    const bool is_timed_out = !esk_list_empty(&job->waiter.link);
    esk_list_remove(&job->waiter.link);
    job->is_pausing = false;
    if (job->is_expedited || (is_timed_out && !job->expects_jobs)) {
        end_take(job, ESK_OK);
        return;
    }
    esk_counter_add(&esk_watch_clients_of(job->shard)->wakeups, job->watch != nullptr);
    begin_round(job);
}

static void pause_take(struct take_job *job, uint64_t until_ns) {
    job->is_pausing = true;
    job->pause.run = on_pause_over;
    esk_timer_start(job->shard->loop, &job->pause, until_ns);
}

static void on_woken(struct esk_log_waiter *waiter) {
    struct take_job *job = ESK_CONTAINER(waiter, struct take_job, waiter);
    job->may_leave_jobs = true;
    pause_take(job, 0);
}

/* Workers share a watch only if each of them may take what any other may. */
static void open_watch(struct take_job *job) {
    const struct esk_queue_take *take = job->take;
    const uint64_t kind[] = {take->shows_uncommitted, take->request.admin,
                             take->request.admin ? 0 : take->request.owner};
    uint64_t *group_ids = allocate_items(job, sizeof *group_ids);
    for (size_t i = 0; i < take->count; i++) {
        group_ids[i] = job->ends.items[i].group_id;
    }
    job->watch = esk_log_watch_open(job->shard, group_ids, take->count, take->request.group,
                                    esk_slice(kind, sizeof kind));
}

/* Plans the next poll from what the round has seen, also for the workers that stay behind. */
static void plan_poll(struct take_job *job) {
    uint64_t pause_ms = esk_log_watch_is_blind_to_logs(job->watch)    ? BLIND_PAUSE_MS
                        : esk_log_watch_is_blind_to_queue(job->watch) ? PAUSE_MS
                                                                      : IDLE_PAUSE_MS;
    for (size_t i = 0; i < job->take->count && pause_ms > BLIND_PAUSE_MS; i++) {
        const struct esk_queue_item *item = &job->call.items[i];
        pause_ms = item->next_offset < item->log_end ? BLIND_PAUSE_MS
                   : item->pending > 0               ? PAUSE_MS
                                                     : pause_ms;
    }
    job->expects_jobs = pause_ms < IDLE_PAUSE_MS;
    esk_log_watch_poll(job->watch,
                       (pause_ms + job->take->count / ITEMS_PER_PAUSE_MS) * ESK_NS_PER_MS);
}

static void await_records(struct take_job *job, uint64_t deadline_ns) {
    job->may_leave_jobs = false;
    if (job->watch == nullptr) {
        open_watch(job);
        plan_poll(job);
    }
    if (esk_log_watch_wait(job->watch, &job->waiter, 0)) {
        pause_take(job, deadline_ns);
    } else {
        on_woken(&job->waiter);
    }
}

static void on_memory(struct esk_mail *mail) {
    struct take_job *job = ESK_CONTAINER(mail, struct esk_queue_take, memory.mail)->internal;
    job->awaits_memory = false;
    on_pause_over(&job->pause);
}

static uint64_t deadline_of(const struct take_job *job) {
    const struct esk_queue_take *take = job->take;
    for (size_t i = 0; take->full_deadline_ns > 0 && i < take->count; i++) {
        if (take->items[i].err == ESK_OK &&
            job->call.items[i].next_offset < job->call.items[i].log_end) {
            return ESK_MIN(job->deadline_ns, take->full_deadline_ns);
        }
    }
    return job->deadline_ns;
}

static uint32_t count_partitions(const struct take_job *job) {
    const struct esk_topic *topic =
        esk_catalogue_topic(&job->shard->catalogue, job->take->items[0].topic_id);
    return topic != nullptr ? topic->partition_count : 0;
}

static void end_round(struct take_job *job) {
    struct esk_queue_take *take = job->take;
    uint64_t now_ns = esk_loop_now_ns(job->shard->loop);
    /* The worker's next take includes the partitions that were added. */
    const bool is_outdated = count_partitions(job) > job->partition_count;
    bool is_over =
        take->records.size > 0 || job->is_expedited || job->shard->stopping || is_outdated;
    bool has_failed = false;
    bool lacks_start = false;
    const bool passes_delayed =
        job->delivery.has_held_back && now_ns < job->deadline_ns + PASSING_NS;
    const uint64_t deadline_ns = deadline_of(job);
    for (size_t i = 0; i < take->count; i++) {
        has_failed |= take->items[i].err != ESK_OK;
        lacks_start |=
            take->items[i].err == ESK_OK && job->call.items[i].start_offset == ESK_QUEUE_NO_OFFSET;
    }
    job->searches_start = lacks_start;
    job->may_leave_jobs |= has_failed || is_outdated || job->delivery.has_corrections;
    if (job->watch != nullptr) {
        plan_poll(job);
    }
    if (take->records.size == 0) {
        esk_reservation_release(&take->memory);
    }
    if (!is_over && !has_failed && take->memory.wanted_bytes > 0) {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
        wake_successors(job);
        job->awaits_memory = true; /* The records were released to the group meanwhile. */
        esk_reservation_wait(&take->memory, &job->shard->loop->executor, on_memory);
    } else if (!is_over && (lacks_start || job->delivery.has_passed_gap || passes_delayed)) {
        begin_round(job);
    } else if (is_over || has_failed || now_ns + ESK_NS_PER_MS > deadline_ns ||
               esk_request_memory_is_short(job->shard, ESK_BUDGET_FETCHES)) {
        end_take(job, ESK_OK);
    } else {
        await_records(job, deadline_ns);
    }
}

/* --- One round of a take: query the log ends, acquire, read and correct --- */

/* Fails the take if the coordinator did not accept the corrections for its undelivered offsets.
 * Otherwise the worker would have locks on records that it never saw, and could accept them
 * together with the others. */
static void on_corrected(struct esk_rpc *rpc, enum esk_err err) {
    struct take_job *job = ESK_CONTAINER(rpc, struct take_job, call.rpc);
    if (err != ESK_OK) {
        esk_queue_take_release(job->shard, job->take);
        end_take(job, err);
    } else {
        end_round(job);
    }
}

static void on_delivered(struct eski_delivery *delivery) {
    struct take_job *job = ESK_CONTAINER(delivery, struct take_job, delivery);
    if (job->take->memory.is_contended) {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
    }
    if (delivery->has_corrections) {
        job->call.action = ESK_QUEUE_CORRECT;
        job->call.rpc.done = on_corrected;
        esk_broker_queue_call(job->shard, &job->call);
    } else {
        end_round(job);
    }
}

static void end_acks(struct take_job *job, enum esk_err err) {
    job->has_acks = false;
    job->call.lease_ack_count = 0; /* A correction reuses the call. */
    if (err != ESK_OK) {
        job->take->request.error = job->call.rpc.error;
        for (size_t i = 0; i < job->take->ack_count; i++) {
            job->take->acks[i].err = err;
        }
        if (job->take->lease_acks != nullptr) {
            esk_lease_acks_fail(job->take->lease_acks, err, &job->call.rpc.error);
        }
    }
}

/* Returns whether an acquire got jobs, and may have left others. Older jobs go first, so none of
 * them is left if it got only the newest ones. */
static bool has_left_jobs(const struct take_job *job) {
    bool has_records = false, has_more = false;
    for (size_t i = 0; i < job->take->count; i++) {
        const struct esk_queue_item *item = &job->call.items[i];
        has_records |= item->range_count > 0;
        has_more |= item->next_offset < item->log_end ||
                    (item->range_count > 0 &&
                     (item->ranges[0].end < item->next_offset || item->ranges[0].deliveries > 1));
    }
    return has_records && has_more;
}

/* Continues a round when the coordinator has answered ESK_QUEUE_ACQUIRE. For each of the take's
 * partitions, job->call.items now has either an error or the ranges of offsets that are locked for
 * this worker. The next step, the delivery, reads the records at those offsets. */
static void on_acquired(struct esk_rpc *rpc, enum esk_err err) {
    struct take_job *job = ESK_CONTAINER(rpc, struct take_job, call.rpc);
    struct esk_queue_take *take = job->take;
    struct esk_queue_item *acquired = job->call.items;
    if (job->has_acks) {
        end_acks(job, err);
    }
    if (err == ESK_ERR_OUTCOME_UNKNOWN) { /* The coordinator may have stored the locks. */
        esk_queue_take_release(job->shard, take);
    }
    if (err != ESK_OK) {
        end_take(job, err);
        return;
    }
    if (job->call.has_old_defaults) {
        eski_queue_take_use_old_defaults(take);
    }
    /* A failed partition keeps its first error, and does not stop the other partitions. */
    for (size_t i = 0; i < take->count; i++) {
        if (take->items[i].err == ESK_OK && acquired[i].err != ESK_OK) {
            take->items[i].err = eski_explain(acquired[i].err, &take->request.error);
        }
    }
    job->may_leave_jobs = has_left_jobs(job);
    const bool has_held_back = job->delivery.has_held_back;
    job->delivery = (struct eski_delivery){
        .shard = job->shard,
        .take = take,
        .items = acquired,
        .arena = &job->arena,
        .done = on_delivered,
        .reads_ahead = has_held_back,
        /* Start where the coordinator did, so that partitions take turns in a full response. */
        .item = job->call.first_item,
    };
    eski_delivery_run(&job->delivery);
}

static struct esk_queue_item item_to_acquire(const struct take_job *job, size_t index) {
    const struct esk_queue_take *take = job->take;
    const struct esk_offset_query *end = &job->ends.items[index];
    struct esk_queue_item item = {
        .topic = take->items[index].topic_id,
        .partition = end->partition,
        .log_start = end->start_offset,
        .log_end = take->shows_uncommitted ? end->high_watermark : end->stable_offset,
        .high_watermark = end->high_watermark,
        .offset = job->searches_start ? end->offset : ESK_QUEUE_NO_OFFSET,
        .err = end->err,
    };
    if (take->start < 0) {
        item.offset = take->start == ESK_GROUP_START_EARLIEST ? item.log_start : item.log_end;
    }
    return item;
}

static void on_ends_known(struct esk_offset_queries *ends) {
    struct take_job *job = ESK_CONTAINER(ends, struct take_job, ends);
    const struct esk_queue_take *take = job->take;
    uint64_t now_ns = esk_loop_now_ns(job->shard->loop);
    job->call = (struct esk_queue_call){
        .rpc = {.arena = &job->arena, .done = on_acquired},
        .request = take->request,
        .action =
            job->has_acks && take->ack_count > 0 ? ESK_QUEUE_ACK_AND_ACQUIRE : ESK_QUEUE_ACQUIRE,
        .acks = take->acks,
        .ack_count = take->ack_count,
        .holder = take->holder,
        .lock_ms = take->lock_ms,
        .kafka_defaults = take->kafka_defaults,
        .records_max = take->records_max,
        /* A pseudo-random first item keeps any partition from starving. */
        .first_item = (uint32_t)(esk_hash64(&now_ns, sizeof now_ns) % take->count),
        .items = allocate_items(job, sizeof *job->call.items),
        .item_count = take->count,
    };
    if (job->has_acks && take->lease_acks != nullptr) {
        job->call.lease_acks = take->lease_acks->calls;
        job->call.lease_ack_count = take->lease_acks->count;
    }
    for (size_t i = 0; i < take->count; i++) {
        job->call.items[i] = item_to_acquire(job, i);
    }
    esk_broker_queue_call(job->shard, &job->call);
}

static void begin_round(struct take_job *job) {
    const struct esk_queue_take *take = job->take;
    int64_t since_ms = esk_wall_ms(job->shard->broker->options.platform) - take->start;
    job->may_leave_jobs = true;
    job->take->memory.is_contended = false;
    job->take->memory.wanted_bytes = 0;
    esk_arena_reset(&job->arena);
    job->ends = (struct esk_offset_queries){.items = allocate_items(job, sizeof *job->ends.items),
                                            .count = take->count,
                                            .done = on_ends_known};
    for (size_t i = 0; i < take->count; i++) {
        job->ends.items[i] = (struct esk_offset_query){
            .topic = take->items[i].topic,
            .partition = take->items[i].partition,
            .kind = job->searches_start ? ESK_OFFSET_TIME : ESK_OFFSET_END,
            .value = job->searches_start && since_ms > 0 ? since_ms : 0,
            .err = take->items[i].err,
        };
    }
    esk_broker_query_offsets(job->shard, &job->ends);
}

/* --- Starting a take --- */

/* A round first waits for the leaders of all partitions. If those are other nodes, the locks of
 * the acknowledged records could expire meanwhile. */
static bool may_combine_acks(const struct take_job *job) {
    for (size_t i = 0; i < job->take->count; i++) {
        const struct esk_queue_take_item *item = &job->take->items[i];
        const struct esk_topic *topic = esk_catalogue_topic(&job->shard->catalogue, item->topic_id);
        if (item->err == ESK_OK && topic != nullptr &&
            esk_broker_leader(job->shard, esk_partition_group(&topic->groups, item->partition)) !=
                esk_broker_node(job->shard)) {
            return false;
        }
    }
    return job->take->lease_acks == nullptr ||
           esk_lease_acks_fit_one_call(job->shard, job->take->lease_acks);
}

static void on_acknowledged(struct esk_rpc *rpc, enum esk_err err) {
    struct take_job *job = ESK_CONTAINER(rpc, struct take_job, call.rpc);
    end_acks(job, err);
    on_pause_over(&job->pause);
}

static void on_leases_acknowledged(struct esk_lease_acks *acks) {
    struct take_job *job = acks->context;
    on_acknowledged(&job->call.rpc, ESK_OK);
}

static void acknowledge_separately(struct take_job *job) {
    struct esk_lease_acks *lease_acks = job->take->lease_acks;
    if (lease_acks != nullptr) {
        lease_acks->done = on_leases_acknowledged;
        lease_acks->context = job;
        esk_broker_acknowledge_leases(job->shard, lease_acks);
        return;
    }
    job->call = (struct esk_queue_call){
        .rpc = {.arena = &job->arena, .done = on_acknowledged},
        .request = job->take->request,
        .action = ESK_QUEUE_ACK_EACH,
        .holder = job->take->holder,
        .items = job->take->acks,
        .item_count = job->take->ack_count,
    };
    esk_broker_queue_call(job->shard, &job->call);
}

void esk_broker_queue_take(struct esk_broker_shard *shard, struct esk_queue_take *take) {
    ESK_ASSERT(take->count > 0);
    ESK_ASSERT(take->bytes_max > 0);
    struct take_job *job = take->internal = esk_alloc_zeroed(1, sizeof *job);
    uint64_t most = shard->broker->options.fetch_bytes_max;
    most = ESK_MIN(most, TAKE_BYTES_MAX);
    take->bytes_max = ESK_MIN(take->bytes_max, most);
    job->shard = shard;
    job->take = take;
    job->partition_count = count_partitions(job);
    job->waiter = (struct esk_log_waiter){.records_max = take->records_max, .woken = on_woken};
    esk_list_init(&job->waiter.link);
    job->deadline_ns = esk_loop_now_ns(shard->loop) + take->wait_ms * ESK_NS_PER_MS;
    esk_arena_init(&job->arena, 0);
    eski_operation_begin(shard);
    take->memory.memory = shard->broker->read_memory;
    esk_request_memory_count(shard, ESK_BUDGET_FETCHES, take->count * ITEM_BYTES);
    job->has_acks = take->ack_count > 0 || take->lease_acks != nullptr;
    if (job->has_acks && !may_combine_acks(job)) {
        acknowledge_separately(job);
    } else {
        begin_round(job);
    }
}

void esk_queue_take_expedite(struct esk_queue_take *take) {
    struct take_job *job = take->internal;
    job->is_expedited = true;
    if (job->awaits_memory) {
        esk_reservation_expedite(&take->memory);
    } else if (job->is_pausing) {
        pause_take(job, 0);
    }
}
