/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which options are the user's, and runs the steps of the translation. */
#include "esker/kafka/settings_private.h"

#include <unistd.h>

/* The lines of /etc/esker.conf in the images (packaging/oci_image.py). */
#define IMAGE_FILE "/etc/esker.conf"
static const char *const image_defaults[ESK_OPTION_COUNT] = {
    [ESK_OPTION_DATA_DIR] = "/var/lib/esker",    [ESK_OPTION_BIND] = "0.0.0.0:9000",
    [ESK_OPTION_BIND_BINARY] = "0.0.0.0:9001",   [ESK_OPTION_BIND_KAFKA] = "0.0.0.0:9092",
    [ESK_OPTION_BIND_REGISTRY] = "0.0.0.0:8081", [ESK_OPTION_ADVERTISE_KAFKA] = "localhost:9092",
    [ESK_OPTION_ALLOWED_HOSTS] = "auto",
};

static void find_users_options(struct esk_kafka_config *config) {
    const struct esk_option_value *values = config->options->values;
    const char *file = values[ESK_OPTION_CONFIG].text;
    /* The Debian package has the same file, but only an image has no distribution. */
    config->is_in_image = access(IMAGE_FILE, F_OK) == 0 && access("/etc/os-release", F_OK) != 0;
    const bool is_images_file =
        config->is_in_image && file != nullptr && strcmp(file, IMAGE_FILE) == 0;
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        config->is_users[i] =
            values[i].text != nullptr && !values[i].is_default &&
            !(is_images_file && values[i].is_from_file && image_defaults[i] != nullptr &&
              strcmp(values[i].text, image_defaults[i]) == 0);
    }
}

bool esk_kafka_config_is_used(const struct esk_options *options) {
    return options->values[ESK_OPTION_KAFKA_CONFIG].text != nullptr ||
           options->values[ESK_OPTION_KAFKA_ENV].number != 0;
}

enum esk_err esk_kafka_config_apply(struct esk_kafka_config *config, struct esk_options *options,
                                    char *const *environment, struct esk_error *error) {
    *config = (struct esk_kafka_config){.options = options};
    find_users_options(config);
    if (!esk_kafka_config_is_used(options)) {
        return ESK_OK;
    }
    if (eski_kafka_read(config, environment, error) != ESK_OK) {
        config->settings = nullptr;
        return ESK_ERR_INVALID;
    }
    eski_kafka_apply_values(config);
    eski_kafka_apply_data(config);
    eski_kafka_check_single(config);
    eski_kafka_apply_listeners(config);
    for (const struct eski_kafka_setting *each = config->settings; each != nullptr;
         each = each->next) {
        if (each->outcome == ESKI_REFUSED) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "Kafka's configuration needs the changes above; see "
                            "docs/guides/replacing-kafka-in-compose.md");
        }
    }
    return ESK_OK;
}

void esk_kafka_config_fini(struct esk_kafka_config *config) {
    for (const struct eski_kafka_secret *each = config->secrets; each != nullptr;
         each = each->next) {
        close(each->fd);
    }
    esk_arena_fini(&config->arena);
}
