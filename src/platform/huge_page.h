/* SPDX-License-Identifier: Apache-2.0 */
/* Buffers for uncached (O_DIRECT) writes. A huge page reaches the device as one contiguous extent
 * instead of 512, which some devices write twice as fast. If no huge page is available, the buffer
 * consists of ordinary pages. Any thread may call these functions. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define ESK_HUGE_PAGE_BYTES (2u << 20)

uint8_t *esk_huge_page_create(void); /* Returns nullptr if memory runs out. */
void esk_huge_page_destroy(uint8_t *page);

/* Moves memory that is in use to huge pages, as far as the kernel can (from Linux 6.1 on). That
 * takes as long as copying it. */
void esk_huge_page_collapse(void *memory, size_t size);
