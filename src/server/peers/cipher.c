/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between frames and TLS records, using only buffers. GnuTLS never accesses a socket, so
 * it never has to resume a partly sent record. Small frames share records, and large parts are
 * encrypted without first being copied. */
#include "server/peers/peers_private.h"

#include "base/assert.h"
#include "base/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define RECORD_BYTES 16384
/* Copying a part up to this size is cheaper than giving it its own record. */
#define COPIED_BYTES_MAX 4096
/* A receive buffer that has grown beyond this is freed once it is empty. */
#define KEPT_BYTES_MAX (4u << 20)
#define SIZE_BYTES 4
#define PRIORITY                                                                                   \
    "NONE:+VERS-TLS1.3:+AES-128-GCM:+AEAD:+ECDHE-PSK:+GROUP-X25519:+SIGN-ALL:+COMP-NULL"

struct piece {
    struct esk_link link;
    struct esk_frame_part part;
    bool is_own; /* More bytes may be copied into the piece's block. */
};

/* --- The TLS session and its handshake --- */

static int give_key(gnutls_session_t session, const char *identity, gnutls_datum_t *key) {
    const struct eski_cipher *cipher = gnutls_transport_get_ptr(session);
    for (size_t i = 0; i < cipher->keys->count; i++) {
        const struct esk_cluster_key *known = &cipher->keys->items[i];
        if (strcmp(identity, known->identity) == 0 &&
            (key->data = gnutls_malloc(sizeof known->bytes)) != nullptr) {
            key->size = sizeof known->bytes;
            memcpy(key->data, known->bytes, key->size);
            return 0;
        }
    }
    return -1;
}

int eski_peers_make_credentials(struct eski_peer_network *peers) {
    struct esk_cluster_key *first = &peers->keys.items[0];
    const gnutls_datum_t key = {first->bytes, sizeof first->bytes};
    int code = gnutls_priority_init(&peers->priority, PRIORITY, nullptr);
    code = code ? code : gnutls_psk_allocate_server_credentials(&peers->server);
    code = code ? code : gnutls_psk_allocate_client_credentials(&peers->client);
    if (code != 0) {
        return code;
    }
    gnutls_psk_set_server_credentials_function(peers->server, give_key);
    return gnutls_psk_set_client_credentials(peers->client, first->identity, &key,
                                             GNUTLS_PSK_KEY_RAW);
}

static ssize_t push_sealed(gnutls_transport_ptr_t context, const void *bytes, size_t size) {
    struct eski_cipher *cipher = context;
    esk_buffer_append(&cipher->sealed, bytes, size);
    return (ssize_t)size;
}

static ssize_t pull_arrived(gnutls_transport_ptr_t context, void *bytes, size_t size) {
    struct eski_cipher *cipher = context;
    if (cipher->arrived.size == 0) {
        gnutls_transport_set_errno(cipher->session, EAGAIN);
        return -1;
    }
    size = ESK_MIN(size, cipher->arrived.size);
    memcpy(bytes, cipher->arrived.data, size);
    cipher->arrived = esk_slice(cipher->arrived.data + size, cipher->arrived.size - size);
    return (ssize_t)size;
}

/* Advances the handshake. The session has no other credentials, so a completed handshake proves
 * that the peer has a cluster key. */
static int handshake(struct eski_cipher *cipher) {
    int code = gnutls_handshake(cipher->session);
    cipher->is_open = code == 0;
    if (code != 0 && code != GNUTLS_E_AGAIN) {
        (void)gnutls_alert_send(cipher->session, GNUTLS_AL_FATAL, GNUTLS_A_HANDSHAKE_FAILURE);
    }
    return code;
}

int eski_cipher_begin(struct eski_cipher *cipher, const struct eski_peer_network *peers,
                      bool is_client) {
    unsigned flags =
        (is_client ? GNUTLS_CLIENT : GNUTLS_SERVER) | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS;
    void *credentials = is_client ? (void *)peers->client : (void *)peers->server;
    int code = gnutls_init(&cipher->session, flags);
    code = code ? code : gnutls_priority_set(cipher->session, peers->priority);
    code = code ? code : gnutls_credentials_set(cipher->session, GNUTLS_CRD_PSK, credentials);
    if (code != 0) {
        return code;
    }
    cipher->keys = &peers->keys;
    gnutls_handshake_set_timeout(cipher->session, 0);
    gnutls_transport_set_ptr(cipher->session, cipher);
    gnutls_transport_set_push_function(cipher->session, push_sealed);
    gnutls_transport_set_pull_function(cipher->session, pull_arrived);
    code = handshake(cipher);
    return code == GNUTLS_E_AGAIN ? 0 : code;
}

static void drop_piece(struct piece *piece) {
    esk_list_remove(&piece->link);
    esk_block_release(piece->part.block);
    free(piece);
}

void eski_cipher_init(struct eski_cipher *cipher) {
    esk_list_init(&cipher->pieces);
    esk_buffer_init(&cipher->sealed);
    esk_buffer_init(&cipher->plain);
}

void eski_cipher_fini(struct eski_cipher *cipher) {
    for (struct esk_link *link = cipher->pieces.next, *next; link != &cipher->pieces; link = next) {
        next = link->next;
        drop_piece(ESK_CONTAINER(link, struct piece, link));
    }
    if (cipher->session != nullptr) {
        gnutls_deinit(cipher->session);
    }
    esk_buffer_fini(&cipher->sealed);
    esk_buffer_fini(&cipher->plain);
}

/* --- Queuing and encrypting outgoing frames --- */

static struct piece *add_piece(struct eski_cipher *cipher, struct esk_frame_part part,
                               bool is_own) {
    struct piece *piece = esk_alloc(sizeof *piece);
    *piece = (struct piece){.part = part, .is_own = is_own};
    esk_list_append(&cipher->pieces, &piece->link);
    return piece;
}

static void queue_copy(struct eski_cipher *cipher, struct esk_slice bytes) {
    struct piece *last = esk_list_empty(&cipher->pieces)
                             ? nullptr
                             : ESK_CONTAINER(cipher->pieces.previous, struct piece, link);
    while (bytes.size > 0) {
        if (last == nullptr || !last->is_own || last->part.size == RECORD_BYTES) {
            last = add_piece(
                cipher, (struct esk_frame_part){.block = esk_block_create(RECORD_BYTES)}, true);
        }
        size_t room = RECORD_BYTES - last->part.size;
        size_t size = ESK_MIN(bytes.size, room);
        memcpy(last->part.block->data + last->part.size, bytes.data, size);
        last->part.size += (uint32_t)size;
        bytes = esk_slice(bytes.data + size, bytes.size - size);
    }
}

void eski_cipher_queue(struct eski_cipher *cipher, const struct esk_frame *frame) {
    uint8_t head[SIZE_BYTES];
    size_t size = esk_frame_size(frame);
    ESK_ASSERT(size <= UINT32_MAX);
    esk_store_u32(head, (uint32_t)size);
    cipher->piece_bytes += sizeof head + size;
    queue_copy(cipher, esk_slice(head, sizeof head));
    queue_copy(cipher, frame->heads[0]);
    queue_copy(cipher, frame->heads[1]);
    for (size_t i = 0; i < frame->part_count; i++) {
        const struct esk_frame_part part = frame->parts[i];
        if (part.size <= COPIED_BYTES_MAX) {
            queue_copy(cipher, esk_slice(part.block->data + part.position, part.size));
        } else {
            esk_block_retain(add_piece(cipher, part, false)->part.block);
        }
    }
}

int eski_cipher_seal(struct eski_cipher *cipher) {
    struct esk_link *link = cipher->pieces.next;
    while (cipher->is_open && link != &cipher->pieces && cipher->sealed.size < ESKI_PEER_IO_BYTES) {
        struct piece *piece = ESK_CONTAINER(link, struct piece, link);
        struct esk_frame_part *part = &piece->part;
        ssize_t size =
            gnutls_record_send(cipher->session, part->block->data + part->position, part->size);
        if (size < 0) {
            return (int)size;
        }
        piece->is_own = false;
        part->position += (uint32_t)size;
        part->size -= (uint32_t)size;
        cipher->piece_bytes -= (size_t)size;
        if (part->size == 0) {
            link = link->next;
            drop_piece(piece);
        }
    }
    return 0;
}

/* --- Decrypting incoming frames --- */

static int decrypt_record(struct eski_cipher *cipher) {
    struct esk_buffer *plain = &cipher->plain;
    if (cipher->taken > 0) {
        plain->size -= cipher->taken;
        memmove(plain->data, plain->data + cipher->taken, plain->size);
        cipher->taken = 0;
    }
    if (plain->size == 0 && plain->capacity > KEPT_BYTES_MAX) {
        esk_buffer_fini(plain);
        esk_buffer_init(plain);
    }
    ssize_t size =
        gnutls_record_recv(cipher->session, esk_buffer_grow(plain, RECORD_BYTES), RECORD_BYTES);
    if (size <= 0) {
        return size == 0 ? GNUTLS_E_PREMATURE_TERMINATION : (int)size;
    }
    plain->size += (size_t)size;
    return 0;
}

size_t eski_cipher_next_size(const struct eski_cipher *cipher) {
    size_t left = cipher->plain.size - cipher->taken;
    return left < SIZE_BYTES ? 0 : esk_load_u32(cipher->plain.data + cipher->taken);
}

int eski_cipher_next(struct eski_cipher *cipher, struct esk_slice *frame) {
    for (;;) {
        size_t left = cipher->plain.size - cipher->taken;
        size_t size = eski_cipher_next_size(cipher);
        if (size > ESK_FRAME_BYTES_MAX) {
            return GNUTLS_E_LARGE_PACKET;
        }
        if (left >= SIZE_BYTES + size) {
            *frame = esk_slice(cipher->plain.data + cipher->taken + SIZE_BYTES, size);
            cipher->taken += SIZE_BYTES + size;
            return 0;
        }
        /* GnuTLS also returns GNUTLS_E_AGAIN after a key update, while records are left. */
        int code = cipher->is_open ? decrypt_record(cipher) : handshake(cipher);
        if (code != 0 && (code != GNUTLS_E_AGAIN || cipher->arrived.size == 0)) {
            return code;
        }
    }
}
