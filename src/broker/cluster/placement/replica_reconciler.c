/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, configures and removes local replicas; see replica_reconciler_private.h. */
#include "broker/cluster/placement/replica_reconciler_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/placement/leader_reconciler_private.h"
#include "broker/core/coordinator_term.h"

#include <stdlib.h>

/* The most Raft groups reconciled per loop iteration. Each takes about 1 us. */
#define GROUPS_PER_ITERATION 256

struct eski_replica_reconciler {
    /* The groups whose files are being removed. No replica of them is created meanwhile. */
    struct esk_u64_map removing;
    unsigned passes;
    bool has_leftovers; /* A stop left files for the next start to remove. */
};

struct reconciliation_pass {
    struct esk_mail mail;
    struct esk_broker_shard *shard;
    struct eski_effect *effect; /* The catalogue effect that caused the pass, or nullptr. */
    struct esk_buffer groups;   /* The group ids, each a u64. */
    size_t position;
    struct esk_partition_spec *specs;
    struct esk_partition_creation creation;
};

struct eviction {
    struct esk_partition_removal removal;
    struct esk_broker_shard *shard;
    uint64_t group_ids[GROUPS_PER_ITERATION];
    bool sets_aside[GROUPS_PER_ITERATION];
};

void eski_replica_reconciler_init(struct esk_broker_shard *shard) {
    shard->owned->replica_reconciler =
        esk_alloc_zeroed(1, sizeof(*shard->owned->replica_reconciler));
    esk_u64_map_init(&shard->owned->replica_reconciler->removing);
}

void eski_replica_reconciler_fini(struct esk_broker_shard *shard) {
    esk_u64_map_fini(&shard->owned->replica_reconciler->removing);
    free(shard->owned->replica_reconciler);
}

bool eski_replica_removals_done(const struct esk_broker_shard *shard) {
    const struct eski_replica_reconciler *replica_reconciler = shard->owned->replica_reconciler;
    return replica_reconciler->passes == 0 && replica_reconciler->removing.count == 0 &&
           !replica_reconciler->has_leftovers;
}

/* --- Deriving a local replica's specification from the catalogue --- */

/* The replicas are sorted by node id, ascending or descending depending on the group id. The next
 * replica in this order succeeds a dead leader, so the successor is not always the same node. */
struct esk_configuration eski_placement_configuration(const struct esk_placement *placement) {
    struct esk_configuration configuration = {0};
    bool descends = __builtin_parityll(placement->group_id);
    for (uint32_t i = 0; i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        uint32_t rank = 0;
        for (uint32_t other = 0; other < placement->count; other++) {
            rank += other != i && !placement->replicas[other].is_leaving &&
                    (placement->replicas[other].node > replica->node) == descends;
        }
        if (!replica->is_leaving) {
            configuration.replicas[rank] = esk_replica_id(replica->node, replica->serial);
            configuration.learners |= (uint16_t)(!replica->votes << rank);
            configuration.count++;
        }
    }
    return configuration;
}

static struct esk_state_machine *offsets_machine(struct esk_broker_shard *owner,
                                                 uint64_t group_id) {
    uint64_t partition = group_id - ESK_FIRST_OFFSET_GROUP;
    return partition < owner->broker->options.offset_partitions
               ? &owner->owned->offsets[partition]->machine
               : nullptr;
}

bool eski_local_replica_spec(struct esk_broker_shard *owner, const struct esk_catalogue *catalogue,
                             uint64_t group_id, struct esk_partition_spec *spec) {
    const struct esk_placement placement = esk_catalogue_placement(catalogue, group_id);
    const struct esk_placed_replica *own = esk_placement_on(&placement, owner->broker->node);
    const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, group_id);
    *spec = (struct esk_partition_spec){.group_id = group_id,
                                        .restart_epoch = placement.restart_epoch,
                                        .gap_end_offset = placement.gap_end_offset,
                                        .machine = offsets_machine(owner, group_id)};
    if (topic != nullptr) {
        spec->settings = topic->config;
    }
    if (own != nullptr) {
        spec->replica = esk_replica_id(own->node, own->serial);
    }
    if (own != nullptr && (placement.is_initial || ESK_MUTATED(JOINER_FOUNDS))) {
        spec->initial_members = eski_placement_configuration(&placement);
        spec->campaigns_first = own == &placement.replicas[0];
    }
    return own != nullptr;
}

/* --- Reconciliation passes, which create, configure and remove local replicas --- */

static struct reconciliation_pass *pass_create(struct esk_broker_shard *shard,
                                               struct eski_effect *effect) {
    struct reconciliation_pass *reconciliation_pass =
        esk_alloc_zeroed(1, sizeof(*reconciliation_pass));
    reconciliation_pass->shard = shard;
    reconciliation_pass->effect = effect;
    esk_buffer_init(&reconciliation_pass->groups);
    if (effect != nullptr) {
        effect->holds++;
    }
    shard->owned->replica_reconciler->passes++;
    eski_operation_begin(shard);
    return reconciliation_pass;
}

static void pass_end(struct reconciliation_pass *reconciliation_pass) {
    if (reconciliation_pass->effect != nullptr) {
        eski_effect_release(reconciliation_pass->effect);
    }
    reconciliation_pass->shard->owned->replica_reconciler->passes--;
    eski_operation_end(reconciliation_pass->shard);
    esk_buffer_fini(&reconciliation_pass->groups);
    free(reconciliation_pass->specs);
    free(reconciliation_pass);
}

static void add_group(struct reconciliation_pass *reconciliation_pass, uint64_t group_id) {
    if (eski_owner(reconciliation_pass->shard->broker, group_id) == reconciliation_pass->shard) {
        esk_buffer_u64(&reconciliation_pass->groups, group_id);
    }
}

static void add_topic(struct reconciliation_pass *reconciliation_pass,
                      const struct esk_topic_groups *groups) {
    for (uint32_t p = 0; p < groups->count; p++) {
        add_group(reconciliation_pass, esk_partition_group(groups, p));
    }
}

static void reconcile_some(struct esk_mail *mail);

/* Reconciles the removed groups again, because a replica with a new id may have waited for the
 * removal. */
static void files_gone(struct esk_partition_removal *removal) {
    struct eviction *eviction = ESK_CONTAINER(removal, struct eviction, removal);
    struct esk_broker_shard *shard = eviction->shard;
    struct reconciliation_pass *reconciliation_pass = pass_create(shard, nullptr);
    shard->owned->replica_reconciler->has_leftovers |= removal->incomplete;
    for (size_t i = 0; i < removal->count && !removal->incomplete; i++) {
        uint64_t group_id = eviction->group_ids[i];
        struct esk_state_machine *machine = offsets_machine(shard, group_id);
        esk_u64_map_remove(&shard->owned->replica_reconciler->removing, group_id);
        if (machine != nullptr) {
            machine->ops->clear(machine);
        }
        if (esk_catalogue_has_raft_group(&shard->catalogue, group_id)) {
            add_group(reconciliation_pass, group_id);
        }
    }
    free(eviction);
    eski_operation_end(shard);
    eski_post(shard, &reconciliation_pass->mail, reconcile_some);
}

/* Returns whether the pass already creates the group. One entry may place a group twice. */
static bool is_to_be_made(const struct reconciliation_pass *reconciliation_pass,
                          uint64_t group_id) {
    for (size_t i = 0; i < reconciliation_pass->creation.count; i++) {
        if (reconciliation_pass->specs[i].group_id == group_id) {
            return true;
        }
    }
    return false;
}

static void reconcile_group(struct reconciliation_pass *reconciliation_pass, uint64_t group_id,
                            struct eviction *eviction) {
    struct esk_broker_shard *shard = reconciliation_pass->shard;
    struct esk_partition_spec *spec =
        &reconciliation_pass->specs[reconciliation_pass->creation.count];
    struct esk_partition *partition = esk_log_shard_find(shard->owned->log, group_id);
    eski_leader_reconciler_mark(shard, group_id);
    enum eski_catalogue_trust trust = eski_catalogue_trust(shard->broker);
    if (group_id == ESK_CATALOGUE_GROUP ||
        esk_u64_map_get(&shard->owned->replica_reconciler->removing, group_id) ||
        trust == ESKI_CATALOGUE_UNTRUSTED) {
        return;
    }
    bool is_wanted = eski_local_replica_spec(shard, &shard->catalogue, group_id, spec);
    if (partition == nullptr && is_wanted) {
        spec->is_lost = trust != ESKI_CATALOGUE_TRUSTED && !ESK_MUTATED(LOST_REPLICA_FOUNDS);
        reconciliation_pass->creation.count += !is_to_be_made(reconciliation_pass, group_id);
    } else if (is_wanted && esk_partition_replica(partition) == spec->replica) {
        if (spec->machine == nullptr) {
            esk_partition_configure(partition, &spec->settings);
        }
    } else if (partition != nullptr || !esk_catalogue_has_raft_group(&shard->catalogue, group_id)) {
        enum eski_eviction how =
            partition != nullptr ? eski_replacement_decide(shard, partition) : ESKI_EVICT_DELETE;
        if (how != ESKI_EVICT_LATER) {
            eviction->sets_aside[eviction->removal.count] = how == ESKI_EVICT_SET_ASIDE;
            eviction->group_ids[eviction->removal.count++] = group_id;
            esk_u64_map_put(&shard->owned->replica_reconciler->removing, group_id, eviction);
        }
    }
}

static void replicas_made(struct esk_partition_creation *creation) {
    struct reconciliation_pass *reconciliation_pass =
        ESK_CONTAINER(creation, struct reconciliation_pass, creation);
    eski_post(reconciliation_pass->shard, &reconciliation_pass->mail, reconcile_some);
}

static void reconcile_some(struct esk_mail *mail) {
    struct reconciliation_pass *reconciliation_pass =
        ESK_CONTAINER(mail, struct reconciliation_pass, mail);
    struct esk_broker_shard *shard = reconciliation_pass->shard;
    size_t count =
        (reconciliation_pass->groups.size - reconciliation_pass->position) / sizeof(uint64_t);
    if (count == 0) {
        pass_end(reconciliation_pass);
        return;
    }
    count = ESK_MIN(count, GROUPS_PER_ITERATION);
    reconciliation_pass->specs =
        esk_realloc(reconciliation_pass->specs, count * sizeof(*reconciliation_pass->specs));
    reconciliation_pass->creation =
        (struct esk_partition_creation){.specs = reconciliation_pass->specs, .done = replicas_made};
    struct eviction *eviction = esk_alloc(sizeof(*eviction));
    eviction->shard = shard;
    eviction->removal = (struct esk_partition_removal){
        .group_ids = eviction->group_ids, .sets_aside = eviction->sets_aside, .done = files_gone};
    for (size_t i = 0; i < count; i++, reconciliation_pass->position += sizeof(uint64_t)) {
        reconcile_group(
            reconciliation_pass,
            esk_load_u64(reconciliation_pass->groups.data + reconciliation_pass->position),
            eviction);
    }
    if (eviction->removal.count > 0) {
        eski_operation_begin(shard);
        esk_log_shard_remove_partitions(shard->owned->log, &eviction->removal);
        esk_coordinator_terms_update(shard);
    } else {
        free(eviction);
    }
    if (reconciliation_pass->creation.count > 0) {
        esk_log_shard_create_partitions(shard->owned->log, &reconciliation_pass->creation);
    } else {
        replicas_made(&reconciliation_pass->creation);
    }
}

/* Adds the groups that should exist, the groups that do exist, and the groups of deleted topics,
 * whose files a crash may have left. */
static void add_everything(struct reconciliation_pass *reconciliation_pass) {
    const struct esk_catalogue *catalogue = &reconciliation_pass->shard->catalogue;
    for (uint64_t id = 0; id < catalogue->first_topic_group; id++) {
        add_group(reconciliation_pass, id);
    }
    size_t position = 0;
    void *topic;
    while (esk_u64_map_next(&catalogue->by_id, &position, nullptr, &topic)) {
        add_topic(reconciliation_pass, &((struct esk_topic *)topic)->groups);
    }
    position = 0;
    for (struct esk_partition *partition;
         (partition = esk_log_shard_next_partition(reconciliation_pass->shard->owned->log,
                                                   &position)) != nullptr;) {
        if (!esk_catalogue_has_raft_group(catalogue, esk_partition_group_id(partition))) {
            add_group(reconciliation_pass, esk_partition_group_id(partition));
        }
    }
}

void eski_replica_reconcile_all(struct esk_broker_shard *shard) {
    struct reconciliation_pass *reconciliation_pass = pass_create(shard, nullptr);
    add_everything(reconciliation_pass);
    reconcile_some(&reconciliation_pass->mail);
}

void eski_replica_reconcile(struct esk_broker_shard *shard, uint64_t group_id) {
    struct reconciliation_pass *reconciliation_pass = pass_create(shard, nullptr);
    add_group(reconciliation_pass, group_id);
    eski_post(shard, &reconciliation_pass->mail, reconcile_some);
}

void eski_replica_reconciler_apply(struct eski_effect *effect) {
    struct reconciliation_pass *reconciliation_pass = pass_create(effect->shard, effect);
    if (effect->is_snapshot_install) {
        add_everything(reconciliation_pass);
    } else if (effect->groups.count > 0) {
        add_topic(reconciliation_pass, &effect->groups);
    } else if (effect->entry.kind == ESK_CATALOGUE_MIRROR_SWITCHED) {
        struct esk_reader ids = esk_reader(effect->entry.mirror_switched.topics);
        while (esk_reader_left(&ids) > 0) {
            const struct esk_topic *topic =
                esk_catalogue_topic(&effect->shard->catalogue, esk_read_u64(&ids));
            if (topic != nullptr) {
                add_topic(reconciliation_pass, &topic->groups);
            }
        }
    } else if (esk_change_sets_topic_defaults(&effect->entry)) {
        size_t position = 0;
        void *topic; /* The cluster's defaults may change the configuration of any topic. */
        while (esk_map_next(&effect->shard->catalogue.by_name, &position, nullptr, &topic)) {
            add_topic(reconciliation_pass, &((struct esk_topic *)topic)->groups);
        }
    } else {
        struct esk_reader reader = esk_reader(effect->placements);
        for (struct esk_placement placement; esk_placement_read(&reader, &placement);) {
            add_group(reconciliation_pass, placement.group_id);
        }
    }
    reconcile_some(&reconciliation_pass->mail);
}
