/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the requests to /admin/mirrors. The broker checks addresses, patterns and credentials. */
#include "server/http/calls/admin/mirrors_private.h"

#include "model/names.h"

#define TEXT_BYTES_MAX 4096

/* Accepts an absent text. */
static enum esk_err check_ascii(const char *name, struct esk_slice text, struct esk_error *error) {
    bool is_valid = text.size > 0 && text.size <= TEXT_BYTES_MAX;
    for (size_t i = 0; is_valid && i < text.size; i++) {
        is_valid = text.data[i] >= ' ' && text.data[i] <= '~';
    }
    return is_valid || text.data == nullptr
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d printable ASCII characters",
                          name, TEXT_BYTES_MAX);
}

/* Makes a list with one item on each line. It stays absent if the field is absent. */
static enum esk_err join(struct esk_request *request, const char *name,
                         struct esk_input_texts texts, struct esk_slice *list,
                         struct esk_error *error) {
    if (texts.items == nullptr) {
        return ESK_OK;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer lines = {0};
    for (size_t i = 0; i < texts.count; i++) {
        if (check_ascii("each item", texts.items[i], error) != ESK_OK) {
            esk_wrap(error, "%s", name);
            return ESK_ERR_INVALID;
        }
        esk_buffer_append(&lines, texts.items[i].data, texts.items[i].size);
        esk_buffer_u8(&lines, '\n');
    }
    *list = esk_slice(esk_arena_text(&request->arena, esk_buffer_slice(&lines)), lines.size);
    return list->data != nullptr ? ESK_OK : esk_request_out_of_memory(error);
}

static enum esk_err take_name(struct esk_request *request, struct esk_slice name,
                              struct esk_error *error) {
    if (esk_topic_name_check(name, nullptr) != ESK_OK) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "a mirror's name has 1 to 249 letters, digits, '.', '-' and '_', and is not "
            "'.' or '..'");
    }
    request->target = eski_mirror_operation(request)->settings.name = name;
    return ESK_OK;
}

/* --- Settings --- */

/* An absent text keeps its setting, and an empty one removes it. */
static enum esk_err take_settings(struct esk_request *request, struct esk_slice bootstrap_servers,
                                  const struct esk_input_mirror_options *input,
                                  struct esk_error *error) {
    struct esk_mirror_operation *operation = eski_mirror_operation(request);
    struct esk_catalogue_mirror_defined *to = &operation->settings;
    struct esk_mirror_exclusions *topics = &operation->excluded_topics;
    struct esk_mirror_exclusions *groups = &operation->excluded_groups;
    to->bootstrap_servers = bootstrap_servers;
    to->schema_registry = input->nulls_schema_registry ? esk_text("") : input->schema_registry;
    to->credentials = input->nulls_credentials ? esk_text("") : input->credentials;
    to->acls = input->acls;
    to->bytes_per_sec = input->bytes_per_sec;
    operation->gives_acls = input->has_acls;
    operation->gives_rate = input->has_bytes_per_sec || input->nulls_bytes_per_sec;
    enum esk_err err = check_ascii("bootstrap_servers", bootstrap_servers, error);
    err = err ? err : check_ascii("schema_registry", input->schema_registry, error);
    err = err ? err : check_ascii("credentials", input->credentials, error);
    err = err ? err : join(request, "topics", input->topics, &to->topics, error);
    err = err ? err : join(request, "groups", input->groups, &to->groups, error);
    err = err ? err : join(request, "exclude_topics", input->exclude_topics, &topics->added, error);
    return err ? err
               : join(request, "exclude_groups", input->exclude_groups, &groups->added, error);
}

enum esk_err eski_mirror_create_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_create *input = esk_input_mirror_create(request);
    enum esk_err err = take_name(request, input->name, error);
    return err ? err
               : take_settings(request, input->bootstrap_servers, &input->mirror_options, error);
}

enum esk_err eski_mirror_put_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_put *input = esk_input_mirror_put(request);
    struct esk_slice *topics = &eski_mirror_operation(request)->excluded_topics.removed;
    struct esk_slice *groups = &eski_mirror_operation(request)->excluded_groups.removed;
    enum esk_err err = take_name(request, input->mirror, error);
    err =
        err ? err : take_settings(request, input->bootstrap_servers, &input->mirror_options, error);
    err = err ? err : join(request, "unexclude_topics", input->unexclude_topics, topics, error);
    return err ? err : join(request, "unexclude_groups", input->unexclude_groups, groups, error);
}

enum esk_err eski_mirror_describe_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_describe *input = esk_input_mirror_describe(request);
    eski_mirror_operation(request)->refreshes = input->refresh;
    return take_name(request, input->mirror, error);
}

enum esk_err eski_mirror_delete_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_delete *input = esk_input_mirror_delete(request);
    eski_mirror_operation(request)->deletes_topics = input->delete_topics;
    return take_name(request, input->mirror, error);
}

/* --- Actions --- */

static enum esk_err take_topics(struct esk_request *request, struct esk_slice mirror,
                                struct esk_input_texts topics, struct esk_error *error) {
    enum esk_err err = take_name(request, mirror, error);
    if (err == ESK_OK && topics.items != nullptr && topics.count == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "topics is empty; omit it to choose all topics");
    }
    return err ? err
               : join(request, "topics", topics, &eski_mirror_operation(request)->topics, error);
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
enum esk_err eski_mirror_verify_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_verify *input = esk_input_mirror_verify(request);
    struct esk_slice rest = input->cursor, topic = {0};
    enum esk_err err = take_topics(request, input->mirror, input->topics, error);
    err = err ? err : check_ascii("cursor", rest, error);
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

/* Takes the fields that a promotion and a fail-over share. */
static enum esk_err take_switch(struct esk_request *request, struct esk_slice mirror,
                                const struct esk_input_mirror_switch *input,
                                struct esk_error *error) {
    if (input->has_offsets) {
        eski_mirror_operation(request)->offsets =
            input->offsets == ESK_INPUT_MIRROR_SWITCH_OFFSETS_SOURCE ? ESK_MIRROR_OFFSETS_SOURCE
                                                                     : ESK_MIRROR_OFFSETS_LOCAL;
    }
    return take_topics(request, mirror, input->topics, error);
}

enum esk_err eski_mirror_promote_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_promote *input = esk_input_mirror_promote(request);
    eski_mirror_operation(request)->is_forced = input->force;
    eski_mirror_operation(request)->is_dry_run = input->dry_run;
    enum esk_err err = take_switch(request, input->mirror, &input->mirror_switch, error);
    request->skips_audit = err == ESK_OK && input->dry_run;
    return err;
}

enum esk_err eski_mirror_failover_prepare(struct esk_request *request, struct esk_error *error) {
    const struct esk_input_mirror_failover *input = esk_input_mirror_failover(request);
    eski_mirror_operation(request)->is_forced = input->force;
    eski_mirror_operation(request)->has_no_gap = input->no_gap;
    return take_switch(request, input->mirror, &input->mirror_switch, error);
}
