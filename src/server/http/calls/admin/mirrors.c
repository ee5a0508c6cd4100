/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the requests to /admin/mirrors, and writes their responses. */
#include "broker/mirror/control/patterns.h"
#include "server/http/calls/admin/mirrors_private.h"

#include <inttypes.h>
#include <stdlib.h>

/* A list of exclusions is omitted if it is empty. */
static void write_patterns(struct esk_json_writer *writer, const char *name, struct esk_slice list,
                           bool excludes) {
    struct esk_slice item;
    bool has_item = esk_mirror_patterns_next(&list, excludes, &item);
    if (has_item || !excludes) {
        esk_json_write_key(writer, name);
        esk_json_open_array(writer);
        for (; has_item; has_item = esk_mirror_patterns_next(&list, excludes, &item)) {
            esk_json_write_string(writer, item);
        }
        esk_json_close_array(writer);
    }
}

/* Writes the elements of an array from texts that are each followed by a NUL. */
static void write_texts(struct esk_json_writer *writer, const struct esk_buffer *texts) {
    for (size_t at = 0; at < texts->size; at += strlen((const char *)texts->data + at) + 1) {
        esk_json_write_text(writer, (const char *)texts->data + at);
    }
}

static void write_state(struct esk_json_writer *writer,
                        const struct esk_catalogue_mirror_defined *settings, bool has_failed) {
    const char *phase = settings->phase == ESK_MIRROR_FOLLOWING ? "following" : "promoted";
    esk_json_add_text(writer, "state", has_failed ? "failed" : phase);
}

static void write_settings(struct esk_json_writer *writer,
                           const struct esk_catalogue_mirror_defined *settings) {
    esk_json_add_string_or_null(writer, "name", settings->name);
    esk_json_add_string_or_null(writer, "bootstrap_servers", settings->bootstrap_servers);
    const bool excluded = true, included = false;
    write_patterns(writer, "topics", settings->topics, included);
    write_patterns(writer, "groups", settings->groups, included);
    write_patterns(writer, "exclude_topics", settings->topics, excluded);
    write_patterns(writer, "exclude_groups", settings->groups, excluded);
    esk_json_write_key(writer, "acls");
    esk_json_write_bool(writer, settings->acls);
    esk_json_add_string_or_null(writer, "schema_registry", settings->schema_registry);
    esk_json_add_string_or_null(writer, "credentials", settings->credentials);
    esk_json_add_uint64_or_null(writer, "bytes_per_sec", settings->bytes_per_sec > 0,
                                settings->bytes_per_sec);
}

static void write_partition(struct esk_json_writer *writer,
                            const struct esk_mirror_partition *row) {
    static const char *const states[] = {[ESK_MIRROR_PARTITION_FOLLOWING] = "following",
                                         [ESK_MIRROR_PARTITION_FAILED] = "failed",
                                         [ESK_MIRROR_PARTITION_PROMOTED] = "promoted"};
    esk_json_open_object(writer);
    esk_json_add_text(writer, "topic", row->topic);
    esk_json_add_uint64(writer, "partition", row->partition);
    esk_json_add_text(writer, "state", states[row->state]);
    esk_json_add_uint64_or_null(writer, "copied_offset", row->is_known, row->copied_offset);
    esk_json_add_uint64_or_null(writer, "source_end_offset", row->source_end_offset >= 0,
                                (uint64_t)row->source_end_offset);
    esk_json_add_uint64_or_null(writer, "lag_ms", row->is_known, row->lag_ms);
    esk_json_write_key(writer, "error");
    if (row->error[0] != '\0') {
        esk_json_write_text(writer, row->error);
    } else {
        esk_json_write_null(writer);
    }
    esk_json_close_object(writer);
}

static void write_warnings(struct esk_json_writer *writer,
                           const struct esk_mirror_warnings *warnings) {
    esk_json_write_key(writer, "warnings");
    esk_json_open_array(writer);
    for (size_t kind = 0; kind < ESK_WARNING_KINDS; kind++) {
        write_texts(writer, &warnings->groups[kind].texts);
    }
    esk_json_close_array(writer);
    esk_json_write_key(writer, "warning_groups");
    esk_json_open_array(writer);
    for (size_t kind = 0; kind < ESK_WARNING_KINDS; kind++) {
        if (warnings->groups[kind].count > 0) {
            esk_json_open_object(writer);
            esk_json_add_text(writer, "kind", esk_mirror_warning_kinds[kind].name);
            esk_json_add_text(writer, "severity", esk_mirror_warning_kinds[kind].severity);
            esk_json_add_text(writer, "heading", esk_mirror_warning_kinds[kind].heading);
            esk_json_add_uint64(writer, "count", warnings->groups[kind].count);
            esk_json_add_uint64(writer, "listed", warnings->groups[kind].listed_count);
            esk_json_close_object(writer);
        }
    }
    esk_json_close_array(writer);
}

static void write_deletion(struct esk_json_writer *writer,
                           const struct esk_mirror_operation *operation) {
    if (operation->removed_acl_count + operation->kept_acls.size > 0) {
        esk_json_add_uint64(writer, "removed_acls", operation->removed_acl_count);
        esk_json_write_key(writer, "kept_acls");
        esk_json_open_array(writer);
        write_texts(writer, &operation->kept_acls);
        esk_json_close_array(writer);
    }
}

static void write_mirrors(struct esk_json_writer *writer, const struct esk_mirrors *mirrors,
                          const uint64_t failed_ids[ESK_MIRRORS_MAX]) {
    esk_json_write_key(writer, "mirrors");
    esk_json_open_array(writer);
    for (size_t i = 0; i < mirrors->count; i++) {
        bool has_failed = false;
        for (size_t j = 0; j < ESK_MIRRORS_MAX; j++) {
            has_failed |= failed_ids[j] == mirrors->all[i].settings.id;
        }
        esk_json_open_object(writer);
        write_settings(writer, &mirrors->all[i].settings);
        write_state(writer, &mirrors->all[i].settings, has_failed);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_status(struct esk_json_writer *writer,
                         const struct esk_mirror_operation *operation) {
    write_state(writer, &operation->settings, operation->has_failed);
    write_warnings(writer, &operation->warnings);
    esk_json_write_key(writer, "partitions");
    esk_json_open_array(writer);
    for (size_t i = 0; i < operation->partition_count; i++) {
        write_partition(writer, &operation->partitions[i]);
    }
    esk_json_close_array(writer);
}

static void write_comparison(struct esk_json_writer *writer,
                             const struct esk_mirror_operation *operation) {
    const struct esk_mirror_position *faults = (const void *)operation->faults.data;
    const struct esk_mirror_cursor *next = &operation->cursor;
    esk_json_add_uint64(writer, "records", operation->records);
    esk_json_write_key(writer, "faults");
    esk_json_open_array(writer);
    for (size_t i = 0; i < operation->faults.size / sizeof(*faults); i++) {
        esk_json_open_object(writer);
        esk_json_add_text(writer, "topic", faults[i].topic);
        esk_json_add_uint64(writer, "partition", faults[i].partition);
        esk_json_add_uint64(writer, "offset", faults[i].offset);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
    struct esk_buffer cursor = {0};
    if (next->topic != nullptr) {
        esk_buffer_format(&cursor, "%s:%u:%u", next->topic, next->partition, next->checksum);
        for (size_t i = 0; i < next->count; i++) {
            esk_buffer_format(&cursor, ":%" PRIu64, next->offsets[i]);
        }
    }
    esk_json_add_string_or_null(writer, "cursor", esk_buffer_slice(&cursor));
    esk_buffer_fini(&cursor);
}

static void respond(struct esk_mirror_operation *operation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(operation, struct eski_mirror_call, operation)->request;
    if (err != ESK_OK) {
        esk_mirror_operation_fini(operation);
        esk_respond_error(request, err, &operation->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    if (operation->verb == ESK_MIRROR_VERIFY) {
        write_comparison(&writer, operation);
    } else if (operation->verb == ESK_MIRROR_DELETE) {
        write_deletion(&writer, operation);
    } else if (operation->verb == ESK_MIRROR_LIST) {
        write_mirrors(&writer, esk_broker_mirrors(request->broker), operation->failed_ids);
    } else {
        write_settings(&writer, &operation->settings);
    }
    if (operation->partitions != nullptr) {
        write_status(&writer, operation);
    }
    esk_json_close_object(&writer);
    esk_mirror_operation_fini(operation);
    esk_respond(request, operation->verb == ESK_MIRROR_CREATE ? 201 : 200);
}

static void run_verb(struct esk_request *request, enum esk_mirror_verb verb) {
    struct esk_mirror_operation *operation = eski_mirror_operation(request);
    operation->verb = verb;
    operation->done = respond;
    esk_broker_mirror(request->broker, operation);
}

void eski_mirror_list_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_LIST);
}

void eski_mirror_create_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_CREATE);
}

void eski_mirror_describe_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_DESCRIBE);
}

void eski_mirror_put_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_CONFIGURE);
}

void eski_mirror_delete_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_DELETE);
}

void eski_mirror_verify_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_VERIFY);
}

void eski_mirror_promote_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_PROMOTE);
}

void eski_mirror_failover_run(struct esk_request *request) {
    run_verb(request, ESK_MIRROR_FAIL_OVER);
}
