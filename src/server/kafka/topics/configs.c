/* SPDX-License-Identifier: Apache-2.0 */
/* Maps topic settings to Kafka's config names, and parses values in the forms that Kafka
 * accepts. */
#include "server/kafka/topics/configs_private.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#define SHOWN_BYTES_MAX 100 /* Most bytes of a client's string that an error message quotes. */

int eski_shown_size(struct esk_slice text) {
    return text.size < SHOWN_BYTES_MAX ? (int)text.size : SHOWN_BYTES_MAX;
}

static enum eski_config_type type_of(const struct esk_setting *setting) {
    switch (setting->type) {
    case ESK_SETTING_TYPE_FLAG:
        return ESKI_CONFIG_BOOLEAN;
    case ESK_SETTING_TYPE_CHOICE:
        return ESKI_CONFIG_STRING;
    case ESK_SETTING_TYPE_RATIO:
        return ESKI_CONFIG_DOUBLE;
    case ESK_SETTING_TYPE_SET:
    case ESK_SETTING_TYPE_REPLICAS:
        return ESKI_CONFIG_LIST;
    default:
        return setting->accepted_max <= INT32_MAX ? ESKI_CONFIG_INT : ESKI_CONFIG_LONG;
    }
}

static struct esk_slice text_of(struct esk_kafka_call *call, enum esk_setting_id id,
                                const struct esk_setting_values *values,
                                struct esk_buffer *scratch) {
    scratch->size = 0;
    esk_setting_values_format(values, id, scratch);
    return esk_slice(esk_arena_text(&call->arena, esk_buffer_slice(scratch)), scratch->size);
}

struct eski_configs eski_topic_configs(struct esk_kafka_call *call,
                                       const struct esk_setting_values *values) {
    struct eski_configs configs = {0};
    struct esk_setting_values presets, defaults;
    ESK_ASSERT(esk_setting_values_read(esk_slice("", 0), &presets, nullptr) == ESK_OK);
    ESK_ASSERT(esk_setting_values_read(esk_topic_defaults(esk_broker_settings(call->broker)),
                                       &defaults, nullptr) == ESK_OK);
    if (values->given & ESK_SETTING_BIT(ESK_SETTING_DEFAULT_RETENTION_MS)) {
        presets.of[ESK_SETTING_RETENTION_MS] = values->of[ESK_SETTING_DEFAULT_RETENTION_MS];
    }
    /* The default of segment.ms depends on whether the topic is tiered. */
    struct esk_topic_config unset;
    struct esk_setting_values tiering = {0};
    const enum esk_setting_id tiered = ESK_SETTING_TIERED;
    esk_setting_give(
        &tiering, tiered,
        (values->given & ESK_SETTING_BIT(tiered) ? values : &defaults)->of[tiered].number);
    esk_topic_config_init(&unset);
    esk_topic_config_overlay(&unset, &tiering);
    presets.of[ESK_SETTING_SEGMENT_MS].number = unset.segment_ms;
    struct esk_buffer scratch;
    esk_buffer_init(&scratch);
    ESK_KAFKA_NEW(call, configs.items, ESK_SETTING_COUNT);
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        const struct esk_setting *setting = &esk_topic_settings[id];
        /* Tools copy a topic's listed configs to Kafka, which refuses write.caching. */
        const bool is_set = ((defaults.given | values->given) & ESK_SETTING_BIT(id)) != 0;
        if (setting->kafka_name == nullptr || (id == ESK_SETTING_WRITE_CACHING && !is_set)) {
            continue;
        }
        struct eski_config config = {
            .name = setting->kafka_name,
            .type = type_of(setting),
            .about = setting->about,
            .source = ESKI_SOURCE_DEFAULT,
            .synonym = setting->kafka_synonym,
            .preset = text_of(call, id, &presets, &scratch),
        };
        config.value = config.preset;
        if (defaults.given & ESK_SETTING_BIT(id)) {
            config.value = config.cluster_value = text_of(call, id, &defaults, &scratch);
            config.source = ESKI_SOURCE_CLUSTER;
        }
        if (values->given & ESK_SETTING_BIT(id)) {
            config.value = text_of(call, id, values, &scratch);
            config.source = ESKI_SOURCE_TOPIC;
        }
        configs.items[configs.count++] = config;
    }
    esk_buffer_fini(&scratch);
    return configs;
}

/* --- Validating config resources --- */

bool eski_is_config_resource(int8_t type) {
    return type == ESKI_CONFIG_OF_TOPIC || type == ESKI_CONFIG_OF_BROKER ||
           type == ESKI_CONFIG_OF_LOGGER || type == ESKI_CONFIG_OF_CLIENT_METRICS ||
           type == ESKI_CONFIG_OF_GROUP;
}

struct eski_outcome eski_require_resource(struct esk_kafka_call *call,
                                          struct eski_subject resource) {
    if (!eski_is_config_resource(resource.kind)) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                    "%d is not a valid resource type", resource.kind);
    }
    if (resource.kind == ESKI_CONFIG_OF_TOPIC) {
        return eski_require_topic(call, resource.name);
    }
    if (resource.kind == ESKI_CONFIG_OF_GROUP) {
        return eski_require_group(call, resource.name);
    }
    uint32_t node = esk_broker_node(call->broker);
    bool names_node = resource.kind == ESKI_CONFIG_OF_LOGGER ||
                      (resource.kind == ESKI_CONFIG_OF_BROKER && resource.name.size > 0);
    if (names_node && !esk_slice_equal(resource.name, esk_kafka_format(call, "%u", node))) {
        return eski_outcome_refused(
            call, ESK_KAFKA_ERR_INVALID_REQUEST,
            "this is node %u, not '%.*s'; send the request to the node that it names", node,
            eski_shown_size(resource.name), (const char *)resource.name.data);
    }
    return eski_require_cluster(call);
}

/* --- Parsing config edits --- */

bool eski_config_find(struct esk_slice name, enum esk_setting_id *id) {
    for (*id = 0; *id < ESK_SETTING_COUNT; (*id)++) {
        const char *known = esk_topic_settings[*id].kafka_name;
        if (known != nullptr && esk_slice_equal(name, esk_slice_text(known))) {
            return true;
        }
    }
    return false;
}

struct esk_slice eski_trimmed(struct esk_slice text) {
    while (text.size > 0 && text.data[0] <= ' ') {
        text = esk_slice(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

/* Trims spaces around a value and its list items, and lowercases a boolean, because Kafka accepts
 * those forms. */
static struct esk_slice normalized(struct esk_kafka_call *call, struct esk_slice text,
                                   bool is_flag) {
    uint8_t *plain = esk_kafka_alloc(call, text.size + 1, 1);
    size_t size = 0;
    struct esk_slice item;
    while (esk_setting_split(&text, ',', &item)) {
        item = eski_trimmed(item);
        for (size_t i = 0; i < item.size; i++) {
            plain[size++] = is_flag ? (uint8_t)tolower(item.data[i]) : item.data[i];
        }
        plain[size++] = ',';
    }
    return esk_slice(plain, size - 1);
}

/* Returns the list without its malformed items, which a stored list cannot contain. */
static struct esk_slice valid_items(struct esk_kafka_call *call, enum esk_setting_id id,
                                    struct esk_slice list) {
    uint8_t *kept = esk_kafka_alloc(call, list.size + 1, 1);
    size_t size = 0;
    struct esk_setting_values scratch = {0};
    for (struct esk_slice item; esk_setting_split(&list, ',', &item);) {
        if (item.size > 0 && esk_setting_values_parse(&scratch, id, item)) {
            memcpy(kept + size, item.data, item.size);
            size += item.size;
            kept[size++] = ',';
        }
    }
    return esk_slice(kept, size - (size > 0));
}

/* Kafka's internal.segment.bytes is segment.bytes without a minimum. A smaller size than Esker's
 * minimum acts as that minimum. */
static struct esk_slice raised_segment_bytes(struct esk_kafka_call *call, struct esk_slice text) {
    int64_t least = esk_topic_settings[ESK_SETTING_SEGMENT_BYTES].accepted_min;
    char *end;
    long long bytes = strtoll(esk_arena_text(&call->arena, eski_trimmed(text)), &end, 10);
    return *end == '\0' && bytes > 0 && bytes < least ? esk_kafka_format(call, "%" PRId64, least)
                                                      : text;
}

struct eski_outcome eski_config_edit(struct esk_kafka_call *call, struct esk_slice name,
                                     int8_t edit, struct esk_slice text,
                                     struct esk_topic_config_change *change) {
    const int16_t invalid = ESK_KAFKA_ERR_INVALID_CONFIG;
    enum esk_setting_id id;
    static const char internal_name[] = "internal.segment.bytes";
    if (esk_slice_equal(name, esk_slice_text(internal_name))) {
        return eski_setting_edit(call, ESK_SETTING_SEGMENT_BYTES, internal_name, edit,
                                 text.size > 0 ? raised_segment_bytes(call, text) : text, invalid,
                                 change);
    }
    if (!eski_config_find(name, &id)) {
        return edit == ESKI_CONFIG_DELETE
                   ? ESKI_ACCEPTED
                   : eski_outcome_refused(call, invalid, "a topic has no config '%.*s'",
                                          eski_shown_size(name), (const char *)name.data);
    }
    return eski_setting_edit(call, id, esk_topic_settings[id].kafka_name, edit, text, invalid,
                             change);
}

struct eski_outcome eski_setting_edit(struct esk_kafka_call *call, enum esk_setting_id id,
                                      const char *name, int8_t edit, struct esk_slice text,
                                      int16_t invalid, struct esk_topic_config_change *change) {
    const struct esk_setting *setting = &esk_topic_settings[id];
    if (edit < ESKI_CONFIG_SET || edit > ESKI_CONFIG_SUBTRACT) {
        return eski_outcome_refused(call, invalid, "%d is not a valid config operation", edit);
    }
    if (edit == ESKI_CONFIG_DELETE) {
        change->reset |= ESK_SETTING_BIT(id);
        return ESKI_ACCEPTED;
    }
    if (edit != ESKI_CONFIG_SET && type_of(setting) != ESKI_CONFIG_LIST) {
        return eski_outcome_refused(
            call, invalid, "%s is not a list, so it does not support append or subtract", name);
    }
    if (text.data == nullptr || text.size > INT16_MAX) {
        return eski_outcome_refused(call, invalid, "the value of %s is null or too long", name);
    }
    struct esk_slice plain = normalized(call, text, setting->type == ESK_SETTING_TYPE_FLAG);
    if (!esk_setting_values_parse(&change->values, id,
                                  edit == ESKI_CONFIG_SUBTRACT ? valid_items(call, id, plain)
                                                               : plain)) {
        return eski_outcome_refused(call, invalid, "%s must be %s, not '%.*s'", name,
                                    setting->allowed, eski_shown_size(text),
                                    (const char *)text.data);
    }
    esk_broker_give_seal_expired(&change->values);
    change->added |= edit == ESKI_CONFIG_APPEND ? ESK_SETTING_BIT(id) : 0;
    change->subtracted |= edit == ESKI_CONFIG_SUBTRACT ? ESK_SETTING_BIT(id) : 0;
    return ESKI_ACCEPTED;
}
