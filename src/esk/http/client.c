/* SPDX-License-Identifier: Apache-2.0 */
/* Sends requests and receives responses over one connection. Every wait is a poll with the time
 * left until the deadline. No deadline ends a transfer that advances: it moves to the timeout after
 * the last byte that was received, or that the server's host has acknowledged. */
#include "esk/http/client.h"

#include "client/socket/socket.h"
#include "esk/cli/timestamp.h"
#include "wire/json/document.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>

#define READ_BYTES (64 * 1024)

void esk_http_append_encoded(struct esk_buffer *out, const char *text) {
    static const char plain[] = "-._~";
    for (const uint8_t *at = (const uint8_t *)text; *at; at++) {
        bool is_plain = (*at >= '0' && *at <= '9') || (*at >= 'A' && *at <= 'Z') ||
                        (*at >= 'a' && *at <= 'z') || strchr(plain, *at);
        if (is_plain) {
            esk_buffer_u8(out, *at);
        } else {
            esk_buffer_format(out, "%%%02X", *at);
        }
    }
}

void esk_http_request(struct esk_buffer *out, const struct esk_http_server *server,
                      const char *method, const char *path, struct esk_slice body) {
    esk_buffer_format(out, "%s ", method);
    esk_buffer_append_text(out, path); /* may be arbitrarily long */
    esk_buffer_format(out, " HTTP/1.1\r\nHost: %s\r\nUser-Agent: esk/" ESK_VERSION "\r\n",
                      server->authority);
    const struct esk_http_login *login = server->login;
    bool is_basic = login && login->is_opening;
    const char *secret = is_basic ? login->basic : login ? login->token : server->key;
    if (secret && (!login || *secret)) {
        esk_buffer_append_text(out, is_basic ? "Authorization: Basic " : "Authorization: Bearer ");
        esk_buffer_append_text(out, secret); /* may be arbitrarily long */
        esk_buffer_append_text(out, "\r\n");
    }
    if (body.data) {
        esk_buffer_format(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n",
                          body.size);
    } else if (strcmp(method, "POST") == 0) { /* Some proxies answer 411 without a length. */
        esk_buffer_append_text(out, "Content-Length: 0\r\n");
    }
    esk_buffer_append_text(out, "\r\n");
    if (body.data) {
        esk_buffer_append(out, body.data, body.size);
    }
}

void esk_http_client_init(struct esk_http_client *client, const struct esk_http_server *server,
                          uint32_t timeout_ms) {
    memset(client, 0, sizeof(*client));
    client->server = server;
    client->timeout_ms = timeout_ms;
    client->stream = ESK_HTTP_STREAM_NONE;
    esk_buffer_init(&client->request);
    esk_buffer_init(&client->input);
    esk_http_answer_init(&client->answer, true);
}

static void disconnect(struct esk_http_client *client) {
    esk_http_stream_close(&client->stream);
    client->input.size = client->parsed = 0;
}

void esk_http_client_fini(struct esk_http_client *client) {
    disconnect(client);
    esk_buffer_fini(&client->request);
    esk_buffer_fini(&client->input);
    esk_http_answer_fini(&client->answer);
}

/* Waits until the socket is ready or the deadline passes. */
static enum esk_err wait_ready(struct esk_http_client *client, short events, uint64_t deadline_ms,
                               struct esk_error *error) {
    for (;;) {
        uint64_t now = esk_steady_ms();
        int left = now < deadline_ms ? (int)(deadline_ms - now) : 0;
        struct pollfd poller = {.fd = client->stream.fd, .events = events};
        bool probes = client->is_repeatable && left > ESK_HTTP_PROBE_AFTER_MS;
        int ready = poll(&poller, 1, probes ? ESK_HTTP_PROBE_AFTER_MS : left);
        /* The kernel sends from its buffer without waking anybody, so only it knows the progress.
         */
        const uint64_t quiet_ms = ready == 0 ? esk_socket_quiet_ms(poller.fd) : 0;
        if (ready == 0 && left == 0 && quiet_ms < client->timeout_ms) {
            deadline_ms = esk_steady_ms() + client->timeout_ms - quiet_ms;
            continue;
        }
        if (probes && quiet_ms >= ESK_HTTP_PROBE_AFTER_MS / 2 &&
            esk_http_client_finds_silence(client) && poll(&poller, 1, 0) == 0) {
            client->is_silent = true;
            return esk_fail(error, ESK_ERR_TIMEOUT, "%s does not respond",
                            client->server->authority);
        }
        if (ready > 0) {
            return ESK_OK;
        }
        if (ready == 0 && left == 0) {
            return esk_fail(
                error, ESK_ERR_TIMEOUT,
                "the server sent no answer within %u ms; check the broker, or raise --timeout",
                client->timeout_ms);
        }
        if (ready < 0 && errno != EINTR) {
            return esk_fail_errno(error, ESK_ERR_IO, errno, "cannot wait for the server (poll)");
        }
    }
}

/* Converts the errno of a failed stream operation into an error. */
static enum esk_err fail_stream(const struct esk_http_client *client, const char *what,
                                struct esk_error *error) {
    if (errno == EPROTO && client->stream.problem[0]) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "TLS: %s", client->stream.problem);
    }
    return esk_fail_errno(error, ESK_ERR_UNAVAILABLE, errno, "%s", what);
}

static enum esk_err send_all(struct esk_http_client *client, struct esk_error *error) {
    uint64_t deadline = esk_steady_ms() + client->timeout_ms;
    size_t sent = 0;
    client->is_cut = false;
    while (sent < client->request.size) {
        ssize_t count = esk_http_stream_send(&client->stream, client->request.data + sent,
                                             client->request.size - sent);
        if (count >= 0) {
            sent += (size_t)count;
        } else if (errno == EAGAIN) {
            /* An early response, such as 413, stops the sending. */
            enum esk_err err = wait_ready(client, POLLOUT | POLLIN, deadline, error);
            struct pollfd poller = {.fd = client->stream.fd, .events = POLLIN};
            client->is_cut =
                err == ESK_OK && poll(&poller, 1, 0) > 0 && esk_http_client_read_ahead(client);
            if (err != ESK_OK || client->is_cut) {
                return err;
            }
        } else if (errno == EPIPE || errno == ECONNRESET) {
            return ESK_OK; /* A response may still be readable. */
        } else if (errno != EINTR) {
            return fail_stream(client, "cannot send the request", error);
        }
    }
    return ESK_OK;
}

void esk_http_client_next_server(struct esk_http_client *client) {
    if (client->server->next) {
        disconnect(client);
        client->server = client->server->next;
        client->is_silent = false;
    }
}

static enum esk_err connect_to_any(struct esk_http_client *client, struct esk_error *error) {
    /* A frozen broker's host still accepts connections, and a request sent there is in doubt. */
    if (client->is_silent || esk_http_client_finds_silence(client)) {
        esk_http_client_next_server(client);
    }
    const struct esk_http_server *first = client->server;
    enum esk_err err;
    do {
        err = esk_http_connect(client->server, client->timeout_ms, &client->stream, error);
        if (err != ESK_OK) {
            esk_http_client_next_server(client);
        }
    } while (err != ESK_OK && client->server != first);
    return err;
}

static enum esk_err ensure_connection(struct esk_http_client *client, struct esk_error *error) {
    struct pollfd poller = {.fd = client->stream.fd, .events = POLLIN};
    bool is_open = client->stream.fd >= 0;
    if (is_open && poll(&poller, 1, 0) != 0 && esk_http_client_read_ahead(client)) {
        disconnect(client); /* The server closed the idle connection. */
    }
    return client->stream.fd < 0 ? connect_to_any(client, error) : ESK_OK;
}

static enum esk_err send_request(struct esk_http_client *client, struct esk_error *error) {
    esk_http_answer_begin(&client->answer);
    enum esk_err err = send_all(client, error);
    if (err != ESK_OK) {
        disconnect(client);
    }
    return err;
}

enum esk_err esk_http_client_send(struct esk_http_client *client, const char *method,
                                  const char *path, struct esk_slice body,
                                  struct esk_error *error) {
    const struct esk_http_login *login = client->server->login;
    enum esk_err err = esk_http_login_open(client, error);
    err = err ? err : ensure_connection(client, error);
    if (err != ESK_OK) {
        return err;
    }
    client->has_session = login && !login->is_opening && *login->token;
    client->request.size = 0;
    esk_http_request(&client->request, client->server, method, path, body);
    return send_request(client, error);
}

bool esk_http_client_read_ahead(struct esk_http_client *client) {
    if (!client->stream.session || client->parsed < client->input.size) {
        return true;
    }
    client->input.size = client->parsed = 0;
    uint8_t *room = esk_buffer_grow(&client->input, READ_BYTES);
    ssize_t count = esk_http_stream_receive(&client->stream, room, READ_BYTES);
    client->input.size = count > 0 ? (size_t)count : 0;
    return count >= 0 || (errno != EAGAIN && errno != EINTR);
}

/* Reads once, and sets *ended at the end of the stream. */
static enum esk_err read_some(struct esk_http_client *client, uint64_t deadline, bool *ended,
                              struct esk_error *error) {
    client->input.size = client->parsed = 0;
    uint8_t *room = esk_buffer_grow(&client->input, READ_BYTES);
    for (;;) {
        ssize_t count = esk_http_stream_receive(&client->stream, room, READ_BYTES);
        if (count >= 0) {
            client->input.size = (size_t)count;
            *ended = count == 0;
            return ESK_OK;
        }
        if (errno == ECONNRESET) {
            return esk_fail(error, ESK_ERR_UNAVAILABLE, "the server closed the connection");
        }
        if (errno != EAGAIN && errno != EINTR) {
            return fail_stream(client, "cannot receive the response", error);
        }
        if (errno == EINTR) {
            continue;
        }
        enum esk_err err = wait_ready(client, POLLIN, deadline, error);
        if (err != ESK_OK) {
            return err;
        }
    }
}

/* Parses the buffered input, reading once first if there is none. */
static enum esk_err pull(struct esk_http_client *client, uint64_t deadline,
                         struct esk_error *error) {
    struct esk_http_answer *answer = &client->answer;
    bool ended = false;
    if (client->parsed == client->input.size) {
        enum esk_err err = read_some(client, deadline, &ended, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    if (ended) {
        return esk_http_answer_end(answer, error);
    }
    size_t consumed;
    struct esk_slice input =
        esk_slice(client->input.data + client->parsed, client->input.size - client->parsed);
    enum esk_err err = esk_http_answer_feed(answer, input, &consumed, error);
    client->parsed += consumed;
    return err;
}

enum esk_err esk_http_client_pull(struct esk_http_client *client, uint32_t timeout_ms,
                                  struct esk_error *error) {
    enum esk_err err = pull(client, esk_steady_ms() + timeout_ms, error);
    if ((err != ESK_OK && err != ESK_ERR_AGAIN) ||
        (err == ESK_OK && (!client->answer.keeps_alive || client->is_cut))) {
        disconnect(client);
    }
    return err;
}

static enum esk_err receive(struct esk_http_client *client, uint32_t extra_ms,
                            struct esk_error *error) {
    uint64_t deadline = esk_steady_ms() + client->timeout_ms + extra_ms;
    struct esk_http_answer *answer = &client->answer;
    enum esk_err err = ESK_ERR_AGAIN;
    while (err == ESK_ERR_AGAIN) {
        err = pull(client, deadline, error);
    }
    if (err != ESK_OK || !answer->keeps_alive || client->is_cut) {
        disconnect(client);
    }
    memset(esk_buffer_grow(&answer->body, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    return err;
}

/* A session ends after eight hours, and with a single broker's process. A request that got 401 had
 * no effect, so it is sent once more in a new session. */
enum esk_err esk_http_client_receive(struct esk_http_client *client, uint32_t extra_ms,
                                     struct esk_error *error) {
    enum esk_err err = receive(client, extra_ms, error);
    if (err != ESK_OK || client->answer.status != 401 || !client->has_session) {
        return err;
    }
    err = esk_http_login_renew(client, error);
    err = err ? err : ensure_connection(client, error);
    err = err ? err : send_request(client, error);
    return err ? err : receive(client, extra_ms, error);
}
