/* SPDX-License-Identifier: Apache-2.0 */
/* Settles what a recovered catalogue and the object store's copy disagree on, unless the copy is
 * known to be older. A topic or schema stays deleted if the copy shows that it was, and a topic
 * keeps the longer retention. The ACLs become the copy's if that is known to be newer, and
 * otherwise the stricter of both. The plan names each choice. */
#include "broker/lifecycle/reconcile_private.h"

#include "recovery/plan.h"

#include <stdcountof.h>
#include <stdlib.h>

static void apply(struct eski_comparison *both, const struct esk_catalogue_change *change) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    esk_catalogue_encode(&payload, change);
    ESK_ASSERT(esk_catalogue_apply(both->own, esk_buffer_slice(&payload), nullptr, nullptr) ==
               ESK_OK);
    both->has_changed = true;
}

/* --- Retention --- */

static const enum esk_setting_id deleting_settings[] = {
    ESK_SETTING_RETENTION_MS,           ESK_SETTING_RETENTION_BYTES,
    ESK_SETTING_CLEANUP_POLICY,         ESK_SETTING_REMOTE_LOG_DELETE_ON_DISABLE,
    ESK_SETTING_TOMBSTONE_RETENTION_MS, ESK_SETTING_MIN_COMPACTION_LAG_MS,
    ESK_SETTING_MAX_COMPACTION_LAG_MS,
};

/* Returns the value that keeps whatever either value keeps. ESK_UNLIMITED is the largest limit. */
static int64_t keeping_both(enum esk_setting_id id, int64_t own, int64_t stored) {
    const enum esk_setting_type type = esk_topic_settings[id].type;
    return type == ESK_SETTING_TYPE_SET || type == ESK_SETTING_TYPE_FLAG
               ? own & stored
               : (int64_t)ESK_MAX((uint64_t)own, (uint64_t)stored);
}

static void give(struct eski_comparison *both, const struct esk_topic *topic,
                 const struct esk_topic_config *stored, enum esk_setting_id id, int64_t number) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    struct esk_setting_values values;
    struct esk_topic_config defaults;
    ESK_ASSERT(esk_setting_values_read(esk_topic_stored_settings(topic), &values, nullptr) ==
               ESK_OK);
    esk_topic_config_resolve(&defaults, esk_topic_defaults(&both->own->broker_settings),
                             esk_slice(nullptr, 0));
    if (id == ESK_SETTING_RETENTION_MS && !esk_retention_is_chosen(stored) &&
        !esk_retention_is_chosen(&defaults)) { /* A chosen retention would count the downtime. */
        values.given &= ~ESK_SETTING_BIT(id);
        id = ESK_SETTING_DEFAULT_RETENTION_MS;
    }
    esk_setting_give(&values, id, number);
    esk_setting_values_write(&values, &text);
    apply(both, &(struct esk_catalogue_change){
                    .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
                    .topic_settings = {topic->topic_id, esk_buffer_slice(&text)}});
    text.size = 0;
    esk_setting_values_format(&values, id, &text);
    esk_buffer_u8(&text, '\0');
    eski_plan_note(both->broker,
                   "The topic %s gets %s=%s, so that it deletes nothing that the store's settings "
                   "keep.",
                   topic->name, esk_topic_settings[id].name, (const char *)text.data);
}

void eski_reconcile_retention(struct eski_comparison *both, const struct esk_topic *stored) {
    const struct esk_topic *topic = esk_catalogue_find_uuid(both->own, stored->uuid.bytes);
    if (both->age == ESKI_COPY_OLDER || topic == nullptr || esk_topic_is_following(topic)) {
        return;
    }
    for (size_t i = 0; i < countof(deleting_settings); i++) {
        const enum esk_setting_id id = deleting_settings[i];
        const int64_t own = esk_topic_config_get(&topic->config, id).number;
        const int64_t kept =
            keeping_both(id, own, esk_topic_config_get(&stored->config, id).number);
        if (kept != own) {
            give(both, topic, &stored->config, id, kept);
        }
    }
}

/* --- ACLs --- */

static void set_acl(struct eski_comparison *both, const struct esk_acl *acl, bool is_present) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer list = {0};
    esk_acl_encode(acl, &list);
    apply(both, is_present
                    ? &(struct esk_catalogue_change){.kind = ESK_CATALOGUE_ACLS_ADDED,
                                                     .acls_added = {esk_buffer_slice(&list)}}
                    : &(struct esk_catalogue_change){.kind = ESK_CATALOGUE_ACLS_REMOVED,
                                                     .acls_removed = {esk_buffer_slice(&list)}});
}

/* Decides on an ACL that only one catalogue has. The last ALLOW of a resource may be what keeps
 * everybody else out, and then stays. */
static void settle_acl(struct eski_comparison *both, const struct esk_acl *acl, bool is_own) {
    char text[ESK_ACL_FORMATTED_BYTES];
    const bool is_certain = both->age == ESKI_COPY_NEWER && !both->follows;
    bool applies = is_certain ? !is_own : acl->permission == ESK_ACL_DENY;
    if (applies != is_own) {
        set_acl(both, acl, applies);
    }
    if (!is_certain && esk_acl_table_is_open(both->own->acls.table, acl->resource, acl->name)) {
        set_acl(both, acl, applies = true);
    }
    esk_acl_format(acl, text);
    eski_plan_note(both->broker,
                   "The ACL '%s' %s, because the store's catalogue %s it and %s newer.", text,
                   applies ? "applies" : "is left out", is_own ? "lacks" : "has",
                   is_certain ? "is" : "may be");
}

static int compare_acls(const void *one, const void *other) {
    return esk_acl_compare(one, other);
}

/* The order decides which ALLOW is a resource's last, and a plan must not vary between runs. */
static void settle_missing(struct eski_comparison *both, const struct esk_acl_snapshot *acls,
                           const struct esk_acl_table *other, bool is_own) {
    ESK_CLEANUP_FREE struct esk_acl *missing = esk_alloc_zeroed(acls->count + 1, sizeof(*missing));
    size_t count = 0;
    for (size_t i = 0; i < acls->count; i++) {
        missing[count] = *acls->acls[i];
        count += !esk_acl_table_has(other, acls->acls[i]);
    }
    qsort(missing, count, sizeof(*missing), compare_acls);
    for (size_t i = 0; i < count; i++) {
        settle_acl(both, &missing[i], is_own);
    }
}

/* The additions come first, because they may close a resource. */
void eski_reconcile_acls(struct eski_comparison *both) {
    struct esk_acl_snapshot *own = esk_acl_table_snapshot(both->own->acls.table);
    struct esk_acl_snapshot *stored = esk_acl_table_snapshot(both->stored->acls.table);
    settle_missing(both, stored, both->own->acls.table, false);
    settle_missing(both, own, both->stored->acls.table, true);
    esk_acl_snapshot_release(own);
    esk_acl_snapshot_release(stored);
}

/* --- Deletions --- */

/* A copy may also lack a topic because it continues an earlier backup. It has known the topic if it
 * still tracks the topic's objects, or has passed its id. */
static bool shows_deletion(const struct eski_comparison *both, const struct esk_topic *topic) {
    const struct esk_catalogue *stored = both->stored;
    return !both->may_be_undone &&
           (esk_tier_state_find(&stored->tier_state, topic->uuid) != nullptr ||
            (both->age == ESKI_COPY_NEWER && topic->topic_id < stored->next_group &&
             esk_catalogue_topic_of(stored, topic->topic_id) == nullptr));
}

static void settle_topic(struct eski_comparison *both, const struct esk_topic *topic) {
    if (topic->deleted || esk_catalogue_find_uuid(both->stored, topic->uuid.bytes) != nullptr) {
        return;
    }
    if (!shows_deletion(both, topic)) {
        eski_plan_note(both->broker,
                       "The store's catalogue lacks the topic %s, but shows no later deletion. The "
                       "topic returns, although its objects may be gone.",
                       topic->name);
        return;
    }
    eski_plan_note(both->broker, "The topic %s was deleted since, and stays deleted. " ESKI_UNDO,
                   topic->name);
    if (both->broker->options.plan != nullptr) {
        esk_plan_remove_topic(both->broker->options.plan, topic->name);
    }
    apply(both, &(struct esk_catalogue_change){.kind = ESK_CATALOGUE_TOPIC_DELETED,
                                               .topic_deleted = {topic->topic_id}});
}

/* Records that return may name the schema's id, so the deletion is permanent only if a later schema
 * needs the version's number. */
static void settle_schema(struct eski_comparison *both, const struct esk_schema *schema) {
    const struct esk_schemas *schemas = &both->stored->schemas;
    const struct esk_slice name = esk_slice(schema->subject->name, schema->subject->name_size);
    const struct esk_schema *stored =
        esk_subject_version(esk_schemas_subject(schemas, name), schema->version, true);
    const bool is_known = stored != nullptr && stored->id == schema->id;
    if (is_known && !stored->is_deleted) {
        return;
    }
    const bool is_deleted =
        !both->may_be_undone &&
        (is_known || (both->age == ESKI_COPY_NEWER && schema->id < schemas->next_id));
    struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_SCHEMA_DELETED,
        .schema_deleted = {.subject = name, .version = schema->version}};
    if (!schema->is_deleted) {
        eski_plan_note(both->broker, "Version %u of the subject %.*s %s", schema->version,
                       (int)name.size, (const char *)name.data,
                       is_deleted ? "was deleted since, and stays deleted. " ESKI_UNDO
                                  : "returns, although the store's catalogue lacks it.");
    }
    if (is_deleted && !schema->is_deleted) {
        apply(both, &change);
    }
    if (is_deleted && stored != nullptr && !is_known) {
        change.schema_deleted.permanent = 1;
        apply(both, &change);
    }
}

void eski_reconcile_deletions(struct eski_comparison *both) {
    const struct esk_link *versions = &both->own->schemas.versions;
    size_t position = 0;
    for (void *topic; esk_u64_map_next(&both->own->by_id, &position, nullptr, &topic);) {
        settle_topic(both, topic);
    }
    for (struct esk_link *at = versions->next, *next; at != versions; at = next) {
        next = at->next;
        settle_schema(both, ESK_CONTAINER(at, struct esk_schema, link));
    }
}
