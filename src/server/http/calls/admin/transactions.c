/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list, describe and abort transactions. */
#include "broker/transactions/transactions.h"
#include "broker/transactions/orphans.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

static const char *const phase_names[ESK_TRANSACTION_PHASES] = {
    "empty", "ongoing", "committing", "aborting", "committed", "aborted",
};

struct transactions_call {
    struct esk_request *request;
    struct esk_arena arena;
    struct esk_transaction_listing listing;
    struct esk_orphan_listing orphans;
    struct esk_transaction_request abort_request;
};

static struct esk_output_transaction transaction_of(const struct esk_transaction_view *view,
                                                    char key_id[ESK_KEY_ID_BYTES]) {
    return (struct esk_output_transaction){
        .transactional_id = view->id,
        .state = phase_names[view->state.phase],
        .open_ms = {esk_transaction_is_open(view->state.phase), view->age_ms},
        .timeout_ms = view->state.timeout_ms,
        .producer_id = view->state.producer.id,
        .epoch = view->state.producer.epoch,
        .serial = {true, view->state.serial},
        .key_id = eski_key_id(view->state.owner != ESK_OWNER_ACLS ? view->state.owner : 0, key_id),
    };
}

/* Writes an orphaned transaction, which is open in a partition but not at any coordinator. */
static void write_orphan(struct esk_json_writer *writer, const struct esk_broker_shard *shard,
                         const struct esk_orphan *orphan) {
    uint32_t partition = 0;
    const char *topic = esk_broker_orphan_topic(shard, orphan->group_id, &partition);
    ESK_WRITE(writer, transaction,
              {.state = "orphaned",
               .open_ms = {true, orphan->age_ms},
               .timeout_ms = esk_broker_shard_options(shard)->transaction_timeout_ms_max,
               .producer_id = orphan->producer_id,
               .epoch = orphan->epoch,
               .topic = esk_text(topic),
               .partition = {topic != nullptr, partition}});
}

static void write_topic(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_transaction_topics *found = context;
    ESK_WRITE(writer, transaction_topic,
              {.topic = found->topics[index].name,
               .partitions = eski_numbers(found->topics[index].partitions,
                                          found->topics[index].partition_count)});
}

static void refuse_unknown_id(struct esk_request *request) {
    esk_respond_error_text(
        request, ESK_ERR_NOT_FOUND,
        "no producer has used this transactional id; esk txn list --all shows the ids");
}

/* --- Listing and describing transactions --- */

static void write_transaction(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct transactions_call *call = context;
    char key_id[ESK_KEY_ID_BYTES];
    if (index < call->listing.count) {
        ESK_WRITE(writer, transaction, transaction_of(&call->listing.views[index], key_id));
    } else {
        write_orphan(writer, call->request->broker,
                     &call->orphans.orphans[index - call->listing.count]);
    }
}

static void on_orphans_listed(struct esk_orphan_listing *orphans) {
    struct transactions_call *call = ESK_CONTAINER(orphans, struct transactions_call, orphans);
    ESK_RESPOND_IN_PIECES(
        call->request, 200, transaction_list_response,
        {.transactions = {write_transaction, call, call->listing.count + orphans->count}});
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
        char key_id[ESK_KEY_ID_BYTES];
        const struct esk_transaction_topics found =
            esk_broker_transaction_topics(request->broker, &listing->views->state, listing->arena);
        ESK_RESPOND(request, 200, transaction_describe_response,
                    {.transaction = transaction_of(listing->views, key_id),
                     .has_offsets = found.has_offsets,
                     .topics = {write_topic, &found, found.count}});
    }
}

static void free_views(struct esk_request *request) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->arena);
}

/* `id` is absent for all ids. */
static void list(struct esk_request *request, struct esk_slice id, bool only_open) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    request->clean = free_views;
    call->listing.id = id;
    call->listing.only_open = only_open;
    call->listing.arena = &call->arena;
    call->listing.done = on_listed;
    esk_broker_transaction_list(request->broker, &call->listing);
}

void eski_transaction_list_run(struct esk_request *request) {
    list(request, esk_text(nullptr),
         esk_input_transaction_list(request)->state != ESK_INPUT_TRANSACTION_LIST_STATE_ALL);
}

enum esk_err eski_transaction_describe_prepare(struct esk_request *request,
                                               struct esk_error *error) {
    return esk_transactional_id_check(esk_input_transaction_describe(request)->id, error);
}

void eski_transaction_describe_run(struct esk_request *request) {
    list(request, esk_input_transaction_describe(request)->id, false);
}

/* --- Aborting a transaction --- */

enum esk_err eski_transaction_abort_prepare(struct esk_request *request, struct esk_error *error) {
    return esk_transactional_id_check(esk_input_transaction_abort(request)->id, error);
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
                               esk_input_transaction_abort(request)->has_serial
                                   ? "that transaction has ended, and nothing was aborted"
                                   : "this transactional id has no ongoing transaction");
    } else {
        esk_respond_error(request, err, &rpc->error);
    }
}

void eski_transaction_abort_run(struct esk_request *request) {
    struct transactions_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_transaction_abort *input = esk_input_transaction_abort(request);
    request->target = input->id;
    if (esk_request_refuse_if_denied(request, ESK_ACL_WRITE, ESK_RESOURCE_TRANSACTIONAL_ID,
                                     request->target)) {
        return;
    }
    call->abort_request = (struct esk_transaction_request){
        .rpc.done = on_aborted,
        .id = input->id,
        .command = {.action =
                        input->has_serial ? ESK_TRANSACTION_CANCEL_NAMED : ESK_TRANSACTION_CANCEL,
                    .admin = true,
                    .producer = {-1, -1},
                    .serial = input->serial},
    };
    esk_broker_transact(request->broker, &call->abort_request);
}
