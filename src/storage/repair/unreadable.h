/* SPDX-License-Identifier: Apache-2.0 */
/* Gets past a block of a segment that fails to read with an I/O error. Linux reads a block before
 * it changes a part of it, so only a write of the whole block can replace such a block. */
#pragma once

#include "storage/segment/segment.h"

/* Call it after a write or truncation at the file's `position` has failed with ESK_ERR_IO. If the
 * block there is unreadable, overwrites it with zeros, so that the caller can retry. Its batches
 * are then ordinary damage. Returns ESK_ERR_IO if the block is readable, and ESK_ERR_CORRUPT
 * without a change if keeps_io_errors is set. Blocks. */
enum esk_err eski_unreadable_block_clear(const struct esk_storage *storage, struct esk_file *file,
                                         uint64_t position, struct esk_error *error);
