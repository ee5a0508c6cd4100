/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of the connection layer. Sockets are added to their loop's epoll set once,
 * edge-triggered. An event or a call by a protocol server puts the connection on the shard's ready
 * list. The list is processed until the iteration's time is used up; the shard then mails itself to
 * continue. */
#pragma once

#include "server/connection/state_private.h"

/* shard.c */
void eski_shard_init(struct eski_shard *shard, struct esk_server *server, uint32_t number);
void eski_shard_free(struct eski_shard *shard);
void eski_shard_open(struct eski_shard *shard);
void eski_shard_stop(struct eski_shard *shard);
void eski_shard_abort(struct eski_shard *shard); /* Aborts all of the shard's connections. */
void eski_shard_close(struct eski_shard *shard);
/* The I/O callback of a connection. */
void eski_shard_record_events(struct esk_poll *poll, uint32_t events);
void eski_shard_ready(struct eski_shard *shard, struct esk_connection *connection);

/* deadlines.c */
void eski_deadlines_init(struct eski_shard *shard);
void eski_deadlines_open(struct eski_shard *shard); /* Runs in the shard's loop. */
/* Returns whether this node of a cluster has just resumed after a pause of seconds. */
bool eski_deadlines_is_waking(struct eski_shard *shard);
/* Starts the tick timer, which runs while the shard has connections. */
void eski_deadlines_start(struct eski_shard *shard);
void eski_deadlines_schedule(struct esk_connection *connection);
void eski_deadlines_remove(struct esk_connection *connection);
/* Returns the number of the timing wheel's tick at which a deadline delay_ms from now is due. */
uint64_t eski_deadlines_tick(struct eski_shard *shard, uint32_t delay_ms);

/* connection.c */
struct esk_connection *eski_connection_create(struct eski_shard *shard,
                                              const struct eski_listener *listener, int fd,
                                              const struct sockaddr_storage *address,
                                              bool is_overflow);
void eski_connection_process(struct esk_connection *connection);
void eski_connection_expire(struct esk_connection *connection);

/* description.c */
void eski_connection_count(struct esk_connection *connection, enum esk_traffic traffic,
                           uint64_t amount);
void eski_description_free(struct esk_connection *connection);
/* Implements esk_connection_source.list for a shard's `source`. */
void eski_description_list(struct esk_connection_source *source, struct esk_arena *scratch,
                           struct esk_buffer *rows);

/* account.c: adds the traffic since the last call to the client's account, if the client is
 * known. */
void eski_account_settle(struct esk_connection *connection, uint64_t now_ns);

/* peer.c */
uint16_t eski_port_of(const struct sockaddr_storage *address);
struct esk_peer eski_peer_of(const struct esk_listener *listener,
                             const struct sockaddr_storage *address);

/* input.c */
void eski_input_read(struct esk_connection *connection);
/* Copies unconsumed input out of the shard's window. */
void eski_input_keep(struct esk_connection *connection);
/* Reads and discards input after the last response was sent (lingering), so that a TCP reset cannot
 * destroy the response. */
void eski_input_drop(struct esk_connection *connection);
void eski_input_release(struct esk_connection *connection);

/* output.c */
void eski_output_init(struct esk_connection *connection);
void eski_output_drop(struct esk_connection *connection);
/* Sends as much as the socket accepts now. Returns false if the connection is broken. */
bool eski_output_flush(struct esk_connection *connection);
/* Removes `size` bytes that the socket has taken from the front of the queue. */
void eski_output_sent(struct esk_connection *connection, size_t size);
/* Copies the first `size` of the queued bytes that are in memory. */
void eski_output_copy(struct esk_connection *connection, uint8_t *bytes, size_t size);
/* Replaces the bytes that eski_output_copy has copied by ranges of the file that holds the copy.
 * Returns the number of ranges, each of which will call copy.done. */
uint32_t eski_output_replace(struct esk_connection *connection, size_t size,
                             struct esk_file_bytes copy);
void eski_pools_init(struct eski_shard *shard);
/* Frees the pooled blocks that were not needed since the last trim. */
void eski_pools_trim(struct eski_shard *shard);
void eski_pools_fini(struct eski_shard *shard);

/* reload.c */
void eski_reloads_init(struct eski_shard *shard);
/* Reads a piece of the first slice, which is evicted, and then offers it to the socket. */
void eski_reload_start(struct esk_connection *connection);
/* Takes the file range of the reload in progress, because the connection closes. */
void eski_reload_abandon(struct esk_connection *connection);

/* spill.c */
void eski_spills_init(struct eski_shard *shard);
/* Notes that the socket is full and output is left. */
void eski_spill_note_blocked(struct esk_connection *connection);
/* Continues or ends the spilling of a connection that was just processed, and may have closed. */
void eski_spill_continue(struct esk_connection *connection);

/* send_buffer.c */
void eski_send_buffer_limit(int fd, uint64_t unsent_bytes_max);
/* May raise the limit of a socket that has refused output. */
void eski_send_buffer_note_full(struct esk_connection *connection);
void eski_send_buffer_leave(struct esk_connection *connection); /* Call it before the close. */

/* server.c: records that a connection struct was freed. Any loop may call it. */
void eski_server_connection_freed(struct esk_server *server);

/* socket.c: all reads and writes of a connection, plain or TLS, go through these functions. A read
 * also updates connection->readable. */
ssize_t eski_socket_read(struct esk_connection *connection, void *bytes, size_t size);
/* Writes the pieces. has_more means that more bytes follow at once (MSG_MORE). */
ssize_t eski_socket_write(struct esk_connection *connection, const struct iovec *pieces, int count,
                          bool has_more);
ssize_t eski_socket_write_file(struct esk_connection *connection,
                               const struct esk_file_bytes *bytes, size_t size);
/* Shuts down the sending side. Returns 0, or -1 with errno (EAGAIN if the socket is full). */
int eski_socket_finish(struct esk_connection *connection);
