/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the entries of mirrors. An entry is fully validated before any part of it is applied. A
 * promoted topic keeps its phase after its mirror is deleted, because a partition that had no
 * leader may still have to end its copy. */
#include "catalogue/mirrors/mirrors.h"

#include "base/assert.h"
#include "catalogue/kinds_private.h"
#include "catalogue/placement/raft_groups_private.h"
#include "catalogue/topics/topics_private.h"

void esk_mirrors_fini(struct esk_mirrors *mirrors) {
    while (mirrors->count > 0) {
        esk_block_release(mirrors->all[--mirrors->count].payload);
        esk_map_fini(&mirrors->all[mirrors->count].acls);
        esk_map_fini(&mirrors->all[mirrors->count].retired);
    }
}

const struct esk_mirror *esk_mirrors_find(const struct esk_mirrors *mirrors,
                                          struct esk_slice name) {
    for (size_t i = 0; i < mirrors->count; i++) {
        if (esk_slice_equal(mirrors->all[i].settings.name, name)) {
            return &mirrors->all[i];
        }
    }
    return nullptr;
}

const struct esk_mirror *esk_mirrors_find_id(const struct esk_mirrors *mirrors, uint64_t id) {
    for (size_t i = 0; i < mirrors->count; i++) {
        if (mirrors->all[i].settings.id == id) {
            return &mirrors->all[i];
        }
    }
    return nullptr;
}

static struct esk_mirror *find(struct esk_mirrors *mirrors, uint64_t id) {
    return (struct esk_mirror *)esk_mirrors_find_id(mirrors, id);
}

static void retire(struct esk_mirror *mirror, struct esk_slice name) {
    static char present;
    esk_map_put(&mirror->retired, name, &present);
}

static void count_topic(struct esk_mirrors *mirrors, const struct esk_topic *topic, int change) {
    struct esk_mirror *mirror = find(mirrors, topic->mirror_id);
    if (mirror != nullptr && esk_topic_is_following(topic)) {
        mirror->following_count += (size_t)change;
    } else if (mirror != nullptr) {
        mirror->promoted_count += (size_t)change;
    }
}

void eski_mirrors_remove_topic(struct esk_mirrors *mirrors, const struct esk_topic *topic) {
    struct esk_mirror *mirror = find(mirrors, topic->mirror_id);
    count_topic(mirrors, topic, -1);
    if (mirror != nullptr && !esk_topic_is_following(topic)) {
        retire(mirror, esk_slice(topic->name, topic->name_size));
    }
}

static enum esk_err fail_inconsistent(struct esk_error *error, const char *what) {
    return esk_fail(error, ESK_ERR_CORRUPT, "the catalogue entry of a mirror %s", what);
}

static bool is_phase(enum esk_mirror_phase phase) {
    return phase >= ESK_MIRROR_FOLLOWING && phase <= ESK_MIRROR_FAILED_OVER_NO_GAP;
}

static void store_settings(struct esk_mirror *mirror,
                           const struct esk_catalogue_mirror_defined *settings) {
    struct esk_catalogue_change change = {.kind = ESK_CATALOGUE_MIRROR_DEFINED,
                                          .mirror_defined = *settings};
    struct esk_block *payload = esk_catalogue_payload(&change);
    enum esk_err err =
        esk_catalogue_decode(esk_slice(payload->data, payload->size), &change, nullptr);
    ESK_ASSERT(err == ESK_OK);
    esk_block_release(mirror->payload);
    mirror->payload = payload;
    mirror->settings = change.mirror_defined;
}

static enum esk_err apply_defined(struct esk_mirrors *mirrors,
                                  const struct esk_catalogue_mirror_defined *entry,
                                  struct esk_error *error) {
    struct esk_mirror *mirror = find(mirrors, entry->id);
    if (entry->id == 0 || !is_phase(entry->phase) ||
        esk_mirrors_find(mirrors, entry->name) != mirror) {
        return fail_inconsistent(error, "has a wrong id, name or phase");
    }
    if (mirror == nullptr && mirrors->count == ESK_MIRRORS_MAX) {
        return fail_inconsistent(error, "exceeds the number of mirrors");
    }
    if (mirror == nullptr) {
        mirror = &mirrors->all[mirrors->count++];
        *mirror = (struct esk_mirror){0};
    }
    store_settings(mirror, entry);
    return ESK_OK;
}

static enum esk_err apply_deleted(struct esk_mirrors *mirrors, uint64_t id,
                                  struct esk_error *error) {
    struct esk_mirror *mirror = find(mirrors, id);
    if (mirror == nullptr || mirror->following_count > 0) {
        return fail_inconsistent(error, "deletes a mirror that is unknown or has topics");
    }
    esk_block_release(mirror->payload);
    esk_map_fini(&mirror->acls);
    esk_map_fini(&mirror->retired);
    for (mirrors->count--; mirror < mirrors->all + mirrors->count; mirror++) {
        mirror[0] = mirror[1];
    }
    return ESK_OK;
}

static enum esk_err apply_topic(struct esk_catalogue *catalogue,
                                const struct esk_catalogue_mirror_topic *entry,
                                struct esk_topic_cursor *cursor, struct esk_error *error) {
    if (!is_phase(entry->phase) || entry->mirror == 0 ||
        (entry->phase == ESK_MIRROR_FOLLOWING && !find(&catalogue->mirrors, entry->mirror))) {
        return fail_inconsistent(error, "has a wrong id or phase");
    }
    if (entry->creation.size > 0) {
        struct esk_catalogue_change creation;
        if (esk_catalogue_decode(entry->creation, &creation, nullptr) != ESK_OK ||
            creation.kind != ESK_CATALOGUE_TOPIC_DEFINED ||
            creation.topic_defined.topic_id != entry->topic_id) {
            return fail_inconsistent(error, "does not create its topic");
        }
        enum esk_err err = eski_topics_apply(catalogue, &creation, cursor, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    struct esk_topic *topic = esk_catalogue_topic(catalogue, entry->topic_id);
    if (topic == nullptr || topic->deleted || topic->mirror_id != 0) {
        return fail_inconsistent(error, "names a topic that is unknown or has a mirror");
    }
    topic->mirror_id = entry->mirror;
    topic->source_uuid = esk_uuid(entry->source_uuid_high, entry->source_uuid_low);
    topic->config.mirror_phase = entry->phase;
    count_topic(&catalogue->mirrors, topic, 1);
    return ESK_OK;
}

static enum esk_err apply_retired(struct esk_mirrors *mirrors,
                                  const struct esk_catalogue_mirror_topic_retired *entry,
                                  struct esk_error *error) {
    struct esk_mirror *mirror = find(mirrors, entry->mirror);
    if (mirror == nullptr || entry->name.size == 0) {
        return fail_inconsistent(error, "has a wrong id or topic name");
    }
    retire(mirror, entry->name);
    return ESK_OK;
}

static enum esk_err apply_switched(struct esk_catalogue *catalogue,
                                   const struct esk_catalogue_mirror_switched *entry,
                                   struct esk_error *error) {
    struct esk_mirror *mirror = find(&catalogue->mirrors, entry->id);
    bool is_sound = mirror != nullptr && is_phase(entry->phase) &&
                    entry->phase != ESK_MIRROR_FOLLOWING && entry->topics.size % 8 == 0;
    for (size_t at = 0; is_sound && at < entry->topics.size; at += 8) {
        const struct esk_topic *topic =
            esk_catalogue_topic(catalogue, esk_load_u64(entry->topics.data + at));
        is_sound =
            topic != nullptr && esk_topic_is_following(topic) && topic->mirror_id == entry->id;
    }
    if (!is_sound) {
        return fail_inconsistent(error, "switches a topic that the mirror does not follow");
    }
    bool was_switched = esk_mirror_is_switched(mirror);
    for (size_t at = 0; at < entry->topics.size; at += 8) {
        struct esk_topic *topic =
            esk_catalogue_topic(catalogue, esk_load_u64(entry->topics.data + at));
        count_topic(&catalogue->mirrors, topic, -1);
        topic->config.mirror_phase = entry->phase;
        count_topic(&catalogue->mirrors, topic, 1);
    }
    if (entry->is_whole) {
        mirror->settings.phase = entry->phase;
        store_settings(mirror, &mirror->settings);
    }
    /* The source may have given out further schema ids, which copied records can carry. */
    if (entry->phase == ESK_MIRROR_FAILED_OVER && mirror->settings.schema_registry.size > 0 &&
        !was_switched && esk_mirror_is_switched(mirror) &&
        catalogue->schemas.next_id <= INT32_MAX - ESK_RECOVERY_SCHEMA_ID_GAP) {
        catalogue->schemas.next_id += ESK_RECOVERY_SCHEMA_ID_GAP;
    }
    return ESK_OK;
}

enum esk_err esk_mirrors_apply(struct esk_catalogue *catalogue,
                               const struct esk_catalogue_change *change,
                               struct esk_topic_cursor *cursor, struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_MIRROR_DEFINED:
        return apply_defined(&catalogue->mirrors, &change->mirror_defined, error);
    case ESK_CATALOGUE_MIRROR_DELETED:
        return apply_deleted(&catalogue->mirrors, change->mirror_deleted.id, error);
    case ESK_CATALOGUE_MIRROR_TOPIC:
        return apply_topic(catalogue, &change->mirror_topic, cursor, error);
    case ESK_CATALOGUE_MIRROR_TOPIC_RETIRED:
        return apply_retired(&catalogue->mirrors, &change->mirror_topic_retired, error);
    case ESK_CATALOGUE_MIRROR_SWITCHED:
        return apply_switched(catalogue, &change->mirror_switched, error);
    case ESK_CATALOGUE_NOT_OF_MIRRORS:
        break;
    }
    eski_kind_misrouted(change);
}

void esk_mirrors_snapshot(const struct esk_catalogue *catalogue,
                          void (*emit)(void *context, struct esk_slice payload), void *context) {
    for (size_t i = 0; i < catalogue->mirrors.count; i++) {
        const struct esk_block *payload = catalogue->mirrors.all[i].payload;
        emit(context, esk_slice(payload->data, payload->size));
    }
    for (size_t i = 0; i < catalogue->block_count; i++) {
        const struct esk_topic *topic = catalogue->blocks[i].topic;
        if (topic->mirror_id == 0 || catalogue->blocks[i].first != topic->topic_id) {
            continue;
        }
        struct esk_block *payload = esk_catalogue_payload(&(struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_MIRROR_TOPIC,
            .mirror_topic = {.topic_id = topic->topic_id,
                             .mirror = topic->mirror_id,
                             .phase = topic->config.mirror_phase,
                             .source_uuid_high = esk_uuid_high(topic->source_uuid),
                             .source_uuid_low = esk_uuid_low(topic->source_uuid)}});
        emit(context, esk_slice(payload->data, payload->size));
        esk_block_release(payload);
    }
}
