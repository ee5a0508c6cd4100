/* SPDX-License-Identifier: Apache-2.0 */
/* A non-blocking TCP connection to a broker, with optional TLS. The channel is independent of the
 * ES01 protocol. It has a single owner, and only eski_target_resolve blocks.
 *
 * A channel starts closed. Call eski_channel_begin for each address of a target, then
 * eski_channel_step until the channel is ready or has failed, then read and write, and finally call
 * eski_channel_close. A failure closes the channel and leaves a code and message in `error`. */
#pragma once

#include "base/memory.h"
#include <esker/client.h>

#include <netdb.h>
#include <stdarg.h>
#include <sys/uio.h>

struct esk_tls_client;
struct gnutls_certificate_credentials_st;

/* Formats a message into `error`, which may be nullptr, and returns `code`. */
[[gnu::format(printf, 3, 4)]]
enum esk_client_code eski_client_fail(struct esk_client_error *error, enum esk_client_code code,
                                      const char *format, ...);

#define ESKI_SERVERS_MAX 64

/* The servers to connect to and the TLS settings to use. */
struct eski_target {
    struct {
        char *host; /* Without IPv6 brackets. Host and port are owned. */
        char *port;
    } servers[ESKI_SERVERS_MAX];
    uint32_t server_count;
    char *given_name; /* An owned copy of tls_server_name; nullptr to use each server's host. */
    uint32_t server;  /* The index of the current server, which the members below describe. */
    const char *host;
    const char *port;
    const char *server_name; /* The server name for TLS; never nullptr. */
    bool tls;
    bool tls_insecure;
    struct gnutls_certificate_credentials_st *credentials; /* owned; nullptr without TLS */
    struct addrinfo *addresses;                            /* owned; nullptr until resolved */
};

/* Copies the options and loads the certificates. Call eski_target_fini even after a failure. */
enum esk_client_code eski_target_init(struct eski_target *target,
                                      const struct esk_client_options *options,
                                      struct esk_client_error *error);
void eski_target_fini(struct eski_target *target);
/* Advances to the next server, wrapping around after the last, and discards the resolved
 * addresses. */
void eski_target_next_server(struct eski_target *target);
/* Resolves the current host again. Blocks if the host is a DNS name. */
enum esk_client_code eski_target_resolve(struct eski_target *target,
                                         struct esk_client_error *error);

enum eski_channel_state {
    ESKI_CHANNEL_CLOSED,
    ESKI_CHANNEL_CONNECTING,
    ESKI_CHANNEL_TLS, /* The TLS handshake is in progress. */
    ESKI_CHANNEL_READY,
};

struct eski_channel {
    enum eski_channel_state state;
    int fd; /* -1 while closed */
    const struct eski_target *target;
    struct esk_tls_client *session; /* Owned; nullptr without TLS. */
    struct esk_buffer gathered; /* Plaintext collected so that small frames share a TLS record. */
    bool wants_write;           /* The channel is waiting for the socket to become writable. */
    struct esk_client_error error;
};

void eski_channel_init(struct eski_channel *channel);
void eski_channel_fini(struct eski_channel *channel);
void eski_channel_close(struct eski_channel *channel);

/* Starts connecting to one address of the target, which is borrowed until the channel is closed.
 * Returns false, with channel->error set, on an immediate failure. */
bool eski_channel_begin(struct eski_channel *channel, const struct eski_target *target,
                        const struct addrinfo *address);
/* Continues the connect or TLS handshake after the socket became ready. Returns false if the
 * channel failed and is now closed. */
bool eski_channel_step(struct eski_channel *channel);

/* Returns the number of bytes read, 0 if none are available now, or -1 if the connection ended or
 * failed and is now closed. */
ssize_t eski_channel_read(struct eski_channel *channel, void *memory, size_t size);
/* Returns whether GnuTLS has buffered input, which does not make the socket readable. */
bool eski_channel_has_more(const struct eski_channel *channel);
/* Writes a prefix of `parts` and returns the number of bytes accepted, which may be 0. Returns -1
 * if the channel failed and is now closed. Sets wants_write if the socket is full. */
ssize_t eski_channel_write(struct eski_channel *channel, const struct iovec *parts, int count);
/* Sends TLS records that eski_channel_write left buffered. Returns false if the channel failed and
 * is now closed. */
bool eski_channel_flush(struct eski_channel *channel);
