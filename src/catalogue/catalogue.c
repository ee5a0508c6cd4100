/* SPDX-License-Identifier: Apache-2.0 */
/* Applying changes must end in the same state everywhere: nothing here depends on a clock, on
 * memory addresses or on the order of a hash map (snapshots list topics by id). */
#include "catalogue/catalogue.h"

#include "base/list.h"
#include "catalogue/topics_private.h"

void esk_catalogue_fini(struct esk_catalogue *catalogue) {
    eski_topics_fini(catalogue);
    esk_owners_fini(&catalogue->owners);
    esk_producers_fini(&catalogue->producers);
    esk_keys_fini(&catalogue->keys);
    esk_schemas_fini(&catalogue->schemas);
}

static enum esk_err apply_change(struct esk_catalogue *catalogue,
                                 const struct esk_catalogue_change *change,
                                 struct esk_topic_cursor *cursor, struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_TOPIC_CREATED:
    case ESK_CATALOGUE_TOPIC_CONFIGURED:
    case ESK_CATALOGUE_TOPIC_DEFINED:
    case ESK_CATALOGUE_TOPIC_SETTINGS:
    case ESK_CATALOGUE_PARTITIONS_ADDED:
    case ESK_CATALOGUE_CLUSTER_IDENTIFIED:
    case ESK_CATALOGUE_TOPIC_DELETED:
    case ESK_CATALOGUE_TOPIC_GONE:
    case ESK_CATALOGUE_NEXT_GROUP:
        return eski_topics_apply(catalogue, change, cursor, error);
    case ESK_CATALOGUE_GROUP_OWNED:
        return esk_owners_apply_owned(&catalogue->owners, &change->group_owned, error);
    case ESK_CATALOGUE_GROUP_RELEASED:
        return esk_owners_apply_released(&catalogue->owners, change->group_released.group, error);
    case ESK_CATALOGUE_PRODUCER_BLOCK:
    case ESK_CATALOGUE_PRODUCER_IDS:
    case ESK_CATALOGUE_PRODUCER_CREATED:
    case ESK_CATALOGUE_PRODUCER_OWNED:
    case ESK_CATALOGUE_PRODUCERS_USED:
    case ESK_CATALOGUE_PRODUCERS_FORGOTTEN:
        return esk_producers_apply(&catalogue->producers, change, error);
    case ESK_CATALOGUE_KEY_CREATED:
        return esk_keys_apply_created(&catalogue->keys, &change->key_created, error);
    case ESK_CATALOGUE_KEY_EDITED:
        return esk_keys_apply_edited(&catalogue->keys, &change->key_edited, error);
    case ESK_CATALOGUE_KEY_REVOKED:
        return esk_keys_apply_revoked(&catalogue->keys, change->key_revoked.key_id, error);
    case ESK_CATALOGUE_SCHEMA_REGISTERED:
    case ESK_CATALOGUE_SCHEMA_VERSION:
    case ESK_CATALOGUE_SCHEMA_DELETED:
    case ESK_CATALOGUE_SCHEMA_SETTINGS:
    case ESK_CATALOGUE_SCHEMA_NEXT_ID:
        return esk_schemas_apply(&catalogue->schemas, change, error);
    }
    return ESK_OK;
}

struct esk_topic_cursor *esk_catalogue_shared(const struct esk_catalogue *catalogue,
                                              const struct esk_catalogue_change *change) {
    return change->kind == ESK_CATALOGUE_TOPIC_DEFINED
               ? esk_catalogue_topic(catalogue, change->topic_defined.first_group)->cursor
               : NULL;
}

enum esk_err esk_catalogue_apply(struct esk_catalogue *catalogue, struct esk_slice payload,
                                 struct esk_topic_cursor *cursor, struct esk_error *error) {
    struct esk_catalogue_change change;
    enum esk_err err = esk_catalogue_decode(payload, &change, error);
    return err == ESK_OK ? apply_change(catalogue, &change, cursor, error) : err;
}

/* --- group 0's machine --- */

static enum esk_err machine_apply(struct esk_machine *machine, const struct esk_entry *entry,
                                  struct esk_error *error) {
    struct esk_catalogue *catalogue = ESK_CONTAINER(machine, struct esk_catalogue, machine);
    return esk_catalogue_apply(catalogue, entry->payload, NULL, error);
}

static void machine_snapshot(struct esk_machine *machine,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_catalogue *catalogue = ESK_CONTAINER(machine, struct esk_catalogue, machine);
    eski_topics_snapshot(catalogue, emit, context);
    esk_owners_snapshot(&catalogue->owners, emit, context);
    esk_producers_snapshot(&catalogue->producers, emit, context);
    esk_keys_snapshot(&catalogue->keys, emit, context);
    esk_schemas_snapshot(&catalogue->schemas, emit, context);
}

static const struct esk_machine_ops machine_ops = {machine_apply, machine_snapshot};

void esk_catalogue_init(struct esk_catalogue *catalogue, uint64_t first_topic_group) {
    *catalogue = (struct esk_catalogue){
        .machine = {.ops = &machine_ops, .entry_kind = ESK_ENTRY_CATALOGUE},
        .next_group = first_topic_group,
    };
    esk_map_init(&catalogue->by_name);
    esk_map_init(&catalogue->by_uuid);
    esk_u64_map_init(&catalogue->by_id);
    esk_owners_init(&catalogue->owners);
    esk_producers_init(&catalogue->producers);
    esk_keys_init(&catalogue->keys);
    esk_schemas_init(&catalogue->schemas);
}

struct esk_block *esk_catalogue_payload(const struct esk_catalogue_change *change) {
    struct esk_buffer payload;
    esk_buffer_init(&payload);
    esk_catalogue_encode(&payload, change);
    struct esk_block *block = esk_block_copy(esk_buffer_slice(&payload));
    esk_buffer_fini(&payload);
    return block;
}
