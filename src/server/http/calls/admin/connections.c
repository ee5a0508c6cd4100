/* SPDX-License-Identifier: Apache-2.0 */
/* The route that lists the client connections of all nodes. */
#include "broker/report/connections.h"
#include "server/http/calls/calls_private.h"

#define LIMIT_DEFAULT 1000
#define ROW_BYTES_MAX 16384 /* The most JSON of one row, if every character is escaped. */

/* The names of the fields, which are also the query parameters that filter the list. */
static const char *const text_names[ESK_CONNECTION_TEXT_COUNT] = {
    [ESK_CONNECTION_USER] = "user",         [ESK_CONNECTION_CLIENT_ID] = "client_id",
    [ESK_CONNECTION_SOFTWARE] = "software", [ESK_CONNECTION_ADDRESS] = "address",
    [ESK_CONNECTION_PROTOCOL] = "protocol", [ESK_CONNECTION_LISTENER] = "listener",
};

struct connections_call {
    struct esk_request *request;
    struct esk_connection_listing listing;
};

/* Writes a rate in whole units per second. Rounding up keeps a slow client distinct from an idle
 * one. */
static void write_rate(struct esk_json_writer *writer, const char *name, uint64_t per_1000_s) {
    esk_json_add_uint64(writer, name, (per_1000_s + 999) / 1000);
}

static void write_row(struct esk_json_writer *writer, const struct esk_connection_row *row) {
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "node", row->node);
    for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
        esk_json_write_key(writer, text_names[t]);
        if (row->texts[t][0] != '\0') {
            esk_json_write_text(writer, row->texts[t]);
        } else {
            esk_json_write_null(writer);
        }
    }
    esk_json_add_uint64(writer, "port", row->port);
    esk_json_write_key(writer, "tls");
    esk_json_write_bool(writer, row->is_tls);
    esk_json_add_uint64(writer, "open_ms", row->open_ms);
    esk_json_add_uint64(writer, "idle_ms", row->idle_ms);
    esk_json_add_uint64(writer, "requests", row->totals[ESK_TRAFFIC_REQUESTS]);
    esk_json_add_uint64(writer, "bytes_received", row->totals[ESK_TRAFFIC_BYTES_RECEIVED]);
    esk_json_add_uint64(writer, "bytes_sent", row->totals[ESK_TRAFFIC_BYTES_SENT]);
    write_rate(writer, "requests_per_sec", row->per_1000_s[ESK_TRAFFIC_REQUESTS]);
    write_rate(writer, "bytes_received_per_sec", row->per_1000_s[ESK_TRAFFIC_BYTES_RECEIVED]);
    write_rate(writer, "bytes_sent_per_sec", row->per_1000_s[ESK_TRAFFIC_BYTES_SENT]);
    esk_json_close_object(writer);
}

static bool fill_list(struct esk_request *request, struct esk_buffer *out) {
    const struct connections_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_add_uint64(&writer, "total", call->listing.total);
        eski_write_nodes(&writer, "nodes_missed", &call->listing.missed);
        esk_json_write_key(&writer, "connections");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < call->listing.count) {
        write_row(&writer, &call->listing.rows[request->position++]);
        if (out->size + ROW_BYTES_MAX > ESK_FILL_BYTES) {
            return false;
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void on_listed(struct esk_connection_listing *listing) {
    esk_respond_fill(ESK_CONTAINER(listing, struct connections_call, listing)->request, fill_list);
}

static void free_rows(struct esk_request *request) {
    struct connections_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->listing.arena);
}

enum esk_err eski_connection_list_read(struct esk_request *request, const struct esk_json_value *,
                                       struct esk_error *error) {
    struct connections_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter parameters[ESK_CONNECTION_TEXT_COUNT + 1] = {
        [ESK_CONNECTION_TEXT_COUNT] = {
            .name = "limit", .low = 1, .high = ESK_CONNECTION_ROWS_MAX, .number = LIMIT_DEFAULT}};
    for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
        parameters[t] = (struct esk_query_parameter){.name = text_names[t], .is_text = true};
    }
    enum esk_err err = esk_query_read(request, parameters, ESK_CONNECTION_TEXT_COUNT + 1, error);
    for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
        call->listing.query.texts[t] = parameters[t].text;
    }
    call->listing.query.limit = (uint32_t)parameters[ESK_CONNECTION_TEXT_COUNT].number;
    return err;
}

void eski_connection_list_run(struct esk_request *request) {
    struct connections_call *call = esk_request_call(request, sizeof *call);
    request->clean = free_rows;
    call->listing.done = on_listed;
    esk_broker_list_connections(request->broker, &call->listing);
}
