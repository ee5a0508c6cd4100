/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the dynamic broker configs; see broker_settings.h. */
#include "catalogue/settings/broker_settings.h"

#include "base/assert.h"
#include "model/topic_config.h"

void esk_broker_settings_fini(struct esk_broker_settings *settings) {
    esk_block_release(settings->topic_defaults);
}

struct esk_slice esk_topic_defaults(const struct esk_broker_settings *settings) {
    const struct esk_block *stored = settings->topic_defaults;
    return stored != nullptr ? esk_slice(stored->data, stored->size) : esk_slice("", 0);
}

/* Returns the node's position in settings->throttles, or throttle_count if it has none. */
static uint32_t position_of(const struct esk_broker_settings *settings, uint32_t node) {
    uint32_t position = 0;
    while (position < settings->throttle_count && settings->throttles[position].node != node) {
        position++;
    }
    return position;
}

struct esk_node_throttles esk_node_throttles(const struct esk_broker_settings *settings,
                                             uint32_t node) {
    uint32_t position = position_of(settings, node);
    return position < settings->throttle_count
               ? settings->throttles[position]
               : (struct esk_node_throttles){node,
                                             {ESK_RATE_UNSET, ESK_RATE_UNSET, ESK_RATE_UNSET}};
}

int64_t esk_throttle_rate(const struct esk_broker_settings *settings, uint32_t node,
                          enum esk_throttle throttle) {
    int64_t own = esk_node_throttles(settings, node).rates[throttle];
    return own != ESK_RATE_UNSET ? own
                                 : esk_node_throttles(settings, ESK_WHOLE_CLUSTER).rates[throttle];
}

struct esk_catalogue_change esk_broker_settings_entry(const struct esk_node_throttles *throttles,
                                                      struct esk_slice topic_defaults) {
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_BROKER_SETTINGS,
        .broker_settings = {throttles->node, throttles->rates[ESK_THROTTLE_LEADER],
                            throttles->rates[ESK_THROTTLE_FOLLOWER],
                            throttles->rates[ESK_THROTTLE_LOG_DIRS], topic_defaults}};
}

static struct esk_setting_values values_of(struct esk_slice stored) {
    struct esk_setting_values values;
    ESK_ASSERT(esk_setting_values_read(stored, &values, nullptr) == ESK_OK);
    return values;
}

struct esk_catalogue_change esk_option_defaults_entry(struct esk_slice topic_defaults,
                                                      uint64_t from_option,
                                                      struct esk_buffer *room) {
    struct esk_setting_values values = values_of(topic_defaults);
    values.given &= from_option;
    esk_setting_values_write(&values, room);
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_OPTION_DEFAULTS,
        .option_defaults = {topic_defaults, esk_buffer_slice(room)}};
}

uint64_t esk_topic_defaults_difference(struct esk_slice one, struct esk_slice other) {
    const struct esk_setting_values a = values_of(one), b = values_of(other);
    uint64_t difference = a.given ^ b.given;
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        /* No default is a list, and `number` covers the bits of a ratio. */
        difference |= a.of[id].number != b.of[id].number ? a.given & ESK_SETTING_BIT(id) : 0;
    }
    return difference;
}

enum esk_err esk_option_defaults_apply(struct esk_broker_settings *settings,
                                       const struct esk_catalogue_option_defaults *entry,
                                       struct esk_error *error) {
    struct esk_setting_values all, own;
    enum esk_err err = esk_setting_values_read(entry->topic_defaults, &all, error);
    err = err == ESK_OK ? esk_setting_values_read(entry->from_option, &own, error) : err;
    if (err == ESK_OK) {
        esk_block_release(settings->topic_defaults);
        settings->topic_defaults = all.given != 0 ? esk_block_copy(entry->topic_defaults) : nullptr;
        settings->from_option = own.given & all.given;
    }
    return err;
}

void esk_broker_settings_remove_node(struct esk_broker_settings *settings, uint32_t node) {
    uint32_t position = position_of(settings, node);
    if (position < settings->throttle_count) {
        settings->throttle_count--;
        memmove(settings->throttles + position, settings->throttles + position + 1,
                (settings->throttle_count - position) * sizeof(*settings->throttles));
    }
}

enum esk_err esk_broker_settings_apply(struct esk_broker_settings *settings,
                                       const struct esk_catalogue_broker_settings *entry,
                                       struct esk_error *error) {
    const struct esk_node_throttles throttles = {
        entry->node, {entry->leader_rate, entry->follower_rate, entry->log_dirs_rate}};
    struct esk_setting_values values;
    enum esk_err err = esk_setting_values_read(entry->topic_defaults, &values, error);
    if (err != ESK_OK) {
        return err;
    }
    bool has_rate = false;
    for (size_t i = 0; i < ESK_THROTTLE_COUNT; i++) {
        if (throttles.rates[i] < ESK_RATE_UNSET) {
            return esk_fail(error, ESK_ERR_CORRUPT, "a replication throttle is negative");
        }
        has_rate |= throttles.rates[i] != ESK_RATE_UNSET;
    }
    if (has_rate && position_of(settings, entry->node) > ESK_NODES_MAX) {
        return esk_fail(error, ESK_ERR_CORRUPT, "too many nodes have replication throttles");
    }
    esk_broker_settings_remove_node(settings, entry->node);
    if (has_rate) {
        uint32_t position = settings->throttle_count++;
        for (; position > 0 && settings->throttles[position - 1].node > entry->node; position--) {
            settings->throttles[position] = settings->throttles[position - 1];
        }
        settings->throttles[position] = throttles;
    }
    if (entry->node == ESK_WHOLE_CLUSTER) {
        settings->from_option &=
            ~esk_topic_defaults_difference(esk_topic_defaults(settings), entry->topic_defaults);
        esk_block_release(settings->topic_defaults);
        settings->topic_defaults =
            values.given != 0 ? esk_block_copy(entry->topic_defaults) : nullptr;
    }
    return ESK_OK;
}

static void emit_settings(const struct esk_broker_settings *settings, uint32_t node,
                          void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct esk_node_throttles throttles = esk_node_throttles(settings, node);
    const struct esk_catalogue_change change = esk_broker_settings_entry(
        &throttles, node == ESK_WHOLE_CLUSTER ? esk_topic_defaults(settings) : esk_slice("", 0));
    struct esk_buffer payload = {0};
    esk_catalogue_encode(&payload, &change);
    emit(context, esk_buffer_slice(&payload));
    esk_buffer_fini(&payload);
}

void esk_broker_settings_snapshot(const struct esk_broker_settings *settings,
                                  void (*emit)(void *context, struct esk_slice payload),
                                  void *context) {
    if (settings->topic_defaults != nullptr &&
        position_of(settings, ESK_WHOLE_CLUSTER) == settings->throttle_count) {
        emit_settings(settings, ESK_WHOLE_CLUSTER, emit, context);
    }
    for (uint32_t i = 0; i < settings->throttle_count; i++) {
        emit_settings(settings, settings->throttles[i].node, emit, context);
    }
    if (settings->from_option != 0) {
        struct esk_buffer room = {0}, payload = {0};
        const struct esk_catalogue_change change =
            esk_option_defaults_entry(esk_topic_defaults(settings), settings->from_option, &room);
        esk_catalogue_encode(&payload, &change);
        emit(context, esk_buffer_slice(&payload));
        esk_buffer_fini(&payload);
        esk_buffer_fini(&room);
    }
}
