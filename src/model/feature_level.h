/* SPDX-License-Identifier: Apache-2.0 */
/* Feature levels, which let a cluster be upgraded one node at a time.
 *
 * A release that stores or sends something new has a higher level. The cluster raises its level
 * when every member runs such a release, and no node writes or sends anything new before that.
 * Until then any node can go back to the older release. Reading is never gated: a node accepts
 * every message and format that it knows, because other nodes may learn of a raised level first.
 * definitions/features.toml names each feature.
 *
 * Only the previous release can run in the same cluster, so everything up to its level,
 * ESK_BASELINE_LEVEL, is used without a gate. The nodes of an older cluster all stop, and start on
 * this release. Its stored level is then raised at once. */
#pragma once

#include "model/feature_table.h"

#include <stdint.h>
#include <stdlib.h>

/* Data that was stored below these levels is interpreted differently. */
#define ESK_LEVEL_AWAITED_TOMBSTONES 2
#define ESK_LEVEL_FORMER_KEY_NAMES 3

/* Returns the level that this node announces. In a build with test hooks, the environment variable
 * ESKER_NEXT_RELEASE raises the level by one, and ESKER_PREVIOUS_RELEASE=N lowers it to N. */
static inline uint32_t esk_feature_level(void) {
    uint32_t level = ESK_FEATURE_LEVEL;
#ifdef ESK_TEST_HOOKS
    level += getenv("ESKER_NEXT_RELEASE") != nullptr;
    const char *previous = getenv("ESKER_PREVIOUS_RELEASE");
    if (previous != nullptr) {
        level = (uint32_t)strtoul(previous, nullptr, 10);
    }
#endif
    return level;
}
