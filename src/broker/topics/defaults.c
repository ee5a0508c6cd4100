/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a change of the dynamic broker configs and builds its catalogue entry. The change is
 * merged with the current settings when it reaches the front of the catalogue's change queue. */
#include "broker/topics/defaults.h"

#include "broker/core/broker_private.h"

const struct esk_broker_settings *esk_broker_settings(const struct esk_broker_shard *shard) {
    return &shard->catalogue.broker_settings;
}

/* Checks that every topic stays valid under the new defaults. */
static enum esk_err check_topics(const struct esk_catalogue *catalogue, struct esk_slice defaults,
                                 struct esk_error *error) {
    size_t position = 0;
    void *value;
    while (esk_map_next(&catalogue->by_name, &position, nullptr, &value)) {
        const struct esk_topic *topic = value;
        struct esk_topic_config config;
        esk_topic_config_resolve(&config, defaults, esk_topic_stored_settings(topic));
        /* A topic that is no longer tiered may still have records in tiered storage. */
        config.tiered |= esk_tier_state_find(&catalogue->tier_state, topic->uuid) != nullptr;
        if (esk_topic_config_check(&config, error) != ESK_OK) {
            esk_wrap(error, "topic '%s' cannot have these defaults", topic->name);
            return ESK_ERR_INVALID;
        }
    }
    return ESK_OK;
}

/* Writes the new topic defaults to operation->stored, and sets *differs if they have changed. */
static enum esk_err merge_defaults(struct esk_broker_settings_change *operation,
                                   const struct esk_topic_config_change *defaults,
                                   const struct esk_catalogue *catalogue, bool *differs,
                                   struct esk_error *error) {
    const struct esk_slice before = esk_topic_defaults(&catalogue->broker_settings);
    struct esk_topic_config config;
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        const struct esk_setting *setting = &esk_topic_settings[id];
        if ((defaults->values.given & ESK_SETTING_BIT(id)) &&
            esk_require_level(operation->broker, setting->level, setting->name, ESK_ERR_INVALID,
                              error) != ESK_OK) {
            return ESK_ERR_INVALID;
        }
    }
    enum esk_err err =
        esk_topic_config_apply(&before, defaults, &operation->stored, &config, error);
    const struct esk_slice after = esk_buffer_slice(&operation->stored);
    *differs = !esk_slice_equal(before, after);
    return err == ESK_OK && *differs ? check_topics(catalogue, after, error) : err;
}

static bool is_first_member(const struct esk_broker *broker,
                            const struct esk_catalogue *catalogue) {
    return catalogue->nodes.count == 0 || catalogue->nodes.all[0].id == broker->node;
}

/* Returns whether a built-in retention is shorter than the cluster's default `retention_ms`, for a
 * future topic with Kafka's seven days or for a topic without a retention of its own. */
static bool built_in_deletes_more(const struct esk_catalogue *catalogue, int64_t retention_ms) {
    bool deletes_more =
        retention_ms < 0 ||
        retention_ms > esk_topic_settings[ESK_SETTING_DEFAULT_RETENTION_MS].preset.number;
    void *topic;
    for (size_t at = 0; !deletes_more && esk_map_next(&catalogue->by_name, &at, nullptr, &topic);) {
        struct esk_topic_config own;
        esk_topic_config_resolve(&own, esk_slice(nullptr, 0), esk_topic_stored_settings(topic));
        deletes_more = !esk_retention_is_chosen(&own) && own.retention_ms >= 0 &&
                       own.retention_ms < retention_ms;
    }
    return deletes_more;
}

/* Returns the retention settings that end, because --topic-default no longer gives them. */
static uint64_t find_ended(const struct esk_catalogue *catalogue, uint64_t given) {
    const uint64_t age = ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS);
    uint64_t ended = catalogue->broker_settings.from_option & ~given &
                     (age | ESK_SETTING_BIT(ESK_SETTING_RETENTION_BYTES));
    struct esk_topic_config defaults;
    esk_topic_config_resolve(&defaults, esk_topic_defaults(&catalogue->broker_settings),
                             esk_slice(nullptr, 0));
    return (ended & age) && built_in_deletes_more(catalogue, defaults.retention_ms) ? ended & ~age
                                                                                    : ended;
}

static uint64_t find_due(const struct esk_broker *broker, const struct esk_catalogue *catalogue,
                         struct esk_broker_settings_change *operation) {
    const struct esk_broker_settings *settings = &catalogue->broker_settings;
    const struct esk_slice current = esk_topic_defaults(settings);
    struct esk_buffer wanted = {0};
    esk_setting_values_write(&operation->topic_defaults->values, &wanted);
    uint64_t differing = esk_topic_defaults_difference(current, esk_buffer_slice(&wanted)) &
                         operation->topic_defaults->values.given &
                         ~ESK_SETTING_BIT(ESK_SETTING_SEAL_EXPIRED);
    esk_buffer_fini(&wanted);
    uint64_t from_run_time =
        esk_topic_defaults_difference(current, esk_slice("", 0)) & ~settings->from_option;
    operation->overruled =
        is_first_member(broker, catalogue) ? differing & from_run_time : differing;
    operation->ended = is_first_member(broker, catalogue)
                           ? find_ended(catalogue, operation->topic_defaults->values.given)
                           : 0;
    return (differing & ~operation->overruled) | operation->ended;
}

uint64_t esk_option_defaults_due(const struct esk_broker_shard *shard,
                                 struct esk_broker_settings_change *operation) {
    return find_due(shard->broker, &shard->catalogue, operation);
}

void esk_option_defaults_note(const struct esk_broker_shard *shard0, uint64_t given) {
    shard0->broker->defaults_not_given = ~given;
}

void esk_leftover_defaults_each(const struct esk_broker_shard *shard0,
                                void (*visit)(void *context, const char *name, const char *value),
                                void *context) {
    const struct esk_broker_settings *settings = esk_broker_settings(shard0);
    const uint64_t leftover = settings->from_option & shard0->broker->defaults_not_given;
    struct esk_setting_values stored;
    if (!is_first_member(shard0->broker, &shard0->catalogue) ||
        esk_setting_values_read(esk_topic_defaults(settings), &stored, nullptr) != ESK_OK) {
        return;
    }
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        if (leftover & stored.given & ESK_SETTING_BIT(id)) {
            struct esk_buffer value = {0};
            esk_setting_values_format(&stored, id, &value);
            esk_buffer_u8(&value, '\0');
            visit(context, esk_topic_settings[id].name, (const char *)value.data);
            esk_buffer_fini(&value);
        }
    }
}

static struct esk_catalogue_change entry_with_origin(struct esk_broker_settings_change *operation,
                                                     uint64_t from_option) {
    operation->stored_origin.size = 0;
    return esk_option_defaults_entry(esk_buffer_slice(&operation->stored), from_option,
                                     &operation->stored_origin);
}

/* The default of seal_expired exists only together with that of retention_ms. Returns the bit of
 * seal_expired if `settings` has that of retention_ms. */
static uint64_t seal_of_retention(uint64_t settings) {
    return settings & ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS)
               ? ESK_SETTING_BIT(ESK_SETTING_SEAL_EXPIRED)
               : 0;
}

static enum esk_err decide_option(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_broker_settings_change *operation =
        ESK_CONTAINER(change, struct esk_broker_settings_change, change);
    const struct esk_broker_settings *settings = &catalogue->broker_settings;
    const uint64_t due = find_due(operation->broker, catalogue, operation);
    struct esk_topic_config_change defaults = *operation->topic_defaults;
    defaults.values.given &= due | seal_of_retention(due);
    defaults.reset = operation->ended | seal_of_retention(due);
    bool differs = false;
    operation->stored.size = 0;
    enum esk_err err = merge_defaults(operation, &defaults, catalogue, &differs, error);
    if (err == ESK_OK && differs) {
        *entry = entry_with_origin(operation, settings->from_option | due);
    }
    return err;
}

static enum esk_err decide_settings(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_broker_settings_change *operation =
        ESK_CONTAINER(change, struct esk_broker_settings_change, change);
    uint32_t node = operation->throttles.node;
    bool differs = false, has_new_rate = false;
    operation->stored.size = 0;
    if (node == ESK_WHOLE_CLUSTER) {
        struct esk_topic_config_change defaults = *operation->topic_defaults;
        defaults.reset |= seal_of_retention(defaults.reset);
        enum esk_err err = merge_defaults(operation, &defaults, catalogue, &differs, error);
        if (err != ESK_OK) {
            return err;
        }
    } else if (catalogue->nodes.count > 0 && esk_nodes_find(&catalogue->nodes, node) == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "node %u does not exist; esk cluster nodes lists the nodes", node);
    }
    struct esk_node_throttles throttles = esk_node_throttles(&catalogue->broker_settings, node);
    for (size_t i = 0; i < ESK_THROTTLE_COUNT; i++) {
        int64_t rate = operation->throttles.rates[i];
        if (rate != ESK_RATE_UNCHANGED && rate != throttles.rates[i]) {
            throttles.rates[i] = rate;
            differs = has_new_rate = true;
        }
    }
    const uint64_t from_option = catalogue->broker_settings.from_option;
    if (!operation->is_dry_run && node == ESK_WHOLE_CLUSTER && !has_new_rate &&
        (from_option & operation->topic_defaults->values.given)) {
        /* The given values now count as set at run time, even those that stay the same. */
        const uint64_t changed = esk_topic_defaults_difference(
            esk_topic_defaults(&catalogue->broker_settings), esk_buffer_slice(&operation->stored));
        *entry = entry_with_origin(operation, from_option & ~changed &
                                                  ~operation->topic_defaults->values.given);
    } else if (differs && !operation->is_dry_run) {
        *entry = esk_broker_settings_entry(&throttles, esk_buffer_slice(&operation->stored));
    }
    return ESK_OK;
}

static void settings_changed(struct esk_change *change, enum esk_err err) {
    struct esk_broker_settings_change *operation =
        ESK_CONTAINER(change, struct esk_broker_settings_change, change);
    esk_buffer_fini(&operation->stored);
    esk_buffer_fini(&operation->stored_origin);
    operation->done(operation, err);
}

void esk_broker_settings_change(struct esk_broker_shard *shard,
                                struct esk_broker_settings_change *operation) {
    operation->broker = shard->broker;
    esk_buffer_init(&operation->stored);
    esk_buffer_init(&operation->stored_origin);
    /* A shorter retention, or a move without its throttle, is a way to free a full disk. */
    operation->change =
        (struct esk_change){.decide = operation->is_from_option ? decide_option : decide_settings,
                            .done = settings_changed,
                            .frees_room = true};
    esk_change_submit(shard, &operation->change);
}
