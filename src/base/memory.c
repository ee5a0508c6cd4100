/* SPDX-License-Identifier: Apache-2.0 */
/* Allocation, buffers and shared blocks. Running out of memory aborts the process: memory budgets
 * make it unlikely, and no caller could recover better than a restart does. */
#include "base/memory.h"

#include "base/assert.h"
#include "base/min_max.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#define FIRST_BUFFER_BYTES 64 /* The smallest allocation for a buffer. */
/* Up to this size, glibc's malloc uses a cache without locks, which its calloc bypasses. */
#define THREAD_CACHED_BYTES_MAX 1024

[[noreturn]]
static void out_of_memory(size_t size) {
    esk_abort("esker: out of memory: cannot allocate %zu bytes", size);
}

void *esk_alloc_uninitialized(size_t size) {
    void *memory = malloc(size ? size : 1);
    if (!memory) {
        out_of_memory(size);
    }
    return memory;
}

void *esk_alloc(size_t size) {
    if (size > THREAD_CACHED_BYTES_MAX) {
        return esk_alloc_zeroed(1, size);
    }
    void *memory = esk_alloc_uninitialized(size);
    __asm__("" : "+r"(memory)); /* The compiler would combine both calls into calloc. */
    return memset(memory, 0, size);
}

void *esk_alloc_zeroed(size_t count, size_t size) {
    void *memory = calloc(count ? count : 1, size ? size : 1);
    if (!memory) {
        out_of_memory(size);
    }
    return memory;
}

void *esk_realloc(void *old, size_t size) {
    void *memory = realloc(old, size ? size : 1);
    if (!memory) {
        out_of_memory(size);
    }
    return memory;
}

void esk_pointer_free(const void *address) {
    free(*(void *const *)address);
}

void esk_memory_trim(void) {
    malloc_trim(0);
}

char *esk_text_copy(const char *text) {
    size_t size = strlen(text) + 1;
    return memcpy(esk_alloc_uninitialized(size), text, size);
}

char *esk_text_format(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = nullptr;
    int length = vasprintf(&text, format, arguments);
    va_end(arguments);
    if (length < 0) {
        out_of_memory(0);
    }
    return text;
}

void esk_buffer_init(struct esk_buffer *buffer) {
    *buffer = (struct esk_buffer){nullptr, 0, 0};
}

void esk_buffer_fini(struct esk_buffer *buffer) {
    free(buffer->data);
    esk_buffer_init(buffer);
}

uint8_t *esk_buffer_expand(struct esk_buffer *buffer, size_t more) {
    size_t needed;
    bool overflows = ckd_add(&needed, buffer->size, more);
    ESK_ASSERT(!overflows && needed <= SIZE_MAX / 2);
    size_t capacity = buffer->capacity * 2;
    capacity = ESK_MAX(capacity, FIRST_BUFFER_BYTES);
    buffer->capacity = ESK_MAX(capacity, needed);
    buffer->data = esk_realloc(buffer->data, buffer->capacity);
    return buffer->data + buffer->size;
}

void esk_buffer_append(struct esk_buffer *buffer, const void *bytes, size_t size) {
    if (size) {
        memcpy(esk_buffer_grow(buffer, size), bytes, size);
        buffer->size += size;
    }
}

void esk_buffer_append_text(struct esk_buffer *buffer, const char *text) {
    esk_buffer_append(buffer, text, strlen(text));
}

void esk_buffer_format(struct esk_buffer *buffer, const char *format, ...) {
    va_list arguments;
    va_list again;
    va_start(arguments, format);
    va_copy(again, arguments);
    uint8_t *room = esk_buffer_grow(buffer, FIRST_BUFFER_BYTES);
    size_t left = buffer->capacity - buffer->size;
    int length = vsnprintf((char *)room, left, format, arguments);
    va_end(arguments);
    ESK_ASSERT(length >= 0);
    if ((size_t)length >= left) {
        room = esk_buffer_grow(buffer, (size_t)length + 1);
        vsnprintf((char *)room, (size_t)length + 1, format, again);
    }
    va_end(again);
    buffer->size += (size_t)length;
}

void esk_buffer_u8(struct esk_buffer *buffer, uint8_t value) {
    *esk_buffer_grow(buffer, 1) = value;
    buffer->size += 1;
}

void esk_buffer_u16(struct esk_buffer *buffer, uint16_t value) {
    esk_store_u16(esk_buffer_grow(buffer, 2), value);
    buffer->size += 2;
}

void esk_buffer_u32(struct esk_buffer *buffer, uint32_t value) {
    esk_store_u32(esk_buffer_grow(buffer, 4), value);
    buffer->size += 4;
}

void esk_buffer_u64(struct esk_buffer *buffer, uint64_t value) {
    esk_store_u64(esk_buffer_grow(buffer, 8), value);
    buffer->size += 8;
}

void esk_buffer_uvarint(struct esk_buffer *buffer, uint64_t value) {
    uint8_t *start = esk_buffer_grow(buffer, 10);
    buffer->size += (size_t)(esk_store_uvarint(start, value) - start);
}

void esk_buffer_varint(struct esk_buffer *buffer, int64_t value) {
    esk_buffer_uvarint(buffer, esk_zigzag(value));
}

struct esk_block *esk_block_create(uint32_t capacity) {
    struct esk_block *block = esk_alloc_uninitialized(sizeof(*block) + capacity);
    atomic_init(&block->references, 1);
    block->size = 0;
    block->capacity = capacity;
    return block;
}

struct esk_block *esk_block_grow(struct esk_block *block, uint32_t capacity) {
    /* The acquire load orders this after all reads by other threads that held a reference. */
    ESK_ASSERT(atomic_load_explicit(&block->references, memory_order_acquire) == 1);
    ESK_ASSERT(capacity >= block->size);
    block = esk_realloc(block, sizeof(*block) + capacity);
    block->capacity = capacity;
    return block;
}

struct esk_block *esk_block_copy(struct esk_slice bytes) {
    struct esk_block *block = esk_block_create((uint32_t)bytes.size);
    if (bytes.size > 0) {
        memcpy(block->data, bytes.data, bytes.size);
    }
    block->size = (uint32_t)bytes.size;
    return block;
}

struct esk_block *esk_block_retain(struct esk_block *block) {
    unsigned before = atomic_fetch_add_explicit(&block->references, 1, memory_order_relaxed);
    ESK_ASSERT(before > 0 && before < UINT32_MAX);
    return block;
}

void esk_block_release(struct esk_block *block) {
    if (!block) {
        return;
    }
    unsigned before = atomic_fetch_sub_explicit(&block->references, 1, memory_order_acq_rel);
    ESK_ASSERT(before > 0);
    if (before == 1) {
        free(block);
    }
}
