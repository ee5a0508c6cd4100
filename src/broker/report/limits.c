/* SPDX-License-Identifier: Apache-2.0 */
/* The usage of those limits that a scrape can read from the broker's state. The others are
 * published by the code that enforces them (observe/limits.h). */
#include "broker/groups/coordinator_private.h"
#include "broker/report/scrape_private.h"
#include "broker/topics/topics.h"
#include "broker/transactions/transaction_coordinator_private.h"
#include "partition/sequences.h"

static void keep_fullest(struct esk_limit_usage *fullest, struct esk_limit_usage usage) {
    esk_limit_keep_fullest(fullest, usage.used, usage.max);
}

static void measure_keys(const struct esk_broker_shard *shard, struct esk_limit_usage *usage) {
    const struct esk_catalogue *catalogue = &shard->catalogue;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    void *value;
    usage[ESK_LIMIT_KEYS] = (struct esk_limit_usage){catalogue->keys.by_id.count, ESK_KEYS_MAX};
    usage[ESK_LIMIT_ACLS] =
        (struct esk_limit_usage){esk_acl_table_count(catalogue->acls.table), ESK_ACLS_MAX};
    usage[ESK_LIMIT_GRANTS_PER_KEY].max = ESK_KEY_GRANTS_MAX;
    usage[ESK_LIMIT_KEY_QUOTA].max = 100;
    usage[ESK_LIMIT_PRODUCER_IDS_PER_KEY] = (struct esk_limit_usage){
        esk_producers_owned(&catalogue->producers, 0), ESK_PRODUCERS_PER_OWNER};
    for (size_t position = 0;
         esk_u64_map_next(&catalogue->keys.by_id, &position, nullptr, &value);) {
        const struct esk_key *key = value;
        esk_limit_keep_fullest(&usage[ESK_LIMIT_GRANTS_PER_KEY], key->about.grant_count,
                               ESK_KEY_GRANTS_MAX);
        esk_limit_keep_fullest(&usage[ESK_LIMIT_KEY_QUOTA],
                               esk_budget_spent_percent(&key->usage->produce, now_ns), 100);
        esk_limit_keep_fullest(&usage[ESK_LIMIT_KEY_QUOTA],
                               esk_budget_spent_percent(&key->usage->consume, now_ns), 100);
        esk_limit_keep_fullest(&usage[ESK_LIMIT_PRODUCER_IDS_PER_KEY],
                               esk_producers_owned(&catalogue->producers, key->about.owner),
                               ESK_PRODUCERS_PER_OWNER);
    }
}

void eski_limits_measure_catalogue(const struct esk_broker_shard *shard,
                                   struct esk_limit_usage *usage) {
    const struct esk_catalogue *catalogue = &shard->catalogue;
    uint64_t replicas_max = esk_broker_replicas_max(shard);
    usage[ESK_LIMIT_PARTITIONS] = (struct esk_limit_usage){
        esk_catalogue_node_load(catalogue, shard->broker->node).held, replicas_max};
    for (uint32_t i = 0; i < catalogue->nodes.count; i++) {
        esk_limit_keep_fullest(&usage[ESK_LIMIT_PARTITIONS],
                               esk_catalogue_node_load(catalogue, catalogue->nodes.all[i].id).held,
                               replicas_max);
    }
    usage[ESK_LIMIT_CLUSTER_NODES] =
        (struct esk_limit_usage){catalogue->nodes.count, ESK_NODES_MAX};
    usage[ESK_LIMIT_GROUP_OWNERS] = (struct esk_limit_usage){
        catalogue->owners.groups.count, eski_consumer_group_owners_max(shard->broker)};
    usage[ESK_LIMIT_CONFIGURED_GROUPS] =
        (struct esk_limit_usage){catalogue->group_settings.groups.count, ESK_CONFIGURED_GROUPS_MAX};
    usage[ESK_LIMIT_CLIENT_QUOTAS] =
        (struct esk_limit_usage){catalogue->client_quotas.by_entity.count, ESK_CLIENT_QUOTAS_MAX};
    usage[ESK_LIMIT_SCHEMA_REGISTRY] =
        (struct esk_limit_usage){catalogue->schemas.bytes, ESK_SCHEMAS_BYTES_MAX};
    usage[ESK_LIMIT_SILENCES] =
        (struct esk_limit_usage){catalogue->silences.count, ESK_SILENCES_MAX};
    usage[ESK_LIMIT_METRICS_SUBSCRIPTIONS] =
        (struct esk_limit_usage){catalogue->subscriptions.count, ESK_SUBSCRIPTIONS_MAX};
    measure_keys(shard, usage);
}

void eski_limits_measure(const struct esk_broker_shard *shard, struct esk_limit_usage *usage) {
    const struct esk_classic_host *members = &shard->owned->coordinator->classic_host;
    if (shard->index == 0) {
        eski_limits_measure_catalogue(shard, usage);
        for (enum esk_read_pool pool = 0; pool < ESK_READ_POOLS; pool++) {
            usage[ESK_LIMIT_FETCH_MEMORY].used +=
                esk_read_memory_used(shard->broker->read_memory, pool);
            usage[ESK_LIMIT_FETCH_MEMORY].max += shard->broker->budgets.read_bytes[pool];
        }
        for (uint32_t i = 0; i < shard->broker->shard_count; i++) {
            for (enum esk_memory_budget budget = 0; budget < ESK_BUDGETS; budget++) {
                esk_limit_keep_fullest(&usage[ESK_LIMIT_REQUEST_MEMORY],
                                       esk_request_memory_used(&shard->broker->shards[i], budget),
                                       shard->broker->budgets.request_bytes);
            }
        }
    }
    keep_fullest(&usage[ESK_LIMIT_PRODUCER_MEMORY],
                 esk_log_shard_producer_usage(shard->owned->log));
    keep_fullest(&usage[ESK_LIMIT_KAFKA_PRODUCER_MEMORY],
                 esk_log_shard_producer_state_usage(shard->owned->log));
    esk_limit_keep_fullest(&usage[ESK_LIMIT_MEMBER_MEMORY], members->bytes, members->bytes_max);
    esk_limit_keep_fullest(&usage[ESK_LIMIT_GROUP_MEMBERS], 0, ESK_GROUP_MEMBERS_MAX);
    keep_fullest(&usage[ESK_LIMIT_TRANSACTIONAL_ID_MEMORY], eski_transactional_id_memory(shard));
    keep_fullest(&usage[ESK_LIMIT_GROUP_MEMORY], eski_consumer_group_memory(shard));
    keep_fullest(&usage[ESK_LIMIT_DELAYED_JOB_MEMORY], eski_delayed_job_memory(shard));
    keep_fullest(&usage[ESK_LIMIT_ASSIGNMENT_MEMORY], eski_assignment_memory(shard));
}

void eski_limits_measure_group(const struct esk_broker_shard *shard,
                               const struct esk_consumer_group_state *state,
                               struct esk_limit_usage *usage) {
    const struct eski_consumer_group *group =
        eski_consumer_group_find(shard, esk_consumer_group_name(state));
    size_t count = state->membership.member_count;
    if (eski_has_classic_members(group)) {
        count = group->classic->member_count;
    } else if (group != nullptr && group->queue_members != nullptr) {
        count = group->queue_members->count;
    }
    esk_limit_keep_fullest(&usage[ESK_LIMIT_GROUP_MEMBERS], count, ESK_GROUP_MEMBERS_MAX);
}
