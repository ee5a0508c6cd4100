/* SPDX-License-Identifier: Apache-2.0 */
/* Says what became of Kafka's settings. It names them, and never prints their values. */
#include "esker/kafka/settings_private.h"

#include <stdlib.h>
#include <unistd.h>

#define SECRET_PATH "/run/secrets/%s"
#define ENTRY_POINT "/usr/bin/start-esker" /* Only the image that replaces Kafka's has it. */

static const char *const outcomes[] = {[ESKI_NOT_NEEDED] = "not needed",
                                       [ESKI_APPLIED] = "applied",
                                       [ESKI_IGNORED] = "ignored",
                                       [ESKI_REFUSED] = "refused"};

/* Ends the line that begins at `start`, and replaces its control characters. */
static void end_line(struct esk_buffer *out, size_t start) {
    for (size_t i = start; i < out->size; i++) {
        out->data[i] = out->data[i] < ' ' ? ' ' : out->data[i];
    }
    esk_buffer_u8(out, '\n');
}

static void print_settings(const struct esk_kafka_config *config, enum eski_kafka_outcome outcome,
                           const char *prefix, struct esk_buffer *out) {
    for (const struct eski_kafka_setting *each = config->settings; each != nullptr;
         each = each->next) {
        if (each->outcome == outcome) {
            const size_t start = out->size;
            esk_buffer_format(out, "%s%s: %s. %s", prefix, each->origin,
                              *each->value == '\0' && outcome == ESKI_IGNORED ? "warning"
                                                                              : outcomes[outcome],
                              each->remark);
            end_line(out, start);
        }
    }
}

void esk_kafka_config_refusals(const struct esk_kafka_config *config, struct esk_buffer *out) {
    print_settings(config, ESKI_REFUSED, "esker: ", out);
}

/* Appends a value without a URL's credentials and query, and with lasting paths for secrets. */
static void print_value(const struct esk_kafka_config *config, const char *text,
                        struct esk_buffer *out) {
    bool is_url = false;
    while (*text != '\0') {
        const struct eski_kafka_secret *secret = config->secrets;
        const struct esk_slice word = esk_slice(text, strcspn(text, ","));
        while (secret != nullptr && !esk_slice_equal(word, esk_slice_text(secret->path))) {
            secret = secret->next;
        }
        const bool is_at_host = strncmp(text, "://", 3) == 0 && text[3] != '/';
        /* A password may contain a slash, as the secret keys of S3 do. */
        const char *host =
            is_at_host && text[3 + strcspn(text + 3, ":@/")] != '/' ? strrchr(text, '@') : nullptr;
        is_url |= is_at_host;
        if (secret != nullptr) {
            esk_buffer_format(out, SECRET_PATH, secret->kind);
            text += word.size;
        } else if (host != nullptr) {
            esk_buffer_append_text(out, "://CREDENTIALS");
            text = host;
        } else if (is_url && *text == '?') {
            esk_buffer_append_text(out, "?QUERY");
            return;
        } else {
            esk_buffer_append(out, text++, 1);
        }
    }
}

static void print_option(const struct esk_kafka_config *config, unsigned option, const char *prefix,
                         struct esk_buffer *out) {
    const char *separators = option == ESK_OPTION_LISTENER        ? ";\n"
                             : option == ESK_OPTION_TOPIC_DEFAULT ? " \n"
                                                                  : "";
    char *copy = esk_text_copy(config->options->values[option].text), *rest = copy;
    for (const char *item; (item = strsep(&rest, separators)) != nullptr;) {
        if (item[strspn(item, " ")] != '\0') {
            const size_t start = out->size;
            const char *quote =
                strstr(item, " #") != nullptr || strstr(item, " ;") != nullptr ? "\"" : "";
            esk_buffer_format(out, "%s%s = %s", prefix, esk_option_table[option].name, quote);
            print_value(config, item, out);
            esk_buffer_append_text(out, quote);
            end_line(out, start);
        }
    }
    free(copy);
}

void esk_kafka_config_print(const struct esk_kafka_config *config, bool is_usable,
                            struct esk_buffer *out) {
    esk_buffer_append_text(
        out, is_usable ? "# Options for esker --config\n"
                       : "# These options are incomplete, because the configuration has errors.\n");
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const struct esk_option_value *value = &config->options->values[i];
        if (value->text != nullptr && !value->is_default &&
            esk_option_table[i].sources == ESK_OPTION_FILE && i != ESK_OPTION_KAFKA_CONFIG &&
            i != ESK_OPTION_KAFKA_ENV) {
            print_option(config, i, is_usable ? "" : "#", out);
        }
    }
    for (const struct eski_kafka_secret *each = config->secrets; each != nullptr;
         each = each->next) {
        esk_buffer_format(out,
                          "# To use these lines with --config, create " SECRET_PATH
                          "; see docs/reference/access-rules.md.\n",
                          each->kind);
    }
    esk_buffer_append_text(out, config->settings != nullptr ? "\n" : "");
    for (int outcome = ESKI_REFUSED; outcome >= 0; outcome--) {
        print_settings(config, (enum eski_kafka_outcome)outcome, "# ", out);
    }
}

static void warn_of_unread_variables(char *const *environment, const struct esk_log *log) {
    struct esk_kafka_config unread = {0};
    const char *applicable = "", *others = "";
    eski_kafka_read_variables(&unread, environment);
    for (const struct eski_kafka_setting *each = unread.settings; each != nullptr;
         each = each->next) {
        const char **list = each->row->outcome == ESKI_APPLIED ? &applicable : &others;
        *list = eski_kafka_text(&unread, "%s%s%s", *list, **list != '\0' ? ", " : "", each->origin);
    }
    if (unread.settings != nullptr) {
        ESK_LOG(log, ESK_LOG_WARN, "kafka-variables-ignored",
                "Esker reads KAFKA_ variables only with --kafka-env, or ESKER_KAFKA_ENV=true",
                esk_field_text("variables", applicable), esk_field_text("without_option", others));
    }
    esk_kafka_config_fini(&unread);
}

void esk_kafka_config_warn(const struct esk_kafka_config *config, char *const *environment,
                           const struct esk_log *log) {
    for (const struct eski_kafka_setting *each = config->settings; each != nullptr;
         each = each->next) {
        if (each->outcome == ESKI_IGNORED) {
            ESK_LOG(log, ESK_LOG_WARN, "kafka-setting", each->remark,
                    esk_field_text("setting", each->origin), esk_field_text("outcome", "ignored"));
        }
    }
    if (config->options->values[ESK_OPTION_KAFKA_ENV].number == 0) {
        warn_of_unread_variables(environment, log);
    }
}

void esk_kafka_announce(const struct esk_log *log) {
    if (access(ENTRY_POINT, F_OK) == 0) {
        struct esk_log verbose = *log;
        verbose.level = ESK_LOG_INFO;
        esk_log_line(&verbose, ESK_LOG_INFO, "kafka-started",
                     "for programs that wait for Kafka's log: Transitioning from RECOVERY to "
                     "RUNNING; [KafkaServer id=1] started (kafka.server.KafkaServer); Kafka Server "
                     "started (kafka.server.KafkaRaftServer)",
                     nullptr, 0);
    }
}
