/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and stops the broker. A start takes these steps:
 * 1. Lock the data directory, load its identity, and read each shard's journal.
 * 2. Replay Raft group 0, the catalogue, which lists the partitions.
 * 3. Load the partitions from disk, replay them, and set unknown folders aside.
 * 4. Raise and store the Raft terms, and store the identity.
 * 5. Hand the shards to their loops, and wait until every group serves.
 *
 * A cluster node then connects to the other nodes. It waits for their catalogue, but for none of
 * its own groups. */
#include "broker/lifecycle/start.h"
#include "base/mutation.h"
#include "broker/access/keys_private.h"
#include "broker/backup/backup.h"
#include "broker/cluster/copies/addresses_private.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/placement/leader_reconciler_private.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/cluster/registration_private.h"
#include "broker/consume/slice_cache.h"
#include "broker/core/broker_private.h"
#include "broker/groups/coordinator_private.h"
#include "broker/lifecycle/copies/last_stop.h"
#include "broker/lifecycle/reconcile_private.h"
#include "broker/lifecycle/start_private.h"
#include "broker/produce/producers_private.h"
#include "broker/queues/call.h"
#include "broker/queues/redrive_backlog.h"
#include "broker/report/history_private.h"
#include "broker/report/scrape_private.h"
#include "broker/rpc/rpc.h"
#include "broker/topics/topics_private.h"
#include "broker/transactions/orphans_private.h"
#include "broker/transactions/transaction_coordinator_private.h"
#include "partition/write_caching.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/mirror/control/leader.h"
#include "broker/mirror/records/records.h"
#include "broker/tier/tier.h"
#include "broker/watches/log_watch.h"
#include "observe/progress.h"
#include "platform/descriptors.h"
#include "platform/disk_timer.h"
#include "security/budget_table.h"
#include "storage/segment/readahead.h"
#include "storage/space/account.h"
#include "storage/space/pool.h"

#include <stdlib.h>

#define POLL_NS UINT64_C(100000) /* A start or stop polls the shards every 0.1 ms. */
/* While a disk is full, a stop waits this long for the unfinished operations, and then fails. */
#define FULL_TIMEOUT_NS ESK_NS_PER_S
/* A running job holds a decompressed body, so little memory also limits the compute pool. */
#define MEMORY_BYTES_PER_JOB (32u << 20)

/* --- Running a step of the start or stop in every shard's loop --- */

void eski_shard_step_done(void *context) {
    struct esk_broker_shard *shard = context;
    atomic_fetch_sub(&shard->broker->waiting, 1);
}

static bool wait_for_shards(struct esk_broker *broker) {
    while (atomic_load(&broker->waiting) > 0 && !atomic_load(&broker->failed)) {
        esk_pause(broker->options.platform, POLL_NS);
    }
    return atomic_load(&broker->waiting) == 0;
}

static bool run_in_first(struct esk_broker *broker, uint32_t count,
                         void (*run)(struct esk_mail *mail)) {
    if (atomic_load(&broker->failed)) {
        return false; /* The shards' mails may still be in flight. */
    }
    atomic_store(&broker->waiting, count);
    for (uint32_t i = 0; i < count; i++) {
        eski_post(&broker->shards[i], &broker->shards[i].mail, run);
    }
    return wait_for_shards(broker);
}

bool eski_run_in_shards(struct esk_broker *broker, void (*run)(struct esk_mail *mail)) {
    return run_in_first(broker, broker->shard_count, run);
}

bool eski_run_in_owners(struct esk_broker *broker, void (*run)(struct esk_mail *mail)) {
    return run_in_first(broker, broker->journal_count, run);
}

static void serve_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    if (shard->index == 0) {
        eski_producers_start(shard);
        eski_history_start(shard);
        eski_topics_warn_of_sizes(shard);
        esk_mirror_control_notify(shard);
    }
    eski_cleaning_start(shard);
    esk_mirror_records_start(shard);
    esk_broker_tier_start(shard);
    eski_group_coordinator_start(shard);
    esk_coordinator_terms_start(shard);
    eski_orphans_start(shard);
    if (!esk_broker_is_standalone(shard)) {
        eski_leader_reconciler_start(shard);
    }
    /* During a refounding, the placements are still those of the old cluster. */
    if (!shard->broker->is_refounding) {
        eski_replica_reconcile_all(shard);
    }
    eski_shard_step_done(shard);
}

static void follow_catalogue_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    if (shard->index != 0) {
        eski_shard_step_done(shard);
        return;
    }
    eski_revisions_start(shard->broker->changes, &eski_catalogue_effects);
    if (!eski_trusts_catalogue(shard->broker)) {
        eski_shard_step_done(shard);
        return;
    }
    if (!shard->broker->is_refounding) {
        eski_topic_cleanup_start_all(shard);
    }
    eski_cluster_identify(shard, eski_shard_step_done);
}

static enum esk_err start_loops(struct esk_broker *broker, struct esk_error *error) {
    eski_changes_init(&broker->shards[0]);
    if (broker->options.network != nullptr) {
        eski_node_create(broker);
    }
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        eski_metrics_start(&broker->shards[i]);
    }
    atomic_store(&broker->waiting, broker->journal_count);
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        esk_broker_tier_prepare(owned->shard);
        esk_log_shard_start(owned->log, eski_shard_step_done, owned->shard);
    }
    enum esk_err err = wait_for_shards(broker) ? eski_reconcile_state(broker, error) : ESK_OK;
    if (err != ESK_OK) {
        return err;
    }
    if (!eski_run_in_owners(broker, serve_run) ||
        !eski_run_in_shards(broker, follow_catalogue_run) ||
        (broker->cluster != nullptr && !eski_node_start(broker))) {
        return esk_fail(error, ESK_ERR_IO, "%s", broker->failure.text);
    }
    atomic_store(&broker->serving, true);
    return ESK_OK;
}

/* --- Starting the broker --- */

/* Closes segment files to free descriptors. Runs in any worker that cannot open a file. */
static bool relieve(void *context) {
    struct esk_broker *broker = context;
    if (!atomic_exchange(&broker->descriptors_short, true)) {
        ESK_LOG(broker->options.log, ESK_LOG_WARN, "descriptors-short",
                "the limit on open files is low, so segment files must be closed and reopened, "
                "which is slow; raise the limit (ulimit -n, LimitNOFILE=)",
                esk_field_u64("limit", esk_descriptors_limit()));
    }
    return broker->storage.pool != nullptr && esk_pool_close_files(broker->storage.pool);
}

static void destroy(struct esk_broker *broker) {
    struct esk_platform *platform = broker->options.platform;
    eski_reconciliation_destroy(broker);
    esk_broker_tier_destroy(broker);
    eski_shards_destroy(broker);
    esk_cluster_destroy(broker->cluster);
    eski_registration_destroy(broker->registration);
    free(broker->integrity);
    free(broker->changes);
    eski_history_destroy(broker);
    esk_usage_registry_destroy(broker->usages);
    esk_budget_table_destroy(broker->quota_budgets);
    if (broker->helpers != nullptr) {
        esk_worker_destroy(platform, broker->helpers);
        esk_compute_pool_destroy(broker->compute);
    }
    esk_worker_destroy(platform, broker->readers);
    esk_readahead_destroy(broker->storage.readahead);
    if (broker->storage.pool != nullptr) {
        esk_pool_destroy(broker->storage.pool);
    }
    if (broker->storage.ballast != nullptr) {
        esk_ballast_destroy(broker->storage.ballast);
    }
    esk_account_destroy(broker->storage.account);
    esk_file_close(broker->lock);
    esk_descriptors_guard_destroy(broker->guard);
    esk_disk_timer_destroy(broker->disk_timer);
    free(broker->groups_folder);
    free(broker->data_folder);
    free(broker);
}

static void stop_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    esk_log_shard_stop(shard->owned->log, eski_shard_step_done, shard);
}

static enum esk_err failed_stop(struct esk_error *error) {
    return esk_fail(
        error, ESK_ERR_IO,
        "the disk failed: the shutdown is not clean; check the disk before the next start");
}

/* Closes the journals that were opened. */
static enum esk_err close_journals(struct esk_broker *broker, struct esk_error *error) {
    atomic_store(&broker->waiting, broker->journal_count);
    for (uint32_t i = 0; i < broker->journal_count; i++) {
        struct esk_broker_shard *shard = &broker->shards[i];
        if (shard->owned->log != nullptr && esk_log_shard_is_open(shard->owned->log)) {
            eski_post(shard, &shard->mail, stop_run);
        } else {
            eski_shard_step_done(shard);
        }
    }
    /* A journal may have failed and still completed its step before the wait saw the failure. */
    return wait_for_shards(broker) && !atomic_load(&broker->failed) ? ESK_OK : failed_stop(error);
}

static enum esk_err complete_start(struct esk_broker *broker, struct esk_error *error) {
    enum esk_err err =
        broker->is_refounding ? eski_node_identity_end_refounding(broker, error) : ESK_OK;
    if (err == ESK_OK) {
        err = eski_reconcile_finish(broker, error);
    }
    if (err == ESK_OK) {
        err = eski_keys_bootstrap(broker, eski_trusts_catalogue(broker), error);
    }
    if (err == ESK_OK && broker->cluster != nullptr && !broker->options.has_listeners) {
        esk_broker_advertise(broker, "", "", "", "");
    }
    return err;
}

static enum esk_err end_service(struct esk_broker *broker, struct esk_error *error);

static struct esk_broker *create(const struct esk_broker_options *options) {
    ESK_ASSERT(options->shard_count > 0);
    struct esk_broker *broker = esk_alloc_zeroed(1, sizeof(*broker));
    broker->options = *options;
    esk_random_bytes(options->platform, &broker->start, sizeof(broker->start));
    broker->start |= 1;
    if (options->network != nullptr) {
        broker->options.platform = broker->disk_timer = esk_disk_timer_create(options->platform);
    }
    broker->guard = esk_descriptors_guard_create(broker->options.platform, relieve, broker);
    broker->options.platform = broker->guard;
    broker->readers = esk_worker_create(broker->guard, "reader", 4 * options->helper_threads);
    broker->data_folder = esk_text_copy(options->data_folder);
    broker->started_ms = esk_wall_ms(options->platform);
    broker->started_ns = esk_monotonic_ns(options->platform);
    broker->usages = esk_usage_registry_create();
    broker->quota_budgets = esk_budget_table_create();
    broker->helpers = esk_worker_create(broker->guard, "helper", options->helper_threads);
    uint64_t jobs_max = ESK_MIN(options->shard_count, options->memory_bytes / MEMORY_BYTES_PER_JOB);
    broker->compute = esk_compute_pool_create(broker->guard, (uint32_t)jobs_max);
    return broker;
}

static enum esk_err open_folder(struct esk_broker *broker, struct esk_error *error) {
    enum esk_err err =
        broker->options.plan != nullptr
            ? ESK_OK
            : eski_layout_lock(broker->guard, broker->data_folder, &broker->lock, error);
    if (err == ESK_OK) {
        eski_last_stop_record(&broker->options);
        err = eski_layout_recover(broker, error);
        err = err ? err : eski_reconcile_set_aside(broker, error);
        esk_progress_end();
        broker->storage.keeps_io_errors = false;
    }
    return err;
}

enum esk_err esk_broker_salvage(const struct esk_broker_options *options, struct esk_error *error) {
    struct esk_broker *broker = create(options);
    struct esk_error later; /* The first error is the one reported. */
    enum esk_err err = open_folder(broker, error);
    enum esk_err close_err = close_journals(broker, err == ESK_OK ? error : &later);
    if (close_err == ESK_OK) {
        destroy(broker);
    }
    return err ? err : close_err;
}

enum esk_err esk_broker_start(const struct esk_broker_options *options, struct esk_broker **made,
                              struct esk_error *error) {
    struct esk_broker *broker = create(options);
    enum esk_err err = open_folder(broker, error);
    if (err == ESK_OK) {
        err = eski_node_identity_found_cluster(broker, error);
    }
    if (err == ESK_OK && options->network != nullptr) {
        err = eski_addresses_confirm(broker, error);
    }
    if (err == ESK_OK) {
        eski_catalogue_copy(broker);
        for (uint32_t i = 0; i < broker->journal_count && eski_trusts_catalogue(broker); i++) {
            eski_producers_purge(&broker->shards[i]);
        }
        err = start_loops(broker, error);
    }
    if (err == ESK_OK) {
        err = complete_start(broker, error);
        if (err != ESK_OK) {
            struct esk_error ignored;            /* The first error is the one reported. */
            (void)end_service(broker, &ignored); /* All shards serve by now. */
        }
    }
    if (err != ESK_OK) {
        struct esk_error ignored; /* The first error is the one reported. */
        /* If the journals cannot be closed, the broker is not freed: the loops still refer to
         * it, and the process exits. */
        if (!atomic_load(&broker->failed) && close_journals(broker, &ignored) == ESK_OK) {
            destroy(broker);
        }
        return err;
    }
    *made = broker;
    return ESK_OK;
}

/* --- Stopping the broker --- */

static void drain_owned(struct esk_broker_shard *shard) {
    eski_cleaning_stop(shard);
    esk_mirror_records_stop(shard);
    esk_broker_tier_stop(shard);
    eski_history_stop(shard);
    esk_mirror_control_notify(shard);
    esk_timer_stop(shard->loop, &shard->producers_timer);
    eski_group_coordinator_stop(shard);
    eski_transaction_coordinator_stop(shard);
    eski_orphans_stop(shard);
    esk_broker_backup_stop(shard);
    esk_coordinator_terms_stop(shard);
    esk_queues_stop(shard);
    esk_slice_cache_stop(shard);
}

static void drain_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    shard->stopping = true;
    eski_key_monitor_stop(shard);
    esk_redrive_backlogs_forget(shard);
    if (shard->owned != nullptr) {
        drain_owned(shard);
    }
    esk_log_watches_stop(shard);
    esk_rpc_shard_stop(shard);
    if (shard->owned != nullptr) {
        esk_log_shard_end_waits(shard->owned->log);
        atomic_fetch_add(&shard->broker->full, !esk_log_shard_has_space(shard->owned->log));
        /* An early batch counts like the produce that would still be waiting for it. */
        if (esk_log_shard_find_early_batches(shard->owned->log, ESK_EARLY_MARK_NOW) != nullptr &&
            !ESK_MUTATED(STOP_SKIPS_EARLY)) {
            atomic_fetch_add(&shard->broker->operations, 1);
        }
    }
    atomic_fetch_add(&shard->broker->operations, shard->operations);
    eski_shard_step_done(shard);
}

/* Waits until every operation has completed, so that none meets a closed journal. An operation is
 * counted in the shard where it began, until it completes there. The effects of a change are
 * counted in shard 0. One round can miss both, by polling shard 0 before the effects begin and the
 * other shard after its operation ends, so two consecutive rounds must find nothing. */
static enum esk_err drain(struct esk_broker *broker, struct esk_error *error) {
    uint64_t timeout_ns = FULL_TIMEOUT_NS;
    for (unsigned quiet = 0; quiet < 2;) {
        atomic_store(&broker->full, 0);
        atomic_store(&broker->operations, 0);
        if (!eski_run_in_shards(broker, drain_run)) {
            return failed_stop(error);
        }
        quiet = atomic_load(&broker->operations) == 0 ? quiet + 1 : 0;
        if (quiet == 0) {
            esk_pause(broker->options.platform, POLL_NS);
            timeout_ns -= atomic_load(&broker->full) > 0 ? POLL_NS : 0;
        }
        if (esk_broker_tier_check_stop(broker, error) != ESK_OK) {
            return ESK_ERR_COLD_STORAGE;
        }
        if (timeout_ns == 0) {
            return esk_fail(error, ESK_ERR_NO_SPACE,
                            "the disk is full: changes in the journal wait for room, and are "
                            "lost even if write caching has acknowledged them; free some space "
                            "before the next start");
        }
    }
    return ESK_OK;
}

/* Drains twice in a cluster. Operations may need the other nodes to complete, and those nodes bring
 * new work until they are disconnected. */
static enum esk_err end_service(struct esk_broker *broker, struct esk_error *error) {
    esk_broker_transfer_leaderships(broker);
    enum esk_err err = drain(broker, error);
    if (err == ESK_OK && broker->cluster != nullptr) {
        err = eski_node_disconnect(broker) ? drain(broker, error) : failed_stop(error);
    }
    return err;
}

enum esk_err esk_broker_stop(struct esk_broker *broker, struct esk_error *error) {
    atomic_store(&broker->serving, false);
    enum esk_err err = end_service(broker, error);
    if (err == ESK_OK) {
        err = close_journals(broker, error);
    }
    if (err == ESK_OK) {
        destroy(broker);
    }
    return err;
}
