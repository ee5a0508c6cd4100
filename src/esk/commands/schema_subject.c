/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk schema references`, `delete` and `compatibility`, on Confluent's routes. */
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"
#include "wire/json/source.h"

#include <ctype.h>
#include <stdlib.h>

/* Confluent's error codes for a subject and a version that are not soft-deleted yet. */
#define SUBJECT_NOT_SOFT_DELETED 40405
#define VERSION_NOT_SOFT_DELETED 40407

/* An empty argument, as from an unset shell variable, would turn the path of a version into that of
 * its subject, and the path of a subject into that of the registry. */
static int check_arguments(const struct esk_arguments *arguments) {
    for (uint32_t i = 0; i < arguments->count; i++) {
        if (arguments->arguments[i][0] == '\0') {
            return esk_print_error(ESK_EXIT_USAGE, "the %s is empty", i ? "version" : "subject");
        }
    }
    return ESK_EXIT_DONE;
}

/* Sends a request for the subject, or for its version unless that is nullptr. The response may have
 * any status and any JSON type; *root is null if it is not JSON. */
static int exchange(struct esk_session *session, const char *method, const char *version,
                    const char *end, struct esk_json_value *root) {
    char *subject =
        esk_path("/subjects/", session->arguments->arguments[0], version ? "/versions/" : "");
    char *path = esk_path(subject, version ? version : "", end);
    int code = esk_session_exchange(session, method, path, esk_slice(nullptr, 0));
    free(path);
    free(subject);
    if (code != ESK_EXIT_DONE ||
        esk_json_document_parse(session->document, esk_buffer_slice(&session->client.answer.body),
                                root, nullptr)) {
        *root = (struct esk_json_value){.type = ESK_JSON_NULL};
    }
    return code;
}

/* Prints an error unless the exchange that returned `code` has succeeded. */
static int check_response(struct esk_session *session, int code, struct esk_json_value *root) {
    const struct esk_http_answer *answer = &session->client.answer;
    esk_session_print_warning(session, answer);
    return code != ESK_EXIT_DONE || (answer->status == 200 && root->type != ESK_JSON_NULL)
               ? code
               : esk_session_read(session, answer, root);
}

static int call(struct esk_session *session, const char *method, const char *version,
                const char *end, struct esk_json_value *root) {
    return check_response(session, exchange(session, method, version, end, root), root);
}

static void print_references(struct esk_session *session, const struct esk_json_value *schema) {
    struct esk_json_value references;
    if (!session->is_json) {
        esk_listing_print(&session->out, schema, &esk_listing_schema_references_references);
        return;
    }
    const struct esk_slice body = esk_buffer_slice(&session->client.answer.body);
    const struct esk_slice list = esk_json_find(schema, "references", &references)
                                      ? esk_json_source_field(body, schema, "references")
                                      : esk_slice_text("[]");
    esk_buffer_append_text(&session->out, "{\"references\":");
    esk_buffer_append(&session->out, list.data, list.size);
}

int esk_schema_references_command(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *version = arguments->count > 1 ? arguments->arguments[1] : "latest";
    struct esk_json_value root;
    int code = check_arguments(arguments);
    code = code ? code : call(session, "GET", version, "", &root);
    if (code == ESK_EXIT_DONE) {
        print_references(session, &root);
        code = call(session, "GET", version, "/referencedby", &root);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    esk_buffer_append_text(&session->out, session->is_json ? ",\"referenced_by\":["
                                                           : "\nreferenced by schema ids: ");
    if (!session->is_json || esk_json_count(&root) > 0) {
        esk_listing_value(&session->out, &root);
    }
    esk_buffer_append_text(&session->out, session->is_json ? "]}\n" : "\n");
    return esk_session_flush(session);
}

/* The registry removes only what is soft-deleted, so that step is made if it is missing. */
static int delete_permanently(struct esk_session *session, const char *version,
                              struct esk_json_value *root) {
    int code = exchange(session, "DELETE", version, "?permanent=true", root);
    uint64_t refusal = esk_json_field_number(root, "error_code");
    if (refusal != SUBJECT_NOT_SOFT_DELETED && refusal != VERSION_NOT_SOFT_DELETED) {
        return check_response(session, code, root);
    }
    code = call(session, "DELETE", version, "", root);
    return code ? code : call(session, "DELETE", version, "?permanent=true", root);
}

int esk_schema_delete_command(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *version = arguments->count > 1 ? arguments->arguments[1] : nullptr;
    bool is_permanent = esk_arguments_number(arguments, "permanent");
    const char *how = is_permanent ? " permanently" : "";
    struct esk_json_value root;
    /* "latest" could mean another version in each of the two steps. */
    if (is_permanent && version && !isdigit((uint8_t)*version)) {
        return esk_print_error(ESK_EXIT_USAGE, "--permanent needs the version's number");
    }
    char *question = esk_text_format("Delete %s%s of %s%s?", version ? "version " : "all versions",
                                     version ? version : "", arguments->arguments[0], how);
    int code = check_arguments(arguments);
    code = code ? code : esk_confirm(session, question);
    free(question);
    if (code == ESK_EXIT_DONE) {
        code = is_permanent ? delete_permanently(session, version, &root)
                            : call(session, "DELETE", version, "", &root);
    }
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    esk_buffer_append_text(&session->out, esk_json_count(&root) > 1 ? "versions " : "version ");
    esk_listing_value(&session->out, &root);
    esk_buffer_format(&session->out, " of %s deleted%s\n", arguments->arguments[0], how);
    return esk_session_flush(session);
}

/* A subject has a level before its first schema, so a mistyped name is not an error. */
static int note_unknown_subject(struct esk_session *session) {
    struct esk_json_value root;
    int code = exchange(session, "GET", nullptr, "/versions", &root);
    if (code == ESK_EXIT_DONE && session->client.answer.status == 404) {
        esk_print_error(code,
                        "subject '%s' has no schemas, so this level would apply to future ones; "
                        "esk schema list shows the subjects",
                        session->arguments->arguments[0]);
    }
    return code;
}

int esk_schema_compatibility_command(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const bool sets = esk_arguments_given(arguments, "set"), has_subject = arguments->count > 0;
    const bool resets = esk_arguments_given(arguments, "reset");
    struct esk_json_value root;
    if (sets && resets) {
        return esk_print_error(ESK_EXIT_USAGE, "--set and --reset cannot be used together");
    }
    int code = check_arguments(arguments);
    if (code == ESK_EXIT_DONE && sets) {
        code = esk_call(
            session, has_subject ? &esk_route_subject_config_put : &esk_route_registry_config_put,
            &root);
    } else if (code == ESK_EXIT_DONE && resets) {
        code = esk_call(session,
                        has_subject ? &esk_route_subject_config_delete
                                    : &esk_route_registry_config_delete,
                        &root);
    }
    if (code == ESK_EXIT_DONE && has_subject) {
        code = note_unknown_subject(session);
    }
    return code ? code
                : esk_row_run(session,
                              has_subject ? &esk_route_subject_config : &esk_route_registry_config);
}
