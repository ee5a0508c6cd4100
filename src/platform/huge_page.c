/* SPDX-License-Identifier: Apache-2.0 */
/* Each huge page has its own mapping. With malloc, the madvise setting would outlast free() and
 * spread over the heap. */
#include "platform/huge_page.h"

#include "base/poison.h"

#include <sys/mman.h>

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 /* The C library defines it only from version 2.37 on. */
#endif

uint8_t *esk_huge_page_create(void) {
    const size_t size = ESK_HUGE_PAGE_BYTES;
    uint8_t *twice =
        mmap(nullptr, 2 * size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (twice == MAP_FAILED) {
        return nullptr;
    }
    size_t before = (size - (uintptr_t)twice % size) % size;
    uint8_t *page = twice + before;
    if (before > 0) {
        munmap(twice, before);
    }
    munmap(page + size, size - before);
    madvise(page, size, MADV_HUGEPAGE);
    return page;
}

void esk_huge_page_destroy(uint8_t *page) {
    ESK_UNPOISON(page, ESK_HUGE_PAGE_BYTES);
    munmap(page, ESK_HUGE_PAGE_BYTES);
}

void esk_huge_page_collapse(void *memory, size_t size) {
    size_t before = -(uintptr_t)memory % ESK_HUGE_PAGE_BYTES;
    if (size >= before + ESK_HUGE_PAGE_BYTES) {
        size_t whole = (size - before) / ESK_HUGE_PAGE_BYTES * ESK_HUGE_PAGE_BYTES;
        (void)madvise((uint8_t *)memory + before, whole, MADV_COLLAPSE);
    }
}
