/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic create`, `list`, `describe`, `config` and `add-partitions`. */
#include "base/min_max.h"
#include "esk/commands/commands.h"
#include "esk/commands/topic_settings.h"
#include "esk/http/refusal.h"
#include "esk/output/terminal.h"
#include "wire/json/source.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

static const char *first_argument(const struct esk_session *session) {
    return session->arguments->arguments[0];
}

/* The status alone is not enough, because the limit on partitions gives 409 too. */
static bool says_topic_exists(struct esk_session *session) {
    return esk_http_was_refused(session, ESK_ERR_CONFLICT, ESK_REFUSED_TOPIC);
}

static size_t count_of(const struct esk_json_value *object, const char *field) {
    struct esk_json_value list;
    return esk_json_find(object, field, &list) ? esk_json_count(&list) : 0;
}

static int print_existing(struct esk_session *session) {
    const struct esk_tool_value *partitions = esk_arguments_value(session->arguments, "partitions");
    const struct esk_tool_value *settings = esk_arguments_value(session->arguments, "config");
    struct esk_json_value root, config;
    esk_call_begin(session, &esk_route_topic_describe);
    esk_call_add_text(session, "topic", first_argument(session));
    int code = esk_call_send(session, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_buffer differences = {0};
    const size_t count = count_of(&root, "partitions") + count_of(&root, "unavailable_partitions");
    if (partitions->count > 0 && partitions->number != count) {
        esk_buffer_format(&differences, "; it has %zu partition%s, not %" PRIu64, count,
                          count == 1 ? "" : "s", partitions->number);
    }
    config = esk_listing_find(&root, "config");
    for (uint32_t i = 0; i < settings->count; i++) {
        esk_topic_settings_compare(&differences, settings->texts[i], &config);
    }
    if (differences.size > 0) {
        code = esk_print_error(ESK_EXIT_FAILED, "%s exists already, and was not changed%.*s",
                               first_argument(session), (int)differences.size,
                               (const char *)differences.data);
    } else if (session->is_json) {
        code = esk_session_print_answer(session);
    } else {
        esk_buffer_format(&session->out, "%s exists already\n", first_argument(session));
        code = esk_session_flush(session);
    }
    esk_buffer_fini(&differences);
    return code;
}

int esk_topic_create(struct esk_session *session) {
    const struct esk_tool_value *settings = esk_arguments_value(session->arguments, "config");
    struct esk_error error;
    esk_call_begin(session, &esk_route_topic_create);
    if (esk_topic_settings_write(esk_call_open_field(session, "config"), settings->texts,
                                 settings->count, &error) != ESK_OK) {
        return esk_print_error(ESK_EXIT_USAGE, "--config %s", error.text);
    }
    int code = esk_call_exchange(session);
    if (code == ESK_EXIT_DONE && says_topic_exists(session) &&
        esk_arguments_number(session->arguments, "if-not-exists")) {
        return print_existing(session);
    }
    struct esk_json_value root;
    code = code ? code : esk_session_read(session, &session->client.answer, &root);
    return code ? code : esk_row_print(session, &root);
}

void esk_topic_create_print(struct esk_session *session, const struct esk_json_value *) {
    const uint64_t count = esk_arguments_number(session->arguments, "partitions");
    esk_buffer_format(&session->out, "%s created with %" PRIu64 " partition%s\n",
                      first_argument(session), count, count == 1 ? "" : "s");
}

static bool warn_of_list(const struct esk_json_value *topic, const char *field, const char *state) {
    struct esk_json_value partitions;
    struct esk_buffer text = {0};
    if (!esk_json_find(topic, field, &partitions)) {
        return false;
    }
    struct esk_slice name = esk_json_field_text(topic, "name");
    bool is_one = esk_json_count(&partitions) == 1;
    esk_buffer_append(&text, name.data, name.size);
    esk_buffer_append_text(&text, is_one ? ": partition " : ": partitions ");
    esk_listing_value(&text, &partitions);
    (void)esk_print_error(0, "%.*s %s %s; esk status shows why", (int)text.size,
                          (const char *)text.data, is_one ? "is" : "are", state);
    esk_buffer_fini(&text);
    return true;
}

bool esk_warn_of_partitions(const struct esk_json_value *topic) {
    struct esk_slice condition = esk_json_field_text(topic, "condition");
    if (condition.size > 0) {
        char *state =
            esk_text_format("unwritable (%.*s)", (int)condition.size, (const char *)condition.data);
        (void)warn_of_list(topic, "unwritable_partitions", state);
        free(state);
    }
    return warn_of_list(topic, "unavailable_partitions", "unreadable and left out");
}

struct sorted_topic {
    uint64_t figure;
    struct esk_slice source;
};

/* The largest comes first, and equal ones keep their order. */
static int compare_topics(const void *one, const void *other) {
    const struct sorted_topic *a = one, *b = other;
    if (a->figure != b->figure) {
        return a->figure < b->figure ? 1 : -1;
    }
    return (a->source.data > b->source.data) - (a->source.data < b->source.data);
}

/* Sorts the topics in the response's text, so that the table and --json have the same order. */
static int sort_topics(struct esk_session *session, const char *field,
                       struct esk_json_value *root) {
    struct esk_buffer *body = &session->client.answer.body, sorted = {0};
    struct esk_json_value list, topic;
    if (!esk_json_find(root, "topics", &list) || list.type != ESK_JSON_ARRAY) {
        return ESK_EXIT_DONE;
    }
    const struct esk_slice array = esk_json_source_field(esk_buffer_slice(body), root, "topics");
    struct esk_slice rest = esk_json_source_open(array);
    struct sorted_topic *topics = esk_alloc_zeroed(esk_json_count(&list) + 1, sizeof *topics);
    size_t count = 0;
    for (struct esk_json_iterator each = esk_json_each(&list);
         esk_json_next_element(&each, &topic);) {
        topics[count++] = (struct sorted_topic){esk_json_field_number(&topic, field),
                                                esk_json_source_next(&rest)};
    }
    qsort(topics, count, sizeof *topics, compare_topics);
    struct esk_json_writer writer = esk_json_writer(&sorted);
    esk_json_open_array(&writer);
    for (size_t i = 0; i < count; i++) {
        esk_json_write_raw(&writer, topics[i].source);
    }
    esk_json_close_array(&writer);
    /* The new array differs only in its order, and in having no white space between elements. */
    uint8_t *place = body->data + (array.data - body->data);
    memset(place, ' ', array.size);
    memcpy(place, sorted.data, sorted.size);
    esk_buffer_fini(&sorted);
    free(topics);
    return esk_session_read(session, &session->client.answer, root);
}

int esk_topic_list(struct esk_session *session) {
    static const char *const sorted_by[] = {nullptr, "size_bytes", "partitions"}; /* See --sort. */
    const char *field = sorted_by[esk_arguments_number(session->arguments, "sort")];
    struct esk_json_value root;
    int code = esk_call(session, &esk_route_topic_list, &root);
    if (code == ESK_EXIT_DONE && field != nullptr) {
        code = sort_topics(session, field, &root);
    }
    return code ? code : esk_row_print(session, &root);
}

int esk_topic_list_conclude(struct esk_session *session, const struct esk_json_value *root,
                            int code) {
    struct esk_json_iterator each = esk_json_field_elements(root, "topics");
    for (struct esk_json_value topic; !session->is_json && esk_json_next_element(&each, &topic);) {
        (void)esk_warn_of_partitions(&topic);
    }
    return code;
}

static void print_open_transactions(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator partitions = esk_json_field_elements(root, "partitions");
    struct esk_json_value stable;
    for (struct esk_json_value partition; esk_json_next_element(&partitions, &partition);) {
        if (esk_json_find(&partition, "stable_offset", &stable)) {
            esk_buffer_format(out,
                              "partition %" PRIu64
                              ": an open transaction holds readers at offset %" PRIu64 "\n",
                              esk_json_field_number(&partition, "partition"),
                              esk_json_field_number(&partition, "stable_offset"));
        }
    }
}

void esk_topic_describe_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_json_value config;
    esk_listing_print(&session->out, root, &esk_listing_topic_describe_partitions);
    print_open_transactions(&session->out, root);
    if (esk_json_find(root, "config", &config)) {
        esk_buffer_append_text(&session->out, "\n");
        esk_topic_settings_print(&session->out, &config, nullptr);
    }
    esk_append_remark_lines(&session->out, root);
}

int esk_topic_describe_conclude(struct esk_session *session, const struct esk_json_value *root,
                                int code) {
    return esk_warn_of_partitions(root) ? ESK_EXIT_FAILED
                                        : esk_print_refused_clients(session, root, code);
}

static int reset_settings(struct esk_session *session) {
    const struct esk_tool_value *names = esk_arguments_value(session->arguments, "reset");
    enum esk_setting_id id;
    int code = ESK_EXIT_DONE;
    for (uint32_t i = 0; i < names->count; i++) {
        if (!esk_topic_settings_find(esk_slice_text(names->texts[i]), &id)) {
            return esk_print_error(
                ESK_EXIT_USAGE,
                "--reset '%s': there is no such setting; esk topic config TOPIC lists the settings",
                names->texts[i]);
        }
    }
    for (uint32_t i = 0; i < names->count && code == ESK_EXIT_DONE; i++) {
        struct esk_json_value root;
        (void)esk_topic_settings_find(esk_slice_text(names->texts[i]), &id);
        esk_call_begin(session, &esk_route_config_reset);
        esk_call_add_text(session, "setting", esk_topic_settings[id].name);
        code = esk_call_send(session, &root);
    }
    return code;
}

static const enum esk_setting_id retentions[] = {ESK_SETTING_RETENTION_MS,
                                                 ESK_SETTING_RETENTION_BYTES};

static bool is_reset(const struct esk_session *session, enum esk_setting_id wanted) {
    const struct esk_tool_value *names = esk_arguments_value(session->arguments, "reset");
    enum esk_setting_id id;
    for (uint32_t i = 0; i < names->count; i++) {
        if (esk_topic_settings_find(esk_slice_text(names->texts[i]), &id) && id == wanted) {
            return true;
        }
    }
    return false;
}

/* Returns UINT64_MAX if the setting is unlimited or missing. */
static uint64_t limit_of(const struct esk_json_value *config, enum esk_setting_id id) {
    const char *name = esk_topic_settings[id].name;
    struct esk_json_value value;
    return esk_json_find(config, name, &value) && value.type != ESK_JSON_NULL
               ? esk_json_field_number(config, name)
               : UINT64_MAX;
}

/* Returns the lowest limit that the arguments give to a setting of the retention, or UINT64_MAX. */
static uint64_t new_limit_of(const struct esk_arguments *arguments, enum esk_setting_id id) {
    const enum esk_tool_type type =
        id == ESK_SETTING_RETENTION_MS ? ESK_TOOL_DURATION : ESK_TOOL_SIZE;
    uint64_t limit = UINT64_MAX;
    for (uint32_t i = 1; i < arguments->count; i++) {
        const char *setting = arguments->arguments[i], *text = strchr(setting, '=') + 1;
        enum esk_setting_id named;
        uint64_t number;
        if (esk_topic_settings_find(esk_slice(setting, (size_t)(text - 1 - setting)), &named) &&
            named == id &&
            (esk_number_read(text, type, &number) ||
             esk_number_read(text, ESK_TOOL_INTEGER, &number))) {
            limit = ESK_MIN(limit, number);
        }
    }
    return limit;
}

/* Asks before a change that shortens the retention. A reset always asks, because the user may not
 * be allowed to read the default that then applies. The arguments must be valid settings. */
static int confirm_retention(struct esk_session *session) {
    if (esk_arguments_number(session->arguments, "yes") || !esk_terminal_exists()) {
        return ESK_EXIT_DONE;
    }
    bool is_shorter = false, has_reset = false;
    for (size_t i = 0; i < countof(retentions); i++) {
        const uint64_t limit = new_limit_of(session->arguments, retentions[i]);
        has_reset |= is_reset(session, retentions[i]);
        if (limit != UINT64_MAX) {
            struct esk_json_value config;
            const int code = esk_call(session, &esk_route_config_get, &config);
            if (code != ESK_EXIT_DONE) {
                return code;
            }
            is_shorter |= limit < limit_of(&config, retentions[i]);
        }
    }
    if (!is_shorter && !has_reset) {
        return ESK_EXIT_DONE;
    }
    char *question = esk_text_format("%s the retention of the topic %s, which may delete records?",
                                     is_shorter ? "Shorten" : "Reset", first_argument(session));
    const int code = esk_confirm(session, question);
    free(question);
    return code;
}

int esk_topic_config_command(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct esk_error error;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    if (esk_topic_settings_write(&writer, arguments->arguments + 1, arguments->count - 1, &error)) {
        return esk_print_error(ESK_EXIT_USAGE, "%s", error.text);
    }
    int code = confirm_retention(session);
    code = code ? code : reset_settings(session);
    if (code != ESK_EXIT_DONE || arguments->count == 1) {
        return code ? code : esk_row_run(session, &esk_route_config_get);
    }
    struct esk_json_value root;
    esk_call_begin(session, &esk_route_config_put);
    (void)esk_call_end(session); /* The settings are the whole body. */
    code = esk_session_call(session, "PUT", session->call.path, esk_buffer_slice(&body), &root);
    return code ? code : esk_row_print(session, &root);
}

void esk_topic_config_print(struct esk_session *session, const struct esk_json_value *root) {
    esk_topic_settings_print(&session->out, root, nullptr);
}

int esk_topic_add_partitions_prepare(struct esk_session *session) {
    const char *text = session->arguments->arguments[1];
    uint64_t total;
    if (!esk_number_read(text, ESK_TOOL_INTEGER, &total)) {
        return esk_print_error(ESK_EXIT_USAGE, "'%s' is not a number of partitions", text);
    }
    esk_call_add_number(session, "partitions", total);
    return ESK_EXIT_DONE;
}

void esk_topic_add_partitions_print(struct esk_session *session,
                                    const struct esk_json_value *root) {
    const uint64_t total = esk_json_field_number(root, "partitions");
    esk_buffer_format(&session->out, "%s has %" PRIu64 " partition%s\n", first_argument(session),
                      total, total == 1 ? "" : "s");
}
