/* SPDX-License-Identifier: Apache-2.0 */
/* The route that shows the accounts of the clients of all nodes. */
#include "broker/report/clients/advice.h"
#include "broker/report/clients/listing.h"
#include "broker/report/problems.h"
#include "model/client_remedies.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

#define LIMIT_DEFAULT 100

struct clients_call {
    struct esk_request *request;
    struct esk_clients_listing listing;
    struct esk_buffer id, throttling, words, remedy; /* Scratch space for the texts of one row. */
};

/* The context of the arrays in one row. */
struct client {
    struct clients_call *call;
    const struct esk_clients_row *row;
    uint64_t refusals;
};

static void write_error(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct client *client = context;
    const struct esk_clients_error_row *error = &client->row->errors[index];
    struct clients_call *call = client->call;
    if (!call->listing.query.with_topics && (index > 0 || error->is_transient)) {
        return;
    }
    call->words.size = call->remedy.size = 0;
    esk_clients_explain_error(&call->words, client->row, error);
    esk_clients_advise_on_error(&call->remedy, client->row, error);
    ESK_WRITE(writer, client_error,
              {.kind = esk_text(error->kind),
               .topic = esk_text_if_any(error->topic),
               .group = esk_text_if_any(error->group),
               .operation = esk_text(error->operation),
               .client_id = esk_text_if_any(error->client_id),
               .transient = error->is_transient,
               .count = error->count,
               .records = error->records,
               .last_ms = error->last_ms,
               .explanation = esk_text_if_any(esk_problem_text(&call->words)),
               .remedy = esk_text(esk_problem_text(&call->remedy))});
}

static void write_topics(struct esk_json_writer *writer, const void *context, size_t) {
    const struct esk_clients_row *row = context;
    for (size_t i = 0; i < row->topic_count; i++) {
        const struct esk_clients_amount *flows = row->topics[i].flows;
        ESK_WRITE(writer, client_topic,
                  {.topic = esk_text(row->topics[i].name),
                   .bytes_produced = flows[ESK_CLIENTS_PRODUCED].total,
                   .bytes_produced_per_sec = esk_clients_rate(row, flows[ESK_CLIENTS_PRODUCED]),
                   .bytes_consumed = flows[ESK_CLIENTS_CONSUMED].total,
                   .bytes_consumed_per_sec = esk_clients_rate(row, flows[ESK_CLIENTS_CONSUMED])});
    }
}

static void write_remarks(struct esk_json_writer *writer, const void *context, size_t) {
    const struct client *client = context;
    struct clients_call *call = client->call;
    const struct esk_unreached_list own =
        esk_unreached_of_row(call->listing.unreached, client->row);
    const char *known_bug = esk_client_software_remark(client->row->software);
    if (known_bug != nullptr) {
        esk_json_write_text(writer, known_bug);
    }
    for (size_t i = 0; i < own.count; i++) {
        if (client->refusals > 0 && !own.items[i].is_warning) {
            continue; /* The refusal explains why the client has had no work for that node. */
        }
        call->words.size = 0;
        esk_unreached_explain(&call->words, &own.items[i]);
        esk_json_write_text(writer, esk_problem_text(&call->words));
    }
}

static void write_row(struct esk_json_writer *writer, const void *request, size_t index) {
    struct clients_call *call = ((const struct esk_request *)request)->call;
    const struct esk_clients_row *row = &call->listing.clients.rows[index];
    const struct esk_clients_amount *traffic = row->traffic;
    struct client client = {.call = call, .row = row};
    for (size_t i = 0; i < row->error_count; i++) {
        client.refusals += row->errors[i].is_transient ? 0 : row->errors[i].count;
    }
    call->id.size = call->throttling.size = 0;
    esk_clients_append_id(&call->id, row);
    if (row->throttle_reason[0] != '\0') {
        esk_clients_explain_throttling(&call->throttling, row);
    }
    ESK_WRITE(writer, client,
              {.client_id = esk_text_if_any(esk_problem_text(&call->id)),
               .user = esk_text_if_any(row->user),
               .address = esk_text(row->address),
               .protocol = row->protocol,
               .software = esk_text_if_any(row->software),
               .idle_ms = row->idle_ms,
               .requests = traffic[ESK_TRAFFIC_REQUESTS].total,
               .requests_per_sec = esk_clients_rate(row, traffic[ESK_TRAFFIC_REQUESTS]),
               .bytes_received = traffic[ESK_TRAFFIC_BYTES_RECEIVED].total,
               .bytes_received_per_sec = esk_clients_rate(row, traffic[ESK_TRAFFIC_BYTES_RECEIVED]),
               .bytes_sent = traffic[ESK_TRAFFIC_BYTES_SENT].total,
               .bytes_sent_per_sec = esk_clients_rate(row, traffic[ESK_TRAFFIC_BYTES_SENT]),
               .throttled_ms = row->throttled_ms.total,
               .throttling = esk_text_if_any(esk_problem_text(&call->throttling)),
               .errors = {write_error, &client, row->error_count},
               .refusals = client.refusals,
               .remarks = {write_remarks, &client, 1},
               .topics = {write_topics, row, call->listing.query.with_topics}});
}

static void on_listed(struct esk_clients_listing *listing) {
    struct esk_request *request = ESK_CONTAINER(listing, struct clients_call, listing)->request;
    ESK_RESPOND_IN_PIECES(request, 200, client_list_response,
                          {.truncated = listing->clients.is_truncated,
                           .nodes_missed = eski_nodes(&listing->missed),
                           .clients = {write_row, request, listing->clients.count}});
}

static void free_rows(struct esk_request *request) {
    struct clients_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->listing.arena);
    esk_buffer_fini(&call->id);
    esk_buffer_fini(&call->throttling);
    esk_buffer_fini(&call->words);
    esk_buffer_fini(&call->remedy);
}

void eski_client_list_run(struct esk_request *request) {
    struct clients_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_client_list *input = esk_input_client_list(request);
    static_assert(ESK_INPUT_CLIENT_LIST_LIMIT_MAX == ESK_CLIENTS_ROWS_MAX);
    call->listing.query = (struct esk_clients_query){
        .filters = {[ESK_CLIENTS_USER] = input->user,
                    [ESK_CLIENTS_ID] = input->client_id,
                    [ESK_CLIENTS_ADDRESS] = input->address,
                    [ESK_CLIENTS_ERROR_TOPIC] = input->topic,
                    [ESK_CLIENTS_ERROR_GROUP] = input->group},
        .with_topics = input->details,
        .limit = input->has_limit ? input->limit : LIMIT_DEFAULT,
    };
    request->clean = free_rows;
    call->listing.done = on_listed;
    esk_broker_list_clients(request->broker, &call->listing);
}
