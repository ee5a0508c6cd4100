/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and destroys the broker's shards, and gives them their copies of the catalogue. */
#include "broker/access/keys_private.h"
#include "broker/backup/backup.h"
#include "broker/cluster/placement/leader_reconciler_private.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/consume/slice_cache.h"
#include "broker/groups/coordinator_private.h"
#include "broker/lifecycle/start_private.h"
#include "broker/metadata/leaders_private.h"
#include "broker/queues/call.h"
#include "broker/rpc/rpc.h"
#include "broker/transactions/orphans_private.h"
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "broker/mirror/control/leader.h"
#include "broker/mirror/records/records.h"
#include "broker/report/clients/referrals.h"
#include "broker/watches/log_watch.h"
#include "model/option_defaults.h"
#include "observe/exposition.h"
#include "partition/links.h"

#include <stdlib.h>

/* A shorter delay costs much more CPU, and saves little time. */
#define FLUSH_DELAY_MS_MIN 2

static void create_owned(struct esk_broker_shard *shard) {
    const struct esk_broker_options *options = &shard->broker->options;
    struct eski_owned *owned = shard->owned = esk_alloc_zeroed(1, sizeof(*owned));
    owned->shard = shard;
    esk_pacer_init(&owned->pacer, shard->loop, &shard->broker->pace);
    owned->offsets = esk_alloc_zeroed(options->offset_partitions, sizeof(struct esk_offsets *));
    esk_slice_cache_init(shard);
}

static void destroy_owned(struct esk_broker_shard *shard) {
    struct eski_owned *owned = shard->owned;
    eski_replica_reconciler_fini(shard);
    eski_leader_reconciler_fini(shard);
    if (owned->log != nullptr) { /* A start may fail before it has recovered the log. */
        esk_log_shard_destroy(owned->log);
    }
    for (uint32_t p = 0; p < shard->broker->options.offset_partitions; p++) {
        if (owned->offsets[p] != nullptr) {
            esk_offsets_fini(owned->offsets[p]);
            free(owned->offsets[p]);
        }
    }
    free(owned->offsets);
    esk_mirror_control_fini(shard);
    eski_group_coordinator_fini(shard);
    eski_transaction_coordinator_fini(shard);
    eski_orphans_fini(shard);
    esk_broker_backup_fini(shard);
    esk_mirror_records_fini(shard);
    esk_slice_cache_fini(shard);
    free(owned->coordinator_terms);
    free(owned->journal_folder);
    free(owned);
}

void eski_shards_create(struct esk_broker *broker, uint32_t journal_count) {
    const struct esk_broker_options *options = &broker->options;
    /* An old layout may have more journals than this run has loops. */
    uint32_t count = ESK_MAX(journal_count, options->shard_count);
    /* An operator who raises the delay wants fewer disk operations, however fast they are. */
    broker->pace.interval_ms_max = options->flush_delay_ms;
    broker->pace.interval_ms_min = options->flush_delay_ms > ESK_DEFAULT_FLUSH_DELAY
                                       ? options->flush_delay_ms
                                       : FLUSH_DELAY_MS_MIN;
    broker->journal_count = journal_count;
    broker->shard_count = count;
    broker->budgets = eski_budgets_divide(options, journal_count);
    broker->spare_key_map_bytes = broker->budgets.spare_key_map_bytes;
    broker->links = esk_node_links_create();
    broker->referrals = esk_referrals_create();
    broker->read_memory = esk_read_memory_create(broker->budgets.read_bytes);
    broker->shards = esk_alloc_zeroed(count, sizeof(struct esk_broker_shard));
    for (uint32_t i = 0; i < count; i++) {
        struct esk_broker_shard *shard = &broker->shards[i];
        shard->broker = broker;
        shard->index = i;
        eski_leaders_init(shard);
        shard->loop = options->loops[i % options->shard_count];
        esk_read_queue_init(&shard->reads, shard->loop);
        eski_memory_start(shard);
        esk_rpc_shard_init(shard, eski_rpc_kinds);
        esk_log_watches_init(shard);
        esk_catalogue_init(&shard->catalogue, ESK_FIRST_OFFSET_GROUP + options->offset_partitions);
        esk_keys_share(&shard->catalogue.keys, broker->usages);
        if (options->has_user_groups) {
            esk_acl_table_enable_groups(shard->catalogue.acls.table);
        }
        if (broker->options.allows_without_acl) {
            esk_acl_table_open_by_default(shard->catalogue.acls.table);
        }
        if (i < journal_count) {
            create_owned(shard);
        }
    }
    /* A coordinator registers with all owners, so they must exist by now. */
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        eski_replica_reconciler_init(owned->shard);
        eski_group_coordinator_init(owned->shard);
        eski_transaction_coordinator_init(owned->shard);
        eski_orphans_init(owned->shard);
        esk_broker_backup_init(owned->shard);
    }
    esk_queues_register(broker);
}

void eski_shards_destroy(struct esk_broker *broker) {
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        struct esk_broker_shard *shard = &broker->shards[i];
        eski_leaders_fini(shard);
        if (shard->owned != nullptr) {
            destroy_owned(shard);
        }
        esk_log_watches_fini(shard);
        esk_rpc_shard_fini(shard);
        esk_metrics_destroy(shard->metrics);
        eski_token_cache_destroy(shard->token_cache);
        free(shard->key_monitor);
        free(shard->ended_positions);
        esk_catalogue_fini(&shard->catalogue);
    }
    esk_node_links_destroy(broker->links);
    broker->links = nullptr;
    esk_referrals_destroy(broker->referrals);
    broker->referrals = nullptr;
    free(broker->advertised_kafka);
    free(broker->advertised_listeners);
    broker->advertised_kafka = broker->advertised_listeners = nullptr;
    esk_read_memory_destroy(broker->read_memory);
    broker->read_memory = nullptr;
    free(broker->shards);
    broker->shards = nullptr;
    broker->shard_count = broker->journal_count = 0;
}

static void copy_payload(void *context, struct esk_slice payload) {
    struct esk_broker *broker = context;
    struct esk_catalogue_change change;
    ESK_ASSERT(esk_catalogue_decode(payload, &change, nullptr) == ESK_OK);
    struct esk_topic_cursor *shared = esk_catalogue_shared(&broker->shards[0].catalogue, &change);
    for (uint32_t i = 1; i < broker->shard_count; i++) {
        struct esk_catalogue *copy = &broker->shards[i].catalogue;
        ESK_ASSERT(esk_catalogue_apply(copy, payload, shared, nullptr) == ESK_OK);
    }
}

void eski_catalogue_copy(struct esk_broker *broker) {
    struct esk_state_machine *machine = &broker->shards[0].catalogue.machine;
    machine->ops->snapshot(machine, copy_payload, broker);
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        broker->shards[i].revision = broker->shards[i].catalogue.revision;
        size_t position = 0;
        void *topic;
        while (esk_map_next(&broker->shards[i].catalogue.by_name, &position, nullptr, &topic)) {
            esk_topic_serve(&broker->shards[i].catalogue, topic,
                            ((struct esk_topic *)topic)->groups.count);
        }
    }
}
