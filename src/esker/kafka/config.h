/* SPDX-License-Identifier: Apache-2.0 */
/* Translates the configuration of a Kafka broker into Esker's options, for --kafka-config and
 * --kafka-env. The rest of the program sees only those options. For the main thread. */
#pragma once

#include "esker/options.h"
#include "observe/log.h"

/* A zeroed struct has no settings. */
struct esk_kafka_config {
    struct esk_arena arena;
    struct esk_options *options;
    struct eski_kafka_setting *settings;
    struct eski_kafka_secret *secrets;
    bool is_users[ESK_OPTION_COUNT]; /* The user has given the option, so it stays. */
    bool is_in_image;                /* The broker runs in one of Esker's images. */
    bool is_bitnami;
    bool has_file;
};

/* Returns whether --kafka-config or --kafka-env is given. The image for Kafka sets the latter. */
bool esk_kafka_config_is_used(const struct esk_options *options);
/* Reads Kafka's settings if the options ask for that, and changes the options. Writes to no disk.
 * Returns ESK_ERR_INVALID if a file cannot be read or a setting is refused. The options then name
 * files in memory, which last until esk_kafka_config_fini. Call that even after a failure. */
enum esk_err esk_kafka_config_apply(struct esk_kafka_config *config, struct esk_options *options,
                                    char *const *environment, struct esk_error *error);
void esk_kafka_config_fini(struct esk_kafka_config *config);

/* Appends a line for each refused setting. */
void esk_kafka_config_refusals(const struct esk_kafka_config *config, struct esk_buffer *out);
/* Appends the output of --print-config. Without `is_usable`, the options are comments, because
 * they may lack a protection. */
void esk_kafka_config_print(const struct esk_kafka_config *config, bool is_usable,
                            struct esk_buffer *out);
/* Warns of ignored settings, and of KAFKA_ variables without --kafka-env. */
void esk_kafka_config_warn(const struct esk_kafka_config *config, char *const *environment,
                           const struct esk_log *log);
/* Logs, at any level, the words of Kafka's log for which Testcontainers and scripts wait. Does
 * nothing outside the image that replaces Kafka's. Call it when the broker is ready. */
void esk_kafka_announce(const struct esk_log *log);
