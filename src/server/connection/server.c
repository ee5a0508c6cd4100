/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and stops the connection layer. The main thread mails commands to the shards and waits for
 * their completion, so a shard's state is changed only in its own loop. */
#include "server/connection/listener_private.h"

#include "base/address.h"
#include "base/assert.h"
#include "platform/descriptors.h"
#include "security/certificates.h"
#include "server/connection/tls_private.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define HANDSHAKE_MS_DEFAULT 10000
#define STALL_MS_DEFAULT 30000
#define LINGER_MS_DEFAULT 5000
#define STOP_MS_DEFAULT 10000

void esk_server_options_init(struct esk_server_options *options) {
    *options = (struct esk_server_options){.handshake_ms = HANDSHAKE_MS_DEFAULT,
                                           .stall_ms = STALL_MS_DEFAULT,
                                           .linger_ms = LINGER_MS_DEFAULT,
                                           .stop_ms = STOP_MS_DEFAULT};
}

/* --- Commands from the main thread to the shards --- */

static void complete_command(struct esk_server *server, int error_number) {
    pthread_mutex_lock(&server->mutex);
    server->commands_pending--;
    if (server->command_error == 0) {
        server->command_error = error_number;
    }
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->mutex);
}

/* Runs a command on the first `count` shards and waits for it. Returns the first errno, or 0. */
static int command(struct esk_server *server, uint32_t count, void (*run)(struct esk_mail *mail)) {
    pthread_mutex_lock(&server->mutex);
    server->commands_pending = count;
    server->command_error = 0;
    pthread_mutex_unlock(&server->mutex);
    for (uint32_t i = 0; i < count; i++) {
        server->shards[i].command.run = run;
        esk_post(&server->shards[i].loop->executor, &server->shards[i].command);
    }
    pthread_mutex_lock(&server->mutex);
    while (server->commands_pending) {
        pthread_cond_wait(&server->changed, &server->mutex);
    }
    int result = server->command_error;
    pthread_mutex_unlock(&server->mutex);
    return result;
}

static struct eski_shard *shard_of_command(struct esk_mail *mail) {
    return ESK_CONTAINER(mail, struct eski_shard, command);
}

static void run_open(struct esk_mail *mail) {
    eski_shard_open(shard_of_command(mail));
    complete_command(shard_of_command(mail)->server, 0);
}

static void run_accept(struct esk_mail *mail) {
    struct esk_server *server = shard_of_command(mail)->server;
    int failed = 0;
    for (struct eski_listener *each = server->listeners; each && !failed; each = each->next) {
        failed = eski_listener_watch(each);
    }
    complete_command(server, failed);
}

static void run_certificates(struct esk_mail *mail) {
    struct esk_server *server = shard_of_command(mail)->server;
    for (struct eski_listener *listener = server->listeners; listener; listener = listener->next) {
        if (listener->certificates == server->old_certificates) {
            esk_certificates_release(listener->certificates);
            listener->certificates = esk_certificates_retain(server->renewed_certificates);
        }
    }
    complete_command(server, 0);
}

/* Only run_certificates changes a listener's certificates, and it has ended. */
static void run_withdrawal(struct esk_mail *mail) {
    struct eski_shard *shard = shard_of_command(mail);
    struct esk_server *server = shard->server;
    for (struct eski_listener *listener = server->listeners; listener; listener = listener->next) {
        if (listener->certificates == server->renewed_certificates) {
            eski_tls_check_clients(shard, &listener->settings, listener->certificates);
        }
    }
    complete_command(server, 0);
}

static void run_stop_listening(struct esk_mail *mail) {
    struct esk_server *server = shard_of_command(mail)->server;
    eski_listener_close_all(server);
    complete_command(server, 0);
}

static void run_stop(struct esk_mail *mail) {
    eski_shard_stop(shard_of_command(mail));
    complete_command(shard_of_command(mail)->server, 0);
}

static void run_abort(struct esk_mail *mail) {
    eski_shard_abort(shard_of_command(mail));
    complete_command(shard_of_command(mail)->server, 0);
}

static void run_closed(struct esk_mail *mail) {
    complete_command(shard_of_command(mail)->server, 0);
}

/* The shard may be freed only after the mails that it has already posted to itself. */
static void run_close(struct esk_mail *mail) {
    eski_shard_close(shard_of_command(mail));
    mail->run = run_closed;
    esk_post(&shard_of_command(mail)->loop->executor, mail);
}

static void run_resume(struct esk_mail *mail) {
    struct esk_server *server = ESK_CONTAINER(mail, struct esk_server, resume);
    atomic_store(&server->is_resuming, false);
    eski_listener_resume_all(server);
}

/* --- Creating the server and listening --- */

static void destroy(struct esk_server *server) {
    for (uint32_t i = 0; i < server->options.shard_count; i++) {
        eski_shard_free(&server->shards[i]);
    }
    while (server->listeners) {
        struct eski_listener *next = server->listeners->next;
        esk_certificates_release(server->listeners->certificates);
        free(server->listeners);
        server->listeners = next;
    }
    pthread_cond_destroy(&server->changed);
    pthread_mutex_destroy(&server->mutex);
    free(server->shards);
    free(server);
}

struct esk_server *esk_server_create(const struct esk_server_options *options) {
    struct esk_server *made = esk_alloc_zeroed(1, sizeof *made);
    made->options = *options;
    struct esk_descriptors share =
        esk_descriptors_divide(esk_descriptors_limit(), options->shard_count);
    bool is_bounded = options->connections_max > 0 && options->connections_max < share.connections;
    made->connections_max = is_bounded ? options->connections_max : share.connections;
    made->overflow_max = share.administration;
    made->resume.run = run_resume;
    pthread_mutex_init(&made->mutex, nullptr);
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&made->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    made->shards = esk_alloc_zeroed(options->shard_count, sizeof *made->shards);
    for (uint32_t i = 0; i < options->shard_count; i++) {
        eski_shard_init(&made->shards[i], made, i);
    }
    command(made, options->shard_count, run_open);
    return made;
}

bool esk_server_address_is_loopback(const char *address) {
    return strncmp(address, "127.", 4) == 0 || strncmp(address, "[::1]:", 6) == 0;
}

/* Takes the socket. No shard looks at the list before esk_server_accept. */
static void add_listener(struct esk_server *server, const struct esk_listener *settings,
                         struct esk_certificates *certificates, int fd) {
    struct eski_listener *listener = esk_alloc(sizeof *listener);
    *listener = (struct eski_listener){
        .next = server->listeners,
        .server = server,
        .settings = *settings,
        .certificates = certificates ? esk_certificates_retain(certificates) : nullptr,
        .fd = fd,
    };
    server->listeners = listener;
}

enum esk_err esk_server_listen(struct esk_server *server, const struct esk_listener *listener,
                               struct esk_certificates *certificates,
                               struct esk_server_addresses *addresses, struct esk_error *error) {
    struct esk_sockets sockets = {0};
    enum esk_err err = esk_endpoint_listen(listener->bind, addresses, &sockets, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_listener settings = *listener;
    settings.port = (uint16_t)esk_address_of(addresses->texts[0]).port;
    settings.is_loopback = true;
    for (uint32_t i = 0; i < addresses->count; i++) {
        settings.is_loopback &= esk_server_address_is_loopback(addresses->texts[i]);
    }
    while (sockets.count > 0) {
        add_listener(server, &settings, certificates, sockets.fds[--sockets.count]);
    }
    return ESK_OK;
}

static bool listens_at_ipv6_loopback(const struct eski_listener *listener, uint16_t port) {
    struct sockaddr_in6 bound = {0};
    socklen_t size = sizeof bound;
    return listener->settings.port == port &&
           getsockname(listener->fd, (struct sockaddr *)&bound, &size) == 0 &&
           bound.sin6_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&bound.sin6_addr);
}

enum esk_err esk_server_add_ipv6_alias(struct esk_server *server, const char *name,
                                       struct esk_error *error) {
    const struct eski_listener *original = server->listeners;
    while (strcmp(original->settings.name, name) != 0) {
        original = original->next;
    }
    struct esk_listener settings = original->settings;
    settings.is_ipv6_alias = true;
    for (const struct eski_listener *each = server->listeners; each; each = each->next) {
        if (listens_at_ipv6_loopback(each, settings.port)) {
            return ESK_OK;
        }
    }
    char *where = esk_text_format("[::1]:%u", settings.port);
    struct esk_sockets sockets = {0};
    enum esk_err err = esk_endpoint_listen(where, nullptr, &sockets, error);
    free(where);
    if (err == ESK_OK) {
        add_listener(server, &settings, original->certificates, sockets.fds[0]);
    }
    return err == ESK_ERR_CONFLICT ? err : ESK_OK;
}

enum esk_err esk_server_accept(struct esk_server *server, struct esk_error *error) {
    int failed = command(server, 1, run_accept);
    return failed ? esk_fail_errno(error, ESK_ERR_IO, failed, "cannot accept connections") : ESK_OK;
}

void esk_server_replace_certificates(struct esk_server *server, const struct esk_certificates *old,
                                     struct esk_certificates *renewed) {
    ESK_ASSERT(old != nullptr);
    server->old_certificates = old;
    server->renewed_certificates = renewed;
    const bool has_withdrawal = esk_certificates_lack_authority_of(renewed, old);
    (void)command(server, 1, run_certificates);
    if (has_withdrawal) {
        (void)command(server, server->options.shard_count, run_withdrawal);
    }
}

/* --- Stopping the server --- */

void eski_server_connection_freed(struct esk_server *server) {
    if (atomic_fetch_sub(&server->connections, 1) == 1) {
        pthread_mutex_lock(&server->mutex);
        pthread_cond_broadcast(&server->changed);
        pthread_mutex_unlock(&server->mutex);
    }
}

/* Waits until all connections are freed. Returns false if wait_ms passes first; 0 means no
 * timeout. */
static bool wait_for_connections(struct esk_server *server, uint32_t wait_ms) {
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += wait_ms / 1000;
    until.tv_nsec += (long)(wait_ms % 1000) * 1000000;
    if (until.tv_nsec >= 1000000000) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000;
    }
    int result = 0;
    pthread_mutex_lock(&server->mutex);
    while (atomic_load(&server->connections) && result == 0) {
        result = wait_ms ? pthread_cond_timedwait(&server->changed, &server->mutex, &until)
                         : pthread_cond_wait(&server->changed, &server->mutex);
    }
    pthread_mutex_unlock(&server->mutex);
    return result == 0;
}

void esk_server_stop(struct esk_server *server) {
    uint32_t shards = server->options.shard_count;
    command(server, 1, run_stop_listening);
    command(server, shards, run_stop);
    if (server->options.stop_ms == 0 || !wait_for_connections(server, server->options.stop_ms)) {
        command(server, shards, run_abort);
        (void)wait_for_connections(server, 0);
    }
    command(server, shards, run_close);
    destroy(server);
}
