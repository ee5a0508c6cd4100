/* SPDX-License-Identifier: Apache-2.0 */
/* POST /groups/:group/take acquires records for a share group. Each key, value and header has its
 * own encoding field, so a binary record cannot make the request fail.
 *
 * The callbacks stand for this sequential code:
 *
 *   check the parts of `ack`                              // eski_take_read, eski_take_run
 *   check the rights and the quota, and reserve memory    // on_acks_checked
 *   if refused, await only the acknowledgements           // on_refused
 *   await those and leased records, and render each       // render_taken
 *   check the rights again, and charge the quota          // on_taken
 *   send the lease and its records in pieces              // fill_taken
 */
#include "server/http/calls/groups/queue_private.h"

#include "base/min_max.h"
#include "broker/access/quotas.h"
#include "broker/core/memory.h"
#include "broker/queues/take.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdlib.h>

/* The usual size of the JSON around a record, so that a small response needs one allocation. */
#define RECORD_FIELDS_BYTES 512

enum { FROM_SETTING, FROM_EARLIEST, FROM_LATEST };

struct take_call {
    struct esk_request *request;
    struct esk_slice topic;
    unsigned from;
    struct eski_record_view view;
    struct esk_queue_take take;
    struct eski_acks acks; /* Its request is nullptr if the body has no `ack`. */
    bool has_records;
    uint64_t record_bytes; /* The size of the records, as quotas count it. */
};

enum esk_err eski_take_read(struct esk_request *request, const struct esk_json_value *body,
                            struct esk_error *error) {
    struct take_call *call = esk_request_call(request, sizeof *call);
    struct esk_queue_take *take = &call->take;
    struct eski_body_reader reader = {request, body, error, esk_request_group(request, error)};
    call->topic = eski_body_reader_text(&reader, "topic");
    take->records_max =
        (uint32_t)eski_body_reader_number(&reader, "max_records", 1, ESK_QUEUE_PENDING_MAX, 1);
    take->bytes_max = (uint64_t)eski_body_reader_number(&reader, "max_bytes", 1, INT64_MAX,
                                                        (int64_t)ESK_FETCH_BYTES_DEFAULT);
    take->wait_ms =
        (uint32_t)eski_body_reader_number(&reader, "wait_ms", 0, ESK_FETCH_WAIT_MS_MAX, 0);
    take->lock_ms = (uint32_t)eski_body_reader_number(&reader, "lease_ms", ESK_LEASE_MS_MIN,
                                                      ESK_LEASE_MS_MAX, 0);
    call->from = eski_body_reader_choice(&reader, "from", "earliest, latest");
    unsigned encoding = eski_body_reader_choice(&reader, "encoding", "base64, utf8, schema, json");
    call->view.is_base64 = encoding == 1;
    call->view.decodes = encoding >= 3;
    call->view.decoder.is_plain_json = encoding == 4;
    if (eski_body_reader_choice(&reader, "unions", "plain, named") == 2) {
        call->view.decoder.schemas.workspace.unions = ESK_UNIONS_NAMED;
    }
    call->view.deferred_out = &take->records;
    eski_decoder_init(&call->view.decoder, request, call->topic);
    call->view.preview_bytes = UINT64_MAX;
    struct esk_json_value ack;
    if (eski_body_reader_find(&reader, "ack", false, &ack)) {
        call->acks.request = request;
        reader.err = eski_acks_read(&call->acks, &ack, error);
        /* The worker must learn the results soon. An empty list may be a client's default. */
        take->wait_ms = call->acks.count > 0 ? 0 : take->wait_ms;
    }
    return reader.err;
}

static void render_taken(struct esk_queue_take *take, const struct esk_consume_walk *walk,
                         uint8_t deliveries) {
    struct take_call *call = ESK_CONTAINER(take, struct take_call, take);
    struct esk_buffer *out = &take->records;
    (void)esk_buffer_grow(out, esk_record_size(&walk->record) + RECORD_FIELDS_BYTES);
    esk_buffer_format(out, "%s{\"topic\":\"%.*s\",\"delivery_count\":%u", out->size > 0 ? "," : "",
                      (int)call->topic.size, (const char *)call->topic.data, deliveries);
    size_t brace = out->size;
    eski_record_view_render(&call->view.browse, walk, out);
    out->data[brace] = ',';
    call->record_bytes += esk_record_size(&walk->record);
}

static bool fill_taken(struct esk_request *request, struct esk_buffer *out) {
    const struct take_call *call = esk_request_call(request, sizeof *call);
    const struct esk_queue_take *take = &call->take;
    if (request->position == 0 && !call->has_records) {
        esk_buffer_append_text(out, "{\"lease\":null,\"lease_ms\":null,\"records\":[");
    } else if (request->position == 0) {
        esk_buffer_format(out, "{\"lease\":\"l_%016" PRIx64 "_%u", take->holder, take->lock_ms);
        esk_buffer_format(out, "\",\"lease_ms\":%u,\"records\":[", take->lock_ms);
    }
    size_t left = take->records.size - request->position;
    size_t size = ESK_MIN(left, ESK_FILL_BYTES / 2);
    esk_buffer_append(out, take->records.data + request->position, size);
    request->position += size;
    return size == left;
}

static void add_acks(struct esk_request *request, struct esk_json_writer *writer) {
    struct take_call *call = esk_request_call(request, sizeof *call);
    if (call->acks.request != nullptr) {
        eski_acks_write(&call->acks, writer);
    }
}

/* Appends what follows the last record, which is sent in pieces with the records. */
static void end_records(struct take_call *call) {
    struct esk_json_writer writer = esk_json_writer(&call->take.records);
    call->has_records = call->take.records.size > 0;
    esk_json_close_array(&writer);
    add_acks(call->request, &writer);
    esk_json_close_object(&writer);
}

static void on_taken(struct esk_group_request *taken, enum esk_err err);

static void on_decoded(struct esk_schema_set *schemas) {
    on_taken(&ESK_CONTAINER(schemas, struct take_call, view.decoder.schemas)->take.request, ESK_OK);
}

static void on_taken(struct esk_group_request *taken, enum esk_err err) {
    struct take_call *call = ESK_CONTAINER(taken, struct take_call, take.request);
    struct esk_request *request = call->request;
    const struct esk_queue_take *take = &call->take;
    request->add_to_error = add_acks;
    for (size_t i = 0; i < take->count && take->records.size == 0 && err == ESK_OK; i++) {
        err = take->items[i].err;
    }
    enum esk_err refusal = esk_request_authorize_again(request, &taken->error);
    if (err == ESK_OK && take->records.size > 0 && refusal != ESK_OK) {
        esk_queue_take_release(request->broker, take); /* Another worker may be waiting. */
    }
    err = refusal != ESK_OK ? refusal : err;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &taken->error);
        return;
    }
    if (call->view.deferred.size > 0) {
        request->cancel = nullptr; /* The take has ended. */
        eski_record_view_finish(&call->view, on_decoded);
        return;
    }
    end_records(call);
    if (call->view.decodes) {
        esk_reservation_correct(&call->take.memory, ESK_POOL_BACKLOG_RESPONSES, take->records.size);
    }
    request->read_memory = &take->memory;
    esk_quota_charge_consume(&request->caller, call->record_bytes,
                             esk_loop_now_ns(esk_broker_shard_loop(request->broker)));
    esk_respond_fill(request, fill_taken);
}

static void cancel_take(struct esk_request *request) {
    struct take_call *call = esk_request_call(request, sizeof *call);
    esk_queue_take_expedite(&call->take);
}

static void clean_take(struct esk_request *request) {
    struct take_call *call = esk_request_call(request, sizeof *call);
    esk_queue_take_fini(&call->take);
    eski_record_view_fini(&call->view);
    free(call->take.items);
    esk_request_memory_release(request->broker, ESK_BUDGET_FETCHES,
                               call->take.count * sizeof *call->take.items);
}

static enum esk_err admit_take(struct take_call *call, struct esk_topic_view *topic,
                               struct esk_error *error) {
    struct esk_request *request = call->request;
    const uint64_t now_ns = esk_loop_now_ns(esk_broker_shard_loop(request->broker));
    enum esk_err err = eski_queue_topic(request, call->topic, topic, error);
    err = err ? err
              : esk_quota_check_consume(&request->caller, now_ns, &request->response.retry_after_s,
                                        error);
    return err || esk_request_memory_acquire(request->broker, ESK_BUDGET_FETCHES,
                                             topic->partition_count * sizeof *call->take.items)
               ? err
               : esk_request_out_of_memory(error);
}

static void on_refused(struct esk_lease_acks *allowed) {
    const struct take_call *call = ESK_CONTAINER(allowed, struct take_call, acks.allowed);
    call->request->add_to_error = add_acks;
    esk_respond_error(call->request, call->take.request.error.code, &call->take.request.error);
}

static void on_acks_checked(struct eski_acks *acks) {
    struct take_call *call = ESK_CONTAINER(acks, struct take_call, acks);
    struct esk_request *request = call->request;
    struct esk_queue_take *take = &call->take;
    struct esk_topic_view topic;
    take->lease_acks = acks->allowed.count > 0 ? &acks->allowed : nullptr;
    if (admit_take(call, &topic, &take->request.error) != ESK_OK) {
        acks->allowed.done = on_refused;
        if (take->lease_acks != nullptr) {
            esk_broker_acknowledge_leases(request->broker, take->lease_acks);
        } else {
            on_refused(&acks->allowed);
        }
        return;
    }
    take->request = (struct esk_group_request){request->parameters[0], request->group_access.owner,
                                               request->group_access.admin, .done = on_taken};
    take->render = render_taken;
    take->items = esk_alloc(topic.partition_count * sizeof *take->items);
    esk_lease_prepare(request->broker, take, call->topic, esk_partition_group(&topic.groups, 0),
                      topic.partition_count);
    if (call->from != FROM_SETTING) {
        take->start = call->from == FROM_LATEST ? ESK_GROUP_START_LATEST : ESK_GROUP_START_EARLIEST;
    }
    request->clean = clean_take;
    request->cancel = cancel_take;
    esk_request_watch_key(request);
    esk_broker_queue_take(request->broker, take);
}

void eski_take_run(struct esk_request *request) {
    struct take_call *call = esk_request_call(request, sizeof *call);
    eski_acks_check(&call->acks, on_acks_checked);
}
