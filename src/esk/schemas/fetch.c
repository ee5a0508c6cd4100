/* SPDX-License-Identifier: Apache-2.0 */
/* Reads schemas through the broker's Confluent-compatible routes. A text is requested as it is
 * stored, because its GUID depends on that. */
#include "esk/schemas/list.h"

#include <stdlib.h>

int esk_schema_list_status(const struct esk_schema_list *list) {
    return list->retry->session->client.answer.status;
}

int esk_schema_list_refuse(const struct esk_schema_list *list) {
    struct esk_session *session = list->retry->session;
    struct esk_json_value root;
    int code = esk_session_read(session, &session->client.answer, &root);
    return code != ESK_EXIT_DONE
               ? code
               : esk_print_error(ESK_EXIT_FAILED, "the broker's answer has no valid schema; check "
                                                  "that --server names an Esker broker");
}

int esk_schema_list_call(struct esk_schema_list *list, const char *method, const char *path,
                         struct esk_slice body, struct esk_json_value *root) {
    *root = (struct esk_json_value){.type = ESK_JSON_NULL};
    int code = esk_retry_exchange(list->retry, method, path, body);
    int status = esk_schema_list_status(list);
    if (code != ESK_EXIT_DONE || status == 403 || status == 404 || status == 409 || status == 422) {
        return code;
    }
    list->document = list->document != nullptr ? list->document : esk_json_document_create();
    struct esk_slice text = esk_buffer_slice(&list->retry->session->client.answer.body);
    return status / 100 == 2 &&
                   esk_json_document_parse(list->document, text, root, nullptr) == ESK_OK
               ? ESK_EXIT_DONE
               : esk_schema_list_refuse(list);
}

static char *version_path(const char *subject, uint32_t version) {
    char *rest = esk_text_format("/versions/%u?deleted=true&format=stored", version);
    char *path = esk_path("/subjects/", subject, rest);
    free(rest);
    return path;
}

/* Frees `path`. `depth` counts the references that have led here. */
static int fetch(struct esk_schema_list *list, char *path, unsigned depth,
                 struct esk_tool_schema **schema) {
    struct esk_json_value root;
    int code = esk_schema_list_call(list, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    *schema = nullptr;
    if (code != ESK_EXIT_DONE || root.type == ESK_JSON_NULL) {
        return code;
    }
    struct esk_tool_schema *parsed = esk_schema_list_parse(list, &root);
    if (parsed == nullptr || depth > ESK_TOOL_REFERENCES_MAX) {
        return esk_schema_list_refuse(list);
    }
    /* An alias or an id may lead to a version that the list has. A GUID may name another spelling
     * of that version. */
    *schema = esk_schema_list_find(list, parsed->subject, parsed->version);
    if (*schema != nullptr && esk_slice_equal((*schema)->text, parsed->text)) {
        return ESK_EXIT_DONE;
    }
    for (size_t i = 0; code == ESK_EXIT_DONE && i < parsed->reference_count; i++) {
        const struct esk_tool_reference *reference = &parsed->references[i];
        if (esk_schema_list_find(list, reference->subject, reference->version) == nullptr) {
            code = fetch(list, version_path(reference->subject, reference->version), depth + 1,
                         schema);
        }
    }
    *schema = code == ESK_EXIT_DONE && esk_schema_list_add(list, parsed) ? parsed : nullptr;
    return code;
}

int esk_schema_list_fetch(struct esk_schema_list *list, const char *subject, uint32_t version,
                          struct esk_tool_schema **schema) {
    *schema = esk_schema_list_find(list, subject, version);
    return *schema != nullptr ? ESK_EXIT_DONE
                              : fetch(list, version_path(subject, version), 0, schema);
}

int esk_schema_list_fetch_named(struct esk_schema_list *list, const struct esk_schema_frame *frame,
                                struct esk_tool_schema **schema) {
    char guid[ESK_SCHEMA_GUID_TEXT_BYTES];
    if (frame->guid == nullptr) {
        return fetch(list, esk_text_format("/schemas/ids/%u?format=stored", frame->id), 0, schema);
    }
    esk_schema_guid_text(frame->guid, guid);
    return fetch(list, esk_text_format("/schemas/guids/%s?format=stored", guid), 0, schema);
}

/* The list may have a version from a look-up by id or GUID, whose response omits a deletion. */
static int mark_deleted(struct esk_schema_list *list, const char *subject,
                        const struct esk_tool_versions *versions) {
    struct esk_json_value root, element;
    char *path = esk_path("/subjects/", subject, "/versions?deletedOnly=true");
    int code = esk_schema_list_call(list, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    struct esk_json_iterator each = esk_json_each(&root);
    for (uint64_t number;
         esk_json_next_element(&each, &element) && esk_json_uint64(&element, &number);) {
        for (size_t i = 0; i < versions->count; i++) {
            versions->schemas[i]->is_deleted |= versions->schemas[i]->version == number;
        }
    }
    return code;
}

int esk_schema_list_fetch_subject(struct esk_schema_list *list, const char *subject,
                                  bool with_deleted, struct esk_tool_versions *versions) {
    struct esk_json_value root, element;
    char *path =
        esk_path("/subjects/", subject, with_deleted ? "/versions?deleted=true" : "/versions");
    int code = esk_schema_list_call(list, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    *versions = (struct esk_tool_versions){.is_incomplete = esk_schema_list_status(list) == 403};
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    size_t count = 0;
    bool had_schemas = list->count > 0;
    uint64_t *numbers = esk_alloc_zeroed(esk_json_count(&root) + 1, sizeof *numbers);
    for (struct esk_json_iterator each = esk_json_each(&root);
         count < esk_json_count(&root) && esk_json_next_element(&each, &element);) {
        count += esk_json_uint64(&element, &numbers[count]);
    }
    versions->schemas = esk_arena_alloc_array(&list->arena, count + 1, sizeof(void *));
    for (size_t i = 0; code == ESK_EXIT_DONE && i < count; i++) {
        struct esk_tool_schema **next = &versions->schemas[versions->count];
        code = esk_schema_list_fetch(list, subject, (uint32_t)numbers[i], next);
        versions->is_incomplete |= *next == nullptr;
        versions->count += *next != nullptr;
    }
    free(numbers);
    return code == ESK_EXIT_DONE && with_deleted && had_schemas && count > 0
               ? mark_deleted(list, subject, versions)
               : code;
}

static const char *copy_field(struct esk_schema_list *list, const struct esk_json_value *object,
                              const char *name) {
    const struct esk_slice text = esk_json_field_text(object, name);
    return text.size > 0 ? esk_arena_text(&list->arena, text) : "";
}

int esk_schema_list_fetch_settings(struct esk_schema_list *list, const char *subject,
                                   struct esk_tool_settings *settings) {
    struct esk_json_value root;
    char *path = esk_path("/config/", subject, "?defaultToGlobal=false");
    int code = esk_schema_list_call(list, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    *settings =
        (struct esk_tool_settings){.compatibility = copy_field(list, &root, "compatibilityLevel"),
                                   .mode = "",
                                   .normalize = esk_tool_normalize_of(&root)};
    if (code == ESK_EXIT_DONE) {
        path = esk_path("/mode/", subject, "?defaultToGlobal=false");
        code = esk_schema_list_call(list, "GET", path, esk_slice(nullptr, 0), &root);
        free(path);
        settings->mode = copy_field(list, &root, "mode");
    }
    return code;
}
