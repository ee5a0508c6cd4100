/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk cluster defaults`. */
#include "esk/commands/commands.h"
#include "esk/commands/topic_settings.h"

static int write_change(const struct esk_arguments *arguments, struct esk_buffer *body) {
    const struct esk_tool_value *resets = esk_arguments_value(arguments, "reset");
    struct esk_json_writer writer = esk_json_writer(body);
    struct esk_error error;
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "config");
    if (esk_topic_settings_write(&writer, arguments->arguments, arguments->count, &error)) {
        return esk_print_error(ESK_EXIT_USAGE, "%s", error.text);
    }
    esk_json_write_key(&writer, "reset");
    esk_json_open_array(&writer);
    for (uint32_t i = 0; i < resets->count; i++) {
        enum esk_setting_id id;
        if (!esk_topic_settings_find(esk_slice_text(resets->texts[i]), &id)) {
            return esk_print_error(
                ESK_EXIT_USAGE, "--reset: '%s' is not a setting; esk cluster defaults lists them",
                resets->texts[i]);
        }
        esk_json_write_text(&writer, esk_topic_settings[id].name);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return ESK_EXIT_DONE;
}

int esk_cluster_defaults(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct esk_buffer body = {0};
    struct esk_json_value root, config, changed;
    const char *path = esk_arguments_given(arguments, "force") ? "/cluster/defaults?force=true"
                                                               : "/cluster/defaults";
    int code = write_change(arguments, &body);
    if (code == ESK_EXIT_DONE) {
        code = arguments->count > 0 || esk_arguments_given(arguments, "reset")
                   ? esk_session_call(session, "PUT", path, esk_buffer_slice(&body), &root)
                   : esk_session_get(session, "/cluster/defaults", &root);
    }
    esk_buffer_fini(&body);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    if (esk_json_find(&root, "config", &config) && esk_json_find(&root, "changed", &changed)) {
        esk_topic_settings_print(&session->out, &config, &changed);
    }
    return esk_session_flush(session);
}
