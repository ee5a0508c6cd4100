/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the data directory. In an image, that is the first of Kafka's usual directories that lies
 * on a volume, because many definitions mount one directory and configure another. A broker must
 * not start empty beside data that its user expects, whether Kafka or Esker has written them. */
#include "esker/kafka/settings_private.h"

#include <glob.h>
#include <mntent.h>
#include <stdio.h>

#define IMAGE_FOLDER "/var/lib/esker"
#define USUAL_FOLDERS                                                                              \
    "/var/lib/kafka/data,/bitnami/kafka/data,/kafka/kafka-logs,/tmp/kraft-combined-logs,/tmp/"     \
    "kafka-logs"

/* Returns the matching paths, each after a comma. */
static const char *find_paths(struct esk_kafka_config *config, const char *pattern) {
    const char *paths = "";
    glob_t found;
    if (glob(pattern, GLOB_BRACE, nullptr, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc; i++) {
            paths = eski_kafka_text(config, "%s,%s", paths, found.gl_pathv[i]);
        }
        globfree(&found);
    }
    return paths;
}

static bool holds(struct esk_kafka_config *config, const char *folder, const char *pattern) {
    struct esk_buffer whole = {0};
    glob_t found;
    for (; *folder != '\0'; folder++) {
        esk_buffer_format(&whole, "%s%c", strchr("*?[{\\", *folder) != nullptr ? "\\" : "",
                          *folder);
    }
    bool has =
        glob(eski_kafka_text(config, "%.*s/%s", (int)whole.size, (char *)whole.data, pattern),
             GLOB_BRACE, nullptr, &found) == 0;
    if (has) {
        globfree(&found);
    }
    esk_buffer_fini(&whole);
    return has;
}

static bool is_on_volume(const char *folder) {
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (mounts == nullptr) {
        return false;
    }
    bool is_mounted = false;
    for (const struct mntent *mount; (mount = getmntent(mounts)) != nullptr;) {
        size_t size = strlen(mount->mnt_dir);
        bool is_scratch =
            strcmp(mount->mnt_dir, "/tmp") == 0 && strcmp(mount->mnt_type, "tmpfs") == 0;
        is_mounted |= size > 1 && !is_scratch && strncmp(folder, mount->mnt_dir, size) == 0 &&
                      (folder[size] == '/' || folder[size] == '\0');
    }
    endmntent(mounts);
    return is_mounted;
}

static void check_folder(struct esk_kafka_config *config, const char *folder, const char *chosen) {
    if (holds(config, folder, "esker.meta")) {
        if (!holds(config, chosen, "esker.meta")) {
            eski_kafka_mark(config, nullptr, ESKI_REFUSED,
                            "The data directory would be %s, but Esker's data is in %s. Move the "
                            "data, or choose one of them with ESKER_DATA_DIR.",
                            chosen, folder);
        }
    } else if (holds(config, folder, "{meta.properties,*-offset-checkpoint,*-[0-9]*/0000*.log}")) {
        eski_kafka_mark(
            config, nullptr, ESKI_REFUSED,
            "%s holds Kafka's own data, which Esker cannot open and has not touched. Give Esker a "
            "new volume or --data-dir. To keep the records, copy them from the running Kafka with "
            "a mirror; see docs/guides/moving-from-kafka.md.",
            folder);
    }
}

/* Returns the first of the folders that lies on a volume, or else the image's own volume. */
static const char *choose_volume(struct esk_kafka_config *config, const char *folders) {
    const char *folder;
    do {
        folder = eski_kafka_item(config, &folders, ",");
    } while (folder != nullptr && !is_on_volume(folder));
    return folder ?: IMAGE_FOLDER;
}

void eski_kafka_apply_data(struct esk_kafka_config *config) {
    struct esk_option_value *option = &config->options->values[ESK_OPTION_DATA_DIR];
    if (config->options->values[ESK_OPTION_EPHEMERAL].number != 0) {
        option->is_default = !config->is_users[ESK_OPTION_DATA_DIR];
        return;
    }
    struct eski_kafka_setting *setting = eski_kafka_take(config, "log.dirs");
    if (setting == nullptr) {
        setting = eski_kafka_take(config, "logs.dirs");
    }
    if (setting == nullptr) {
        setting = eski_kafka_take(config, "log.dir");
    }
    const char *folders = eski_kafka_value(setting, ""), *rest = folders;
    const char *first = eski_kafka_item(config, &rest, ","), *chosen = first;
    if (first != nullptr && strchr("\"'~$", *first) != nullptr) {
        eski_kafka_mark(config, setting, ESKI_REFUSED, "Write the full path, without quotes.");
    }
    if (config->is_in_image) {
        /* wurstmeister's directory has the host's name, which changes with each container. */
        folders = eski_kafka_text(config, "%s," USUAL_FOLDERS "%s," IMAGE_FOLDER, folders,
                                  find_paths(config, "/kafka/kafka-logs-*"));
        chosen = choose_volume(config, folders);
    }
    if (chosen != nullptr) {
        eski_kafka_give(config, setting, ESK_OPTION_DATA_DIR, chosen);
    }
    if (first != nullptr && strcmp(first, chosen) != 0) {
        eski_kafka_mark(config, setting, ESKI_IGNORED, "It is on no volume, so the data is in %s.",
                        chosen);
    } else if (eski_kafka_item(config, &rest, ",") != nullptr) {
        eski_kafka_mark(config, setting, ESKI_IGNORED,
                        "Esker uses only the first of these directories.");
    }
    check_folder(config, option->text, option->text);
    for (const char *folder; !config->is_users[ESK_OPTION_DATA_DIR] &&
                             (folder = eski_kafka_item(config, &folders, ",")) != nullptr;) {
        if (strcmp(folder, option->text) != 0) {
            check_folder(config, folder, option->text);
        }
    }
}
