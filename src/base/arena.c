/* SPDX-License-Identifier: Apache-2.0 */
/* An arena is a list of chunks, newest first, and allocates from the newest chunk. The limit counts
 * whole chunks. An allocation that would grow the arena past the limit returns nullptr. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <stdckdint.h>
#include <stdlib.h>

/* The size of an arena's first chunk, which is enough for a small request. */
#define CHUNK_BYTES_FIRST 4096
/* Chunk sizes double up to this size. Only a large allocation gets a larger chunk. */
#define CHUNK_BYTES_MAX 65536

struct esk_arena_chunk {
    struct esk_arena_chunk *older;
    size_t bytes; /* The size of the chunk, including this header. */
    alignas(ESK_ARENA_ALIGNMENT) uint8_t data[];
};

static size_t data_bytes(size_t chunk_bytes) {
    return (chunk_bytes - sizeof(struct esk_arena_chunk)) * ESK_ARENA_SPACING;
}

static void use_chunk(struct esk_arena *arena, struct esk_arena_chunk *chunk) {
    arena->at = chunk->data;
    arena->end = chunk->data + data_bytes(chunk->bytes);
    ESK_POISON(chunk->data, data_bytes(chunk->bytes));
}

void esk_arena_init(struct esk_arena *arena, size_t limit_bytes) {
    *arena = (struct esk_arena){nullptr, nullptr, nullptr, 0, limit_bytes};
}

void esk_arena_fini(struct esk_arena *arena) {
    while (arena->chunks) {
        struct esk_arena_chunk *older = arena->chunks->older;
        free(arena->chunks);
        arena->chunks = older;
    }
    esk_arena_init(arena, arena->limit_bytes);
}

void esk_arena_reset(struct esk_arena *arena) {
    if (!arena->chunks) {
        return;
    }
    while (arena->chunks->older) {
        struct esk_arena_chunk *older = arena->chunks->older;
        free(arena->chunks);
        arena->chunks = older;
    }
    /* Do not keep an oversized first chunk, which is rarely needed. */
    if (arena->chunks->bytes > CHUNK_BYTES_MAX) {
        esk_arena_fini(arena);
        return;
    }
    arena->bytes = arena->chunks->bytes;
    use_chunk(arena, arena->chunks);
}

bool esk_arena_expand(struct esk_arena *arena, size_t size) {
    size_t needed;
    if (ckd_add(&needed, size, sizeof(struct esk_arena_chunk))) {
        return false;
    }
    size_t bytes = arena->chunks ? arena->chunks->bytes * 2 : CHUNK_BYTES_FIRST;
    bytes = ESK_MIN(bytes, CHUNK_BYTES_MAX);
    bytes = ESK_MAX(bytes, needed);
    if (arena->limit_bytes) {
        size_t left = arena->limit_bytes > arena->bytes ? arena->limit_bytes - arena->bytes : 0;
        if (needed > left) {
            return false;
        }
        bytes = ESK_MIN(bytes, left);
    }
    struct esk_arena_chunk *chunk = esk_alloc_uninitialized(sizeof *chunk + data_bytes(bytes));
    chunk->older = arena->chunks;
    chunk->bytes = bytes;
    arena->chunks = chunk;
    arena->bytes += bytes;
    use_chunk(arena, chunk);
    return true;
}

void *esk_arena_alloc(struct esk_arena *arena, size_t size) {
    void *memory = esk_arena_alloc_uninitialized(arena, size);
    return memory ? memset(memory, 0, size) : nullptr;
}

void *esk_arena_alloc_array(struct esk_arena *arena, size_t count, size_t size) {
    size_t bytes;
    return ckd_mul(&bytes, count, size) ? nullptr : esk_arena_alloc(arena, bytes);
}

char *esk_arena_text(struct esk_arena *arena, struct esk_slice bytes) {
    size_t size;
    char *text = ckd_add(&size, bytes.size, (size_t)1) ? nullptr
                                                       : esk_arena_alloc_uninitialized(arena, size);
    if (!text) {
        return nullptr;
    }
    if (bytes.size) {
        memcpy(text, bytes.data, bytes.size);
    }
    text[bytes.size] = '\0';
    return text;
}

struct esk_slice esk_arena_copy(struct esk_arena *arena, struct esk_slice bytes) {
    uint8_t *copy = esk_arena_alloc_uninitialized(arena, bytes.size);
    if (!copy) {
        return (struct esk_slice){nullptr, 0};
    }
    if (bytes.size) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return esk_slice(copy, bytes.size);
}
