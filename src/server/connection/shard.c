/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's event handling. The sockets' callbacks only record their events. After the last of
 * them, the ready connections are processed until the iteration's time is used up. The continuation
 * mail processes the remaining connections, and those that become ready without an event. */
#include "server/connection/listener_private.h"

#include "broker/report/clients/listing.h"
#include "runtime/loop.h"

#include <stdlib.h>

void eski_shard_ready(struct eski_shard *shard, struct esk_connection *connection) {
    if (esk_list_empty(&connection->ready_link)) {
        esk_list_append(&shard->ready, &connection->ready_link);
    }
    if (!shard->is_continuation_posted) {
        shard->is_continuation_posted = true;
        esk_post(&shard->loop->executor, &shard->continuation);
    }
}

/* Processes ready connections in order. A connection that becomes ready again goes to the end of
 * the list. */
static void process_ready(struct eski_shard *shard) {
    struct esk_link *link;
    while ((link = esk_list_first(&shard->ready))) {
        esk_list_remove(link);
        eski_connection_process(ESK_CONTAINER(link, struct esk_connection, ready_link));
        if (esk_loop_should_yield(shard->loop)) {
            break;
        }
    }
    if (!esk_list_empty(&shard->ready) && !shard->is_continuation_posted) {
        shard->is_continuation_posted = true;
        esk_post(&shard->loop->executor, &shard->continuation);
    }
}

static void on_continuation(struct esk_mail *mail) {
    struct eski_shard *shard = ESK_CONTAINER(mail, struct eski_shard, continuation);
    shard->is_continuation_posted = false;
    process_ready(shard);
}

static void on_polled(struct esk_mail *mail) {
    struct eski_shard *shard = ESK_CONTAINER(mail, struct eski_shard, polled);
    shard->is_polled_posted = false;
    process_ready(shard);
}

void eski_shard_record_events(struct esk_poll *poll, uint32_t events) {
    struct esk_connection *connection = ESK_CONTAINER(poll, struct esk_connection, poll);
    struct eski_shard *shard = connection->shard;
    if (events & (EPOLLERR | EPOLLHUP)) {
        connection->is_aborted = true;
    }
    if (events & EPOLLRDHUP) {
        connection->peer_finished = true;
    }
    if (events & (EPOLLIN | EPOLLRDHUP)) {
        connection->readable = true;
    }
    if (events & EPOLLOUT) {
        connection->writable = true;
    }
    if (esk_list_empty(&connection->ready_link)) {
        esk_list_append(&shard->ready, &connection->ready_link);
    }
    if (!shard->is_polled_posted) {
        shard->is_polled_posted = true;
        esk_loop_post_after_polls(shard->loop, &shard->polled);
    }
}

void eski_shard_init(struct eski_shard *shard, struct esk_server *server, uint32_t number) {
    shard->server = server;
    shard->number = number;
    shard->loop = server->options.loops[number];
    shard->broker =
        server->options.broker ? esk_broker_shard(server->options.broker, number) : nullptr;
    shard->polled.run = on_polled;
    shard->continuation.run = on_continuation;
    esk_list_init(&shard->connections);
    esk_list_init(&shard->ready);
    eski_deadlines_init(shard);
    eski_pools_init(shard);
    eski_spills_init(shard);
}

void eski_shard_open(struct eski_shard *shard) {
    if (shard->broker) {
        shard->source.list = eski_description_list;
        shard->source.clients = esk_clients_table_create(
            esk_broker_client_table_bytes(shard->broker), shard->server->options.log);
        esk_broker_set_connection_source(shard->broker, &shard->source);
    }
    eski_reloads_init(shard);
    shard->window =
        esk_alloc_uninitialized(ESK_CONNECTION_WINDOW_BYTES + ESK_CONNECTION_PADDING_BYTES);
    eski_deadlines_open(shard);
}

void eski_shard_stop(struct eski_shard *shard) {
    shard->is_stopping = true;
    for (struct esk_link *link = shard->connections.next; link != &shard->connections;
         link = link->next) {
        eski_shard_ready(shard, ESK_CONTAINER(link, struct esk_connection, link));
    }
}

void eski_shard_abort(struct eski_shard *shard) {
    for (struct esk_link *link = shard->connections.next; link != &shard->connections;
         link = link->next) {
        esk_connection_abort(ESK_CONTAINER(link, struct esk_connection, link));
    }
}

void eski_shard_close(struct eski_shard *shard) {
    if (shard->broker) {
        esk_broker_set_connection_source(shard->broker, nullptr);
    }
    esk_timer_stop(shard->loop, &shard->tick);
    esk_timer_stop(shard->loop, &shard->spills.timer);
}

/* Frees the shard's resources after eski_shard_close. Any thread may call it. */
void eski_shard_free(struct eski_shard *shard) {
    esk_clients_table_destroy(shard->source.clients);
    eski_pools_fini(shard);
    free(shard->window);
    free(shard->tls_window);
}
