/* SPDX-License-Identifier: Apache-2.0 */
/* Implements unused_options.h. */
#include "esk/cli/unused_options.h"

#include "esk/cli/session.h"

#include <stdcountof.h>

/* In each row, `option` has no effect with, or without, `other`. */
static const struct {
    enum esk_tool_command_id command;
    const char *option;
    enum { WITHOUT, WITH } condition;
    const char *other;
} rules[] = {
    {ESK_TOOL_CLUSTER_NODES, "count", WITHOUT, "wait"},
    {ESK_TOOL_CLUSTER_DRAIN, "count", WITHOUT, "wait"},
    {ESK_TOOL_CLUSTER_RESUME, "count", WITHOUT, "wait"},
    {ESK_TOOL_CLUSTER_REMOVE, "count", WITHOUT, "wait"},
    {ESK_TOOL_CLUSTER_MOVE, "count", WITHOUT, "wait"},
    {ESK_TOOL_CLUSTER_READY, "yes", WITHOUT, "override"},
    {ESK_TOOL_MIRROR_STATUS, "retries", WITHOUT, "wait"},
    {ESK_TOOL_CONSUME, "key-separator", WITH, "json"},
    {ESK_TOOL_SEARCH, "key-separator", WITH, "json"},
    {ESK_TOOL_TOPIC_TAIL, "key-separator", WITH, "json"},
    {ESK_TOOL_ADMIN_READ_SEGMENT, "key-separator", WITH, "json"},
    {ESK_TOOL_BACKUP, "partial", WITH, "check"},
    {ESK_TOOL_BENCH_PRODUCE, "seconds", WITH, "requests"},
    {ESK_TOOL_BENCH_PRODUCE, "warmup-seconds", WITH, "requests"},
    {ESK_TOOL_KAFKA_TRACE, "full", WITH, "brief"},
    {ESK_TOOL_KAFKA_TRACE, "brief", WITH, "json"},
};

void esk_warn_of_unused_options(const struct esk_arguments *arguments) {
    for (size_t i = 0; i < countof(rules); i++) {
        bool is_with = rules[i].condition == WITH;
        if (arguments->command == &esk_tool_commands[rules[i].command] &&
            esk_arguments_given(arguments, rules[i].option) &&
            esk_arguments_given(arguments, rules[i].other) == is_with) {
            (void)esk_print_error(ESK_EXIT_DONE, "warning: --%s has no effect %s --%s",
                                  rules[i].option, is_with ? "with" : "without", rules[i].other);
        }
    }
}
