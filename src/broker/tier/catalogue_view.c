/* SPDX-License-Identifier: Apache-2.0 */
/* The tier manager's reads of the catalogue, and its small catalogue changes. */
#include "broker/tier/tier_manager_private.h"

#include "broker/metadata/replica_set.h"

static void collect_due_rows(const struct esk_catalogue *catalogue, struct esk_buffer *rows) {
    const struct esk_tier_state *tier_state = &catalogue->tier_state;
    size_t position = 0;
    for (void *value; esk_map_next(&catalogue->by_uuid, &position, nullptr, &value);) {
        const struct esk_topic *topic = value;
        const struct esk_tier_topic row = {topic->uuid, ESK_TIERED_TOPIC_LISTED, 0};
        if (topic->config.tiered && esk_tier_state_find(tier_state, topic->uuid) == nullptr) {
            esk_buffer_append(rows, &row, sizeof(row));
        }
    }
    for (size_t i = 0; i < tier_state->topic_count; i++) {
        const struct esk_tier_topic row = {tier_state->topics[i].uuid, ESK_TIERED_TOPIC_DELETED, 0};
        if (tier_state->topics[i].stage == ESK_TIERED_TOPIC_LISTED &&
            esk_catalogue_find_uuid(catalogue, row.uuid.bytes) == nullptr) {
            esk_buffer_append(rows, &row, sizeof(row));
        }
    }
}

static bool has_unlisted(const struct eski_listed *listed, const struct esk_catalogue *catalogue) {
    for (size_t i = 0; i < catalogue->tier_state.topic_count; i++) {
        const struct esk_uuid uuid = catalogue->tier_state.topics[i].uuid;
        const struct esk_topic *topic = esk_catalogue_find_uuid(catalogue, uuid.bytes);
        if (topic != nullptr && topic->groups.count > eski_listed_count(listed, uuid)) {
            return true;
        }
    }
    return false;
}

static void fill_view(struct esk_broker_shard *shard0, void *context) {
    const struct esk_tier_state *tier_state = &shard0->catalogue.tier_state;
    struct eski_catalogue_view *catalogue_view = context;
    struct esk_buffer topics = {0};
    esk_buffer_append(&topics, tier_state->topics,
                      tier_state->topic_count * sizeof(*tier_state->topics));
    *catalogue_view = (struct eski_catalogue_view){
        .cluster = shard0->catalogue.uuid,
        .revision = shard0->catalogue.revision,
        .has_unlisted = has_unlisted(eski_listed_of(shard0), &shard0->catalogue),
        .has_peers = shard0->catalogue.nodes.count > 1,
        .leads = esk_broker_leader(shard0, ESK_CATALOGUE_GROUP) == esk_broker_node(shard0),
        .tier_state = {.phase = tier_state->phase,
                       .topics = (void *)topics.data,
                       .topic_count = tier_state->topic_count},
    };
    esk_buffer_append(&catalogue_view->tier_state.clusters, tier_state->clusters.data,
                      tier_state->clusters.size);
    esk_buffer_append(&catalogue_view->tier_state.claims, tier_state->claims.data,
                      tier_state->claims.size);
    catalogue_view->has_claimed =
        tier_state->clusters.size > 0 &&
        esk_tier_same_uuid(esk_tier_state_cluster(tier_state, 0), catalogue_view->cluster);
    collect_due_rows(&shard0->catalogue, &catalogue_view->due_rows);
}

struct eski_catalogue_view eski_tier_manager_view(struct eski_tier_manager *tier_manager) {
    struct eski_catalogue_view catalogue_view;
    eski_tier_manager_run_in_loop(tier_manager, fill_view, &catalogue_view);
    return catalogue_view;
}

void eski_catalogue_view_fini(struct eski_catalogue_view *catalogue_view) {
    esk_tier_state_fini(&catalogue_view->tier_state);
    esk_buffer_fini(&catalogue_view->due_rows);
}

/* Commits the row only if it still applies, since the topic may have changed after the view was
 * taken. */
static enum esk_err decide_row(void *context, const struct esk_catalogue *catalogue,
                               struct esk_catalogue_change *entry, struct esk_error *) {
    const struct esk_tier_topic *row = context;
    const struct esk_topic *topic = esk_catalogue_find_uuid(catalogue, row->uuid.bytes);
    if (topic == nullptr || (row->stage == ESK_TIERED_TOPIC_NONE && !topic->config.tiered) ||
        (row->stage == ESK_TIERED_TOPIC_LISTED &&
         !(topic->config.cleanup_policy & ESK_CLEANUP_COMPACT))) {
        *entry = esk_tiered_topic_change(row);
    }
    return ESK_OK;
}

enum esk_err eski_tier_manager_set_row(struct eski_tier_manager *tier_manager,
                                       struct esk_tier_topic row, struct esk_error *error) {
    row.since_ms = esk_tier_stamp_ms(tier_manager->tier);
    return eski_tier_manager_change(tier_manager, decide_row, &row, error);
}

static void find_topic(struct esk_broker_shard *shard0, void *context) {
    struct esk_topic_view *view = context;
    const struct esk_topic *topic = esk_catalogue_find(&shard0->catalogue, view->name);
    if (topic != nullptr) {
        view->partition_count = topic->partition_count;
        view->uuid = topic->uuid;
        view->groups = topic->groups;
    }
}

enum esk_err eski_tier_manager_find_topic(struct eski_tier_manager *tier_manager,
                                          struct esk_slice name, struct esk_topic_view *view,
                                          struct esk_error *error) {
    *view = (struct esk_topic_view){.name = name};
    eski_tier_manager_run_in_loop(tier_manager, find_topic, view);
    return view->partition_count > 0 ? ESK_OK : eski_unknown_topic(name, error);
}
