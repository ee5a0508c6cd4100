/* SPDX-License-Identifier: Apache-2.0 */
/* A connection's input. Bytes are read into the shard's shared window and passed to the protocol
 * server. Bytes left unconsumed are copied to a buffer of just their size, which is charged to the
 * request memory unless the protocol's requests wait for memory. A large message can be read
 * directly into the protocol server's buffer, without a copy. */
#include "server/connection/connection_private.h"

#include "base/min_max.h"
#include "server/connection/proxy_header.h"

#include <errno.h>
#include <stdlib.h>

/* The most bytes read into the shard's input window right after a read into the protocol server's
 * own buffer. */
#define HEAD_BYTES 4096

static bool charges_input(const struct esk_connection *connection) {
    return connection->shard->broker != nullptr && connection->protocol->overloaded != nullptr;
}

void eski_input_release(struct esk_connection *connection) {
    if (connection->kept) {
        if (charges_input(connection)) {
            esk_broker_memory_release(connection->shard->broker, connection->kept_bytes);
        }
        free(connection->kept);
        connection->kept = nullptr;
    }
}

/* Records an error or the end of input from a read's result, and returns the number of bytes
 * read. */
static size_t record_read(struct esk_connection *connection, ssize_t count) {
    if (count < 0) {
        connection->is_aborted |= errno != EAGAIN;
    } else if (count == 0) {
        connection->input_ended = true;
        connection->peer_finished = true;
    } else {
        eski_connection_count(connection, ESK_TRAFFIC_BYTES_RECEIVED, (uint64_t)count);
    }
    return count > 0 ? (size_t)count : 0;
}

/* Copies the kept input into the shard's window and reads new bytes after it, or reads into the
 * buffer of esk_connection_read_into. Once that buffer is full, only HEAD_BYTES more are read,
 * because the next message is likely to be read directly too. */
void eski_input_read(struct esk_connection *connection) {
    uint8_t *window = connection->shard->window;
    size_t have = connection->input.size;
    size_t room = ESK_CONNECTION_WINDOW_BYTES - have;
    if (connection->direct_bytes && have == 0) {
        size_t count = record_read(
            connection, eski_socket_read(connection, connection->direct, connection->direct_bytes));
        connection->direct += count;
        connection->direct_bytes -= count;
        connection->direct_count += count;
        if (count == 0 || connection->direct_bytes || !connection->readable) {
            return;
        }
        room = HEAD_BYTES;
    }
    if (room == 0) {
        return;
    }
    ESK_UNPOISON(window, have + room);
    if (have) {
        memcpy(window, connection->input.data, have);
    }
    size_t count = record_read(connection, eski_socket_read(connection, window + have, room));
    ESK_POISON(window + have + count, room - count);
    if (count) {
        connection->input = esk_slice(window, have + count);
        if (connection->meter.totals[ESK_TRAFFIC_BYTES_RECEIVED] == count) {
            esk_connection_report_proxy_header(connection, connection->input);
        }
    }
}

void esk_connection_read_into(struct esk_connection *connection, uint8_t *room, size_t size) {
    connection->direct = room;
    connection->direct_bytes = size;
}

size_t esk_connection_read_count(struct esk_connection *connection) {
    size_t count = connection->direct_count;
    connection->direct_count = 0;
    return count;
}

/* Handles the loss of input that was read but cannot be kept for lack of memory. */
static void discard_input(struct esk_connection *connection) {
    connection->wants_input = false;
    connection->protocol->overloaded(connection);
    eski_shard_ready(connection->shard, connection);
}

/* Copies unconsumed input out of the shard's shared input window, so that the next connection can
 * use the window. */
void eski_input_keep(struct esk_connection *connection) {
    struct esk_slice left = connection->input;
    if (left.size == 0 || connection->is_finishing) {
        eski_input_release(connection);
        connection->input = esk_slice(nullptr, 0);
        return;
    }
    if (connection->kept && left.data >= connection->kept &&
        left.data <= connection->kept + connection->kept_bytes) {
        return;
    }
    size_t bytes = left.size + ESK_CONNECTION_PADDING_BYTES;
    eski_input_release(connection);
    if (charges_input(connection) && !esk_broker_memory_acquire(connection->shard->broker, bytes)) {
        connection->input = esk_slice(nullptr, 0);
        discard_input(connection);
        return;
    }
    connection->kept = esk_alloc_uninitialized(bytes);
    connection->kept_bytes = bytes;
    memcpy(connection->kept, left.data, left.size);
    memset(connection->kept + left.size, 0, ESK_CONNECTION_PADDING_BYTES);
    ESK_POISON(connection->kept + left.size, ESK_CONNECTION_PADDING_BYTES);
    connection->input = esk_slice(connection->kept, left.size);
}

/* Postpones the close of a finished connection whose client is still sending, at most until
 * linger_last_tick. */
static void continue_lingering(struct esk_connection *connection) {
    uint64_t due =
        eski_deadlines_tick(connection->shard, connection->shard->server->options.linger_ms);
    uint64_t last = connection->linger_last_tick;
    /* The wheel picks up the later deadline when it reaches the old slot. */
    connection->stall_due_tick = ESK_MIN(due, last);
}

/* Reads and discards input after the last response was sent (lingering), so that a TCP reset cannot
 * destroy the response. */
void eski_input_drop(struct esk_connection *connection) {
    while (connection->readable && !connection->input_ended && !connection->is_aborted) {
        uint8_t *window = connection->shard->window;
        ESK_UNPOISON(window, ESK_CONNECTION_WINDOW_BYTES);
        ssize_t count = eski_socket_read(connection, window, ESK_CONNECTION_WINDOW_BYTES);
        ESK_POISON(window, ESK_CONNECTION_WINDOW_BYTES);
        if (count > 0) {
            continue_lingering(connection);
            eski_shard_ready(connection->shard, connection);
            return; /* Do one read in each loop iteration. */
        }
        connection->input_ended = count == 0;
        connection->is_aborted = count < 0 && errno != EAGAIN;
    }
}
