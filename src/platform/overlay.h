/* SPDX-License-Identifier: Apache-2.0 */
/* A platform on which some folders can be changed without changing the disk, as in a copy-on-write
 * file system. A recovery runs on it to find out what it would do, and reads its sources through
 * it. Calls for other paths go to the wrapped platform. Any thread may call it, and all calls may
 * block. */
#pragma once

#include "platform/platform.h"

/* The first memory_bytes that are written stay in memory. The rest goes to the file spill_path,
 * which is created when it is needed and removed at once. */
struct esk_platform *esk_overlay_create(struct esk_platform *inner, size_t memory_bytes,
                                        const char *spill_path);
/* All its files must be closed. Accepts nullptr. */
void esk_overlay_destroy(struct esk_platform *overlay);

/* Covers a folder, whose path must begin all later paths into it. With is_empty, the overlay shows
 * an empty folder, whatever the disk has there. Call it before the overlay is used. */
void esk_overlay_cover(struct esk_platform *overlay, const char *folder, bool is_empty);

/* Gives the new file `to` the contents of `from`, without reading them. Returns
 * ESK_ERR_UNSUPPORTED unless both are covered. */
enum esk_err esk_overlay_copy(struct esk_platform *overlay, const char *from, const char *to,
                              struct esk_error *error);
/* Makes `size` bytes at `position` of a covered file show those at origin_position of the real file
 * `origin`. A file can have only one origin. */
void esk_overlay_map(struct esk_file *file, uint64_t position, uint64_t size, const char *origin,
                     uint64_t origin_position);
