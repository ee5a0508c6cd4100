/* SPDX-License-Identifier: Apache-2.0 */
/* The program kafka_tools, which is one of Kafka's commands according to the name under which it is
 * called. It speaks only Kafka's protocol, so it has no rights beyond the login that it is given.
 */
#include "base/standard_files.h"
#include "kafka_tools/program.h"

#include <errno.h>

static const struct esk_tool *const tools[] = {
    &esk_tool_api_versions, &esk_tool_cluster, &esk_tool_configs, &esk_tool_consumer,
    &esk_tool_producer,     &esk_tool_groups,  &esk_tool_offsets, &esk_tool_quorum,
    &esk_tool_storage,      &esk_tool_topics,  &esk_tool_cub,     nullptr};

int main(int count, char **words) {
    esk_standard_files_open();
    const char *called = program_invocation_short_name, *name = esk_tool_split(&called, ".sh");
    for (const struct esk_tool *const *tool = tools; count > 0 && *tool != nullptr; tool++) {
        if (strcmp(name, (*tool)->name) == 0) {
            esk_flags_parse(*tool, words + 1);
            (*tool)->run();
            if (fflush(stdout) != 0 || ferror(stdout)) {
                esk_tool_fail("the output cannot be written: %m");
            }
            return 0;
        }
    }
    fprintf(stderr, "Call this program through a link with one of these names:\n");
    for (const struct esk_tool *const *tool = tools; *tool != nullptr; tool++) {
        fprintf(stderr, "  %s\n", (*tool)->name);
    }
    return 1;
}
