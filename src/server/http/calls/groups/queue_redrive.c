/* SPDX-License-Identifier: Apache-2.0 */
/* POST /groups/:group/redrive sends a share group's dead jobs back. An error after the first letter
 * comes with the report of the work so far, because no later request names those letters again. */
#include "server/http/calls/api_groups.h"
#include "server/http/calls/groups/queue_private.h"

#include "broker/queues/redrive.h"
#include "queues/redrive_progress.h"

#include <inttypes.h>
#include <stdio.h>

struct redrive_call {
    struct esk_request *request;
    struct esk_redrive redrive;
    char cursor[64];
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

enum esk_err eski_redrive_prepare(struct esk_request *request, struct esk_error *error) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_redrive *input = esk_input_redrive(request);
    struct esk_redrive *redrive = &call->redrive;
    static_assert(ESK_INPUT_REDRIVE_MAX_LETTERS_MAX == ESK_REDRIVE_LETTERS_MAX);
    redrive->from = input->from;
    redrive->is_dry_run = input->dry_run;
    redrive->sends_doubtful = input->include_doubtful;
    redrive->is_forced = input->force;
    redrive->discards = input->discard;
    redrive->letters_max = input->has_max_letters ? input->max_letters : ESK_REDRIVE_LETTERS_MAX;
    redrive->ends = input->until_offsets.items;
    redrive->end_count = input->until_offsets.count;
    enum esk_err err =
        input->has_cursor ? read_cursor(input->cursor, &redrive->cursor, error) : ESK_OK;
    if (err != ESK_OK || !input->has_handled) {
        return err;
    }
    if (input->has_until_offsets || input->discard || input->include_doubtful) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "handled sends nothing, so it goes only with from and dry_run");
    }
    redrive->marks_handled = true;
    redrive->cursor.partition = input->handled.partition;
    redrive->cursor.offset = input->handled.offset;
    return ESK_OK;
}

static void write_unsent(struct esk_json_writer *writer, const void *rows, size_t index) {
    const struct esk_redrive_unsent *row = (const struct esk_redrive_unsent *)rows + index;
    ESK_WRITE(writer, unsent_letters,
              {.partition = row->partition,
               .offset = row->offset,
               .count = row->count,
               .reason = row->reason,
               .outcome = row->outcome,
               .message = esk_text(row->message)});
}

static void write_next_topic(struct esk_json_writer *writer, const void *context, size_t) {
    struct redrive_call *call = ((const struct esk_request *)context)->call;
    struct esk_slice topic;
    void *value;
    if (esk_map_next(&call->redrive.topics, &call->topic_position, &topic, &value)) {
        esk_json_write_string(writer, topic);
    }
}

static void write_error(struct esk_request *request, struct esk_json_writer *writer) {
    const struct redrive_call *call = esk_request_call(request, sizeof *call);
    esk_error_write_part(writer, request, &call->redrive.error);
}

static void clean_report(struct esk_request *request) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    esk_redrive_fini(&call->redrive);
}

static void on_done(struct esk_redrive *redrive, enum esk_err err) {
    struct redrive_call *call = ESK_CONTAINER(redrive, struct redrive_call, redrive);
    struct esk_request *request = call->request;
    const size_t unsent_count = redrive->unsent.size / sizeof(struct esk_redrive_unsent);
    const bool has_more = err == ESK_OK && redrive->cursor.is_set;
    request->clean = clean_report;
    if (err != ESK_OK && redrive->sent_count == 0 && unsent_count == 0) {
        esk_respond_error(request, err, &redrive->error);
        return;
    }
    if (err != ESK_OK) {
        request->is_written_in_part = !redrive->is_dry_run && redrive->sent_count > 0;
        request->add_to_error = write_error;
        esk_wrap(&redrive->error, "the redrive stopped before the last letter");
    } else if (has_more) {
        snprintf(call->cursor, sizeof call->cursor, "%" PRIu64 "-%" PRIu64 "-%" PRIu64,
                 redrive->cursor.partition, redrive->cursor.offset, redrive->cursor.end);
    }
    ESK_RESPOND_IN_PIECES(request, err == ESK_OK ? 200 : esk_err_http_status(err), redrive_response,
                          {.from = redrive->from,
                           .dry_run = redrive->is_dry_run,
                           .sent = redrive->sent_count,
                           .other_groups = redrive->foreign_count,
                           .needs_force = esk_text(redrive->needs_force),
                           .cursor = esk_text_if_any(call->cursor),
                           .retry_after_s = {has_more, redrive->retry_after_s},
                           .unsent = {write_unsent, redrive->unsent.data, unsent_count},
                           .topics = {write_next_topic, request, redrive->topics.count}});
}

void eski_redrive_run(struct esk_request *request) {
    struct redrive_call *call = esk_request_call(request, sizeof *call);
    call->redrive.group = request->parameters[0];
    call->redrive.caller = &request->caller;
    call->redrive.done = on_done;
    esk_broker_redrive(request->broker, &call->redrive);
}
