/* SPDX-License-Identifier: Apache-2.0 */
/* One connection to a broker of the source. Every event (the stream, the timer or a
 * worker) leads to `run`, which takes steps until it must wait or a call has finished. A call's
 * `done` is the last action of a run, because it may destroy the client. */
#include "broker/source/source_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

#include <stdio.h>
#include <stdlib.h>

#define PAUSE_NS_MIN (50 * ESK_NS_PER_MS)
#define PAUSE_NS_MAX ESK_NS_PER_S
/* A call for ESK_SOURCE_ANY tries no further broker after this time. */
#define SEARCH_NS (10 * ESK_NS_PER_S)
/* The connection for ESK_SOURCE_ANY moves to the next broker after this time, because a broker that
 * is cut off from its cluster keeps serving old metadata. */
#define TURN_NS (60 * ESK_NS_PER_S)

static struct esk_loop *loop_of(const struct eski_source_connection *connection) {
    return connection->source->shard->loop;
}

static struct esk_dialer *dialer_of(const struct eski_source_connection *connection) {
    return connection->source->shard->broker->options.dialer;
}

static struct esk_source_call *first_call(const struct esk_link *calls) {
    return esk_list_empty(calls)
               ? nullptr
               : ESK_CONTAINER(calls->next, struct esk_source_call, internal.link);
}

void eski_source_connection_wake(struct eski_source_connection *connection) {
    /* The loop would round the current time up to the next millisecond. */
    uint64_t now_ns = esk_loop_now_ns(loop_of(connection));
    esk_timer_start(loop_of(connection), &connection->timer, now_ns - now_ns % ESK_NS_PER_MS);
}

/* Closes the stream. The calls stay queued. */
static void disconnect(struct eski_source_connection *connection) {
    if (connection->sent != nullptr) {
        eski_source_free_response(connection->sent);
        connection->sent = nullptr;
    }
    if (connection->handshake != nullptr) {
        eski_source_handshake_end(connection);
    }
    if (connection->stream != nullptr) {
        dialer_of(connection)->close(connection->stream);
        connection->stream = nullptr;
    }
}

/* --- The end of calls --- */

static void finish(struct eski_source_connection *connection, struct esk_source_call *call,
                   const struct esk_error *error) {
    call->error = *error;
    call->connection = connection->serial;
    memcpy(call->cluster_id, connection->cluster_id, sizeof call->cluster_id);
    esk_list_remove(&call->internal.link);
    esk_list_append(&connection->finished, &call->internal.link);
    connection->skipped = 0;
}

static void succeed(struct eski_source_connection *connection, struct esk_source_call *call) {
    finish(connection, call, &(struct esk_error){0});
    connection->pause_ns = 0;
    if (call->api == ESK_SOURCE_METADATA) {
        eski_source_learn(connection->source, call->response);
    }
}

static void fail(struct eski_source_connection *connection, const struct esk_error *cause) {
    uint64_t now_ns = esk_loop_now_ns(loop_of(connection));
    bool is_unreachable = connection->handshake != nullptr &&
                          (cause->code == ESK_ERR_UNAVAILABLE || cause->code == ESK_ERR_TIMEOUT);
    bool has_hint = is_unreachable && connection->stream && connection->stream->is_connected;
    struct esk_error error = *cause;
    if (connection->stream != nullptr) {
        esk_error_set(
            &error, cause->code, "the source broker %s: %s%s", connection->address, cause->text,
            has_hint         ? eski_source_handshake_hint(connection->handshake)
            : is_unreachable ? "; check that it runs, and that every node reaches this address"
                             : "");
    }
    disconnect(connection);
    if (connection->node == ESK_SOURCE_ANY) {
        connection->source->turn++;
        if (is_unreachable && now_ns < connection->search_ns + SEARCH_NS &&
            ++connection->skipped < eski_source_broker_count(connection->source)) {
            return;
        }
    }
    uint64_t pause_ns = connection->pause_ns > 0 ? 2 * connection->pause_ns : PAUSE_NS_MIN;
    connection->pause_ns = ESK_MIN(pause_ns, PAUSE_NS_MAX);
    connection->resume_ns = now_ns + connection->pause_ns;
    for (struct esk_source_call *call; (call = first_call(&connection->queued)) != nullptr;) {
        finish(connection, call, &error);
    }
}

/* --- Steps --- */

static enum esk_err begin(struct eski_source_connection *connection, struct esk_error *error) {
    const char *address = eski_source_address(connection->source, connection->node);
    if (address == nullptr || dialer_of(connection) == nullptr) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the source's metadata has no address for its broker %d; check the "
                        "source's advertised.listeners",
                        (int)connection->node);
    }
    uint64_t now_ns = esk_loop_now_ns(loop_of(connection));
    snprintf(connection->address, sizeof connection->address, "%s", address);
    connection->serial = ++connection->source->connection_serial;
    connection->expiry_ns = connection->node == ESK_SOURCE_ANY ? now_ns + TURN_NS : UINT64_MAX;
    connection->is_used = false;
    connection->search_ns = connection->skipped == 0 ? now_ns : connection->search_ns;
    eski_source_handshake_begin(connection);
    return ESK_OK;
}

/* Returns whether a stream without a call in flight must be replaced. Brokers close idle
 * connections, so that is not a failure. */
static bool is_outdated(const struct eski_source_connection *connection) {
    const char *address = eski_source_address(connection->source, connection->node);
    if (esk_loop_now_ns(loop_of(connection)) >= connection->expiry_ns ||
        (connection->node != ESK_SOURCE_ANY && address != nullptr &&
         strcmp(address, connection->address) != 0)) {
        return true;
    }
    uint8_t byte;
    size_t got;
    return dialer_of(connection)->read(connection->stream, &byte, 1, &got, nullptr) !=
           ESK_ERR_AGAIN;
}

static enum esk_err step(struct eski_source_connection *connection, struct esk_error *error) {
    struct esk_source_call *call = first_call(&connection->queued);
    if (connection->sent != nullptr) {
        enum esk_err err = eski_source_read(connection, error);
        if (err == ESK_OK && connection->handshake == nullptr) {
            succeed(connection, call);
        }
        return err;
    }
    if (connection->handshake == nullptr && connection->stream != nullptr && connection->is_used &&
        is_outdated(connection)) {
        connection->source->turn += connection->node == ESK_SOURCE_ANY;
        disconnect(connection);
    }
    if (esk_loop_now_ns(loop_of(connection)) < connection->resume_ns) {
        esk_timer_start(loop_of(connection), &connection->timer, connection->resume_ns);
        return ESK_ERR_AGAIN;
    }
    if (connection->handshake != nullptr) {
        return eski_source_handshake_step(connection, error);
    }
    connection->is_used = true;
    if (call == nullptr) {
        return ESK_ERR_AGAIN;
    }
    return connection->stream == nullptr ? begin(connection, error)
                                         : eski_source_write(connection, call, error);
}

static void detach(struct esk_source_call *call) {
    esk_list_remove(&call->internal.link);
    call->internal.owner = nullptr;
}

static void run(struct esk_timer *timer) {
    struct eski_source_connection *connection =
        ESK_CONTAINER(timer, struct eski_source_connection, timer);
    struct esk_source_call *call;
    while ((call = first_call(&connection->finished)) == nullptr) {
        struct esk_error error;
        enum esk_err err = step(connection, &error);
        if (err == ESK_ERR_AGAIN) {
            return;
        }
        if (err != ESK_OK) {
            fail(connection, &error);
        }
    }
    detach(call);
    eski_source_connection_wake(connection);
    call->done(call);
}

/* --- Life cycle --- */

void esk_source_release(struct esk_source_call *call) {
    struct eski_source_connection *connection = call->internal.owner;
    if (connection != nullptr) {
        detach(call);
        if (connection->sent == call) {
            disconnect(connection);
            eski_source_connection_wake(connection);
        }
    }
    eski_source_free_response(call);
}

struct eski_source_connection *eski_source_connection_create(struct esk_source *source,
                                                             int32_t node) {
    struct eski_source_connection *connection = esk_alloc(sizeof *connection);
    *connection = (struct eski_source_connection){.source = source, .node = node, .timer.run = run};
    esk_list_init(&connection->queued);
    esk_list_init(&connection->finished);
    esk_list_append(&source->connections, &connection->link);
    return connection;
}

void eski_source_connection_destroy(struct eski_source_connection *connection) {
    disconnect(connection);
    for (struct esk_source_call *call;
         (call = first_call(&connection->queued)) || (call = first_call(&connection->finished));) {
        esk_source_release(call);
    }
    esk_timer_stop(loop_of(connection), &connection->timer);
    esk_list_remove(&connection->link);
    free(connection);
}
