/* SPDX-License-Identifier: Apache-2.0 */
/* Decides the changes to mirrored topics, in shard 0's queue of catalogue changes. */
#include "broker/topics/mirrored.h"

#include "base/assert.h"

#include <inttypes.h>
#include <stdio.h>

static bool is_equal(enum esk_setting_id id, const struct esk_setting_values *left,
                     const struct esk_setting_values *right) {
    if (!(left->given & right->given & ESK_SETTING_BIT(id))) {
        return !((left->given | right->given) & ESK_SETTING_BIT(id));
    }
    return esk_topic_settings[id].type == ESK_SETTING_TYPE_RATIO
               ? left->of[id].ratio == right->of[id].ratio
               : left->of[id].number == right->of[id].number;
}

uint64_t esk_always_mirrored_settings(void) {
    uint64_t mask = 0;
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        const enum esk_setting_mirrored mirrored = esk_topic_settings[id].mirrored;
        if (mirrored == ESK_MIRRORED_ALWAYS || mirrored == ESK_MIRRORED_UNLESS_DEFAULT) {
            mask |= ESK_SETTING_BIT(id);
        }
    }
    return mask;
}

void esk_mirrored_settings_report(const struct esk_topic_config *config, struct esk_buffer *out) {
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        if ((config->given & ESK_SETTING_BIT(id)) &&
            (esk_topic_settings[id].mirrored == ESK_MIRRORED_IF_REPORTED ||
             id == ESK_SETTING_DEFAULT_RETENTION_MS)) {
            esk_buffer_format(out, "%s=", esk_topic_settings[id].name);
            esk_setting_format(id, esk_topic_config_get(config, id), out);
            esk_buffer_u8(out, '\n');
        }
    }
}

enum esk_setting_id esk_mirrored_settings_compare(struct esk_slice stored,
                                                  const struct esk_setting_values *values,
                                                  uint64_t mask) {
    struct esk_setting_values old;
    ESK_ASSERT(esk_setting_values_read(stored, &old, nullptr) == ESK_OK);
    enum esk_setting_id id = 0;
    while (id < ESK_SETTING_COUNT &&
           (!(mask & ESK_SETTING_BIT(id)) || is_equal(id, &old, values))) {
        id++;
    }
    return id;
}

static enum esk_err check_client(const struct esk_topic *topic,
                                 const struct esk_catalogue_change *entry,
                                 struct esk_error *error) {
    const char *copied =
        entry->kind == ESK_CATALOGUE_PARTITIONS_ADDED ? "partition count" : nullptr;
    if (entry->kind == ESK_CATALOGUE_TOPIC_SETTINGS) {
        struct esk_setting_values values;
        ESK_ASSERT(esk_setting_values_read(entry->topic_settings.settings, &values, nullptr) ==
                   ESK_OK);
        enum esk_setting_id id = esk_mirrored_settings_compare(
            esk_topic_stored_settings(topic), &values, esk_always_mirrored_settings());
        copied = id < ESK_SETTING_COUNT ? esk_topic_settings[id].name : nullptr;
    }
    return copied == nullptr ? ESK_OK
                             : esk_fail(error, ESK_ERR_POLICY,
                                        "topic '%s' is mirrored; change its %s on the source, or "
                                        "promote the topic first",
                                        topic->name, copied);
}

enum esk_err esk_mirrored_topic_decide(const struct esk_catalogue *catalogue,
                                       const struct esk_topic_operation *operation,
                                       struct esk_catalogue_change *entry,
                                       struct esk_buffer *creation, struct esk_error *error) {
    const struct esk_topic *topic = esk_catalogue_find(catalogue, operation->name);
    bool is_following = topic != nullptr && esk_topic_is_following(topic);
    if (operation->mirror_id == 0) {
        return is_following ? check_client(topic, entry, error) : ESK_OK;
    }
    if (is_following && topic->mirror_id == operation->mirror_id) {
        return ESK_OK;
    }
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&catalogue->mirrors, operation->mirror_id);
    if (topic != nullptr || mirror == nullptr || mirror->settings.phase != ESK_MIRROR_FOLLOWING ||
        mirror->settings.topics.size == 0 ||
        esk_map_get(&mirror->retired, operation->name) != nullptr) {
        return esk_fail(error, ESK_ERR_CONFLICT, "the mirror no longer follows the topic");
    }
    creation->size = 0;
    esk_catalogue_encode(creation, entry);
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_MIRROR_TOPIC,
        .mirror_topic = {.topic_id = entry->topic_defined.topic_id,
                         .mirror = operation->mirror_id,
                         .phase = ESK_MIRROR_FOLLOWING,
                         .source_uuid_high = esk_uuid_high(operation->source_uuid),
                         .source_uuid_low = esk_uuid_low(operation->source_uuid),
                         .creation = esk_buffer_slice(creation)}};
    return ESK_OK;
}

void esk_mirrored_schema_report(const struct esk_schema *schema,
                                char text[ESK_SCHEMA_REPORT_BYTES]) {
    char guid[ESK_SCHEMA_GUID_TEXT_BYTES];
    esk_schema_guid_text(schema->guid, guid);
    snprintf(text, ESK_SCHEMA_REPORT_BYTES, "%s %016" PRIx64, guid, (uint64_t)schema->fingerprint);
}

bool esk_mirrored_schema_matches(const struct esk_schema *schema, struct esk_slice report) {
    const size_t at = ESK_SCHEMA_GUID_TEXT_BYTES;
    char own[ESK_SCHEMA_REPORT_BYTES];
    esk_mirrored_schema_report(schema, own);
    /* The fingerprint is 0 if it is unknown, and 1 if the text cannot be parsed. */
    return report.size == sizeof own - 1 &&
           (memcmp(report.data, own, at) == 0 ||
            (schema->fingerprint > 1 && memcmp(report.data + at, own + at, report.size - at) == 0));
}
