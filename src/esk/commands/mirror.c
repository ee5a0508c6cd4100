/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the commands of `esk mirror` that manage a mirror's settings. */
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/sanitize.h"
#include "esk/output/terminal.h"
#include "wire/json/members.h"

#include <inttypes.h>
#include <stdlib.h>

/* An empty text removes the setting. */
static void write_if_given(struct esk_json_writer *writer, const char *field,
                           const struct esk_tool_value *option) {
    if (option->count > 0) {
        esk_json_add_text_or_null(writer, field, option->text);
    }
}

static void write_patterns(struct esk_json_writer *writer, const char *field,
                           const struct esk_tool_value *option) {
    if (option->count > 0) {
        esk_json_write_key(writer, field);
        esk_json_open_array(writer);
        for (uint32_t i = 0; i < option->count; i++) {
            if (option->texts[i][0] != '\0') {
                esk_json_write_text(writer, option->texts[i]);
            }
        }
        esk_json_close_array(writer);
    }
}

static struct esk_buffer settings_body(const struct esk_arguments *arguments, bool is_creation) {
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    if (is_creation) {
        esk_json_write_key(&writer, "name");
        esk_json_write_text(&writer, arguments->arguments[0]);
    }
    write_if_given(&writer, "bootstrap_servers", esk_arguments_value(arguments, "from"));
    write_if_given(&writer, "credentials", esk_arguments_value(arguments, "credentials"));
    write_if_given(&writer, "schema_registry", esk_arguments_value(arguments, "schema-registry"));
    write_patterns(&writer, "topics", esk_arguments_value(arguments, "topic"));
    write_patterns(&writer, "groups", esk_arguments_value(arguments, "group"));
    write_patterns(&writer, "exclude_topics", esk_arguments_value(arguments, "exclude-topic"));
    write_patterns(&writer, "exclude_groups", esk_arguments_value(arguments, "exclude-group"));
    if (!is_creation) {
        write_patterns(&writer, "unexclude_topics",
                       esk_arguments_value(arguments, "unexclude-topic"));
        write_patterns(&writer, "unexclude_groups",
                       esk_arguments_value(arguments, "unexclude-group"));
    }
    if (esk_arguments_given(arguments, "acls") ||
        (!is_creation && esk_arguments_given(arguments, "no-acls"))) {
        esk_json_write_key(&writer, "acls");
        esk_json_write_bool(&writer, esk_arguments_given(arguments, "acls"));
    }
    const struct esk_tool_value *rate = esk_arguments_value(arguments, "bytes-per-sec");
    if (rate->count > 0) {
        esk_json_write_key(&writer, "bytes_per_sec");
        if (rate->number > 0) {
            esk_json_write_uint64(&writer, rate->number);
        } else {
            esk_json_write_null(&writer);
        }
    }
    esk_json_close_object(&writer);
    return body;
}

int esk_mirror_create(struct esk_session *session) {
    const char *name = session->arguments->arguments[0];
    if (!esk_arguments_given(session->arguments, "from")) {
        return esk_print_error(ESK_EXIT_USAGE, "name the source with --from HOST:PORT");
    }
    struct esk_buffer body = settings_body(session->arguments, true);
    int code = esk_listing_do(session, "POST", "/admin/mirrors", esk_buffer_slice(&body),
                              "%s created; see its progress with: esk mirror status %s --wait",
                              name, name);
    esk_buffer_fini(&body);
    return code;
}

int esk_mirror_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"MIRROR", "name", false},   {"SOURCE", "bootstrap_servers", false},
        {"TOPICS", "topics", false}, {"GROUPS", "groups", false},
        {"STATE", "state", false},   {0},
    };
    return esk_listing_get(session, "/admin/mirrors", "mirrors", columns);
}

static void print_settings(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator fields = esk_json_each(root);
    struct esk_json_value value;
    for (struct esk_slice name; esk_json_next_field(&fields, &name, &value);) {
        if (!esk_slice_equal(name, esk_slice_text("warnings")) &&
            !esk_slice_equal(name, esk_slice_text("warning_groups")) &&
            !esk_slice_equal(name, esk_slice_text("partitions"))) {
            esk_buffer_format(out, "%-19.*s", (int)name.size, (const char *)name.data);
            esk_listing_field(out, name, &value);
            esk_buffer_u8(out, '\n');
        }
    }
}

int esk_mirror_config(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    if (esk_arguments_given(arguments, "acls") && esk_arguments_given(arguments, "no-acls")) {
        return esk_print_error(ESK_EXIT_USAGE, "give either --acls or --no-acls");
    }
    struct esk_buffer body = settings_body(arguments, false);
    char *path = esk_path("/admin/mirrors/", arguments->arguments[0], "");
    struct esk_json_value root;
    int code = body.size == strlen("{}")
                   ? esk_session_get(session, path, &root)
                   : esk_session_call(session, "PUT", path, esk_buffer_slice(&body), &root);
    esk_buffer_fini(&body);
    free(path);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code ? code : esk_session_print_answer(session);
    }
    print_settings(&session->out, &root);
    return esk_session_flush(session);
}

int esk_mirror_delete(struct esk_session *session) {
    const char *name = session->arguments->arguments[0];
    bool deletes_topics = esk_arguments_given(session->arguments, "delete-topics");
    int code = esk_confirm_names(session, "Delete the mirror",
                                 deletes_topics ? " and its unpromoted topics" : "");
    char *path = esk_path("/admin/mirrors/", name, deletes_topics ? "?delete_topics=true" : "");
    struct esk_json_value root, acl;
    code = code ? code : esk_session_call(session, "DELETE", path, esk_slice(nullptr, 0), &root);
    free(path);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code ? code : esk_session_print_answer(session);
    }
    uint64_t removed = esk_json_field_number(&root, "removed_acls");
    esk_buffer_format(&session->out, "%s deleted\n", name);
    if (removed > 0) {
        esk_buffer_format(&session->out, "%" PRIu64 " copied ACL%s removed\n", removed,
                          removed == 1 ? "" : "s");
    }
    struct esk_json_iterator kept = esk_json_field_elements(&root, "kept_acls");
    while (esk_json_next_element(&kept, &acl) && acl.type == ESK_JSON_STRING) {
        esk_buffer_append_text(&session->out, "now a local ACL: ");
        esk_sanitize_append(&session->out, acl.string, ESK_SANITIZE_LINE);
        esk_buffer_u8(&session->out, '\n');
    }
    return esk_session_flush(session);
}
