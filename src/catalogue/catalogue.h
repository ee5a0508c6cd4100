/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue is the cluster's metadata: topics with their partitions and configuration, nodes,
 * placements, API keys and more. It is the state machine of Raft group 0; its entries and their
 * codec come from definitions/entries.toml. Group 0's shard applies the committed entries, and
 * every other shard has a copy that receives the same changes by mail. Each copy is used by one
 * thread only, so reads are plain lookups. */
#pragma once

#include "base/map.h"
#include "base/sorted_names.h"
#include "catalogue/access/acls.h"
#include "catalogue/access/client_quotas.h"
#include "catalogue/access/keys.h"
#include "catalogue/access/owners.h"
#include "catalogue/mirrors/mirrors.h"
#include "catalogue/nodes/nodes.h"
#include "catalogue/placement/placement.h"
#include "catalogue/producers.h"
#include "catalogue/schemas/schemas.h"
#include "catalogue/settings/broker_settings.h"
#include "catalogue/settings/group_settings.h"
#include "catalogue/settings/silences.h"
#include "catalogue/settings/subscriptions.h"
#include "catalogue/tier_state.h"
#include "model/entries.h"
#include "model/key_routing.h"
#include "model/topic_config.h"
#include "model/topic_groups.h"
#include "model/uuid.h"
#include "partition/partition.h"

#include <stdatomic.h>

#define ESK_CATALOGUE_GROUP 0    /* The catalogue's Raft group id. */
#define ESK_FIRST_OFFSET_GROUP 1 /* The Raft group id of offset partition 0; the others follow. */
#define ESK_NO_GROUP UINT64_MAX
/* The number of Raft group ids reserved for the partitions that are added to a topic after its
 * creation. The value is part of the stored format. */
#define ESK_ADDED_GROUPS 10000
#define ESK_DELETED_NAMES_MAX 1024 /* How many of the latest topic deletions are remembered. */

/* What this node has seen of a topic's keys (broker/metadata/split_keys.h). It is not stored. */
struct esk_key_samples {
    atomic_uint partition_count;   /* At the last sample. */
    atomic_uint kafka_partitioner; /* The partitioner to which kafka_elsewhere refers. */
    /* How many batches were reported as evidence for an adoption, and since which minute. */
    atomic_uint reported_count, first_report;
    struct esk_key_evidence evidence; /* Only shard 0 of the catalogue's leader uses it. */
    atomic_uint inflated_s;           /* The second in which a compressed batch was last sampled. */
    /* The other members are the minutes of the monotonic clock until which each holds. */
    atomic_uint kafka_elsewhere; /* Kafka clients do not follow the topic's partitioner. */
    atomic_uint by_partitioner;  /* HTTP or ES01 clients follow it. */
    atomic_uint own_elsewhere;   /* HTTP or ES01 clients choose partitions in their own way. */
    atomic_uint paused, warned;
};

/* A topic's round-robin position and key samples, shared by the copies in all shards. */
struct esk_topic_cursor {
    atomic_uint references;
    atomic_uint next;
    struct esk_key_samples key_samples;
};

void esk_topic_cursor_retain(struct esk_topic_cursor *cursor);
void esk_topic_cursor_release(struct esk_topic_cursor *cursor);

/* An addition of partitions to a topic. */
struct esk_topic_growth {
    uint32_t count_before;
    int64_t time_ms; /* By the catalogue's clock. */
};
#define ESK_TOPIC_GROWTHS_MAX 16

struct esk_topic {
    /* The Raft group id of partition 0, which also serves as the topic's id. */
    uint64_t topic_id;
    struct esk_topic_groups groups;
    struct esk_uuid uuid;
    /* The partitions visible to clients; esk_topic_serve adds new ones. */
    uint32_t partition_count;
    bool serving; /* False, and hidden from clients, while the partitions are being created. */
    /* The topic is deleted, and stays as a tombstone while its files are being removed. */
    bool deleted;
    bool is_automatic;              /* A Metadata request has created the topic. */
    struct esk_block *settings;     /* The explicitly set settings, in their stored form. */
    struct esk_topic_config config; /* Derived from `settings` and the cluster's defaults. */
    struct esk_topic_cursor *cursor;
    uint64_t mirror_id; /* The mirror that created the topic, which may be deleted; 0 if none. */
    struct esk_uuid source_uuid; /* The topic's id on that mirror's source, if it has one. */
    /* The latest additions whose times are known, the oldest first. Owned; nullptr without any. */
    struct esk_topic_growth *growths;
    uint32_t growth_count;
    size_t name_size;
    char name[]; /* NUL-terminated. */
};

/* The replicas placed on one node, over all Raft groups. */
struct esk_node_load {
    uint32_t held;     /* All replicas, including those that are leaving. */
    uint32_t replicas; /* The replicas that are not leaving. */
    uint32_t leaders;  /* The groups whose preferred leader is this node. */
};

static inline struct esk_slice esk_topic_stored_settings(const struct esk_topic *topic) {
    return esk_slice(topic->settings->data, topic->settings->size);
}

/* Returns whether a mirror still copies the topic. */
static inline bool esk_topic_is_following(const struct esk_topic *topic) {
    return topic->config.mirror_phase == ESK_MIRROR_FOLLOWING && !topic->deleted;
}

struct esk_catalogue {
    struct esk_state_machine machine; /* Used only in group 0's shard. */
    struct esk_map by_name;           /* The live (not deleted) topics. */
    struct esk_map by_uuid;           /* The live topics. */
    /* All topics, including deleted topics whose cleanup has not finished. */
    struct esk_u64_map by_id;
    uint64_t next_group;
    uint64_t first_topic_group;
    struct esk_raft_group_block *blocks; /* The Raft group id ranges of live topics, ascending. */
    size_t block_count;
    struct esk_u64_map placements;
    /* Maps a node id to its struct esk_node_load from the stored placements. */
    struct esk_u64_map loads;
    size_t partition_count; /* The partitions of all live topics. */
    /* The names of the live topics that are visible to clients. Readers may reorder them. */
    struct esk_sorted_names *serving;
    uint64_t serving_fingerprint; /* The sum of esk_topic_fingerprint over those topics. */
    /* A ring of the hashes of recently deleted topics' names. Snapshots omit it. */
    uint64_t deleted_names[ESK_DELETED_NAMES_MAX];
    size_t deletion_count;
    struct esk_nodes nodes;
    uint64_t revision; /* Increases by one with each change. */
    /* Called by the state machine with the payload of each new revision, or with an empty payload
     * after a snapshot installation. May be nullptr. */
    void (*revised)(struct esk_catalogue *catalogue, struct esk_slice payload);
    struct esk_uuid uuid;                /* The cluster's uuid. */
    char uuid_text[ESK_UUID_TEXT_BYTES]; /* Empty until the cluster has a uuid. */
    struct esk_owners owners;
    struct esk_group_settings group_settings;
    struct esk_broker_settings broker_settings;
    struct esk_client_quotas client_quotas;
    struct esk_producers producers;
    struct esk_keys keys;
    struct esk_acls acls;
    struct esk_mirrors mirrors;
    struct esk_tier_state tier_state;
    struct esk_schemas schemas;
    struct esk_subscriptions subscriptions;
    struct esk_silences silences;
};

void esk_catalogue_init(struct esk_catalogue *catalogue, uint64_t first_topic_group);
void esk_catalogue_fini(struct esk_catalogue *catalogue);

/* Call these before and after applying the payloads of a snapshot that replaces the state. API keys
 * that remain stay valid for their users, and old schemas stay in memory while they are being
 * read. */
void esk_catalogue_install_snapshot_begin(struct esk_catalogue *catalogue);
void esk_catalogue_install_snapshot_end(struct esk_catalogue *catalogue);

/* Returns the new topic's round-robin cursor, which the other shards' copies must share with this
 * catalogue. This catalogue has already applied the change. Returns nullptr unless the change
 * defines a topic. */
struct esk_topic_cursor *esk_catalogue_shared(const struct esk_catalogue *catalogue,
                                              const struct esk_catalogue_change *change);
/* Applies one payload. `cursor` is the cursor that a new topic shares with the source catalogue, or
 * nullptr to create one. Returns ESK_ERR_VERSION for an unknown format, and ESK_ERR_CORRUPT if the
 * payload is damaged or inconsistent with the state. */
enum esk_err esk_catalogue_apply(struct esk_catalogue *catalogue, struct esk_slice payload,
                                 struct esk_topic_cursor *cursor, struct esk_error *error);

/* Makes the topic's first `partition_count` partitions visible to clients, once they have been
 * created. */
void esk_topic_serve(struct esk_catalogue *catalogue, struct esk_topic *topic,
                     uint32_t partition_count);

/* Returns the live topic with this name, even if it is not serving yet, or nullptr. */
struct esk_topic *esk_catalogue_find(const struct esk_catalogue *catalogue, struct esk_slice name);
/* Returns whether a topic of this name is among the latest deletions that this copy has applied. */
bool esk_catalogue_was_deleted(const struct esk_catalogue *catalogue, struct esk_slice name);
struct esk_topic *esk_catalogue_find_uuid(const struct esk_catalogue *catalogue,
                                          const uint8_t uuid[ESK_UUID_BYTES]);
/* Returns the topic with this id, even if it is deleted and still being cleaned up, or nullptr. */
struct esk_topic *esk_catalogue_topic(const struct esk_catalogue *catalogue, uint64_t id);

/* Returns whether the id is that of the catalogue, an offset partition or a live topic's
 * partition. */
bool esk_catalogue_has_raft_group(const struct esk_catalogue *catalogue, uint64_t group_id);
/* Returns the live topic that the Raft group belongs to, or nullptr if there is none. */
struct esk_topic *esk_catalogue_topic_of(const struct esk_catalogue *catalogue, uint64_t group_id);
/* Returns the lowest id of an existing Raft group that is greater than group_id, or ESK_NO_GROUP if
 * there is none. */
uint64_t esk_catalogue_next_group(const struct esk_catalogue *catalogue, uint64_t group_id);
/* Returns the group's placement, which has no replicas if the group does not exist. */
struct esk_placement esk_catalogue_placement(const struct esk_catalogue *catalogue,
                                             uint64_t group_id);

/* Returns the node's load. It is maintained incrementally, so the cost does not depend on the
 * number of groups. */
struct esk_node_load esk_catalogue_node_load(const struct esk_catalogue *catalogue, uint32_t node);

/* Returns an even hash of a topic's id and partition count. */
uint64_t esk_topic_fingerprint(uint64_t id, uint32_t partition_count);
/* Returns the topic at this index of catalogue->serving. */
const struct esk_topic *esk_catalogue_serving(const struct esk_catalogue *catalogue, size_t index);
/* Returns the live, serving topics, sorted by name. The caller frees the array. */
const struct esk_topic **esk_catalogue_sorted(const struct esk_catalogue *catalogue, size_t *count);

/* Returns the change that creates this topic, without the partitions that were added later. */
struct esk_catalogue_change esk_catalogue_creation(const struct esk_topic *topic);

/* Encodes a change as an entry's payload. The caller owns the block. */
struct esk_block *esk_catalogue_payload(const struct esk_catalogue_change *change);
