/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the replica of each Raft group that a restore takes. The inventories give the best one by
 * term and index. The audits may then show that another one keeps more records (restore_plan.h).
 *
 * A resumed restore must make the same choices, although the collector's own files have changed.
 * The ranking depends only on the journals, which stay as they are. Each choice that differs from
 * it is stored, as an empty folder. */
#include "broker/lifecycle/copies/collector_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define CHOICE_FOLDER "%s/" ESKI_COLLECTED_PARTS_FOLDER "/choices/%016" PRIx64 "-%u/"

static void choose(struct eski_collector *collector, struct eski_choice *choice, size_t source) {
    collector->sources[choice->chosen].chosen_count--;
    choice->chosen = source;
    collector->sources[source].chosen_count++;
}

bool eski_is_chosen(const struct eski_collector *collector, const struct eski_source *source,
                    uint64_t group_id) {
    if (group_id == ESKI_INVENTORY_ALL_GROUPS) {
        return source->peer == nullptr || source->chosen_count > 0;
    }
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    return choice != nullptr && &collector->sources[choice->chosen] == source;
}

static enum esk_err refuse_malformed(const struct eski_collector *collector,
                                     const struct eski_copy_peer *peer) {
    return esk_fail(collector->error, ESK_ERR_VERSION,
                    "the node at %s has sent a malformed list of its replicas; run the same "
                    "release on all nodes",
                    peer->address);
}

/* --- Ranking the replicas by term and index --- */

static void add_source(struct eski_collector *collector, struct eski_source source) {
    size_t index = collector->source_count++;
    collector->sources[index] = source;
    for (size_t i = 0; i < source.inventory.replica_count; i++) {
        const struct eski_volume_replica *replica = &source.inventory.replicas[i];
        struct eski_choice *choice = esk_u64_map_get(&collector->choices, replica->group_id);
        if (replica->last_index == 0) {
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
    choice->is_salvaged_needed = intact == nullptr || salvaged_count > intact->voter_count / 2;
}

static void load_choice(struct eski_collector *collector, struct eski_choice *choice) {
    for (size_t i = 0; i < collector->source_count; i++) {
        char *path = esk_text_format(CHOICE_FOLDER, collector->declaring->folder, choice->group_id,
                                     collector->sources[i].node);
        if (choice->replicas[i] != nullptr && eski_collector_has_folder(collector, path)) {
            choose(collector, choice, i);
        }
        free(path);
    }
}

enum esk_err eski_choices_rank(struct eski_collector *collector) {
    struct eski_declaring *declaring = collector->declaring;
    add_source(collector, (struct eski_source){.node = declaring->layout.node,
                                               .inventory = declaring->inventory});
    for (size_t i = 0; i < declaring->peer_count; i++) {
        const struct eski_copy_peer *peer = &declaring->peers[i];
        const struct eski_copy_request request = {.verb = ESKI_COPY_INVENTORY};
        struct eski_source source = {.peer = peer, .node = peer->state.node};
        struct esk_serde serde = {.in = esk_reader(eski_collector_call(collector, peer, request)),
                                  .arena = &collector->arena};
        if (!eski_inventory_serde(&serde, &source.inventory)) {
            return refuse_malformed(collector, peer);
        }
        add_source(collector, source);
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
    const struct eski_declaring *declaring = collector->declaring;
    enum esk_err err = ESK_OK;
    bool has_any = false;
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->chosen != choice->best && err == ESK_OK) {
            char *path = esk_text_format(CHOICE_FOLDER, declaring->folder, choice->group_id,
                                         collector->sources[choice->chosen].node);
            err = eski_collector_make_folders(collector, path);
            has_any = true;
            free(path);
        }
    }
    return err == ESK_OK && has_any
               ? esk_path_sync_all(declaring->platform, declaring->folder, collector->error)
               : err;
}

/* --- Auditing all volumes at once --- */

void eski_choices_add_audits(struct eski_collector *collector, size_t index,
                             const struct eski_audits *audits) {
    for (size_t i = 0; i < audits->count; i++) {
        struct eski_choice *choice =
            esk_u64_map_get(&collector->choices, audits->items[i].group_id);
        if (choice != nullptr && (index == ESKI_COPY || choice->replicas[index] != nullptr)) {
            choice->audits[index] = &audits->items[i];
        }
    }
}

/* A replica that no other volume has can neither be repaired nor be deleted, so it is not read. */
static const char *own_folder_of(void *context, uint64_t group_id) {
    const struct eski_collector *collector = context;
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    bool has_others = false;
    for (size_t i = ESKI_OWN + 1; choice != nullptr && i < collector->source_count; i++) {
        has_others |= choice->replicas[i] != nullptr;
    }
    if (!has_others) {
        return nullptr;
    }
    if (choice->holds_own) {
        return collector->declaring->held_folder;
    }
    return collector->is_cleared && choice->chosen != ESKI_OWN
               ? nullptr
               : collector->declaring->groups_folder;
}

static enum esk_err audit_own(struct eski_collector *collector) {
    struct eski_declaring *declaring = collector->declaring;
    const struct eski_audit_scope scope = {declaring->folder, own_folder_of, collector};
    struct eski_audits audits;
    ESKI_CHOICES_EACH (choice, collector) {
        char *path = esk_text_format("%s/%016" PRIx64, declaring->held_folder, choice->group_id);
        choice->holds_own = collector->is_resumed && choice->chosen != ESKI_OWN &&
                            eski_collector_has_folder(collector, path);
        free(path);
    }
    esk_progress_begin("verifying its segments",
                       eski_inventory_segment_bytes(&declaring->inventory, &scope));
    enum esk_err err = eski_volume_audit(declaring, &scope, &audits, collector->error);
    esk_progress_end();
    eski_choices_add_audits(collector, ESKI_OWN, &audits);
    return err;
}

enum esk_err eski_choices_audit(struct eski_collector *collector) {
    struct eski_declaring *declaring = collector->declaring;
    struct eski_copy_request request = {.verb = ESKI_COPY_BEGIN_AUDIT};
    for (size_t i = 0; i < declaring->peer_count; i++) {
        eski_collector_call(collector, &declaring->peers[i], request);
    }
    enum esk_err err = audit_own(collector);
    request.verb = ESKI_COPY_AUDIT;
    for (size_t i = ESKI_OWN + 1; i < collector->source_count && err == ESK_OK; i++) {
        const struct eski_copy_peer *peer = collector->sources[i].peer;
        struct eski_audits audits = {0};
        struct esk_serde serde = {.in = esk_reader(eski_collector_call(collector, peer, request)),
                                  .arena = &collector->arena};
        if (!eski_audits_serde(&serde, &audits)) {
            return refuse_malformed(collector, peer);
        }
        eski_choices_add_audits(collector, i, &audits);
    }
    return err;
}

/* --- Deciding by the audits --- */

/* The collector's own replica makes room for the chosen one only if the donors have all of it. */
static void plan_group(struct eski_collector *collector, struct eski_choice *choice) {
    const uint32_t donors = ~(UINT32_C(1) << ESKI_OWN);
    struct eski_restore_plan plan;
    struct esk_buffer left = {0};
    eski_restore_plan_init(&plan, choice->audits);
    if (!collector->is_resumed) {
        choose(collector, choice, eski_restore_plan_choose(&plan, choice->best));
    }
    if (choice->chosen != ESKI_OWN) {
        eski_restore_plan_build(&plan, choice->chosen, donors, donors);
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
