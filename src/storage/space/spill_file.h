/* SPDX-License-Identifier: Apache-2.0 */
/* Unlinked files for responses that wait for slow clients. They are never synced, so most of them
 * never leave the page cache. Together they take at most a quarter of the free space above the
 * watermark, and a quarter of the descriptors for segments. All functions block. */
#pragma once

#include "storage/segment/segment.h"

/* It must be zeroed, except for `storage`. */
struct esk_spill_file {
    const struct esk_storage *storage;
    struct esk_file *file; /* nullptr before the first append. */
    uint64_t size;
};

/* Returns false, with the size unchanged, if space or descriptors are short or the disk fails. */
bool esk_spill_file_append(struct esk_spill_file *spill, struct esk_slice bytes);
void esk_spill_file_close(struct esk_spill_file *spill);
