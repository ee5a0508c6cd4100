/* SPDX-License-Identifier: Apache-2.0 */
/* The life cycle of a connection. It arrives at its shard by mail and is processed whenever its
 * state changes. It then either finishes (output is sent and input is drained for a while) or is
 * aborted. The struct is freed with its last reference. */
#include "server/connection/listener_private.h"
#include "server/connection/pause.h"
#include "server/connection/tls_private.h"

#include "base/assert.h"
#include "platform/read_memory.h"
#include "runtime/loop.h"
#include "storage/space/account.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* Lingering (discarding input after the last response, before the close) lasts at most this many
 * times linger_ms, even if the client keeps sending. */
#define LINGER_TIMES 6
/* A client that may pause is dropped after this many times stall_ms. */
#define PAUSE_TIMES 10

/* --- Closing and freeing a connection --- */

static void free_connection(struct esk_connection *connection) {
    struct esk_server *server = connection->shard->server;
    eski_description_free(connection);
    free(connection);
    eski_server_connection_freed(server);
}

static void close_now(struct esk_connection *connection) {
    connection->is_closed = true;
    eski_account_settle(connection, esk_loop_now_ns(connection->shard->loop));
    esk_poll_stop(connection->shard->loop, &connection->poll);
    eski_send_buffer_leave(connection);
    close(connection->fd);
    connection->fd = -1;
    eski_tls_destroy(connection->tls);
    connection->tls = nullptr;
    esk_list_remove(&connection->link);
    esk_list_remove(&connection->ready_link);
    eski_deadlines_remove(connection);
    eski_output_drop(connection);
    eski_input_release(connection);
    connection->input = esk_slice(nullptr, 0);
    atomic_fetch_sub_explicit(&connection->protocol->connections, 1, memory_order_relaxed);
    connection->protocol->ops->closed(connection);
    eski_listener_descriptor_freed(connection->shard->server);
}

void esk_connection_retain(struct esk_connection *connection) {
    connection->references++;
}

void esk_connection_release(struct esk_connection *connection) {
    ESK_ASSERT(connection->references > 0);
    if (--connection->references == 0) {
        free_connection(connection);
    }
}

static void set_stall_deadline(struct esk_connection *connection, uint32_t delay_ms) {
    connection->stall_due_tick = eski_deadlines_tick(connection->shard, delay_ms);
    eski_deadlines_schedule(connection);
}

/* --- Opening a connection --- */

static void on_arrival(struct esk_mail *mail) {
    struct esk_connection *connection = ESK_CONTAINER(mail, struct esk_connection, arrival);
    struct eski_shard *shard = connection->shard;
    esk_list_append(&shard->connections, &connection->link);
    eski_deadlines_start(shard);
    eski_meter_init(&connection->meter, esk_loop_now_ns(shard->loop));
    if (connection->tls) {
        shard->tls_window =
            shard->tls_window ? shard->tls_window : esk_alloc_uninitialized(ESKI_TLS_WINDOW_BYTES);
        set_stall_deadline(connection, shard->server->options.handshake_ms);
    }
    connection->protocol->ops->opened(connection);
    if (esk_poll_start(shard->loop, &connection->poll, connection->fd,
                       EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET) != 0) {
        esk_connection_abort(connection); /* The kernel has no memory for another watch. */
    }
    eski_shard_ready(shard, connection); /* Input may have arrived already. */
}

/* Creates a connection in the listener's loop and mails it to its shard. */
struct esk_connection *eski_connection_create(struct eski_shard *shard,
                                              const struct eski_listener *listener, int fd,
                                              const struct sockaddr_storage *address,
                                              bool is_overflow) {
    struct esk_connection *connection = esk_alloc_zeroed(1, sizeof *connection);
    connection->shard = shard;
    connection->listener = &listener->settings;
    connection->protocol = listener->settings.protocol;
    if (listener->certificates) {
        connection->tls = eski_tls_create(connection, listener->certificates);
    }
    connection->fd = fd;
    connection->poll.ready = eski_shard_record_events;
    connection->peer = eski_peer_of(connection->listener, address);
    connection->peer_port = eski_port_of(address);
    connection->is_overflow = is_overflow;
    connection->references = 1; /* The layer's own reference, held until the close. */
    connection->readable = true;
    connection->writable = true;
    connection->wants_input = true;
    connection->arrival.run = on_arrival;
    esk_list_init(&connection->link);
    esk_list_init(&connection->ready_link);
    esk_list_init(&connection->wheel_link);
    esk_list_init(&connection->blocked_link);
    eski_output_init(connection);
    atomic_fetch_add_explicit(&connection->protocol->connections, 1, memory_order_relaxed);
    esk_post(&shard->loop->executor, &connection->arrival);
    return connection;
}

/* --- Processing a ready connection --- */

static void flush(struct esk_connection *connection) {
    if (connection->is_spilling) {
        /* A client that has made room waits for the broker, until the end of the spill. */
        connection->stall_due_tick = connection->writable ? 0 : connection->stall_due_tick;
        return;
    }
    if (!eski_output_flush(connection)) {
        connection->is_aborted = true;
        return;
    }
    if (connection->output_bytes == 0) {
        if (!connection->is_lingering) {
            connection->stall_due_tick = 0;
        }
        return;
    }
    if (connection->reload != nullptr) {
        return; /* The reload continues the connection. */
    }
    if (!connection->writable) {
        eski_send_buffer_note_full(connection);
        eski_spill_note_blocked(connection);
        if (connection->protocol->blocked != nullptr) {
            connection->protocol->blocked(connection);
        }
    }
    if (connection->writable) { /* The limit for one loop iteration was reached. */
        eski_shard_ready(connection->shard, connection);
    } else if (connection->output_bytes_max &&
               connection->output_bytes > connection->output_bytes_max) {
        connection->is_aborted = true;
    } else if (connection->stall_due_tick == 0) {
        set_stall_deadline(connection, connection->shard->server->options.stall_ms);
    }
}

static bool can_read(const struct esk_connection *connection) {
    return connection->wants_input && connection->readable && !connection->input_ended;
}

/* Returns whether the client gave up while this node was paused. The client may have repeated its
 * requests at another node and continued, so that the old requests would now undo later work: an
 * old commit would move a group back, and an old deletion would remove a re-created topic. */
static bool was_left_during_pause(struct esk_connection *connection) {
    struct pollfd socket = {.fd = connection->fd, .events = POLLRDHUP};
    return eski_deadlines_is_waking(connection->shard) && poll(&socket, 1, 0) > 0;
}

static void serve(struct esk_connection *connection) {
    if (!connection->was_left_during_pause && was_left_during_pause(connection)) {
        connection->was_left_during_pause = connection->peer_finished = true;
        if (!connection->outlives_pauses) {
            connection->is_aborted = true;
            return;
        }
    }
    if (connection->output_bytes && connection->writable) {
        flush(connection);
    }
    if (can_read(connection)) {
        eski_input_read(connection);
    }
    if (!connection->is_aborted) {
        connection->protocol->ops->serve(connection);
    }
    eski_input_keep(connection);
    ESK_POISON(connection->shard->window,
               ESK_CONNECTION_WINDOW_BYTES + ESK_CONNECTION_PADDING_BYTES);
    size_t before = connection->output_bytes;
    if (before && !connection->is_aborted) {
        flush(connection);
    }
    if (before >= ESK_CONNECTION_OUTPUT_BYTES_MAX &&
        connection->output_bytes < ESK_CONNECTION_OUTPUT_BYTES_MAX) {
        eski_shard_ready(connection->shard, connection);
    }
}

/* Handles a failed eski_socket_finish: waits for the socket if TLS's close_notify did not fit
 * (EAGAIN), and aborts the connection on any other error. */
static void wait_to_finish(struct esk_connection *connection) {
    connection->writable = false;
    connection->is_aborted |= errno != EAGAIN;
    if (connection->stall_due_tick == 0) {
        set_stall_deadline(connection, connection->shard->server->options.stall_ms);
    }
}

static void linger(struct esk_connection *connection) {
    if (!connection->is_lingering) {
        if (eski_socket_finish(connection) < 0) {
            wait_to_finish(connection);
            return;
        }
        connection->is_lingering = true;
        connection->due_tick = 0;
        uint32_t linger_ms = connection->shard->server->options.linger_ms;
        connection->linger_last_tick =
            eski_deadlines_tick(connection->shard, LINGER_TIMES * linger_ms);
        set_stall_deadline(connection, linger_ms);
    }
    eski_input_drop(connection);
    connection->is_aborted |=
        connection->input_ended || (connection->shard->is_stopping && !connection->readable);
}

/* Makes all currently possible progress on a connection that is not aborted. */
static void advance(struct esk_connection *connection) {
    if (!connection->is_finishing) {
        serve(connection);
    } else if (connection->output_bytes) {
        flush(connection);
    }
    if (connection->is_aborted) {
        return;
    }
    if (connection->is_finishing) {
        if (connection->output_bytes == 0) {
            linger(connection);
        }
    } else if (can_read(connection) && connection->input.size < ESK_CONNECTION_WINDOW_BYTES) {
        eski_shard_ready(connection->shard, connection);
    }
}

static bool has_state(const struct esk_connection *connection, enum eski_tls_state state) {
    return connection->tls && connection->tls->state == state;
}

void eski_connection_process(struct esk_connection *connection) {
    if (connection->is_closed || has_state(connection, ESKI_TLS_STEPPING)) {
        return; /* A connection in a handshake step is processed when the step ends. */
    }
    esk_connection_retain(connection);
    if (has_state(connection, ESKI_TLS_WAITING)) {
        eski_tls_handshake(connection);
    }
    bool has_session =
        !has_state(connection, ESKI_TLS_WAITING) && !has_state(connection, ESKI_TLS_STEPPING);
    if (!connection->is_aborted && has_session) {
        advance(connection);
    }
    if (connection->is_aborted && !has_state(connection, ESKI_TLS_STEPPING)) {
        close_now(connection);
        connection->references--; /* Drop the layer's reference; this function holds another. */
    }
    if (connection->is_spilling) {
        eski_spill_continue(connection);
    }
    esk_connection_release(connection);
}

static bool has_unread_input(const struct esk_connection *connection) {
    int bytes;
    return connection->input.size > 0 || ioctl(connection->fd, FIONREAD, &bytes) != 0 || bytes > 0;
}

/* A client that goes on sending requests has not paused, but has stopped reading. */
static bool may_go_on_pausing(struct esk_connection *connection) {
    const struct esk_server_options *options = &connection->shard->server->options;
    return connection->output_bytes > 0 && !connection->is_overflow &&
           !has_unread_input(connection) && connection->stall_count < PAUSE_TIMES &&
           options->read_memory != nullptr && !esk_read_memory_is_short(options->read_memory) &&
           /* A response may keep a deleted segment or a spill file on the disk. */
           (options->storage == nullptr || !esk_account_is_short(options->storage->account)) &&
           connection->protocol->may_pause != nullptr &&
           connection->protocol->may_pause(connection);
}

static void expire_if_due(struct esk_connection *connection) {
    uint64_t now = eski_deadlines_tick(connection->shard, 0);
    if (connection->stall_due_tick && connection->stall_due_tick < now) {
        connection->stall_count++;
        if (may_go_on_pausing(connection)) {
            set_stall_deadline(connection, connection->shard->server->options.stall_ms);
        } else {
            connection->is_aborted = true;
        }
    } else if (connection->due_tick && connection->due_tick < now) {
        connection->due_tick = 0;
        connection->protocol->ops->expired(connection);
    }
    eski_deadlines_schedule(connection);
    eski_shard_ready(connection->shard, connection);
}

void eski_connection_expire(struct esk_connection *connection) {
    struct pollfd socket = {.fd = connection->fd, .events = POLLIN};
    esk_connection_retain(connection);
    /* A deadline limits the client's delay, and not that of a busy or paused broker. Input that
     * has arrived is therefore served first, which may replace the deadline. */
    if (connection->wants_input && !connection->input_ended && poll(&socket, 1, 0) > 0) {
        connection->readable = true;
        eski_connection_process(connection);
    }
    if (!connection->is_closed) {
        expire_if_due(connection);
    }
    esk_connection_release(connection);
}

/* --- Functions that protocol servers call --- */

void esk_connection_flush(struct esk_connection *connection) {
    bool can_send = !connection->tls || has_state(connection, ESKI_TLS_ESTABLISHED);
    if (can_send && connection->output_bytes && !connection->is_aborted && !connection->is_closed) {
        flush(connection);
    }
}

void *esk_connection_data(const struct esk_connection *connection) {
    return connection->data;
}

void esk_connection_set_data(struct esk_connection *connection, void *data) {
    connection->data = data;
}

struct esk_protocol_server *esk_connection_protocol(const struct esk_connection *connection) {
    return connection->protocol;
}

const struct esk_listener *esk_connection_listener(const struct esk_connection *connection) {
    return connection->listener;
}

uint32_t esk_connection_shard(const struct esk_connection *connection) {
    return connection->shard->number;
}

struct esk_peer esk_connection_peer(const struct esk_connection *connection) {
    return connection->peer;
}

struct esk_slice esk_connection_input(const struct esk_connection *connection) {
    return connection->input;
}

void esk_connection_consume(struct esk_connection *connection, size_t size) {
    ESK_ASSERT(size <= connection->input.size);
    if (size == 0) {
        return; /* Empty input may have no address. */
    }
    connection->input.data += size;
    connection->input.size -= size;
}

void esk_connection_want_input(struct esk_connection *connection, bool wanted) {
    connection->wants_input = wanted;
}

void esk_connection_outlive_pauses(struct esk_connection *connection) {
    connection->outlives_pauses = true;
}

bool esk_connection_was_left_during_pause(const struct esk_connection *connection) {
    return connection->was_left_during_pause;
}

bool esk_connection_input_ending(const struct esk_connection *connection) {
    return connection->peer_finished;
}

bool esk_connection_input_ended(const struct esk_connection *connection) {
    return connection->input_ended;
}

void esk_connection_set_output_bound(struct esk_connection *connection, size_t bytes) {
    connection->output_bytes_max = bytes;
}

void esk_connection_wake(struct esk_connection *connection) {
    if (!connection->is_closed) {
        eski_shard_ready(connection->shard, connection);
    }
}

void esk_connection_set_deadline(struct esk_connection *connection, uint32_t delay_ms) {
    uint64_t due = delay_ms ? eski_deadlines_tick(connection->shard, delay_ms) : 0;
    if (due != connection->due_tick && !connection->is_closed) {
        bool later = due == 0 || (connection->due_tick && due > connection->due_tick);
        connection->due_tick = due;
        if (!later) { /* A later deadline is rescheduled when the wheel reaches the old slot. */
            eski_deadlines_schedule(connection);
        }
    }
}

void esk_connection_finish(struct esk_connection *connection) {
    if (!connection->is_closed) {
        connection->is_finishing = true;
        eski_shard_ready(connection->shard, connection);
    }
}

void esk_connection_abort(struct esk_connection *connection) {
    if (!connection->is_closed) {
        connection->is_aborted = true;
        eski_shard_ready(connection->shard, connection);
    }
}

bool esk_connection_is_open(const struct esk_connection *connection) {
    return !connection->is_closed;
}

bool esk_connection_is_overflow(const struct esk_connection *connection) {
    return connection->is_overflow;
}

bool esk_connection_stopping(const struct esk_connection *connection) {
    return connection->shard->is_stopping;
}
