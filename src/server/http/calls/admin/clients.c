/* SPDX-License-Identifier: Apache-2.0 */
/* The route that shows the accounts of the clients of all nodes. */
#include "broker/report/clients/advice.h"
#include "broker/report/clients/listing.h"
#include "broker/report/problems.h"
#include "model/client_remedies.h"
#include "server/http/calls/calls_private.h"

#define LIMIT_DEFAULT 100

enum { DETAILS = ESK_CLIENTS_FILTER_COUNT, LIMIT, PARAMETER_COUNT };

struct clients_call {
    struct esk_request *request;
    struct esk_clients_listing listing;
    struct esk_buffer words; /* Scratch space for one text. */
};

/* Writes the scratch text, and empties it. */
static void write_words(struct clients_call *call, struct esk_json_writer *writer,
                        const char *name) {
    esk_json_add_text_or_null(writer, name, esk_problem_text(&call->words));
    call->words.size = 0;
}

static void write_error(struct clients_call *call, struct esk_json_writer *writer,
                        const struct esk_clients_row *row,
                        const struct esk_clients_error_row *error) {
    esk_json_open_object(writer);
    esk_json_add_text(writer, "kind", error->kind);
    esk_json_add_text_or_null(writer, "topic", error->topic);
    esk_json_add_text_or_null(writer, "group", error->group);
    esk_json_add_text(writer, "operation", error->operation);
    esk_json_add_text_or_null(writer, "client_id", error->client_id);
    esk_json_write_key(writer, "transient");
    esk_json_write_bool(writer, error->is_transient);
    esk_json_add_uint64(writer, "count", error->count);
    esk_json_add_uint64(writer, "records", error->records);
    esk_json_add_uint64(writer, "last_ms", error->last_ms);
    esk_clients_explain_error(&call->words, row, error);
    write_words(call, writer, "explanation");
    esk_clients_advise_on_error(&call->words, row, error);
    esk_json_add_text(writer, "remedy", esk_problem_text(&call->words));
    call->words.size = 0;
    esk_json_close_object(writer);
}

static void write_amount(struct esk_json_writer *writer, const struct esk_clients_row *row,
                         const char *const names[2], struct esk_clients_amount amount) {
    esk_json_add_uint64(writer, names[0], amount.total);
    esk_json_add_uint64(writer, names[1], esk_clients_rate(row, amount));
}

static void write_topics(struct esk_json_writer *writer, const struct esk_clients_row *row) {
    static const char *const names[ESK_CLIENTS_FLOW_COUNT][2] = {
        [ESK_CLIENTS_PRODUCED] = {"bytes_produced", "bytes_produced_per_sec"},
        [ESK_CLIENTS_CONSUMED] = {"bytes_consumed", "bytes_consumed_per_sec"},
    };
    esk_json_write_key(writer, "topics");
    esk_json_open_array(writer);
    for (size_t i = 0; i < row->topic_count; i++) {
        esk_json_open_object(writer);
        esk_json_add_text(writer, "topic", row->topics[i].name);
        for (unsigned f = 0; f < ESK_CLIENTS_FLOW_COUNT; f++) {
            write_amount(writer, row, names[f], row->topics[i].flows[f]);
        }
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_remarks(struct clients_call *call, struct esk_json_writer *writer,
                          const struct esk_clients_row *row, bool is_refused) {
    const struct esk_unreached_list own = esk_unreached_of_row(call->listing.unreached, row);
    esk_json_write_key(writer, "remarks");
    esk_json_open_array(writer);
    const char *known_bug = esk_client_software_remark(row->software);
    if (known_bug != nullptr) {
        esk_json_write_text(writer, known_bug);
    }
    for (size_t i = 0; i < own.count; i++) {
        if (is_refused && !own.items[i].is_warning) {
            continue; /* The refusal explains why the client has had no work for that node. */
        }
        esk_unreached_explain(&call->words, &own.items[i]);
        esk_json_write_text(writer, esk_problem_text(&call->words));
        call->words.size = 0;
    }
    esk_json_close_array(writer);
}

static void write_row(struct clients_call *call, struct esk_json_writer *writer,
                      const struct esk_clients_row *row) {
    static const char *const names[ESK_TRAFFIC_COUNT][2] = {
        [ESK_TRAFFIC_REQUESTS] = {"requests", "requests_per_sec"},
        [ESK_TRAFFIC_BYTES_RECEIVED] = {"bytes_received", "bytes_received_per_sec"},
        [ESK_TRAFFIC_BYTES_SENT] = {"bytes_sent", "bytes_sent_per_sec"},
    };
    bool has_details = call->listing.query.with_topics;
    uint64_t refusals = 0;
    esk_json_open_object(writer);
    esk_clients_append_id(&call->words, row);
    write_words(call, writer, "client_id");
    esk_json_add_text_or_null(writer, "user", row->user);
    esk_json_add_text(writer, "address", row->address);
    esk_json_add_text(writer, "protocol", row->protocol);
    esk_json_add_text_or_null(writer, "software", row->software);
    esk_json_add_uint64(writer, "idle_ms", row->idle_ms);
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        write_amount(writer, row, names[t], row->traffic[t]);
    }
    esk_json_add_uint64(writer, "throttled_ms", row->throttled_ms.total);
    if (row->throttle_reason[0] != '\0') {
        esk_clients_explain_throttling(&call->words, row);
    }
    write_words(call, writer, "throttling");
    esk_json_write_key(writer, "errors");
    esk_json_open_array(writer);
    for (size_t i = 0; i < row->error_count; i++) {
        refusals += row->errors[i].is_transient ? 0 : row->errors[i].count;
        if (has_details || (i == 0 && !row->errors[i].is_transient)) {
            write_error(call, writer, row, &row->errors[i]);
        }
    }
    esk_json_close_array(writer);
    esk_json_add_uint64(writer, "refusals", refusals);
    write_remarks(call, writer, row, refusals > 0);
    if (has_details) {
        write_topics(writer, row);
    }
    esk_json_close_object(writer);
}

static bool fill_list(struct esk_request *request, struct esk_buffer *out) {
    struct clients_call *call = esk_request_call(request, sizeof *call);
    const struct esk_clients_rows *clients = &call->listing.clients;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "truncated");
        esk_json_write_bool(&writer, clients->is_truncated);
        eski_write_nodes(&writer, "nodes_missed", &call->listing.missed);
        esk_json_write_key(&writer, "clients");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < clients->count) {
        write_row(call, &writer, &clients->rows[request->position++]);
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void on_listed(struct esk_clients_listing *listing) {
    esk_respond_fill(ESK_CONTAINER(listing, struct clients_call, listing)->request, fill_list);
}

static void free_rows(struct esk_request *request) {
    struct clients_call *call = esk_request_call(request, sizeof *call);
    esk_arena_fini(&call->listing.arena);
    esk_buffer_fini(&call->words);
}

enum esk_err eski_client_list_read(struct esk_request *request, const struct esk_json_value *,
                                   struct esk_error *error) {
    struct clients_call *call = esk_request_call(request, sizeof *call);
    struct esk_clients_query *query = &call->listing.query;
    struct esk_query_parameter given[PARAMETER_COUNT] = {
        [ESK_CLIENTS_USER] = {.name = "user", .is_text = true},
        [ESK_CLIENTS_ID] = {.name = "client_id", .is_text = true},
        [ESK_CLIENTS_ADDRESS] = {.name = "address", .is_text = true},
        [ESK_CLIENTS_ERROR_TOPIC] = {.name = "topic", .is_text = true},
        [ESK_CLIENTS_ERROR_GROUP] = {.name = "group", .is_text = true},
        [DETAILS] = {.name = "details", .high = 1},
        [LIMIT] = {.name = "limit",
                   .low = 1,
                   .high = ESK_CLIENTS_ROWS_MAX,
                   .number = LIMIT_DEFAULT},
    };
    enum esk_err err = esk_query_read(request, given, PARAMETER_COUNT, error);
    for (unsigned f = 0; f < ESK_CLIENTS_FILTER_COUNT; f++) {
        query->filters[f] = given[f].text;
    }
    query->with_topics = given[DETAILS].number == 1;
    query->limit = (uint32_t)given[LIMIT].number;
    return err;
}

void eski_client_list_run(struct esk_request *request) {
    struct clients_call *call = esk_request_call(request, sizeof *call);
    request->clean = free_rows;
    call->listing.done = on_listed;
    esk_broker_list_clients(request->broker, &call->listing);
}
