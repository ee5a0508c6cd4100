/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the replica of each Raft group that a recovery takes. The inventories give the best one
 * by term and index. The audits may then show that another one keeps more records (restore_plan.h).
 *
 * A resumed recovery must make the same choices, although the collector's own files have changed.
 * The ranking depends only on the journals, which stay as they are. Each choice that differs from
 * it is stored, as an empty folder. */
#include "broker/lifecycle/copies/collector_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define CHOICE_FOLDER "%s/" ESKI_COLLECTED_PARTS_FOLDER "/choices/%016" PRIx64 "-%zu/"

static void choose(struct eski_collector *collector, struct eski_choice *choice, size_t source) {
    collector->sources[choice->chosen].chosen_count--;
    choice->chosen = source;
    collector->sources[source].chosen_count++;
}

bool eski_is_chosen(const struct eski_collector *collector, size_t source, uint64_t group_id) {
    if (group_id == ESKI_INVENTORY_ALL_GROUPS) {
        return source == ESKI_OWN || collector->sources[source].chosen_count > 0;
    }
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    return choice != nullptr && choice->chosen == source;
}

/* --- Ranking the replicas by term and index --- */

static void add_replicas(struct eski_collector *collector, size_t index) {
    const struct eski_inventory *inventory = &collector->sources[index].inventory;
    for (size_t i = 0; i < inventory->replica_count; i++) {
        const struct eski_volume_replica *replica = &inventory->replicas[i];
        struct eski_choice *choice = esk_u64_map_get(&collector->choices, replica->group_id);
        if (replica->last_index == 0 || replica->is_left_out) {
            continue;
        }
        if (choice == nullptr) {
            choice = esk_arena_alloc_array(&collector->arena, 1, sizeof(*choice));
            *choice = (struct eski_choice){.group_id = replica->group_id};
            esk_u64_map_put(&collector->choices, replica->group_id, choice);
        }
        choice->replicas[index] = replica;
    }
}

static void rank(struct eski_choice *choice) {
    const struct eski_volume_replica *intact = nullptr, *salvaged = nullptr;
    size_t intact_source = 0, salvaged_source = 0;
    uint32_t salvaged_count = 0;
    for (size_t i = 0; i < ESK_NODES_MAX; i++) {
        const struct eski_volume_replica *replica = choice->replicas[i];
        if (replica == nullptr) {
            continue;
        }
        const struct eski_volume_replica **best = replica->may_be_salvaged ? &salvaged : &intact;
        salvaged_count += replica->may_be_salvaged;
        if (*best == nullptr || eski_volume_replica_is_better(replica, *best)) {
            *best = replica;
            *(replica->may_be_salvaged ? &salvaged_source : &intact_source) = i;
        }
    }
    bool takes_salvaged =
        salvaged != nullptr &&
        (intact == nullptr || eski_salvaged_replica_is_needed(salvaged, salvaged_count, intact));
    choice->best = choice->chosen = takes_salvaged ? salvaged_source : intact_source;
}

static void load_choice(struct eski_collector *collector, struct eski_choice *choice) {
    for (size_t i = 0; i < collector->source_count; i++) {
        char *path = esk_text_format(CHOICE_FOLDER, collector->folder, choice->group_id, i);
        if (choice->replicas[i] != nullptr && eski_has_folder(collector->platform, path)) {
            choose(collector, choice, i);
        }
        free(path);
    }
}

enum esk_err eski_choices_rank(struct eski_collector *collector) {
    for (size_t i = 0; i < collector->source_count; i++) {
        add_replicas(collector, i);
    }
    ESKI_CHOICES_EACH (choice, collector) {
        rank(choice);
        collector->sources[choice->chosen].chosen_count++;
        if (collector->is_resumed) {
            load_choice(collector, choice);
        }
    }
    return ESK_OK;
}

enum esk_err eski_choices_store(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    bool has_any = false;
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->chosen != choice->best && err == ESK_OK) {
            char *path =
                esk_text_format(CHOICE_FOLDER, collector->folder, choice->group_id, choice->chosen);
            err = eski_collector_make_folders(collector, path);
            has_any = true;
            free(path);
        }
    }
    return err == ESK_OK && has_any
               ? esk_path_sync_all(collector->platform, collector->folder, collector->error)
               : err;
}

/* --- Auditing all sources --- */

static const char *folder_of(void *context, uint64_t group_id) {
    const struct eski_audit_scope *scope = context;
    const struct eski_collector *collector = scope->collector;
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    if (choice == nullptr || choice->replicas[scope->source] == nullptr) {
        return nullptr;
    }
    if (scope->source == ESKI_OWN && choice->holds_own) {
        return collector->held_folder;
    }
    return scope->source == ESKI_OWN && collector->is_cleared && choice->chosen != ESKI_OWN
               ? nullptr
               : collector->sources[scope->source].groups_folder;
}

enum esk_err eski_choices_audit(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    ESKI_CHOICES_EACH (choice, collector) {
        char *path = esk_text_format("%s/%016" PRIx64, collector->held_folder, choice->group_id);
        choice->holds_own = collector->is_resumed && choice->chosen != ESKI_OWN &&
                            eski_has_folder(collector->platform, path);
        free(path);
    }
    for (size_t i = 0; i < collector->source_count && err == ESK_OK; i++) {
        const struct eski_audit_scope scope = {i, collector->sources[i].folder, folder_of,
                                               collector};
        err = eski_source_audit(scope, i, "verifying the segments of its sources");
    }
    return err;
}

/* --- Deciding by the audits --- */

/* The collector's own replica makes room for the chosen one only if the others have all of it. */
static void plan_group(struct eski_collector *collector, struct eski_choice *choice) {
    const uint32_t others = ~(UINT32_C(1) << ESKI_OWN);
    struct eski_restore_plan plan;
    struct esk_buffer left = {0};
    eski_restore_plan_init(&plan, choice->audits);
    if (!collector->is_resumed) {
        choose(collector, choice, eski_restore_plan_choose(&plan, choice->best));
    }
    if (choice->chosen != ESKI_OWN) {
        eski_restore_plan_build(&plan, choice->chosen, others, others);
        eski_restore_plan_list_left(&plan, ESKI_OWN, &left);
        choice->holds_own |= left.size > 0;
    }
    eski_restore_plan_build(&plan, choice->chosen, UINT32_MAX, UINT32_MAX);
    const struct eski_piece *pieces = (const void *)plan.pieces.data;
    for (size_t i = 0; i < plan.pieces.size / sizeof(*pieces); i++) {
        collector->extension_bytes += pieces[i].extends ? pieces[i].part.bytes : 0;
    }
    esk_buffer_fini(&left);
    eski_restore_plan_fini(&plan);
}

enum esk_err eski_choices_plan(struct eski_collector *collector) {
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->audits[choice->chosen] != nullptr) {
            plan_group(collector, choice);
        }
    }
    return ESK_OK;
}
