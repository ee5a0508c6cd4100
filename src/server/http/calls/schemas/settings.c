/* SPDX-License-Identifier: Apache-2.0 */
/* /config sets the compatibility level between a subject's versions, and /mode sets whether the
 * subject accepts new versions. A subject without its own setting inherits the registry's. */
#include "server/http/calls/schemas/schemas_private.h"

#include <stdcountof.h>

static const char *const modes[] = {
    [ESK_SCHEMA_MODE_READWRITE] = "READWRITE",
    [ESK_SCHEMA_MODE_READONLY] = "READONLY",
    [ESK_SCHEMA_MODE_READONLY_OVERRIDE] = "READONLY_OVERRIDE",
    [ESK_SCHEMA_MODE_IMPORT] = "IMPORT",
};
#define MODE_COUNT countof(modes)

/* Returns the index of `name` in `names`, ignoring letter case, or 0 if it is not there. */
static uint8_t number_of(const char *const *names, size_t count, struct esk_slice name) {
    for (size_t i = 1; i < count; i++) {
        if (strlen(names[i]) == name.size &&
            strncasecmp(names[i], (const char *)name.data, name.size) == 0) {
            return (uint8_t)i;
        }
    }
    return 0;
}

static void respond_name(struct esk_request *request, const char *key, const char *name) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, key);
    esk_json_write_text(&writer, name);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

/* Responds with those of the level, `normalize` and the alias that are set. An alias is left
 * out if the caller may not read its target. */
static void respond_config(struct esk_request *request, const char *level_key,
                           struct esk_schema_settings settings) {
    const struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    if (settings.level != 0) {
        esk_json_add_text(&writer, level_key, esk_schema_level_names[settings.level]);
    }
    if (settings.normalize != 0) {
        esk_json_write_key(&writer, "normalize");
        esk_json_write_bool(&writer, settings.normalize == ESK_SCHEMA_NORMALIZE_TRUE);
    }
    if (call->names_validate_fields) {
        esk_json_write_key(&writer, "validateFields");
        esk_json_write_bool(&writer, false);
    }
    if (settings.alias.size > 0 && esk_caller_may_read_subject(&request->caller, settings.alias)) {
        esk_json_write_key(&writer, "alias");
        esk_json_write_string(&writer, settings.alias);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

/* --- Showing a compatibility level or mode --- */

static void show(struct esk_request *request, bool is_mode) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice subject = call->operation.subject;
    struct eski_registry_query query;
    struct esk_schema_settings in_force;
    if (!eski_registry_query_take(request, &query)) {
        return;
    }
    struct esk_schema_settings own =
        esk_broker_schema_settings(request->broker, subject, &in_force);
    bool has_own = subject.size == 0 ||
                   (is_mode ? own.mode : (unsigned)own.level | own.normalize) != 0 ||
                   (!is_mode && own.alias.size > 0);
    in_force.alias = own.alias;
    if (!has_own && !query.is_default_to_global) {
        eski_registry_fail(
            request, 404, is_mode ? ESKI_REGISTRY_NO_OWN_MODE : ESKI_REGISTRY_NO_OWN_LEVEL,
            "subject '%.*s' has no %s of its own", subject.size > 300 ? 300 : (int)subject.size,
            (const char *)subject.data, is_mode ? "mode" : "compatibility level");
    } else if (is_mode) {
        bool imports = query.is_import && in_force.mode == ESK_SCHEMA_MODE_READWRITE;
        respond_name(request, "mode", modes[imports ? ESK_SCHEMA_MODE_IMPORT : in_force.mode]);
    } else {
        respond_config(request, "compatibilityLevel", in_force);
    }
}

void eski_registry_config_run(struct esk_request *request) {
    show(request, false);
}

void eski_subject_config_run(struct esk_request *request) {
    if (eski_subject_take(request)) {
        show(request, false);
    }
}

void eski_registry_mode_run(struct esk_request *request) {
    show(request, true);
}

void eski_subject_mode_run(struct esk_request *request) {
    if (eski_subject_take(request)) {
        show(request, true);
    }
}

/* --- Setting a compatibility level or mode --- */

static struct esk_request *request_of(struct esk_schema_operation *operation) {
    return ESK_CONTAINER(operation, struct eski_schema_call, operation)->request;
}

/* Refuses the settings that Esker does not implement, instead of ignoring them. */
static enum esk_err refuse_others(const struct esk_json_value *body, struct esk_error *error) {
    static const char *const known[] = {"compatibility", "compatibilityLevel", "normalize",
                                        "alias"};
    struct esk_json_iterator each = esk_json_each(body);
    struct esk_json_value value;
    struct esk_slice key;
    while (esk_json_next_field(&each, &key, &value)) {
        /* Esker never validates the names of fields. */
        bool is_known = value.type == ESK_JSON_NULL ||
                        (esk_slice_equal(key, esk_slice_text("validateFields")) &&
                         value.type == ESK_JSON_BOOL && !value.boolean);
        for (size_t i = 0; i < 4 && !is_known; i++) {
            is_known = esk_slice_equal(key, esk_slice_text(known[i]));
        }
        if (!is_known) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "'%.*s' is not supported; compatibility, normalize and alias are",
                            key.size > 100 ? 100 : (int)key.size, (const char *)key.data);
        }
    }
    return ESK_OK;
}

/* An empty alias removes the alias. */
static enum esk_err read_alias(struct esk_request *request, const struct esk_json_value *value,
                               struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice alias;
    enum esk_err err = esk_body_text("alias", value, &alias, error);
    call->operation.clears_alias = true;
    if (err == ESK_OK && alias.size > 0 &&
        (err = esk_schema_subject_check(alias, error)) == ESK_OK) {
        memcpy(call->alias_target, alias.data, alias.size);
        call->operation.set.alias = esk_slice(call->alias_target, alias.size);
    }
    return err;
}

enum esk_err eski_registry_level_read(struct esk_request *request,
                                      const struct esk_json_value *body, struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    struct esk_slice name = esk_slice("", 0);
    enum esk_err err = esk_body_object(body, error);
    if (err == ESK_OK) {
        err = refuse_others(body, error);
    }
    if (err == ESK_OK &&
        (esk_json_find(body, "compatibility", &value) ||
         esk_json_find(body, "compatibilityLevel", &value)) &&
        value.type != ESK_JSON_NULL) {
        err = esk_body_text("compatibility", &value, &name, error);
    }
    call->operation.set.level = number_of(esk_schema_level_names, ESK_SCHEMA_LEVELS, name);
    if (err == ESK_OK && esk_json_find(body, "alias", &value) && value.type != ESK_JSON_NULL) {
        err = read_alias(request, &value, error);
    }
    if (err == ESK_OK && esk_json_find(body, "normalize", &value) && value.type != ESK_JSON_NULL) {
        if (value.type != ESK_JSON_BOOL) {
            return esk_fail(error, ESK_ERR_INVALID, "normalize must be true or false");
        }
        call->operation.set.normalize =
            value.boolean ? ESK_SCHEMA_NORMALIZE_TRUE : ESK_SCHEMA_NORMALIZE_FALSE;
    }
    call->names_validate_fields =
        esk_json_find(body, "validateFields", &value) && value.type == ESK_JSON_BOOL;
    /* An unknown level is refused later, with the registry's code. */
    call->is_config_valid = name.size > 0
                                ? call->operation.set.level != 0
                                : call->operation.set.normalize != 0 ||
                                      call->operation.clears_alias || call->names_validate_fields;
    return err;
}

enum esk_err eski_registry_mode_read(struct esk_request *request, const struct esk_json_value *body,
                                     struct esk_error *error) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    struct esk_slice name = esk_slice("", 0);
    enum esk_err err = esk_body_object(body, error);
    bool is_given = err == ESK_OK && esk_json_find(body, "mode", &value);
    call->operation.clear.mode = is_given && value.type == ESK_JSON_NULL;
    if (is_given && value.type != ESK_JSON_NULL) {
        err = esk_body_text("mode", &value, &name, error);
    }
    call->operation.set.mode = number_of(modes, MODE_COUNT, name);
    return err;
}

static void set_done(struct esk_schema_operation *operation, enum esk_err err) {
    if (err) {
        eski_registry_fail_operation(operation, err);
    } else if (operation->set.mode) {
        respond_name(request_of(operation), "mode", modes[operation->set.mode]);
    } else {
        respond_config(request_of(operation), "compatibility", operation->set);
    }
}

static void set(struct esk_request *request, bool is_mode) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_operation *operation = &call->operation;
    if (is_mode && operation->set.mode == 0 && operation->clear.mode == 0) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_INVALID_MODE,
                           "mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT");
    } else if (!is_mode && !call->is_config_valid) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_INVALID_LEVEL,
                           "compatibility must be NONE, BACKWARD, FORWARD or FULL, or one of the "
                           "last three with _TRANSITIVE");
    } else if (operation->set.mode == ESK_SCHEMA_MODE_IMPORT &&
               esk_authorize_cluster(&request->caller, ESK_ACL_ALTER, &request->error) != ESK_OK) {
        /* An import chooses schema ids, which all subjects share. */
        esk_respond_error(request, ESK_ERR_FORBIDDEN, &request->error);
    } else if (operation->set.alias.size > 0 &&
               !esk_caller_may_read_subject(&request->caller, operation->set.alias)) {
        /* A topic's records are decoded with the schemas of its subject's alias. */
        esk_respond_error_text(request, ESK_ERR_FORBIDDEN,
                               "the caller may not read the subject that the alias names");
    } else if (eski_registry_query_take(request, &call->query)) {
        operation->is_forced = call->query.is_forced;
        operation->done = set_done;
        esk_broker_schema_set(request->broker, operation);
    }
}

void eski_registry_config_put_run(struct esk_request *request) {
    set(request, false);
}

void eski_subject_config_put_run(struct esk_request *request) {
    if (eski_subject_take(request)) {
        set(request, false);
    }
}

void eski_registry_mode_put_run(struct esk_request *request) {
    set(request, true);
}

void eski_subject_mode_put_run(struct esk_request *request) {
    if (eski_subject_take(request)) {
        set(request, true);
    }
}

/* --- Removing a level or mode; the response has the previous value --- */

static void unset_done(struct esk_schema_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    bool is_mode = operation->clear.mode != 0;
    struct esk_schema_settings before = operation->before;
    bool had_own =
        (is_mode ? before.mode
                 : (unsigned)before.level | before.normalize | operation->had_alias) != 0;
    if (err) {
        eski_registry_fail_operation(operation, err);
    } else if (!had_own && operation->subject.size > 0) {
        eski_registry_fail(
            request, 404, is_mode ? ESKI_REGISTRY_NO_OWN_MODE : ESKI_REGISTRY_NO_OWN_LEVEL,
            "subject '%.*s' has no %s of its own",
            operation->subject.size > 300 ? 300 : (int)operation->subject.size,
            (const char *)operation->subject.data, is_mode ? "mode" : "compatibility level");
    } else if (is_mode) {
        respond_name(request, "mode", modes[before.mode ? before.mode : ESK_SCHEMA_MODE_READWRITE]);
    } else {
        before.level = before.level ? before.level : ESK_SCHEMA_LEVEL_BACKWARD;
        respond_config(request, "compatibilityLevel", before);
    }
}

static void unset(struct esk_request *request, bool is_mode) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_operation *operation = &call->operation;
    operation->clear =
        (struct esk_schema_settings){.level = !is_mode, .mode = is_mode, .normalize = !is_mode};
    operation->clears_alias = !is_mode;
    operation->done = unset_done;
    esk_broker_schema_set(request->broker, operation);
}

void eski_registry_config_delete_run(struct esk_request *request) {
    unset(request, false);
}

void eski_subject_config_delete_run(struct esk_request *request) {
    if (eski_subject_take(request)) {
        unset(request, false);
    }
}

void eski_registry_mode_delete_run(struct esk_request *request) {
    struct eski_registry_query query;
    if (!eski_registry_query_take(request, &query)) {
        return;
    }
    if (query.is_recursive) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_NOT_PERMITTED,
                           "recursive is not supported; delete each subject's mode instead");
    } else {
        unset(request, true);
    }
}

void eski_subject_mode_delete_run(struct esk_request *request) {
    if (eski_subject_take(request)) {
        unset(request, true);
    }
}
