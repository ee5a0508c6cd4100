/* SPDX-License-Identifier: Apache-2.0 */
/* GET /topics/:topic/tail for all partitions, or with previews or a filter: an endless series of
 * browses.
 *
 * Each round waits for a browse (browse/follower.h), and sends its events at the client's pace. The
 * event `id` is the browse cursor. The request must not be destroyed during a wait or pause
 * (is_waiting). */
#include "server/http/calls/records/records_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/browse/cursor.h"
#include "broker/browse/follower.h"
#include "model/limits.h"

#include <stdcountof.h>

/* After this long without an event, the stream sends an SSE comment, which prevents proxy
 * timeouts. */
#define COMMENT_NS UINT64_C(15000000000)
/* A longer cursor is packed, because proxies commonly limit a header to 8 KiB. */
#define PLAIN_ID_BYTES_MAX 8000
#define RECORDS_PER_BROWSE 1000

struct tail_call {
    struct esk_request *request;
    /* Its browse.records holds the rendered events, and request->position is the number of their
     * bytes that were already sent. */
    struct eski_record_view view;
    struct esk_buffer reported; /* The unavailable partitions that the client was last told. */
    struct esk_buffer selectors;
    struct esk_follower follower;
    struct esk_timer timer; /* Ends a pause, or a wait that has lasted COMMENT_NS. */
    uint64_t pause_ns;      /* The pause before the next browse, while the quota is overdrawn. */
    uint64_t spoke_ns;
    enum esk_err err; /* If set, the stream ends with this error and request->error. */
};

static struct esk_loop *loop_of(const struct tail_call *call) {
    return esk_broker_shard_loop(call->request->broker);
}

static bool find_parameter(struct esk_request *request, const char *name, struct esk_slice *value) {
    struct esk_slice query = request->query;
    return esk_query_next_of(request, &query, name, value);
}

static bool is_plain_partition(struct esk_request *request) {
    static const char *const of_search[] = {"preview_bytes", "key",    "contains",
                                            "where",         "header", "integer_key"};
    struct esk_slice value;
    bool is_plain = find_parameter(request, "partition", &value);
    for (size_t i = 0; is_plain && i < countof(of_search); i++) {
        is_plain = !find_parameter(request, of_search[i], &value);
    }
    return is_plain;
}

enum esk_err eski_tail_read(struct esk_request *request, const struct esk_json_value *,
                            struct esk_error *error) {
    /* The header wins, because a browser that reconnects repeats the first URL. */
    struct esk_slice id;
    if (request->last_event_id.size == 0 && find_parameter(request, "lastEventId", &id)) {
        request->last_event_id = id;
    }
    if (is_plain_partition(request)) {
        return eski_partition_tail_read(request, error);
    }
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_browse *browse = &call->view.browse;
    browse->records_max = RECORDS_PER_BROWSE;
    call->view.preview_bytes = ESK_PREVIEW_WHOLE;
    enum esk_err err = eski_record_view_read(request, &call->view, error);
    if (err == ESK_OK && browse->has_until) {
        err = esk_fail(error, ESK_ERR_INVALID, "a tail has no end, so it takes no until_offset");
    }
    if (err == ESK_OK && browse->newest_first) {
        err = esk_fail(error, ESK_ERR_INVALID, "a tail supports only the order oldest first");
    }
    if (browse->offset < 0 && browse->timestamp_ms < 0) {
        browse->offset = INT64_MAX;
    }
    if (request->last_event_id.size > 0) {
        browse->cursor = request->last_event_id;
    }
    return err;
}

/* --- One round: wait for a browse, and render the events --- */

static void render_event(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                         struct esk_buffer *out) {
    esk_buffer_append_text(out, "data: ");
    eski_record_view_render(browse, walk, out);
    esk_buffer_append_text(out, "\n\n");
}

static void drop_events(struct tail_call *call) {
    esk_buffer_fini(&call->view.browse.records);
    esk_buffer_init(&call->view.browse.records);
    esk_reservation_release(&call->view.browse.memory);
    call->request->position = 0;
}

static void report_unavailable(struct tail_call *call) {
    struct esk_browse *browse = &call->view.browse;
    esk_buffer_append_text(&browse->records, "event: partial\ndata: {\"unavailable_partitions\":");
    struct esk_json_writer writer = esk_json_writer(&browse->records);
    esk_output_write_array(&writer, eski_partitions(&browse->unavailable));
    esk_buffer_append_text(&browse->records, "}\n");
    call->reported.size = 0;
    esk_buffer_append(&call->reported, browse->unavailable.data, browse->unavailable.size);
}

static void keep_events(struct tail_call *call) {
    struct esk_browse *browse = &call->view.browse;
    struct esk_request *request = call->request;
    uint64_t now_ns = esk_loop_now_ns(loop_of(call));
    eski_record_view_clear(&call->view);
    browse->cursor = esk_buffer_slice(&browse->next);
    if (!esk_slice_equal(esk_buffer_slice(&call->reported),
                         esk_buffer_slice(&browse->unavailable))) {
        report_unavailable(call);
    } else if (browse->record_count > 0) {
        browse->records.size--; /* Remove the blank line, so that the id joins the last event. */
    } else if (!request->is_head_sent || now_ns - call->spoke_ns >= COMMENT_NS) {
        esk_buffer_append_text(&browse->records,
                               request->is_head_sent ? ": nothing new\n" : ": tail\n");
    } else {
        drop_events(call);
        return;
    }
    esk_buffer_append_text(&browse->records, "id: ");
    if (browse->next.size <= PLAIN_ID_BYTES_MAX) {
        esk_buffer_append(&browse->records, browse->next.data, browse->next.size);
    } else {
        esk_browse_cursor_pack(browse->cursor, ESK_HTTP_EVENT_ID_BYTES_MAX, &browse->records);
    }
    esk_buffer_append_text(&browse->records, "\n\n");
    call->spoke_ns = now_ns;
}

static void schedule_next_browse(struct esk_request *request) {
    request->is_waiting = false;
    request->cancel = nullptr;
    if (esk_connection_is_open(request->connection)) {
        esk_connection_wake(request->connection);
    } else {
        esk_request_destroy(request);
    }
}

static void browsed(struct esk_browse *browse, enum esk_err err) {
    struct tail_call *call = ESK_CONTAINER(browse, struct tail_call, view.browse);
    esk_timer_stop(loop_of(call), &call->timer);
    if (err == ESK_OK) {
        keep_events(call);
    } else if (err == ESK_ERR_THROTTLED) {
        call->pause_ns = browse->retry_after_s * ESK_NS_PER_S;
    } else {
        call->err = err;
        call->request->error = browse->error;
    }
    schedule_next_browse(call->request);
}

static void pause_over(struct esk_timer *timer) {
    schedule_next_browse(ESK_CONTAINER(timer, struct tail_call, timer)->request);
}

static void cancel_pause(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    esk_timer_start(loop_of(call), &call->timer, 0);
}

static void comment_due(struct esk_timer *timer) {
    struct tail_call *call = ESK_CONTAINER(timer, struct tail_call, timer);
    if (esk_follower_withdraw(&call->follower)) {
        call->view.browse.record_count = 0;
        browsed(&call->view.browse, ESK_OK);
    }
}

static void cancel_wait(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    if (esk_follower_cancel(&call->follower)) {
        call->timer.run = pause_over;
        cancel_pause(request);
    }
}

static void cancel_browse(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    esk_broker_browse_cancel(&call->view.browse);
}

static void proceed(struct tail_call *call) {
    struct esk_request *request = call->request;
    struct esk_loop *loop = loop_of(call);
    request->is_waiting = true;
    if (call->pause_ns > 0) {
        request->cancel = cancel_pause;
        call->timer.run = pause_over;
        esk_timer_start(loop, &call->timer, esk_loop_now_ns(loop) + call->pause_ns);
        call->pause_ns = 0;
    } else {
        request->cancel = cancel_wait;
        call->timer.run = comment_due;
        esk_timer_start(loop, &call->timer, call->spoke_ns + COMMENT_NS);
        esk_follower_next(request->broker, &call->follower);
    }
}

/* --- Streaming the rendered events --- */

static bool fill_events(struct esk_request *request, struct esk_buffer *out) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    const struct esk_buffer *events = &call->view.browse.records;
    if (esk_connection_stopping(request->connection) ||
        esk_connection_input_ending(request->connection)) {
        request->keep_alive = false;
        return true;
    }
    size_t left = events->size - request->position;
    if (left > 0) {
        size_t size = ESK_MIN(left, ESK_FILL_BYTES);
        esk_buffer_append(out, events->data + request->position, size);
        request->position += size;
        return false;
    }
    drop_events(call);
    if (call->err) {
        eski_tail_write_error(request, call->err, out);
        return true;
    }
    if (!esk_connection_has_spill(request->connection)) {
        proceed(call);
    }
    return false;
}

/* Arranges an error event after the key was revoked. Returns false, which aborts the connection, if
 * a round's events are partly written. */
static bool cut_off(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    if (request->position > 0 && request->position < call->view.browse.records.size) {
        return false;
    }
    drop_events(call);
    call->err = esk_request_authorize_again(request, &request->error);
    return true;
}

static void clean_topic_tail(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    ESK_ASSERT(!request->is_waiting);
    drop_events(call);
    esk_follower_fini(&call->follower);
    esk_buffer_fini(&call->reported);
    esk_buffer_fini(&call->selectors);
    eski_record_view_fini(&call->view);
}

static void first_browsed(struct esk_browse *browse, enum esk_err err) {
    struct tail_call *call = ESK_CONTAINER(browse, struct tail_call, view.browse);
    struct esk_request *request = call->request;
    if (err) {
        eski_record_view_refuse(request, &call->view, err);
        return;
    }
    keep_events(call);
    browse->done = browsed;
    request->cut_off = cut_off;
    esk_request_watch_key(request);
    request->response.content_type = "text/event-stream";
    esk_respond_fill(request, fill_events);
}

void eski_tail_run(struct esk_request *request) {
    if (is_plain_partition(request)) {
        eski_partition_tail_run(request);
        return;
    }
    struct tail_call *call = esk_request_call(request, sizeof *call);
    request->clean = clean_topic_tail;
    request->cancel = cancel_browse;
    eski_record_view_list_selectors(&call->view, &call->selectors);
    call->follower = (struct esk_follower){.browse = &call->view.browse,
                                           .query = request->query,
                                           .selectors = esk_buffer_slice(&call->selectors),
                                           .list_selectors = eski_record_list_selectors,
                                           .needs_helper = eski_record_view_needs_helper};
    request->read_memory = &call->view.browse.memory;
    call->view.browse.render = render_event;
    call->view.browse.done = first_browsed;
    esk_broker_browse(request->broker, &call->view.browse);
}
