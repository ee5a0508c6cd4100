/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the names of objects in the object store (docs/internals/tiered-storage.md). No
 * I/O. */
#pragma once

#include "model/uuid.h"
#include "platform/store.h"

struct esk_remote_path {
    char text[ESK_STORE_NAME_BYTES];
};

/* The partition that an object belongs to. */
struct esk_remote_owner {
    struct esk_uuid topic;
    uint32_t partition;
};

/* Identifies an object of records or a manifest page. A name is never reused. */
struct esk_remote_name {
    struct esk_uuid origin; /* The cluster that wrote the object. */
    /* That cluster's claim when it wrote the object: the random number that marks the data in the
     * object store as its own. */
    uint64_t claim;
    uint64_t id; /* A random number. */
    uint64_t base_offset;
    bool is_page;
};

#define ESK_REMOTE_CATALOGUE "/catalogue"
#define ESK_REMOTE_COMMITS "/commits"

/* Returns a path in the cluster's prefix. `rest` is ESK_REMOTE_CATALOGUE, ESK_REMOTE_COMMITS or
 * ESK_STORE_CLAIMS. */
struct esk_remote_path esk_remote_cluster_path(struct esk_uuid cluster, const char *rest);
struct esk_remote_path esk_remote_claim_path(struct esk_uuid cluster, uint64_t claim);
struct esk_remote_path esk_remote_topic_path(struct esk_uuid cluster, struct esk_uuid topic);
struct esk_remote_path esk_remote_manifest_path(struct esk_uuid cluster,
                                                const struct esk_remote_owner *owner);
struct esk_remote_path esk_remote_path(const struct esk_remote_owner *owner,
                                       const struct esk_remote_name *name);
[[gnu::format(printf, 2, 3)]]
void esk_remote_path_append(struct esk_remote_path *path, const char *format, ...);

static inline bool esk_tier_same_uuid(struct esk_uuid one, struct esk_uuid other) {
    return memcmp(one.bytes, other.bytes, ESK_UUID_BYTES) == 0;
}
