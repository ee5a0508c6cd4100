/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk __names WORD...` for shell completion. Prints the topics, groups or partitions
 * that can follow the given words, one per line, by querying the broker that those words select. */
#include "esk/commands/commands.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

/* The timeout of the request to the broker. It is short, because a user is waiting at the
 * prompt. */
#define TIMEOUT_MS 1000

/* Returns whether the command's usage calls positional argument `number` by this name. */
static bool is_argument(const struct esk_tool_command *command, uint32_t number, const char *name) {
    const char *word = command->arguments;
    for (; number && strchr(word, ' '); number--) {
        word = strchr(word, ' ') + 1;
    }
    word += *word == '[';
    return (number == 0 || strstr(word, "...")) && strcspn(word, " ].") == strlen(name) &&
           strncasecmp(word, name, strlen(name)) == 0;
}

/* Returns the last value given for the argument or option `name`, or nullptr. */
static const char *given_as(const struct esk_arguments *arguments, const char *name) {
    const struct esk_tool_command *command = arguments->command;
    const char *found = nullptr;
    for (uint32_t i = 0; i < command->option_count; i++) {
        if (strcmp(command->options[i].name, name) == 0) {
            found = esk_arguments_text(arguments, name);
        }
    }
    for (uint32_t i = 0; i < arguments->count; i++) {
        found = is_argument(command, i, name) ? arguments->arguments[i] : found;
    }
    return found;
}

static int print_names(struct esk_session *session, const char *path, const char *list,
                       const char *field) {
    struct esk_json_value root;
    struct esk_json_value element;
    session->client.timeout_ms = TIMEOUT_MS;
    int code = esk_session_get(session, path, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, list);
    while (esk_json_next_element(&each, &element)) {
        struct esk_slice name = esk_json_field_text(&element, field);
        if (name.data) {
            esk_buffer_format(&session->out, "%.*s\n", (int)name.size, (const char *)name.data);
        } else {
            esk_buffer_format(&session->out, "%" PRIu64 "\n",
                              esk_json_field_number(&element, field));
        }
    }
    return esk_session_flush(session);
}

const char esk_names_cursor[] = "0";

int esk_names(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *topic = given_as(arguments, "topic");
    if (topic == esk_names_cursor &&
        arguments->command != &esk_tool_commands[ESK_TOOL_TOPIC_CREATE]) {
        return print_names(session, "/topics", "topics", "name");
    }
    if (given_as(arguments, "group") == esk_names_cursor) {
        return print_names(session, "/groups", "groups", "group");
    }
    if (!topic || given_as(arguments, "partition") != esk_names_cursor) {
        return ESK_EXIT_DONE;
    }
    char *path = esk_path("/topics/", topic, "?partial=true");
    int code = print_names(session, path, "partitions", "partition");
    free(path);
    return code;
}
