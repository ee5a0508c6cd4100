/* SPDX-License-Identifier: Apache-2.0 */
/* Queue queries: take leases jobs to a worker, ack settles or renews them, and ack_and_take does
 * both. They use the same broker operations as the HTTP API. */
#include "server/es01/query_private.h"

#include "broker/access/quotas.h"
#include "broker/queues/lease.h"
#include "model/names.h"
#include "runtime/loop.h"

#define JOB_COUNT_POSITION 12 /* In the reply to a take, after the lease and its duration. */

static enum esk_err check_lease_ms(uint32_t lease_ms, struct esk_error *error) {
    return lease_ms == 0 || (lease_ms >= ESK_LEASE_MS_MIN && lease_ms <= ESK_LEASE_MS_MAX)
               ? ESK_OK
               : eski_es01_out_of_range("lease_ms", ESK_LEASE_MS_MIN, ESK_LEASE_MS_MAX, error);
}

/* --- Acknowledging jobs --- */

static void on_acknowledged(struct esk_rpc *rpc, enum esk_err err) {
    eski_es01_query_end(ESK_CONTAINER(rpc, struct eski_es01_query, ack.rpc), err, &rpc->error);
}

static enum esk_err check_ack(const struct eski_es01_query *query,
                              const struct esk_es01_query *parsed, struct esk_error *error) {
    const enum esk_es01_action action = parsed->action;
    const char *fault = nullptr;
    if (parsed->lease == 0 || (parsed->lease & ESK_HOLDER_IS_SESSION)) {
        fault = "lease must be a value from the response to a take request";
    } else if (action < ESK_ES01_ACCEPT || action > ESK_ES01_POSTPONE) {
        fault = "action must be an integer from 1 to 5";
    } else if (parsed->lease_ms != 0 && action != ESK_ES01_RENEW) {
        fault = "lease_ms needs the action renew";
    } else if (parsed->delay_ms != ESK_ES01_DELAY_NONE &&
               (parsed->delay_ms > ESK_QUEUE_DELAY_MS_MAX ||
                (action != ESK_ES01_RELEASE && action != ESK_ES01_POSTPONE))) {
        fault = "delay_ms needs the action release or postpone, and can be at most seven days";
    } else if (parsed->text.size > 0 &&
               (parsed->text.size > ESK_QUEUE_REASON_BYTES_MAX || !esk_utf8_valid(parsed->text) ||
                (action != ESK_ES01_RELEASE && action != ESK_ES01_REJECT))) {
        fault = "reason needs the action release or reject, and at most 256 bytes of UTF-8";
    } else if (action == ESK_ES01_RENEW &&
               esk_lease_check_renewal(query->request->shard->broker, query->parsed.group, error)) {
        return error->code;
    }
    return fault != nullptr ? esk_fail(error, ESK_ERR_INVALID, "%s", fault)
                            : check_lease_ms(parsed->lease_ms, error);
}

/* Fills in the call for a valid ack, or ends the query and returns false. */
static bool prepare_ack(struct eski_es01_query *query, const struct esk_es01_query *parsed,
                        const struct esk_topic_view *topic, struct esk_queue_call *call) {
    static const uint8_t outcomes[] = {
        [ESK_ES01_ACCEPT] = ESK_ACK_TYPE_ACCEPT,     [ESK_ES01_RELEASE] = ESK_ACK_TYPE_RELEASE,
        [ESK_ES01_REJECT] = ESK_ACK_TYPE_REJECT,     [ESK_ES01_RENEW] = ESK_ACK_TYPE_RENEW,
        [ESK_ES01_POSTPONE] = ESK_ACK_TYPE_POSTPONE,
    };
    struct esk_queue_item *items;
    struct esk_queue_range *ranges;
    if (!(items = eski_es01_query_allocate(query, parsed->row_count, sizeof *items)) ||
        !(ranges = eski_es01_query_allocate(query, parsed->row_count, sizeof *ranges))) {
        return false;
    }
    const bool has_delay = parsed->delay_ms != ESK_ES01_DELAY_NONE;
    for (uint32_t i = 0; i < parsed->row_count; i++) {
        const struct esk_es01_row row = esk_es01_query_row(parsed, i);
        ranges[i] = (struct esk_queue_range){row.offset, row.offset + 1,
                                             .outcome = outcomes[parsed->action]};
        items[i] = (struct esk_queue_item){
            .topic = esk_partition_group(&topic->groups, 0),
            .partition = row.partition,
            .ranges = &ranges[i],
            .range_count = 1,
            .delay = {has_delay, has_delay ? parsed->delay_ms : 0},
            .reason = parsed->text,
        };
    }
    *call = (struct esk_queue_call){
        .request = eski_es01_query_group(query),
        .action = ESK_QUEUE_ACK_EXPLAINED,
        .holder = parsed->lease,
        .lock_ms = parsed->lease_ms,
        .items = items,
        .item_count = parsed->row_count,
    };
    return true;
}

void eski_es01_ack(struct eski_es01_query *query) {
    struct eski_es01_request *request = query->request;
    struct esk_topic_view topic;
    enum esk_err err = check_ack(query, &query->parsed, &request->error);
    if (err != ESK_OK) {
        eski_es01_query_end(query, err, &request->error);
    } else if (eski_es01_query_topic(query, &topic) &&
               prepare_ack(query, &query->parsed, &topic, &query->ack)) {
        query->ack.rpc = (struct esk_rpc){.arena = &request->arena, .done = on_acknowledged};
        esk_broker_queue_call(request->shard->broker, &query->ack);
    }
}

/* Prepares the acks of a take, or ends the query and returns false. An invalid ack gets its error
 * at once. */
static bool prepare_acks(struct eski_es01_query *query, const struct esk_topic_view *topic) {
    const uint32_t count = query->parsed.ack_count;
    struct esk_reader reader = esk_reader(query->parsed.acks);
    struct esk_lease_acks *valid;
    if (!(valid = eski_es01_query_allocate(query, 1, sizeof *valid)) ||
        !(valid->calls = eski_es01_query_allocate(query, count, sizeof(struct esk_queue_call *))) ||
        !(query->acks = eski_es01_query_allocate(query, count, sizeof *query->acks))) {
        return false;
    }
    for (struct esk_queue_call *call = query->acks; call < query->acks + count; call++) {
        struct esk_es01_query ack;
        esk_es01_ack_read(&reader, &ack);
        if (eski_es01_check_rows(&ack, &call->rpc.error) != ESK_OK ||
            check_ack(query, &ack, &call->rpc.error) != ESK_OK) {
            continue;
        }
        if (!prepare_ack(query, &ack, topic, call)) {
            return false;
        }
        valid->calls[valid->count++] = call;
    }
    query->take.lease_acks = valid->count > 0 ? valid : nullptr;
    return true;
}

/* --- Taking jobs --- */

static void write_head(const struct esk_queue_take *take, uint64_t lease, struct esk_buffer *out) {
    const struct esk_es01_query head = {
        .opcode = ESK_ES01_TAKE | 0x80, .lease = lease, .lease_ms = take->lock_ms};
    esk_es01_query_write(&head, out);
    esk_buffer_u32(out, 0);
}

static void write_nullable(struct esk_slice bytes, struct esk_buffer *out) {
    esk_buffer_u32(out, bytes.data != nullptr ? (uint32_t)bytes.size : UINT32_MAX);
    esk_buffer_append(out, bytes.data, bytes.size);
}

/* The first job also gets the head, so that the take's buffer can become the reply. */
static void render_job(struct esk_queue_take *take, const struct esk_consume_walk *walk,
                       uint8_t deliveries) {
    struct eski_es01_query *query = ESK_CONTAINER(take, struct eski_es01_query, take);
    const struct esk_record *record = &walk->record;
    struct esk_buffer *out = &take->records;
    if (query->job_count == 0) {
        write_head(take, take->holder, out);
    }
    esk_store_u32(out->data + JOB_COUNT_POSITION, ++query->job_count);
    esk_buffer_u8(out, deliveries);
    esk_buffer_u32(out, walk->consume->partition);
    esk_buffer_u64(out, walk->record_offset);
    esk_buffer_u64(out, (uint64_t)esk_record_timestamp_ms(&walk->batch, record));
    write_nullable(record->key, out);
    write_nullable(record->value, out);
    esk_buffer_u32(out, (uint32_t)esk_reader_left(&record->headers));
    esk_buffer_append(out, record->headers.at, esk_reader_left(&record->headers));
    query->request->record_bytes += esk_record_size(record);
}

/* Responds. After acks, the take's own error is only one of the results. */
static void end_take(struct eski_es01_query *query, enum esk_err err,
                     const struct esk_error *error) {
    struct eski_es01_request *request = query->request;
    if (query->acks == nullptr) {
        eski_es01_query_end(query, err, error);
        return;
    }
    if (err != ESK_OK) {
        write_head(&query->take, 0, &request->text);
    }
    eski_es01_write_result(request, query->parsed.group, err, error->text);
    esk_buffer_u32(&request->text, query->parsed.ack_count);
    for (uint32_t i = 0; i < query->parsed.ack_count; i++) {
        const struct esk_error *result = &query->acks[i].rpc.error;
        eski_es01_write_result(request, query->parsed.group, result->code, result->text);
    }
    eski_es01_query_end(query, ESK_OK, error);
}

static void on_taken(struct esk_group_request *taken, enum esk_err err) {
    struct eski_es01_query *query = ESK_CONTAINER(taken, struct eski_es01_query, take.request);
    struct eski_es01_request *request = query->request;
    struct esk_queue_take *take = &query->take;
    eski_es01_waiter_stop(&query->waiter);
    for (size_t i = 0; i < take->count && query->job_count == 0 && err == ESK_OK; i++) {
        err = take->items[i].err;
    }
    /* The key may have been revoked during the wait, or the ACLs may have changed. */
    enum esk_err refusal = eski_es01_authorise(request->client, request->opcode,
                                               eski_es01_topic(request), &taken->error);
    if (err == ESK_OK && query->job_count > 0 && refusal != ESK_OK) {
        esk_queue_take_release(request->shard->broker, take); /* Another worker may be waiting. */
    }
    err = refusal != ESK_OK ? refusal : err;
    if (err != ESK_OK) {
        request->record_bytes = 0;
    } else if (query->job_count == 0) {
        write_head(take, 0, &request->text);
    } else {
        const struct esk_buffer spare = request->text;
        request->text = take->records;
        take->records = spare;
        esk_reservation_merge(&request->read_memory, &take->memory);
    }
    esk_queue_take_fini(take);
    end_take(query, err, &taken->error);
}

static void cancel_take(struct eski_es01_waiter *waiter) {
    esk_queue_take_expedite(&ESK_CONTAINER(waiter, struct eski_es01_query, waiter)->take);
}

static enum esk_err check_take(struct eski_es01_query *query, struct esk_error *error) {
    const struct esk_es01_query *parsed = &query->parsed;
    struct eski_es01_request *request = query->request;
    if (parsed->opcode == ESK_ES01_ACK_AND_TAKE &&
        (parsed->ack_count == 0 || parsed->ack_count > ESK_LEASE_ACKS_MAX ||
         parsed->acks.size > ESK_ES01_ACKS_BYTES_MAX)) {
        return esk_fail(error, ESK_ERR_INVALID, "send 1 to %d acks, in at most %d bytes",
                        ESK_LEASE_ACKS_MAX, ESK_ES01_ACKS_BYTES_MAX);
    }
    if (parsed->max_records == 0 || parsed->max_records > ESK_QUEUE_PENDING_MAX) {
        return eski_es01_out_of_range("max_records", 1, ESK_QUEUE_PENDING_MAX, error);
    }
    if (parsed->max_bytes == 0) {
        return eski_es01_out_of_range("max_bytes", 1, UINT32_MAX, error);
    }
    enum esk_err err = check_lease_ms(parsed->lease_ms, error);
    return err ? err : eski_es01_set_topic(request, parsed->topics[0], error);
}

static void on_refused(struct esk_lease_acks *acks) {
    struct eski_es01_query *query = acks->context;
    end_take(query, query->take.request.error.code, &query->take.request.error);
}

/* Ends a take that the quota has refused, but applies its acks. */
static void refuse_take(struct eski_es01_query *query) {
    struct esk_lease_acks *acks = query->take.lease_acks;
    if (acks == nullptr) {
        end_take(query, query->take.request.error.code, &query->take.request.error);
        return;
    }
    acks->context = query;
    acks->done = on_refused;
    esk_broker_acknowledge_leases(query->request->shard->broker, acks);
}

void eski_es01_take(struct eski_es01_query *query) {
    const struct esk_es01_query *parsed = &query->parsed;
    struct eski_es01_request *request = query->request;
    struct esk_queue_take *take = &query->take;
    struct esk_topic_view topic;
    enum esk_err err = check_take(query, &request->error);
    if (err != ESK_OK) {
        eski_es01_query_end(query, err, &request->error);
        return;
    }
    struct esk_queue_take_item *items;
    if (!eski_es01_query_topic(query, &topic) ||
        !(items = eski_es01_query_allocate(query, topic.partition_count, sizeof *items))) {
        return;
    }
    *take = (struct esk_queue_take){
        .request = eski_es01_query_group(query),
        .lock_ms = parsed->lease_ms,
        .records_max = parsed->max_records,
        .bytes_max = parsed->max_bytes,
        .wait_ms = parsed->duration_ms,
        .render = render_job,
        .items = items,
    };
    if (parsed->ack_count > 0 && !prepare_acks(query, &topic)) {
        return;
    }
    uint32_t retry_after_s;
    if (esk_quota_check_consume(&request->client->caller, esk_loop_now_ns(request->shard->loop),
                                &retry_after_s, &take->request.error) != ESK_OK) {
        refuse_take(query);
        return;
    }
    take->request.done = on_taken;
    esk_lease_prepare(request->shard->broker, take, parsed->topics[0],
                      esk_partition_group(&topic.groups, 0), topic.partition_count);
    esk_broker_queue_take(request->shard->broker, take);
    eski_es01_waiter_start(&query->waiter, request->client, cancel_take);
}
