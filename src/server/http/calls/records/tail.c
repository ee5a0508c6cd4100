/* SPDX-License-Identifier: Apache-2.0 */
/* Tails one partition: streams records as server-sent events while the client stays connected.
 *
 * The response alternates between a read that waits up to 15 s for records and sending that read's
 * events at the client's pace. So at most one read's records are in memory, and nothing is read for
 * a client that is not reading. An empty read produces an SSE comment. An event's `id` is the next
 * offset to read, "@" and the topic's tag. The stream starts with such an `id`, so that a client
 * that is disconnected before its first event resumes at the same offset.
 *
 * A topic that is created anew has another tag and starts at offset 0 again, and so must the tail.
 * A client that resumes with a bare offset starts at 0 only if that offset is beyond the end.
 *
 * If the first record cannot be encoded, the response is an ordinary HTTP error, because a browser
 * reconnects after a stream ends but not after an error status. A later failure or a revoked key
 * ends the stream with an `error` event, or aborts the connection if a record is partly written.
 *
 * The request must not be destroyed while a read is outstanding (is_waiting). To end the tail,
 * cancel the read and wait for its callback. */
#include "broker/access/quotas.h"
#include "broker/consume/walk.h"
#include "broker/core/shards.h"
#include "server/http/calls/records/consume_encoder_private.h"
#include "server/http/calls/records/decoding_private.h"
#include "server/http/calls/records/from_time_private.h"
#include "server/http/calls/records/records_private.h"

#include "base/assert.h"
#include "base/time_units.h"

#include <inttypes.h>

/* How long one read waits for new records. An empty read then sends an SSE comment, which prevents
 * proxy timeouts. */
#define WAIT_MS 15000
/* The most bytes in one read, which still returns one record of any size. */
#define READ_BYTES_MAX (256u * 1024)
#define READ_RECORDS_MAX 1000

struct tail_call {
    struct esk_request *request;
    struct esk_consume consume;
    struct eski_consume_encoder encoder;
    struct esk_timer timer;
    uint64_t offset; /* The offset of the first record to send, unless is_at_end. */
    bool is_at_end;
    bool is_resumed;      /* `offset` comes from Last-Event-ID. */
    uint64_t topic_tag;   /* Of the topic to which the offsets belong; 0 if it is unknown. */
    uint64_t topic_id;    /* Of the same topic. */
    int64_t timestamp_ms; /* The timestamp to start at; -1 if none. */
    bool is_base64;
    bool decodes;
    struct eski_decoder decoder;
    bool has_records; /* The encoder is initialized and may have records left. */
    bool is_over;
    enum esk_err err; /* If set, the stream ends with this error and request->error. */
};

static struct esk_request *request_of(struct esk_consume *consume) {
    return ESK_CONTAINER(consume, struct tail_call, consume)->request;
}

static struct esk_loop *loop_of(const struct esk_request *request) {
    return esk_broker_shard_loop(request->broker);
}

/* A topic's id alone repeats on a new disk, and so after each start with --ephemeral. */
static uint64_t tag_of(uint64_t topic_id, const struct esk_uuid *uuid) {
    return (topic_id ^ esk_load_u64(uuid->bytes)) & INT64_MAX;
}

/* --- Query parameters of a tail --- */

enum { PARTITION, OFFSET, TIME, ENCODING, UNIONS, ISOLATION, LAST_EVENT, PARAMETER_COUNT };

/* Applies Last-Event-ID, in which a reconnecting browser sends the `id` of its last event. An
 * event's id is the next offset to read (its record's offset plus 1), so the tail resumes exactly
 * at that offset. The header overrides the query's offset and timestamp. */
static enum esk_err read_last_event(struct esk_request *request, struct esk_error *error) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice text = request->last_event_id;
    struct esk_query_parameter offset = {.name = "offset", .high = INT64_MAX - 10};
    struct esk_query_parameter topic_id = {.name = "topic id", .high = INT64_MAX};
    if (text.size == 0) {
        return ESK_OK;
    }
    const uint8_t *at = memchr(text.data, '@', text.size);
    size_t size = at != nullptr ? (size_t)(at - text.data) : text.size;
    if (esk_parameter_read(&offset, esk_slice(text.data, size), error) != ESK_OK ||
        (at != nullptr &&
         esk_parameter_read(&topic_id, esk_slice(at + 1, text.size - size - 1), error) != ESK_OK)) {
        return esk_fail(error, ESK_ERR_INVALID, "Last-Event-ID must be the id of an event");
    }
    call->consume.offset = (uint64_t)offset.number;
    call->topic_tag = (uint64_t)topic_id.number;
    call->is_resumed = true;
    call->is_at_end = false;
    call->timestamp_ms = -1;
    return ESK_OK;
}

enum esk_err eski_partition_tail_read(struct esk_request *request, struct esk_error *error) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[PARAMETER_COUNT] = {
        [PARTITION] = {.name = "partition", .high = INT32_MAX},
        [OFFSET] = {.name = "offset", .high = INT64_MAX},
        [TIME] = {.name = "timestamp_ms", .high = INT64_MAX},
        [UNIONS] = {.name = "unions", .is_text = true},
        [ISOLATION] = {.name = "isolation", .is_text = true},
        [LAST_EVENT] = {.name = "lastEventId", .is_text = true},
        [ENCODING] = {.name = "encoding", .is_text = true, .text = esk_slice_text("utf8")},
    };
    enum esk_err err = esk_request_topic(request, error);
    if (err == ESK_OK) {
        err = esk_query_read(request, given, PARAMETER_COUNT, error);
    }
    err = err ? err : eski_decoder_read_unions(&call->decoder, &given[UNIONS], error);
    if (err == ESK_OK) {
        err = esk_isolation_read(&given[ISOLATION], &call->consume.shows_uncommitted, error);
    }
    if (err == ESK_OK) {
        err = eski_from_time_read(&given[OFFSET], &given[TIME], &call->timestamp_ms, error);
    }
    if (err) {
        return err;
    }
    err = eski_decoder_read_encoding(&call->decoder, given[ENCODING].text, &call->is_base64,
                                     &call->decodes, error);
    if (err) {
        return err;
    }
    call->consume.topic = request->parameters[0];
    call->consume.partition = (uint32_t)given[PARTITION].number;
    call->consume.offset = (uint64_t)given[OFFSET].number;
    call->is_at_end = !given[OFFSET].is_given && !given[TIME].is_given;
    return read_last_event(request, error);
}

/* --- Reading the tail's next records --- */

/* Frees the last read's records. */
static void drop(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    if (call->has_records) {
        call->has_records = false;
        eski_consume_encoder_fini(&call->encoder);
    }
    esk_consume_fini(&call->consume);
    eski_decoder_clear(&call->decoder);
}

static void clean_tail(struct esk_request *request) {
    ESK_ASSERT(!request->is_waiting);
    drop(request);
}

/* Ends the wait for a read or timer. If the client disconnected meanwhile, destroys the request and
 * returns false. */
static bool end_wait(struct esk_request *request) {
    request->is_waiting = false;
    request->cancel = nullptr;
    if (!esk_connection_is_open(request->connection)) {
        esk_request_destroy(request);
        return false;
    }
    esk_connection_wake(request->connection);
    return true;
}

static void over_quota_passed(struct esk_timer *timer) {
    (void)end_wait(ESK_CONTAINER(timer, struct tail_call, timer)->request);
}

static void cancel_timer(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    esk_timer_start(loop_of(request), &call->timer, 0);
}

static void cancel_read(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    call->is_over = true;
    esk_broker_consume_cancel(request->broker, &call->consume);
}

/* Returns true if a helper thread decodes the records first. The read's `done` then runs again. */
static bool starts_decoding(struct tail_call *call) {
    if (!call->decodes || call->consume.part_count == 0 || call->decoder.consume != nullptr) {
        return false;
    }
    eski_decoder_init(&call->decoder, call->request, call->consume.topic);
    eski_decoder_run(&call->decoder, &call->consume);
    return true;
}

static void keep(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_consume *consume = &call->consume;
    eski_consume_encoder_init(&call->encoder, consume, call->is_base64);
    if (call->decodes) {
        eski_consume_encoder_use(&call->encoder, &call->decoder.rendered);
    }
    call->encoder.is_stream = true;
    call->encoder.topic_tag = tag_of(consume->topic_id, &consume->topic_uuid);
    call->has_records = true;
}

static void consumed(struct esk_consume *consume, enum esk_err err) {
    struct esk_request *request = request_of(consume);
    struct tail_call *call = esk_request_call(request, sizeof *call);
    if (err == ESK_OK && starts_decoding(call)) {
        return;
    }
    if (err == ESK_ERR_THROTTLED && !call->is_over) {
        request->cancel = cancel_timer;
        call->timer.run = over_quota_passed;
        esk_timer_start(loop_of(request), &call->timer,
                        esk_loop_now_ns(loop_of(request)) +
                            (uint64_t)consume->retry_after_s * ESK_NS_PER_S);
        return;
    }
    if (err) {
        call->err = err;
        request->error = consume->error;
    } else {
        keep(request);
    }
    (void)end_wait(request);
}

static void consume_records(struct esk_request *request, uint32_t wait_ms,
                            void (*done)(struct esk_consume *consume, enum esk_err err)) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_consume *consume = &call->consume;
    consume->records_max = READ_RECORDS_MAX;
    consume->bytes_max = READ_BYTES_MAX;
    consume->wait_ms = wait_ms;
    consume->is_response = true;
    consume->response_copies = call->decodes ? ESKI_DECODED_COPIES : 0;
    consume->caller = &request->caller;
    consume->done = done;
    esk_broker_consume(request->broker, consume);
}

static void read_next(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_topic_view topic;
    if (esk_broker_topic_find(request->broker, call->consume.topic, &topic) &&
        tag_of(topic.groups.first, &topic.uuid) != call->topic_tag) {
        /* The topic was created anew since the last read. */
        call->topic_tag = tag_of(topic.groups.first, &topic.uuid);
        call->topic_id = topic.groups.first;
        call->consume.offset = 0;
    }
    request->is_waiting = true;
    request->cancel = cancel_read;
    consume_records(request, WAIT_MS, consumed);
}

/* --- Streaming the records as server-sent events --- */

void eski_tail_write_error(struct esk_request *request, enum esk_err err, struct esk_buffer *out) {
    struct esk_json_writer writer = esk_json_writer(out);
    const char *text = request->error.text;
    char visible[40];
    if (esk_err_http_status(err) == 500) {
        esk_request_log_internal(request, err, text, visible);
        text = visible;
    }
    esk_buffer_append_text(out, "event: error\ndata: ");
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "error");
    esk_json_write_text(&writer, *text ? text : esk_err_meaning(err));
    esk_error_write_code(&writer, request, err);
    esk_request_count_error(request, err, text);
    esk_json_close_object(&writer);
    esk_buffer_append_text(out, "\n\n");
}

/* Encodes the next events of the last read. Returns false if more remain. */
static bool encode(struct esk_request *request, struct esk_buffer *out) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct eski_consume_encoder *encoder = &call->encoder;
    struct esk_error error;
    error.text[0] = '\0';
    uint64_t before = encoder->record_bytes;
    enum esk_err err = eski_consume_encode(encoder, ESK_FILL_BYTES, out, &error);
    esk_quota_charge_consume(&request->caller, encoder->record_bytes - before,
                             esk_loop_now_ns(loop_of(request)));
    if (err == ESK_ERR_AGAIN) {
        return false;
    }
    if (err) {
        call->err = err;
        request->error = error;
        return true;
    }
    if (encoder->record_bytes == 0 && encoder->is_first_record) {
        esk_buffer_append_text(out, ": nothing new\n\n");
    }
    call->consume.offset = encoder->walk.next_offset;
    return true;
}

/* Writes the first piece, which shows the client that the stream is open. Returns true if fill_tail
 * should continue in the same call. */
static bool begin_events(struct esk_request *request, struct esk_buffer *out) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    esk_buffer_format(out, ": tail\nid: %" PRIu64 "@%" PRIu64 "\n\n", call->consume.offset,
                      call->topic_tag);
    if (!call->has_records) {
        return call->err != ESK_OK;
    }
    bool is_whole = encode(request, out);
    if (call->err && call->encoder.is_first_record) {
        struct esk_error error = request->error;
        out->size = 0;
        esk_respond_error(request, call->err, &error);
        return false;
    }
    if (is_whole) {
        drop(request);
    }
    return false;
}

static bool fill_tail(struct esk_request *request, struct esk_buffer *out) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    if (call->is_over || esk_connection_stopping(request->connection) ||
        esk_connection_input_ending(request->connection)) {
        request->keep_alive = false;
        return true;
    }
    if (!request->is_head_sent && !begin_events(request, out)) {
        return false;
    }
    if (call->has_records) {
        if (!encode(request, out)) {
            return false;
        }
        drop(request);
    }
    if (call->err) {
        eski_tail_write_error(request, call->err, out);
        return true;
    }
    if (!esk_connection_has_spill(request->connection)) {
        read_next(request);
    }
    return false;
}

/* Arranges an error event after the key was revoked. Returns false, which aborts the connection, if
 * a record is partly written. */
static bool cut_off(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    if (call->has_records && eski_consume_encoder_is_within(&call->encoder)) {
        return false;
    }
    drop(request);
    call->is_over = false; /* The read was cancelled for the revocation, not for a disconnect. */
    call->err = esk_request_authorize_again(request, &request->error);
    return true;
}

static void begin_tail(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    request->clean = clean_tail;
    request->read_memory = &call->consume.memory;
    request->cut_off = cut_off;
    esk_request_watch_key(request);
    request->response.content_type = "text/event-stream";
    esk_respond_fill(request, fill_tail);
}

static void fail(struct esk_request *request, enum esk_err err, const struct esk_consume *consume) {
    request->response.retry_after_s = consume->retry_after_s;
    esk_respond_error(request, err, &consume->error);
}

/* Handles the first read of existing records. It precedes the response's head, so a first record
 * that cannot be encoded still yields an HTTP error. */
static void first_consumed(struct esk_consume *consume, enum esk_err err) {
    struct esk_request *request = request_of(consume);
    if (err) {
        fail(request, err, consume);
        return;
    }
    if (starts_decoding(ESK_CONTAINER(consume, struct tail_call, consume))) {
        return;
    }
    keep(request);
    begin_tail(request);
}

/* Handles the probing read, which checks that the partition exists and finds its end. */
static void found(struct esk_consume *consume, enum esk_err err) {
    struct esk_request *request = request_of(consume);
    struct tail_call *call = esk_request_call(request, sizeof *call);
    uint64_t end = consume->high_watermark;
    uint64_t topic_tag = tag_of(consume->topic_id, &consume->topic_uuid);
    call->topic_id = consume->topic_id;
    esk_consume_fini(consume);
    if (err) {
        fail(request, err, consume);
        return;
    }
    if (!call->is_at_end && call->offset > end && consume->offset == INT64_MAX &&
        call->offset < INT64_MAX) {
        /* The probe's end may be only the start of an open transaction, and the requested offset
         * may lie after it. Probe again at that offset. */
        consume->offset = call->offset;
        esk_broker_consume(request->broker, consume);
        return;
    }
    /* A replica without a leader may merely lack the last records. */
    bool is_beyond =
        call->is_resumed && call->offset > end &&
        !esk_broker_topic_is_unconfirmed(request->broker, consume->topic, consume->partition);
    /* An event from below feature level 10 has the topic's id instead of its tag. */
    bool is_other_topic = call->topic_tag != topic_tag && call->topic_tag != call->topic_id;
    if (call->topic_tag != 0 ? is_other_topic : is_beyond) {
        call->offset = 0;
    }
    call->topic_tag = topic_tag;
    bool is_within = !call->is_at_end && call->offset < end;
    consume->offset = is_within ? call->offset : end;
    if (is_within) {
        request->cancel = cancel_read;
        consume_records(request, 0, first_consumed);
    } else {
        begin_tail(request);
    }
}

static void find_end(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    struct esk_consume *consume = &call->consume;
    call->offset = consume->offset;
    consume->offset = INT64_MAX;
    consume->records_max = 1;
    consume->bytes_max = 1;
    consume->caller = &request->caller;
    consume->done = found;
    esk_broker_consume(request->broker, consume);
}

void eski_partition_tail_run(struct esk_request *request) {
    struct tail_call *call = esk_request_call(request, sizeof *call);
    eski_from_time_run(request, &call->consume, call->timestamp_ms, find_end);
}
