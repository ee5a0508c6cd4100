/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk key create`, `list`, `revoke` and `rescue`. */
#include "esk/cli/cluster_key_file.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/existing_key.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"
#include "security/cluster_key/rescue.h"

#include <stdlib.h>

/* Writes an ACL rule given as ACTION:PREFIX, such as write:orders. */
static int write_rule(struct esk_json_writer *writer, const char *text) {
    const char *colon = strchr(text, ':');
    if (!colon || colon == text || colon[1] == '\0') {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "--allow '%s': expected ACTION:PREFIX, such as read:orders, write:orders. or admin:*",
            text);
    }
    char *action = esk_text_format("%.*s", (int)(colon - text), text);
    esk_json_open_object(writer);
    esk_json_write_key(writer, "action");
    esk_json_write_text(writer, action);
    esk_json_write_key(writer, "topic_prefix");
    esk_json_write_text(writer, colon + 1);
    esk_json_close_object(writer);
    free(action);
    return ESK_EXIT_DONE;
}

static void write_rate(struct esk_json_writer *writer, const struct esk_arguments *arguments,
                       const char *option, const char *field) {
    if (esk_arguments_given(arguments, option)) {
        esk_json_write_key(writer, field);
        esk_json_write_uint64(writer, esk_arguments_number(arguments, option));
    }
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
    esk_json_write_key(writer, "expires_ms");
    if (is_duration || ms != 0) {
        esk_json_write_int64(writer, is_duration ? esk_now_ms() + ms : ms);
    } else {
        esk_json_write_null(writer);
    }
    return ESK_EXIT_DONE;
}

void esk_write_if_not_exists(struct esk_json_writer *writer,
                             const struct esk_arguments *arguments) {
    if (esk_arguments_given(arguments, "if-not-exists")) {
        esk_json_write_key(writer, "if_not_exists");
        esk_json_write_bool(writer, true);
    }
    if (esk_arguments_given(arguments, "inherit-acls")) {
        esk_json_write_key(writer, "inherit_acls");
        esk_json_write_bool(writer, true);
    }
}

static int write_body(const struct esk_arguments *arguments, struct esk_buffer *body) {
    const struct esk_tool_value *rules = esk_arguments_value(arguments, "allow");
    struct esk_json_writer writer = esk_json_writer(body);
    int code = ESK_EXIT_DONE;
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "name");
    esk_json_write_text(&writer, arguments->arguments[0]);
    if (rules->count > 0) { /* Otherwise a replacement inherits the grants. */
        esk_json_write_key(&writer, "acls");
        esk_json_open_array(&writer);
        for (uint32_t i = 0; i < rules->count && code == ESK_EXIT_DONE; i++) {
            code = write_rule(&writer, rules->texts[i]);
        }
        esk_json_close_array(&writer);
    }
    write_rate(&writer, arguments, "produce-rate", "produce_bytes_per_sec");
    write_rate(&writer, arguments, "consume-rate", "consume_bytes_per_sec");
    if (code == ESK_EXIT_DONE && esk_arguments_given(arguments, "expires")) {
        code = write_expiry(&writer, esk_arguments_text(arguments, "expires"));
    }
    if (esk_arguments_given(arguments, "replaces")) {
        esk_json_write_key(&writer, "replaces");
        esk_json_write_text(&writer, esk_arguments_text(arguments, "replaces"));
    }
    esk_write_if_not_exists(&writer, arguments);
    esk_json_close_object(&writer);
    return code;
}

int esk_key_post(struct esk_session *session, const char *path, struct esk_slice body) {
    struct esk_json_value root;
    int code = esk_session_call(session, "POST", path, body, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_slice id = esk_json_field_text(&root, "key_id");
    struct esk_slice secret = esk_json_field_text(&root, "secret");
    const struct esk_json_value matches = esk_listing_find(&root, "password_matches");
    if (matches.type == ESK_JSON_BOOL && !matches.boolean) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "%s exists already, and was not changed; it does not have this "
                               "password, which esk user password sets",
                               session->arguments->arguments[0]);
    }
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    if (secret.size == 0) {
        esk_buffer_format(&session->out, "%s %s\n", session->arguments->arguments[0],
                          session->client.answer.status == 201 ? "created" : "exists already");
        return esk_session_flush(session);
    }
    esk_buffer_append_text(&session->out, "key id  ");
    esk_buffer_append(&session->out, id.data, id.size);
    esk_buffer_append_text(&session->out, "\nsecret  ");
    esk_buffer_append(&session->out, secret.data, secret.size);
    esk_buffer_append_text(&session->out, "\nThe secret is shown this once only.\n");
    return esk_session_flush(session);
}

int esk_api_key_create(struct esk_session *session) {
    struct esk_buffer body = {0};
    int code = write_body(session->arguments, &body);
    if (code == ESK_EXIT_DONE) {
        code = esk_key_post(session, "/admin/keys", esk_buffer_slice(&body));
    }
    if (code == ESK_EXIT_DONE && session->client.answer.status == 200) {
        code = esk_existing_key_compare(session);
    }
    esk_buffer_fini(&body);
    return code;
}

int esk_key_rescue(struct esk_session *session) {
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
    char *text = esk_text_format("{\"proof\":\"%s\"}", proof);
    code = esk_key_post(session, "/admin/rescue", esk_slice_text(text));
    free(text);
    return code;
}

int esk_key_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"KEY", "key_id", false},
        {"NAME", "name", false},
        {"RULES", "acls", false},
        {">PRODUCE B/S", "produce_bytes_per_sec", false},
        {">CONSUME B/S", "consume_bytes_per_sec", false},
        {"CREATED", "created_ms", true},
        {"EXPIRES", "expires_ms", true},
        {"LAST USED", "last_used_ms", true},
        {0},
    };
    return esk_listing_get(session, "/admin/keys", "keys", columns);
}

int esk_api_key_revoke(struct esk_session *session) {
    /* The question does not repeat the arguments, which may be secrets. */
    const int code = esk_confirm(session, session->arguments->count > 1 ? "Revoke the keys?"
                                                                        : "Revoke the key?");
    return code == ESK_EXIT_DONE ? esk_listing_delete_each(session, "/admin/keys/", "revoked")
                                 : code;
}
