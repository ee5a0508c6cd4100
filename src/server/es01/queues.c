/* SPDX-License-Identifier: Apache-2.0 */
/* Queue queries: take leases jobs to a worker, and ack settles or renews them. They use the same
 * broker operations as the HTTP API. */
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

static void on_taken(struct esk_group_request *taken, enum esk_err err) {
    struct eski_es01_query *query = ESK_CONTAINER(taken, struct eski_es01_query, take.request);
    struct eski_es01_request *request = query->request;
    struct esk_queue_take *take = &query->take;
    eski_es01_waiter_stop(&query->waiter);
    for (size_t i = 0; i < take->count && query->job_count == 0 && err == ESK_OK; i++) {
        err = take->items[i].err;
    }
    /* The key may have been revoked during the wait, or the ACLs may have changed. */
    enum esk_err refusal = eski_es01_authorise(request->client, ESK_ES01_TAKE,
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
    eski_es01_query_end(query, err, &taken->error);
}

static void cancel_take(struct eski_es01_waiter *waiter) {
    esk_queue_take_expedite(&ESK_CONTAINER(waiter, struct eski_es01_query, waiter)->take);
}

static enum esk_err check_take(struct eski_es01_query *query, struct esk_error *error) {
    const struct esk_es01_query *parsed = &query->parsed;
    struct eski_es01_request *request = query->request;
    uint32_t retry_after_s;
    if (parsed->max_records == 0 || parsed->max_records > ESK_QUEUE_PENDING_MAX) {
        return eski_es01_out_of_range("max_records", 1, ESK_QUEUE_PENDING_MAX, error);
    }
    if (parsed->max_bytes == 0) {
        return eski_es01_out_of_range("max_bytes", 1, UINT32_MAX, error);
    }
    enum esk_err err = check_lease_ms(parsed->lease_ms, error);
    err = err ? err : eski_es01_set_topic(request, parsed->topics[0], error);
    return err ? err
               : esk_quota_check_consume(&request->client->caller,
                                         esk_loop_now_ns(request->shard->loop), &retry_after_s,
                                         error);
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
    take->request.done = on_taken;
    esk_lease_prepare(request->shard->broker, take, parsed->topics[0],
                      esk_partition_group(&topic.groups, 0), topic.partition_count);
    esk_broker_queue_take(request->shard->broker, take);
    eski_es01_waiter_start(&query->waiter, request->client, cancel_take);
}

/* --- Acknowledging jobs --- */

static void on_acknowledged(struct esk_rpc *rpc, enum esk_err err) {
    eski_es01_query_end(ESK_CONTAINER(rpc, struct eski_es01_query, ack.rpc), err, &rpc->error);
}

static enum esk_err check_ack(const struct eski_es01_query *query, struct esk_error *error) {
    const struct esk_es01_query *parsed = &query->parsed;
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
               esk_lease_check_renewal(query->request->shard->broker, parsed->group, error)) {
        return error->code;
    }
    return fault != nullptr ? esk_fail(error, ESK_ERR_INVALID, "%s", fault)
                            : check_lease_ms(parsed->lease_ms, error);
}

void eski_es01_ack(struct eski_es01_query *query) {
    static const uint8_t outcomes[] = {
        [ESK_ES01_ACCEPT] = ESK_ACK_TYPE_ACCEPT,     [ESK_ES01_RELEASE] = ESK_ACK_TYPE_RELEASE,
        [ESK_ES01_REJECT] = ESK_ACK_TYPE_REJECT,     [ESK_ES01_RENEW] = ESK_ACK_TYPE_RENEW,
        [ESK_ES01_POSTPONE] = ESK_ACK_TYPE_POSTPONE,
    };
    const struct esk_es01_query *parsed = &query->parsed;
    struct eski_es01_request *request = query->request;
    struct esk_topic_view topic;
    struct esk_queue_item *items;
    struct esk_queue_range *ranges;
    enum esk_err err = check_ack(query, &request->error);
    if (err != ESK_OK) {
        eski_es01_query_end(query, err, &request->error);
        return;
    }
    if (!eski_es01_query_topic(query, &topic) ||
        !(items = eski_es01_query_allocate(query, parsed->row_count, sizeof *items)) ||
        !(ranges = eski_es01_query_allocate(query, parsed->row_count, sizeof *ranges))) {
        return;
    }
    const bool has_delay = parsed->delay_ms != ESK_ES01_DELAY_NONE;
    for (uint32_t i = 0; i < parsed->row_count; i++) {
        const struct esk_es01_row row = esk_es01_query_row(parsed, i);
        ranges[i] = (struct esk_queue_range){row.offset, row.offset + 1,
                                             .outcome = outcomes[parsed->action]};
        items[i] = (struct esk_queue_item){
            .topic = esk_partition_group(&topic.groups, 0),
            .partition = row.partition,
            .ranges = &ranges[i],
            .range_count = 1,
            .delay = {has_delay, has_delay ? parsed->delay_ms : 0},
            .reason = parsed->text,
        };
    }
    query->ack = (struct esk_queue_call){
        .rpc = {.arena = &request->arena, .done = on_acknowledged},
        .request = eski_es01_query_group(query),
        .action = ESK_QUEUE_ACK_EXPLAINED,
        .holder = parsed->lease,
        .lock_ms = parsed->lease_ms,
        .items = items,
        .item_count = parsed->row_count,
    };
    esk_broker_queue_call(request->shard->broker, &query->ack);
}
