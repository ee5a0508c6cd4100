/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the requests to /admin/mirrors. The broker checks addresses, patterns and credentials. */
#include "server/http/calls/admin/mirrors_private.h"

#include "model/names.h"

#define TEXT_BYTES_MAX 4096

static bool is_word(struct esk_slice text, const char *word) {
    return esk_slice_equal(text, esk_slice_text(word));
}

static enum esk_err read_ascii(const char *name, const struct esk_json_value *value,
                               struct esk_slice *text, struct esk_error *error) {
    if (esk_body_text(name, value, text, error) != ESK_OK) {
        return ESK_ERR_INVALID;
    }
    bool is_valid = text->size > 0 && text->size <= TEXT_BYTES_MAX;
    for (size_t i = 0; is_valid && i < text->size; i++) {
        is_valid = text->data[i] >= ' ' && text->data[i] <= '~';
    }
    return is_valid
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d printable ASCII characters",
                          name, TEXT_BYTES_MAX);
}

/* Leaves *text as it is if the field is absent. Null, if it is allowed, gives an empty text. */
static enum esk_err read_text(struct esk_request *request, const struct esk_json_value *body,
                              const char *name, bool may_be_null, struct esk_slice *text,
                              struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(body, name, &value)) {
        return ESK_OK;
    }
    if (value.type == ESK_JSON_NULL && may_be_null) {
        *text = esk_slice_text("");
        return ESK_OK;
    }
    enum esk_err err = read_ascii(name, &value, text, error);
    return err ? err : esk_request_keep(request, text, error);
}

static enum esk_err read_list(struct esk_request *request, const struct esk_json_value *body,
                              const char *name, struct esk_slice *list, struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(body, name, &value)) {
        return ESK_OK;
    }
    if (value.type != ESK_JSON_ARRAY) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be an array of strings", name);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer lines = {0};
    struct esk_json_iterator items = esk_json_each(&value);
    for (struct esk_slice item; esk_json_next_element(&items, &value);) {
        if (read_ascii("each item", &value, &item, error) != ESK_OK) {
            esk_wrap(error, "%s", name);
            return ESK_ERR_INVALID;
        }
        esk_buffer_append(&lines, item.data, item.size);
        esk_buffer_u8(&lines, '\n');
    }
    *list = esk_slice(esk_arena_text(&request->arena, esk_buffer_slice(&lines)), lines.size);
    return list->data != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

static enum esk_err fail_name(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID,
                    "a mirror's name has 1 to 249 letters, digits, '.', '-' and '_', and is not "
                    "'.' or '..'");
}

/* Reads the mirror's name from the path and, unless `flag` is nullptr, that query parameter. */
static enum esk_err read_target(struct esk_request *request, const char *flag, bool *is_set,
                                struct esk_error *error) {
    struct esk_query_parameter query = {
        .name = flag, .is_text = true, .text = esk_slice_text("false")};
    if (esk_request_topic(request, error) != ESK_OK) {
        return fail_name(error);
    }
    request->target = eski_mirror_operation(request)->settings.name = request->parameters[0];
    enum esk_err err = esk_query_read(request, &query, flag != nullptr, error);
    if (err != ESK_OK || flag == nullptr) {
        return err;
    }
    *is_set = is_word(query.text, "true");
    return *is_set || is_word(query.text, "false")
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", flag);
}

/* --- Settings --- */

static enum esk_err read_settings(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    struct esk_mirror_operation *operation = eski_mirror_operation(request);
    struct esk_catalogue_mirror_defined *to = &operation->settings;
    struct esk_json_value value;
    enum esk_err err = read_text(request, body, "name", false, &to->name, error);
    err = err ? err
              : read_text(request, body, "bootstrap_servers", false, &to->bootstrap_servers, error);
    err =
        err ? err : read_text(request, body, "schema_registry", true, &to->schema_registry, error);
    err = err ? err : read_text(request, body, "credentials", true, &to->credentials, error);
    err = err ? err : read_list(request, body, "topics", &to->topics, error);
    err = err ? err : read_list(request, body, "groups", &to->groups, error);
    struct esk_mirror_exclusions *topics = &operation->excluded_topics;
    struct esk_mirror_exclusions *groups = &operation->excluded_groups;
    err = err ? err : read_list(request, body, "exclude_topics", &topics->added, error);
    err = err ? err : read_list(request, body, "exclude_groups", &groups->added, error);
    err = err ? err : read_list(request, body, "unexclude_topics", &topics->removed, error);
    err = err ? err : read_list(request, body, "unexclude_groups", &groups->removed, error);
    operation->gives_acls = err == ESK_OK && esk_json_find(body, "acls", &value);
    if (operation->gives_acls && value.type != ESK_JSON_BOOL) {
        return esk_fail(error, ESK_ERR_INVALID, "acls must be true or false");
    }
    to->acls = operation->gives_acls && value.boolean;
    operation->gives_rate = err == ESK_OK && esk_json_find(body, "bytes_per_sec", &value);
    int64_t rate = 0;
    if (operation->gives_rate && value.type != ESK_JSON_NULL) {
        err = esk_body_integer("bytes_per_sec", &value, 1, INT64_MAX, &rate, error);
    }
    to->bytes_per_sec = (uint64_t)rate;
    return err;
}

enum esk_err eski_mirror_create_read(struct esk_request *request, const struct esk_json_value *body,
                                     struct esk_error *error) {
    const struct esk_catalogue_mirror_defined *settings = &eski_mirror_operation(request)->settings;
    enum esk_err err = read_settings(request, body, error);
    if (err != ESK_OK || settings->name.data == nullptr) {
        return err ? err : esk_body_missing("name", error);
    }
    if (esk_topic_name_check(settings->name, nullptr) != ESK_OK) {
        return fail_name(error);
    }
    request->target = settings->name;
    return settings->bootstrap_servers.data ? ESK_OK : esk_body_missing("bootstrap_servers", error);
}

enum esk_err eski_mirror_put_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    enum esk_err err = read_target(request, nullptr, nullptr, error);
    return err ? err : read_settings(request, body, error);
}

enum esk_err eski_mirror_describe_read(struct esk_request *request, const struct esk_json_value *,
                                       struct esk_error *error) {
    return read_target(request, "refresh", &eski_mirror_operation(request)->refreshes, error);
}

enum esk_err eski_mirror_delete_read(struct esk_request *request, const struct esk_json_value *,
                                     struct esk_error *error) {
    return read_target(request, "delete_topics", &eski_mirror_operation(request)->deletes_topics,
                       error);
}

/* --- Actions --- */

static enum esk_err read_flag(const struct esk_json_value *body, const char *name, bool *flag,
                              struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(body, name, &value)) {
        return ESK_OK;
    }
    *flag = value.type == ESK_JSON_BOOL && value.boolean;
    return value.type == ESK_JSON_BOOL
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", name);
}

/* Reads `topics` and, unless `field` is nullptr, the text of that field. */
static enum esk_err read_action(struct esk_request *request, const struct esk_json_value *body,
                                const char *field, struct esk_slice *text,
                                struct esk_error *error) {
    struct esk_slice *topics = &eski_mirror_operation(request)->topics;
    enum esk_err err = read_list(request, body, "topics", topics, error);
    if (err == ESK_OK && topics->data != nullptr && topics->size == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "topics is empty; omit it to choose all topics");
    }
    return err || field == nullptr ? err : read_text(request, body, field, true, text, error);
}

static bool take_number(struct esk_slice *rest, int64_t high, uint64_t *number,
                        struct esk_error *error) {
    struct esk_query_parameter parameter = {.name = "cursor", .high = high};
    struct esk_slice text;
    bool is_valid = esk_setting_split(rest, ':', &text) && text.size > 0 &&
                    esk_parameter_read(&parameter, text, error) == ESK_OK;
    *number = (uint64_t)parameter.number;
    return is_valid;
}

/* A cursor is TOPIC:PARTITION:CHECKSUM, and then :OFFSET for each partition that has begun. */
enum esk_err eski_mirror_verify_read(struct esk_request *request, const struct esk_json_value *body,
                                     struct esk_error *error) {
    struct esk_slice rest = {0}, topic = {0};
    enum esk_err err = read_target(request, nullptr, nullptr, error);
    err = err ? err : read_action(request, body, "cursor", &rest, error);
    if (err != ESK_OK || rest.size == 0) {
        return err;
    }
    struct esk_mirror_cursor *cursor = &eski_mirror_operation(request)->cursor;
    uint64_t partition = 0, checksum = 0;
    bool is_valid = esk_setting_split(&rest, ':', &topic) &&
                    take_number(&rest, INT32_MAX, &partition, error) &&
                    take_number(&rest, UINT32_MAX, &checksum, error);
    while (is_valid && rest.data != nullptr) {
        is_valid = cursor->count < ESK_MIRROR_CURSOR_PARTITIONS &&
                   take_number(&rest, INT64_MAX, &cursor->offsets[cursor->count++], error);
    }
    if (!is_valid) {
        return esk_fail(error, ESK_ERR_INVALID, "cursor must come from an earlier response");
    }
    cursor->topic = esk_arena_text(&request->arena, topic);
    cursor->partition = (uint32_t)partition;
    cursor->checksum = (uint32_t)checksum;
    return cursor->topic != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

/* Reads the fields that a promotion and a fail-over share. */
static enum esk_err read_switch(struct esk_request *request, const struct esk_json_value *body,
                                struct esk_error *error) {
    struct esk_slice choice = {0};
    enum esk_err err = read_action(request, body, "offsets", &choice, error);
    err = err ? err : read_flag(body, "force", &eski_mirror_operation(request)->is_forced, error);
    if (err != ESK_OK || choice.size == 0) {
        return err;
    }
    bool is_source = is_word(choice, "source");
    eski_mirror_operation(request)->offsets =
        is_source ? ESK_MIRROR_OFFSETS_SOURCE : ESK_MIRROR_OFFSETS_LOCAL;
    return is_source || is_word(choice, "local")
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "offsets must be source or local");
}

enum esk_err eski_mirror_promote_read(struct esk_request *request,
                                      const struct esk_json_value *body, struct esk_error *error) {
    enum esk_err err = read_target(request, nullptr, nullptr, error);
    err = err ? err : read_switch(request, body, error);
    err =
        err ? err : read_flag(body, "dry_run", &eski_mirror_operation(request)->is_dry_run, error);
    request->skips_audit = err == ESK_OK && eski_mirror_operation(request)->is_dry_run;
    return err;
}

enum esk_err eski_mirror_failover_read(struct esk_request *request,
                                       const struct esk_json_value *body, struct esk_error *error) {
    enum esk_err err =
        read_target(request, "no_gap", &eski_mirror_operation(request)->has_no_gap, error);
    return err ? err : read_switch(request, body, error);
}
