/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the address sanitizer which parts of an allocation have not been handed out, so that it
 * reports an access to them. In other builds, these functions compile to nothing. */
#pragma once

#include <stddef.h>

#if defined(__SANITIZE_ADDRESS__)
#define ESK_HAS_ADDRESS_SANITIZER 1
#elif defined(__has_feature)
#define ESK_HAS_ADDRESS_SANITIZER __has_feature(address_sanitizer)
#else
#define ESK_HAS_ADDRESS_SANITIZER 0
#endif

/* Only the memory's owner may use these macros. Poisoned memory may be freed, but not unmapped. */
#if ESK_HAS_ADDRESS_SANITIZER
#include <sanitizer/asan_interface.h>
#define ESK_POISON(memory, size) __asan_poison_memory_region(memory, size)
#define ESK_UNPOISON(memory, size) __asan_unpoison_memory_region(memory, size)
#else
#define ESK_POISON(memory, size) ((void)(memory), (void)(size))
#define ESK_UNPOISON(memory, size) ((void)(memory), (void)(size))
#endif

/* Returns whether a pool of `count` unused objects may keep another one. Under the sanitizer, pools
 * keep nothing: a freed object stays poisoned for long, whereas the next request would reuse a
 * pooled object and so hide a stale pointer to it. */
static inline bool esk_may_pool(size_t count, size_t count_max) {
    return !ESK_HAS_ADDRESS_SANITIZER && count < count_max;
}
