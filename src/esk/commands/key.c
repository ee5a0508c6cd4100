/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk key create` and `rescue`. */
#include "esk/cli/cluster_key_file.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/existing_key.h"
#include "security/cluster_key/rescue.h"
#include "wire/json/members.h"

/* Writes an ACL rule given as ACTION:PREFIX, such as write:orders. */
static int write_rule(struct esk_json_writer *writer, const char *text) {
    const char *colon = strchr(text, ':');
    if (!colon || colon == text || colon[1] == '\0') {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--allow '%s': expected ACTION:PREFIX, such as read:orders, write:orders. or admin:*",
            text);
    }
    esk_json_open_object(writer);
    esk_json_add_string(writer, "action", esk_slice(text, (size_t)(colon - text)));
    esk_json_add_text(writer, "topic_prefix", colon + 1);
    esk_json_close_object(writer);
    return ESK_EXIT_DONE;
}

static int write_expiry(struct esk_json_writer *writer, const char *text) {
    int64_t ms;
    bool is_duration;
    if (!esk_key_expiry_read(text, &ms, &is_duration)) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--expires '%s': expected a duration such as 90d, or a time in the "
                               "future such as 2030-12-24T08:00Z, or never",
                               text);
    }
    if (is_duration || ms != 0) {
        esk_json_write_int64(writer, is_duration ? esk_now_ms() + ms : ms);
    } else {
        esk_json_write_null(writer);
    }
    return ESK_EXIT_DONE;
}

void esk_key_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_slice id = esk_json_field_text(root, "key_id");
    struct esk_slice secret = esk_json_field_text(root, "secret");
    if (secret.size == 0) {
        esk_buffer_format(&session->out, "%s %s\n", session->arguments->arguments[0],
                          session->client.answer.status == 201 ? "created" : "exists already");
        return;
    }
    esk_buffer_append_text(&session->out, "key id  ");
    esk_buffer_append(&session->out, id.data, id.size);
    esk_buffer_append_text(&session->out, "\nsecret  ");
    esk_buffer_append(&session->out, secret.data, secret.size);
    esk_buffer_append_text(&session->out, "\nThe secret is shown this once only.\n");
}

int esk_api_key_create(struct esk_session *session) {
    const struct esk_tool_value *rules = esk_arguments_value(session->arguments, "allow");
    const char *expiry = esk_arguments_text(session->arguments, "expires");
    int code = ESK_EXIT_DONE;
    esk_call_begin(session, &esk_route_key_create);
    if (rules->count > 0) { /* Otherwise a replacement inherits the grants. */
        struct esk_json_writer *writer = esk_call_open_field(session, "acls");
        esk_json_open_array(writer);
        for (uint32_t i = 0; i < rules->count && code == ESK_EXIT_DONE; i++) {
            code = write_rule(writer, rules->texts[i]);
        }
        esk_json_close_array(writer);
    }
    if (code == ESK_EXIT_DONE && expiry != nullptr) {
        code = write_expiry(esk_call_open_field(session, "expires_ms"), expiry);
    }
    code = code ? code : esk_row_send(session);
    return code || session->client.answer.status != 200 ? code : esk_existing_key_compare(session);
}

int esk_key_rescue_prepare(struct esk_session *session) {
    struct esk_cluster_keys keys;
    struct esk_json_value root;
    char proof[ESK_RESCUE_PROOF_BYTES];
    struct esk_error error;
    int code = esk_cluster_key_file_read(session->arguments->arguments[0], &keys, &error) == ESK_OK
                   ? esk_session_get(session, "/admin/rescue", &root)
                   : esk_print_error(ESK_EXIT_FAILED, "%s", error.text);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    esk_rescue_prove(&keys.items[0], esk_json_field_text(&root, "challenge"), proof);
    esk_call_add_text(session, "proof", proof);
    return code;
}
