/* SPDX-License-Identifier: Apache-2.0 */
/* Starts, ticks and stops tiered storage. On each tick, a shard polls its tiered partitions, and
 * shard 0 starts a round of the tier manager. In a round, every node maintains its claim, and the
 * catalogue's leader also uploads the metadata copies and removes the objects of deleted topics. */
#include "broker/tier/inquiry_private.h"

#include "base/time_units.h"
#include "broker/cluster/health/conditions.h"
#include "observe/exposition.h"

#include <stdlib.h>

#define STOP_TIMEOUT_NS UINT64_C(15000000000)
#define QUERY_WORKERS 2
#define STEPS_PER_ITERATION 256
#define PAUSE_TICKS 3 /* The fewest ticks between two claims, or between two metadata uploads. */
/* A node renews its claim on the object store after this many times options.interval_ms: an hour by
 * default. */
#define INTERVALS_PER_CLAIM 120

/* A shard's progress in polling its partitions. If topics are created or deleted meanwhile, a
 * partition may miss one tick. */
struct eski_tier_shard {
    struct esk_broker_shard *shard;
    struct esk_tier_scheduler *tier_scheduler;
    struct esk_timer timer;
    struct esk_mail mail;
    size_t position; /* The iterator position in the map of topics. */
    uint32_t partition;
};

/* --- The tier manager's periodic round: claim, metadata copies, deleted topics --- */

/* Returns whether a task that last ran at last_ns is due: after PAUSE_TICKS if is_called_for, and
 * otherwise once per interval. */
static bool is_time(const struct esk_tier *tier, uint64_t last_ns, bool is_called_for) {
    uint64_t passed_ns = esk_monotonic_ns(tier->platform) - last_ns;
    return last_ns == 0 || passed_ns >= tier->options.interval_ms * ESK_NS_PER_MS ||
           (is_called_for && passed_ns >= PAUSE_TICKS * esk_tier_tick_ns(tier));
}

/* Returns whether this node must wait for the catalogue's leader to make the cluster's first claim.
 * A node that then cannot find that claim is using a different store. */
static bool awaits_first_claim(struct eski_tier_manager *tier_manager) {
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    bool awaits = !catalogue_view.has_claimed && !catalogue_view.leads;
    eski_catalogue_view_fini(&catalogue_view);
    return awaits;
}

static enum esk_err keep_claim(struct eski_tier_manager *tier_manager, struct esk_error *error) {
    const struct esk_tier *tier = tier_manager->tier;
    uint64_t age_ns = esk_monotonic_ns(tier->platform) - atomic_load(&tier->claimed_ns);
    bool renews = !esk_tier_is_writable(tier) || atomic_load(&tier->wants_claim) ||
                  atomic_load(&tier->has_failed[ESK_TIER_DUTY_WRITE_CLAIM]) ||
                  age_ns / ESK_NS_PER_MS >= INTERVALS_PER_CLAIM * tier->options.interval_ms;
    if (eski_inquiry_poll_peers(tier_manager)) {
        return eski_tier_manager_claim(tier_manager, ESKI_CLAIM_RENEW, error);
    }
    if (!is_time(tier, tier_manager->checked_ns, renews) || awaits_first_claim(tier_manager)) {
        return ESK_OK;
    }
    return eski_tier_manager_claim(tier_manager, renews ? ESKI_CLAIM_RENEW : ESKI_CLAIM_CHECK,
                                   error);
}

/* Downloads the stored catalogue while tiered partitions wait for it. The catalogue's leader needs
 * that only if its uploads fail, which it has already reported. */
static void await_listing(struct eski_tier_manager *tier_manager,
                          const struct eski_catalogue_view *catalogue_view) {
    struct esk_tier *tier = tier_manager->tier;
    struct esk_error error;
    enum esk_err err = ESK_OK;
    if (!catalogue_view->has_unlisted ||
        (catalogue_view->leads && tier_manager->catalogue_hash != 0)) {
        tier_manager->unlisted_since_ns = 0;
    } else if (is_time(tier, tier_manager->learned_ns, true)) {
        err = eski_tier_manager_learn_listed(tier_manager, catalogue_view, &error);
    } else {
        return;
    }
    if (!catalogue_view->leads &&
        esk_tier_record_duty(tier, ESK_TIER_DUTY_COPY_CATALOGUE, err) != ESK_OK) {
        esk_tier_report_failure(tier, &error);
    }
}

static void keep_copies(struct eski_tier_manager *tier_manager) {
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    uint64_t uploads = esk_counter_get(&tier_manager->tier->metrics.uploads);
    bool is_used = catalogue_view.tier_state.topic_count + catalogue_view.due_rows.size > 0 ||
                   tier_manager->copied_ns > 0;
    bool has_news = catalogue_view.revision != tier_manager->copied_revision ||
                    uploads != tier_manager->copied_uploads || tier_manager->catalogue_hash == 0;
    struct esk_error error;
    if (!catalogue_view.leads) {
        /* These duties are the leader's. The calls only return the ESK_OK that they are given. */
        (void)esk_tier_record_duty(tier_manager->tier, ESK_TIER_DUTY_COPY_COMMITS, ESK_OK);
        (void)esk_tier_record_duty(tier_manager->tier, ESK_TIER_DUTY_CLEAR_TOPICS, ESK_OK);
        tier_manager->catalogue_hash = tier_manager->commits_hash = 0;
    } else if (is_used && is_time(tier_manager->tier, tier_manager->copied_ns, has_news)) {
        tier_manager->copied_uploads = uploads;
        if (eski_tier_manager_copy(tier_manager, &error) != ESK_OK) {
            esk_tier_report_failure(tier_manager->tier, &error);
        }
        eski_tier_manager_clear_deleted(tier_manager, &catalogue_view);
    }
    await_listing(tier_manager, &catalogue_view);
    eski_catalogue_view_fini(&catalogue_view);
}

static void end_round(struct esk_mail *mail) {
    struct eski_tier_manager *tier_manager = ESK_CONTAINER(mail, struct eski_tier_manager, round);
    tier_manager->is_round_out = false;
    eski_operation_end(tier_manager->shard0);
}

static void make_round(struct esk_mail *mail) {
    struct eski_tier_manager *tier_manager = ESK_CONTAINER(mail, struct eski_tier_manager, round);
    struct esk_error error;
    enum esk_err err = keep_claim(tier_manager, &error);
    if (err != ESK_OK && err != ESK_ERR_AGAIN) {
        esk_tier_report_failure(tier_manager->tier, &error);
    } else if (esk_tier_is_writable(tier_manager->tier)) {
        keep_copies(tier_manager);
    }
    eski_post(tier_manager->shard0, mail, end_round);
}

/* --- A shard's periodic poll of its tiered partitions --- */

/* Polls the topic's local partitions. Returns false if this loop iteration's budget ran out
 * first. */
static bool poll_topic(struct eski_tier_shard *tier_shard, const struct esk_topic *topic,
                       size_t *steps) {
    const struct esk_catalogue *catalogue = &tier_shard->shard->catalogue;
    struct esk_archiver_config config = {
        .cluster = catalogue->uuid,
        .owner.topic = topic->uuid,
        .is_adopted = catalogue->tier_state.phase == ESK_TIER_STATE_OWN,
    };
    bool has_row = esk_tier_state_find(&catalogue->tier_state, topic->uuid) != nullptr;
    uint32_t listed_count =
        has_row ? eski_listed_count(eski_listed_of(tier_shard->shard), topic->uuid) : 0;
    uint32_t count = has_row || topic->config.tiered ? topic->partition_count : 0;
    for (; ++*steps < STEPS_PER_ITERATION && tier_shard->partition < count;
         tier_shard->partition++) {
        struct esk_partition *partition =
            esk_log_shard_find(tier_shard->shard->owned->log,
                               esk_partition_group(&topic->groups, tier_shard->partition));
        if (partition != nullptr && !esk_partition_awaits_gap(partition)) {
            config.owner.partition = tier_shard->partition;
            config.is_listed = tier_shard->partition < listed_count;
            esk_tier_scheduler_poll(tier_shard->tier_scheduler, partition, topic->name, &config);
        }
    }
    return *steps < STEPS_PER_ITERATION;
}

static void poll_some(struct esk_mail *mail) {
    struct eski_tier_shard *tier_shard = ESK_CONTAINER(mail, struct eski_tier_shard, mail);
    struct esk_broker_shard *shard = tier_shard->shard;
    size_t steps = 0, next = tier_shard->position;
    for (void *topic; esk_map_next(&shard->catalogue.by_uuid, &next, nullptr, &topic);) {
        if (!poll_topic(tier_shard, topic, &steps)) {
            eski_post(shard, mail, poll_some);
            return;
        }
        tier_shard->position = next;
        tier_shard->partition = 0;
    }
    esk_tier_scheduler_end_round(tier_shard->tier_scheduler);
    eski_operation_end(shard);
    if (!shard->stopping) {
        esk_timer_start(shard->loop, &tier_shard->timer,
                        esk_loop_now_ns(shard->loop) +
                            esk_tier_tick_ns(shard->broker->tier_manager->tier));
    }
}

/* Starts a shard's periodic work: it polls its tiered partitions for uploads and deletions. Shard 0
 * also has the worker renew the cluster's claim on the store and upload the catalogue. */
static void begin_tick(struct esk_timer *timer) {
    struct eski_tier_shard *tier_shard = ESK_CONTAINER(timer, struct eski_tier_shard, timer);
    struct esk_broker_shard *shard = tier_shard->shard;
    struct eski_tier_manager *tier_manager = shard->broker->tier_manager;
    esk_broker_set_condition(shard->broker, ESK_CONDITION_STORE_FAILING,
                             esk_tier_is_failing(tier_manager->tier));
    /* A run that only converts the data directory still has the old cluster's id at first. */
    bool may_claim =
        !tier_manager->tier->options.is_rehearsal && !shard->broker->options.founds_new_cluster;
    if (shard == tier_manager->shard0 && may_claim && !tier_manager->is_round_out &&
        !esk_uuid_is_none(shard->catalogue.uuid.bytes)) {
        tier_manager->is_round_out = true;
        tier_manager->round.run = make_round;
        eski_operation_begin(shard);
        esk_post(tier_manager->worker, &tier_manager->round);
    }
    tier_shard->position = tier_shard->partition = 0;
    eski_operation_begin(shard);
    poll_some(&tier_shard->mail);
}

/* --- Starting and stopping tiered storage --- */

static struct eski_tier_manager *create_tier_manager(struct esk_broker_shard *shard0) {
    const struct esk_broker_options *options = &shard0->broker->options;
    struct eski_tier_manager *tier_manager = esk_alloc_zeroed(1, sizeof(*tier_manager));
    tier_manager->shard0 = shard0;
    tier_manager->listed_copies =
        esk_alloc_zeroed(shard0->broker->journal_count, sizeof(struct eski_listed_copy));
    tier_manager->tier = esk_tier_create(options->tier, options->platform, options->log);
    if (options->tier->is_rehearsal) {
        atomic_store(&tier_manager->tier->claim_state, ESK_TIER_REHEARSAL);
    }
    tier_manager->worker = esk_worker_create(options->platform, "tier manager", 1);
    tier_manager->query_workers = esk_worker_create(options->platform, "tier query", QUERY_WORKERS);
    tier_manager->reporter = esk_worker_create(options->platform, "tier reporter", 1);
    tier_manager->tier_shards =
        esk_alloc_zeroed(shard0->broker->journal_count, sizeof(struct eski_tier_shard));
    const struct esk_tier_metrics *tier = &tier_manager->tier->metrics;
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_UPLOADS_TOTAL, nullptr, &tier->uploads);
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_UPLOADED_BYTES_TOTAL, nullptr,
                    &tier->uploaded_bytes);
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_DOWNLOADED_BYTES_TOTAL, nullptr,
                    &tier->downloaded_bytes);
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_DELETIONS_TOTAL, nullptr, &tier->deletions);
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_ERRORS_TOTAL, nullptr, &tier->errors);
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_CACHE_BYTES, nullptr, &tier->cache_bytes);
    esk_metrics_add(shard0->metrics, ESK_METRIC_TIER_CLAIMED, nullptr, &tier->is_writable);
    return tier_manager;
}

void esk_broker_tier_prepare(struct esk_broker_shard *shard) {
    struct esk_broker *broker = shard->broker;
    if (broker->options.tier == nullptr) {
        return;
    }
    if (shard->index == 0) {
        broker->tier_manager = create_tier_manager(shard);
    }
    const struct esk_tier_scheduler_options options = {
        .tier = broker->tier_manager->tier,
        .cache_bytes = broker->budgets.tier_cache_bytes,
        .operations = &shard->operations,
        .metrics = shard->metrics,
    };
    broker->tier_manager->tier_shards[shard->index] = (struct eski_tier_shard){
        .shard = shard,
        .tier_scheduler = esk_tier_scheduler_create(shard->owned->log, &options),
        .timer.run = begin_tick};
}

void esk_broker_tier_start(struct esk_broker_shard *shard) {
    if (shard->broker->tier_manager != nullptr) {
        begin_tick(&shard->broker->tier_manager->tier_shards[shard->index].timer);
    }
    esk_broker_tier_warn_if_off(shard);
}

void esk_broker_tier_warn_if_off(struct esk_broker_shard *shard) {
    struct esk_broker *broker = shard->broker;
    if (shard->index == 0 && broker->options.tier == nullptr && !broker->has_missed_tier &&
        !broker->options.founds_new_cluster && shard->catalogue.tier_state.topic_count > 0) {
        broker->has_missed_tier = true;
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "tier-off",
                "topics use tiered storage, and this node runs without --tier: the partitions that "
                "it leads cannot upload or read remote data; restart it with the cluster's --tier",
                esk_field_u64("topics", shard->catalogue.tier_state.topic_count));
    }
}

void esk_broker_tier_stop(struct esk_broker_shard *shard) {
    struct eski_tier_manager *tier_manager = shard->broker->tier_manager;
    if (tier_manager != nullptr) {
        atomic_store(&tier_manager->tier->options.store->is_closing, true);
        esk_timer_stop(shard->loop, &tier_manager->tier_shards[shard->index].timer);
        esk_tier_scheduler_stop(tier_manager->tier_shards[shard->index].tier_scheduler);
    }
}

enum esk_err esk_broker_tier_check_stop(struct esk_broker *broker, struct esk_error *error) {
    struct eski_tier_manager *tier_manager = broker->tier_manager;
    if (tier_manager == nullptr || atomic_load(&tier_manager->tier->calls_out) == 0) {
        return ESK_OK;
    }
    uint64_t now_ns = esk_monotonic_ns(broker->options.platform);
    tier_manager->stopped_ns = tier_manager->stopped_ns != 0 ? tier_manager->stopped_ns : now_ns;
    return now_ns - tier_manager->stopped_ns < STOP_TIMEOUT_NS
               ? ESK_OK
               : esk_fail(error, ESK_ERR_COLD_STORAGE,
                          "tiered storage does not respond; the next start replays the rest from "
                          "the journal");
}

void esk_broker_tier_destroy(struct esk_broker *broker) {
    struct eski_tier_manager *tier_manager = broker->tier_manager;
    if (tier_manager == nullptr) {
        return;
    }
    esk_worker_destroy(broker->options.platform, tier_manager->worker);
    esk_worker_destroy(broker->options.platform, tier_manager->query_workers);
    esk_worker_destroy(broker->options.platform, tier_manager->reporter);
    esk_tier_destroy(tier_manager->tier);
    for (uint32_t i = 0; i < broker->journal_count; i++) {
        esk_tier_scheduler_destroy(tier_manager->tier_shards[i].tier_scheduler);
        free(atomic_load(&tier_manager->listed_copies[i].news));
        free(tier_manager->listed_copies[i].current);
    }
    free(tier_manager->listed_copies);
    free(atomic_load(&tier_manager->verified));
    free(tier_manager->tier_shards);
    esk_buffer_fini(&tier_manager->inquiry.earlier_claims);
    free(tier_manager);
}
