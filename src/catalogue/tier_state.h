/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue's state of tiered storage: the cluster's claims on the bucket, the cluster uuids
 * under which its objects are named, and the topics that have objects. Each copy is used by one
 * thread only. */
#pragma once

#include "base/memory.h"
#include "model/entries.h"
#include "model/uuid.h"

/* The values of this enum and the next are stored on disk. */
enum esk_tier_phase : uint8_t {
    ESK_TIER_STATE_OWN,
    /* Only releases up to 0.11 begin these two. A broker does not start in the first, which is an
     * unfinished restore from the second uuid in `clusters`. */
    ESK_TIER_STATE_RESTORING,
    /* The cluster reads its ancestors' objects, but deletes none until `esker recover` has run. */
    ESK_TIER_STATE_BORROWED,
};

enum esk_tier_topic_stage : uint8_t {
    ESK_TIERED_TOPIC_NONE, /* Removes the row. */
    /* An uploaded catalogue copy lists the topic, so the topic's segments may be uploaded. */
    ESK_TIERED_TOPIC_LISTED,
    ESK_TIERED_TOPIC_DELETED, /* An uploaded catalogue copy no longer lists the topic. */
    ESK_TIERED_TOPIC_EMPTY,   /* A listing of the store showed no object of the topic. */
};

/* A topic's row in the state of tiered storage. The row outlives a deleted topic until the topic's
 * objects have been removed. */
struct esk_tier_topic {
    struct esk_uuid uuid;
    enum esk_tier_topic_stage stage;
    int64_t since_ms;
};

/* All fields are zero if tiered storage was never used. */
struct esk_tier_state {
    enum esk_tier_phase phase;
    /* A list of uuids: this cluster's own once it has claimed the object store, then those of its
     * ancestors, the clusters that it was restored from. */
    struct esk_buffer clusters;
    /* The random numbers with which this cluster has claimed the object store; each a u64, newest
     * first. */
    struct esk_buffer claims;
    struct esk_tier_topic *topics; /* Sorted by uuid. */
    size_t topic_count;
};

static inline struct esk_uuid esk_tier_state_cluster(const struct esk_tier_state *tier_state,
                                                     size_t number) {
    const uint8_t *at = tier_state->clusters.data + number * ESK_UUID_BYTES;
    return esk_uuid(esk_load_u64(at), esk_load_u64(at + 8));
}
static inline size_t esk_tier_state_cluster_count(const struct esk_tier_state *tier_state) {
    return tier_state->clusters.size / ESK_UUID_BYTES;
}

void esk_tier_state_fini(struct esk_tier_state *tier_state);
/* Returns the topic's row, or nullptr if there is none. */
const struct esk_tier_topic *esk_tier_state_find(const struct esk_tier_state *tier_state,
                                                 struct esk_uuid topic);

struct esk_catalogue_change esk_tiered_topic_change(const struct esk_tier_topic *row);
enum esk_err esk_tier_state_apply(struct esk_tier_state *tier_state,
                                  const struct esk_catalogue_change *change,
                                  struct esk_error *error);
void esk_tier_state_snapshot(const struct esk_tier_state *tier_state,
                             void (*emit)(void *context, struct esk_slice payload), void *context);
