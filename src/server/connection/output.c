/* SPDX-License-Identifier: Apache-2.0 */
/* A connection's output: a queue of slices that refer to blocks, borrowed bytes or file ranges.
 * Small writes are copied into a small block at the tail; large writes hand over a block. Blocks of
 * the two standard sizes are pooled by the shard, so a request needs no malloc. The pools shrink
 * when their blocks go unused. */
#include "server/connection/connection_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/uio.h>

#define PIECES_PER_WRITE 1024 /* Linux's IOV_MAX. */
#define SLICES_KEPT 64        /* The most slices for which an empty output queue keeps its array. */
/* One call that sends a connection's output yields to other connections after this many bytes,
 * which take about 0.2 ms to send on loopback or to encrypt. */
#define BYTES_PER_FLUSH (1280 * 1024)
#define BYTES_PER_FLUSH_TLS (128 * 1024)
/* TLS may have encrypted this many bytes of the queue already, so they are never evicted. */
#define ENCRYPTED_BYTES_MAX (16 * 1024)

/* --- The shard's pools of output blocks --- */

void eski_pools_init(struct eski_shard *shard) {
    shard->small = (struct eski_block_pool){.count_max = ESKI_POOL_SMALL_MAX,
                                            .block_bytes = ESKI_BLOCK_BYTES_SMALL};
    shard->large = (struct eski_block_pool){.count_max = ESKI_POOL_LARGE_MAX,
                                            .block_bytes = ESK_CONNECTION_BLOCK_BYTES};
}

static void pool_shrink(struct eski_block_pool *pool, uint32_t count) {
    while (count--) {
        esk_block_release(pool->blocks[--pool->count]);
    }
    pool->low = pool->count;
}

void eski_pools_trim(struct eski_shard *shard) {
    pool_shrink(&shard->small, shard->small.low);
    pool_shrink(&shard->large, shard->large.low);
}

void eski_pools_fini(struct eski_shard *shard) {
    pool_shrink(&shard->small, shard->small.count);
    pool_shrink(&shard->large, shard->large.count);
}

static struct esk_block *pool_take(struct eski_block_pool *pool) {
    if (pool->count == 0) {
        pool->low = 0;
        return esk_block_create(pool->block_bytes);
    }
    struct esk_block *block = pool->blocks[--pool->count];
    if (pool->count < pool->low) {
        pool->low = pool->count;
    }
    block->size = 0;
    return block;
}

static void give_back(struct eski_shard *shard, struct esk_block *block) {
    struct eski_block_pool *pool = block->capacity == ESKI_BLOCK_BYTES_SMALL       ? &shard->small
                                   : block->capacity == ESK_CONNECTION_BLOCK_BYTES ? &shard->large
                                                                                   : nullptr;
    if (pool && pool->count < pool->count_max &&
        atomic_load_explicit(&block->references, memory_order_acquire) == 1) {
        pool->blocks[pool->count++] = block;
    } else {
        esk_block_release(block);
    }
}

/* The queue's limit counts bytes and not capacity, so a piece that does not fill the queue by
 * itself must not hold a large block. */
struct esk_block *esk_connection_block_take(struct esk_connection *connection, size_t size) {
    if (size < ESK_CONNECTION_OUTPUT_BYTES_MAX) {
        return esk_block_create((uint32_t)size);
    }
    return pool_take(&connection->shard->large);
}

/* --- A connection's output queue --- */

void eski_output_init(struct esk_connection *connection) {
    connection->slices = connection->slices_inline;
    connection->slice_capacity = ESKI_SLICES_INLINE;
}

static struct eski_slice *slice_at(const struct esk_connection *connection, uint32_t index) {
    return &connection->slices[(connection->slice_head + index) & (connection->slice_capacity - 1)];
}

static void grow(struct esk_connection *connection) {
    uint32_t capacity = connection->slice_capacity * 2;
    struct eski_slice *slices = esk_alloc(capacity * sizeof *slices);
    for (uint32_t i = 0; i < connection->slice_count; i++) {
        slices[i] = *slice_at(connection, i);
    }
    if (connection->slices != connection->slices_inline) {
        free(connection->slices);
    }
    connection->slices = slices;
    connection->slice_capacity = capacity;
    connection->slice_head = 0;
}

static void append(struct esk_connection *connection, const uint8_t *data, size_t size,
                   struct esk_block *block) {
    if (connection->slice_count == connection->slice_capacity) {
        grow(connection);
    }
    *slice_at(connection, connection->slice_count++) =
        (struct eski_slice){data, size, block, nullptr};
    connection->output_bytes += size;
    connection->open_block = nullptr;
}

static void drop_first(struct esk_connection *connection) {
    struct esk_block *block = slice_at(connection, 0)->block;
    struct eski_file_range *file = slice_at(connection, 0)->file;
    if (file) {
        file->bytes.done(file->bytes.context);
        free(file);
    }
    if (block) {
        give_back(connection->shard, block);
    }
    connection->slice_head = (connection->slice_head + 1) & (connection->slice_capacity - 1);
    connection->slice_count--;
}

/* Returns an empty queue to its inline storage. */
static void shrink(struct esk_connection *connection) {
    if (connection->slices != connection->slices_inline) {
        free(connection->slices);
        eski_output_init(connection);
        connection->slice_head = 0;
    }
}

void eski_output_drop(struct esk_connection *connection) {
    if (connection->reload != nullptr) {
        eski_reload_abandon(connection);
    }
    while (connection->slice_count) {
        drop_first(connection);
    }
    connection->output_bytes = 0;
    esk_list_remove(&connection->blocked_link);
    shrink(connection);
}

/* Returns the last slice if `size` bytes can be appended to its block, or else nullptr. */
static struct eski_slice *open_tail(struct esk_connection *connection, size_t size) {
    if (connection->slice_count == 0) {
        return nullptr;
    }
    struct eski_slice *tail = slice_at(connection, connection->slice_count - 1);
    const struct esk_block *block = tail->block;
    bool fits = block && block == connection->open_block && block->capacity - block->size >= size;
    return fits ? tail : nullptr;
}

uint8_t *esk_connection_reserve(struct esk_connection *connection, size_t size) {
    ESK_ASSERT(size <= ESK_CONNECTION_RESERVE_BYTES_MAX);
    struct eski_slice *tail = open_tail(connection, size);
    if (!tail) {
        struct esk_block *block = pool_take(&connection->shard->small);
        append(connection, block->data, 0, block);
        connection->open_block = block;
        tail = slice_at(connection, connection->slice_count - 1);
    }
    return tail->block->data + tail->block->size;
}

void esk_connection_commit(struct esk_connection *connection, size_t size) {
    struct eski_slice *tail = slice_at(connection, connection->slice_count - 1);
    ESK_ASSERT(size <= tail->block->capacity - tail->block->size);
    tail->block->size += (uint32_t)size;
    tail->size += size;
    connection->output_bytes += size;
}

void esk_connection_write(struct esk_connection *connection, const void *bytes, size_t size) {
    const uint8_t *at = bytes;
    while (size) {
        size_t piece = ESK_MIN(size, ESK_CONNECTION_RESERVE_BYTES_MAX);
        memcpy(esk_connection_reserve(connection, piece), at, piece);
        esk_connection_commit(connection, piece);
        at += piece;
        size -= piece;
    }
}

void esk_connection_write_block(struct esk_connection *connection, struct esk_block **block,
                                uint32_t position, uint32_t size) {
    ESK_ASSERT(position <= (*block)->size && size <= (*block)->size - position);
    append(connection, (*block)->data + position, size, *block);
    *block = nullptr;
}

void esk_connection_write_borrowed(struct esk_connection *connection, struct esk_slice bytes) {
    append(connection, bytes.data, bytes.size, nullptr);
}

bool esk_connection_sends_files(const struct esk_connection *connection) {
    return connection->tls == nullptr;
}

static void set_last_file(struct esk_connection *connection, const struct esk_file_bytes *bytes) {
    struct eski_file_range *file = esk_alloc(sizeof *file);
    *file = (struct eski_file_range){.bytes = *bytes};
    slice_at(connection, connection->slice_count - 1)->file = file;
}

void esk_connection_write_file(struct esk_connection *connection,
                               const struct esk_file_bytes *bytes, size_t size) {
    ESK_ASSERT(esk_connection_sends_files(connection));
    ESK_ASSERT(size > 0);
    append(connection, nullptr, size, nullptr);
    set_last_file(connection, bytes);
}

void esk_connection_write_evictable(struct esk_connection *connection, struct esk_block **block,
                                    uint32_t position, uint32_t size,
                                    const struct esk_file_bytes *origin) {
    esk_connection_write_block(connection, block, position, size);
    set_last_file(connection, origin);
}

static void advance_slice(struct eski_slice *slice, size_t size) {
    if (slice->file) {
        slice->file->bytes.position += size;
    }
    slice->data = slice->data != nullptr ? slice->data + size : nullptr;
    slice->size -= size;
}

/* Moves each slice from the front of the queue to its end, so that slices can be split. */
void esk_connection_evict_output(struct esk_connection *connection) {
    ESK_ASSERT(!connection->is_spilling);
    const bool copies_all = connection->output_bytes < ESK_CONNECTION_OUTPUT_BYTES_MAX;
    size_t before = 0;
    for (uint32_t left = connection->slice_count; left > 0; left--) {
        struct eski_slice slice = *slice_at(connection, 0);
        size_t copied = copies_all ? slice.size : ESK_MIN(slice.size, ENCRYPTED_BYTES_MAX - before);
        before += copied;
        *slice_at(connection, 0) = (struct eski_slice){0};
        drop_first(connection);
        connection->output_bytes -= slice.size;
        if (slice.block != nullptr && (slice.file != nullptr || copies_all)) {
            connection->open_block = nullptr;
            esk_connection_write(connection, slice.data, copied);
            advance_slice(&slice, copied);
            if (slice.file != nullptr) {
                slice.file->crc = esk_crc32c(0, slice.data, slice.size);
            }
            esk_block_release(slice.block);
            slice = (struct eski_slice){.size = slice.size, .file = slice.file};
        }
        append(connection, slice.data, slice.size, slice.block);
        slice_at(connection, connection->slice_count - 1)->file = slice.file;
    }
}

size_t esk_connection_output_bytes(const struct esk_connection *connection) {
    const size_t least = connection->spill != nullptr ? ESK_CONNECTION_OUTPUT_BYTES_MAX : 0;
    return ESK_MAX(connection->output_bytes, least);
}

/* --- Moving queued output to a spill file --- */

static bool is_in_file(const struct eski_slice *slice) {
    return slice->file != nullptr && slice->block == nullptr && slice->size > 0;
}

size_t esk_connection_unspilled_bytes(const struct esk_connection *connection) {
    size_t bytes = connection->output_bytes;
    for (uint32_t i = 0; connection->spill != nullptr && i < connection->slice_count; i++) {
        bytes -= is_in_file(slice_at(connection, i)) ? slice_at(connection, i)->size : 0;
    }
    return bytes;
}

void eski_output_copy(struct esk_connection *connection, uint8_t *bytes, size_t size) {
    for (uint32_t i = 0; size > 0; i++) {
        const struct eski_slice *slice = slice_at(connection, i);
        size_t part = is_in_file(slice) ? 0 : ESK_MIN(slice->size, size);
        if (part > 0) {
            memcpy(bytes, slice->data, part);
        }
        bytes += part;
        size -= part;
    }
}

static void move_first_to_end(struct esk_connection *connection) {
    *slice_at(connection, connection->slice_count) = *slice_at(connection, 0);
    connection->slice_head = (connection->slice_head + 1) & (connection->slice_capacity - 1);
}

/* Neighbouring slices become one range, so a TLS record that is partly sent lies within a range. */
uint32_t eski_output_replace(struct esk_connection *connection, size_t size,
                             struct esk_file_bytes copy) {
    uint32_t range_count = 0;
    bool extends_range = false;
    for (uint32_t left = connection->slice_count; left > 0; left--) {
        if (size == 0 || is_in_file(slice_at(connection, 0))) {
            extends_range = false;
            move_first_to_end(connection);
            continue;
        }
        const size_t part = ESK_MIN(slice_at(connection, 0)->size, size);
        if (part > 0) {
            if (!extends_range) {
                append(connection, nullptr, 0, nullptr);
                set_last_file(connection, &copy);
                range_count++;
                extends_range = true;
            }
            struct eski_slice *range = slice_at(connection, connection->slice_count - 1);
            range->file->crc = esk_crc32c(range->file->crc, slice_at(connection, 0)->data, part);
            range->size += part;
            advance_slice(slice_at(connection, 0), part);
            copy.position += part;
            size -= part;
        }
        if (slice_at(connection, 0)->size == 0) {
            drop_first(connection);
        } else {
            move_first_to_end(connection);
        }
    }
    return range_count;
}

/* --- Sending queued output to the socket --- */

void eski_output_sent(struct esk_connection *connection, size_t size) {
    connection->stall_due_tick = 0; /* Progress restarts the stall timeout. */
    connection->stall_count = 0;
    eski_connection_count(connection, ESK_TRAFFIC_BYTES_SENT, size);
    connection->output_bytes -= size;
    while (connection->slice_count) {
        struct eski_slice *slice = slice_at(connection, 0);
        if (slice->size > size) {
            advance_slice(slice, size);
            return;
        }
        size -= slice->size;
        drop_first(connection);
    }
    esk_list_remove(&connection->blocked_link);
    if (connection->slice_capacity > SLICES_KEPT) {
        shrink(connection);
    }
}

/* Makes one write of at most `most` bytes: either the file range at the front of the queue, or the
 * memory slices up to the next file range. */
static ssize_t write_front(struct esk_connection *connection, size_t most) {
    const struct eski_slice *first = slice_at(connection, 0);
    /* A short sendfile may be caused by the file rather than a full socket, and no event would
     * follow it. So the socket still counts as writable. */
    if (is_in_file(first)) {
        ssize_t result =
            eski_socket_write_file(connection, &first->file->bytes, ESK_MIN(first->size, most));
        connection->writable = result > 0;
        return result;
    }
    struct iovec pieces[PIECES_PER_WRITE];
    uint32_t count = 0;
    size_t size = 0;
    bool is_before_file = false;
    for (; count < connection->slice_count && count < PIECES_PER_WRITE && size < most; count++) {
        const struct eski_slice *slice = slice_at(connection, count);
        if (is_in_file(slice)) {
            is_before_file = slice->file->bytes.read == nullptr;
            break;
        }
        size_t piece = ESK_MIN(slice->size, most - size);
        pieces[count] = (struct iovec){(uint8_t *)(uintptr_t)slice->data, piece};
        size += piece;
    }
    ssize_t result = eski_socket_write(connection, pieces, (int)count, is_before_file);
    connection->writable = result == (ssize_t)size;
    return result;
}

bool eski_output_flush(struct esk_connection *connection) {
    size_t limit = connection->tls ? BYTES_PER_FLUSH_TLS : BYTES_PER_FLUSH;
    size_t total = 0;
    while (connection->output_bytes && connection->writable && total < limit &&
           connection->reload == nullptr) {
        const struct eski_slice *first = slice_at(connection, 0);
        if (is_in_file(first) && first->file->bytes.read != nullptr) {
            eski_reload_start(connection);
            break;
        }
        ssize_t result = write_front(connection, limit - total);
        if (result < 0 && errno != EAGAIN) {
            return false;
        }
        if (result > 0) {
            eski_output_sent(connection, (size_t)result);
            total += (size_t)result;
        }
    }
    return true;
}
