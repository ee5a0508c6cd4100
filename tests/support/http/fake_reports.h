/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker's reports. Its disk has room, and there are no statistics or records to
 * browse. */
#pragma once

#include "broker/backup/backup.h"
#include "broker/browse/follower.h"
#include "broker/cluster/health/overview.h"
#include "broker/cluster/placement/admin.h"
#include "broker/metadata/split_keys.h"
#include "broker/report/clients/listing.h"
#include "broker/report/connections.h"
#include "broker/report/diagnostics.h"
#include "broker/report/health_query.h"
#include "broker/report/history.h"
#include "broker/report/node_stats.h"
#include "broker/report/silences.h"
#include "broker/report/topic_stats.h"
#include "broker/tier/loss_plan.h"
#include "broker/tier/tier.h"
#include "broker/topics/cleaning.h"
#include "broker/topics/erasure.h"
#include "broker/topics/scrub.h"
#include "broker/transactions/orphans.h"
#include "support/http/fake_broker.h"
#include "support/http/fake_maintenance.h"
#include "support/http/fake_mirrors.h"

void esk_broker_set_connection_source(struct esk_broker_shard *shard,
                                      struct esk_connection_source *source) {
    (void)shard, (void)source;
}
static inline void connections_listed(void *context, enum esk_err) {
    struct esk_connection_listing *listing = context;
    listing->done(listing);
}
void esk_broker_list_connections(struct esk_broker_shard *shard,
                                 struct esk_connection_listing *listing) {
    answer_later(shard, listing, ESK_OK, connections_listed);
}

uint64_t esk_broker_client_table_bytes(const struct esk_broker_shard *) {
    return 1 << 20;
}
static inline void clients_listed(void *context, enum esk_err) {
    struct esk_clients_listing *listing = context;
    listing->done(listing);
}
void esk_broker_list_clients(struct esk_broker_shard *shard, struct esk_clients_listing *listing) {
    answer_later(shard, listing, ESK_OK, clients_listed);
}

static inline void diagnostics_done(void *context, enum esk_err) {
    struct esk_diagnostics_query *query = context;
    query->done(query);
}
void esk_broker_query_diagnostics(struct esk_broker_shard *shard,
                                  struct esk_diagnostics_query *query) {
    answer_later(shard, query, ESK_OK, diagnostics_done);
}

static inline void node_stats_done(void *context, enum esk_err err) {
    struct esk_node_stats *node_stats = context;
    node_stats->accepts_produces = err == ESK_OK;
    node_stats->done(node_stats);
}
void esk_broker_collect_node_stats(struct esk_broker_shard *shard,
                                   struct esk_node_stats *node_stats) {
    answer_later(shard, node_stats, ESK_OK, node_stats_done);
}

static inline void cleaning_done(void *context, enum esk_err) {
    struct esk_cleaning *cleaning = context;
    cleaning->done(cleaning);
}
void esk_broker_run_retention(struct esk_broker_shard *shard, struct esk_cleaning *cleaning) {
    answer_later(shard, cleaning, ESK_OK, cleaning_done);
}
void esk_broker_run_compaction(struct esk_broker_shard *shard, struct esk_cleaning *cleaning) {
    answer_later(shard, cleaning, ESK_OK, cleaning_done);
}
void esk_broker_run_erasure(struct esk_broker_shard *, struct esk_erasure *erasure) {
    erasure->done(erasure);
}
bool esk_raft_group_splits_keys(const struct esk_broker_shard *, uint64_t) {
    return false;
}
const char *esk_split_keys_remedy(enum esk_partitioner) {
    return "";
}
void esk_broker_run_scrub(struct esk_broker_shard *, struct esk_scrub *scrub) {
    scrub->done(scrub);
}

static inline void topic_stats_done(void *context, enum esk_err) {
    ((struct esk_topic_stats *)context)->done(context);
}
void esk_broker_collect_topic_stats(struct esk_broker_shard *shard,
                                    struct esk_topic_stats *topic_stats) {
    answer_later(shard, topic_stats, ESK_OK, topic_stats_done);
}
uint64_t esk_broker_topic_stats_bytes(struct esk_broker_shard *shard,
                                      const struct esk_topic_stats *topic_stats) {
    (void)shard, (void)topic_stats;
    return 0;
}
void esk_topic_stats_fini(struct esk_topic_stats *) {
}

struct fake_backup {
    struct esk_backup backup;
    struct esk_broker_shard *shard;
    void (*done)(void *context);
    void *context;
};
static inline void backup_read_done(void *context, enum esk_err err) {
    struct fake_backup *own = context;
    own->backup.err = esk_fail(&own->backup.error, err, "the fake broker has nothing to back up");
    own->done(own->context);
}
static inline void read_backup(struct esk_backup *backup) {
    struct fake_backup *own = ESK_CONTAINER(backup, struct fake_backup, backup);
    answer_later(own->shard, own, ESK_ERR_UNAVAILABLE, backup_read_done);
}
static inline void destroy_backup(struct esk_backup *backup) {
    free(ESK_CONTAINER(backup, struct fake_backup, backup));
}
struct esk_backup *esk_broker_backup_create(struct esk_broker_shard *shard, bool,
                                            void (*done)(void *context), void *context) {
    struct fake_backup *own = esk_alloc(sizeof *own);
    *own = (struct fake_backup){
        {.read = read_backup, .destroy = destroy_backup}, shard, done, context};
    return &own->backup;
}

void esk_broker_overview(const struct esk_broker_shard *, struct esk_cluster_overview *overview) {
    *overview = (struct esk_cluster_overview){.id = ""};
}
static inline void health_done(void *context, enum esk_err) {
    ((struct esk_health_query *)context)->done(context);
}
const struct esk_silences *esk_broker_silences(const struct esk_broker_shard *) {
    static const struct esk_silences none;
    return &none;
}
static inline void silence_changed(void *context, enum esk_err err) {
    ((struct esk_change *)context)->done(context, err);
}
void esk_broker_change_silence(struct esk_broker_shard *shard, struct esk_silence_change *change) {
    answer_later(shard, &change->change, ESK_OK, silence_changed);
}

void esk_broker_collect_health(struct esk_broker_shard *shard, struct esk_health_query *query) {
    query->health = (struct esk_health){.status = ESK_HEALTH_HEALTHY};
    answer_later(shard, query, ESK_OK, health_done);
}
struct esk_raft_group_overview esk_broker_raft_group_overview(const struct esk_broker_shard *,
                                                              uint64_t group_id) {
    return (struct esk_raft_group_overview){.group_id = group_id};
}

static inline void orphans_listed(void *context, enum esk_err) {
    struct esk_orphan_listing *listing = context;
    listing->done(listing);
}
void esk_broker_list_orphans(struct esk_broker_shard *shard, struct esk_orphan_listing *listing) {
    listing->count = 0;
    answer_later(shard, listing, ESK_OK, orphans_listed);
}
const char *esk_broker_orphan_topic(const struct esk_broker_shard *shard, uint64_t group_id,
                                    uint32_t *partition) {
    (void)shard, (void)group_id;
    *partition = 0;
    return nullptr;
}

uint32_t esk_broker_moves_due(const struct esk_broker_shard *, uint32_t *held_back) {
    *held_back = 0;
    return 0;
}
static inline void node_change_done(void *context, enum esk_err err) {
    ((struct esk_node_change *)context)->done(context, err);
}
void esk_broker_node_change(struct esk_broker_shard *shard, struct esk_node_change *operation) {
    answer_later(shard, operation, ESK_OK, node_change_done);
}
static inline void move_done(void *context, enum esk_err err) {
    ((struct esk_move *)context)->done(context, err);
}
void esk_broker_move(struct esk_broker_shard *shard, struct esk_move *move) {
    answer_later(shard, move, ESK_OK, move_done);
}
static inline void acceptance_done(void *context, enum esk_err err) {
    ((struct esk_loss_acceptance *)context)->done(context, err);
}
void esk_broker_plan_loss(struct esk_broker_shard *shard, struct esk_loss_acceptance *acceptance) {
    answer_later(shard, acceptance, ESK_OK, acceptance_done);
}

static inline void history_done(void *context, enum esk_err) {
    ((struct esk_history *)context)->done(context);
}
void esk_broker_history(struct esk_broker_shard *shard, struct esk_history *history) {
    answer_later(shard, history, ESK_OK, history_done);
}

static inline void browse_done(void *context, enum esk_err err) {
    ((struct esk_browse *)context)->done(context, err);
}
void esk_broker_browse_cancel(struct esk_browse *) {
}

void esk_broker_browse(struct esk_broker_shard *shard, struct esk_browse *browse) {
    answer_later(shard, browse, ESK_ERR_NOT_FOUND, browse_done);
}

void esk_follower_next(struct esk_broker_shard *shard, struct esk_follower *follower) {
    esk_broker_browse(shard, follower->browse);
}
bool esk_follower_withdraw(struct esk_follower *) {
    return false;
}
bool esk_follower_cancel(struct esk_follower *follower) {
    return esk_follower_withdraw(follower);
}
void esk_follower_fini(struct esk_follower *) {
}

static inline void tier_done(void *context, enum esk_err err) {
    ((struct esk_tier_operation *)context)->done(context, err);
}
void esk_broker_tier(struct esk_broker_shard *shard, struct esk_tier_operation *operation) {
    answer_later(shard, operation, ESK_OK, tier_done);
}
