/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the steps of a metadata round. Each step compares the source with the local state and writes
 * only the differences, so a round may end anywhere, and the next leader needs nothing from it. */
#include "broker/mirror/control/round_private.h"

#include "broker/mirror/metadata/steps.h"

#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>

#define CALL_TIMEOUT_MS 5000

static void table_queried(struct eski_mirror_table *table) {
    eski_round_release(ESK_CONTAINER(table, struct eski_round, table));
}

static void query_partitions(struct eski_round *round) {
    struct esk_error error;
    if (eski_mirror_table_list(&round->table, round->step.mirror_id, round->chosen, &error)) {
        round->error = error; /* A dry run also fails for a topic that the mirror lacks. */
        round->metadata = nullptr;
    } else if (!round->step.is_final) { /* A promotion asks while it waits for the copy. */
        round->holds++;
        eski_mirror_table_query(&round->table, table_queried);
    }
}

enum condition { ALWAYS, WITH_METADATA, IN_PROMOTION };

/* A step has `run` if it is in this folder, and otherwise `copy` (see step.h). */
static const struct {
    enum condition condition;
    void (*run)(struct eski_round *round);
    void (*copy)(struct esk_mirror_step *step);
} steps[] = {
    {ALWAYS, .run = eski_round_read_metadata},
    {WITH_METADATA, .run = eski_round_find_new_topics},
    /* A DENY must be in force before its topic is readable. */
    {WITH_METADATA, .copy = esk_mirror_sync_acls},
    {WITH_METADATA, .copy = esk_mirror_reserve_schema_ids},
    {WITH_METADATA, .run = eski_round_mirror_topics},
    {ALWAYS, .run = query_partitions},
    {WITH_METADATA, .run = eski_round_read_ends},
    {IN_PROMOTION, .run = eski_round_await_copy},
    {IN_PROMOTION, .run = eski_round_check_schema_ids},
    {WITH_METADATA, .run = eski_round_find_mirrored_groups},
    {WITH_METADATA, .run = eski_round_read_groups},
    {WITH_METADATA, .run = eski_round_read_unlisted_groups},
    {WITH_METADATA, .run = eski_round_find_unused_queues},
    {WITH_METADATA, .run = eski_round_mirror_queue_settings},
    {WITH_METADATA, .run = eski_round_mirror_commits},
    {WITH_METADATA, .run = eski_round_find_consumers},
    {WITH_METADATA, .copy = esk_mirror_sync_schemas},
    /* The source must have no new topics, partitions or records by now. */
    {IN_PROMOTION, .run = eski_round_read_metadata},
    {IN_PROMOTION, .run = eski_round_find_new_topics},
    {IN_PROMOTION, .copy = esk_mirror_sync_acls},
    {IN_PROMOTION, .run = eski_round_find_open_names},
    {IN_PROMOTION, .run = eski_round_mirror_topics},
    {IN_PROMOTION, .run = eski_round_read_ends},
    {IN_PROMOTION, .run = eski_round_overwrite_commits},
    {IN_PROMOTION, .run = eski_round_promote},
};

/* --- Warnings and errors --- */

#define FORMAT(text, format)                                                                       \
    do {                                                                                           \
        va_list arguments;                                                                         \
        va_start(arguments, format);                                                               \
        vsnprintf(text, sizeof(text), format, arguments);                                          \
        va_end(arguments);                                                                         \
    } while (0)

[[gnu::format(printf, 3, 4)]]
static void warn(struct esk_mirror_step *step, enum esk_mirror_warning kind, const char *format,
                 ...);

static void warn(struct esk_mirror_step *step, enum esk_mirror_warning kind, const char *format,
                 ...) {
    char text[ESK_ERROR_TEXT_BYTES];
    FORMAT(text, format);
    esk_mirror_warnings_add(&ESK_CONTAINER(step, struct eski_round, step)->warnings, kind, text);
}

void eski_round_fail(struct eski_round *round, enum esk_err err, const char *format, ...) {
    struct esk_error error = {.code = err};
    FORMAT(error.text, format);
    esk_mirror_warnings_add(&round->warnings, ESK_WARN_ERROR, error.text);
    if (round->error.code == ESK_OK) {
        round->error = error;
        round->is_transient = err == ESK_ERR_UNAVAILABLE;
    }
}

void eski_round_object(struct eski_round *round, enum esk_mirror_warning kind, const char *format,
                       ...) {
    char text[ESK_ERROR_TEXT_BYTES];
    FORMAT(text, format);
    if (round->step.is_final && !round->step.is_forced) {
        eski_round_fail(round, ESK_ERR_CONFLICT, "%s, " ESK_MIRROR_INSIST, text);
    } else {
        esk_mirror_warnings_add(&round->warnings, kind, text);
    }
}

static void object(struct esk_mirror_step *step, enum esk_mirror_warning kind, const char *text) {
    eski_round_object(ESK_CONTAINER(step, struct eski_round, step), kind, "%s", text);
}

/* --- Calls to the source --- */

static void call_ended(struct esk_source_call *ended) {
    struct eski_round_call *call = ESK_CONTAINER(ended, struct eski_round_call, call);
    struct eski_round *round = call->round;
    ended->done = nullptr;
    if (ended->error.code != ESK_OK) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "%s", ended->error.text);
    } else if (strcmp(ended->cluster_id, round->metadata_call.cluster_id) != 0) {
        eski_round_fail(round, ESK_ERR_CONFLICT,
                        "a broker of the source belongs to the other cluster %s; correct "
                        "bootstrap_servers or the source's advertised.listeners",
                        ended->cluster_id);
    } else {
        call->respond(call);
    }
    eski_round_release(round);
}

void eski_round_send(struct eski_round *round, struct eski_round_call *call) {
    if (round->is_cancelled) {
        return;
    }
    if (call->round == nullptr) {
        call->round = round;
        esk_list_append(&round->calls, &call->link);
    }
    call->call.timeout_ms = CALL_TIMEOUT_MS;
    call->call.done = call_ended;
    round->holds++;
    esk_source_send(round->step.source, &call->call);
}

/* `done` is nullptr unless the call is unfinished. */
static void cancel_call(struct eski_round *round, struct esk_source_call *call) {
    if (call->done != nullptr) {
        call->done = nullptr;
        esk_source_release(call);
        eski_round_release(round);
    }
}

/* --- The sequence of steps --- */

static void finish_step(struct eski_round *round) {
    for (struct esk_link *link; (link = esk_list_first(&round->calls)) != nullptr;) {
        esk_list_remove(link);
        esk_source_release(&ESK_CONTAINER(link, struct eski_round_call, link)->call);
    }
    round->step.state = nullptr;
    round->step.error = (struct esk_error){0};
}

static void run_next_step(struct esk_timer *timer) {
    struct eski_round *round = ESK_CONTAINER(timer, struct eski_round, timer);
    finish_step(round);
    if (round->next_step == countof(steps) || round->is_cancelled || eski_round_is_refused(round) ||
        (round->is_dry_run && round->next_step > 0 && round->metadata == nullptr)) {
        eski_operation_end(round->step.shard);
        round->done(round);
        return;
    }
    const bool holds[] = {[ALWAYS] = true,
                          [WITH_METADATA] = round->metadata != nullptr,
                          [IN_PROMOTION] = round->step.is_final};
    size_t index = round->next_step++;
    round->holds = 1;
    if (holds[steps[index].condition] && steps[index].run != nullptr) {
        steps[index].run(round);
    } else if (holds[steps[index].condition]) {
        round->holds++;
        steps[index].copy(&round->step);
    }
    eski_round_release(round);
}

void eski_round_release(struct eski_round *round) {
    struct esk_loop *loop = round->step.shard->loop;
    ESK_ASSERT(round->holds > 0);
    if (--round->holds == 0) {
        round->timer.run = run_next_step;
        esk_timer_start(loop, &round->timer, esk_loop_now_ns(loop));
    }
}

static void copy_ended(struct esk_mirror_step *step, enum esk_err err) {
    struct eski_round *round = ESK_CONTAINER(step, struct eski_round, step);
    step->cancel = nullptr;
    if (err != ESK_OK) {
        eski_round_fail(round, err == ESK_ERR_CONFLICT ? err : ESK_ERR_UNAVAILABLE, "%s",
                        step->error.text);
    }
    eski_round_release(round);
}

void *eski_round_allocate(struct eski_round *round, size_t count, size_t size) {
    return esk_arena_alloc_array(&round->arena, count > 0 ? count : 1, size);
}

/* Another release may have stored a pattern that this one refuses. The remaining patterns could
 * match what is excluded, so the round then goes on as if the source had not responded. */
static void compile_patterns(struct eski_round *round) {
    const struct esk_catalogue_mirror_defined *settings = &round->mirror.settings;
    struct esk_error error;
    if (esk_mirror_patterns_init(&round->topic_patterns, settings->topics, &error) != ESK_OK ||
        esk_mirror_patterns_init(&round->group_patterns, settings->groups, &error) != ESK_OK) {
        eski_round_fail(round, ESK_ERR_CONFLICT, "%s; change the mirror's patterns", error.text);
        round->next_step = 1; /* Skips eski_round_read_metadata. */
    }
}

void eski_round_start(struct eski_round *round) {
    struct esk_broker_shard *shard = round->step.shard;
    round->mirror = *esk_mirrors_find_id(&shard->catalogue.mirrors, round->step.mirror_id);
    esk_block_retain(round->mirror.payload);
    compile_patterns(round);
    round->chosen = esk_arena_copy(&round->arena, round->chosen);
    round->table = (struct eski_mirror_table){.shard = shard, .arena = &round->arena};
    round->metadata_call.timeout_ms = CALL_TIMEOUT_MS;
    round->step.arena = &round->arena;
    round->step.warn = warn;
    round->step.object = object;
    round->step.source_topics = &round->source_topics;
    round->step.topic_patterns = &round->topic_patterns;
    round->step.group_patterns = &round->group_patterns;
    round->step.done = copy_ended;
    esk_list_init(&round->calls);
    eski_operation_begin(shard);
    run_next_step(&round->timer);
}

void eski_round_cancel(struct eski_round *round) {
    void (*cancel)(struct esk_mirror_step *step) = round->step.cancel;
    round->is_cancelled = true;
    cancel_call(round, &round->metadata_call);
    for (struct esk_link *link = round->calls.next; link != &round->calls; link = link->next) {
        cancel_call(round, &ESK_CONTAINER(link, struct eski_round_call, link)->call);
    }
    round->step.cancel = nullptr;
    if (cancel != nullptr) {
        cancel(&round->step);
    }
}

void eski_round_fini(struct eski_round *round) {
    esk_source_release(&round->metadata_call);
    esk_map_fini(&round->source_topics);
    esk_map_fini(&round->unlisted_groups);
    esk_mirror_patterns_fini(&round->topic_patterns);
    esk_mirror_patterns_fini(&round->group_patterns);
    esk_block_release(round->mirror.payload);
    esk_buffer_fini(&round->promotion.topic_ids);
    esk_buffer_fini(&round->groups);
    esk_map_fini(&round->committing_groups);
    esk_map_fini(&round->used_groups);
    esk_buffer_fini(&round->unused_queues);
    esk_mirror_warnings_fini(&round->warnings);
    esk_arena_fini(&round->arena);
}
