/* SPDX-License-Identifier: Apache-2.0 */
/* A client connection as a protocol server (HTTP, ES01 or Kafka) sees it: an input window, an
 * output queue and one deadline. Every function here runs in the event loop of the connection's
 * shard.
 *
 * The connection layer calls `serve` whenever something may have changed: input arrived or ended,
 * output drained, the server is stopping, or esk_connection_wake was called. The protocol server
 * inspects the state and makes what progress it can. Queued output is sent when `serve` returns.
 * `serve` is never called from inside another function of this header.
 *
 * After `closed`, nothing can be sent. A protocol server with work in flight takes a reference
 * (esk_connection_retain), which keeps the struct allocated until the last release. */
#pragma once

#include "base/list.h"
#include "base/memory.h"

#include <stdatomic.h>

struct esk_connection;

/* The size of the input window, the buffer into which sockets are read. A protocol server copies
 * larger messages to its own buffer. */
#define ESK_CONNECTION_WINDOW_BYTES (64 * 1024)
/* The number of readable bytes after the input, for parsers that look ahead. They hold no data,
 * and stay poisoned (base/poison.h) until a protocol server needs them. */
#define ESK_CONNECTION_PADDING_BYTES 64
/* A protocol server should queue no more output while this many bytes are unsent. `serve` is called
 * when the queue falls below the limit. */
#define ESK_CONNECTION_OUTPUT_BYTES_MAX (64 * 1024)
/* The largest capacity of a block from esk_connection_block_take. */
#define ESK_CONNECTION_BLOCK_BYTES (128 * 1024)
/* The largest size that esk_connection_reserve accepts. */
#define ESK_CONNECTION_RESERVE_BYTES_MAX 3968

struct esk_protocol_ops {
    void (*opened)(struct esk_connection *connection);
    void (*serve)(struct esk_connection *connection);
    /* Called when the deadline from esk_connection_set_deadline has passed, after one more `serve`
     * if input was waiting. The deadline is then cleared. */
    void (*expired)(struct esk_connection *connection);
    void (*closed)(struct esk_connection *connection);
};
struct esk_protocol_server {
    const struct esk_protocol_ops *ops;
    void *context; /* For the protocol server's use. */
    /* Called when there is no memory to keep the input that `serve` left unconsumed, so that input
     * is lost. The callback should answer what it can and finish the connection. If it is nullptr,
     * the input counts as memory of the connection, so a request needs no budget in order to wait.
     */
    void (*overloaded)(struct esk_connection *connection);
    /* Called whenever the socket is full and output is left. May be nullptr. */
    void (*blocked)(struct esk_connection *connection);
    /* Returns the esk_reservation_awaited_bytes of the responses that wait for the client. While
     * that is not 0, the output is spilled to a file. May be nullptr. */
    uint64_t (*awaited_bytes)(struct esk_connection *connection);
    /* Returns whether a client that reads nothing may stay for up to ten times stall_ms, as long as
     * read memory and disk space are not short. May be nullptr. */
    bool (*may_pause)(struct esk_connection *connection);
    /* The next three members apply to TLS. Each may be nullptr. */
    void (*handshake_ended)(struct esk_connection *connection, bool succeeded);
    const char *alpn;               /* The ALPN protocol name (RFC 7301). */
    const char *answer_without_tls; /* Sent in plain text to a client that does not use TLS. */
    /* Where certificates name users, a client without one may connect, for health checks. The
     * protocol server must refuse all other requests of that client (client_certificate.h). */
    bool serves_probes;
    atomic_uint connections; /* The number of open connections on all shards. */
};

/* Returns the pointer stored by esk_connection_set_data, initially nullptr. */
void *esk_connection_data(const struct esk_connection *connection);
void esk_connection_set_data(struct esk_connection *connection, void *data);
struct esk_protocol_server *esk_connection_protocol(const struct esk_connection *connection);
uint32_t esk_connection_shard(const struct esk_connection *connection);

/* A client's IP address, without the port, in network byte order. IPv4 addresses are IPv4-mapped
 * (::ffff:a.b.c.d), so a client has the same address on IPv4 and IPv6 listeners. All zeros means
 * unknown. */
#define ESK_PEER_BYTES 16
struct esk_peer {
    uint8_t bytes[ESK_PEER_BYTES];
};
struct esk_peer esk_connection_peer(const struct esk_connection *connection);
/* Stores the local address that the client connected to, and returns the local port. */
uint16_t esk_connection_local(const struct esk_connection *connection, struct esk_peer *address);
#define ESK_PEER_TEXT_BYTES 46
void esk_peer_format(const struct esk_peer *peer, char text[ESK_PEER_TEXT_BYTES]);

/* --- Reading a connection's input --- */

/* Returns the received bytes that are not consumed yet. They are valid until `serve` returns. Bytes
 * still unconsumed then are kept for the next call of `serve`. */
struct esk_slice esk_connection_input(const struct esk_connection *connection);
void esk_connection_consume(struct esk_connection *connection, size_t size);
/* Directs the next `size` received bytes into `room` instead of the input window; size 0 switches
 * back to the window. `room` must stay valid until it is full or this function is called again.
 * Call it only when all input is consumed. Input that later appears in the window follows the bytes
 * in `room`. */
void esk_connection_read_into(struct esk_connection *connection, uint8_t *room, size_t size);
/* Returns how many bytes were read into the buffer of esk_connection_read_into since the previous
 * call. */
size_t esk_connection_read_count(struct esk_connection *connection);
/* Enables or disables reading from the socket; initially it is enabled. While it is disabled, TCP
 * flow control eventually blocks the client. */
void esk_connection_want_input(struct esk_connection *connection, bool wanted);
/* Returns whether the client has disconnected or shut down its sending side. This is detected even
 * while reading is disabled, and unread input may remain. */
bool esk_connection_input_ending(const struct esk_connection *connection);
/* Returns whether the socket was read to its end, so that no further input will appear. */
bool esk_connection_input_ended(const struct esk_connection *connection);

/* --- Writing a connection's output --- */

/* Returns room for `size` bytes at the end of the output queue. Afterwards call
 * esk_connection_commit with the number of bytes used. */
uint8_t *esk_connection_reserve(struct esk_connection *connection, size_t size);
void esk_connection_commit(struct esk_connection *connection, size_t size);
void esk_connection_write(struct esk_connection *connection, const void *bytes, size_t size);
/* Queues `size` bytes of the block from `position`. Takes over the caller's reference and sets
 * *block to nullptr. */
void esk_connection_write_block(struct esk_connection *connection, struct esk_block **block,
                                uint32_t position, uint32_t size);
/* Queues bytes without copying them. The caller must keep them unchanged until
 * esk_connection_unspilled_bytes is 0 or `closed` is called. The caller should also wake the
 * connection; `serve` is then called again until everything is sent. */
void esk_connection_write_borrowed(struct esk_connection *connection, struct esk_slice bytes);
/* A file range that is in the page cache. `done` is called when the bytes were sent or dropped. */
struct esk_file_bytes {
    int descriptor;
    uint64_t position;
    void (*done)(void *context);
    void *context;
    /* Used instead of the descriptor for evictable bytes. Runs on a worker, and returns whether all
     * bytes were read. */
    bool (*read)(void *context, uint64_t position, uint8_t *bytes, size_t size);
};
/* Works like esk_connection_write_block for bytes that can be read again from `origin`. */
void esk_connection_write_evictable(struct esk_connection *connection, struct esk_block **block,
                                    uint32_t position, uint32_t size,
                                    const struct esk_file_bytes *origin);
/* Releases the blocks of all evictable output. Their bytes are read again in small pieces, as the
 * client takes them. If they cannot be read or have changed, the connection is aborted. Output
 * below ESK_CONNECTION_OUTPUT_BYTES_MAX is copied instead, so that it pins no large block at all.
 */
void esk_connection_evict_output(struct esk_connection *connection);
/* Returns whether esk_connection_write_file may be used, which is not the case with TLS. */
bool esk_connection_sends_files(const struct esk_connection *connection);
void esk_connection_write_file(struct esk_connection *connection,
                               const struct esk_file_bytes *bytes, size_t size);
/* Sends queued output now, as far as the socket and the limit for one loop iteration allow. May be
 * called inside or outside `serve`. */
void esk_connection_flush(struct esk_connection *connection);
/* Returns an empty block for `size` bytes, or for the first ESK_CONNECTION_BLOCK_BYTES of them. The
 * caller owns it, and must write it or release it. */
struct esk_block *esk_connection_block_take(struct esk_connection *connection, size_t size);
/* Returns the number of queued bytes that are not sent yet. With a spill file, it returns at least
 * ESK_CONNECTION_OUTPUT_BYTES_MAX. */
size_t esk_connection_output_bytes(const struct esk_connection *connection);
/* Returns whether output is in a spill file. The protocol server must then begin no further read,
 * which would only be spilled too. `serve` is called when that output has been sent. */
bool esk_connection_has_spill(const struct esk_connection *connection);
/* Works like esk_connection_output_bytes, but with a spill file it counts only the bytes in memory.
 * A response with read memory goes by this number, so that it can end without its client. */
size_t esk_connection_unspilled_bytes(const struct esk_connection *connection);
/* Drops the client when its socket is full and more than `bytes` are unsent. With 0, the default, a
 * client is dropped only if it reads nothing for the server's stall_ms. The bound must exceed the
 * largest response that is queued at once. */
void esk_connection_set_output_bound(struct esk_connection *connection, size_t bytes);

/* --- Waking, timing out and closing a connection --- */

/* Schedules a call of `serve`. Does nothing after `closed`. */
void esk_connection_wake(struct esk_connection *connection);
/* Schedules `expired` in delay_ms, replacing the previous deadline; 0 clears the deadline. The call
 * may be up to 250 ms late. */
void esk_connection_set_deadline(struct esk_connection *connection, uint32_t delay_ms);
/* Returns the milliseconds left (at least 1) to receive a frame or body that began passed_ns ago.
 * The total allowed is base_ms, or a third of that if the request holds memory that other requests
 * may be waiting for, plus one second for each 16 KiB received. */
uint32_t esk_connection_receive_ms(uint64_t passed_ns, uint32_t base_ms, bool holds_memory,
                                   uint64_t received_bytes);
/* Closes the connection gracefully. Queued output is sent, and further input is read and discarded
 * for a while, so that the client gets the response instead of a TCP reset. `serve` is not called
 * again. */
void esk_connection_finish(struct esk_connection *connection);
/* Closes the connection without sending queued output. `closed` is called soon, but not from inside
 * this function. */
void esk_connection_abort(struct esk_connection *connection);
/* Returns true until `closed` is called. */
bool esk_connection_is_open(const struct esk_connection *connection);
/* Returns whether the connection has closed, or the client has ended its side. */
static inline bool esk_connection_is_abandoned(const struct esk_connection *connection) {
    return !esk_connection_is_open(connection) || esk_connection_input_ending(connection);
}
/* Returns whether the connection was accepted beyond the connection limit, for health checks and
 * administration. The protocol server serves one such request, answers any other request with a
 * retriable error, and finishes the connection. */
bool esk_connection_is_overflow(const struct esk_connection *connection);
/* Returns whether the server is stopping. The protocol server should then finish the connection
 * once no request is in flight. */
bool esk_connection_stopping(const struct esk_connection *connection);

void esk_connection_retain(struct esk_connection *connection);
void esk_connection_release(struct esk_connection *connection);
