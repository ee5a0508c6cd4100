/* SPDX-License-Identifier: Apache-2.0 */
/* A recovery runs twice. The first run is on an overlay that covers the data directory, and only
 * yields the plan. The second runs the same code on the disk. In both, the overlay covers the other
 * sources, so nothing can write to them.
 *
 *   collect the best replicas of all sources, if there are others (collector.c)
 *   start a broker that salvages or merges the replicas, adds what only the object store has, and
 *   reconciles them (reconcile.c)
 *
 * The second run must arrive at the first one's plan, or else stops before it opens the journals.
 *
 * Before its first change, the second run records its acceptance in the file `declarations`, which
 * keeps brokers from starting until the run has ended. What was lost looks different after an
 * interruption, so the id then stays valid for any plan with the same options, partitions and kept
 * offsets. */
#include "broker/lifecycle/copies/recover.h"

#include "broker/cluster/integrity/node_state.h"
#include "broker/lifecycle/copies/collector_private.h"
#include "broker/lifecycle/reconcile_private.h"
#include "broker/lifecycle/start.h"
#include "platform/overlay.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define OVERLAY_MEMORY_SHARE 8

enum esk_err eski_collector_record(struct eski_collector *collector,
                                   enum eski_restore_stage stage) {
    collector->declarations->stage = stage;
    return eski_declarations_store(collector->platform, collector->folder, collector->declarations,
                                   collector->error);
}

static enum esk_err run_broker(struct eski_collector *collector) {
    struct esk_broker_options options = collector->options;
    struct esk_broker *broker = nullptr;
    options.founds_new_cluster = true;
    options.is_restored = collector->declarations->stage == ESKI_RESTORE_COLLECTED;
    enum esk_err err =
        options.is_restored
            ? eski_node_state_remove(collector->platform, collector->folder, collector->error)
            : ESK_OK;
    if (err != ESK_OK || options.only_plans) {
        return err ? err : esk_broker_salvage(&options, collector->error);
    }
    err = esk_broker_start(&options, &broker, collector->error);
    return err ? err : esk_broker_stop(broker, collector->error);
}

/* An empty directory first gets its journals, so that an interruption leaves a readable one. */
static enum esk_err found_if_empty(const struct eski_collector *collector) {
    struct esk_broker_options options = collector->options;
    options.only_plans = false;
    options.salvages_source = true;
    return eski_layout_load(collector->platform, collector->folder, &(struct eski_layout){0},
                            collector->error) == ESK_ERR_NOT_FOUND
               ? esk_broker_salvage(&options, collector->error)
               : ESK_OK;
}

static enum esk_err run_steps(struct eski_collector *collector,
                              const struct esk_recover_request *request) {
    struct eski_declarations *declarations = collector->declarations;
    enum esk_err err = eski_lost_meta_rebuild(collector, collector->folder);
    if (err == ESK_OK &&
        (declarations->stage == ESKI_RESTORE_COLLECTING ||
         (declarations->stage != ESKI_RESTORE_COLLECTED && request->source_count > 0))) {
        err = eski_collector_run(collector, request);
    }
    if (err == ESK_OK && declarations->stage == ESKI_RESTORE_COLLECTED) {
        err = eski_held_replicas_set_aside(collector);
    } else if (err == ESK_OK && collector->options.tier != nullptr) {
        err = found_if_empty(collector);
    }
    err = err ? err : run_broker(collector);
    err = err ? err : eski_collector_remove_folder(collector, ESKI_COLLECTED_PARTS_FOLDER);
    declarations->moved_count = 0;
    err = err ? err : eski_collector_record(collector, ESKI_RESTORE_NONE);
    if (err == ESK_OK) {
        eski_resumed_logs_forget(collector->platform, collector->folder);
    }
    return err;
}

static enum esk_err run(const struct esk_broker_options *options,
                        const struct esk_recover_request *request,
                        const struct eski_declarations *declarations, bool only_plans,
                        struct esk_recovery_plan *plan, struct esk_error *error) {
    ESK_CLEANUP_FREE char *spill = esk_text_format("%s/overlay.tmp", options->data_folder);
    ESK_CLEANUP_FREE char *groups = esk_text_format("%s/groups", options->data_folder);
    ESK_CLEANUP_FREE char *held = esk_text_format("%s/" ESKI_HELD_FOLDER, options->data_folder);
    struct eski_declarations own = *declarations;
    struct eski_collector collector = {
        .options = *options,
        .platform = esk_overlay_create(options->platform,
                                       options->memory_bytes / OVERLAY_MEMORY_SHARE, spill),
        .folder = options->data_folder,
        .groups_folder = groups,
        .held_folder = held,
        .declarations = &own,
        .error = error};
    collector.options.platform = collector.platform;
    collector.options.plan = plan;
    collector.options.only_plans = only_plans;
    if (only_plans) {
        collector.options.log = nullptr; /* Its lines would report changes that are not made. */
        esk_overlay_cover(collector.platform, collector.folder, false);
    }
    if (!eski_declarations_are_unfinished(declarations)) { /* As apply does on the disk. */
        eski_resumed_logs_forget(collector.platform, collector.folder);
    }
    enum esk_err err = run_steps(&collector, request);
    if (err == ESK_OK) { /* A failed broker may still use the overlay, until the process ends. */
        esk_overlay_destroy(collector.platform);
    }
    return err;
}

/* --- Accepting a plan --- */

/* The values are stored on disk. */
enum term : uint8_t {
    TERM_NO_GAP = 1,
    TERM_WITHOUT_UPLOADS = 2,
    TERM_REHEARSAL = 4,
    TERM_MAY_LACK_SUCCESSOR = 8, /* Unlike the options, a repeated plan may drop this one. */
};

/* What a repeated plan must agree with. */
struct acceptance {
    uint64_t terms; /* A set of enum term. */
    uint64_t kept_hash;
};

/* Returns false unless the declaration is that of the plan `id`, which may be nullptr. */
static bool parse_acceptance(const char *declaration, const char *id, struct acceptance *accepted) {
    ESK_CLEANUP_FREE char *prefix =
        esk_text_format(ESKI_RECOVERY_PREFIX "%s:", id != nullptr ? id : "");
    char *rest;
    if (strncmp(declaration, prefix, strlen(prefix)) != 0) {
        return false;
    }
    accepted->terms = strtoull(declaration + strlen(prefix), &rest, 16);
    accepted->kept_hash = *rest == ':' ? strtoull(rest + 1, nullptr, 16) : 0;
    return true;
}

/* Adds what does not come from a run, before `declarations` changes. */
static void begin_plan(const struct esk_recover_request *request,
                       const struct eski_declarations *declarations, uint64_t terms,
                       struct esk_recovery_plan *plan) {
    plan->accepted_id = request->accepted_id;
    esk_plan_bind(plan, &terms, sizeof(terms));
    esk_plan_bind(plan, declarations->texts[0], strlen(declarations->texts[0]));
    if (declarations->is_rehearsal && !*request->is_rehearsal) {
        esk_plan_note(plan, "This directory stops being a rehearsal, and takes over its original's "
                            "objects in tiered storage. To prevent that, keep --declare-copy.");
    }
}

static enum esk_err apply(const struct esk_broker_options *options,
                          const struct esk_recover_request *request,
                          struct eski_declarations *declarations, struct acceptance accepted,
                          struct esk_recovery_plan *plan, struct esk_error *error) {
    char text[ESKI_DECLARATION_BYTES];
    snprintf(text, sizeof(text), ESKI_RECOVERY_PREFIX "%s:%" PRIx64 ":%" PRIx64,
             request->accepted_id, accepted.terms, accepted.kept_hash);
    if (request->rehearsal != nullptr && !eski_declarations_have(declarations, text)) {
        eski_declarations_add(declarations, request->rehearsal);
    }
    eski_declarations_add(declarations, text);
    declarations->is_rehearsal = *request->is_rehearsal;
    if (!eski_declarations_are_unfinished(declarations)) {
        eski_resumed_logs_forget(
            options->platform,
            options->data_folder); /* A crash may have left an earlier recovery's. */
        declarations->stage = ESKI_RESTORE_ACCEPTED;
    }
    enum esk_err err =
        eski_declarations_store(options->platform, options->data_folder, declarations, error);
    return err ? err : run(options, request, declarations, false, plan, error);
}

static enum esk_err plan_and_apply(struct esk_broker_options options,
                                   const struct esk_recover_request *request,
                                   struct esk_recovery_plan *plan, bool *is_applied,
                                   struct esk_error *error) {
    ESK_CLEANUP(esk_plan_fini) struct esk_recovery_plan on_disk = {0};
    struct eski_declarations declarations;
    struct acceptance accepted = {0};
    char id[ESK_PLAN_ID_BYTES];
    enum esk_err err =
        eski_declarations_load(options.platform, options.data_folder, &declarations, error);
    const bool is_unfinished = eski_declarations_are_unfinished(&declarations);
    if (err == ESK_OK && is_unfinished && !eski_declarations_have_recovery(&declarations)) {
        return eski_declarations_check_finished(&declarations, options.data_folder, error);
    }
    const bool is_repeated =
        parse_acceptance(declarations.texts[0], request->accepted_id, &accepted);
    if (err != ESK_OK || (is_repeated && !is_unfinished)) {
        return err ? err
                   : esk_fail(error, ESK_ERR_CONFLICT,
                              "the plan %s was applied before, so nothing has changed; start the "
                              "broker, or ask for a new plan",
                              request->accepted_id);
    }
    /* A repeated recovery has the options that were accepted, even if they are not given again. */
    options.recovers_without_gap |= (accepted.terms & TERM_NO_GAP) != 0;
    options.recovers_without_uploads |= (accepted.terms & TERM_WITHOUT_UPLOADS) != 0;
    *request->is_rehearsal =
        request->rehearsal != nullptr || (accepted.terms & TERM_REHEARSAL) != 0;
    uint64_t terms = (options.recovers_without_gap ? TERM_NO_GAP : 0u) |
                     (options.recovers_without_uploads ? TERM_WITHOUT_UPLOADS : 0u) |
                     (*request->is_rehearsal ? TERM_REHEARSAL : 0u);
    begin_plan(request, &declarations, terms, plan);
    begin_plan(request, &declarations, terms, &on_disk);
    err = run(&options, request, &declarations, true, plan, error);
    if (err != ESK_OK || request->accepted_id == nullptr) {
        return err;
    }
    esk_plan_id(plan, id);
    terms |= plan->may_lack_successor ? TERM_MAY_LACK_SUCCESSOR : 0u;
    if (is_repeated) {
        *is_applied =
            (terms & ~accepted.terms) == 0 && esk_plan_hash_kept(plan) == accepted.kept_hash;
    } else {
        *is_applied = strcmp(request->accepted_id, id) == 0;
        accepted = (struct acceptance){terms, esk_plan_hash_kept(plan)};
    }
    on_disk.required_id = id;
    return *is_applied ? apply(&options, request, &declarations, accepted, &on_disk, error)
                       : ESK_OK;
}

enum esk_err esk_recover(const struct esk_broker_options *options,
                         const struct esk_recover_request *request, struct esk_recovery_plan *plan,
                         bool *is_applied, struct esk_error *error) {
    struct esk_file *lock = nullptr;
    *is_applied = false;
    enum esk_err err = eski_source_lock(options->platform, options->data_folder, &lock, error);
    if (err == ESK_OK && lock == nullptr && request->accepted_id != nullptr) {
        err = eski_layout_lock(options->platform, options->data_folder, &lock, error);
    }
    err = err ? err : plan_and_apply(*options, request, plan, is_applied, error);
    esk_file_close(lock);
    return err;
}
