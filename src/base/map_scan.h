/* SPDX-License-Identifier: Apache-2.0 */
/* Incremental iteration over a map that may change between the steps. */
#pragma once

#include "base/map.h"

/* Visits the few entries of the next hash bucket. *cursor must start at 0. Returns false after the
 * last bucket, and resets *cursor to 0. An entry that is in the map during the whole scan is
 * visited exactly once, even if the map is resized. `visit` must not change the map. */
bool esk_map_scan(const struct esk_map *map, uint64_t *cursor,
                  void (*visit)(void *context, void *value), void *context);
