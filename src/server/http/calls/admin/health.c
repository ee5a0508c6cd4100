/* SPDX-License-Identifier: Apache-2.0 */
/* GET /healthz, /readyz and /metrics. */
#include "base/min_max.h"
#include "broker/cluster/planned_restart.h"
#include "broker/report/node_stats.h"
#include "server/http/calls/api_status.h"
#include "server/http/calls/calls_private.h"
#include "wire/es01/gzip.h"

/* --- GET /healthz --- */

void eski_healthz_run(struct esk_request *request) {
    ESK_RESPOND(request, 200, healthz_response,
                {.status = "ok", .topics = esk_broker_topic_count(request->broker)});
}

/* --- GET /readyz --- */

struct ready_call {
    struct esk_request *request;
    struct esk_node_stats node_stats;
};

static void on_space_measured(struct esk_node_stats *node_stats) {
    struct esk_request *request = ESK_CONTAINER(node_stats, struct ready_call, node_stats)->request;
    if (!node_stats->accepts_produces) {
        esk_respond_error_text(
            request, ESK_ERR_UNAVAILABLE,
            "the disk is full: produces are refused, but reads and deletes still work");
        return;
    }
    ESK_RESPOND(request, 200, readyz_response, {.status = "ready"});
}

void eski_readyz_run(struct esk_request *request) {
    if (esk_connection_stopping(request->connection) ||
        !esk_broker_ready(esk_request_options(request)->broker) ||
        esk_broker_is_leaving(esk_request_options(request)->broker)) {
        esk_respond_error_text(request, ESK_ERR_UNAVAILABLE, "not ready");
        return;
    }
    struct ready_call *call = esk_request_call(request, sizeof *call);
    call->node_stats = (struct esk_node_stats){.only_room = true, .done = on_space_measured};
    esk_broker_collect_node_stats(request->broker, &call->node_stats);
}

/* --- GET /metrics --- */

struct metrics_call {
    struct esk_request *request;
    struct esk_metrics_scrape scrape;
    struct esk_es01_deflater *deflater; /* nullptr unless the response is compressed. */
};

static void clean_health(struct esk_request *request) {
    struct metrics_call *call = esk_request_call(request, sizeof *call);
    esk_buffer_fini(&call->scrape.text);
    esk_es01_deflater_destroy(call->deflater);
}

static bool fill_metrics(struct esk_request *request, struct esk_buffer *out) {
    struct metrics_call *call = esk_request_call(request, sizeof *call);
    const struct esk_buffer *text = &call->scrape.text;
    size_t left = text->size - request->position;
    size_t size = ESK_MIN(left, ESK_FILL_BYTES);
    const struct esk_slice piece = esk_slice(text->data + request->position, size);
    request->position += size;
    if (call->deflater == nullptr) {
        esk_buffer_append(out, piece.data, piece.size);
        return size == left;
    }
    /* The member ends with an empty piece of its own. */
    esk_es01_deflate_more(call->deflater, piece, left == 0, out);
    return left == 0;
}

static void scraped(struct esk_metrics_scrape *scrape) {
    struct metrics_call *call = ESK_CONTAINER(scrape, struct metrics_call, scrape);
    struct esk_request *request = call->request;
    /* These series describe the whole broker, so they need Describe on the cluster. */
    if (esk_caller_sees_broker_metrics(&request->caller)) {
        esk_request_write_metrics(request, &scrape->text);
    }
    request->response.content_type = "text/plain; version=0.0.4; charset=utf-8";
    request->response.more = "\r\nCache-Control: no-store\r\nVary: Accept-Encoding";
    if (request->accepts_gzip) {
        request->response.more =
            "\r\nCache-Control: no-store\r\nVary: Accept-Encoding\r\nContent-Encoding: gzip";
        call->deflater = esk_es01_deflater_create();
        esk_es01_deflate_begin(call->deflater);
    }
    esk_respond_fill(request, fill_metrics);
}

void eski_metrics_run(struct esk_request *request) {
    struct metrics_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_metrics *input = esk_input_metrics(request);
    call->scrape.stuck_after_ms = input->stuck_after_ms;
    call->scrape.omits_partitions = input->has_partitions && !input->partitions;
    request->clean = clean_health;
    call->scrape.caller = &request->caller;
    call->scrape.done = scraped;
    esk_buffer_init(&call->scrape.text);
    esk_broker_metrics(request->broker, &call->scrape);
}
