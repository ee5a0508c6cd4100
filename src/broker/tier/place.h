/* SPDX-License-Identifier: Apache-2.0 */
/* The file `tier.place` records where a data directory was when it last claimed the object store. A
 * directory that is still there is the original, and any other may be a copy. The functions block.
 */
#pragma once

#include "tier/tier.h"

#define ESK_TIER_PLACE_FILE "tier.place"

/* Returns false if there is no file. An unreadable file gives zeros, which match no place. */
bool eski_tier_place_load(struct esk_platform *platform, const char *folder,
                          struct esk_tier_place *place);
/* Writes the file atomically and durably. Zeros say that the directory is not the original. */
enum esk_err esk_tier_place_store(struct esk_platform *platform, const char *folder,
                                  struct esk_tier_place place, struct esk_error *error);
/* Zeroes the file's in_boot, unless it is that of `place`. Creates the file if it is missing. */
void esk_tier_place_record_crash(struct esk_platform *platform, const char *folder,
                                 struct esk_tier_place place);
/* Records a declared move to `place`, unless the directory needs no inquiry there. A failure is
 * ignored, because the directory then merely counts as an undeclared copy. */
void esk_tier_place_record_move(struct esk_platform *platform, const char *folder,
                                struct esk_tier_place place);

/* Returns the on_host that the file has between a declared move to `place` and the next claim. The
 * hashes of a place are odd. */
static inline uint64_t eski_tier_place_moved(struct esk_tier_place place) {
    return place.on_host - 1;
}
