/* SPDX-License-Identifier: Apache-2.0 */
/* Kafka's settings and what became of each. No step of the translation fails: it marks a setting as
 * refused and goes on, so that one start reports every problem. All texts are in the arena. */
#pragma once

#include "esker/kafka/config.h"

enum eski_kafka_outcome { ESKI_NOT_NEEDED, ESKI_APPLIED, ESKI_IGNORED, ESKI_REFUSED };

/* One name of definitions/kafka_settings.toml, which explains the fields. */
struct eski_kafka_row {
    const char *pattern, *about, *topic_default;
    const char *const *unless;
    enum eski_kafka_outcome outcome;
    unsigned option; /* ESK_OPTION_COUNT if there is none. */
};
extern const struct eski_kafka_row eski_kafka_rows[]; /* A zeroed row ends it. */

struct eski_kafka_setting {
    struct eski_kafka_setting *next;
    const char *name;   /* See eski_kafka_name. It is empty if the setting is only reported. */
    const char *origin; /* The name as the user wrote it. */
    const char *value;  /* It is not empty, and may be a secret. */
    const char *remark;
    const struct eski_kafka_row *row;
    enum eski_kafka_outcome outcome;
    bool is_variable;
};

/* A secret of the settings, as a file in memory that an option can name. */
struct eski_kafka_secret {
    struct eski_kafka_secret *next;
    const char *path, *contents, *kind;
    int fd;
};

/* --- settings.c --- */

[[gnu::format(printf, 2, 3)]]
char *eski_kafka_text(struct esk_kafka_config *config, const char *format, ...);
/* Returns the next item of *list without its blanks, or nullptr. *list may be nullptr. */
char *eski_kafka_item(struct esk_kafka_config *config, const char **list, const char *separators);
/* Returns the name in lower case, with one dot for each run of dots, dashes and underscores. The
 * images spell those three differently, and no two settings differ only in them. */
char *eski_kafka_name(struct esk_kafka_config *config, const char *name);
/* Adds a setting, which replaces an earlier one of that name. */
struct eski_kafka_setting *eski_kafka_add(struct esk_kafka_config *config, const char *name,
                                          const char *origin, const char *value);
/* These return nullptr if the setting is not given. Taking a setting marks it as applied. */
struct eski_kafka_setting *eski_kafka_find(struct esk_kafka_config *config, const char *name);
struct eski_kafka_setting *eski_kafka_take(struct esk_kafka_config *config, const char *name);
static inline const char *eski_kafka_value(const struct eski_kafka_setting *setting,
                                           const char *otherwise) {
    return setting != nullptr ? setting->value : otherwise;
}
/* Takes a setting that must be true or false. */
bool eski_kafka_flag(struct esk_kafka_config *config, const char *name, bool otherwise);
/* Records an outcome, unless the setting has a worse one. `setting` is nullptr for a remark about
 * the configuration as a whole. */
[[gnu::format(printf, 4, 5)]]
void eski_kafka_mark(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                     enum eski_kafka_outcome outcome, const char *format, ...);
/* Returns the option's value if the user has given it, or else nullptr. */
const char *eski_kafka_users_option(const struct esk_kafka_config *config, enum esk_option option);
/* Sets an option, or clears it if `text` is nullptr. An invalid value refuses `setting`. */
void eski_kafka_replace(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                        enum esk_option option, const char *text);
/* Like eski_kafka_replace, unless the user has given the option. */
void eski_kafka_give(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                     enum esk_option option, const char *text);
/* Returns the path of a file with these contents. `kind` names the file in --print-config. */
const char *eski_kafka_secret_file(struct esk_kafka_config *config, const char *kind,
                                   const char *contents);
/* Returns true also if a directory hides the file, whose protection must not be skipped. */
bool eski_kafka_may_exist(const char *path);
/* Returns the path of a file in one of the folders for Bitnami's configuration, or nullptr. */
const char *eski_kafka_bitnami_file(struct esk_kafka_config *config, const char *name);

/* --- The steps of the translation --- */

void eski_kafka_read_variables(struct esk_kafka_config *config, char *const *environment);
enum esk_err eski_kafka_read(struct esk_kafka_config *config, char *const *environment,
                             struct esk_error *error);
void eski_kafka_apply_values(struct esk_kafka_config *config);
void eski_kafka_apply_data(struct esk_kafka_config *config);
void eski_kafka_apply_listeners(struct esk_kafka_config *config);
void eski_kafka_check_single(struct esk_kafka_config *config);
