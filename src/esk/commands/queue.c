/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk queue create`, `describe` and `config`. */
#include "esk/commands/commands.h"
#include "esk/commands/queue_workers.h"

#include <inttypes.h>

void esk_queue_create_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_slice letters = esk_json_field_text(root, "dead_letter_topic");
    esk_buffer_format(&session->out,
                      "failed jobs are retried for %" PRIu64 " minutes, and then go to %.*s\n",
                      esk_json_field_number(root, "retry_ms") / 60000, (int)letters.size,
                      (const char *)letters.data);
}

int esk_queue_create(struct esk_session *session) {
    struct esk_buffer acls = {0};
    int code = esk_queue_workers_plan(session, &acls);
    code = code ? code : esk_row_run(session, &esk_route_queue_create);
    code = code ? code : esk_queue_workers_allow(session, esk_buffer_slice(&acls));
    esk_buffer_fini(&acls);
    return code;
}

void esk_queue_describe_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_slice topic = esk_json_field_text(root, "dead_letter_topic");
    esk_warn_of_lag(root);
    esk_listing_print(&session->out, root, &esk_listing_queue_describe_partitions);
    if (topic.size > 0) {
        esk_buffer_format(&session->out, "\ndead letters go to %.*s\n", (int)topic.size,
                          (const char *)topic.data);
    }
    const uint64_t awaiting = esk_json_field_number(root, "awaiting_redrive");
    if (awaiting > 0) {
        esk_buffer_format(&session->out, "%" PRIu64 " dead %s a redrive\n", awaiting,
                          awaiting == 1 ? "job awaits" : "jobs await");
    }
}

int esk_queue_describe_conclude(struct esk_session *session, const struct esk_json_value *root,
                                int code) {
    struct esk_slice error = esk_json_field_text(root, "dead_letter_error");
    return error.size == 0 || session->is_json
               ? code
               : esk_print_error(code, "dead letters cannot be written: %.*s", (int)error.size,
                                 (const char *)error.data);
}

int esk_queue_config_prepare(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct esk_json_writer *writer = &session->call.writer;
    for (uint32_t i = 1; i < arguments->count; i++) {
        const char *setting = arguments->arguments[i], *equals = strchr(setting, '=');
        if (equals == nullptr) {
            return esk_print_error(ESK_EXIT_USAGE, "'%s' is not KEY=VALUE", setting);
        }
        esk_json_write_key_bytes(writer, esk_slice(setting, (size_t)(equals - setting)));
        esk_json_write_string(writer, equals[1] != '\0' ? esk_slice_text(equals + 1)
                                                        : esk_slice(nullptr, 0));
    }
    return ESK_EXIT_DONE;
}
