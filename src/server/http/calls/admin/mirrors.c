/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the requests to /admin/mirrors, and writes their responses. */
#include "broker/mirror/control/patterns.h"
#include "server/http/calls/admin/mirrors_private.h"

#include <inttypes.h>
#include <stdlib.h>

static void write_patterns(struct esk_json_writer *writer, struct esk_slice list, bool excludes) {
    for (struct esk_slice item; esk_mirror_patterns_next(&list, excludes, &item);) {
        esk_json_write_string(writer, item);
    }
}

static void write_included(struct esk_json_writer *writer, const void *list, size_t) {
    write_patterns(writer, *(const struct esk_slice *)list, false);
}

static void write_excluded(struct esk_json_writer *writer, const void *list, size_t) {
    write_patterns(writer, *(const struct esk_slice *)list, true);
}

static bool has_exclusions(struct esk_slice list) {
    struct esk_slice item;
    return esk_mirror_patterns_next(&list, true, &item);
}

static struct esk_output_mirror_summary
summary_of(const struct esk_catalogue_mirror_defined *settings, bool has_failed) {
    const char *phase = settings->phase == ESK_MIRROR_FOLLOWING ? "following" : "promoted";
    return (struct esk_output_mirror_summary){
        .name = settings->name,
        .bootstrap_servers = settings->bootstrap_servers,
        .topics = {write_included, &settings->topics, 1},
        .groups = {write_included, &settings->groups, 1},
        .exclude_topics = {write_excluded, &settings->topics, has_exclusions(settings->topics)},
        .exclude_groups = {write_excluded, &settings->groups, has_exclusions(settings->groups)},
        .acls = {true, settings->acls},
        .schema_registry = esk_slice_if_any(settings->schema_registry),
        .credentials = esk_slice_if_any(settings->credentials),
        .bytes_per_sec = {settings->bytes_per_sec > 0, settings->bytes_per_sec},
        .state = has_failed ? "failed" : phase,
    };
}

static void write_partition(struct esk_json_writer *writer, const void *rows, size_t index) {
    static const char *const states[] = {[ESK_MIRROR_PARTITION_FOLLOWING] = "following",
                                         [ESK_MIRROR_PARTITION_FAILED] = "failed",
                                         [ESK_MIRROR_PARTITION_PROMOTED] = "promoted"};
    const struct esk_mirror_partition *row = (const struct esk_mirror_partition *)rows + index;
    ESK_WRITE(writer, mirror_partition,
              {.topic = esk_text(row->topic),
               .partition = row->partition,
               .state = states[row->state],
               .copied_offset = {row->is_known, row->copied_offset},
               .source_end_offset = {row->source_end_offset >= 0, row->source_end_offset},
               .lag_ms = {row->is_known, row->lag_ms},
               .error = esk_text_if_any(row->error)});
}

static void write_warnings(struct esk_json_writer *writer, const void *warnings, size_t kind) {
    eski_write_texts(writer, &((const struct esk_mirror_warnings *)warnings)->groups[kind].texts,
                     0);
}

static void write_warning_group(struct esk_json_writer *writer, const void *context, size_t kind) {
    const struct esk_mirror_warnings *warnings = context;
    if (warnings->groups[kind].count > 0) {
        ESK_WRITE(writer, mirror_warning_group,
                  {.kind = esk_text(esk_mirror_warning_kinds[kind].name),
                   .severity = esk_mirror_warning_kinds[kind].severity,
                   .heading = esk_text(esk_mirror_warning_kinds[kind].heading),
                   .count = warnings->groups[kind].count,
                   .listed = warnings->groups[kind].listed_count});
    }
}

static void write_mirrors(struct esk_json_writer *writer, const void *context, size_t) {
    const struct eski_mirror_call *call = context;
    const struct esk_mirrors *mirrors = esk_broker_mirrors(call->request->broker);
    for (size_t i = 0; i < mirrors->count; i++) {
        bool has_failed = false;
        for (size_t j = 0; j < ESK_MIRRORS_MAX; j++) {
            has_failed |= call->operation.failed_ids[j] == mirrors->all[i].settings.id;
        }
        ESK_WRITE(writer, mirror_summary, summary_of(&mirrors->all[i].settings, has_failed));
    }
}

static void write_fault(struct esk_json_writer *writer, const void *faults, size_t index) {
    const struct esk_mirror_position *fault = (const struct esk_mirror_position *)faults + index;
    ESK_WRITE(
        writer, mirror_fault,
        {.topic = esk_text(fault->topic), .partition = fault->partition, .offset = fault->offset});
}

static void write_comparison(struct esk_json_writer *writer,
                             const struct esk_mirror_operation *operation) {
    const struct esk_mirror_cursor *next = &operation->cursor;
    const size_t fault_count = operation->faults.size / sizeof(struct esk_mirror_position);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer cursor = {0};
    if (next->topic != nullptr) {
        esk_buffer_format(&cursor, "%s:%u:%u", next->topic, next->partition, next->checksum);
        for (size_t i = 0; i < next->count; i++) {
            esk_buffer_format(&cursor, ":%" PRIu64, next->offsets[i]);
        }
    }
    ESK_WRITE(writer, mirror_verify_response,
              {.records = operation->records,
               .faults = {write_fault, operation->faults.data, fault_count},
               .cursor = esk_slice_if_any(esk_buffer_slice(&cursor))});
}

static void respond(struct esk_mirror_operation *operation, enum esk_err err) {
    struct eski_mirror_call *call = ESK_CONTAINER(operation, struct eski_mirror_call, operation);
    if (err != ESK_OK) {
        esk_mirror_operation_fini(operation);
        esk_respond_error(call->request, err, &operation->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(call->request);
    if (operation->verb == ESK_MIRROR_VERIFY) {
        write_comparison(&writer, operation);
    } else if (operation->verb == ESK_MIRROR_DELETE) {
        const bool had_acls = operation->removed_acl_count + operation->kept_acls.size > 0;
        ESK_WRITE(&writer, mirror_delete_response,
                  {.removed_acls = {had_acls, operation->removed_acl_count},
                   .kept_acls = {eski_write_texts, &operation->kept_acls, had_acls}});
    } else if (operation->verb == ESK_MIRROR_LIST) {
        ESK_WRITE(&writer, mirror_list_response, {.mirrors = {write_mirrors, call, 1}});
    } else if (operation->partitions == nullptr) {
        ESK_WRITE(&writer, mirror, summary_of(&operation->settings, false).mirror);
    } else {
        ESK_WRITE(
            &writer, mirror_status,
            {.mirror_summary = summary_of(&operation->settings, operation->has_failed),
             .warnings = {write_warnings, &operation->warnings, ESK_WARNING_KINDS},
             .warning_groups = {write_warning_group, &operation->warnings, ESK_WARNING_KINDS},
             .partitions = {write_partition, operation->partitions, operation->partition_count}});
    }
    esk_mirror_operation_fini(operation);
    esk_respond(call->request, operation->verb == ESK_MIRROR_CREATE ? 201 : 200);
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
