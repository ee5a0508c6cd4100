/* SPDX-License-Identifier: Apache-2.0 */
/* A transaction driver serves one transactional id. It does one thing at a time, which it always
 * chooses from the applied state: missing markers first, then a timeout, then the first queued
 * request. Restarts, leader changes and failed writes therefore need no special code.
 *
 * Invariants:
 * - A partition is durably added to the transaction before a verification guard is issued for it.
 * - The decision is durable before the first marker is sent.
 * - The next transaction begins only after the last marker is written.
 *
 * The fact that all markers are written need not be durable, because partitions ignore repeated
 * markers. That fact gets an entry of its own only when the producer pauses. */
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "broker/produce/producer_ids.h"
#include "model/producer_id.h"

#include <stdlib.h>

#define RETRY_MS 250
#define PAUSE_MS 1000
/* New transactional ids may fill this percentage of the ids' memory budget; the rest is reserved
 * for known ids. */
#define NEW_IDS_PERCENT 90

static bool find_stored_state(const struct eski_transaction_driver *driver,
                              struct esk_transaction *state) {
    return esk_transaction_table_find(
        &driver->shard->owned->offsets[driver->partition]->transactions,
        eski_transaction_driver_id(driver), state);
}

bool eski_transaction_driver_state(const struct eski_transaction_driver *driver,
                                   struct esk_transaction *state) {
    if (!find_stored_state(driver, state)) {
        return false;
    }
    if (esk_transaction_is_ending(state->phase) &&
        (driver->marked_serial == state->serial || state->group_count == 0)) {
        state->phase = state->phase == ESK_TRANSACTION_COMMITTING ? ESK_TRANSACTION_COMMITTED
                                                                  : ESK_TRANSACTION_ABORTED;
        state->group_count = 0;
    }
    return true;
}

static int64_t driver_time_ms(const struct eski_transaction_driver *driver) {
    return esk_coordinator_term_time_ms(driver->shard, driver->partition);
}

/* Returns the loop time at which an interval ends that began at since_ms. The result is at most
 * span_ms from now, even if an earlier leader's clock was ahead. */
static uint64_t end_of_span_ns(const struct eski_transaction_driver *driver, int64_t since_ms,
                               int64_t span_ms) {
    int64_t now_ms = driver_time_ms(driver);
    int64_t left_ms = since_ms < now_ms ? since_ms + span_ms - now_ms : span_ms;
    return esk_loop_now_ns(driver->shard->loop) +
           (left_ms > 0 ? (uint64_t)left_ms * ESK_NS_PER_MS : 0);
}

static void wake_at(struct eski_transaction_driver *driver, uint64_t due_ns) {
    if (!driver->shard->stopping) {
        esk_timer_start(driver->shard->loop, &driver->timer, due_ns);
    }
}

/* --- Answering the requests that are queued for a transactional id --- */

static struct esk_transaction_request *first_queued(const struct eski_transaction_driver *driver) {
    struct esk_link *link = esk_list_first(&driver->queue);
    return link == nullptr ? nullptr : ESK_CONTAINER(link, struct esk_transaction_request, link);
}

static void record_result(struct esk_transaction_request *request,
                          const struct esk_transaction *state) {
    request->producer = state->producer;
    request->serial = state->serial;
}

static void answer_request(struct esk_transaction_request *request, enum esk_err err) {
    esk_list_remove(&request->link);
    esk_rpc_respond(&request->rpc, request->is_granted ? ESK_OK : err);
}

static void on_barrier_done(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct esk_transaction_request *request =
        ESK_CONTAINER(read_barrier, struct esk_transaction_request, read_barrier);
    esk_rpc_respond(&request->rpc, err == ESK_OK ? request->err : ESK_ERR_NOT_LEADER);
}

/* Answers a request that needs no entry. In a cluster, a read barrier comes first: a deposed leader
 * could otherwise fence a producer based on stale state, or mistake its commit for a retry of the
 * previous commit. A successful verification needs no barrier, because partitions reject a stale
 * verification guard. */
static void answer_from_state(struct eski_transaction_driver *driver,
                              struct esk_transaction_request *request, enum esk_err err) {
    bool is_verification = err == ESK_OK && request->command.group_count > 0;
    if (is_verification || driver->shard->transport == nullptr) {
        answer_request(request, err);
        return;
    }
    esk_list_remove(&request->link);
    request->err = err;
    request->read_barrier = (struct esk_read_barrier){.done = on_barrier_done};
    esk_partition_read_barrier(esk_log_shard_find(driver->shard->owned->log, request->rpc.group_id),
                               &request->read_barrier);
}

static void answer_queued(struct eski_transaction_driver *driver, enum esk_err err) {
    struct esk_transaction_request *request;
    driver->grants = false;
    while ((request = first_queued(driver)) != nullptr) {
        answer_request(request, err);
    }
}

/* --- Asynchronous work: storing a state, writing markers, allocating a producer id --- */

static void begin_work(struct eski_transaction_driver *driver) {
    ESK_ASSERT(!driver->is_busy);
    driver->is_busy = true;
    eski_operation_begin(driver->shard);
}

static void end_work(struct eski_transaction_driver *driver, enum esk_err err) {
    driver->is_busy = driver->is_stalled = false;
    eski_operation_end(driver->shard);
    if (err == ESK_OK) {
        eski_transaction_driver_run(driver);
        return;
    }
    answer_queued(driver, err == ESK_ERR_NOT_FOUND ? ESK_ERR_UNAVAILABLE : err);
    wake_at(driver, esk_loop_now_ns(driver->shard->loop) + RETRY_MS * ESK_NS_PER_MS);
}

static void on_stored(struct esk_submit *submit, enum esk_err err) {
    struct eski_transaction_driver *driver =
        ESK_CONTAINER(submit, struct eski_transaction_driver, submit);
    if (err == ESK_OK && driver->grants) {
        first_queued(driver)->is_granted = true;
    }
    if (err == ESK_OK && driver->outcome != ESKI_OUTCOMES) {
        esk_counter_add(&driver->shard->owned->transaction_coordinator->outcomes[driver->outcome],
                        1);
    }
    if (err == ESK_OK && driver->outcome == ESKI_TIMED_OUT) {
        ESK_LOG(driver->shard->broker->options.log, ESK_LOG_WARN, "transaction-timed-out",
                "a transaction was not ended within its timeout, and is aborted; if it needs more "
                "time, raise the producer's transaction.timeout.ms",
                esk_field_text("transactional_id", (const char *)driver->id));
    }
    driver->grants = false;
    end_work(driver, err);
}

/* Handles an entry that is delayed by a full disk. The entry may still be written, so the driver
 * must decide nothing else until it completes. */
static void on_store_late(struct esk_submit *submit) {
    struct eski_transaction_driver *driver =
        ESK_CONTAINER(submit, struct eski_transaction_driver, submit);
    driver->is_stalled = true;
    answer_queued(driver, ESK_ERR_AGAIN);
}

/* Writes the id's next state. If `next` is nullptr, the id is removed. */
static void store_state(struct eski_transaction_driver *driver, const struct esk_transaction *next,
                        enum eski_transaction_outcome outcome) {
    begin_work(driver);
    driver->outcome = outcome;
    driver->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = !ESK_MUTATED(DECISION_NOT_DURABLE),
        .block = esk_transaction_table_payload(eski_transaction_driver_id(driver), next),
        .done = on_stored,
        .late = on_store_late,
    };
    eski_hold_submit(driver->shard, driver->partition, &driver->submit);
}

static void on_marked(struct eski_transaction_driver *driver, uint64_t serial, enum esk_err err) {
    if (err == ESK_OK) {
        driver->marked_serial = serial;
    }
    end_work(driver, err == ESK_OK ? ESK_OK : ESK_ERR_TRANSACTION_BUSY);
}

/* After an accepted loss, the partitions may have seen later serials and epochs than the surviving
 * state has. So a transactional id gives up any producer id below this one, and the transaction
 * that it had open ends as an orphan. */
static uint64_t first_usable_id(const struct eski_transaction_driver *driver) {
    return esk_catalogue_placement(&driver->shard->catalogue,
                                   ESK_FIRST_OFFSET_GROUP + driver->partition)
        .gap_end_offset;
}

struct id_allocation {
    struct esk_producer_ids ids;
    struct eski_transaction_driver *driver;
};

static void on_fresh_id(struct esk_producer_ids *ids, enum esk_err err) {
    struct id_allocation *op = ESK_CONTAINER(ids, struct id_allocation, ids);
    struct eski_transaction_driver *driver = op->driver;
    driver->fresh_id = err == ESK_OK ? (int64_t)ids->first : -1;
    free(op);
    end_work(driver, err);
}

static void fetch_fresh_id(struct eski_transaction_driver *driver) {
    struct id_allocation *op = esk_alloc_zeroed(1, sizeof(*op));
    op->driver = driver;
    op->ids.first_min = first_usable_id(driver);
    op->ids.done = on_fresh_id;
    begin_work(driver);
    esk_broker_take_producer_ids(driver->shard, &op->ids);
}

/* --- Choosing the driver's next step from the applied state --- */

static bool has_room_for(const struct eski_transaction_driver *driver, bool is_known,
                         const struct esk_transaction *next) {
    struct esk_limit_usage usage = eski_transactional_id_memory(driver->shard);
    if (!is_known) {
        return 100 * usage.used < NEW_IDS_PERCENT * usage.max;
    }
    return next->group_count == 0 || usage.used + next->group_count * sizeof(uint64_t) < usage.max;
}

static void apply_transition(struct eski_transaction_driver *driver,
                             const struct esk_transaction_transition *transition,
                             enum eski_transaction_outcome of_abort) {
    enum esk_transaction_phase phase = transition->next.phase;
    if (transition->step == ESK_TRANSITION_NEEDS_ID) {
        fetch_fresh_id(driver);
        return;
    }
    driver->fresh_id = -1;
    store_state(driver, &transition->next,
                phase == ESK_TRANSACTION_COMMITTING ? ESKI_COMMITTED
                : phase == ESK_TRANSACTION_ABORTING ? of_abort
                                                    : ESKI_OUTCOMES);
}

/* Decides a command. A transactional id that is used through an ACL has no owner whose tag would
 * protect its producer id. That producer id gets a tag that stands for no key, so that no other
 * writer can fence the producer with a non-transactional batch. */
static struct esk_transaction_transition decide(struct eski_transaction_driver *driver,
                                                const struct esk_transaction *state,
                                                const struct esk_transaction_command *command) {
    int64_t fresh_id = driver->fresh_id;
    if (fresh_id >= 0 && command->owner == 0 && (state == nullptr || state->owner == 0) &&
        driver->shard->broker->options.auth_required) {
        fresh_id = (int64_t)esk_producer_id_make((uint64_t)fresh_id, ESK_OWNER_ACLS);
    }
    return esk_transaction_decide(state, command, fresh_id, driver_time_ms(driver));
}

/* Returns whether ACLs keep keys from claiming an id that has no owner. Such an id that has state
 * may have been used through an ACL before release 0.4, so even the name "*" protects
 * it. */
static bool is_left_to_acls(const struct eski_transaction_driver *driver,
                            const struct esk_transaction *state, struct esk_slice id) {
    struct esk_acl_table *acls = driver->shard->catalogue.acls.table;
    return state == nullptr
               ? esk_acl_table_is_reserved(acls, ESK_RESOURCE_TRANSACTIONAL_ID, id, nullptr)
               : state->owner == 0 &&
                     esk_acl_table_allows_somebody(acls, ESK_RESOURCE_TRANSACTIONAL_ID, id);
}

static void serve_request(struct eski_transaction_driver *driver,
                          const struct esk_transaction *state,
                          struct esk_transaction_request *request) {
    if (request->is_granted) {
        answer_request(request, ESK_OK);
        return;
    }
    if (request->command.owner != 0 && request->command.owner != ESK_OWNER_ACLS &&
        is_left_to_acls(driver, state, request->id)) {
        if (!request->command.admin) {
            answer_request(request,
                           esk_fail(&request->rpc.error, ESK_ERR_FORBIDDEN,
                                    "an ACL gives this transactional id to another user or host"));
            return;
        }
        request->command.owner = 0;
    }
    struct esk_transaction_transition transition = decide(driver, state, &request->command);
    record_result(request, &transition.next);
    if (transition.err == ESK_OK) {
        eski_overdue_offsets_note(driver, &request->command);
    }
    if (transition.step == ESK_TRANSITION_ANSWER) {
        answer_from_state(driver, request, transition.err);
    } else if (!has_room_for(driver, state != nullptr, &transition.next)) {
        esk_limit_refuse(ESK_LIMIT_TRANSACTIONAL_ID_MEMORY);
        answer_request(request,
                       esk_fail(&request->rpc.error, ESK_ERR_LIMIT,
                                "the memory for transactional ids is full; raise --memory"));
    } else {
        driver->grants = transition.step == ESK_TRANSITION_STORE;
        apply_transition(driver, &transition, ESKI_ABORTED);
    }
    free(transition.next.groups);
}

static void watch_deadline(struct eski_transaction_driver *driver,
                           const struct esk_transaction *state) {
    static const struct esk_transaction_command cancel = {
        .action = ESK_TRANSACTION_CANCEL, .admin = true, .producer = {-1, -1}};
    if (driver->timed_serial != state->serial) {
        driver->timed_serial = state->serial;
        driver->deadline_ns = end_of_span_ns(driver, state->started_ms, state->timeout_ms);
    }
    if (esk_loop_now_ns(driver->shard->loop) < driver->deadline_ns) {
        wake_at(driver, driver->deadline_ns);
        return;
    }
    const struct esk_transaction_transition transition = decide(driver, state, &cancel);
    apply_transition(driver, &transition, ESKI_TIMED_OUT);
}

static void destroy_driver(struct eski_transaction_driver *driver) {
    answer_queued(driver, ESK_ERR_NOT_LEADER);
    esk_timer_stop(driver->shard->loop, &driver->timer);
    esk_map_remove(&driver->shard->owned->transaction_coordinator->by_id,
                   eski_transaction_driver_id(driver));
    free(driver);
}

/* Handles an id without an open transaction or a waiting request. Stores the completion of the last
 * transaction once the producer has paused, removes the id if it has expired, and otherwise frees
 * the driver. */
static void retire_idle_driver(struct eski_transaction_driver *driver,
                               const struct esk_transaction *state) {
    struct esk_transaction stored;
    ESK_ASSERT(find_stored_state(driver, &stored));
    enum eski_id_expiry expiry = eski_id_expiry_of(driver->shard, driver->partition, state);
    if (stored.phase != state->phase) {
        uint64_t due_ns = end_of_span_ns(driver, state->changed_ms, PAUSE_MS);
        if (due_ns > esk_loop_now_ns(driver->shard->loop)) {
            wake_at(driver, due_ns);
        } else {
            store_state(driver, state, ESKI_OUTCOMES);
        }
    } else if (expiry != ESKI_ID_KEPT) {
        if (expiry == ESKI_ID_EVICTED) {
            esk_limit_refuse(ESK_LIMIT_TRANSACTIONAL_ID_MEMORY);
        }
        store_state(driver, nullptr, ESKI_OUTCOMES);
    } else {
        destroy_driver(driver);
    }
}

void eski_transaction_driver_run(struct eski_transaction_driver *driver) {
    ESK_ASSERT(esk_executor_is_current(&driver->shard->loop->executor));
    if (driver->is_stalled) {
        answer_queued(driver, ESK_ERR_NO_SPACE);
    }
    while (!driver->is_busy) {
        struct esk_transaction state = {0};
        struct esk_transaction_request *request = first_queued(driver);
        bool is_known = eski_transaction_driver_state(driver, &state);
        if (!esk_coordinator_term_is_active(driver->shard, driver->partition) ||
            (!is_known && request == nullptr)) {
            destroy_driver(driver);
            return;
        }
        if (!is_known) { /* Serials restart for an id that is new or has expired. */
            driver->marked_serial = driver->timed_serial = 0;
        } else if (esk_transaction_is_ending(state.phase)) {
            begin_work(driver);
            eski_markers_send(driver, &state, on_marked);
        } else if (esk_producer_id_counter((uint64_t)state.producer.id) < first_usable_id(driver)) {
            store_state(driver, nullptr, ESKI_OUTCOMES);
        } else if (state.phase == ESK_TRANSACTION_ONGOING) {
            watch_deadline(driver, &state);
        } else if (request == nullptr) {
            retire_idle_driver(driver, &state);
            return;
        }
        if (driver->is_busy || request == nullptr) {
            return;
        }
        serve_request(driver, is_known ? &state : nullptr, request);
    }
}

static void on_driver_timer(struct esk_timer *timer) {
    eski_transaction_driver_run(ESK_CONTAINER(timer, struct eski_transaction_driver, timer));
}

struct eski_transaction_driver *eski_transaction_driver_obtain(struct esk_broker_shard *shard,
                                                               uint32_t partition,
                                                               struct esk_slice id) {
    struct eski_transaction_driver *driver =
        esk_map_get(&shard->owned->transaction_coordinator->by_id, id);
    if (driver == nullptr) {
        /* The extra byte terminates the id for logging. */
        driver = esk_alloc_zeroed(1, sizeof(*driver) + id.size + 1);
        driver->shard = shard;
        driver->partition = partition;
        driver->fresh_id = -1;
        driver->timer.run = on_driver_timer;
        driver->id_size = id.size;
        memcpy(driver->id, id.data, id.size);
        esk_list_init(&driver->queue);
        esk_map_put(&shard->owned->transaction_coordinator->by_id, id, driver);
    }
    return driver;
}
