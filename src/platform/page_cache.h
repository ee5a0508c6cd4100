/* SPDX-License-Identifier: Apache-2.0 */
/* Access to the kernel's page cache, for workers and for real files only. */
#pragma once

#include "platform/file.h"

/* Returns how many of the bytes are cached, or 0 if that is unknown. Unlike a read with
 * ESK_READ_NOWAIT, it starts no I/O. */
size_t esk_page_cache_bytes(const struct esk_file *file, uint64_t position, size_t size);
/* Turns the kernel's readahead for this open file on or off. */
void esk_page_cache_set_readahead(const struct esk_file *file, bool is_on);

/* Returns whether the next function may be used. If the device's readahead is long or unknown, a
 * huge page could make the kernel read further, which would bypass the disk scheduler. */
bool esk_page_cache_can_load_huge(const struct esk_file *file);
/* Reads the ESK_HUGE_PAGE_BYTES at a multiple of that size into the page cache, and blocks
 * meanwhile. That copies nothing, and costs far less CPU than the small pages of a read without
 * readahead. Returns false if some of the bytes are still missing, as with older kernels. */
bool esk_page_cache_load_huge(const struct esk_file *file, uint64_t position);
