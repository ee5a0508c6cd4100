/* SPDX-License-Identifier: Apache-2.0 */
/* Many thousands of topics or groups do not fit into the processor's cache. A pass over them asks
 * for their memory some items ahead, so that it does not wait for each in turn. */
#pragma once

#include <stddef.h>

#define ESK_PREFETCH_ITEMS 4 /* How far a pass looks ahead. */
#define ESK_CACHE_LINE_BYTES 64

static inline void esk_prefetch(const void *data, size_t size) {
    for (size_t at = 0; at < size; at += ESK_CACHE_LINE_BYTES) {
        __builtin_prefetch((const char *)data + at);
    }
    if (size > 0) {
        __builtin_prefetch((const char *)data + size - 1);
    }
}
