/* SPDX-License-Identifier: Apache-2.0 */
/* Allocation that never returns nullptr, arenas, growable buffers and reference-counted blocks. The
 * caller must bound any size that comes from external input. */
#pragma once

#include "base/bytes.h"
#include "base/counted_by.h"
#include "base/poison.h"

#include <stdatomic.h>

/* These functions return zeroed memory for free(), and abort with a message when memory runs out.
 * Size 0 returns a pointer that may be freed. Any thread may call them. */
[[gnu::malloc, gnu::returns_nonnull]]
void *esk_alloc(size_t size);
[[gnu::malloc, gnu::returns_nonnull]]
void *esk_alloc_zeroed(size_t count, size_t size);
/* Like esk_alloc without the zeroing, for a byte buffer that is written before it is read. */
[[gnu::malloc, gnu::returns_nonnull]]
void *esk_alloc_uninitialized(size_t size);
/* Like realloc. The added bytes are uninitialized, so assign each new element as a whole. */
[[gnu::returns_nonnull]]
void *esk_realloc(void *old, size_t size);
/* Returns freed memory to the operating system. This takes milliseconds on a large heap, so call it
 * from an idle worker. */
void esk_memory_trim(void);
char *esk_text_copy(const char *text); /* The caller frees the result with free(). */
/* Returns a formatted string, which the caller frees. */
[[gnu::format(printf, 1, 2)]]
char *esk_text_format(const char *format, ...);

/* These prefixes of a local's declaration release the local when its scope ends, after the
 * function's result is computed. Locals are released in reverse order. Initialize the local in its
 * declaration, and never jump past that with goto, case or longjmp (as cmocka's assertions do).
 *
 *     ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
 *     ESK_CLEANUP_FREE char *path = esk_text_format("%s/lock", folder); */
#define ESK_CLEANUP(release) [[gnu::cleanup(release)]]
#define ESK_CLEANUP_FREE ESK_CLEANUP(esk_pointer_free)
void esk_pointer_free(const void *address); /* Frees the pointer that is stored at `address`. */

#define ESK_ARENA_ALIGNMENT ((size_t)16)
/* Under the address sanitizer, a poisoned gap of its own size follows each allocation in an arena.
 * The gaps do not count as the arena's bytes, so limits are the same in every build. */
#define ESK_ARENA_SPACING (ESK_HAS_ADDRESS_SANITIZER ? 2 : 1)

/* An arena holds the memory of one request and frees it all at once. It is not thread-safe. */
struct esk_arena {
    struct esk_arena_chunk *chunks;
    uint8_t *at;
    uint8_t *end;
    size_t bytes; /* The total size of the arena's chunks. */
    /* An allocation that would raise `bytes` above this limit returns nullptr; 0 means no limit. */
    size_t limit_bytes;
};
void esk_arena_init(struct esk_arena *arena, size_t limit_bytes);
void esk_arena_fini(struct esk_arena *arena);
/* Releases all allocations, but keeps the first chunk for reuse. */
void esk_arena_reset(struct esk_arena *arena);
/* Returns zeroed, aligned memory, or nullptr if the arena's limit would be exceeded. */
void *esk_arena_alloc(struct esk_arena *arena, size_t size);
void *esk_arena_alloc_array(struct esk_arena *arena, size_t count, size_t size);
/* Adds a chunk with room for `size` bytes. Returns false if that would exceed the limit. This is
 * the slow path of an allocation. */
bool esk_arena_expand(struct esk_arena *arena, size_t size);
/* Like esk_arena_alloc without the zeroing, for bytes that are written before they are read. */
static inline void *esk_arena_alloc_uninitialized(struct esk_arena *arena, size_t size) {
    if (size > SIZE_MAX / 4) {
        return nullptr;
    }
    size_t rounded = (size + !size + ESK_ARENA_ALIGNMENT - 1) & ~(ESK_ARENA_ALIGNMENT - 1);
    if (__builtin_expect((size_t)(arena->end - arena->at) < rounded * ESK_ARENA_SPACING, 0) &&
        !esk_arena_expand(arena, rounded)) {
        return nullptr;
    }
    void *memory = arena->at;
    arena->at += rounded * ESK_ARENA_SPACING;
    ESK_UNPOISON(memory, size);
    return memory;
}
/* Returns a NUL-terminated copy of the bytes, allocated in the arena. */
char *esk_arena_text(struct esk_arena *arena, struct esk_slice bytes);
struct esk_slice esk_arena_copy(struct esk_arena *arena, struct esk_slice bytes);

/* A growable byte buffer. It is not thread-safe. */
struct esk_buffer {
    uint8_t *data;
    size_t size;
    size_t capacity;
};
void esk_buffer_init(struct esk_buffer *buffer);
void esk_buffer_fini(struct esk_buffer *buffer);
/* Reallocates the buffer. This is the slow path of esk_buffer_grow. */
uint8_t *esk_buffer_expand(struct esk_buffer *buffer, size_t more);
/* Ensures room for `more` bytes and returns data + size. The data may move; `size` is unchanged. */
static inline uint8_t *esk_buffer_grow(struct esk_buffer *buffer, size_t more) {
    if (__builtin_expect(buffer->capacity - buffer->size < more || !buffer->data, 0)) {
        return esk_buffer_expand(buffer, more);
    }
    return buffer->data + buffer->size;
}
void esk_buffer_append(struct esk_buffer *buffer, const void *bytes, size_t size);
void esk_buffer_append_text(struct esk_buffer *buffer, const char *text);
[[gnu::format(printf, 2, 3)]]
void esk_buffer_format(struct esk_buffer *buffer, const char *format, ...);
void esk_buffer_u8(struct esk_buffer *buffer, uint8_t value);
void esk_buffer_u16(struct esk_buffer *buffer, uint16_t value);
void esk_buffer_u32(struct esk_buffer *buffer, uint32_t value);
void esk_buffer_u64(struct esk_buffer *buffer, uint64_t value);
void esk_buffer_uvarint(struct esk_buffer *buffer, uint64_t value);
void esk_buffer_varint(struct esk_buffer *buffer, int64_t value);
static inline struct esk_slice esk_buffer_slice(const struct esk_buffer *buffer) {
    return (struct esk_slice){buffer->data, buffer->size};
}

/* Reference-counted bytes. The count is atomic because references cross threads. Only the creator
 * writes the bytes, and only before it shares the block. */
struct esk_block {
    atomic_uint references;
    uint32_t size; /* The number of valid bytes in `data`; at most `capacity`. */
    uint32_t capacity;
    uint8_t data[] ESK_COUNTED_BY(capacity);
};
/* Returns an empty block with one reference. */
struct esk_block *esk_block_create(uint32_t capacity);
/* Enlarges a block that has only one reference, and returns its possibly new address. The caller
 * must bound `capacity`. */
[[gnu::returns_nonnull, nodiscard]]
struct esk_block *esk_block_grow(struct esk_block *block, uint32_t capacity);
/* Returns a block with one reference that holds exactly a copy of the bytes. */
struct esk_block *esk_block_copy(struct esk_slice bytes);
struct esk_block *esk_block_retain(struct esk_block *block);
void esk_block_release(struct esk_block *block); /* Does nothing for nullptr. */
