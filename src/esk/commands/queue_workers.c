/* SPDX-License-Identifier: Apache-2.0 */
/* Gives the workers of `esk queue create` Read on the group. A worker gets Read on the topic only
 * if it lacks that right: a needless ACL would outlive the worker's grant, and would close the
 * topic to all others under --allow-without-acl. */
#include "esk/commands/queue_workers.h"

#include "esk/command_rows.h"
#include "wire/json/members.h"

#include <stdlib.h>

#define USER "User:"
#define GROUP "Group:"

static bool begins_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static void write_acl(struct esk_json_writer *writer, const char *principal, const char *type,
                      const char *name) {
    esk_json_open_object(writer);
    esk_json_add_text(writer, "resource_type", type);
    esk_json_add_text(writer, "resource_name", name);
    esk_json_add_text(writer, "pattern_type", "literal");
    esk_json_add_text(writer, "operation", "read");
    esk_json_add_text(writer, "permission", "allow");
    esk_json_add_text(writer, "principal", principal);
    esk_json_add_text(writer, "host", "*");
    esk_json_close_object(writer);
}

static int ask_about_topic(struct esk_session *session, const char *principal, bool *may_read) {
    const char *topic = session->arguments->arguments[1];
    struct esk_json_value root;
    esk_call_begin(session, &esk_route_acl_check);
    esk_call_add_text(session, "operation", "read");
    esk_call_add_text(session, "resource_type", "topic");
    esk_call_add_text(session, "resource_name", topic);
    esk_call_add_text(session, "user", principal);
    const int code = esk_call_send(session, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (esk_json_field_text(&root, "key_id").size == 0) {
        const char *name = principal + strlen(USER);
        (void)esk_print_error(0,
                              "warning: no key or user is named %s; unless a certificate, a token "
                              "or a listener's user has that name, correct it",
                              name);
    }
    *may_read = esk_json_field_bool(&root, "allowed");
    return esk_slice_equal(esk_json_field_text(&root, "rule"), esk_slice_text("deny"))
               ? esk_print_error(ESK_EXIT_FAILED,
                                 "an ACL denies %s Read on the topic %s; remove it with esk acl "
                                 "remove",
                                 principal, topic)
               : ESK_EXIT_DONE;
}

static int write_worker(struct esk_session *session, struct esk_json_writer *writer,
                        const char *name) {
    const bool is_group = begins_with(name, GROUP);
    char *principal =
        esk_text_format("%s%s", is_group || begins_with(name, USER) ? "" : USER, name);
    bool may_read = false;
    const int code = is_group || strcmp(principal, USER "*") == 0
                         ? ESK_EXIT_DONE
                         : ask_about_topic(session, principal, &may_read);
    write_acl(writer, principal, "group", session->arguments->arguments[0]);
    if (!may_read) {
        write_acl(writer, principal, "topic", session->arguments->arguments[1]);
    }
    free(principal);
    return code;
}

int esk_queue_workers_plan(struct esk_session *session, struct esk_buffer *body) {
    const struct esk_tool_value *workers = esk_arguments_value(session->arguments, "worker");
    if (workers->count == 0) {
        return ESK_EXIT_DONE;
    }
    if (strcmp(session->arguments->arguments[0], "*") == 0) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "in an ACL, * stands for all groups; give the queue another name");
    }
    struct esk_json_writer writer = esk_json_writer(body);
    int code = ESK_EXIT_DONE;
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "acls");
    esk_json_open_array(&writer);
    for (uint32_t i = 0; i < workers->count && code == ESK_EXIT_DONE; i++) {
        code = write_worker(session, &writer, workers->texts[i]);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return code;
}

int esk_queue_workers_allow(struct esk_session *session, struct esk_slice body) {
    const struct esk_tool_value *workers = esk_arguments_value(session->arguments, "worker");
    struct esk_json_value root;
    if (workers->count == 0) {
        return ESK_EXIT_DONE;
    }
    if (esk_session_call(session, "POST", "/admin/acls", body, &root) != ESK_EXIT_DONE) {
        return esk_print_error(ESK_EXIT_FAILED, "the queue is set up, but its workers may lack "
                                                "their ACLs; repeat the command");
    }
    for (uint32_t i = 0; i < workers->count && !session->is_json; i++) {
        esk_buffer_format(&session->out, "%s may take its jobs\n", workers->texts[i]);
    }
    return esk_session_flush(session);
}
