/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the connection layer: the server, its shards and their connections.
 * connection_private.h describes how they are processed. */
#pragma once

#include "base/list.h"
#include "broker/report/clients/table.h"
#include "runtime/poll.h"
#include "server/connection/connection.h"
#include "server/connection/meter_private.h"
#include "server/connection/semaphore.h"
#include "server/connection/server.h"

#include <pthread.h>
#include <sys/socket.h>
#include <sys/uio.h>

#define ESKI_TICK_MS 250
/* The number of slots in the timing wheel of deadlines, one for each tick; a power of two. A
 * deadline beyond the wheel goes into the last slot and is rescheduled from there. */
#define ESKI_WHEEL_SLOTS 256
/* With its header, a small output block is just under one 4 KiB memory page. */
#define ESKI_BLOCK_BYTES_SMALL 4032
#define ESKI_POOL_SMALL_MAX 256
#define ESKI_POOL_LARGE_MAX 8
#define ESKI_LARGE_BUFFERS_MAX 16
struct eski_listener;
struct eski_tls;
struct esk_certificates;

struct eski_block_pool {
    struct esk_block *blocks[ESKI_POOL_SMALL_MAX];
    uint32_t count;
    uint32_t count_max;
    /* The fewest pooled blocks since the pool was last trimmed; that many blocks were never
     * needed. */
    uint32_t low;
    uint32_t block_bytes;
};

/* The place for one socket that may queue many unsent bytes; see send_buffer.c. */
struct eski_large_buffer {
    struct esk_connection *connection; /* nullptr if the place is free. */
    uint64_t kept_until_ns;
};

struct eski_shard {
    struct esk_server *server;
    uint32_t number;
    struct esk_loop *loop;
    struct esk_broker_shard *broker;     /* nullptr if there is no memory budget. */
    struct esk_connection_source source; /* Lists the open connections for the broker. */
    /* Processes the ready list after an iteration's events. It is queued while is_polled_posted. */
    struct esk_mail polled;
    /* Continues processing the ready list. It is in the mailbox while is_continuation_posted. */
    struct esk_mail continuation;
    /* Carries the main thread's commands (start, stop, close), one at a time. */
    struct esk_mail command;
    bool is_polled_posted;
    bool is_continuation_posted;
    bool is_stopping;
    struct esk_link connections; /* The open connections. */
    struct esk_link ready;
    struct esk_timer tick;
    bool is_ticking;
    uint64_t tick_number; /* The last tick whose wheel slot was emptied. */
    uint64_t trim_due_tick;
    uint64_t waking_until_tick; /* See eski_deadlines_is_waking. */
    struct esk_link wheel[ESKI_WHEEL_SLOTS];
    struct eski_block_pool small;
    struct eski_block_pool large;
    struct esk_semaphore reloads; /* Limits the pieces of evicted output that are in memory. */
    struct {                      /* See spill.c. */
        struct esk_link blocked;  /* The connections whose output waits for their clients. */
        struct esk_timer timer;
        bool is_checking;      /* The timer is running. */
        uint64_t check_count;  /* How often the timer has run. */
        uint64_t retry_ns;     /* After a failure, nothing is spilled before this time. */
        uint32_t active_count; /* The connections with is_spilling. */
    } spills;
    struct eski_large_buffer large_buffers[ESKI_LARGE_BUFFERS_MAX];
    uint8_t *window; /* The input window, which all of the shard's connections read into. */

    /* The remaining members are used for TLS. */
    uint8_t *tls_window;     /* Shared scratch space for TLS records; nullptr until it is needed. */
    uint64_t proxy_log_tick; /* No PROXY header is logged before this tick. */
    uint64_t failure_log_tick; /* No handshake failure is logged before this tick. */
    uint64_t failures_unlogged;
};

struct esk_server {
    struct esk_server_options options;
    uint32_t connections_max;
    uint32_t overflow_max; /* Extra connections allowed; see esk_connection_is_overflow. */
    /* The number of connections when "accept-paused" was logged; 0 while there is room. Only shard
     * 0 uses it. */
    uint32_t full_at;
    /* The arguments of the main thread's current command for shard 0. */
    const struct esk_certificates *old_certificates;
    struct esk_certificates *renewed_certificates;
    struct eski_shard *shards;
    struct eski_listener *listeners; /* Only shard 0 uses the list while the server runs. */
    uint32_t shard_next; /* The shard that gets the next connection. Only shard 0 uses it. */
    /* Makes shard 0 resume paused listeners. It is in the mailbox while is_resuming. */
    struct esk_mail resume;
    atomic_bool is_resuming;
    atomic_bool is_paused; /* At least one listener is paused. */
    atomic_uint sockets;   /* The number of open client sockets. */
    /* The number of connection structs, including closed connections that are still referenced. */
    atomic_uint connections;
    /* Guards the completion of commands, between the main thread and the loops. */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint32_t commands_pending;
    int command_error; /* The errno of the first shard on which the command failed, or 0. */
};

struct eski_file_range {
    struct esk_file_bytes bytes;
    /* For evicted bytes: the CRC that they had in memory, and the CRC of those that were sent. */
    uint32_t crc, sent_crc;
};

struct eski_slice {
    const uint8_t *data;
    size_t size;             /* May be 0 in the middle of the queue. */
    struct esk_block *block; /* Released with the slice; nullptr if the bytes are borrowed. */
    /* An owned file range. Without a block, its bytes are sent instead of `data`. */
    struct eski_file_range *file;
};
#define ESKI_SLICES_INLINE 4

struct esk_connection {
    struct eski_shard *shard;
    const struct esk_listener *listener;
    struct esk_protocol_server *protocol;
    void *data;
    struct esk_poll poll;
    int fd; /* -1 once closed. */
    struct esk_peer peer;
    uint16_t peer_port;
    char *user, *client_id, *software; /* Owned; each is nullptr while it is unknown. */
    uint64_t login_id;                 /* See esk_connection_change_login. */
    char *claimed_user;                /* Owned; see esk_connection_claim_user. */
    struct eski_meter meter;
    struct esk_clients_handle account; /* Zeroed whenever one of the names changes. */
    /* The part of the meter's totals that accounts have got, and when they last got some. */
    uint64_t settled[ESK_TRAFFIC_COUNT], settled_ns;
    struct eski_tls *tls; /* nullptr without TLS. */
    unsigned references;
    struct esk_link link;       /* In shard->connections. */
    struct esk_link ready_link; /* In shard->ready. */
    struct esk_link wheel_link;
    uint64_t due_tick; /* The tick at which the protocol server's deadline expires; 0 if none. */
    /* The tick at which the connection layer's own deadline expires: for the TLS handshake, for a
     * client that reads no output, or for the close after the last response. 0 if none. */
    uint64_t stall_due_tick;
    uint64_t linger_last_tick;
    struct esk_mail arrival; /* Hands the connection from the listener's shard to its own. */

    bool readable;
    bool writable;
    bool peer_finished; /* The client's FIN arrived; unread bytes may precede it. */
    bool input_ended;
    bool wants_input;
    bool is_finishing; /* The connection closes once its output is sent. */
    bool is_lingering; /* All output is sent and the sending side is shut down. */
    bool is_aborted;
    bool is_closed;
    bool is_overflow;
    bool outlives_pauses, was_left_during_pause; /* See pause.h. */

    /* The unconsumed input. While `serve` runs after a read, it points into the shard's window.
     * Otherwise it points into `kept`, an owned copy of just the bytes that `serve` left. */
    struct esk_slice input;
    uint8_t *kept;
    size_t kept_bytes;
    uint8_t *direct; /* The destination set by esk_connection_read_into. */
    /* The room left at `direct`, and the bytes read there since esk_connection_read_count. */
    size_t direct_bytes, direct_count;

    struct eski_slice *slices; /* The output queue: a ring of slice_count slices from slice_head. */
    uint32_t slice_head;
    uint32_t slice_count;
    uint32_t slice_capacity; /* A power of two. */
    /* The last slice's block, if the layer allocated it and may append to it. */
    const struct esk_block *open_block;
    size_t output_bytes;
    struct eski_reload
        *reload; /* The read of a piece of the first slice, or nullptr; see reload.c. */
    struct eski_spill *spill;     /* nullptr without a spill file. */
    struct esk_link blocked_link; /* In shard->spills.blocked. */
    uint64_t blocked_at_check; /* The shard's check_count when the connection entered that list. */
    bool is_spilling;          /* Output goes to the spill file instead of the socket. */
    uint8_t stall_count;       /* How often stall_ms has passed since the client last read. */
    struct eski_large_buffer *large_buffer; /* nullptr if the socket has the ordinary limit. */
    /* The client is dropped if its socket is full and more bytes than this are unsent; 0 for no
     * limit. */
    size_t output_bytes_max;
    struct eski_slice slices_inline[ESKI_SLICES_INLINE];
};
