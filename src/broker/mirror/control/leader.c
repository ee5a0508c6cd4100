/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules the metadata rounds while this node leads the catalogue. Each mirror has a worker that
 * runs one round at a time: for a waiting call, or else every five seconds. If the leadership is
 * lost, the round is cancelled and the callers retry at the new leader. */
#include "broker/mirror/control/leader_private.h"

#include "base/time_units.h"
#include "partition/replicas.h"

#include <stdlib.h>

#define TICK_MS 200
#define ROUND_PERIOD_MS 5000
/* The next round comes sooner after a promotion, and after new partitions, which limit the copied
 * commits to offset 0. */
#define FOLLOW_UP_MS 500
#define RETRY_PERIOD_MS 2000 /* How long a promotion is repeated after transient errors. */
#define SWITCH_WAIT_MS 3000  /* Further time for a promotion whose entry is being written. */
#define LAG_WAIT_MS 10000    /* How long a promotion waits for the remaining records. */

static uint64_t now_ns(const struct eski_mirror_worker *worker) {
    return esk_loop_now_ns(worker->shard->loop);
}

static struct esk_mirror_control_call *first_call(const struct eski_mirror_worker *worker) {
    struct esk_link *link = esk_list_first(&worker->calls);
    return link != nullptr ? ESK_CONTAINER(link, struct esk_mirror_control_call, link) : nullptr;
}

static bool has_waited(const struct eski_mirror_worker *worker,
                       const struct esk_mirror_control_call *call, uint64_t duration_ms) {
    return now_ns(worker) - call->arrived_ns >= duration_ms * ESK_NS_PER_MS;
}

static void respond(struct eski_mirror_worker *worker, struct esk_mirror_control_call *call,
                    enum esk_err err) {
    esk_list_remove(&call->link);
    const struct esk_mirror_warnings *warnings = worker->served == call && call->is_dry_run
                                                     ? &worker->round.warnings
                                                     : &worker->report.warnings;
    worker->served = worker->served == call ? nullptr : worker->served;
    call->warnings = esk_mirror_warnings_encode(warnings, call->rpc.arena);
    call->has_failed = eski_mirror_report_has_failure(&worker->report);
    call->ends = esk_arena_copy(call->rpc.arena, esk_buffer_slice(&worker->report.ends));
    esk_rpc_respond(&call->rpc, err);
}

/* Ends a call whose round has not finished. Its promotion must not take effect unnoticed. */
static void abandon(struct eski_mirror_worker *worker, struct esk_mirror_control_call *call,
                    enum esk_err err, const char *text) {
    if (worker->served == call && worker->round.step.is_final) {
        eski_round_cancel(&worker->round);
        if (worker->round.promotion.table != nullptr) {
            err = err == ESK_ERR_NOT_LEADER ? ESK_ERR_OUTCOME_UNKNOWN : err;
            text = "the promotion may have taken effect; repeat the request";
        }
    }
    respond(worker, call, esk_fail(&call->rpc.error, err, "%s", text));
}

/* --- Rounds --- */

static void round_ended(struct eski_round *round) {
    struct eski_mirror_worker *worker = ESK_CONTAINER(round, struct eski_mirror_worker, round);
    struct esk_mirror_control_call *call = round->is_cancelled ? nullptr : worker->served;
    if (!round->is_cancelled && !round->is_dry_run) {
        eski_mirror_report_update(worker);
    }
    /* Elections on either side take longer, and among many partitions there is often one. */
    bool is_electing = round->metadata != nullptr && round->error.code == ESK_ERR_UNAVAILABLE;
    bool promotes = round->step.is_final && !round->is_dry_run;
    if (call != nullptr && promotes && round->is_transient &&
        !has_waited(worker, call, is_electing ? LAG_WAIT_MS : RETRY_PERIOD_MS)) {
        worker->retry_ns = now_ns(worker) + TICK_MS * ESK_NS_PER_MS;
    } else if (call != nullptr) {
        call->rpc.error = round->error;
        respond(worker, call, promotes || !round->metadata ? round->error.code : ESK_OK);
    }
    uint64_t follow_up_ns = now_ns(worker) + FOLLOW_UP_MS * ESK_NS_PER_MS;
    if ((round->step.is_final || round->has_new_partitions) && follow_up_ns < worker->due_ns) {
        worker->due_ns = follow_up_ns;
    }
    eski_round_fini(round);
    worker->is_running = false;
    worker->served = nullptr;
    esk_mirror_control_notify(worker->shard);
}

static void start_round(struct eski_mirror_worker *worker, struct esk_mirror_control_call *call) {
    const struct esk_catalogue_mirror_defined *settings = &worker->mirror.settings;
    struct eski_round *round = &worker->round;
    *round = (struct eski_round){.step = {.shard = worker->shard, .mirror_id = settings->id},
                                 .done = round_ended};
    if (worker->source == nullptr) {
        worker->source = esk_source_create(
            worker->shard, esk_arena_text(&round->arena, settings->bootstrap_servers),
            esk_arena_text(&round->arena, settings->credentials));
    }
    round->step.source = worker->source;
    round->step.round_number = worker->round_count++;
    round->is_refresh = call != nullptr && call->request == ESK_MIRROR_REQUEST_ROUND;
    if (call != nullptr && call->request == ESK_MIRROR_REQUEST_PROMOTION) {
        round->step.is_final = true;
        round->chosen = call->topics;
        round->offsets = call->offsets;
        round->step.is_forced = call->is_forced;
        round->is_dry_run = round->warnings.lists_all = call->is_dry_run;
        round->lag_deadline_ns =
            call->is_dry_run ? 0 : call->arrived_ns + LAG_WAIT_MS * ESK_NS_PER_MS;
    }
    worker->served = call;
    worker->is_running = true;
    worker->due_ns = now_ns(worker) + ROUND_PERIOD_MS * ESK_NS_PER_MS;
    eski_round_start(round);
}

static bool reads_source(const struct esk_mirror *mirror) {
    return mirror->settings.phase <= ESK_MIRROR_PROMOTED;
}

/* A repeated promotion needs no round, and so succeeds without the source. */
static bool needs_round(const struct eski_mirror_worker *worker,
                        const struct esk_mirror_control_call *call) {
    if (call->request != ESK_MIRROR_REQUEST_PROMOTION) {
        return call->request == ESK_MIRROR_REQUEST_ROUND && reads_source(&worker->mirror);
    }
    bool has_work = call->topics.size == 0;
    for (struct esk_slice rest = call->topics, name; esk_mirror_list_next(&rest, &name);) {
        const struct esk_topic *topic = esk_catalogue_find(&worker->shard->catalogue, name);
        has_work |= topic == nullptr || esk_topic_is_following(topic);
    }
    return has_work && worker->mirror.settings.phase == ESK_MIRROR_FOLLOWING;
}

/* --- Workers --- */

static void take_settings(struct eski_mirror_worker *worker, const struct esk_mirror *mirror) {
    const struct esk_catalogue_mirror_defined *old = &worker->mirror.settings;
    if (mirror->payload != worker->mirror.payload) {
        worker->due_ns = 0;
        worker->is_source_outdated |=
            !reads_source(mirror) ||
            !esk_slice_equal(old->bootstrap_servers, mirror->settings.bootstrap_servers) ||
            !esk_slice_equal(old->credentials, mirror->settings.credentials);
        esk_block_release(worker->mirror.payload);
        esk_block_retain(mirror->payload);
    }
    if (mirror->following_count < worker->mirror.following_count) {
        worker->due_ns = 0; /* A client could take the name of a deleted copy. */
    }
    worker->mirror = *mirror;
    if (worker->is_source_outdated) {
        eski_mirror_report_clear(&worker->report);
    }
    if (worker->is_source_outdated && worker->is_running) {
        eski_round_cancel(&worker->round);
    } else if (worker->is_source_outdated) {
        esk_source_destroy(worker->source);
        worker->source = nullptr;
        worker->is_source_outdated = false;
    }
}

static void advance(struct eski_mirror_worker *worker) {
    struct esk_mirror_control_call *call;
    while ((call = first_call(worker)) != nullptr) {
        bool is_switching = call == worker->served && worker->round.promotion.table != nullptr;
        if (call != worker->served && !needs_round(worker, call)) {
            respond(worker, call, ESK_OK);
        } else if (has_waited(worker, call,
                              ESK_MIRROR_CONTROL_WAIT_MS + (is_switching ? SWITCH_WAIT_MS : 0))) {
            abandon(worker, call, ESK_ERR_UNAVAILABLE,
                    worker->report.error.code == ESK_ERR_UNAVAILABLE
                        ? worker->report.error.text
                        : "the source's metadata is still being copied; try again");
        } else {
            break;
        }
    }
    if (worker->is_running && worker->served == nullptr && call != nullptr &&
        call->request == ESK_MIRROR_REQUEST_PROMOTION) {
        eski_round_cancel(&worker->round); /* The promotion repeats all its steps. */
    }
    if (!worker->is_running && reads_source(&worker->mirror) &&
        now_ns(worker) >= (call != nullptr ? worker->retry_ns : worker->due_ns)) {
        start_round(worker, call);
    }
}

/* Frees the worker, unless its round must end first. */
static void retire(struct eski_mirror_worker *worker) {
    for (struct esk_mirror_control_call *call; (call = first_call(worker)) != nullptr;) {
        abandon(worker, call, ESK_ERR_NOT_LEADER,
                "the catalogue's leader has changed; repeat the request");
    }
    if (worker->is_running) {
        eski_round_cancel(&worker->round);
        return;
    }
    esk_list_remove(&worker->link);
    esk_source_destroy(worker->source);
    esk_block_release(worker->mirror.payload);
    eski_mirror_report_clear(&worker->report);
    free(worker);
}

static struct eski_mirror_worker *obtain_worker(struct eski_mirror_control *control, uint64_t id) {
    struct eski_mirror_worker *worker;
    for (struct esk_link *link = control->workers.next; link != &control->workers;
         link = link->next) {
        worker = ESK_CONTAINER(link, struct eski_mirror_worker, link);
        if (worker->mirror.settings.id == id) {
            return worker;
        }
    }
    worker = esk_alloc_zeroed(1, sizeof(*worker));
    worker->shard = control->shard;
    worker->report.complete_ns = now_ns(worker);
    esk_list_init(&worker->calls);
    esk_list_append(&control->workers, &worker->link);
    return worker;
}

static void tick(struct esk_timer *timer) {
    struct eski_mirror_control *control = ESK_CONTAINER(timer, struct eski_mirror_control, timer);
    struct esk_broker_shard *shard = control->shard;
    const struct esk_mirrors *mirrors = &shard->catalogue.mirrors;
    const struct esk_partition *log = esk_log_shard_find(shard->owned->log, ESK_CATALOGUE_GROUP);
    bool leads = !shard->stopping && esk_broker_ready(shard->broker) && log != nullptr &&
                 esk_partition_leads(log);
    for (struct esk_link *link = control->workers.next; link != &control->workers;) {
        struct eski_mirror_worker *worker = ESK_CONTAINER(link, struct eski_mirror_worker, link);
        link = link->next;
        if (!leads || esk_mirrors_find_id(mirrors, worker->mirror.settings.id) == nullptr) {
            retire(worker);
        }
    }
    bool has_failure = false;
    for (size_t i = 0; leads && i < mirrors->count; i++) {
        struct eski_mirror_worker *worker = obtain_worker(control, mirrors->all[i].settings.id);
        take_settings(worker, &mirrors->all[i]);
        advance(worker);
        has_failure |= eski_mirror_report_has_failure(&worker->report);
    }
    atomic_store(&shard->broker->has_failed_mirror, has_failure);
    if (!shard->stopping && (mirrors->count > 0 || !esk_list_empty(&control->workers))) {
        esk_timer_start(shard->loop, timer, esk_loop_now_ns(shard->loop) + TICK_MS * ESK_NS_PER_MS);
    }
}

void esk_mirror_control_notify(struct esk_broker_shard *shard) {
    if (shard->index != 0) {
        return;
    }
    struct eski_mirror_control *control = shard->broker->mirror_control;
    if (control == nullptr) {
        control = shard->broker->mirror_control = esk_alloc(sizeof(*control));
        *control = (struct eski_mirror_control){.shard = shard, .timer.run = tick};
        esk_list_init(&control->workers);
    }
    if (shard->stopping) {
        esk_timer_stop(shard->loop, &control->timer);
        tick(&control->timer);
    } else if (shard->catalogue.mirrors.count > 0) {
        esk_timer_start(shard->loop, &control->timer, esk_loop_now_ns(shard->loop));
    }
}

void esk_mirror_control_fini(struct esk_broker_shard *shard) {
    if (shard->index == 0) {
        free(shard->broker->mirror_control);
        shard->broker->mirror_control = nullptr;
    }
}

/* --- The RPC --- */

static struct esk_mirror_control_call *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct esk_mirror_control_call, rpc);
}

static void serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct esk_mirror_control_call *call = call_of(rpc);
    struct esk_broker_shard *shard = rpc->server;
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&shard->catalogue.mirrors, call->mirror_id);
    if (mirror == nullptr || shard->stopping || shard->index != 0) {
        esk_rpc_respond(rpc, mirror ? ESK_ERR_NOT_LEADER : eski_mirror_deleted(&rpc->error));
        return;
    }
    esk_mirror_control_notify(shard);
    struct eski_mirror_worker *worker =
        obtain_worker(shard->broker->mirror_control, call->mirror_id);
    take_settings(worker, mirror);
    call->arrived_ns = now_ns(worker);
    esk_list_append(&worker->calls, &call->link);
    if (!needs_round(worker, call)) {
        respond(worker, call, ESK_OK);
    }
}

static void expedite(struct esk_rpc *rpc) {
    abandon(obtain_worker(rpc->server->broker->mirror_control, call_of(rpc)->mirror_id),
            call_of(rpc), ESK_ERR_UNAVAILABLE, "a node is stopping; repeat the request");
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, call_of(rpc)->mirror_id);
    ESK_SERDE(serde, call_of(rpc)->request);
    ESK_SERDE(serde, call_of(rpc)->offsets);
    esk_serde_bytes(serde, &call_of(rpc)->topics);
    ESK_SERDE(serde, call_of(rpc)->is_dry_run);
    ESK_SERDE(serde, call_of(rpc)->is_forced);
}

static void serde_report(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_slice *warnings = &call_of(rpc)->warnings.texts;
    esk_serde_bytes(serde, warnings);
    esk_serde_require(serde, warnings->size == 0 || warnings->data[warnings->size - 1] == 0);
    esk_serde_bytes(serde, &call_of(rpc)->ends);
    esk_serde_bytes(serde, &call_of(rpc)->warnings.kinds);
    ESK_SERDE(serde, call_of(rpc)->has_failed);
}

const struct esk_rpc_kind esk_mirror_control_rpc = {
    .number = ESK_RPC_MIRROR_CONTROL,
    .size = sizeof(struct esk_mirror_control_call),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_report,
    .serve = serve,
    .expedite = expedite,
};
