/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk cluster defaults`. */
#include "esk/commands/commands.h"
#include "esk/commands/topic_settings.h"

int esk_cluster_defaults_prepare(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const struct esk_tool_value *resets = esk_arguments_value(arguments, "reset");
    struct esk_error error;
    if (arguments->count + resets->count == 0) {
        return ESK_EXIT_DONE;
    }
    if (esk_topic_settings_write(esk_call_open_field(session, "config"), arguments->arguments,
                                 arguments->count, &error)) {
        return esk_print_error(ESK_EXIT_USAGE, "%s", error.text);
    }
    struct esk_json_writer *writer = esk_call_open_field(session, "reset");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < resets->count; i++) {
        enum esk_setting_id id;
        if (!esk_topic_settings_find(esk_slice_text(resets->texts[i]), &id)) {
            return esk_print_error(
                ESK_EXIT_USAGE, "--reset: '%s' is not a setting; esk cluster defaults lists them",
                resets->texts[i]);
        }
        esk_json_write_text(writer, esk_topic_settings[id].name);
    }
    esk_json_close_array(writer);
    return ESK_EXIT_DONE;
}

void esk_cluster_defaults_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_json_value config, changed;
    if (esk_json_find(root, "config", &config) && esk_json_find(root, "changed", &changed)) {
        esk_topic_settings_print(&session->out, &config, &changed);
    }
}
