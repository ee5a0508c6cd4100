/* SPDX-License-Identifier: Apache-2.0 */
/* Converts the topic entries of earlier releases, which had one field for each setting. Those
 * entries do not record which settings were set explicitly, so every value that differs from its
 * default counts as set. */
#include "catalogue/topics/topics_private.h"

#define FORMER_SEGMENT_MS 3600000 /* The default of those releases. */

static struct esk_slice store_fields(const struct esk_catalogue_topic_configured *fields,
                                     int64_t partitioner, struct esk_buffer *settings) {
    struct esk_setting_values values = {0};
    esk_setting_give(&values, ESK_SETTING_RETENTION_MS, fields->retention_ms);
    esk_setting_give(&values, ESK_SETTING_RETENTION_BYTES, fields->retention_bytes);
    esk_setting_give(&values, ESK_SETTING_CLEANUP_POLICY, fields->cleanup_policy);
    esk_setting_give(&values, ESK_SETTING_SEGMENT_BYTES, fields->segment_bytes);
    esk_setting_give(&values, ESK_SETTING_SEGMENT_MS, fields->segment_ms);
    esk_setting_give(&values, ESK_SETTING_TOMBSTONE_RETENTION_MS, fields->tombstone_retention_ms);
    esk_setting_give(&values, ESK_SETTING_PARTITIONER, partitioner);
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        if (values.of[id].number == (id == ESK_SETTING_SEGMENT_MS
                                         ? FORMER_SEGMENT_MS
                                         : esk_topic_settings[id].preset.number)) {
            values.given &= ~ESK_SETTING_BIT(id);
        }
    }
    esk_setting_values_write(&values, settings);
    return esk_buffer_slice(settings);
}

struct esk_catalogue_change eski_topic_entry_upgrade(const struct esk_catalogue *catalogue,
                                                     const struct esk_catalogue_change *old,
                                                     struct esk_buffer *settings) {
    if (old->kind == ESK_CATALOGUE_TOPIC_CONFIGURED) {
        const struct esk_catalogue_topic_configured *fields = &old->topic_configured;
        const struct esk_topic *topic = esk_catalogue_topic(catalogue, fields->topic_id);
        int64_t partitioner = topic != nullptr ? topic->config.partitioner : 0;
        return (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
            .topic_settings = {fields->topic_id, store_fields(fields, partitioner, settings)}};
    }
    const struct esk_catalogue_topic_created *created = &old->topic_created;
    const struct esk_catalogue_topic_configured fields = {
        .retention_ms = created->retention_ms,
        .retention_bytes = created->retention_bytes,
        .cleanup_policy = created->cleanup_policy,
        .segment_bytes = created->segment_bytes,
        .segment_ms = created->segment_ms,
        .tombstone_retention_ms = created->tombstone_retention_ms,
    };
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_DEFINED,
        .topic_defined = {.topic_id = created->topic_id,
                          .partition_count = created->partition_count,
                          .name = created->name,
                          .settings = store_fields(&fields, created->partitioner, settings)}};
}
