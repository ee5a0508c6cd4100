/* SPDX-License-Identifier: Apache-2.0 */
/* Sends output that was evicted (esk_connection_evict_output) or spilled. Whenever the socket has
 * room, a worker reads the next piece, and the loop offers it to the socket once. What the socket
 * does not take is read again later, so a connection holds no piece while it waits for its client.
 *
 * The bytes are sent before they can be verified. But the last piece of a range is withheld unless
 * the range has its original CRC, so no client gets a complete response with changed bytes. */
#include "server/connection/connection_private.h"

#include "base/hash.h"
#include "base/min_max.h"

#include <errno.h>
#include <stdlib.h>

#define PIECE_BYTES_MAX (256u << 10)
#define PIECES_PER_SHARD 4

struct eski_reload {
    struct esk_connection *connection; /* A reference. */
    struct eski_file_range *file;      /* Owned once the connection has closed. */
    struct esk_permit permit;
    struct esk_mail mail;
    uint8_t *piece; /* nullptr if the read has failed. */
    size_t size;
};

void eski_reloads_init(struct eski_shard *shard) {
    esk_semaphore_init(&shard->reloads, &shard->loop->executor, PIECES_PER_SHARD);
}

static struct eski_slice *first_slice(struct esk_connection *connection) {
    return &connection->slices[connection->slice_head];
}

/* Returns false if the connection cannot continue. */
static bool send_piece(const struct eski_reload *reload) {
    struct esk_connection *connection = reload->connection;
    struct eski_file_range *file = reload->file;
    if (reload->piece == nullptr ||
        (reload->size == first_slice(connection)->size &&
         esk_crc32c(file->sent_crc, reload->piece, reload->size) != file->crc)) {
        return false;
    }
    const struct iovec piece = {reload->piece, reload->size};
    ssize_t result = eski_socket_write(connection, &piece, 1, false);
    if (result < 0 && errno != EAGAIN) {
        return false;
    }
    connection->writable = result == (ssize_t)reload->size;
    if (result > 0) {
        file->sent_crc = esk_crc32c(file->sent_crc, reload->piece, (size_t)result);
        eski_output_sent(connection, (size_t)result);
    }
    return true;
}

static void end_reload(struct esk_mail *mail) {
    struct eski_reload *reload = ESK_CONTAINER(mail, struct eski_reload, mail);
    struct esk_connection *connection = reload->connection;
    connection->reload = nullptr;
    if (connection->is_closed) {
        reload->file->bytes.done(reload->file->bytes.context);
        free(reload->file);
    } else {
        connection->is_aborted = connection->is_aborted || !send_piece(reload);
        eski_shard_ready(connection->shard, connection);
    }
    esk_permit_release(&reload->permit);
    free(reload->piece);
    free(reload);
    esk_connection_release(connection);
}

static void read_piece(struct esk_mail *mail) {
    struct eski_reload *reload = ESK_CONTAINER(mail, struct eski_reload, mail);
    const struct esk_file_bytes *bytes = &reload->file->bytes;
    reload->piece = esk_alloc_uninitialized(reload->size);
    if (!bytes->read(bytes->context, bytes->position, reload->piece, reload->size)) {
        free(reload->piece);
        reload->piece = nullptr;
    }
    mail->run = end_reload;
    esk_post(&reload->connection->shard->loop->executor, mail);
}

static void on_permit(struct esk_mail *mail) {
    struct eski_reload *reload = ESK_CONTAINER(mail, struct eski_reload, permit.granted);
    if (reload->connection->is_closed) {
        end_reload(&reload->mail);
    } else {
        reload->mail.run = read_piece;
        esk_post(reload->connection->shard->server->options.readers, &reload->mail);
    }
}

void eski_reload_start(struct esk_connection *connection) {
    const struct eski_slice *first = first_slice(connection);
    struct eski_reload *reload = connection->reload = esk_alloc(sizeof *reload);
    *reload = (struct eski_reload){connection, first->file,
                                   .size = ESK_MIN(first->size, PIECE_BYTES_MAX)};
    connection->stall_due_tick = 0; /* The client has made room, and now waits for the broker. */
    esk_connection_retain(connection);
    if (esk_semaphore_acquire(&connection->shard->reloads, &reload->permit, on_permit)) {
        on_permit(&reload->permit.granted);
    }
}

void eski_reload_abandon(struct esk_connection *connection) {
    first_slice(connection)->file = nullptr;
}
