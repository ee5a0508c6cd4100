/* SPDX-License-Identifier: Apache-2.0 */
/* The route that lists the client connections of all nodes. */
#include "broker/report/connections.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

#define LIMIT_DEFAULT 1000

struct connections_call {
    struct esk_request *request;
    struct esk_connection_listing listing;
};

/* Returns a rate in whole units per second. Rounding up keeps a slow client distinct from an idle
 * one. */
static uint64_t rate_of(const struct esk_connection_row *row, unsigned traffic) {
    return (row->per_1000_s[traffic] + 999) / 1000;
}

static void write_row(struct esk_json_writer *writer, const void *rows, size_t index) {
    const struct esk_connection_row *row = (const struct esk_connection_row *)rows + index;
    ESK_WRITE(writer, connection,
              {.node = row->node,
               .user = esk_text_if_any(row->texts[ESK_CONNECTION_USER]),
               .client_id = esk_text_if_any(row->texts[ESK_CONNECTION_CLIENT_ID]),
               .software = esk_text_if_any(row->texts[ESK_CONNECTION_SOFTWARE]),
               .address = esk_text_if_any(row->texts[ESK_CONNECTION_ADDRESS]),
               .protocol = row->texts[ESK_CONNECTION_PROTOCOL],
               .listener = esk_text_if_any(row->texts[ESK_CONNECTION_LISTENER]),
               .port = row->port,
               .tls = row->is_tls,
               .open_ms = row->open_ms,
               .idle_ms = row->idle_ms,
               .requests = row->totals[ESK_TRAFFIC_REQUESTS],
               .bytes_received = row->totals[ESK_TRAFFIC_BYTES_RECEIVED],
               .bytes_sent = row->totals[ESK_TRAFFIC_BYTES_SENT],
               .requests_per_sec = rate_of(row, ESK_TRAFFIC_REQUESTS),
               .bytes_received_per_sec = rate_of(row, ESK_TRAFFIC_BYTES_RECEIVED),
               .bytes_sent_per_sec = rate_of(row, ESK_TRAFFIC_BYTES_SENT)});
}

static void on_listed(struct esk_connection_listing *listing) {
    struct esk_request *request = ESK_CONTAINER(listing, struct connections_call, listing)->request;
    ESK_RESPOND_IN_PIECES(request, 200, connection_list_response,
                          {.total = listing->total,
                           .nodes_missed = eski_nodes(&listing->missed),
                           .connections = {write_row, listing->rows, listing->count}});
}

static void free_rows(struct esk_request *request) {
    struct connections_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->listing.arena);
}

void eski_connection_list_run(struct esk_request *request) {
    struct connections_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_connection_list *input = esk_input_connection_list(request);
    static_assert(ESK_INPUT_CONNECTION_LIST_LIMIT_MAX == ESK_CONNECTION_ROWS_MAX);
    call->listing.query = (struct esk_connection_query){
        .texts = {[ESK_CONNECTION_USER] = input->user,
                  [ESK_CONNECTION_CLIENT_ID] = input->client_id,
                  [ESK_CONNECTION_SOFTWARE] = input->software,
                  [ESK_CONNECTION_ADDRESS] = input->address,
                  [ESK_CONNECTION_PROTOCOL] = input->protocol,
                  [ESK_CONNECTION_LISTENER] = input->listener},
        .limit = input->has_limit ? input->limit : LIMIT_DEFAULT,
    };
    request->clean = free_rows;
    call->listing.done = on_listed;
    esk_broker_list_connections(request->broker, &call->listing);
}
