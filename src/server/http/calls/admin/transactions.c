/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list, describe and abort transactions. */
#include "broker/transactions/transactions.h"
#include "broker/transactions/orphans.h"
#include "server/http/calls/calls_private.h"

#include "wire/http/target.h"

static const char *const phase_names[ESK_TRANSACTION_PHASES] = {
    "empty", "ongoing", "committing", "aborting", "committed", "aborted",
};

struct transactions_call {
    struct esk_request *request;
    struct esk_arena arena;
    struct esk_transaction_listing listing;
    struct esk_orphan_listing orphans;
    struct esk_transaction_request abort_request;
    struct esk_query_parameter serial;
};

static void write_state(struct esk_json_writer *writer, const struct esk_transaction_view *view) {
    char key_id[ESK_KEY_ID_BYTES];
    esk_json_write_key(writer, "transactional_id");
    esk_json_write_string(writer, view->id);
    esk_json_add_text(writer, "state", phase_names[view->state.phase]);
    esk_json_write_key(writer, "open_ms");
    if (esk_transaction_is_open(view->state.phase)) {
        esk_json_write_uint64(writer, view->age_ms);
    } else {
        esk_json_write_null(writer);
    }
    esk_json_add_uint64(writer, "timeout_ms", view->state.timeout_ms);
    esk_json_add_uint64(writer, "producer_id", (uint64_t)view->state.producer.id);
    esk_json_add_uint64(writer, "epoch", (uint64_t)view->state.producer.epoch);
    esk_json_add_uint64(writer, "serial", view->state.serial);
    esk_json_write_key(writer, "key_id");
    if (view->state.owner != 0 && view->state.owner != ESK_OWNER_ACLS) {
        esk_key_id_format(view->state.owner, key_id);
        esk_json_write_text(writer, key_id);
    } else {
        esk_json_write_null(writer);
    }
}

/* Writes an orphaned transaction, which is open in a partition but not at any coordinator. It has
 * the same fields as in write_state, plus its topic and partition. */
static void write_orphan(struct esk_json_writer *writer, const struct esk_broker_shard *shard,
                         const struct esk_orphan *orphan) {
    uint32_t partition;
    const char *topic = esk_broker_orphan_topic(shard, orphan->group_id, &partition);
    esk_json_write_key(writer, "transactional_id");
    esk_json_write_null(writer);
    esk_json_add_text(writer, "state", "orphaned");
    esk_json_add_uint64(writer, "open_ms", orphan->age_ms);
    esk_json_add_uint64(writer, "timeout_ms",
                        esk_broker_shard_options(shard)->transaction_timeout_ms_max);
    esk_json_add_uint64(writer, "producer_id", orphan->producer_id);
    esk_json_add_uint64(writer, "epoch", (uint64_t)orphan->epoch);
    esk_json_write_key(writer, "key_id");
    esk_json_write_null(writer);
    if (topic != nullptr) {
        esk_json_add_text(writer, "topic", topic);
        esk_json_add_uint64(writer, "partition", partition);
    }
}

static void write_topics(struct esk_json_writer *writer, struct esk_transaction_topics found) {
    esk_json_write_key(writer, "has_offsets");
    esk_json_write_bool(writer, found.has_offsets);
    esk_json_write_key(writer, "topics");
    esk_json_open_array(writer);
    for (size_t t = 0; t < found.count; t++) {
        esk_json_open_object(writer);
        esk_json_write_key(writer, "topic");
        esk_json_write_string(writer, found.topics[t].name);
        esk_json_write_key(writer, "partitions");
        esk_json_open_array(writer);
        for (int32_t p = 0; p < found.topics[t].partition_count; p++) {
            esk_json_write_int64(writer, found.topics[t].partitions[p]);
        }
        esk_json_close_array(writer);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void refuse_unknown_id(struct esk_request *request) {
    esk_respond_error_text(
        request, ESK_ERR_NOT_FOUND,
        "no producer has used this transactional id; esk txn list --all shows the ids");
}

/* --- Listing and describing transactions --- */

static bool fill_list(struct esk_request *request, struct esk_buffer *out) {
    const struct transactions_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "transactions");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < call->listing.count + call->orphans.count) {
        size_t at = request->position++;
        esk_json_open_object(&writer);
        if (at < call->listing.count) {
            write_state(&writer, &call->listing.views[at]);
        } else {
            write_orphan(&writer, request->broker,
                         &call->orphans.orphans[at - call->listing.count]);
        }
        esk_json_close_object(&writer);
        /* Keep room for an escaped id. */
        if (out->size + (size_t)7 * ESK_TRANSACTIONAL_ID_BYTES_MAX > ESK_FILL_BYTES) {
            return false;
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void on_orphans_listed(struct esk_orphan_listing *orphans) {
    esk_respond_fill(ESK_CONTAINER(orphans, struct transactions_call, orphans)->request, fill_list);
}

static void on_listed(struct esk_transaction_listing *listing, enum esk_err err) {
    struct transactions_call *call = ESK_CONTAINER(listing, struct transactions_call, listing);
    struct esk_request *request = call->request;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &listing->rpc.error);
    } else if (listing->id.data == nullptr) {
        call->orphans =
            (struct esk_orphan_listing){.arena = &call->arena, .done = on_orphans_listed};
        esk_broker_list_orphans(request->broker, &call->orphans);
    } else if (listing->count == 0) {
        refuse_unknown_id(request);
    } else {
        struct esk_json_writer writer = esk_respond_begin(request);
        esk_json_open_object(&writer);
        write_state(&writer, listing->views);
        write_topics(&writer, esk_broker_transaction_topics(request->broker, &listing->views->state,
                                                            listing->arena));
        esk_json_close_object(&writer);
        esk_respond(request, 200);
    }
}

static void free_views(struct esk_request *request) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->arena);
}

enum esk_err eski_transaction_list_read(struct esk_request *request, const struct esk_json_value *,
                                        struct esk_error *error) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter state = {
        .name = "state", .is_text = true, .text = esk_slice_text("open")};
    enum esk_err err = esk_query_read(request, &state, 1, error);
    call->listing.only_open = esk_slice_equal(state.text, esk_slice_text("open"));
    if (err == ESK_OK && !call->listing.only_open &&
        !esk_slice_equal(state.text, esk_slice_text("all"))) {
        return esk_fail(error, ESK_ERR_INVALID, "state must be open or all");
    }
    return err;
}

void eski_transaction_list_run(struct esk_request *request) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    request->clean = free_views;
    call->listing.arena = &call->arena;
    call->listing.done = on_listed;
    esk_broker_transaction_list(request->broker, &call->listing);
}

enum esk_err eski_transactional_id_read(struct esk_request *request, const struct esk_json_value *,
                                        struct esk_error *error) {
    struct esk_slice *id = &request->parameters[0];
    if (!esk_http_percent_decode(*id, &request->arena, id)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the path has a malformed percent sign; %% needs two hex digits, as in %%25");
    }
    return esk_transactional_id_check(*id, error);
}

void eski_transaction_describe_run(struct esk_request *request) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    call->listing.id = request->parameters[0];
    eski_transaction_list_run(request);
}

/* --- Aborting a transaction --- */

enum esk_err eski_transaction_abort_read(struct esk_request *request,
                                         const struct esk_json_value *body,
                                         struct esk_error *error) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    call->serial = (struct esk_query_parameter){.name = "serial", .high = INT64_MAX};
    enum esk_err err = esk_query_read(request, &call->serial, 1, error);
    return err ? err : eski_transactional_id_read(request, body, error);
}

static void on_aborted(struct esk_rpc *rpc, enum esk_err err) {
    struct transactions_call *call =
        ESK_CONTAINER(rpc, struct transactions_call, abort_request.rpc);
    struct esk_request *request = call->request;
    if (err == ESK_OK) {
        esk_respond_empty(request);
    } else if (err == ESK_ERR_NOT_FOUND) {
        refuse_unknown_id(request);
    } else if (err == ESK_ERR_TRANSACTION_STATE) {
        esk_respond_error_text(request, err,
                               call->serial.is_given
                                   ? "that transaction has ended, and nothing was aborted"
                                   : "this transactional id has no ongoing transaction");
    } else {
        esk_respond_error(request, err, &rpc->error);
    }
}

void eski_transaction_abort_run(struct esk_request *request) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    request->target = request->parameters[0];
    if (esk_request_refuse_if_denied(request, ESK_ACL_WRITE, ESK_RESOURCE_TRANSACTIONAL_ID,
                                     request->target)) {
        return;
    }
    call->abort_request = (struct esk_transaction_request){
        .rpc.done = on_aborted,
        .id = request->parameters[0],
        .command = {.action = call->serial.is_given ? ESK_TRANSACTION_CANCEL_NAMED
                                                    : ESK_TRANSACTION_CANCEL,
                    .admin = true,
                    .producer = {-1, -1},
                    .serial = (uint64_t)call->serial.number},
    };
    esk_broker_transact(request->broker, &call->abort_request);
}
