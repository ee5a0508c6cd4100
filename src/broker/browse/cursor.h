/* SPDX-License-Identifier: Apache-2.0 */
/* Shortens the cursor of a browse over many partitions, so that it fits into an HTTP header. */
#pragma once

#include "base/memory.h"

/* Appends a cursor of at most bytes_max bytes, from which a forward browse misses no record that it
 * would return from `cursor`, which a browse has written. The result is exact unless the positions
 * lie too far apart for the size. They are then rounded down, and some records are repeated.
 * bytes_max must allow one byte for each partition, and 100 more. Any thread may call this. */
void esk_browse_cursor_pack(struct esk_slice cursor, size_t bytes_max, struct esk_buffer *text);
