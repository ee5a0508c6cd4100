/* SPDX-License-Identifier: Apache-2.0 */
/* The check that a client's offset lies within a log. Every path that refuses an offset, or moves a
 * client to another one, decides here.
 *
 * A replica's log end is not the partition's. The replica may be stale or deposed, and even the
 * leader applies an entry later than its followers if its own disk is slower. A client may
 * therefore hold a valid offset beyond that end. Only a read barrier (Raft thesis, 6.4) that began
 * after the request arrived *confirms* the bounds. A broker without a cluster needs no barrier. */
#pragma once

#include "base/error.h"

/* Returns ESK_OK if `offset` is in [start_offset, end_offset]. Otherwise returns
 * ESK_ERR_OUT_OF_RANGE if the bounds are confirmed, and ESK_ERR_AGAIN if they are not. The caller
 * then awaits a read barrier, and checks again with the bounds as they are after it. */
static inline enum esk_err esk_offset_check(uint64_t offset, uint64_t start_offset,
                                            uint64_t end_offset, bool is_confirmed) {
    if (offset >= start_offset && offset <= end_offset) {
        return ESK_OK;
    }
    return is_confirmed ? ESK_ERR_OUT_OF_RANGE : ESK_ERR_AGAIN;
}
