/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue's state machine. Applying changes must be deterministic, so nothing here depends on
 * a clock, on memory addresses or on the order of a hash map (snapshots list topics by id). */
#include "catalogue/catalogue.h"

#include "base/list.h"
#include "catalogue/access/former_names.h"
#include "catalogue/access/removed_names.h"
#include "catalogue/kinds_private.h"
#include "catalogue/mirrors/mirrored_metadata.h"
#include "catalogue/placement/raft_groups_private.h"
#include "catalogue/topics/topics_private.h"
#include "model/feature_level.h"

void esk_catalogue_fini(struct esk_catalogue *catalogue) {
    eski_cluster_dissolve(catalogue);
    eski_topics_fini(catalogue);
    esk_owners_fini(&catalogue->owners);
    esk_group_settings_fini(&catalogue->group_settings);
    esk_broker_settings_fini(&catalogue->broker_settings);
    esk_client_quotas_fini(&catalogue->client_quotas);
    esk_silences_fini(&catalogue->silences);
    esk_subscriptions_fini(&catalogue->subscriptions);
    esk_producers_fini(&catalogue->producers);
    esk_keys_fini(&catalogue->keys);
    esk_acls_fini(&catalogue->acls);
    esk_mirrors_fini(&catalogue->mirrors);
    esk_tier_state_fini(&catalogue->tier_state);
    esk_schemas_fini(&catalogue->schemas);
}

static bool keeps_former_names(const struct esk_catalogue *catalogue) {
    return catalogue->nodes.count == 0 || catalogue->nodes.level >= ESK_LEVEL_FORMER_KEY_NAMES;
}

static enum esk_err apply_change(struct esk_catalogue *catalogue,
                                 const struct esk_catalogue_change *change,
                                 struct esk_topic_cursor *cursor, struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_OF_TOPICS:
        return eski_topics_apply(catalogue, change, cursor, error);
    case ESK_CATALOGUE_OF_MIRRORS:
        return esk_mirrors_apply(catalogue, change, cursor, error);
    case ESK_CATALOGUE_GROUP_OWNED:
        return esk_owners_apply_owned(&catalogue->owners, &change->group_owned, error);
    case ESK_CATALOGUE_GROUP_RELEASED:
        return esk_owners_apply_released(&catalogue->owners, change->group_released.group, error);
    case ESK_CATALOGUE_GROUP_SETTINGS:
        return esk_group_settings_apply(&catalogue->group_settings, &change->group_settings, error);
    case ESK_CATALOGUE_OF_QUOTAS:
        return esk_client_quotas_apply(&catalogue->client_quotas, change, error);
    case ESK_CATALOGUE_SILENCE_SET:
        return esk_silences_apply(&catalogue->silences, change, error);
    case ESK_CATALOGUE_METRICS_SUBSCRIBED:
        return esk_subscriptions_apply(&catalogue->subscriptions, change, error);
    case ESK_CATALOGUE_OF_PRODUCERS:
        return esk_producers_apply(&catalogue->producers, change, error);
    case ESK_CATALOGUE_OF_TIER:
        return esk_tier_state_apply(&catalogue->tier_state, change, error);
    case ESK_CATALOGUE_OF_KEYS:
        return esk_removed_names_apply(&catalogue->keys, &catalogue->acls, change,
                                       keeps_former_names(catalogue), error);
    case ESK_CATALOGUE_OF_MIRRORED:
        return esk_mirrored_metadata_apply(catalogue, change, error);
    case ESK_CATALOGUE_OF_SCHEMAS:
        return esk_schemas_apply(&catalogue->schemas, change, error);
    case ESK_CATALOGUE_OF_NODES:
        if (change->kind == ESK_CATALOGUE_NODE_REMOVED) {
            esk_broker_settings_remove_node(&catalogue->broker_settings, change->node_removed.node);
        }
        return esk_nodes_apply(&catalogue->nodes, change, error);
    case ESK_CATALOGUE_REVISED:
        return esk_fail(error, ESK_ERR_CORRUPT, "a revision of the catalogue is inside another");
    case ESK_CATALOGUE_GROUPS_PLACED:
        return eski_placements_apply(catalogue, change->groups_placed.placements, error);
    case ESK_CATALOGUE_REVISION_REACHED:
        catalogue->revision = change->revision_reached.revision;
        if (change->revision_reached.next_node > catalogue->nodes.next_id) {
            catalogue->nodes.next_id = change->revision_reached.next_node;
        }
        return ESK_OK;
    case ESK_CATALOGUE_CLUSTER_REFOUNDED:
        eski_cluster_dissolve(catalogue);
        catalogue->uuid =
            esk_uuid(change->cluster_refounded.uuid_high, change->cluster_refounded.uuid_low);
        esk_uuid_text(catalogue->uuid.bytes, catalogue->uuid_text);
        return ESK_OK;
    }
    eski_kind_misrouted(change);
}

struct esk_topic_cursor *esk_catalogue_shared(const struct esk_catalogue *catalogue,
                                              const struct esk_catalogue_change *change) {
    return change->kind == ESK_CATALOGUE_TOPIC_DEFINED
               ? esk_catalogue_topic(catalogue, change->topic_defined.topic_id)->cursor
               : nullptr;
}

static enum esk_err apply_revision(struct esk_catalogue *catalogue, struct esk_slice payload,
                                   const struct esk_catalogue_revised *revised,
                                   struct esk_topic_cursor *cursor, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    if (revised->change.size > 0) {
        struct esk_catalogue_change change;
        err = esk_catalogue_decode(revised->change, &change, error);
        if (err == ESK_OK) {
            err = apply_change(catalogue, &change, cursor, error);
        }
    }
    catalogue->revision++;
    if (err == ESK_OK) {
        err = eski_placements_apply(catalogue, revised->placements, error);
    }
    if (err == ESK_OK && catalogue->revised != nullptr) {
        catalogue->revised(catalogue, payload);
    }
    return err;
}

static enum esk_err apply_batch(struct esk_catalogue *catalogue, struct esk_slice batch,
                                struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (struct esk_reader reader = esk_reader(batch);
         err == ESK_OK && esk_reader_left(&reader) > 0;) {
        const struct esk_slice payload = esk_read_bytes(&reader, esk_read_u32(&reader));
        struct esk_catalogue_change change;
        if (reader.failed || esk_catalogue_decode(payload, &change, nullptr) != ESK_OK ||
            change.kind != ESK_CATALOGUE_REVISED || change.revised.batch.size > 0 ||
            change.revised.revision != catalogue->revision + 1) {
            return esk_fail(error, ESK_ERR_CORRUPT,
                            "a batch in the catalogue's log does not hold consecutive revisions");
        }
        err = apply_revision(catalogue, payload, &change.revised, nullptr, error);
    }
    return err;
}

enum esk_err esk_catalogue_apply(struct esk_catalogue *catalogue, struct esk_slice payload,
                                 struct esk_topic_cursor *cursor, struct esk_error *error) {
    struct esk_catalogue_change change;
    enum esk_err err = esk_catalogue_decode(payload, &change, error);
    if (err != ESK_OK) {
        return err;
    }
    if (change.kind != ESK_CATALOGUE_REVISED) {
        return apply_change(catalogue, &change, cursor, error);
    }
    if (change.revised.revision != catalogue->revision + 1) {
        return ESK_OK; /* Another proposal took this revision, or this is a duplicate. */
    }
    if (change.revised.batch.size > 0) {
        return apply_batch(catalogue, change.revised.batch, error);
    }
    return apply_revision(catalogue, payload, &change.revised, cursor, error);
}

void esk_catalogue_install_snapshot_begin(struct esk_catalogue *catalogue) {
    esk_schemas_retire(&catalogue->schemas);
    const struct esk_catalogue old = *catalogue;
    esk_keys_init(&catalogue->keys);
    catalogue->acls = (struct esk_acls){0};
    catalogue->schemas.gone = nullptr;
    catalogue->schemas.gone_subjects = nullptr;
    esk_catalogue_fini(catalogue);
    esk_catalogue_init(catalogue, old.first_topic_group);
    catalogue->revised = old.revised;
    catalogue->schemas.readers = old.schemas.readers;
    catalogue->schemas.gone = old.schemas.gone;
    catalogue->schemas.gone_subjects = old.schemas.gone_subjects;
    catalogue->keys = old.keys;
    esk_keys_install_snapshot_begin(&catalogue->keys);
    esk_acls_fini(&catalogue->acls);
    catalogue->acls = old.acls;
    esk_acls_install_snapshot_begin(&catalogue->acls);
}

void esk_catalogue_install_snapshot_end(struct esk_catalogue *catalogue) {
    esk_keys_install_snapshot_end(&catalogue->keys);
    esk_acls_install_snapshot_end(&catalogue->acls);
    size_t position = 0;
    void *topic;
    while (esk_map_next(&catalogue->by_name, &position, nullptr, &topic)) {
        esk_topic_serve(catalogue, topic, ((struct esk_topic *)topic)->groups.count);
    }
}

/* --- Raft group 0's state machine --- */

static enum esk_err machine_apply(struct esk_state_machine *machine, const struct esk_entry *entry,
                                  struct esk_error *error) {
    struct esk_catalogue *catalogue = ESK_CONTAINER(machine, struct esk_catalogue, machine);
    return esk_catalogue_apply(catalogue, entry->payload, nullptr, error);
}

static void machine_snapshot_sharing(
    struct esk_state_machine *machine, void (*emit)(void *context, struct esk_slice payload),
    void (*share)(void *context, struct esk_slice head, struct esk_block *rest), void *context) {
    struct esk_catalogue *catalogue = ESK_CONTAINER(machine, struct esk_catalogue, machine);
    eski_topics_snapshot(catalogue, emit, context);
    eski_cluster_snapshot(catalogue, emit, context);
    esk_mirrors_snapshot(catalogue, emit, context);
    esk_owners_snapshot(&catalogue->owners, emit, context);
    esk_group_settings_snapshot(&catalogue->group_settings, emit, context);
    esk_broker_settings_snapshot(&catalogue->broker_settings, emit, context);
    esk_client_quotas_snapshot(&catalogue->client_quotas, emit, context);
    esk_silences_snapshot(&catalogue->silences, emit, context);
    esk_subscriptions_snapshot(&catalogue->subscriptions, emit, context);
    esk_producers_snapshot(&catalogue->producers, emit, context);
    if (keeps_former_names(catalogue)) {
        esk_former_names_snapshot(&catalogue->keys, emit, context);
    }
    esk_keys_snapshot(&catalogue->keys, emit, context);
    esk_acls_snapshot(&catalogue->acls, emit, context);
    if (catalogue->nodes.count == 0 || catalogue->nodes.level >= ESK_LEVEL_REMOVED_NAMES) {
        esk_removed_names_snapshot(&catalogue->acls, emit, context);
    }
    esk_tier_state_snapshot(&catalogue->tier_state, emit, context);
    esk_schemas_snapshot(&catalogue->schemas, emit, share, context);
    esk_mirrored_metadata_snapshot(catalogue, emit, context);
}

static void machine_snapshot(struct esk_state_machine *machine,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    machine_snapshot_sharing(machine, emit, nullptr, context);
}

static void machine_clear(struct esk_state_machine *machine) {
    esk_catalogue_install_snapshot_begin(ESK_CONTAINER(machine, struct esk_catalogue, machine));
}

static void machine_restored(struct esk_state_machine *machine) {
    struct esk_catalogue *catalogue = ESK_CONTAINER(machine, struct esk_catalogue, machine);
    esk_catalogue_install_snapshot_end(catalogue);
    if (catalogue->revised != nullptr) {
        catalogue->revised(catalogue, esk_slice(nullptr, 0));
    }
}

static const struct esk_state_machine_ops machine_ops = {
    machine_apply, machine_snapshot, machine_clear, machine_restored, machine_snapshot_sharing};

void esk_catalogue_init(struct esk_catalogue *catalogue, uint64_t first_topic_group) {
    *catalogue = (struct esk_catalogue){
        .machine = {.ops = &machine_ops, .entry_kind = ESK_ENTRY_CATALOGUE},
        .next_group = first_topic_group,
        .first_topic_group = first_topic_group,
        .serving = esk_alloc(sizeof(struct esk_sorted_names)),
    };
    esk_nodes_init(&catalogue->nodes);
    esk_u64_map_init(&catalogue->placements);
    esk_map_init(&catalogue->by_name);
    esk_map_init(&catalogue->by_uuid);
    esk_u64_map_init(&catalogue->by_id);
    esk_owners_init(&catalogue->owners);
    esk_producers_init(&catalogue->producers);
    esk_keys_init(&catalogue->keys);
    esk_acls_init(&catalogue->acls);
    esk_schemas_init(&catalogue->schemas);
}

struct esk_block *esk_catalogue_payload(const struct esk_catalogue_change *change) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    esk_catalogue_encode(&payload, change);
    return esk_block_copy(esk_buffer_slice(&payload));
}
