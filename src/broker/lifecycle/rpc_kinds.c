/* SPDX-License-Identifier: Apache-2.0 */
/* The table of every kind of RPC between nodes. A node can send and serve only the kinds that are
 * listed here. */
#include "broker/backup/rpc_private.h"
#include "broker/cluster/health/majority_check.h"
#include "broker/cluster/health/quorum.h"
#include "broker/cluster/integrity/accept_loss.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/consume/consume.h"
#include "broker/groups/forward_private.h"
#include "broker/lifecycle/start_private.h"
#include "broker/metadata/adoption.h"
#include "broker/metadata/catalogue_barrier.h"
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/leader.h"
#include "broker/mirror/records/records.h"
#include "broker/offsets/queries.h"
#include "broker/produce/produce.h"
#include "broker/produce/producers.h"
#include "broker/progress/fetch_positions.h"
#include "broker/progress/overtaken.h"
#include "broker/progress/retention_holds.h"
#include "broker/queues/call.h"
#include "broker/queues/redrive.h"
#include "broker/report/clients/listing.h"
#include "broker/report/connections.h"
#include "broker/report/diagnostics.h"
#include "broker/report/node_warnings.h"
#include "broker/tier/tier.h"
#include "broker/topics/cleaning.h"
#include "broker/topics/erasure.h"
#include "broker/topics/leaders.h"
#include "broker/topics/partition_stats.h"
#include "broker/topics/scrub.h"
#include "broker/topics/topics.h"
#include "broker/topics/topics_private.h"
#include "broker/transactions/orphans_private.h"
#include "broker/transactions/transaction_coordinator_private.h"
#include "broker/watches/log_watch.h"

const struct esk_rpc_kind *const eski_rpc_kinds[ESK_RPC_NUMBER_LIMIT] = {
    [ESK_RPC_PRODUCE] = &esk_produce_rpc,
    [ESK_RPC_CONDITIONAL_APPEND] = &esk_conditional_append_rpc,
    [ESK_RPC_STRICT_PRODUCE] = &esk_strict_produce_rpc,
    [ESK_RPC_KEYED_PRODUCE] = &esk_keyed_produce_rpc,
    [ESK_RPC_FIRST_ATTEMPTS] = &esk_first_attempts_rpc,
    [ESK_RPC_KEY_EVIDENCE] = &esk_key_evidence_rpc,
    [ESK_RPC_CONSUME] = &esk_consume_rpc,
    [ESK_RPC_PROBE] = &esk_probe_rpc,
    [ESK_RPC_OFFSETS] = &esk_offsets_rpc,
    [ESK_RPC_STATS] = &esk_stats_rpc,
    [ESK_RPC_FETCHES] = &esk_fetches_rpc,
    [ESK_RPC_REMOVALS] = &esk_removals_rpc,
    [ESK_RPC_HOLDS] = &esk_holds_rpc,
    [ESK_RPC_HELD_RANGES] = &esk_held_ranges_rpc,
    [ESK_RPC_COMMIT] = &eski_commit_rpc,
    [ESK_RPC_GROUP] = &eski_group_rpc,
    [ESK_RPC_GROUPS] = &eski_groups_rpc,
    [ESK_RPC_MEMBER] = &eski_member_rpc,
    [ESK_RPC_RESET] = &esk_reset_rpc,
    [ESK_RPC_CLEANING] = &esk_cleaning_rpc,
    [ESK_RPC_PRODUCERS] = &esk_producers_rpc,
    [ESK_RPC_ELECTION] = &esk_election_rpc,
    [ESK_RPC_QUORUM] = &esk_quorum_rpc,
    [ESK_RPC_CATALOGUE_RENEWAL] = &eski_renewal_rpc,
    [ESK_RPC_REPLICA_INSPECTION] = &esk_replica_inspection_rpc,
    [ESK_RPC_REPLICA_LOSS] = &esk_replica_loss_rpc,
    [ESK_RPC_MAJORITY_CHECK] = &eski_majority_check_rpc,
    [ESK_RPC_SCRUB] = &esk_scrub_rpc,
    [ESK_RPC_ERASURE] = &esk_erasure_rpc,
    [ESK_RPC_CATALOGUE_BARRIER] = &esk_catalogue_barrier_rpc,
    [ESK_RPC_TRANSACTIONS] = &eski_transaction_rpc,
    [ESK_RPC_TRANSACTION_MARKER] = &eski_transaction_marker_rpc,
    [ESK_RPC_TRANSACTION_LISTING] = &eski_transaction_listing_rpc,
    [ESK_RPC_SHARES] = &esk_queue_rpc,
    [ESK_RPC_LEASE_ACKS] = &esk_lease_acks_rpc,
    [ESK_RPC_DELAY_REFUSAL] = &esk_delay_refusal_rpc,
    [ESK_RPC_JOB] = &esk_job_rpc,
    [ESK_RPC_REDRIVE_LOCK] = &esk_redrive_lock_rpc,
    [ESK_RPC_MIRROR_STATUS] = &esk_mirror_status_rpc,
    [ESK_RPC_MIRROR_VERIFY] = &esk_mirror_verify_rpc,
    [ESK_RPC_CONNECTIONS] = &esk_connections_rpc,
    [ESK_RPC_CLIENTS] = &esk_clients_rpc,
    [ESK_RPC_DIAGNOSTICS] = &esk_diagnostics_rpc,
    [ESK_RPC_NODE_WARNINGS] = &esk_node_warnings_rpc,
    [ESK_RPC_MIRROR_CONTROL] = &esk_mirror_control_rpc,
    [ESK_RPC_MIRROR_COMMITS] = &esk_mirror_commits_rpc,
    [ESK_RPC_MIRROR_GROUPS] = &esk_mirror_groups_rpc,
    [ESK_RPC_MIRROR_REWIND] = &esk_mirror_rewind_rpc,
    [ESK_RPC_TIER] = &esk_tier_rpc,
    [ESK_RPC_REVISION] = &esk_empty_rpc,
    [ESK_RPC_TOPIC_DROP] = &eski_topic_drop_rpc,
    [ESK_RPC_BACKUP_CUT] = &eski_backup_cut_rpc,
    [ESK_RPC_BACKUP_PART] = &eski_backup_part_rpc,
    [ESK_RPC_TRANSACTIONS_KNOWN] = &eski_transactions_known_rpc,
    [ESK_RPC_ORPHANS] = &eski_orphan_listing_rpc,
    [ESK_RPC_TRANSACTION_OUTCOME] = &eski_transaction_outcome_rpc,
};
