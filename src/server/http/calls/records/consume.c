/* SPDX-License-Identifier: Apache-2.0 */
/* The consume routes. Both do the same read, from a given offset or from a group's committed
 * offset. */
#include "broker/access/quotas.h"
#include "broker/consume/walk.h"
#include "server/http/calls/calls_private.h"
#include "server/http/calls/records/consume_encoder_private.h"
#include "server/http/calls/records/decoding_private.h"
#include "server/http/calls/records/from_time_private.h"

#include "base/min_max.h"
#include "model/limits.h"
#include "model/names.h"

struct consume_call {
    struct esk_request *request;
    struct esk_consume consume;
    struct esk_offset_fetch fetch; /* Fetches the group's committed offset. */
    struct eski_consume_encoder encoder;
    /* Start at the first record whose timestamp is at or after this; -1 if not given. */
    int64_t timestamp_ms;
    bool is_base64;
    bool decodes;
    bool has_topic_id;
    struct eski_decoder decoder;
};

static struct esk_request *request_of(struct esk_consume *consume) {
    return ESK_CONTAINER(consume, struct consume_call, consume)->request;
}

/* --- Query parameters of the consume routes --- */

enum {
    PARTITION,
    OFFSET,
    TIME,
    TOPIC,
    MAX_RECORDS,
    MAX_BYTES,
    WAIT_MS,
    ENCODING,
    UNIONS,
    ISOLATION,
    WITH_TOPIC_ID,
    MARK_EMPTY,
    PARAMETER_COUNT
};

static uint64_t clamp(int64_t value, uint64_t most) {
    return ESK_MIN((uint64_t)value, most);
}

static enum esk_err read_parameters(struct esk_request *request,
                                    struct esk_query_parameter given[PARAMETER_COUNT],
                                    struct esk_error *error) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    const struct esk_query_parameter parameters[PARAMETER_COUNT] = {
        [PARTITION] = {.name = "partition", .high = INT32_MAX},
        [OFFSET] = {.name = "offset", .high = INT64_MAX},
        [TIME] = {.name = "timestamp_ms", .high = INT64_MAX},
        [TOPIC] = {.name = "topic", .is_text = true},
        [MAX_RECORDS] = {.name = "max_records",
                         .low = 1,
                         .high = INT64_MAX,
                         .number = ESK_FETCH_RECORDS_DEFAULT},
        [MAX_BYTES] = {.name = "max_bytes",
                       .low = 1,
                       .high = INT64_MAX,
                       .number = ESK_FETCH_BYTES_DEFAULT},
        [WAIT_MS] = {.name = "wait_ms", .high = ESK_FETCH_WAIT_MS_MAX},
        [UNIONS] = {.name = "unions", .is_text = true},
        [ISOLATION] = {.name = "isolation", .is_text = true},
        [WITH_TOPIC_ID] = {.name = "with_topic_id", .is_flag = true},
        [MARK_EMPTY] = {.name = "mark_empty", .is_flag = true},
        [ENCODING] = {.name = "encoding", .is_text = true, .text = esk_slice_text("utf8")},
    };
    memcpy(given, parameters, sizeof parameters);
    enum esk_err err = esk_query_read(request, given, PARAMETER_COUNT, error);
    err = err ? err : eski_decoder_read_unions(&call->decoder, &given[UNIONS], error);
    if (err) {
        return err;
    }
    if (!given[PARTITION].is_given) {
        return esk_body_missing("partition", error);
    }
    call->has_topic_id = given[WITH_TOPIC_ID].number == 1;
    call->decoder.marks_empty = given[MARK_EMPTY].number == 1;
    err = eski_decoder_read_encoding(&call->decoder, given[ENCODING].text, &call->is_base64,
                                     &call->decodes, error);
    if (err) {
        return err;
    }
    const struct esk_broker_options *limits = esk_broker_shard_options(request->broker);
    struct esk_consume *consume = &call->consume;
    consume->partition = (uint32_t)given[PARTITION].number;
    consume->offset = (uint64_t)given[OFFSET].number;
    consume->records_max = (uint32_t)clamp(given[MAX_RECORDS].number, limits->fetch_records_max);
    consume->bytes_max = clamp(given[MAX_BYTES].number, limits->fetch_bytes_max);
    consume->wait_ms = (uint32_t)given[WAIT_MS].number;
    return esk_isolation_read(&given[ISOLATION], &consume->shows_uncommitted, error);
}

/* --- the read and its response --- */

static void clean_consume(struct esk_request *request) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    eski_consume_encoder_fini(&call->encoder);
    eski_decoder_clear(&call->decoder);
    esk_consume_fini(&call->consume);
}

static bool fill_records(struct esk_request *request, struct esk_buffer *out) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    struct esk_error error;
    error.text[0] = '\0';
    struct eski_consume_encoder *encoder = &call->encoder;
    uint64_t before = encoder->record_bytes;
    enum esk_err err = eski_consume_encode(encoder, ESK_FILL_BYTES, out, &error);
    esk_quota_charge_consume(&request->caller, encoder->record_bytes - before,
                             esk_loop_now_ns(esk_broker_shard_loop(request->broker)));
    if (err == ESK_OK || err == ESK_ERR_AGAIN) {
        return err == ESK_OK;
    }
    if (!request->is_head_sent) {
        esk_respond_error(request, err, &error);
        return false;
    }
    /* Part of the response is sent, so only aborting the connection can signal the failure. */
    ESK_LOG(esk_request_options(request)->log, ESK_LOG_ERROR, "consume-broken-off", error.text);
    out->size = 0;
    request->keep_alive = false;
    esk_connection_abort(request->connection);
    return true;
}

static void consumed(struct esk_consume *consume, enum esk_err err) {
    struct esk_request *request = request_of(consume);
    struct consume_call *call = esk_request_call(request, sizeof *call);
    eski_note_unconfirmed(request, consume->topic, consume->partition);
    if (err) {
        request->response.retry_after_s = consume->retry_after_s;
        esk_respond_error(request, err, &consume->error);
        return;
    }
    if (call->decodes && consume->part_count > 0 && call->decoder.consume == nullptr) {
        eski_decoder_init(&call->decoder, request, consume->topic);
        eski_decoder_run(&call->decoder, consume);
        return;
    }
    eski_consume_encoder_init(&call->encoder, consume, call->is_base64);
    call->encoder.has_topic_id = call->has_topic_id;
    call->encoder.marks_empty = call->decoder.marks_empty;
    call->encoder.is_unconfirmed = request->response.is_unconfirmed;
    if (call->decodes) {
        eski_consume_encoder_use(&call->encoder, &call->decoder.rendered);
    }
    request->clean = clean_consume;
    esk_respond_fill(request, fill_records);
}

static void cancel(struct esk_request *request) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    esk_broker_consume_cancel(request->broker, &call->consume);
}

static void start_consume(struct esk_request *request) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    eski_note_unconfirmed(request, call->consume.topic, call->consume.partition);
    request->read_memory = &call->consume.memory;
    call->consume.is_response = true;
    call->consume.response_copies = call->decodes ? ESKI_DECODED_COPIES : 0;
    call->consume.done = consumed;
    call->consume.caller = &request->caller;
    request->cancel = cancel;
    if (call->consume.wait_ms) {
        esk_request_watch_key(request);
    }
    esk_broker_consume(request->broker, &call->consume);
}

/* --- Consuming from a given offset --- */

enum esk_err eski_consume_read(struct esk_request *request, const struct esk_json_value *,
                               struct esk_error *error) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[PARAMETER_COUNT];
    enum esk_err err = esk_request_topic(request, error);
    if (err == ESK_OK) {
        err = read_parameters(request, given, error);
    }
    if (err == ESK_OK) {
        err = eski_from_time_read(&given[OFFSET], &given[TIME], &call->timestamp_ms, error);
    }
    if (err == ESK_OK && !given[OFFSET].is_given && !given[TIME].is_given) {
        err = esk_body_missing("offset", error);
    }
    call->consume.topic = request->parameters[0];
    return err;
}

void eski_consume_run(struct esk_request *request) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    eski_from_time_run(request, &call->consume, call->timestamp_ms, start_consume);
}

/* --- Consuming from a group's committed offset --- */

enum esk_err eski_group_consume_read(struct esk_request *request, const struct esk_json_value *,
                                     struct esk_error *error) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[PARAMETER_COUNT];
    enum esk_err err = esk_request_group(request, error);
    if (err == ESK_OK) {
        err = read_parameters(request, given, error);
    }
    if (err == ESK_OK && !given[TOPIC].is_given) {
        err = esk_body_missing("topic", error);
    }
    if (err == ESK_OK) {
        err = esk_topic_name_check(given[TOPIC].text, error);
        call->consume.topic = given[TOPIC].text;
        call->consume.offset = 0; /* Read from the log start unless there is a committed offset. */
    }
    return err;
}

static void fetched(struct esk_offset_fetch *fetch, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(fetch, struct consume_call, fetch)->request;
    struct consume_call *call = esk_request_call(request, sizeof *call);
    if (err) {
        esk_respond_error(request, err, &fetch->error);
        return;
    }
    for (size_t i = 0; i < fetch->count; i++) {
        if (fetch->offsets[i].partition == call->consume.partition) {
            call->consume.offset = fetch->offsets[i].offset;
        }
    }
    esk_offset_fetch_fini(fetch);
    start_consume(request);
}

void eski_group_consume_run(struct esk_request *request) {
    struct consume_call *call = esk_request_call(request, sizeof *call);
    if (!esk_request_authorize(request, call->consume.topic)) {
        return;
    }
    struct esk_offset_fetch *fetch = &call->fetch;
    fetch->group = request->parameters[0];
    fetch->owner = request->group_access.owner;
    fetch->admin = request->group_access.admin;
    fetch->topic = call->consume.topic;
    fetch->has_partition = true;
    fetch->partition = call->consume.partition;
    fetch->done = fetched;
    esk_broker_offset_fetch(request->broker, fetch);
}
