/* SPDX-License-Identifier: Apache-2.0 */
/* GET /topics/:topic/records browses a topic, and returns a limited number of records with a cursor
 * for the next request. A second route returns one record's raw value. */
#include "server/http/calls/api_records.h"
#include "server/http/calls/records/records_private.h"

#include <inttypes.h>
#include <stdio.h>

#define RECORDS_DEFAULT 50
#define PREVIEW_BYTES_DEFAULT 2048

struct records_call {
    struct esk_request *request;
    struct eski_record_view view;
    /* For the raw value route: the requested record was found. */
    bool is_there;
    bool is_null;
    char headers[ESK_HTTP_MORE_BYTES_MAX];
};

static struct records_call *call_of(const struct esk_browse *browse) {
    return ESK_CONTAINER(browse, struct records_call, view.browse);
}

static void clean_browse(struct esk_request *request) {
    struct records_call *call = esk_request_call(request, sizeof *call);
    eski_record_view_fini(&call->view);
}

static void cancel_browse(struct esk_request *request) {
    struct records_call *call = esk_request_call(request, sizeof *call);
    esk_broker_browse_cancel(&call->view.browse);
}

static void start_browse(struct records_call *call) {
    call->request->cancel = cancel_browse;
    call->request->clean = clean_browse;
    call->request->read_memory = &call->view.browse.memory;
    eski_note_unconfirmed(call->request, call->view.browse.topic, call->view.browse.partition);
    esk_broker_browse(call->request->broker, &call->view.browse);
}

/* Responds with the browse's output buffer, which now holds the whole body, without copying it. */
static void respond(struct records_call *call, int status) {
    struct esk_request *request = call->request;
    struct esk_buffer text = call->view.browse.records;
    call->view.browse.records = request->text;
    request->text = text;
    esk_respond(request, status);
}

/* --- Browsing: one page of a topic's records --- */

enum esk_err eski_records_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error) {
    struct records_call *call = esk_request_call(request, sizeof *call);
    struct esk_browse *browse = &call->view.browse;
    struct esk_json_value value;
    browse->newest_first = true;
    browse->records_max = RECORDS_DEFAULT;
    call->view.preview_bytes = PREVIEW_BYTES_DEFAULT;
    if (body == nullptr) {
        return eski_record_view_read(request, &call->view, error);
    }
    enum esk_err err = ESK_OK;
    if (esk_body_find(body, "keys", &value)) {
        err = eski_record_view_read_keys(request, &call->view, &value, error);
    }
    if (err == ESK_OK) {
        err = eski_record_view_read(request, &call->view, error);
    }
    if (err == ESK_OK && esk_body_find(body, "next", &value)) {
        err = esk_body_text("next", &value, &browse->cursor, error);
        if (err == ESK_OK) {
            err = esk_request_keep(request, &browse->cursor, error);
        }
    } else if (err == ESK_OK && call->view.keys == nullptr) {
        err = esk_body_missing("next", error);
    }
    return err;
}

static void render_element(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                           struct esk_buffer *out) {
    eski_record_view_render(browse, walk, out);
    esk_buffer_u8(out, ',');
}

static void page_found(struct esk_browse *browse, enum esk_err err) {
    struct records_call *call = call_of(browse);
    eski_note_unconfirmed(call->request, browse->topic, browse->partition);
    if (err) {
        eski_record_view_refuse(call->request, &call->view, err);
        return;
    }
    eski_record_view_clear(&call->view);
    bool is_done = browse->remaining == 0;
    browse->records.size -= browse->record_count > 0; /* Remove the trailing comma. */
    struct esk_json_writer writer = esk_json_writer(&browse->records);
    esk_json_close_array(&writer);
    ESK_WRITE_MEMBERS(
        &writer, record_page,
        {.scanned = browse->scanned,
         .scanned_bytes = browse->scanned_bytes,
         .remaining = browse->remaining,
         .next_offset = {browse->partition >= 0 && !browse->newest_first, browse->position},
         .next = is_done ? esk_text(nullptr) : esk_buffer_slice(&browse->next),
         .done = is_done,
         .unconfirmed = {call->request->response.is_unconfirmed, true},
         .undecoded_keys = {call->view.has_undecoded_keys, true},
         .unavailable_partitions = eski_partitions(&browse->unavailable)});
    esk_json_close_object(&writer);
    respond(call, 200);
}

void eski_records_run(struct esk_request *request) {
    struct records_call *call = esk_request_call(request, sizeof *call);
    esk_buffer_append_text(&call->view.browse.records, "{\"records\":[");
    call->view.browse.render = render_element;
    call->view.browse.done = page_found;
    start_browse(call);
}

void eski_records_more_run(struct esk_request *request) {
    eski_records_run(request);
}

/* --- The raw value of one record --- */

static void render_value(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                         struct esk_buffer *out) {
    struct records_call *call = call_of(browse);
    if (walk->record_offset == (uint64_t)browse->offset) {
        call->is_there = true;
        call->is_null = walk->record.value.data == nullptr;
        esk_buffer_append(out, walk->record.value.data, walk->record.value.size);
    }
}

static void value_found(struct esk_browse *browse, enum esk_err err) {
    struct records_call *call = call_of(browse);
    eski_note_unconfirmed(call->request, browse->topic, browse->partition);
    if (err) {
        eski_record_view_refuse(call->request, &call->view, err);
        return;
    }
    if (!call->is_there) {
        esk_respond_error_text(call->request, ESK_ERR_NOT_FOUND,
                               "partition %d has no record at offset %" PRId64, browse->partition,
                               browse->offset);
        return;
    }
    /* Topic names need no escaping. */
    (void)snprintf(call->headers, sizeof call->headers,
                   "\r\nContent-Disposition: attachment; filename=\"%.*s-%d-%" PRId64 ".bin\""
                   "\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store",
                   browse->topic.size < 100 ? (int)browse->topic.size : 100,
                   (const char *)browse->topic.data, browse->partition, browse->offset);
    call->request->response.more = call->headers;
    call->request->response.content_type = "application/octet-stream";
    respond(call, call->is_null ? 204 : 200);
}

void eski_record_value_run(struct esk_request *request) {
    struct records_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_record_value *input = esk_input_record_value(request);
    call->view.browse = (struct esk_browse){.topic = input->topic,
                                            .caller = &request->caller,
                                            .partition = (int32_t)input->partition,
                                            .offset = (int64_t)input->offset,
                                            .timestamp_ms = -1,
                                            .records_max = 1,
                                            .render = render_value,
                                            .done = value_found};
    start_browse(call);
}
