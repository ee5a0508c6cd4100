/* SPDX-License-Identifier: Apache-2.0 */
/* A blocking HTTP client with one keep-alive connection. It connects on demand, and reconnects if
 * the server closed the connection between requests. It has a single owner.
 *
 * With libcurl 7.88, esk produce takes 25 % (TLS) to 40 % (plain) more processor time for 100 MB,
 * esk consume 10 % more, each start 3 ms more, and a request of esk bench three times as much.
 * libcurl also repeats a POST when a reused connection ends, and with GnuTLS it refuses a server
 * while two trusted authorities have the same name. A client on libcurl is hardly shorter than this
 * one. */
#pragma once

#include "esk/http/answer.h"
#include "esk/http/login.h"
#include "esk/http/stream.h"

#define ESK_HTTP_HOST_BYTES_MAX 256

/* A server's address and credentials. */
struct esk_http_server {
    char host[ESK_HTTP_HOST_BYTES_MAX]; /* without IPv6 brackets */
    char port[6];
    char authority[ESK_HTTP_HOST_BYTES_MAX + 10]; /* The value of the Host header. */
    bool is_secure;                               /* https */
    const struct esk_http_tls *tls;               /* borrowed; set when is_secure */
    const char *key;              /* The bearer token for Authorization; nullptr if none. */
    struct esk_http_login *login; /* Used instead of `key`; borrowed, or nullptr. */
    const struct esk_http_server
        *next; /* The next server in a ring; nullptr for a single server. */
};

/* Parses "http[s]://host[:port][/]", where the scheme is optional. Sets no credentials.
 * Returns ESK_ERR_INVALID for a malformed URL. */
enum esk_err esk_http_server_parse(struct esk_http_server *server, const char *url,
                                   struct esk_error *error);

/* The most broker addresses of one cluster that a server list may have. */
#define ESK_HTTP_SERVERS_MAX 64
struct esk_http_servers {
    struct esk_http_server items[ESK_HTTP_SERVERS_MAX];
    size_t count;
};
/* Parses a comma-separated list of URLs, which must be all http or all https. */
enum esk_err esk_http_servers_parse(struct esk_http_servers *servers, const char *list,
                                    struct esk_error *error);

/* Opens a connection, which is non-blocking afterwards. Blocks for up to timeout_ms to connect, and
 * as long again for TLS. Returns ESK_ERR_UNAVAILABLE if the server is unreachable and
 * ESK_ERR_UNAUTHENTICATED if TLS fails; the stream is then closed. */
enum esk_err esk_http_connect(const struct esk_http_server *server, uint32_t timeout_ms,
                              struct esk_http_stream *stream, struct esk_error *error);

/* Appends a request to `out`. body.data is nullptr for no body. */
void esk_http_request(struct esk_buffer *out, const struct esk_http_server *server,
                      const char *method, const char *path, struct esk_slice body);
/* Appends text, percent-encoded for use as a path segment or query value. */
void esk_http_append_encoded(struct esk_buffer *out, const char *text);

struct esk_http_client {
    const struct esk_http_server *server; /* The current server; borrowed. */
    uint32_t timeout_ms; /* Limits the connecting, and each time in which no byte moves. */
    struct esk_http_stream stream;
    struct esk_buffer request;
    struct esk_buffer input; /* Received bytes; those from `parsed` on are unparsed. */
    size_t parsed;
    bool has_session; /* The request carries the token of the server's login. */
    bool is_cut;      /* The response arrived before the request was fully sent. */
    /* Set by the owner while its requests are safe to repeat. Such a request fails early if its
     * server is silent, which sets is_silent until the client switches to the next server. */
    bool is_repeatable, is_silent;
    struct esk_http_answer answer; /* The last response. */
};

void esk_http_client_init(struct esk_http_client *client, const struct esk_http_server *server,
                          uint32_t timeout_ms);
void esk_http_client_fini(struct esk_http_client *client);
/* Switches to the next server, if there are several. */
void esk_http_client_next_server(struct esk_http_client *client);

#define ESK_HTTP_PROBE_AFTER_MS 1500 /* The wait for a response after which a probe is due. */
/* Probes the client's server, and returns true if it does not respond although another server does.
 * Blocks for about 2 s in that case, and returns at once if there is only one server. */
bool esk_http_client_finds_silence(const struct esk_http_client *client);

/* Sends a request, connecting if needed. Returns ESK_ERR_UNAVAILABLE without a connection,
 * ESK_ERR_UNAUTHENTICATED if TLS fails, ESK_ERR_FORBIDDEN if the login does, or ESK_ERR_TIMEOUT. */
enum esk_err esk_http_client_send(struct esk_http_client *client, const char *method,
                                  const char *path, struct esk_slice body, struct esk_error *error);
/* Call this when the socket is readable. Returns whether response bytes are available or the
 * connection has ended, as opposed to only a TLS control message having arrived. Does not block. */
bool esk_http_client_read_ahead(struct esk_http_client *client);
/* Receives the response, allowing extra_ms beyond the client's timeout. The body is followed by at
 * least ESK_JSON_PADDING readable bytes. */
enum esk_err esk_http_client_receive(struct esk_http_client *client, uint32_t extra_ms,
                                     struct esk_error *error);

/* Receives one read's worth of a streaming response, waiting at most timeout_ms. The caller may
 * remove the body bytes that it has used. Returns ESK_ERR_AGAIN if more follows and ESK_OK when the
 * response is complete. */
enum esk_err esk_http_client_pull(struct esk_http_client *client, uint32_t timeout_ms,
                                  struct esk_error *error);
