/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for changes to mirrored topics: until a topic is promoted, only its mirror may change
 * its partition count and the settings that are copied. */
#pragma once

#include "broker/topics/topics.h"
#include "catalogue/catalogue.h"

/* Returns the ESK_SETTING_BIT of each setting that a mirror copies from every source. */
uint64_t esk_always_mirrored_settings(void);
/* Returns the first setting in `mask` that differs, or ESK_SETTING_COUNT. `stored` must be valid.
 */
enum esk_setting_id esk_mirrored_settings_compare(struct esk_slice stored,
                                                  const struct esk_setting_values *values,
                                                  uint64_t mask);

/* Checks the entry that was built for the operation, and returns ESK_ERR_POLICY or ESK_ERR_CONFLICT
 * if it breaks a rule. A mirror's creation becomes an entry mirror_topic that borrows `creation`.
 */
enum esk_err esk_mirrored_topic_decide(const struct esk_catalogue *catalogue,
                                       const struct esk_topic_operation *operation,
                                       struct esk_catalogue_change *entry,
                                       struct esk_buffer *creation, struct esk_error *error);

/* The configs with which Esker tells a mirror its own settings. DescribeConfigs returns them only
 * when asked for them by name, because tools would try to copy them to Kafka. */
#define ESK_PARTITIONER_CONFIG "esker.partitioner"
#define ESK_SEAL_EXPIRED_CONFIG "esker.seal.expired"
#define ESK_SETTINGS_CONFIG "esker.settings" /* From 0.11 on. */

/* Appends the value of ESK_SETTINGS_CONFIG: NAME=VALUE and a line feed for each setting of
 * ESK_MIRRORED_IF_REPORTED that the topic or the cluster sets, and for the built-in retention. */
void esk_mirrored_settings_report(const struct esk_topic_config *config, struct esk_buffer *out);

/* From 0.11 on, a topic has a config with this prefix for each schema id, such as esker.schema.7.
 * One description of a topic has at most ESK_SCHEMA_CONFIGS_MAX of them. */
#define ESK_SCHEMA_CONFIG_PREFIX "esker.schema."
#define ESK_SCHEMA_CONFIGS_MAX 256
#define ESK_SCHEMA_REPORT_BYTES (ESK_SCHEMA_GUID_TEXT_BYTES + 17)
/* Writes the value of such a config: the schema's GUID, a space and its fingerprint. */
void esk_mirrored_schema_report(const struct esk_schema *schema,
                                char text[ESK_SCHEMA_REPORT_BYTES]);
/* Returns whether another cluster's report is about the same text or the same canonical form. */
bool esk_mirrored_schema_matches(const struct esk_schema *schema, struct esk_slice report);
