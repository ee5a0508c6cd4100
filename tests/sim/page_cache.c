/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces platform/page_cache.c at link time. The simulated kernel has neither a readahead nor
 * huge pages. */
#include "platform/page_cache.h"

#include "base/min_max.h"
#include "world_private.h"

size_t esk_page_cache_bytes(const struct esk_file *file, uint64_t position, size_t size) {
    const struct sim_inode *inode = simi_file_inode(file);
    return inode != nullptr && position < inode->size
               ? sim_inode_cached(inode, position, ESK_MIN(size, inode->size - position))
               : 0;
}

void esk_page_cache_set_readahead(const struct esk_file *file, bool is_on) {
    (void)file, (void)is_on;
}

bool esk_page_cache_can_load_huge(const struct esk_file *) {
    return false;
}

bool esk_page_cache_load_huge(const struct esk_file *file, uint64_t position) {
    (void)file, (void)position;
    return false;
}
