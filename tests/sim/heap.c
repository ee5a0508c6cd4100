/* SPDX-License-Identifier: Apache-2.0 */
#include "heap.h"

#include "base/memory.h"
#include "platform/huge_page.h"

#include <malloc.h>
#include <stdlib.h>
#include <sys/mman.h>

#define HEAP_BYTES (256u << 20)

/* These calls are only hints, which a sanitizer's allocator ignores. */
void sim_heap_prepare(void) {
    mallopt(M_MMAP_MAX, 0);
    mallopt(M_TRIM_THRESHOLD, -1);
    uint8_t *heap = aligned_alloc(ESK_HUGE_PAGE_BYTES, HEAP_BYTES);
    madvise(heap, HEAP_BYTES, MADV_HUGEPAGE);
    free(heap);
}

/* These functions replace those of the C library and the platform at link time. */

int malloc_trim(size_t) {
    return 0;
}

uint8_t *esk_huge_page_create(void) {
    return aligned_alloc(4096, ESK_HUGE_PAGE_BYTES);
}

void esk_huge_page_destroy(uint8_t *page) {
    free(page);
}

void esk_huge_page_collapse(void *, size_t) {
}
