/* SPDX-License-Identifier: Apache-2.0 */
/* Generates the --help text from the option table, and suggests options for mistyped names. */
#include "base/command_line.h"
#include "base/version.h"
#include "esker/options_private.h"

#include <stdcountof.h>
#include <string.h>

#define HELP_COLUMN 34 /* The column at which descriptions begin. */
#define DISTANCE_MAX 3 /* The largest edit distance for a suggestion. */
#define INTRODUCTION                                                                               \
    "Usage: esker [--option VALUE | --option=VALUE]...\n"                                          \
    "       esker recover [SOURCE]... [--apply PLAN] [--option VALUE]...\n\n"                      \
    "The broker of Esker, an event-streaming log.\n\n"

enum esk_option eski_option_nearest(struct esk_slice name) {
    while (name.size > 0 && name.data[0] == '-') {
        name.data++;
        name.size--;
    }
    enum esk_option nearest = (enum esk_option)ESK_OPTION_COUNT;
    unsigned best = DISTANCE_MAX + 1;
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const char *known = esk_option_table[i].name;
        unsigned distance = esk_edit_distance(name, known);
        if (distance < best && distance < strlen(known)) {
            best = distance;
            nearest = (enum esk_option)i;
        }
    }
    return nearest;
}

static void append_option(struct esk_buffer *out, const struct esk_option_description *option) {
    size_t line = out->size;
    esk_buffer_format(out, "  --%s", option->name);
    if (option->value) {
        esk_buffer_format(out, " %s", option->value);
    }
    const struct esk_help_description meaning = {option->help, option->min_text, option->max_text,
                                                 option->default_meaning, nullptr};
    esk_help_description(out, line, HELP_COLUMN, ESK_HELP_WIDTH, &meaning);
}

void esk_options_short_help(struct esk_buffer *out) {
    static const struct {
        enum esk_option option;
        const char *summary;
    } usual[] = {
        {ESK_OPTION_DATA_DIR, "The folder that holds all data."},
        {ESK_OPTION_BIND, "The address for HTTP and the web console."},
        {ESK_OPTION_BIND_KAFKA, "The address for Kafka clients."},
        {ESK_OPTION_ADVERTISE_KAFKA, "The address that they are told to use."},
        {ESK_OPTION_MEMORY, "The memory for requests and caches."},
        {ESK_OPTION_AUTH, "Whether clients must authenticate."},
        {ESK_OPTION_CONFIG, "A file with further options."},
    };
    esk_buffer_append_text(out, INTRODUCTION);
    for (size_t i = 0; i < countof(usual); i++) {
        const struct esk_option_description *option = &esk_option_table[usual[i].option];
        size_t line = out->size;
        esk_buffer_format(out, "  --%s %s", option->name, option->value);
        esk_help_description(out, line, HELP_COLUMN, ESK_HELP_WIDTH,
                             &(struct esk_help_description){.help = usual[i].summary});
    }
    esk_buffer_append_text(out, "\nExample:\n  esker --data-dir ./data\n\n"
                                "esker --help lists all options, with their defaults.\n");
}

void esk_options_help(struct esk_buffer *out) {
    esk_buffer_append_text(
        out, INTRODUCTION
        "Each option is also an environment variable (--data-dir is ESKER_DATA_DIR) and a line of "
        "the\n"
        "file that --config names (data-dir = /var/lib/esker). The command line goes before the\n"
        "environment, that before the file. Times: 500ms 10s 5m 1h 7d. Sizes: bytes, or a number "
        "with\n"
        "kB MB GB KiB MiB GiB.\n");
    const char *group = "";
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const struct esk_option_description *option = &esk_option_table[i];
        if (strcmp(group, option->group) != 0) {
            group = option->group;
            esk_buffer_format(out, "\n%s\n", group);
        }
        append_option(out, option);
    }
    esk_buffer_append_text(out,
                           "\nExit codes: 0 after a clean stop, 1 after a failure, 2 for a wrong "
                           "option.\n");
}

void esk_options_version(struct esk_buffer *out) {
#ifdef ESK_TEST_HOOKS
    esk_buffer_format(out, "esker " ESK_VERSION " (%s), with test hooks\n", esk_git_commit);
#else
    esk_buffer_format(out, "esker " ESK_VERSION " (%s)\n", esk_git_commit);
#endif
}
