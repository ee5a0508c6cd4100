/* SPDX-License-Identifier: Apache-2.0 */
/* POST /groups/:group/redrive sends a share group's dead jobs back. An error after the first letter
 * comes with the report of the work so far, because no later request names those letters again. */
#include "server/http/calls/groups/queue_private.h"

#include "broker/queues/redrive.h"
#include "model/names.h"
#include "queues/redrive_progress.h"

#include <inttypes.h>
#include <stdio.h>

struct redrive_call {
    struct esk_request *request;
    struct esk_redrive redrive;
    enum esk_err err;
    size_t topic_position; /* Of the iteration over redrive.topics. */
};

static enum esk_err read_cursor(struct esk_slice text, struct esk_redrive_cursor *cursor,
                                struct esk_error *error) {
    return esk_redrive_take_number(&text, '-', &cursor->partition) &&
                   esk_redrive_take_number(&text, '-', &cursor->offset) &&
                   esk_redrive_take_number(&text, '-', &cursor->end) && text.size == 0
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "cursor must come from an earlier response");
}

static enum esk_err read_ends(struct esk_request *request, const struct esk_json_value *list,
                              struct esk_redrive *redrive, struct esk_error *error) {
    if (list->type != ESK_JSON_ARRAY) {
        return esk_fail(error, ESK_ERR_INVALID, "until_offsets must be an array of offsets");
    }
    uint64_t *ends = esk_arena_alloc_array(&request->arena, esk_json_count(list) + 1, sizeof *ends);
    enum esk_err err = ends != nullptr ? ESK_OK : esk_request_out_of_memory(error);
    struct esk_json_iterator elements = esk_json_each(list);
    for (struct esk_json_value element;
         err == ESK_OK && esk_json_next_element(&elements, &element);) {
        int64_t end = 0;
        err = esk_body_integer("until_offsets", &element, 0, INT64_MAX, &end, error);
        ends[redrive->end_count++] = (uint64_t)end;
    }
    redrive->ends = ends;
    return err;
}

static enum esk_err read_handled(struct esk_request *request, const struct esk_json_value *letter,
                                 struct esk_redrive *redrive, struct esk_error *error) {
    static const char *const known[] = {"partition", "offset", nullptr};
    if (redrive->ends != nullptr || redrive->discards || redrive->sends_doubtful) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "handled sends nothing, so it goes only with from and dry_run");
    }
    struct eski_body_reader reader = {request, letter, error, esk_body_object(letter, error)};
    reader.err = reader.err ? reader.err : esk_body_check("handled.", letter, known, error);
    redrive->marks_handled = true;
    redrive->cursor.partition =
        (uint64_t)eski_body_reader_number(&reader, "partition", 0, INT32_MAX, ESKI_REQUIRED);
    redrive->cursor.offset =
        (uint64_t)eski_body_reader_number(&reader, "offset", 0, INT64_MAX, ESKI_REQUIRED);
    return reader.err;
}

enum esk_err eski_redrive_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    struct esk_redrive *redrive = &call->redrive;
    struct eski_body_reader reader = {request, body, error, esk_request_group(request, error)};
    struct esk_json_value value;
    redrive->is_dry_run = eski_body_reader_flag(&reader, "dry_run");
    redrive->sends_doubtful = eski_body_reader_flag(&reader, "include_doubtful");
    redrive->is_forced = eski_body_reader_flag(&reader, "force");
    redrive->discards = eski_body_reader_flag(&reader, "discard");
    redrive->letters_max = (uint32_t)eski_body_reader_number(
        &reader, "max_letters", 1, ESK_REDRIVE_LETTERS_MAX, ESK_REDRIVE_LETTERS_MAX);
    if (eski_body_reader_find(&reader, "from", false, &value)) {
        redrive->from = eski_body_reader_text(&reader, "from");
        reader.err = reader.err ? reader.err : esk_topic_name_check(redrive->from, error);
    }
    if (eski_body_reader_find(&reader, "cursor", false, &value)) {
        const struct esk_slice text = eski_body_reader_text(&reader, "cursor");
        reader.err = reader.err ? reader.err : read_cursor(text, &redrive->cursor, error);
    }
    if (eski_body_reader_find(&reader, "until_offsets", false, &value)) {
        reader.err = read_ends(request, &value, redrive, error);
    }
    if (eski_body_reader_find(&reader, "handled", false, &value)) {
        reader.err = read_handled(request, &value, redrive, error);
    }
    return reader.err;
}

static void write_head(const struct redrive_call *call, struct esk_json_writer *writer) {
    const struct esk_redrive *redrive = &call->redrive;
    esk_json_open_object(writer);
    esk_json_write_key(writer, "from");
    esk_json_write_string(writer, redrive->from);
    esk_json_write_key(writer, "dry_run");
    esk_json_write_bool(writer, redrive->is_dry_run);
    esk_json_add_uint64(writer, "sent", redrive->sent_count);
    esk_json_add_uint64(writer, "other_groups", redrive->foreign_count);
    if (redrive->needs_force != nullptr) {
        esk_json_add_text(writer, "needs_force", redrive->needs_force);
    }
    if (call->err != ESK_OK) {
        esk_error_write_part(writer, call->request, &redrive->error);
    } else if (redrive->cursor.is_set) {
        char cursor[64];
        snprintf(cursor, sizeof cursor, "%" PRIu64 "-%" PRIu64 "-%" PRIu64,
                 redrive->cursor.partition, redrive->cursor.offset, redrive->cursor.end);
        esk_json_add_text(writer, "cursor", cursor);
        esk_json_add_uint64(writer, "retry_after_s", redrive->retry_after_s);
    }
    esk_json_write_key(writer, "unsent");
    esk_json_open_array(writer);
}

static void write_unsent(struct esk_json_writer *writer, const struct esk_redrive_unsent *unsent) {
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "partition", unsent->partition);
    esk_json_add_uint64(writer, "offset", unsent->offset);
    esk_json_add_uint64(writer, "count", unsent->count);
    esk_json_add_text(writer, "reason", unsent->reason);
    esk_json_add_text(writer, "outcome", unsent->outcome);
    esk_json_add_text(writer, "message", unsent->message);
    esk_json_close_object(writer);
}

/* request->position counts the rows of `unsent`, then the start of `topics`, and then the topics.
 */
static bool fill_report(struct esk_request *request, struct esk_buffer *out) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    const struct esk_redrive_unsent *rows = (const void *)call->redrive.unsent.data;
    size_t count = call->redrive.unsent.size / sizeof *rows;
    struct esk_json_writer writer = {out, .comma = request->position > 0 &&
                                                   request->position != count + 1};
    struct esk_slice topic;
    void *value;
    if (request->position == 0) {
        write_head(call, &writer);
    }
    do {
        if (request->position < count) {
            write_unsent(&writer, &rows[request->position]);
        } else if (request->position == count) {
            esk_json_close_array(&writer);
            esk_json_write_key(&writer, "topics");
            esk_json_open_array(&writer);
        } else if (esk_map_next(&call->redrive.topics, &call->topic_position, &topic, &value)) {
            esk_json_write_string(&writer, topic);
        } else {
            esk_buffer_append_text(out, "]}");
            return true;
        }
        request->position++;
    } while (out->size <= ESK_FILL_BYTES / 2);
    return false;
}

static void clean_report(struct esk_request *request) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    esk_redrive_fini(&call->redrive);
}

static void on_done(struct esk_redrive *redrive, enum esk_err err) {
    struct redrive_call *call = ESK_CONTAINER(redrive, struct redrive_call, redrive);
    call->err = err;
    call->request->clean = clean_report;
    if (err == ESK_OK) {
        esk_respond_fill(call->request, fill_report);
    } else if (redrive->sent_count == 0 && redrive->unsent.size == 0) {
        esk_respond_error(call->request, err, &redrive->error);
    } else {
        call->request->is_written_in_part = !redrive->is_dry_run && redrive->sent_count > 0;
        esk_wrap(&redrive->error, "the redrive stopped before the last letter");
        esk_respond_fill_status(call->request, esk_err_http_status(err), fill_report);
    }
}

void eski_redrive_run(struct esk_request *request) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    call->redrive.group = request->parameters[0];
    call->redrive.caller = &request->caller;
    call->redrive.done = on_done;
    esk_broker_redrive(request->broker, &call->redrive);
}
