/* SPDX-License-Identifier: Apache-2.0 */
/* Sends one RPC to each node of a query. A node that does not respond is listed as missed. */
#include "broker/report/diagnostics.h"

#include "broker/core/broker_private.h"
#include "broker/core/steps.h"
#include "broker/report/scrape.h"
#include "observe/log_control.h"

#define SAMPLE_BYTES 64 /* The typical size of a line of the metrics. */

struct diagnostics_rpc {
    struct esk_rpc rpc;
    enum esk_diagnostics_action action;
    uint8_t level;
    struct esk_slice report;
    /* The state of the serving node: */
    struct esk_metrics_scrape scrape;
    struct esk_offload offload;
    struct esk_buffer written;
};

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct diagnostics_rpc *call = (struct diagnostics_rpc *)rpc;
    ESK_SERDE(serde, call->action);
    ESK_SERDE(serde, call->level);
    esk_serde_require(serde,
                      call->action <= ESK_DIAGNOSTICS_REPORT && call->level < ESK_LOG_LEVEL_COUNT);
}

static void serde_response(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct diagnostics_rpc *call = (struct diagnostics_rpc *)rpc;
    ESK_SERDE(serde, call->level);
    esk_serde_bytes(serde, &call->report);
    esk_serde_require(serde, call->level < ESK_LOG_LEVEL_COUNT);
}

static void write_report(struct esk_offload *offload) {
    struct diagnostics_rpc *call = ESK_CONTAINER(offload, struct diagnostics_rpc, offload);
    const struct esk_broker *broker = call->rpc.server->broker;
    struct esk_node_reporter *reporter = broker->options.reporter;
    reporter->write(reporter, broker->node, &call->scrape.text, &call->written);
    esk_buffer_fini(&call->scrape.text);
}

static void on_report_written(struct esk_offload *offload) {
    struct diagnostics_rpc *call = ESK_CONTAINER(offload, struct diagnostics_rpc, offload);
    call->report = esk_slice(esk_arena_text(call->rpc.arena, esk_buffer_slice(&call->written)),
                             call->written.size);
    esk_buffer_fini(&call->written);
    esk_rpc_respond(&call->rpc, ESK_OK);
}

static void on_scraped(struct esk_metrics_scrape *scrape) {
    struct diagnostics_rpc *call = ESK_CONTAINER(scrape, struct diagnostics_rpc, scrape);
    call->offload = (struct esk_offload){.work = write_report, .done = on_report_written};
    esk_offload_run(call->rpc.server, &call->offload, scrape->text.size / SAMPLE_BYTES);
}

static void serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct diagnostics_rpc *call = (struct diagnostics_rpc *)rpc;
    const struct esk_broker *broker = rpc->server->broker;
    if (broker->options.reporter == nullptr || !esk_broker_ready(broker)) {
        esk_rpc_respond(rpc, ESK_ERR_UNAVAILABLE);
    } else if (call->action == ESK_DIAGNOSTICS_REPORT) {
        call->scrape.done = on_scraped;
        esk_broker_metrics(rpc->server, &call->scrape);
    } else {
        if (call->action == ESK_DIAGNOSTICS_SET_LEVEL) {
            esk_log_set_level(broker->options.log, (enum esk_log_level)call->level);
        }
        call->level = (uint8_t)esk_log_get_level(broker->options.log);
        esk_rpc_respond(rpc, ESK_OK);
    }
}

const struct esk_rpc_kind esk_diagnostics_rpc = {
    .number = ESK_RPC_DIAGNOSTICS,
    .size = sizeof(struct diagnostics_rpc),
    .ignores_catalogue = true,
    .request = serde_request,
    .answer = serde_response,
    .serve = serve,
};

static bool prepare(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct esk_diagnostics_query *query = ESK_CONTAINER(round, struct esk_diagnostics_query, round);
    struct diagnostics_rpc *call = (struct diagnostics_rpc *)rpc;
    rpc->node = query->asked.nodes[index];
    rpc->arena = &query->arena;
    call->action = (uint8_t)query->action;
    call->level = (uint8_t)query->level;
    return true;
}

static void collect(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                    enum esk_err err) {
    struct esk_diagnostics_query *query = ESK_CONTAINER(round, struct esk_diagnostics_query, round);
    const struct diagnostics_rpc *call = (struct diagnostics_rpc *)rpc;
    if (err == ESK_OK) {
        query->levels[index] = (enum esk_log_level)call->level;
        query->report = call->report;
    } else {
        esk_node_set_add(&query->missed, rpc->node);
    }
}

static void on_round_done(struct esk_rpc_round *round) {
    struct esk_diagnostics_query *query = ESK_CONTAINER(round, struct esk_diagnostics_query, round);
    query->done(query);
}

void esk_broker_query_diagnostics(struct esk_broker_shard *shard,
                                  struct esk_diagnostics_query *query) {
    if (query->node == 0 && query->action == ESK_DIAGNOSTICS_REPORT) {
        query->node = esk_broker_node(shard);
    }
    struct esk_node_view nodes[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(shard, nodes);
    for (uint32_t i = 0; i < count; i++) {
        if (query->node == 0 || query->node == nodes[i].id) {
            esk_node_set_add(&query->asked, nodes[i].id);
        }
    }
    query->round = (struct esk_rpc_round){.kind = &esk_diagnostics_rpc,
                                          .count = query->asked.count,
                                          .prepare = prepare,
                                          .collect = collect,
                                          .done = on_round_done};
    esk_rpc_round_start(shard, &query->round);
}
