/* SPDX-License-Identifier: Apache-2.0 */
/* POST /groups/:group/ack accepts, releases, rejects, renews or postpones all or some of a lease's
 * records. The field `ack` of a take has any number of such parts.
 *
 * The callbacks stand for this sequential code:
 *
 *   read the lease and the actions                        // eski_ack_read
 *   check the topics and the rights                       // eski_acks_check, on_access_known
 *   await the coordinator's commit                        // on_checked
 *   send the number of acknowledged records               // on_acknowledged
 */
#include "server/http/calls/groups/queue_private.h"

#include "broker/queues/call.h"
#include "model/names.h"
#include "server/http/calls/route_table.h"

#include <stdlib.h>

/* The first four are in the order of enum esk_ack_type. */
#define ACTIONS "accept, release, reject, renew, postpone"
#define LEASE_DIGITS 16

struct named_record {
    struct esk_slice topic;
    struct esk_queue_range range;
};

struct ack_call {
    struct esk_request *request;
    struct esk_queue_call queue_call; /* rpc.error is the result, also of a failed check. */
    struct named_record *records; /* Parallel to queue_call.items; nullptr for the whole lease. */
    uint32_t taken_ms;            /* The duration that the lease names, or 0. */
    bool has_delay, has_reason, has_cut_reason;
    bool renews;
    bool has_taken_records; /* The records are those of a take's response. */
};

static void read_lease(struct ack_call *call, struct eski_body_reader *reader,
                       struct esk_slice text) {
    char digits[LEASE_DIGITS + sizeof "_3600000"] = "";
    if (reader->err != ESK_OK) {
        return;
    }
    if (text.size > 2 && text.size - 2 < sizeof digits && memcmp(text.data, "l_", 2) == 0) {
        memcpy(digits, text.data + 2, text.size - 2);
    }
    uint64_t holder =
        strspn(digits, "0123456789abcdef") == LEASE_DIGITS ? strtoull(digits, nullptr, 16) : 0;
    size_t size = LEASE_DIGITS;
    if (digits[size] == '_') {
        uint64_t taken_ms = strtoull(digits + size + 1, nullptr, 10);
        if (taken_ms >= ESK_LEASE_MS_MIN && taken_ms <= ESK_LEASE_MS_MAX) {
            call->taken_ms = (uint32_t)taken_ms;
            size += 1 + strspn(digits + size + 1, "0123456789");
        }
    }
    if (holder == 0 || (holder & ESK_HOLDER_IS_SESSION) || text.size != 2 + size) {
        reader->err = esk_fail(reader->error, ESK_ERR_INVALID,
                               "lease must be a value from the response to a take request");
    }
    call->queue_call.holder = holder;
}

/* Unlike other fields, `action` and `records` may not be null. Their absence accepts all records,
 * which an unset variable must not cause. */
static unsigned read_action(struct eski_body_reader *reader) {
    struct esk_json_value value;
    if (reader->err == ESK_OK && esk_json_find(reader->object, "action", &value) &&
        value.type == ESK_JSON_NULL) {
        reader->err = esk_fail(reader->error, ESK_ERR_INVALID, "action must be one of " ACTIONS);
    }
    const unsigned choice = eski_body_reader_choice(reader, "action", ACTIONS);
    return choice > ESK_ACK_TYPE_RENEW ? ESK_ACK_TYPE_POSTPONE : choice;
}

/* Reads delay_ms, which is allowed only with the actions release and postpone, or returns `absent`.
 */
static struct esk_queue_delay read_delay(struct ack_call *call, struct eski_body_reader *reader,
                                         unsigned action, struct esk_queue_delay absent) {
    int64_t delay_ms =
        eski_body_reader_number(reader, "delay_ms", 0, ESK_QUEUE_DELAY_MS_MAX, INT64_MAX);
    if (reader->err != ESK_OK || delay_ms == INT64_MAX) {
        return absent;
    }
    if (action != ESK_ACK_TYPE_RELEASE && action != ESK_ACK_TYPE_POSTPONE) {
        reader->err = esk_fail(reader->error, ESK_ERR_INVALID,
                               "delay_ms needs the action release or postpone");
    }
    call->has_delay = true;
    return (struct esk_queue_delay){true, (uint32_t)delay_ms};
}

/* Reads `reason`, which is allowed only with the actions release and reject, or returns `absent`.
 */
static struct esk_slice read_reason(struct ack_call *call, struct eski_body_reader *reader,
                                    unsigned action, struct esk_slice absent) {
    struct esk_json_value value;
    if (!eski_body_reader_find(reader, "reason", false, &value)) {
        return absent;
    }
    struct esk_slice reason = eski_body_reader_text(reader, "reason");
    if (reader->err == ESK_OK && action != ESK_ACK_TYPE_RELEASE && action != ESK_ACK_TYPE_REJECT) {
        reader->err =
            esk_fail(reader->error, ESK_ERR_INVALID, "reason needs the action release or reject");
    }
    /* A refusal would leave the job to fail again, so a long text, such as a stack trace, is cut.
     */
    if (reason.size > ESK_QUEUE_REASON_BYTES_MAX) {
        reason.size = esk_utf8_valid_size(esk_slice(reason.data, ESK_QUEUE_REASON_BYTES_MAX));
        call->has_cut_reason = true;
    }
    call->has_reason |= reason.size > 0;
    return reason;
}

static enum esk_err read_record(struct ack_call *call, const struct esk_json_value *value,
                                struct esk_error *error) {
    /* Allow every field that take returns, so that a client can send a record back unchanged. */
    static const char *const known[] = {"topic",
                                        "partition",
                                        "offset",
                                        "action",
                                        "delivery_count",
                                        "timestamp_ms",
                                        "size_bytes",
                                        "key",
                                        "key_encoding",
                                        "key_bytes",
                                        "value",
                                        "value_encoding",
                                        "value_bytes",
                                        "header_count",
                                        "headers",
                                        "delay_ms",
                                        "reason",
                                        "key_schema_id",
                                        "key_text_bytes",
                                        "key_error",
                                        "value_schema_id",
                                        "value_text_bytes",
                                        "value_error",
                                        "key_schema_message",
                                        "value_schema_message",
                                        nullptr};
    struct eski_body_reader reader = {call->request, value, error, ESK_OK};
    struct named_record *record = &call->records[call->queue_call.item_count];
    struct esk_queue_item *item = &call->queue_call.items[call->queue_call.item_count];
    if (value->type != ESK_JSON_OBJECT) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "must be an object with topic, partition and offset");
    }
    reader.err = esk_body_check("", value, known, error);
    record->topic = eski_body_reader_text(&reader, "topic");
    *item = (struct esk_queue_item){.ranges = &record->range, .range_count = 1};
    item->partition =
        (uint32_t)eski_body_reader_number(&reader, "partition", 0, INT32_MAX, ESKI_REQUIRED);
    uint64_t offset =
        (uint64_t)eski_body_reader_number(&reader, "offset", 0, INT64_MAX - 1, ESKI_REQUIRED);
    unsigned action = read_action(&reader);
    record->range = (struct esk_queue_range){
        offset, offset + 1, .outcome = (uint8_t)(action != 0 ? action : call->queue_call.rest)};
    call->has_taken_records |=
        eski_body_reader_number(&reader, "delivery_count", 0, INT64_MAX, 0) > 0;
    call->renews |= record->range.outcome == ESK_ACK_TYPE_RENEW;
    item->delay = read_delay(call, &reader, record->range.outcome, call->queue_call.rest_delay);
    item->reason = read_reason(call, &reader, record->range.outcome, call->queue_call.rest_reason);
    return reader.err;
}

static enum esk_err read_records(struct ack_call *call, const struct esk_json_value *list,
                                 struct esk_error *error) {
    struct esk_queue_call *queue_call = &call->queue_call;
    struct esk_json_iterator each = esk_json_each(list);
    struct esk_json_value value;
    size_t count = esk_json_count(list);
    if (list->type != ESK_JSON_ARRAY || count > ESK_QUEUE_PENDING_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "records must be an array of at most %d objects",
                        ESK_QUEUE_PENDING_MAX);
    }
    /* An empty list may be a generated client's default, or what a worker's filter has left. So it
     * can stand neither for all records nor for none. */
    if (count == 0 && queue_call->holder != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "records is empty; name at least one record, or leave records out to "
                        "acknowledge the whole lease");
    }
    call->records = esk_arena_alloc_array(&call->request->arena, count + 1, sizeof *call->records);
    queue_call->items =
        esk_arena_alloc_array(&call->request->arena, count + 1, sizeof *queue_call->items);
    if (call->records == nullptr || queue_call->items == nullptr) {
        return esk_request_out_of_memory(error);
    }
    for (; esk_json_next_element(&each, &value); queue_call->item_count++) {
        if (read_record(call, &value, error) != ESK_OK) {
            esk_wrap(error, "records[%zu]", queue_call->item_count);
            return error->code;
        }
    }
    queue_call->rest = ESK_ACK_TYPE_NONE;
    return ESK_OK;
}

/* Workers that know SQS or Pub/Sub extend a lease by sending only its new duration. The response of
 * a take has a lease_ms too, and may be sent back. */
static enum esk_err check_duration(const struct ack_call *call, struct esk_error *error) {
    uint32_t lease_ms = call->queue_call.lock_ms;
    bool is_response =
        call->has_taken_records && (call->taken_ms == 0 || call->taken_ms == lease_ms);
    return lease_ms == 0 || is_response || call->renews
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "lease_ms needs \"action\":\"renew\"; to finish the records instead, "
                          "leave lease_ms out");
}

static enum esk_err read_ack(struct ack_call *call, const struct esk_json_value *body,
                             struct esk_error *error) {
    struct eski_body_reader reader = {call->request, body, error, ESK_OK};
    struct esk_json_value list;
    /* The response of a take that found nothing has no lease. */
    if (esk_body_find(body, "lease", &list) || !esk_body_find(body, "records", &list) ||
        list.type != ESK_JSON_ARRAY || esk_json_count(&list) > 0) {
        read_lease(call, &reader, eski_body_reader_text(&reader, "lease"));
    }
    call->queue_call.lock_ms = (uint32_t)eski_body_reader_number(
        &reader, "lease_ms", ESK_LEASE_MS_MIN, ESK_LEASE_MS_MAX, 0);
    unsigned action = read_action(&reader);
    call->queue_call.rest = action != 0 ? (enum esk_ack_type)action : ESK_ACK_TYPE_ACCEPT;
    call->queue_call.rest_delay = read_delay(call, &reader, action, (struct esk_queue_delay){0});
    call->queue_call.rest_reason = read_reason(call, &reader, action, esk_slice(nullptr, 0));
    if (reader.err == ESK_OK && esk_json_find(body, "records", &list)) {
        reader.err = read_records(call, &list, error);
    } else {
        call->renews = action == ESK_ACK_TYPE_RENEW;
    }
    return reader.err ? reader.err : check_duration(call, error);
}

static enum esk_err allocate_parts(struct eski_acks *acks, size_t count, struct esk_error *error) {
    struct esk_request *request = acks->request;
    if (count == 0) {
        return ESK_OK;
    }
    if (count > 1 && !esk_request_try_charge(request, count * sizeof *acks->parts)) {
        return esk_request_out_of_memory(error);
    }
    acks->parts = esk_arena_alloc_array(&request->arena, count, sizeof *acks->parts);
    acks->allowed.calls =
        esk_arena_alloc_array(&request->arena, count, sizeof(struct esk_queue_call *));
    if (acks->parts == nullptr || acks->allowed.calls == nullptr) {
        return esk_request_out_of_memory(error);
    }
    for (; acks->count < count; acks->count++) {
        acks->parts[acks->count].request = request;
    }
    return ESK_OK;
}

/* Applies the rules that the protocol layer applies to the body of an ack. */
static enum esk_err check_names(const struct esk_request *request,
                                const struct esk_json_value *part, struct esk_error *error) {
    const struct esk_route *route = esk_http_routes;
    while (route->operation != ESK_OPERATION_ACK) {
        route++;
    }
    struct esk_json_iterator fields = esk_json_each(part);
    struct esk_slice name;
    struct esk_json_value value;
    while (esk_json_next_field(&fields, &name, &value)) {
        if (value.type != ESK_JSON_NULL && !esk_name_is_among(name, route->fields) &&
            !esk_name_is_among(name, route->returned) && !esk_request_names_member(request, name)) {
            return esk_name_refuse("field", "", name, route->fields, error);
        }
    }
    return ESK_OK;
}

enum esk_err eski_acks_read(struct eski_acks *acks, const struct esk_json_value *value,
                            struct esk_error *error) {
    const bool is_lease = value->type == ESK_JSON_STRING;
    if (!is_lease &&
        (value->type != ESK_JSON_ARRAY || esk_json_count(value) > ESK_LEASE_ACKS_MAX)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "ack must be a lease, or an array of at most %d objects",
                        ESK_LEASE_ACKS_MAX);
    }
    if (allocate_parts(acks, is_lease ? 1 : esk_json_count(value), error) != ESK_OK) {
        return error->code;
    }
    struct ack_call *call = acks->parts;
    if (is_lease) {
        struct eski_body_reader reader = {.error = &call->queue_call.rpc.error};
        read_lease(call, &reader, value->string);
        call->queue_call.rest = ESK_ACK_TYPE_ACCEPT;
        return ESK_OK;
    }
    struct esk_json_value part;
    for (struct esk_json_iterator each = esk_json_each(value); esk_json_next_element(&each, &part);
         call++) {
        struct esk_error *fault = &call->queue_call.rpc.error;
        enum esk_err err = part.type == ESK_JSON_OBJECT
                               ? check_names(acks->request, &part, fault)
                               : esk_fail(fault, ESK_ERR_INVALID, "must be an object with a lease");
        fault->code = err ? err : read_ack(call, &part, fault);
    }
    return ESK_OK;
}

/* --- Checking the parts --- */

/* Returns whether the coordinator is to get the part. That of an empty take has no lease. */
static bool is_open(const struct ack_call *call) {
    return call->queue_call.rpc.error.code == ESK_OK && call->queue_call.holder != 0;
}

static enum esk_err check_part(struct ack_call *call, struct esk_error *error) {
    struct esk_request *request = call->request;
    struct esk_queue_call *queue_call = &call->queue_call;
    for (size_t i = 0; i < queue_call->item_count; i++) {
        struct esk_topic_view topic;
        if (eski_queue_topic(request, call->records[i].topic, &topic, error) != ESK_OK) {
            return error->code;
        }
        if (queue_call->items[i].partition >= topic.partition_count) {
            return esk_fail(error, ESK_ERR_NOT_FOUND, "records[%zu]: the topic has no partition %u",
                            i, queue_call->items[i].partition);
        }
        queue_call->items[i].topic = esk_partition_group(&topic.groups, 0);
    }
    if (queue_call->lock_ms == 0 && call->taken_ms > 0) {
        queue_call->lock_ms = call->taken_ms | ESK_QUEUE_LOCK_AT_LEAST;
    }
    queue_call->request = (struct esk_group_request){
        request->parameters[0], request->group_access.owner, .admin = request->group_access.admin};
    queue_call->action = call->has_reason  ? ESK_QUEUE_ACK_EXPLAINED
                         : call->has_delay ? ESK_QUEUE_ACK_DELAYED
                                           : ESK_QUEUE_ACK_ALL;
    return call->renews ? esk_lease_check_renewal(request->broker, request->parameters[0], error)
                        : ESK_OK;
}

static void on_access_known(struct eski_lease_access *access) {
    struct eski_acks *acks = ESK_CONTAINER(access, struct eski_acks, access);
    for (size_t i = 0; i < acks->count; i++) {
        struct ack_call *call = &acks->parts[i];
        if (is_open(call) && call->records == nullptr) {
            /* The parts share the items, in which a call notes only a deleted topic. */
            call->queue_call.items = access->items;
            call->queue_call.item_count = access->item_count;
            call->queue_call.rpc.error = access->error;
        }
        if (is_open(call)) {
            acks->allowed.calls[acks->allowed.count++] = &call->queue_call;
        }
    }
    acks->checked(acks);
}

void eski_acks_check(struct eski_acks *acks, void (*checked)(struct eski_acks *acks)) {
    bool has_whole_lease = false, has_cut_reason = false;
    for (size_t i = 0; i < acks->count; i++) {
        struct ack_call *call = &acks->parts[i];
        struct esk_error *error = &call->queue_call.rpc.error;
        error->code = is_open(call) ? check_part(call, error) : error->code;
        has_whole_lease |= is_open(call) && call->records == nullptr;
        has_cut_reason |= is_open(call) && call->has_cut_reason;
    }
    if (has_cut_reason) {
        esk_request_warn(acks->request, "reason was cut to %d bytes", ESK_QUEUE_REASON_BYTES_MAX);
    }
    acks->checked = checked;
    acks->access.request = acks->request;
    acks->access.done = on_access_known;
    if (has_whole_lease && !acks->request->caller.admin) {
        eski_lease_access_load(&acks->access);
    } else {
        on_access_known(&acks->access);
    }
}

/* --- Reporting the results --- */

/* Returns the part's error, or nullptr. */
static const struct esk_error *error_of(struct ack_call *call) {
    struct esk_error *error = &call->queue_call.rpc.error;
    if (is_open(call) && call->records == nullptr && call->queue_call.acknowledged == 0) {
        error->code = call->queue_call.item_count > 0
                          ? eski_lease_refuse(error)
                          : esk_fail(error, ESK_ERR_NOT_HELD,
                                     "the lease holds no records: other workers have taken them, "
                                     "or they were acknowledged or given up");
    }
    return error->code != ESK_OK ? error : nullptr;
}

static void write_result(struct ack_call *call, struct esk_json_writer *writer) {
    const struct esk_error *error = error_of(call);
    esk_json_open_object(writer);
    if (error != nullptr) {
        esk_error_write_part(writer, call->request, error);
    } else {
        esk_json_add_uint64(writer, "acknowledged", call->queue_call.acknowledged);
    }
    esk_json_close_object(writer);
}

void eski_acks_write(struct eski_acks *acks, struct esk_json_writer *writer) {
    esk_json_write_key(writer, "acks");
    esk_json_open_array(writer);
    for (size_t i = 0; i < acks->count; i++) {
        write_result(&acks->parts[i], writer);
    }
    esk_json_close_array(writer);
}

/* --- The route, whose body is a single part --- */

enum esk_err eski_ack_read(struct esk_request *request, const struct esk_json_value *body,
                           struct esk_error *error) {
    struct eski_acks *acks = esk_request_call(request, sizeof *acks);
    enum esk_err err = esk_request_group(request, error);
    err = err ? err : allocate_parts(acks, 1, error);
    return err ? err : read_ack(acks->parts, body, error);
}

static void on_acknowledged(struct esk_rpc *rpc, enum esk_err err) {
    struct ack_call *call = ESK_CONTAINER(rpc, struct ack_call, queue_call.rpc);
    rpc->error.code = err;
    if (error_of(call) != nullptr) {
        esk_respond_error(call->request, rpc->error.code, &rpc->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(call->request);
    write_result(call, &writer);
    esk_respond(call->request, 200);
}

static void on_checked(struct eski_acks *acks) {
    struct esk_queue_call *queue_call = &acks->parts->queue_call;
    if (acks->allowed.count == 0) {
        on_acknowledged(&queue_call->rpc, queue_call->rpc.error.code);
        return;
    }
    queue_call->rpc.done = on_acknowledged;
    esk_broker_queue_call(acks->request->broker, queue_call);
}

void eski_ack_run(struct esk_request *request) {
    eski_acks_check(esk_request_call(request, sizeof(struct eski_acks)), on_checked);
}
