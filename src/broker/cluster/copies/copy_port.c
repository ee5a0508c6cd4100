/* SPDX-License-Identifier: Apache-2.0 */
/* Sends and answers the messages about copies through a join port; see copy_port.h. */
#include "broker/cluster/copies/copy_port.h"

#include "base/time_units.h"
#include "broker/cluster/joining/join_message.h"
#include "observe/progress.h"
#include "transport/join_request.h"

#include <stdlib.h>

#define DESCRIBE_MS 5000
#define RETRY_MS 100
#define REMINDER_MS 10000
/* A waiting node repeats its requests within this time, even if some addresses are silent. */
#define SILENCE_MS 15000

/* The error makes an empty broker repeat its join request. */
static void refuse_join(struct esk_buffer *out) {
    struct eski_join_response response = {.err = ESK_ERR_UNAVAILABLE,
                                          .text = "that node may be a copy, and waits; see its log",
                                          .offset_partitions = 1};
    eski_join_response_serde(&(struct esk_serde){.out = out}, &response);
}

/* A request with this node's id has come through an alias of its address. If the table is full, the
 * oldest row is replaced. */
static void note_asker(struct eski_copy_port *port, const struct eski_copy_request *request) {
    struct eski_doubtful_asker *all = port->doubtful_askers, *row = all;
    if (request->node == port->own.node) {
        return;
    }
    for (size_t i = 0; i < ESK_NODES_MAX; i++) {
        if (all[i].node == request->node) {
            row = &all[i];
            break;
        }
        row = all[i].asked_ns < row->asked_ns ? &all[i] : row;
    }
    *row = (struct eski_doubtful_asker){
        request->node, request->is_renamed ? 0 : esk_monotonic_ns(port->options->platform)};
}

bool eski_copy_port_has_doubtful_asker(const struct eski_copy_port *port) {
    uint64_t now_ns = esk_monotonic_ns(port->options->platform);
    for (size_t i = 0; i < ESK_NODES_MAX; i++) {
        uint64_t asked_ns = port->doubtful_askers[i].asked_ns;
        if (asked_ns != 0 && now_ns - asked_ns < SILENCE_MS * ESK_NS_PER_MS) {
            return true;
        }
    }
    return false;
}

static void answer_copy_request(struct eski_copy_port *port,
                                const struct eski_copy_request *request, struct esk_buffer *out) {
    struct eski_copy_response response = port->own;
    response.has_declaration = strcmp(request->declaration, port->declaration) == 0;
    note_asker(port, request);
    response.has_new_address = port->is_renamed && !eski_copy_port_has_doubtful_asker(port);
    response.payload = esk_slice_text(port->options->cluster_address);
    eski_copy_response_serde(&(struct esk_serde){.out = out}, &response);
}

static void answer_request(void *port, struct esk_slice bytes, struct esk_buffer *out) {
    struct eski_copy_request request = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    struct esk_serde serde = {.in = esk_reader(bytes), .arena = &arena};
    if (eski_copy_request_serde(&serde, &request)) {
        answer_copy_request(port, &request, out);
    } else {
        refuse_join(out);
    }
    esk_arena_fini(&arena);
}

void eski_copy_port_open(struct eski_copy_port *port) {
    const struct esk_broker_options *options = port->options;
    port->own.role = ESKI_COPY_WAITING;
    port->own.failure = "";
    esk_random_bytes(options->platform, &port->own.token, sizeof(port->own.token));
    if (options->network == nullptr) {
        return;
    }
    char *list = esk_text_copy(options->join != nullptr ? options->join : ""), *rest = list;
    port->addresses = esk_alloc_zeroed(strlen(list) + 1, sizeof(char *));
    for (const char *address; (address = strsep(&rest, ", ")) != nullptr;) {
        if (address[0] != '\0' && strcmp(address, options->cluster_address) != 0) {
            port->addresses[port->address_count++] = esk_text_copy(address);
        }
    }
    free(list);
    port->join_port = esk_join_port_open(&(struct esk_join_port_options){
        options->platform, options->network, options->loops[0], answer_request, port});
}

void eski_copy_port_close(struct eski_copy_port *port) {
    if (port->join_port != nullptr) {
        esk_join_port_close(port->join_port);
    }
    for (size_t i = 0; i < port->address_count; i++) {
        free(port->addresses[i]);
    }
    free(port->addresses);
    esk_buffer_fini(&port->reply);
}

static enum esk_err decode_reply(struct esk_slice reply, struct esk_arena *arena,
                                 struct eski_copy_response *response, struct esk_error *error) {
    struct eski_join_response refusal = {0};
    struct esk_serde serde = {.in = esk_reader(reply), .arena = arena};
    if (eski_join_response_serde(&serde, &refusal)) {
        response->role = esk_uuid_is_none(refusal.uuid.bytes) ? ESKI_COPY_EMPTY : ESKI_COPY_MEMBER;
        response->cluster = refusal.uuid;
        return ESK_OK;
    }
    serde.in = esk_reader(reply);
    if (!eski_copy_response_serde(&serde, response)) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "the response is malformed; run the same release on all nodes");
    }
    if (response->failure[0] != '\0') {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s", response->failure);
    }
    return ESK_OK;
}

enum esk_err eski_copy_port_ask(struct eski_copy_port *port, const char *address,
                                struct eski_copy_request request,
                                struct eski_copy_response *response, struct esk_error *error) {
    struct esk_buffer bytes = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    request.declaration = port->declaration;
    request.node = port->own.node;
    request.is_renamed = port->is_renamed;
    eski_copy_request_serde(&(struct esk_serde){.out = &bytes}, &request);
    port->reply.size = 0;
    *response = (struct eski_copy_response){0};
    enum esk_err err = esk_join_port_request(port->join_port, address, esk_buffer_slice(&bytes),
                                             DESCRIBE_MS, &port->reply, error);
    if (err == ESK_OK) {
        err = decode_reply(esk_buffer_slice(&port->reply), &arena, response, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "--join %s", address);
    }
    response->failure = "";
    esk_arena_fini(&arena);
    esk_buffer_fini(&bytes);
    return err;
}

static void log_waiting(const struct eski_copy_port *port, const char *detail) {
    if (port->declaration[0] != '\0') {
        ESK_LOG(port->options->log, ESK_LOG_WARN, "copy-waits",
                "this node waits for the other nodes of --join to carry out --declare-copy",
                esk_field_text("detail", detail));
        return;
    }
    ESK_LOG(port->options->log, ESK_LOG_ERROR, "copy-undeclared",
            "this node has a new address, and --join leads to no running node of its cluster, so "
            "its data directory may be a copy. Start all nodes with --declare-copy move:LABEL if "
            "the stopped cluster has moved. The label must be new, and --join must list all new "
            "addresses. If these are snapshots, stop all nodes and run esker recover. "
            "If only this node has moved, add another node's address to --join",
            esk_field_text("detail", detail));
}

void eski_copy_port_wait(struct eski_copy_port *port, const struct esk_error *reason) {
    uint64_t now_ns = esk_monotonic_ns(port->options->platform);
    if (now_ns >= port->reminder_ns || strcmp(reason->text, port->logged.text) != 0) {
        port->reminder_ns = now_ns + REMINDER_MS * ESK_NS_PER_MS;
        port->logged = *reason;
        log_waiting(port, reason->text);
    }
    esk_progress_wait_for_nodes();
    esk_join_port_wait(port->join_port, RETRY_MS);
}
