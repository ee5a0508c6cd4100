/* SPDX-License-Identifier: Apache-2.0 */
/* A recovery runs twice. The first run is on an overlay that covers the data directory, and only
 * yields the plan. The second runs the same code on the disk. In both, the overlay covers the other
 * sources, so nothing can write to them.
 *
 *   collect the best replicas of all sources, if there are others (collector.c)
 *   start a broker that salvages or merges the replicas, adds what only the object store has, and
 *   reconciles them (reconcile.c)
 *
 * Before its first change, the second run records the plan's id and its number of kept offsets in
 * the file `declarations`, which keeps brokers from starting until the run has ended. What was lost
 * looks different after an interruption, so the id then stays valid for any plan that keeps as
 * much. */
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
    if (declarations->is_rehearsal && !*request->is_rehearsal) {
        esk_plan_note(collector->options.plan,
                      "This directory stops being a rehearsal, and takes over its original's "
                      "objects in tiered storage. To prevent that, keep --declare-copy.");
    }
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
    plan->accepted_id = request->accepted_id;
    collector.options.only_plans = only_plans;
    if (only_plans) {
        collector.options.log = nullptr; /* Its lines would report changes that are not made. */
        esk_overlay_cover(collector.platform, collector.folder, false);
    }
    enum esk_err err = run_steps(&collector, request);
    if (err == ESK_OK) { /* A failed broker may still use the overlay, until the process ends. */
        esk_overlay_destroy(collector.platform);
    }
    return err;
}

/* Returns the number of offsets that the newest declaration has accepted with this id, or
 * UINT64_MAX if it is another declaration. */
static uint64_t accepted_count(const char *declaration, const char *id) {
    ESK_CLEANUP_FREE char *prefix = esk_text_format(ESKI_RECOVERY_PREFIX "%s:", id);
    return strncmp(declaration, prefix, strlen(prefix)) == 0
               ? strtoull(declaration + strlen(prefix), nullptr, 10)
               : UINT64_MAX;
}

static enum esk_err apply(const struct esk_broker_options *options,
                          const struct esk_recover_request *request,
                          struct eski_declarations *declarations, uint64_t kept_count,
                          struct esk_error *error) {
    ESK_CLEANUP(esk_plan_fini) struct esk_recovery_plan repeated = {0};
    char text[ESKI_DECLARATION_BYTES];
    snprintf(text, sizeof(text), ESKI_RECOVERY_PREFIX "%s:%" PRIu64, request->accepted_id,
             kept_count);
    if (request->rehearsal != nullptr && !eski_declarations_have(declarations, text)) {
        eski_declarations_add(declarations, request->rehearsal);
    }
    eski_declarations_add(declarations, text);
    declarations->is_rehearsal = *request->is_rehearsal;
    if (!eski_declarations_are_unfinished(declarations)) {
        declarations->stage = ESKI_RESTORE_ACCEPTED;
    }
    enum esk_err err =
        eski_declarations_store(options->platform, options->data_folder, declarations, error);
    return err ? err : run(options, request, declarations, false, &repeated, error);
}

static enum esk_err plan_and_apply(const struct esk_broker_options *options,
                                   const struct esk_recover_request *request,
                                   struct esk_recovery_plan *plan, bool *is_applied,
                                   struct esk_error *error) {
    const char *accepted = request->accepted_id != nullptr ? request->accepted_id : "";
    struct eski_declarations declarations;
    char id[ESK_PLAN_ID_BYTES];
    enum esk_err err =
        eski_declarations_load(options->platform, options->data_folder, &declarations, error);
    const bool is_unfinished = eski_declarations_are_unfinished(&declarations);
    if (err == ESK_OK && is_unfinished && !eski_declarations_have_recovery(&declarations)) {
        return eski_declarations_check_finished(&declarations, options->data_folder, error);
    }
    const uint64_t earlier_count = accepted_count(declarations.texts[0], accepted);
    if (err != ESK_OK || (earlier_count != UINT64_MAX && !is_unfinished)) {
        return err ? err
                   : esk_fail(error, ESK_ERR_CONFLICT,
                              "the plan %s was applied before, so nothing has changed; start the "
                              "broker, or ask for a new plan",
                              accepted);
    }
    /* A repeated recovery stays the rehearsal that was accepted, even without the option. */
    *request->is_rehearsal =
        request->rehearsal != nullptr || (earlier_count != UINT64_MAX && declarations.is_rehearsal);
    const bool choices[] = {options->recovers_without_gap, options->recovers_without_uploads,
                            *request->is_rehearsal};
    esk_plan_bind(plan, choices, sizeof(choices));
    esk_plan_bind(plan, declarations.texts[0], strlen(declarations.texts[0]));
    err = run(options, request, &declarations, true, plan, error);
    esk_plan_id(plan, id);
    const uint64_t kept_count = esk_plan_count_kept(plan);
    if (err != ESK_OK || (strcmp(accepted, id) != 0 && kept_count < earlier_count)) {
        return err;
    }
    *is_applied = true;
    return apply(options, request, &declarations,
                 earlier_count != UINT64_MAX ? earlier_count : kept_count, error);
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
    err = err ? err : plan_and_apply(options, request, plan, is_applied, error);
    esk_file_close(lock);
    return err;
}
