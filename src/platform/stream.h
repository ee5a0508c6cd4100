/* SPDX-License-Identifier: Apache-2.0 */
/* Outgoing byte streams to other systems, such as the source of a mirror. The real dialer uses TCP
 * and TLS (server/outbound), and a test's dialer plays the other side.
 *
 * A stream belongs to the loop that opened it. It has no timeouts, and runs no callback inside a
 * call. Every failure, including a failure to connect, is reported by `read`. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "platform/executor.h"

/* The client's side of TLS. Each path and password may be nullptr. */
struct esk_stream_tls_settings {
    const char
        *authorities_path; /* A PEM file, or a directory of them; nullptr for the system's. */
    const char *certificate_path, *key_path, *key_password; /* PEM files. */
    const char *keystore_path, *keystore_password;          /* A PKCS #12 file. */
    bool accepts_any_host;
    bool accepts_any_certificate;
};

struct esk_stream_tls; /* Loaded certificates and keys. */

struct esk_stream {
    /* The caller sets both members after `open`. Once `read` has returned ESK_ERR_AGAIN, `ready` is
     * called when another read may succeed or fail. It may also be called without a reason. */
    void (*ready)(void *context);
    void *context;
    bool is_connected; /* The other side has accepted the connection; for error messages. */
};

struct esk_dialer {
    bool allows_http; /* False in fakes, whose users must not reach the network with libcurl. */
    /* Reads the files. It blocks, so only a worker may call it. Returns ESK_ERR_INVALID. */
    enum esk_err (*tls_load)(const struct esk_stream_tls_settings *settings,
                             struct esk_stream_tls **tls, struct esk_error *error);
    void (*tls_free)(struct esk_stream_tls *tls);
    /* Connects to HOST:PORT or [HOST]:PORT. Takes *tls, which is nullptr for plain TCP. */
    struct esk_stream *(*open)(struct esk_dialer *dialer, struct esk_loop *loop,
                               const char *address, struct esk_stream_tls **tls);
    /* Queues a copy of the bytes. They are sent while the caller reads. */
    void (*write)(struct esk_stream *stream, struct esk_slice bytes);
    /* Reads 1 to `size` bytes. Returns ESK_ERR_AGAIN, ESK_ERR_UNAVAILABLE if the stream has ended,
     * or ESK_ERR_UNAUTHENTICATED if either side has refused the other's certificate. */
    enum esk_err (*read)(struct esk_stream *stream, uint8_t *bytes, size_t size, size_t *got,
                         struct esk_error *error);
    void (*close)(struct esk_stream *stream); /* Frees the stream, also from inside `ready`. */
};
