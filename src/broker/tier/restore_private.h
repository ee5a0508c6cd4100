/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a restore from tiered storage. restore.c runs the steps, restore_source.c reads
 * the catalogue of the lost cluster, which is called the source, and restore_partition.c restores
 * one partition. */
#pragma once

#include "broker/tier/manifest_rebuild.h"
#include "broker/tier/tier_manager_private.h"

struct eski_restore {
    struct eski_tier_manager *tier_manager;
    struct esk_tier_operation *operation; /* operation->cluster is the source. */
    struct esk_error *error;
    struct eski_catalogue_view catalogue_view;
    /* The source's place in this cluster's lineage, once the restore has begun. It is 1, except
     * while an adoption checks the clusters that the source was restored from. */
    size_t ancestor;
    struct esk_buffer entries;   /* The downloaded copy of the source's catalogue. */
    struct esk_catalogue source; /* The catalogue built from `entries`. */
    /* Uses only `clusters`: the source cluster, and those of its ancestors (the clusters that it
     * was restored from) that are in the store. */
    struct esk_tier_state lineage;
    struct esk_u64_map topic_ids; /* Maps the source's topic ids to the new ids. */
    struct esk_buffer clusters;   /* The cluster list for the restore's first catalogue entry. */
    struct esk_buffer commits;    /* The downloaded copy of the source's committed offsets. */
    struct esk_u64_map logs; /* Maps the source's Raft group ids to struct esk_recovered_log. */
    struct esk_buffer partitions; /* The struct eski_restored_partition rows to visit. */
};

struct eski_restored_partition {
    const struct esk_topic *old; /* The topic in the source. */
    uint32_t number;
    uint64_t group_id; /* The Raft group in this cluster, or 0 if there is none. */
    struct esk_recovered_log *log;
};

/* Works on one partition, while other threads work on others. It may change only the partition's
 * log, and restore->error and the counts in restore->operation, which are the thread's own. */
typedef enum esk_err eski_restore_visitor(struct eski_restore *restore,
                                          const struct eski_restored_partition *partition);
/* Visits restore->partitions concurrently (restore_workers.c). Returns the error of the first
 * partition that failed. */
enum esk_err eski_restore_visit_partitions(struct eski_restore *restore,
                                           eski_restore_visitor *visit);

/* Chooses the source cluster and reads its catalogue. */
enum esk_err eski_restore_read_source(struct eski_restore *restore);
/* Adds the source's schemas, id counters and consumer group settings to this cluster's catalogue,
 * where they are missing. */
enum esk_err eski_restore_registry(struct eski_restore *restore);

static inline bool eski_restore_has_manifests(const struct eski_restore *restore,
                                              const struct esk_topic *old) {
    return old->config.tiered ||
           esk_tier_state_find(&restore->source.tier_state, old->uuid) != nullptr;
}

/* Gives the partition its manifest from the source, unless an earlier restore did. Either way,
 * counts it in the operation and completes its `log`. */
eski_restore_visitor eski_restore_partition;
/* Sends the payload to the Raft group's leader, and releases the payload. */
enum esk_err eski_restore_submit(struct eski_restore *restore, uint64_t group_id,
                                 enum eski_tier_rpc_type request, struct esk_block *payload);

/* --- Reading the source cluster's manifests (restore_manifests.c) --- */

/* Downloads a partition's manifest; `copy` points into `bytes`. Returns ESK_ERR_NOT_FOUND if
 * neither the source nor an ancestor has one. */
enum esk_err eski_restore_get_manifest(struct eski_restore *restore,
                                       const struct esk_remote_owner *owner,
                                       struct esk_buffer *bytes,
                                       struct esk_uploaded_manifest *copy);
/* Gets the manifest of a partition of this cluster, without aborted transactions. copy->manifest
 * stays nullptr if the partition has none. */
enum esk_err eski_restore_get_own_manifest(struct eski_restore *restore, uint64_t group_id,
                                           struct esk_uploaded_manifest *copy);
/* Counts and logs the partition as incomplete if the store has an object that begins at end_offset,
 * the manifest's end. If end_offset is 0, any object counts. */
enum esk_err eski_restore_count_unlisted(struct eski_restore *restore,
                                         const struct esk_remote_owner *owner, uint64_t end_offset);
/* Returns ESK_ERR_CONFLICT if the source's manifests list records that were not restored. */
enum esk_err eski_restore_check_manifests(struct eski_restore *restore);
