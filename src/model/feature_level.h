/* SPDX-License-Identifier: Apache-2.0 */
/* Feature levels, which let a cluster be upgraded one node at a time.
 *
 * A release that stores or sends something new has a higher level. The cluster raises its level
 * when every member runs such a release, and no node writes or sends anything new before that.
 * Until then any node can go back to the older release. Reading is never gated: a node accepts
 * every message and format that it knows, because other nodes may learn of a raised level first. */
#ifndef ESK_MODEL_FEATURE_LEVEL_H
#define ESK_MODEL_FEATURE_LEVEL_H

#include <stdint.h>
#include <stdlib.h>

enum esk_feature_level {
    ESK_LEVEL_CLUSTER = 1, /* The first release with clusters. */
    /* The names below are the features of level 2, which one release adds together. */
    ESK_LEVEL_REPAIR = 2,     /* Repair of replicas, and recovery of whole clusters. */
    ESK_LEVEL_ACLS = 2,       /* Kafka's ACLs, and principals that have no API key. */
    ESK_LEVEL_DEPLOYMENT = 2, /* Named listeners and nodes, and cluster-wide settings. */
    ESK_LEVEL_RECORDS = 2,    /* Schema validation, dead letters, delays and conditional appends. */
    ESK_LEVEL_3 = 3,          /* Every format, message and replicated rule that 0.4 adds. */
    ESK_LEVEL_4 = 4,          /* Every format, message and replicated rule that 0.5 adds. */
};

#define ESK_FEATURE_LEVEL ESK_LEVEL_4 /* The highest level that this program supports. */

/* Returns the level that this node announces. In a build with test hooks, the environment variable
 * ESKER_NEXT_RELEASE raises the level by one, and ESKER_PREVIOUS_RELEASE=N lowers it to N. */
static inline uint32_t esk_feature_level(void) {
    uint32_t level = ESK_FEATURE_LEVEL;
#ifdef ESK_TEST_HOOKS
    level += getenv("ESKER_NEXT_RELEASE") != NULL;
    const char *previous = getenv("ESKER_PREVIOUS_RELEASE");
    if (previous != NULL) {
        level = (uint32_t)strtoul(previous, NULL, 10);
    }
#endif
    return level;
}

#endif
