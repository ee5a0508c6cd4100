/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --topic-default, and stores it through shard 0. */
#include "esker/topic_defaults.h"

#include "base/command_line.h"
#include "broker/broker.h"
#include "broker/topics/defaults.h"
#include "esker/start_step.h"

#include <stdlib.h>

#define SEAL_BIT ESK_SETTING_BIT(ESK_SETTING_SEAL_EXPIRED)

/* Accepts a unit too, as in 12h or 1GiB. */
static bool read_value(struct esk_setting_values *values, enum esk_setting_id id,
                       const char *text) {
    const struct esk_setting *setting = &esk_topic_settings[id];
    bool is_size = setting->type == ESK_SETTING_TYPE_SIZE;
    uint64_t number;
    if ((is_size || setting->type == ESK_SETTING_TYPE_DURATION) &&
        esk_quantity_read(text, is_size ? ESK_QUANTITY_BYTES : ESK_QUANTITY_MS, &number)) {
        esk_setting_give(values, id, (int64_t)number);
        return number <= (uint64_t)setting->accepted_max &&
               (int64_t)number >= setting->accepted_min;
    }
    return *text != '\0' && esk_setting_values_parse(values, id, esk_slice_text(text));
}

static enum esk_err read_item(char *value, struct esk_setting_values *values,
                              struct esk_error *error) {
    const char *name = strsep(&value, "=");
    for (enum esk_setting_id id = 0; value != nullptr && id < ESK_SETTING_COUNT; id++) {
        const struct esk_setting *setting = &esk_topic_settings[id];
        if (setting->kafka_synonym == nullptr || setting->is_kept_only) {
            continue;
        }
        bool is_kafkas =
            strcmp(name, setting->kafka_synonym) == 0 || strcmp(name, setting->kafka_name) == 0;
        if (!is_kafkas && strcmp(name, setting->name) != 0) {
            continue;
        }
        if (id == ESK_SETTING_RETENTION_MS) { /* Kafka's name has Kafka's meaning. */
            values->given = is_kafkas ? values->given | SEAL_BIT : values->given & ~SEAL_BIT;
        }
        return read_value(values, id, value)
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID, "%s must be %s", name, setting->allowed);
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "'%.60s' is no topic setting with a cluster-wide default, or has no value; an "
                    "example is retention_ms=3600000",
                    name);
}

enum esk_err esk_topic_defaults_parse(const char *list, struct esk_setting_values *values,
                                      struct esk_error *error) {
    char *copy = esk_text_copy(list), *rest = copy;
    enum esk_err err = ESK_OK;
    *values = (struct esk_setting_values){0};
    for (char *item; err == ESK_OK && (item = strsep(&rest, " \n")) != nullptr;) {
        err = *item != '\0' ? read_item(item, values, error) : ESK_OK;
    }
    free(copy);
    return err == ESK_OK && values->given == 0
               ? esk_fail(error, ESK_ERR_INVALID, "empty; expected NAME=VALUE")
               : err;
}

struct update {
    struct esk_start_step step;
    struct esk_topic_config_change wanted;
    struct esk_broker_settings_change operation;
};

static void warn_of_leftover(void *context, const char *name, const char *value) {
    char *text = esk_text_format(
        "the configuration no longer gives this stored default, which still applies to the topics; "
        "remove it with `esk cluster defaults --reset %s`, or keep it with `esk cluster defaults "
        "%s=%s`",
        name, name, value);
    ESK_LOG(esk_broker_shard_options(context)->log, ESK_LOG_WARN, "topic-default-left", text,
            esk_field_text("setting", name), esk_field_text("value", value));
    free(text);
}

static void on_stored(struct esk_broker_settings_change *operation, enum esk_err err) {
    struct esk_start_step *step = &ESK_CONTAINER(operation, struct update, operation)->step;
    for (enum esk_setting_id id = 0; err == ESK_OK && id < ESK_SETTING_COUNT; id++) {
        if (operation->overruled & ESK_SETTING_BIT(id)) {
            ESK_LOG(esk_broker_shard_options(step->shard)->log, ESK_LOG_WARN,
                    "topic-default-differs",
                    "the cluster keeps another default than this node's --topic-default; change it "
                    "with esk cluster defaults",
                    esk_field_text("setting", esk_topic_settings[id].name));
        }
        if (operation->ended & ESK_SETTING_BIT(id)) {
            ESK_LOG(esk_broker_shard_options(step->shard)->log, ESK_LOG_INFO, "topic-default-ended",
                    "the configuration no longer gives this default, so it no longer applies",
                    esk_field_text("setting", esk_topic_settings[id].name));
        }
    }
    if (err == ESK_OK) {
        esk_option_defaults_note(step->shard, operation->topic_defaults->values.given);
        esk_leftover_defaults_each(step->shard, warn_of_leftover, step->shard);
    }
    esk_wrap(&operation->change.error, "--topic-default");
    esk_start_step_end(step, err, &operation->change.error);
}

static void store(struct esk_start_step *step) {
    struct update *update = ESK_CONTAINER(step, struct update, step);
    if (update->wanted.values.given & SEAL_BIT) {
        update->wanted.values.given &= ~SEAL_BIT;
        esk_broker_give_seal_expired(&update->wanted.values);
    }
    update->operation = (struct esk_broker_settings_change){
        .topic_defaults = &update->wanted, .is_from_option = true, .done = on_stored};
    /* This needs no majority, so the first node of a restarting cluster does not wait. */
    if (esk_option_defaults_due(step->shard, &update->operation) == 0) {
        on_stored(&update->operation, ESK_OK);
    } else {
        esk_broker_settings_change(step->shard, &update->operation);
    }
}

enum esk_err esk_topic_defaults_store(struct esk_broker *broker, const char *list,
                                      struct esk_error *error) {
    static struct update update = {
        .step = {.begin = store,
                 .retry_event = "topic-default-not-stored",
                 .retry_message = "--topic-default could not be stored yet; the node tries again"}};
    update.step.shard = esk_broker_shard(broker, 0);
    enum esk_err err =
        list != nullptr ? esk_topic_defaults_parse(list, &update.wanted.values, error) : ESK_OK;
    return err == ESK_OK ? esk_start_step_run(&update.step, error) : err;
}
