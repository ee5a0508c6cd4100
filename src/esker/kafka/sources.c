/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the settings from a server.properties and from the variables of Kafka's images. */
#include "esker/kafka/settings_private.h"

#include "security/java/properties.h"

#include <fnmatch.h>
#include <mntent.h>

#define PREFIX "KAFKA_"
#define BITNAMI_PREFIX "KAFKA_CFG_"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789."

static bool matches_any(const char *text, const char *const *patterns) {
    while (*patterns != nullptr && fnmatch(*patterns, text, 0) != 0) {
        patterns++;
    }
    return *patterns != nullptr;
}

static bool configures_kafka(const char *variable) {
    static const char *const read[] = {
        "KAFKA_?*=*",           "HOSTNAME_COMMAND=*",  "PORT_COMMAND=*", "RACK_COMMAND=*",
        "CUSTOM_INIT_SCRIPT=*", "BROKER_ID_COMMAND=*", nullptr};
    /* Kubernetes sets these in every pod beside a service whose name begins with kafka. */
    static const char *const service_links[] = {"*_SERVICE_HOST=*", "*_SERVICE_PORT*=*",
                                                "*_PORT=tcp://*", "*_PORT_[0-9]*_TCP*=*", nullptr};
    return matches_any(variable, read) && !matches_any(variable, service_links) &&
           strchr(variable, '=')[1] != '\0';
}

static const char *name_of(struct esk_kafka_config *config, const char *origin) {
    static const char *const of_bitnami[] = {"KAFKA_CFG_*", "KAFKA_CLIENT_USERS",
                                             "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_*", nullptr};
    config->is_bitnami |= matches_any(origin, of_bitnami);
    if (strncmp(origin, BITNAMI_PREFIX, strlen(BITNAMI_PREFIX)) == 0) {
        origin += strlen(BITNAMI_PREFIX);
    } else if (strncmp(origin, PREFIX, strlen(PREFIX)) == 0) {
        origin += strlen(PREFIX);
    }
    return eski_kafka_name(config, origin);
}

void eski_kafka_read_variables(struct esk_kafka_config *config, char *const *environment) {
    for (; *environment != nullptr; environment++) {
        if (!configures_kafka(*environment)) {
            continue;
        }
        char *raw = eski_kafka_text(config, "%s", *environment);
        /* The images copy each variable into a file of properties, so its escapes apply, and
         * blanks may surround the equals sign. */
        const char *origin = strsep(&raw, "=");
        origin = esk_property_decode(&config->arena, origin) ?: origin;
        if (origin[strcspn(origin, ": \t\n")] != '\0') {
            eski_kafka_mark(config, nullptr, ESKI_REFUSED, "Write an equals sign after %.*s.",
                            (int)strcspn(origin, ": \t\n"), origin);
            continue;
        }
        const char *name = name_of(config, origin);
        const char *value = strcmp(name, "create.topics.separator") == 0
                                ? raw
                                : esk_property_decode(&config->arena, raw);
        const struct eski_kafka_setting *other = eski_kafka_find(config, name);
        struct eski_kafka_setting *setting =
            eski_kafka_add(config, name, origin, value != nullptr ? value : raw);
        setting->is_variable = true;
        if (value == nullptr) {
            eski_kafka_mark(config, setting, ESKI_REFUSED,
                            "It has a malformed \\u. Write a backslash as \\\\.");
        } else if (other != nullptr && other->is_variable &&
                   setting->row->outcome != ESKI_NOT_NEEDED && strcmp(other->value, value) != 0) {
            eski_kafka_mark(config, setting, ESKI_REFUSED,
                            "%s has another value. Remove one of the two.", other->origin);
        }
    }
}

static enum esk_err read_file(struct esk_kafka_config *config, const char *path,
                              struct esk_error *error) {
    struct esk_property *line = nullptr;
    enum esk_err err = esk_properties_load(&config->arena, path, &line, error);
    if (err == ESK_OK && line == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%.200s has no settings", path);
    }
    config->has_file = true;
    for (; err == ESK_OK && line != nullptr; line = line->next) {
        const char *name = name_of(config, line->name);
        /* Such a line may be a mistyped setting for security, or the rest of a secret. */
        if (*name == '\0' || name[strspn(name, NAME_CHARACTERS)] != '\0' ||
            (strchr(name, '.') == nullptr &&
             !matches_any(name, (const char *[]){"listeners", "port", "opts", nullptr}))) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%.200s: line %u does not begin with a setting's name; a comment "
                            "begins with #, and a continued line ends with \\",
                            path, line->number);
        }
        (void)eski_kafka_add(config, name, line->name, line->value);
    }
    return err;
}

/* Returns the server.properties that Apache's or wurstmeister's image would read, or nullptr. */
static const char *mounted_file(void) {
    static const char *const paths[] = {"/mnt/shared/config/server.properties",
                                        "/opt/kafka/config/server.properties",
                                        "/opt/kafka/config/kraft/server.properties",
                                        "/etc/kafka/docker/server.properties", nullptr};
    const char *const *path = paths;
    while (*path != nullptr && !eski_kafka_may_exist(*path)) {
        path++;
    }
    return *path;
}

/* Returns a server.properties that is in Confluent's folder or is mounted anywhere, or nullptr.
 * Kafka's images read it only if the command names it. */
static const char *unnamed_file(struct esk_kafka_config *config) {
    static const char *const paths[] = {"/etc/kafka/server.properties",
                                        "/etc/kafka/kraft/server.properties", nullptr};
    const char *const *path = paths;
    while (*path != nullptr && !eski_kafka_may_exist(*path)) {
        path++;
    }
    const char *found = *path;
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (mounts != nullptr) {
        for (const struct mntent *each;
             found == nullptr && (each = getmntent(mounts)) != nullptr;) {
            if (fnmatch("*/server.properties", each->mnt_dir, 0) == 0) {
                found = eski_kafka_text(config, "%s", each->mnt_dir);
            }
        }
        endmntent(mounts);
    }
    return found;
}

enum esk_err eski_kafka_read(struct esk_kafka_config *config, char *const *environment,
                             struct esk_error *error) {
    const struct esk_option_value *values = config->options->values;
    const char *before = values[ESK_OPTION_KAFKA_CONFIG].text, *after = nullptr;
    if (before == nullptr && config->is_in_image) {
        before = mounted_file();
        after = eski_kafka_bitnami_file(config, "server.properties"); /* It beats the variables. */
        /* Without the file, the broker may be open. With it, an unintended retention may apply. */
        const char *unread = before == nullptr && after == nullptr ? unnamed_file(config) : nullptr;
        if (unread != nullptr) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%.150s would be ignored, with its logins and ACLs; read it with the "
                            "command 'kafka-server-start %.150s', or remove the file to use only "
                            "the KAFKA_ variables",
                            unread, unread);
        }
    }
    enum esk_err err = before != nullptr ? read_file(config, before, error) : ESK_OK;
    if (values[ESK_OPTION_KAFKA_ENV].number != 0) {
        eski_kafka_read_variables(config, environment);
    }
    return err == ESK_OK && after != nullptr ? read_file(config, after, error) : err;
}
