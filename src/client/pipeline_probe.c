/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out that a server has gone silent, long before a request's deadline. Only a pipeline that
 * has another server to turn to does this. While it awaits bytes and gets none, it takes these
 * steps, and any byte from the server ends them:
 *
 * 1. After 1 s it sends a ping, which a broker answers during a long poll.
 * 2. After 2 s it opens a second connection, because the ping may be queued behind large requests.
 * 3. After 4 s it connects to another server. If that one responds first, the client's own network
 *    is not the cause, and the pipeline leaves the silent server as if it had disconnected. */
#include "base/time_units.h"
#include "client/pipeline_private.h"

#include <sys/epoll.h>

#define PING_AFTER_NS ESK_NS_PER_S
#define GREET_AFTER_NS ESK_NS_PER_S
#define GREETING_NS (2 * ESK_NS_PER_S)

/* --- A greeting: a connection that only sends the hello and awaits one byte --- */

static void end_greeting(const struct esk_pipeline *pipeline, struct eski_greeting *greeting) {
    if (greeting->channel.fd >= 0) {
        (void)epoll_ctl(pipeline->epoll_fd, EPOLL_CTL_DEL, greeting->channel.fd, nullptr);
        eski_channel_close(&greeting->channel);
    }
}

/* Connects to the first address, from `address` on, that does not fail at once. */
static void begin_greeting(const struct esk_pipeline *pipeline, struct eski_greeting *greeting,
                           const struct eski_target *target, const struct addrinfo *address) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET};
    while (address && !eski_channel_begin(&greeting->channel, target, address)) {
        address = address->ai_next;
    }
    greeting->address = address;
    greeting->hello_sent = 0;
    if (address) {
        (void)epoll_ctl(pipeline->epoll_fd, EPOLL_CTL_ADD, greeting->channel.fd, &event);
    }
}

/* Continues the greeting. Returns whether the server has responded, if only by disconnecting. */
static bool is_answered(struct esk_pipeline *pipeline, struct eski_greeting *greeting) {
    struct eski_channel *channel = &greeting->channel;
    if (channel->state != ESKI_CHANNEL_CLOSED && !eski_channel_step(channel)) {
        if (channel->error.code != ESK_CLIENT_CONNECT) {
            return true;
        }
        begin_greeting(pipeline, greeting, channel->target, greeting->address->ai_next);
    }
    if (channel->state != ESKI_CHANNEL_READY || !eski_channel_flush(channel)) {
        return false;
    }
    const struct iovec rest = {pipeline->hello + greeting->hello_sent,
                               pipeline->hello_size - greeting->hello_sent};
    ssize_t count = rest.iov_len > 0 ? eski_channel_write(channel, &rest, 1) : 0;
    uint8_t welcome[64];
    greeting->hello_sent += count > 0 ? (size_t)count : 0;
    return count >= 0 && eski_channel_read(channel, welcome, sizeof welcome) != 0;
}

/* --- The steps of a probe --- */

void eski_probe_reset(struct esk_pipeline *pipeline) {
    struct eski_probe *probe = &pipeline->probe;
    end_greeting(pipeline, &probe->own);
    end_greeting(pipeline, &probe->other);
    if (probe->other_target.addresses) {
        freeaddrinfo(probe->other_target.addresses);
        probe->other_target.addresses = nullptr;
    }
    probe->step = ESKI_PROBE_IDLE;
}

static void greet_other_server(struct esk_pipeline *pipeline) {
    struct eski_probe *probe = &pipeline->probe;
    struct eski_target *target = &probe->other_target;
    end_greeting(pipeline, &probe->other);
    do {
        eski_target_next_server(target);
    } while (target->server == pipeline->target.server);
    if (eski_target_resolve(target, nullptr) == ESK_CLIENT_OK) {
        begin_greeting(pipeline, &probe->other, target, target->addresses);
    }
}

/* Takes the next step, and returns the time until the one after it. */
static uint64_t take_step(struct esk_pipeline *pipeline) {
    struct eski_probe *probe = &pipeline->probe;
    bool is_up = pipeline->state == ESKI_PIPELINE_UP; /* Otherwise the handshake is the probe. */
    switch (probe->step) {
    case ESKI_PROBE_IDLE:
        probe->step = ESKI_PROBE_WAITING;
        return PING_AFTER_NS;
    case ESKI_PROBE_WAITING:
        if (is_up && !probe->awaits_pong && pipeline->unsent_sent == 0 &&
            pipeline->slots_max < ESKI_SLOTS_MAX) {
            probe->awaits_pong = true;
            probe->ping_unsent = ESK_ES01_FRAME_HEAD_BYTES;
        }
        probe->step = ESKI_PROBE_PINGING;
        return GREET_AFTER_NS;
    case ESKI_PROBE_PINGING:
        if (is_up) {
            begin_greeting(pipeline, &probe->own, &pipeline->target, pipeline->address);
        }
        probe->other_target = pipeline->target;
        probe->other_target.addresses = nullptr;
        probe->step = ESKI_PROBE_GREETING;
        return GREETING_NS;
    default:
        greet_other_server(pipeline);
        return GREETING_NS;
    }
}

static bool awaits_bytes(const struct esk_pipeline *pipeline) {
    return pipeline->state == ESKI_PIPELINE_UP
               ? pipeline->reconnects && (pipeline->sent > 0 || pipeline->unsent_sent > 0)
               : pipeline->channel.state != ESKI_CHANNEL_CLOSED;
}

void eski_probe_run(struct esk_pipeline *pipeline) {
    struct eski_probe *probe = &pipeline->probe;
    if (pipeline->target.server_count < 2 || !awaits_bytes(pipeline)) {
        eski_probe_reset(pipeline);
        return;
    }
    if (is_answered(pipeline, &probe->own)) {
        eski_probe_reset(pipeline);
    }
    /* A server that has closed the greeting is no better than the silent one. */
    if (is_answered(pipeline, &probe->other) && probe->other.channel.fd >= 0) {
        struct esk_client_error error;
        eski_client_fail(&error, ESK_CLIENT_CONNECT,
                         "%s port %s does not respond, although another server does",
                         pipeline->target.host, pipeline->target.port);
        pipeline->is_server_failing = true;
        eski_pipeline_disconnect(pipeline, &error);
    } else if (probe->step == ESKI_PROBE_IDLE || pipeline->now_ns >= probe->due_ns) {
        probe->due_ns = pipeline->now_ns + take_step(pipeline);
        (void)eski_probe_send_ping(pipeline);
    }
}

bool eski_probe_send_ping(struct esk_pipeline *pipeline) {
    struct eski_probe *probe = &pipeline->probe;
    while (probe->ping_unsent > 0) {
        uint8_t ping[ESK_ES01_FRAME_HEAD_BYTES];
        esk_es01_frame_write(ping, 0, ESKI_PROBE_REQUEST_ID, ESK_ES01_PING);
        const struct iovec rest = {ping + sizeof ping - probe->ping_unsent, probe->ping_unsent};
        ssize_t count = eski_channel_write(&pipeline->channel, &rest, 1);
        if (count < 0) {
            eski_pipeline_disconnect(pipeline, &pipeline->channel.error);
        }
        if (count <= 0) {
            return false;
        }
        probe->ping_unsent -= (size_t)count;
    }
    return true;
}
