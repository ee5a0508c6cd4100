/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue's topics. An entry is fully validated before any part of it is applied. */
#include "catalogue/topics/topics_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "catalogue/kinds_private.h"
#include "catalogue/placement/raft_groups_private.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdlib.h>

static_assert(ESK_TOPIC_PARTITIONS_MAX <= ESK_ADDED_GROUPS, "added partitions fit their block");

void esk_topic_cursor_retain(struct esk_topic_cursor *cursor) {
    atomic_fetch_add(&cursor->references, 1);
}

void esk_topic_cursor_release(struct esk_topic_cursor *cursor) {
    if (atomic_fetch_sub(&cursor->references, 1) == 1) {
        free(cursor);
    }
}

static void topic_destroy(struct esk_topic *topic) {
    esk_topic_cursor_release(topic->cursor);
    esk_block_release(topic->settings);
    free(topic->growths);
    free(topic);
}

void eski_topics_fini(struct esk_catalogue *catalogue) {
    size_t position = 0;
    uint64_t id;
    void *topic;
    while (esk_u64_map_next(&catalogue->by_id, &position, &id, &topic)) {
        topic_destroy(topic);
    }
    free(catalogue->blocks);
    if (catalogue->serving !=
        nullptr) { /* A failed start frees catalogues that are still zeroed. */
        esk_sorted_names_fini(catalogue->serving);
        free(catalogue->serving);
    }
    esk_map_fini(&catalogue->by_name);
    esk_map_fini(&catalogue->by_uuid);
    esk_u64_map_fini(&catalogue->by_id);
}

static struct esk_slice topic_name(const struct esk_topic *topic) {
    return esk_slice(topic->name, topic->name_size);
}

static enum esk_err fail_inconsistent(struct esk_error *error, const char *what, uint64_t id) {
    return esk_fail(error, ESK_ERR_CORRUPT,
                    "the catalogue entry is inconsistent: %s (topic id %llu)", what,
                    (unsigned long long)id);
}

static void resolve_config(struct esk_topic *topic, struct esk_slice defaults) {
    enum esk_mirror_phase mirror_phase = topic->config.mirror_phase;
    esk_topic_config_resolve(&topic->config, defaults, esk_topic_stored_settings(topic));
    topic->config.mirror_phase = mirror_phase;
}

static enum esk_err replace_settings(const struct esk_catalogue *catalogue, struct esk_topic *topic,
                                     struct esk_slice settings, struct esk_error *error) {
    struct esk_setting_values values;
    enum esk_err err = esk_setting_values_read(settings, &values, error);
    if (err != ESK_OK) {
        esk_wrap(error, "the catalogue's entry of topic %s", topic->name);
        return err;
    }
    esk_block_release(topic->settings);
    topic->settings = esk_block_copy(settings);
    resolve_config(topic, esk_topic_defaults(&catalogue->broker_settings));
    return ESK_OK;
}

/* Checks a new topic's range of group ids. A shard's copy may receive topics out of id order. */
static enum esk_err check_new_groups(const struct esk_catalogue *catalogue, uint64_t first,
                                     uint32_t count, bool is_copy, struct esk_error *error) {
    if (count == 0 || count > ESK_TOPIC_PARTITIONS_MAX) {
        return fail_inconsistent(error, "the partition count is out of range", first);
    }
    if ((first < catalogue->next_group && !is_copy) || first > UINT64_MAX - count) {
        return fail_inconsistent(error, "its group ids are taken", first);
    }
    return ESK_OK;
}

static void give_uuid(struct esk_catalogue *catalogue, struct esk_topic *topic,
                      struct esk_uuid uuid) {
    topic->uuid = uuid;
    if (!esk_uuid_is_none(uuid.bytes)) {
        esk_map_put(&catalogue->by_uuid, esk_slice(uuid.bytes, ESK_UUID_BYTES), topic);
    }
}

static enum esk_err apply_defined(struct esk_catalogue *catalogue,
                                  const struct esk_catalogue_topic_defined *defined,
                                  struct esk_topic_cursor *cursor, struct esk_error *error) {
    uint64_t id = defined->topic_id;
    if (esk_topic_name_check(defined->name, nullptr) != ESK_OK) {
        return fail_inconsistent(error, "the topic name is invalid", id);
    }
    if (esk_catalogue_find(catalogue, defined->name) != nullptr) {
        return fail_inconsistent(error, "the topic exists", id);
    }
    enum esk_err err =
        check_new_groups(catalogue, id, defined->partition_count, cursor != nullptr, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_topic *topic = esk_alloc_zeroed(1, sizeof(*topic) + defined->name.size + 1);
    topic->topic_id = id;
    topic->partition_count = defined->partition_count;
    topic->groups =
        (struct esk_topic_groups){id, 0, topic->partition_count, topic->partition_count};
    topic->is_automatic = defined->automatic != 0;
    topic->name_size = defined->name.size;
    memcpy(topic->name, defined->name.data, defined->name.size);
    err = replace_settings(catalogue, topic, defined->settings, error);
    if (err != ESK_OK) {
        free(topic);
        return err;
    }
    topic->cursor = cursor != nullptr ? cursor : esk_alloc_zeroed(1, sizeof(*cursor));
    esk_topic_cursor_retain(topic->cursor);
    esk_map_put(&catalogue->by_name, topic_name(topic), topic);
    esk_u64_map_put(&catalogue->by_id, id, topic);
    eski_raft_group_block_add(catalogue, id, topic);
    catalogue->partition_count += topic->groups.count;
    give_uuid(catalogue, topic, esk_uuid(defined->uuid_high, defined->uuid_low));
    uint64_t end = id + topic->partition_count;
    catalogue->next_group = ESK_MAX(end, catalogue->next_group);
    return ESK_OK;
}

static enum esk_err apply_settings(struct esk_catalogue *catalogue,
                                   const struct esk_catalogue_topic_settings *entry,
                                   struct esk_error *error) {
    struct esk_topic *topic = esk_catalogue_topic(catalogue, entry->topic_id);
    return topic != nullptr
               ? replace_settings(catalogue, topic, entry->settings, error)
               : fail_inconsistent(error, "the topic to configure does not exist", entry->topic_id);
}

static enum esk_err apply_broker_settings(struct esk_catalogue *catalogue,
                                          const struct esk_catalogue_change *change,
                                          struct esk_error *error) {
    struct esk_broker_settings *settings = &catalogue->broker_settings;
    enum esk_err err = change->kind == ESK_CATALOGUE_OPTION_DEFAULTS
                           ? esk_option_defaults_apply(settings, &change->option_defaults, error)
                           : esk_broker_settings_apply(settings, &change->broker_settings, error);
    size_t position = 0;
    void *value;
    while (err == ESK_OK && esk_change_sets_topic_defaults(change) &&
           esk_u64_map_next(&catalogue->by_id, &position, nullptr, &value)) {
        resolve_config(value, esk_topic_defaults(settings));
    }
    return err;
}

static void record_growth(struct esk_topic *topic, int64_t time_ms) {
    if (topic->growth_count == ESK_TOPIC_GROWTHS_MAX) {
        memmove(topic->growths, topic->growths + 1, --topic->growth_count * sizeof *topic->growths);
    }
    topic->growths =
        esk_realloc(topic->growths, (topic->growth_count + 1) * sizeof *topic->growths);
    topic->growths[topic->growth_count++] = (struct esk_topic_growth){topic->groups.count, time_ms};
}

static enum esk_err apply_added(struct esk_catalogue *catalogue,
                                const struct esk_catalogue_partitions_added *added,
                                struct esk_error *error) {
    struct esk_topic *topic = esk_catalogue_topic(catalogue, added->topic_id);
    if (topic == nullptr || topic->deleted) {
        return fail_inconsistent(error, "it adds partitions to an unknown topic", added->topic_id);
    }
    struct esk_topic_groups *groups = &topic->groups;
    if (added->partition_count <= groups->count ||
        added->partition_count > ESK_TOPIC_PARTITIONS_MAX) {
        return fail_inconsistent(error, "the new partition count is out of range", added->topic_id);
    }
    if (groups->added == 0 && added->added_group >= catalogue->next_group &&
        added->added_group <= UINT64_MAX - ESK_ADDED_GROUPS) {
        groups->added = added->added_group;
        catalogue->next_group = groups->added + ESK_ADDED_GROUPS;
        eski_raft_group_block_add(catalogue, groups->added, topic);
    } else if (groups->added == 0 || groups->added != added->added_group) {
        return fail_inconsistent(error, "the group ids of added partitions are not its own",
                                 added->topic_id);
    }
    if (added->time_ms != 0) {
        record_growth(topic, added->time_ms);
    }
    catalogue->partition_count += added->partition_count - groups->count;
    groups->count = added->partition_count;
    return ESK_OK;
}

static enum esk_err apply_identified(struct esk_catalogue *catalogue,
                                     const struct esk_catalogue_cluster_identified *cluster,
                                     struct esk_error *error) {
    if (!esk_uuid_is_none(catalogue->uuid.bytes)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "the catalogue gives the cluster a second uuid");
    }
    catalogue->uuid = esk_uuid(cluster->uuid_high, cluster->uuid_low);
    esk_uuid_text(catalogue->uuid.bytes, catalogue->uuid_text);
    size_t position = 0;
    void *value;
    while (esk_map_next(&catalogue->by_name, &position, nullptr, &value)) {
        struct esk_topic *topic = value;
        if (esk_uuid_is_none(topic->uuid.bytes)) {
            give_uuid(catalogue, topic,
                      esk_uuid(cluster->uuid_high, cluster->uuid_low ^ topic->topic_id));
        }
    }
    return ESK_OK;
}

static enum esk_err apply_deleted(struct esk_catalogue *catalogue, uint64_t id,
                                  struct esk_error *error) {
    struct esk_topic *topic = esk_catalogue_topic(catalogue, id);
    if (topic == nullptr || topic->deleted) {
        return fail_inconsistent(error, "the topic to delete does not exist", id);
    }
    eski_mirrors_remove_topic(&catalogue->mirrors, topic);
    topic->deleted = true;
    catalogue->deleted_names[catalogue->deletion_count++ % ESK_DELETED_NAMES_MAX] =
        esk_hash64(topic->name, topic->name_size);
    catalogue->partition_count -= topic->groups.count;
    if (topic->serving) {
        esk_sorted_names_remove(catalogue->serving, topic->name);
        catalogue->serving_fingerprint -= esk_topic_fingerprint(id, topic->partition_count);
    }
    eski_raft_group_blocks_remove(catalogue, topic);
    esk_map_remove(&catalogue->by_uuid, esk_slice(topic->uuid.bytes, ESK_UUID_BYTES));
    esk_map_remove(&catalogue->by_name, topic_name(topic));
    return ESK_OK;
}

static enum esk_err apply_gone(struct esk_catalogue *catalogue, uint64_t id,
                               struct esk_error *error) {
    struct esk_topic *topic = esk_catalogue_topic(catalogue, id);
    if (topic == nullptr || !topic->deleted) {
        return fail_inconsistent(error, "no such deleted topic", id);
    }
    esk_u64_map_remove(&catalogue->by_id, id);
    topic_destroy(topic);
    return ESK_OK;
}

static enum esk_err apply_next_group(struct esk_catalogue *catalogue, uint64_t next_group,
                                     struct esk_error *error) {
    if (next_group < catalogue->next_group) {
        return fail_inconsistent(error, "group ids would be used again", next_group);
    }
    catalogue->next_group = next_group;
    return ESK_OK;
}

static enum esk_err apply_current(struct esk_catalogue *catalogue,
                                  const struct esk_catalogue_change *change,
                                  struct esk_topic_cursor *cursor, struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_TOPIC_DEFINED:
        return apply_defined(catalogue, &change->topic_defined, cursor, error);
    case ESK_CATALOGUE_TOPIC_SETTINGS:
        return apply_settings(catalogue, &change->topic_settings, error);
    case ESK_CATALOGUE_BROKER_SETTINGS:
    case ESK_CATALOGUE_OPTION_DEFAULTS:
        return apply_broker_settings(catalogue, change, error);
    case ESK_CATALOGUE_PARTITIONS_ADDED:
        return apply_added(catalogue, &change->partitions_added, error);
    case ESK_CATALOGUE_CLUSTER_IDENTIFIED:
        return apply_identified(catalogue, &change->cluster_identified, error);
    case ESK_CATALOGUE_TOPIC_DELETED:
        return apply_deleted(catalogue, change->topic_deleted.topic_id, error);
    case ESK_CATALOGUE_TOPIC_GONE:
        return apply_gone(catalogue, change->topic_gone.topic_id, error);
    case ESK_CATALOGUE_NEXT_GROUP:
        return apply_next_group(catalogue, change->next_group.next_group, error);
    case ESK_CATALOGUE_TOPIC_CREATED: /* These two have been upgraded. */
    case ESK_CATALOGUE_TOPIC_CONFIGURED:
    case ESK_CATALOGUE_NOT_OF_TOPICS:
        break;
    }
    eski_kind_misrouted(change);
}

enum esk_err eski_topics_apply(struct esk_catalogue *catalogue,
                               const struct esk_catalogue_change *change,
                               struct esk_topic_cursor *cursor, struct esk_error *error) {
    if (change->kind != ESK_CATALOGUE_TOPIC_CREATED &&
        change->kind != ESK_CATALOGUE_TOPIC_CONFIGURED) {
        return apply_current(catalogue, change, cursor, error);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer settings = {0};
    const struct esk_catalogue_change current =
        eski_topic_entry_upgrade(catalogue, change, &settings);
    return apply_current(catalogue, &current, cursor, error);
}

uint64_t esk_topic_fingerprint(uint64_t id, uint32_t partition_count) {
    const uint64_t facts[] = {id, partition_count};
    return esk_hash64(facts, sizeof(facts)) << 1;
}

void esk_topic_serve(struct esk_catalogue *catalogue, struct esk_topic *topic,
                     uint32_t partition_count) {
    if (!topic->deleted) {
        catalogue->serving_fingerprint += esk_topic_fingerprint(topic->topic_id, partition_count);
        if (topic->serving) {
            catalogue->serving_fingerprint -=
                esk_topic_fingerprint(topic->topic_id, topic->partition_count);
        } else {
            esk_sorted_names_add(catalogue->serving, topic->name);
        }
    }
    topic->serving = true;
    topic->partition_count = partition_count;
}

/* --- Looking up topics --- */

struct esk_topic *esk_catalogue_find(const struct esk_catalogue *catalogue, struct esk_slice name) {
    /* Skips hashing overlong names: a request may look up a 32 KiB name once for each partition. */
    return name.size > ESK_TOPIC_NAME_BYTES_MAX ? nullptr : esk_map_get(&catalogue->by_name, name);
}

bool esk_catalogue_was_deleted(const struct esk_catalogue *catalogue, struct esk_slice name) {
    uint64_t hash = esk_hash64(name.data, name.size);
    for (size_t i = 0; i < catalogue->deletion_count && i < ESK_DELETED_NAMES_MAX; i++) {
        if (catalogue->deleted_names[i] == hash) {
            return true;
        }
    }
    return false;
}

struct esk_topic *esk_catalogue_find_uuid(const struct esk_catalogue *catalogue,
                                          const uint8_t uuid[ESK_UUID_BYTES]) {
    return esk_map_get(&catalogue->by_uuid, esk_slice(uuid, ESK_UUID_BYTES));
}

struct esk_topic *esk_catalogue_topic(const struct esk_catalogue *catalogue, uint64_t id) {
    return esk_u64_map_get(&catalogue->by_id, id);
}

const struct esk_topic *esk_catalogue_serving(const struct esk_catalogue *catalogue, size_t index) {
    return (const void *)(catalogue->serving->items[index] - offsetof(struct esk_topic, name));
}

const struct esk_topic **esk_catalogue_sorted(const struct esk_catalogue *catalogue,
                                              size_t *count) {
    *count = catalogue->serving->count;
    const struct esk_topic **topics = esk_alloc_zeroed(*count, sizeof(struct esk_topic *));
    for (size_t i = esk_sorted_names_after(catalogue->serving, ""); i < *count; i++) {
        topics[i] = esk_catalogue_serving(catalogue, i);
    }
    return topics;
}
