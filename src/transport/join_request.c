/* SPDX-License-Identifier: Apache-2.0 */
/* The temporary port of a broker that is not a node yet. The loop owns the channels. The calling
 * thread posts mails to the loop, and polls atomic flags for the results. */
#include "transport/join_request.h"

#include "base/hash.h"
#include "base/time_units.h"
#include "transport/cluster_private.h"

#include <stdlib.h>

#define POLL_MS 2
/* The most received requests that wait for a response. Further senders have to retry. */
#define RECEIVED_MAX 16

enum received_state { FREE, AWAITS_ANSWER, ANSWERED };

/* Another broker's request. The calling thread owns the buffers in the state AWAITS_ANSWER. */
struct received {
    struct esk_join_port *port;
    atomic_int state;
    struct esk_peer_channel *channel; /* nullptr once the channel has ended. */
    struct esk_buffer request, response;
    struct esk_mail mail;
};

/* This broker's request. The loop owns it until is_over is set. */
struct attempt {
    const char *address;
    struct esk_slice request;
    uint32_t timeout_ms;
    struct esk_buffer *response;
    struct esk_peer_channel *channel;
    struct esk_mail mail;
    struct esk_timer timer;
    struct esk_error error;
    atomic_bool is_over;
};

struct esk_join_port {
    struct esk_join_port_options options;
    struct esk_port port;
    struct esk_mail open_mail, close_mail;
    atomic_bool is_closed;
    struct attempt attempt;
    uint32_t attempt_count;
    struct received received[RECEIVED_MAX];
};

/* --- In the loop --- */

static void send_message(const struct esk_join_port *port, struct esk_peer_channel *channel,
                         struct esk_slice body) {
    const struct eski_node_frame message = {
        .type = ESKI_FRAME_MESSAGE,
        .message = {.kind = ESK_DELIVERY_JOIN, .group_id = ESK_ANY_SHARD}};
    eski_node_frame_send(port->options.network, channel, &message,
                         &(struct esk_message_body){.head = body});
}

static void end_attempt(struct esk_timer *timer) {
    struct esk_join_port *port = ESK_CONTAINER(timer, struct esk_join_port, attempt.timer);
    esk_timer_stop(port->options.loop, timer);
    if (port->attempt.channel != nullptr) {
        port->options.network->ops->close(port->attempt.channel);
    }
    atomic_store(&port->attempt.is_over, true);
}

static void send_request(struct esk_mail *mail) {
    static const struct eski_node_frame hello = {.type = ESKI_FRAME_HELLO};
    struct esk_join_port *port = ESK_CONTAINER(mail, struct esk_join_port, attempt.mail);
    struct attempt *attempt = &port->attempt;
    struct esk_network *network = port->options.network;
    attempt->channel = network->ops->connect(network, &port->port, attempt->address);
    attempt->channel->context = attempt;
    /* One name may stand for all nodes, including this one and others that are empty. A plain
     * rotation could stay in step with the list of --join or with the name server's own rotation.
     */
    port->attempt_count++;
    port->port.first_address =
        (uint32_t)esk_hash64(&port->attempt_count, sizeof(port->attempt_count));
    eski_node_frame_send(network, attempt->channel, &hello, nullptr);
    send_message(port, attempt->channel, attempt->request);
    esk_timer_start(port->options.loop, &attempt->timer,
                    esk_loop_now_ns(port->options.loop) + attempt->timeout_ms * ESK_NS_PER_MS);
}

/* Sends the response. The requesting broker then closes the channel. */
static void send_response(struct esk_mail *mail) {
    struct received *received = ESK_CONTAINER(mail, struct received, mail);
    if (received->channel != nullptr) {
        received->channel->context = nullptr;
        send_message(received->port, received->channel, esk_buffer_slice(&received->response));
    }
    atomic_store(&received->state, FREE);
}

static bool queue_request(struct esk_join_port *port, struct esk_peer_channel *channel,
                          struct esk_slice body) {
    for (size_t i = 0; i < RECEIVED_MAX; i++) {
        struct received *received = &port->received[i];
        if (atomic_load(&received->state) == FREE) {
            received->port = port;
            received->channel = channel;
            received->request.size = received->response.size = 0;
            esk_buffer_append(&received->request, body.data, body.size);
            channel->context = received;
            atomic_store(&received->state, AWAITS_ANSWER);
            return true;
        }
    }
    return false;
}

/* Takes a response or a request. Other channels come from nodes that expect a member at this
 * address; they are closed, and those nodes reconnect later. */
static void frame_received(struct esk_port *user, struct esk_peer_channel *channel,
                           struct esk_slice bytes) {
    struct esk_join_port *port = ESK_CONTAINER(user, struct esk_join_port, port);
    struct eski_node_frame frame;
    bool is_valid = eski_node_frame_decode(bytes, &frame);
    bool is_join =
        is_valid && frame.type == ESKI_FRAME_MESSAGE && frame.message.kind == ESK_DELIVERY_JOIN;
    bool is_join_hello = is_valid && frame.type == ESKI_FRAME_HELLO && frame.hello.sender == 0;
    if (channel->context == &port->attempt) {
        if (is_join) {
            esk_buffer_append(port->attempt.response, frame.message.body.data,
                              frame.message.body.size);
            port->attempt.error.code = ESK_OK;
        }
        end_attempt(&port->attempt.timer);
    } else if (channel->context == nullptr && !is_join_hello &&
               !(is_join && queue_request(port, channel, frame.message.body))) {
        port->options.network->ops->close(channel);
    }
}

static void channel_ended(struct esk_port *user, struct esk_peer_channel *channel,
                          enum esk_channel_end why, const char *detail) {
    struct attempt *attempt = &ESK_CONTAINER(user, struct esk_join_port, port)->attempt;
    if (channel->context == attempt) {
        bool is_denied = why == ESK_CHANNEL_DENIED;
        esk_error_set(&attempt->error, is_denied ? ESK_ERR_PERMISSION : ESK_ERR_UNAVAILABLE, "%s",
                      is_denied ? ESKI_DENIED_TEXT : detail);
        attempt->channel = nullptr;
        end_attempt(&attempt->timer);
    } else if (channel->context != nullptr) {
        ((struct received *)channel->context)->channel = nullptr;
    }
}

static void open_port(struct esk_mail *mail) {
    struct esk_join_port *port = ESK_CONTAINER(mail, struct esk_join_port, open_mail);
    port->options.network->ops->port_open(port->options.network, &port->port);
}

static void close_port(struct esk_mail *mail) {
    struct esk_join_port *port = ESK_CONTAINER(mail, struct esk_join_port, close_mail);
    port->options.network->ops->port_close(port->options.network, &port->port);
}

static void port_closed(struct esk_port *user) {
    atomic_store(&ESK_CONTAINER(user, struct esk_join_port, port)->is_closed, true);
}

/* --- In the calling thread --- */

static void post_to_loop(struct esk_join_port *port, struct esk_mail *mail,
                         void (*run)(struct esk_mail *mail)) {
    mail->run = run;
    esk_post(&port->options.loop->executor, mail);
}

void esk_join_port_wait(struct esk_join_port *port, uint32_t duration_ms) {
    for (uint32_t waited_ms = 0; waited_ms < duration_ms; waited_ms += POLL_MS) {
        esk_pause(port->options.platform, POLL_MS * ESK_NS_PER_MS);
        for (size_t i = 0; i < RECEIVED_MAX; i++) {
            struct received *received = &port->received[i];
            if (atomic_load(&received->state) == AWAITS_ANSWER) {
                port->options.answer(port->options.context, esk_buffer_slice(&received->request),
                                     &received->response);
                atomic_store(&received->state, ANSWERED);
                post_to_loop(port, &received->mail, send_response);
            }
        }
    }
}

struct esk_join_port *esk_join_port_open(const struct esk_join_port_options *options) {
    struct esk_join_port *port = esk_alloc_zeroed(1, sizeof(*port));
    port->options = *options;
    port->port = (struct esk_port){0, frame_received, channel_ended, port_closed, 0};
    post_to_loop(port, &port->open_mail, open_port);
    return port;
}

void esk_join_port_close(struct esk_join_port *port) {
    post_to_loop(port, &port->close_mail, close_port);
    while (!atomic_load(&port->is_closed)) {
        esk_pause(port->options.platform, POLL_MS * ESK_NS_PER_MS);
    }
    for (size_t i = 0; i < RECEIVED_MAX; i++) {
        esk_buffer_fini(&port->received[i].request);
        esk_buffer_fini(&port->received[i].response);
    }
    free(port);
}

enum esk_err esk_join_port_request(struct esk_join_port *port, const char *address,
                                   struct esk_slice request, uint32_t timeout_ms,
                                   struct esk_buffer *response, struct esk_error *error) {
    struct attempt *attempt = &port->attempt;
    *attempt = (struct attempt){.address = address,
                                .request = request,
                                .timeout_ms = timeout_ms,
                                .response = response,
                                .timer = {.run = end_attempt},
                                .error = {ESK_ERR_UNAVAILABLE, "it does not answer"}};
    post_to_loop(port, &attempt->mail, send_request);
    while (!atomic_load(&attempt->is_over)) {
        esk_join_port_wait(port, POLL_MS);
    }
    *error = attempt->error;
    return error->code;
}
