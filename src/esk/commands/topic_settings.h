/* SPDX-License-Identifier: Apache-2.0 */
/* Converts topic settings given as KEY=VALUE into a JSON object for the broker. Does no I/O. */
#pragma once

#include "base/error.h"
#include "model/topic_config.h"
#include "wire/json/document.h"
#include "wire/json/writer.h"

/* Writes the settings as a JSON object. On ESK_ERR_INVALID the message names the wrong setting and
 * its allowed values, and the output must be discarded. */
enum esk_err esk_topic_settings_write(struct esk_json_writer *writer, const char *const *settings,
                                      uint32_t count, struct esk_error *error);

/* Finds a setting by its name in Esker, or by the name of Kafka's topic config or broker config. */
bool esk_topic_settings_find(struct esk_slice name, enum esk_setting_id *id);

/* Appends a clause such as "; retention_ms is 5, not 7" if a topic's `config` differs from
 * `setting`, which is a KEY=VALUE that esk_topic_settings_write has accepted. */
void esk_topic_settings_compare(struct esk_buffer *out, const char *setting,
                                const struct esk_json_value *config);

/* Appends the settings as a table. If `changed`, an array of names, is not nullptr, a further
 * column says which settings it lists. */
void esk_topic_settings_print(struct esk_buffer *out, const struct esk_json_value *config,
                              const struct esk_json_value *changed);
