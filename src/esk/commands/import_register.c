/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic import --register-schemas`. The exported topic's subjects get the name of
 * the new topic. A version that is already registered is reused, so an interrupted run can be
 * repeated.
 *
 * A subject is *fresh* while it has only versions that this import has placed. It gets the exported
 * history, even if that breaks the compatibility level. Any other subject is in use: it gets only
 * the versions that records need, under its own level, and never a version that is only referenced.
 */
#include "esk/commands/export_private.h"

#include <stdlib.h>

/* A setting of a subject that is changed for one registration. */
struct override {
    const char *route, *query;
    const char *read_field, *field, *value;
};
static const struct override no_compatibility = {"/config/", "", "compatibilityLevel",
                                                 "compatibility", "NONE"};
static const struct override import_mode = {"/mode/", "?force=true", "mode", "mode", "IMPORT"};

struct registration {
    struct esk_tool_schema *schema;
    const char *subject;
    uint32_t id;                   /* The id that it must get, or 0. Becomes the id that it got. */
    bool is_registered;            /* `schema` is from the broker, and so are its references. */
    struct esk_tool_schema *match; /* The subject's version with this schema, or NULL. */
    bool is_fresh;
};

/* --- Requests --- */

/* Reads a setting into `value`, which stays empty if the subject has none. */
static int read_setting(struct esk_schema_list *registry, const char *subject,
                        const struct override *setting, const char *query, char value[32]) {
    struct esk_json_value root;
    char *path = esk_path(setting->route, subject, query);
    int code = esk_schema_list_call(registry, "GET", path, esk_slice(NULL, 0), &root);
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
                              *value ? esk_slice_text(body) : esk_slice(NULL, 0), &root);
    free(path);
    free(body);
    return code == ESK_EXIT_DONE
               ? code
               : esk_print_error(code, "the %s of the subject %s could not be set to %s",
                                 setting->field, subject, *value ? value : "the default");
}

static int send_schema(struct esk_schema_list *registry, const struct registration *work,
                       const char *route, uint32_t id, struct esk_json_value *root) {
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_tool_schema_write(work->schema, !work->is_registered, &writer);
    if (id != 0) {
        esk_json_write_key(&writer, "id");
        esk_json_write_uint64(&writer, id);
    }
    esk_json_close_object(&writer);
    char *path = esk_path(route, work->subject, "/versions");
    int code = esk_schema_list_call(registry, "POST", path, esk_buffer_slice(&body), root);
    free(path);
    esk_buffer_fini(&body);
    return code;
}

/* A refusal is left to the caller, in esk_schema_list_status. */
static int post(struct esk_schema_list *registry, struct registration *work) {
    struct esk_json_value root;
    int code = send_schema(registry, work, "/subjects/", work->id, &root);
    work->id =
        root.type == ESK_JSON_OBJECT ? (uint32_t)esk_json_field_number(&root, "id") : work->id;
    return code;
}

static int check_compatible(struct esk_schema_list *registry, const struct registration *work) {
    struct esk_json_value root, verdict;
    int code = send_schema(registry, work, "/compatibility/subjects/", 0, &root);
    return esk_json_find(&root, "is_compatible", &verdict) && !verdict.boolean
               ? esk_print_error(ESK_EXIT_FAILED,
                                 "the schema of the keys is incompatible with the subject %s",
                                 work->subject)
               : code;
}

static int check_posted(const struct esk_schema_list *registry, int code) {
    return code == ESK_EXIT_DONE && esk_schema_list_status(registry) / 100 != 2
               ? esk_schema_list_refuse(registry)
               : code;
}

static int post_with(struct esk_schema_list *registry, struct registration *work,
                     const struct override *setting) {
    char own[32];
    int code = read_setting(registry, work->subject, setting, "?defaultToGlobal=false", own);
    code = code == ESK_EXIT_DONE ? write_setting(registry, work->subject, setting, setting->value)
                                 : code;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    code = check_posted(registry, post(registry, work));
    int restored = write_setting(registry, work->subject, setting, own);
    return code != ESK_EXIT_DONE ? code : restored;
}

/* Only IMPORT mode keeps a given id. It also checks no compatibility, so a subject in use is asked
 * first. */
static int post_with_id(struct esk_schema_list *registry, struct registration *work) {
    char mode[32];
    int code = read_setting(registry, work->subject, &import_mode, "?defaultToGlobal=true", mode);
    code = code == ESK_EXIT_DONE && !work->is_fresh ? check_compatible(registry, work) : code;
    code = code == ESK_EXIT_DONE ? post(registry, work) : code;
    int status = esk_schema_list_status(registry);
    return code == ESK_EXIT_DONE && strcmp(mode, "READWRITE") == 0 &&
                   (status == 422 || (status == 409 && work->is_fresh))
               ? post_with(registry, work, &import_mode)
               : check_posted(registry, code);
}

/* --- Choosing subjects --- */

static bool is_placed(const struct eski_import_schemas *schemas, struct esk_tool_schema *version) {
    for (size_t i = 0; i < schemas->carried.count; i++) {
        struct esk_tool_schema *copy = schemas->carried.schemas[i]->copy;
        if (copy != NULL && copy->id == version->id) {
            return true;
        }
    }
    return false;
}

/* Sets work->match and work->is_fresh. With is_posted, the id alone identifies the match. */
static int inspect(struct eski_import_schemas *schemas, struct registration *work, bool is_posted) {
    struct esk_tool_versions versions;
    int code = esk_schema_list_fetch_subject(&schemas->registry, work->subject, false, &versions);
    work->is_fresh = !versions.is_incomplete;
    for (size_t i = 0; i < versions.count; i++) {
        struct esk_tool_schema *version = versions.schemas[i];
        work->is_fresh = work->is_fresh && is_placed(schemas, version);
        if ((work->id == 0 || work->id == version->id) &&
            (is_posted || esk_tool_schema_is_same(version, work->schema))) {
            work->match = version;
        }
    }
    return code;
}

static int create(struct eski_import_schemas *schemas, struct registration *work) {
    struct esk_schema_list *registry = &schemas->registry;
    int code;
    if (work->id != 0) {
        code = post_with_id(registry, work);
    } else {
        code = post(registry, work);
        code = code == ESK_EXIT_DONE && esk_schema_list_status(registry) == 409 && work->is_fresh
                   ? post_with(registry, work, &no_compatibility)
                   : check_posted(registry, code);
    }
    code = code == ESK_EXIT_DONE ? inspect(schemas, work, true) : code;
    if (code != ESK_EXIT_DONE || work->match == NULL) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "version %u of %s could not be registered in %s; if that subject's "
                               "schemas conflict with it, import under another topic name",
                               work->schema->version, work->schema->subject, work->subject);
    }
    return esk_print_error(ESK_EXIT_DONE, "registered version %u of %s, with the id %u",
                           work->match->version, work->match->subject, work->match->id);
}

static bool is_named(const struct eski_import_schemas *schemas,
                     const struct esk_tool_schema *schema, bool is_key) {
    return eski_import_schemas_names(schemas, schema, is_key, false) ||
           eski_import_schemas_names(schemas, schema, is_key, true);
}

/* Keeps the id that keys name, unless it belongs to another schema. */
static int choose_id(struct eski_import_schemas *schemas, struct registration *work) {
    struct esk_tool_schema *schema = work->schema, *there;
    if (!eski_import_schemas_names(schemas, schema, true, false)) {
        return ESK_EXIT_DONE;
    }
    int code = esk_schema_list_fetch_named(&schemas->registry,
                                           &(struct esk_schema_frame){.id = schema->id}, &there);
    if (there == NULL || esk_tool_schema_means_same(schema, there)) {
        work->id = schema->id;
        work->schema = there != NULL ? there : schema;
        work->is_registered = there != NULL;
    }
    return code;
}

enum need { OPTIONAL, NEEDED };

static int place(struct eski_import_schemas *schemas, struct esk_tool_schema *schema,
                 enum need need);

/* Registers the schema in the subject, which this frees. With may_move, a subject in use is
 * avoided. */
static int place_in(struct eski_import_schemas *schemas, struct esk_tool_schema *schema,
                    char *subject, enum need need, bool may_move) {
    struct registration work = {.schema = schema, .subject = subject};
    char *moved = esk_text_format("%s.%s", schemas->topic, subject);
    int code = choose_id(schemas, &work);
    code = code == ESK_EXIT_DONE ? inspect(schemas, &work, false) : code;
    if (code == ESK_EXIT_DONE && work.match == NULL && !work.is_fresh && may_move) {
        work.subject = moved;
        code = inspect(schemas, &work, false);
        work.is_fresh = true; /* Only imports use this subject. */
    }
    if (code == ESK_EXIT_DONE && work.match == NULL && (work.is_fresh || need == NEEDED)) {
        for (size_t i = 0; code == ESK_EXIT_DONE && i < schema->reference_count; i++) {
            code = place(schemas, schema->references[i].target, NEEDED);
        }
        code = code == ESK_EXIT_DONE ? create(schemas, &work) : code;
    }
    schema->copy = work.match != NULL ? work.match : schema->copy;
    free(subject);
    free(moved);
    return code;
}

static int place(struct eski_import_schemas *schemas, struct esk_tool_schema *schema,
                 enum need need) {
    const char *topic = schemas->topic;
    const char *suffix = eski_subject_suffix(schema->subject, schemas->old_topic);
    int code = ESK_EXIT_DONE;
    if (schema->copy != NULL) {
        return code;
    }
    if (schema->is_of_keys) {
        code = place_in(schemas, schema, esk_text_format("%s-key", topic), need, false);
    }
    if (schema->is_of_values && code == ESK_EXIT_DONE) {
        code = place_in(schemas, schema, esk_text_format("%s-value", topic), need, false);
    }
    if (schema->is_of_keys || schema->is_of_values) {
        return code;
    }
    if (suffix != NULL) {
        return place_in(schemas, schema, esk_text_format("%s-%s", topic, suffix), need, false);
    }
    bool is_validated = schemas->uses_record_names &&
                        (is_named(schemas, schema, false) || is_named(schemas, schema, true));
    return place_in(schemas, schema, esk_text_copy(schema->subject), need, !is_validated);
}

/* Returns whether registering the version now would make it newer than one of its successors. */
static bool is_overtaken(const struct eski_import_schemas *schemas,
                         const struct esk_tool_schema *schema) {
    for (size_t i = 0; i < schemas->carried.count; i++) {
        const struct esk_tool_schema *other = schemas->carried.schemas[i];
        if (other->copy != NULL && !other->is_deleted && other->version > schema->version &&
            strcmp(other->subject, schema->subject) == 0) {
            return true;
        }
    }
    return false;
}

/* The schemas of keys come first, so that no other takes their ids. Deleted versions come next, so
 * that the newest version stays the newest. */
enum pass { KEYS, DELETED, OTHERS, PASS_COUNT };

int eski_import_schemas_register(struct eski_import_schemas *schemas) {
    int code = ESK_EXIT_DONE;
    for (enum pass pass = KEYS; pass < PASS_COUNT; pass++) {
        for (size_t i = 0; code == ESK_EXIT_DONE && i < schemas->carried.count; i++) {
            struct esk_tool_schema *schema = schemas->carried.schemas[i];
            bool is_in_keys = is_named(schemas, schema, true);
            if (pass != (is_in_keys ? KEYS : schema->is_deleted ? DELETED : OTHERS)) {
                continue;
            }
            if (is_in_keys || is_named(schemas, schema, false)) {
                code = place(schemas, schema, NEEDED);
            } else if ((schema->is_of_keys || schema->is_of_values) && !schema->is_deleted &&
                       !is_overtaken(schemas, schema)) {
                code = place(schemas, schema, OPTIONAL);
            }
        }
    }
    return code;
}
