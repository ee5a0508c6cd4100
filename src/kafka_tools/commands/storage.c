/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-storage, which start scripts call before Kafka's first start. Esker prepares its data
 * directory itself, so `format` touches no file. */
#include "kafka_tools/program.h"
#include "model/uuid.h"

static void print_uuid(void) {
    struct esk_uuid bits;
    char text[ESK_UUID_TEXT_BYTES];
    esk_tool_random(&bits, sizeof bits);
    esk_uuid_text(esk_uuid_from_random(bits).bytes, text);
    esk_flags_check_used();
    printf("%s\n", text);
}

static void format(void) {
    if (esk_flag_given("add-scram S")) {
        esk_tool_fail("--add-scram is not supported; list the users in a PlainLoginModule, or add "
                      "them after the start with kafka-configs --alter --user NAME --add-config");
    }
    (void)esk_flag_required("cluster-id t");
    (void)esk_flag_required("config c");
    (void)esk_flag_given("ignore-formatted g standalone s no-initial-controllers N");
    esk_flags_check_used();
    printf("Nothing was changed: Esker formats its data directory at its first start, with a "
           "cluster id of its own.\n");
}

static void run(void) {
    const char *action = esk_flag_operand("random-uuid or format");
    if (strcmp(action, "random-uuid") == 0) {
        print_uuid();
    } else if (strcmp(action, "format") == 0) {
        format();
    } else {
        esk_tool_fail("Esker's version has only random-uuid and format, and no %s", action);
    }
}

const struct esk_tool esk_tool_storage = {
    .name = "kafka-storage",
    .flags = " cluster-id= t= config= c= ignore-formatted g standalone s no-initial-controllers N "
             "add-scram= S= ",
    .operands = "random-uuid|format",
    .run = run};
