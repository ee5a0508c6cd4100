/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out the plan of `esk topic import --register-schemas`. Each registration asks for IMPORT
 * mode for itself alone, so other clients notice nothing, and an interrupted run leaves no setting
 * changed. Only for a key without that right is a setting of a subject
 * that is not in use changed for a moment. */
#include "esk/commands/import_plan_private.h"

#include "base/min_max.h"
#include "esk/cli/interrupt.h"
#include "wire/json/members.h"

#include <inttypes.h>
#include <stdlib.h>

/* A setting of a subject that is changed for one registration. */
struct override {
    const char *route, *query;
    const char *read_field, *field, *value;
};
static const struct override no_compatibility = {"/config/", "", "compatibilityLevel",
                                                 "compatibility", "NONE"};
static const struct override import_mode = {"/mode/", "?force=true", "mode", "mode", "IMPORT"};

/* --- Requests --- */

/* Reads a setting into `value`, which stays empty if the subject has none. */
static int read_setting(struct esk_schema_list *registry, const char *subject,
                        const struct override *setting, char value[32]) {
    struct esk_json_value root;
    char *path = esk_path(setting->route, subject, "?defaultToGlobal=false");
    int code = esk_schema_list_call(registry, "GET", path, esk_slice(nullptr, 0), &root);
    struct esk_slice text = esk_json_field_text(&root, setting->read_field);
    value[0] = '\0';
    if (text.size > 0 && text.size < 32) {
        *(char *)mempcpy(value, text.data, text.size) = '\0';
    }
    free(path);
    return code;
}

/* An empty value removes the subject's own setting. */
static int write_setting(struct esk_schema_list *registry, const char *subject,
                         const struct override *setting, const char *value) {
    struct esk_json_value root;
    char *path = esk_path(setting->route, subject, setting->query);
    char *body = esk_text_format("{\"%s\":\"%s\"}", setting->field, value);
    int code = esk_retry_call(registry->retry, *value ? "PUT" : "DELETE", path,
                              *value ? esk_slice_text(body) : esk_slice(nullptr, 0), &root);
    free(path);
    free(body);
    return code == ESK_EXIT_DONE
               ? code
               : esk_print_error(code, "the %s of the subject %s could not be set to %s",
                                 setting->field, subject, *value ? value : "the default");
}

/* The carried text keeps its GUID, but an id that exists needs the references that it has. */
static bool sends_carried(const struct eski_import_step *step) {
    const struct esk_tool_schema *schema = step->schema, *there = step->there;
    if (schema == nullptr || there == nullptr) {
        return schema != nullptr;
    }
    bool is_alike = step->may_import && schema->reference_count == there->reference_count;
    for (size_t i = 0; is_alike && i < schema->reference_count; i++) {
        is_alike = schema->references[i].target->copy == there->references[i].target;
    }
    return is_alike;
}

/* Sets step->id. A refusal is left to the caller, in esk_schema_list_status. A new id lies above
 * those of the exported registry, which its other topics may need. */
static int post_version(struct eski_import_schemas *schemas, struct eski_import_step *step) {
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    struct esk_json_value root;
    bool is_carried = sends_carried(step);
    esk_json_open_object(&writer);
    esk_tool_schema_write(is_carried ? step->schema : step->there, is_carried, &writer);
    esk_json_add_uint64(&writer, "id", step->id);
    esk_json_add_uint64(&writer, "version", step->version);
    esk_json_close_object(&writer);
    char *rest = esk_text_format("/versions?import=true&deleted=%s&min_id=%" PRIu64,
                                 step->deletes ? "true" : "false", schemas->id_max + 1);
    char *path = esk_path("/subjects/", step->subject, step->may_import ? rest : "/versions");
    int code =
        esk_schema_list_call(&schemas->registry, "POST", path, esk_buffer_slice(&body), &root);
    if (root.type == ESK_JSON_OBJECT) {
        step->id = (uint32_t)esk_json_field_number(&root, "id");
    }
    free(rest);
    free(path);
    esk_buffer_fini(&body);
    return code;
}

static int check_posted(const struct esk_schema_list *registry, int code) {
    return code == ESK_EXIT_DONE && esk_schema_list_status(registry) / 100 != 2
               ? esk_schema_list_refuse(registry)
               : code;
}

static int post_with(struct eski_import_schemas *schemas, struct eski_import_step *step,
                     const struct override *setting) {
    struct esk_schema_list *registry = &schemas->registry;
    char own[32];
    int code = read_setting(registry, step->subject, setting, own);
    if (code == ESK_EXIT_DONE) {
        code = write_setting(registry, step->subject, setting, setting->value);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    code = check_posted(registry, post_version(schemas, step));
    int restored = write_setting(registry, step->subject, setting, own);
    return code != ESK_EXIT_DONE ? code : restored;
}

/* --- Steps --- */

static int find_result(struct esk_schema_list *registry, const struct eski_import_step *step,
                       struct esk_tool_schema **result) {
    struct esk_tool_versions versions;
    if (step->version != 0) {
        return esk_schema_list_fetch(registry, step->subject, step->version, result);
    }
    int code = esk_schema_list_fetch_subject(registry, step->subject, false, &versions);
    for (size_t i = 0; i < versions.count; i++) {
        *result = versions.schemas[i]->id == step->id ? versions.schemas[i] : *result;
    }
    return code;
}

/* A subject that its owner has put in IMPORT mode may have ignored the request's deleted=true. */
static int delete_version(struct esk_schema_list *registry, const struct eski_import_step *step) {
    struct esk_json_value root;
    char *rest = esk_text_format("/versions/%u", step->version);
    char *path = esk_path("/subjects/", step->subject, rest);
    int code = esk_schema_list_call(registry, "DELETE", path, esk_slice(nullptr, 0), &root);
    free(rest);
    free(path);
    return esk_schema_list_status(registry) == 403 ? check_posted(registry, code) : code;
}

static bool is_setting(const char *text) {
    return *text != '\0' && strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == strlen(text);
}

/* Sets one field of a subject's configuration to a JSON value. */
static int write_config(struct esk_schema_list *registry, const char *subject, const char *field,
                        struct esk_slice json) {
    struct esk_json_value root;
    char *path = esk_path("/config/", subject, "");
    char *body = esk_text_format("{\"%s\":%.*s}", field, (int)json.size, (const char *)json.data);
    int code = esk_retry_call(registry->retry, "PUT", path, esk_slice_text(body), &root);
    if (code != ESK_EXIT_DONE) {
        code = esk_print_error(ESK_EXIT_FAILED, "first let an admin send %s to PUT %s", body, path);
    }
    free(path);
    free(body);
    return code;
}

/* Gives a new subject its exported level and `normalize`. That precedes its first version, because
 * a repeated run could not tell the subject from one whose owner wants the registry's settings. */
static int copy_config(struct esk_schema_list *registry, const struct eski_import_step *step) {
    const struct esk_tool_settings *wanted =
        step->schema != nullptr ? &step->schema->settings : nullptr;
    struct esk_tool_settings own;
    struct esk_tool_versions versions = {0};
    if (wanted == nullptr || (!is_setting(wanted->compatibility) && *wanted->normalize == '\0')) {
        return ESK_EXIT_DONE;
    }
    int code = esk_schema_list_fetch_settings(registry, step->subject, &own);
    const bool lacks_level = is_setting(wanted->compatibility) && *own.compatibility == '\0';
    const bool lacks_normalize = *wanted->normalize != '\0' && *own.normalize == '\0';
    if (code == ESK_EXIT_DONE && (lacks_level || lacks_normalize)) {
        code = esk_schema_list_fetch_subject(registry, step->subject, false, &versions);
    }
    if (code != ESK_EXIT_DONE || versions.count > 0) {
        return code;
    }
    if (lacks_level && write_setting(registry, step->subject, &no_compatibility,
                                     wanted->compatibility) != ESK_EXIT_DONE) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "first let an admin run: esk schema compatibility %s --set %s",
                               step->subject, wanted->compatibility);
    }
    return lacks_normalize ? write_config(registry, step->subject, "normalize",
                                          esk_slice_text(wanted->normalize))
                           : code;
}

/* A mode may refuse registrations, so it follows the last version of a copied subject. */
static int copy_mode(struct esk_schema_list *registry, const struct eski_import_step *step) {
    char own[32];
    if (!step->is_copy || !is_setting(step->schema->settings.mode)) {
        return ESK_EXIT_DONE;
    }
    for (const struct eski_import_step *later = step->next; later != nullptr; later = later->next) {
        if (strcmp(later->subject, step->subject) == 0) {
            return ESK_EXIT_DONE;
        }
    }
    const int code = read_setting(registry, step->subject, &import_mode, own);
    return code == ESK_EXIT_DONE && own[0] == '\0'
               ? write_setting(registry, step->subject, &import_mode, step->schema->settings.mode)
               : code;
}

static int write_alias(struct esk_schema_list *registry, const struct eski_import_step *step) {
    struct esk_buffer json = {0};
    struct esk_json_writer writer = esk_json_writer(&json);
    esk_json_write_text(&writer, step->alias_of);
    const int code = write_config(registry, step->subject, "alias", esk_buffer_slice(&json));
    esk_buffer_fini(&json);
    return code == ESK_EXIT_DONE
               ? esk_print_error(code, "made %s an alias of %s", step->subject, step->alias_of)
               : code;
}

static int run_step(struct eski_import_schemas *schemas, struct eski_import_step *step) {
    struct esk_schema_list *registry = &schemas->registry;
    struct esk_tool_schema *result = nullptr;
    int code = post_version(schemas, step);
    int status = esk_schema_list_status(registry);
    if (code == ESK_EXIT_DONE && step->may_import && status == 422 && step->id != 0 &&
        step->there == nullptr && !eski_import_is_named_in(schemas, step->schema, true)) {
        step->id = 0; /* Mirrored records may use the id, so the values get another one. */
        code = post_version(schemas, step);
    }
    bool needs_override = !step->may_import && (status == 409 || (status == 422 && step->id != 0));
    if (code == ESK_EXIT_DONE && needs_override) {
        code = post_with(schemas, step, step->id != 0 ? &import_mode : &no_compatibility);
    } else {
        code = check_posted(registry, code);
    }
    if (code == ESK_EXIT_DONE) {
        code = find_result(registry, step, &result);
    }
    if (result != nullptr && step->deletes && !result->is_deleted) {
        code = delete_version(registry, step);
    }
    if (code != ESK_EXIT_DONE || result == nullptr) {
        const struct esk_tool_schema *schema = step->schema != nullptr ? step->schema : step->there;
        return esk_print_error(ESK_EXIT_FAILED, "version %u of %s could not be registered in %s",
                               schema->version, schema->subject, step->subject);
    }
    if (step->schema != nullptr) {
        step->schema->copy = result;
    }
    const char *remark = "";
    if (step->deletes) {
        remark = ", as deleted";
    } else if (step->schema == nullptr) {
        remark = ", so that this schema stays the newest";
    }
    return esk_print_error(ESK_EXIT_DONE, "registered version %u of %s, with the id %u%s",
                           result->version, result->subject, result->id, remark);
}

int eski_import_schemas_register(struct eski_import_schemas *schemas) {
    const struct esk_schema_list *carried = &schemas->carried;
    struct eski_import_step *step;
    for (size_t i = 0; i < carried->count; i++) {
        schemas->id_max = ESK_MAX(schemas->id_max, carried->schemas[i]->id);
    }
    int code = eski_import_plan(schemas, &step);
    for (; code == ESK_EXIT_DONE && step != nullptr; step = step->next) {
        if (step->alias_of != nullptr) {
            code = write_alias(&schemas->registry, step);
            continue;
        }
        code = esk_interrupted() ? ESK_EXIT_FAILED : copy_config(&schemas->registry, step);
        code = code == ESK_EXIT_DONE ? run_step(schemas, step) : code;
        code = code == ESK_EXIT_DONE ? copy_mode(&schemas->registry, step) : code;
    }
    for (size_t i = 0; i < carried->count; i++) { /* A second spelling shares its version's copy. */
        struct esk_tool_schema *schema = carried->schemas[i];
        schema->copy = esk_schema_list_find(carried, schema->subject, schema->version)->copy;
    }
    return code;
}

int eski_import_schemas_revive(struct eski_import_schemas *schemas) {
    for (size_t i = 0; i < schemas->carried.count; i++) {
        const struct esk_tool_schema *schema = schemas->carried.schemas[i];
        schemas->revives |= schema->is_deleted && schema->copy != nullptr &&
                            schema->copy->is_deleted && eski_import_is_named(schemas, schema);
    }
    return schemas->revives ? eski_import_schemas_register(schemas) : ESK_EXIT_DONE;
}
