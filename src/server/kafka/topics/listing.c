/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the list of topics that a request concerns, with their partitions' stats. Topics are
 * copied from the catalogue so that they stay valid beyond the current loop iteration. */
#include "server/kafka/topics/topics_private.h"

#include "base/list.h"
#include "broker/cluster/planned_restart.h"
#include "broker/metadata/stalled_leader.h"
#include "model/names.h"
#include "server/kafka/protocol/isolation.h"
#include "server/kafka/protocol/topic_lookup.h"

struct eski_topic_listing *eski_listing_create(struct esk_kafka_call *call, size_t capacity) {
    struct eski_topic_listing *listing = esk_kafka_alloc(call, 1, sizeof(*listing));
    listing->call = call;
    ESK_KAFKA_NEW(call, listing->topics, capacity);
    return listing;
}

static void copy_view(struct esk_kafka_call *call, const struct esk_topic_view *view,
                      struct eski_listed_topic *topic) {
    topic->name = esk_arena_copy(&call->arena, view->name);
    memcpy(topic->uuid.bytes, view->uuid.bytes, ESK_UUID_BYTES);
    topic->is_internal = esk_offsets_view_has_group(call->broker, view->groups.first);
    topic->groups = view->groups;
    topic->count = view->partition_count;
}

/* Checks that the caller may see the topic. An API that needs an operation on the cluster shows all
 * topics that no DENY hides. */
static enum esk_err check_visible(const struct esk_kafka_call *call, struct esk_slice topic,
                                  struct esk_error *error) {
    enum esk_rule rule =
        esk_authorize(call->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, topic, nullptr);
    if (esk_rule_permits(rule) ||
        (rule != ESK_RULE_DENY &&
         esk_need_check_cluster(call->need, call->caller, nullptr) == ESK_OK)) {
        return esk_kafka_check_offsets_view(call, ESK_ACL_DESCRIBE, topic, error);
    }
    return esk_rule_refuse(rule, call->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, error);
}

static void add_if_visible(void *context, const struct esk_topic_view *view) {
    struct eski_topic_listing *listing = context;
    if (check_visible(listing->call, view->name, nullptr) == ESK_OK) {
        copy_view(listing->call, view, &listing->topics[listing->count++]);
    }
}

struct eski_topic_listing *eski_listing_of_all(struct esk_kafka_call *call) {
    struct eski_topic_listing *listing =
        eski_listing_create(call, esk_broker_topic_count(call->broker) + 1);
    esk_broker_topic_each(call->broker, add_if_visible, listing);
    return listing;
}

struct eski_topic_listing *eski_listing_with_internal(struct esk_kafka_call *call) {
    struct eski_topic_listing *listing = eski_listing_of_all(call);
    struct esk_topic_view view;
    if (esk_kafka_find_offsets_view(call, esk_slice_text(ESK_OFFSETS_VIEW_NAME), &view)) {
        add_if_visible(listing, &view);
    }
    return listing;
}

struct eski_listed_topic *eski_listing_add_name(struct eski_topic_listing *listing,
                                                struct esk_slice name) {
    struct esk_kafka_call *call = listing->call;
    struct eski_listed_topic *topic = &listing->topics[listing->count++];
    struct esk_topic_view view;
    struct esk_error error;
    topic->name = name;
    if (check_visible(call, name, &error) != ESK_OK) {
        esk_kafka_note_refused(call, name);
        topic->code = esk_kafka_fail(call, error.code, error.text);
    } else if (esk_kafka_find_topic(call, name, &view)) {
        copy_view(call, &view, topic);
    } else if (esk_topic_name_check(name, nullptr) == ESK_OK) {
        topic->code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION;
    } else {
        topic->code = ESK_KAFKA_ERR_INVALID_TOPIC_EXCEPTION;
    }
    return topic;
}

void eski_listing_add_uuid(struct eski_topic_listing *listing, struct esk_kafka_uuid uuid) {
    struct esk_kafka_call *call = listing->call;
    struct eski_listed_topic *topic = &listing->topics[listing->count++];
    struct esk_topic_view view;
    struct esk_error error;
    topic->uuid = uuid;
    if (!esk_kafka_find_topic_uuid(call, uuid.bytes, &view)) {
        topic->code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID;
    } else if (check_visible(call, view.name, &error) != ESK_OK) {
        esk_kafka_note_refused(call, view.name);
        topic->code = esk_kafka_fail(call, error.code, error.text);
    } else {
        copy_view(call, &view, topic);
    }
}

static void on_listing_stats(struct esk_stats_query *query) {
    struct eski_topic_listing *listing = ESK_CONTAINER(query, struct eski_topic_listing, query);
    const struct esk_broker_shard *shard = listing->call->broker;
    listing->nodes = esk_kafka_nodes(listing->call);
    for (int32_t t = 0; t < listing->count; t++) {
        struct eski_listed_topic *topic = &listing->topics[t];
        for (uint32_t p = 0; p < topic->count; p++) {
            if (!topic->rows[p].is_found &&
                (esk_broker_is_standalone(shard) ||
                 !esk_broker_has_raft_group(shard, topic->rows[p].group_id))) {
                topic->code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION;
                topic->count = 0;
            }
        }
    }
    listing->done(listing);
}

void eski_listing_collect(struct eski_topic_listing *listing,
                          void (*done)(struct eski_topic_listing *listing)) {
    struct esk_stats_query *query = &listing->query;
    for (int32_t t = 0; t < listing->count; t++) {
        query->count += listing->topics[t].count;
    }
    if (query->count == 0) {
        done(listing);
        return;
    }
    struct esk_stats_row *row = ESK_KAFKA_NEW(listing->call, query->rows, query->count);
    for (int32_t t = 0; t < listing->count; t++) {
        struct eski_listed_topic *topic = &listing->topics[t];
        topic->rows = row;
        for (uint32_t p = 0; p < topic->count; p++, row++) {
            row->group_id = esk_partition_group(&topic->groups, topic->first + p);
        }
    }
    listing->done = done;
    query->done = on_listing_stats;
    eski_listing_await_leaders(listing);
}

struct eski_node_ids eski_node_ids(struct esk_kafka_call *call, const struct esk_node_set *set) {
    int32_t *ids = esk_kafka_alloc(call, set->count, sizeof(*ids));
    for (uint32_t i = 0; i < set->count; i++) {
        ids[i] = (int32_t)set->nodes[i];
    }
    return (struct eski_node_ids){ids, (int32_t)set->count};
}

struct eski_replicas eski_replicas_of(const struct eski_topic_listing *listing,
                                      const struct esk_stats_row *row) {
    struct esk_kafka_call *call = listing->call;
    const struct esk_replica_set replica_set = esk_broker_replica_set(call->broker, row->group_id);
    /* An isolated node reports the last known leader, which the client may still be able to reach.
     * If that leader is stale, so is its epoch, and clients prefer newer metadata from other
     * nodes. */
    uint32_t leader = esk_kafka_check_isolation(call, row->group_id) && replica_set.leader == 0
                          ? esk_broker_last_leader(call->broker, row->group_id)
                          : replica_set.leader;
    if (leader == 0) {
        leader = esk_broker_stalled_leader(call->broker, row->group_id);
    }
    if (leader == 0) {
        leader = esk_broker_outgoing_leader(call->broker, row->group_id);
    }
    bool is_led = esk_kafka_node(listing->nodes, leader) != nullptr;
    struct esk_node_set offline = {0};
    for (uint32_t i = 0; i < replica_set.replicas.count; i++) {
        const struct esk_kafka_node *node =
            esk_kafka_node(listing->nodes, replica_set.replicas.nodes[i]);
        if (node == nullptr || !node->is_alive) {
            offline.nodes[offline.count++] = replica_set.replicas.nodes[i];
        }
    }
    return (struct eski_replicas){
        .code = is_led ? ESK_KAFKA_ERR_NONE : ESK_KAFKA_ERR_LEADER_NOT_AVAILABLE,
        .leader = is_led ? (int32_t)leader : -1,
        .epoch =
            esk_broker_is_standalone(call->broker) ? (int32_t)row->stats.term : replica_set.epoch,
        .all = eski_node_ids(call, &replica_set.replicas),
        .in_sync = eski_node_ids(call, &replica_set.in_sync),
        .offline = eski_node_ids(call, &offline),
    };
}
