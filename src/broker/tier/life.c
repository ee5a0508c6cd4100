/* SPDX-License-Identifier: Apache-2.0 */
/* Ticks. With each, a shard tends its partitions that use cold storage, and shard 0 sends the
 * archivist on a round. Every node keeps a claim; the catalogue's leader copies it and clears
 * deleted topics.
 */
#include "broker/tier/archivist_private.h"

#include "observe/exposition.h"

#include <stdlib.h>

#define CACHE_SHARE 8 /* of the memory budget */
#define STOP_PATIENCE_NS UINT64_C(15000000000)
#define INQUIRERS 2
#define STEPS_PER_TURN 256
#define PAUSE_TICKS 3           /* between two claims or copies, whatever calls for them */
#define INTERVALS_PER_CLAIM 120 /* an hour */

/* A shard's walk over its partitions. If topics come or go meanwhile, one may miss a tick. */
struct eski_tending {
    struct esk_broker_shard *shard;
    struct esk_upkeep *upkeep;
    struct esk_timer timer;
    struct esk_mail mail;
    size_t position; /* among the topics */
    uint32_t partition;
};

/* --- the archivist's round --- */

/* Whether it is time for what was last done then: soon if it is called for, else each interval. */
static bool is_time(const struct esk_tier *tier, uint64_t last_ns, bool is_called_for) {
    uint64_t passed_ns = esk_monotonic_ns(tier->platform) - last_ns;
    return last_ns == 0 || passed_ns >= tier->options.interval_ms * ESK_TIER_NS_PER_MS ||
           (is_called_for && passed_ns >= PAUSE_TICKS * esk_tier_tick_ns(tier));
}

/* One node makes a cluster's first claim. The others must find it, or have another store. */
static bool awaits_first_claim(struct eski_archivist *archivist) {
    struct eski_facts facts = eski_archivist_facts(archivist);
    bool awaits = !facts.has_claimed && !facts.leads;
    eski_facts_fini(&facts);
    return awaits;
}

static enum esk_err keep_claim(struct eski_archivist *archivist, struct esk_error *error) {
    const struct esk_tier *tier = archivist->tier;
    uint64_t age_ns = esk_monotonic_ns(tier->platform) - atomic_load(&tier->claimed_ns);
    bool renews = !esk_tier_is_writable(tier) || atomic_load(&tier->wants_claim) ||
                  age_ns / ESK_TIER_NS_PER_MS >= INTERVALS_PER_CLAIM * tier->options.interval_ms;
    return is_time(tier, archivist->checked_ns, renews) && !awaits_first_claim(archivist)
               ? eski_archivist_claim(archivist, renews ? ESKI_CLAIM_RENEW : ESKI_CLAIM_CHECK,
                                      error)
               : ESK_OK;
}

static enum esk_err keep_copies(struct eski_archivist *archivist, struct esk_error *error) {
    struct eski_facts facts = eski_archivist_facts(archivist);
    uint64_t uploads = esk_counter_get(&archivist->tier->metrics.uploads);
    bool is_used = facts.archive.topic_count + facts.due_rows.size > 0 || archivist->copied_ns > 0;
    bool has_news = facts.revision != archivist->copied_revision ||
                    uploads != archivist->copied_uploads || archivist->catalogue_hash == 0;
    enum esk_err err = ESK_OK;
    if (!facts.leads) {
        archivist->catalogue_hash = archivist->commits_hash = 0;
    } else if (is_used && facts.archive.phase != ESK_ARCHIVE_RESTORING &&
               is_time(archivist->tier, archivist->copied_ns, has_news)) {
        archivist->copied_uploads = uploads;
        err = eski_archivist_copy(archivist, error);
        err = err == ESK_OK ? eski_archivist_clear_deleted(archivist, &facts, error) : err;
    }
    eski_facts_fini(&facts);
    return err;
}

static void end_round(struct esk_mail *mail) {
    struct eski_archivist *archivist = ESK_CONTAINER(mail, struct eski_archivist, round);
    archivist->is_round_out = false;
    eski_operation_end(archivist->zero);
}

static void make_round(struct esk_mail *mail) {
    struct eski_archivist *archivist = ESK_CONTAINER(mail, struct eski_archivist, round);
    struct esk_error error;
    enum esk_err err = keep_claim(archivist, &error);
    if (err == ESK_OK && esk_tier_is_writable(archivist->tier)) {
        err = keep_copies(archivist, &error);
    }
    if (err != ESK_OK) {
        esk_tier_complain(archivist->tier, &error);
    }
    eski_post(archivist->zero, mail, end_round);
}

/* --- a shard's tick --- */

/* false: the turn is over before the topic is. */
static bool tend_topic(struct eski_tending *tending, const struct esk_topic *topic, size_t *steps) {
    const struct esk_catalogue *catalogue = &tending->shard->catalogue;
    struct esk_upkeep_orders orders = {
        .cluster = catalogue->uuid,
        .owner.topic = topic->uuid,
        .is_listed = esk_archive_find(&catalogue->archive, topic->uuid) != NULL,
        .is_adopted = catalogue->archive.phase == ESK_ARCHIVE_OWN,
    };
    uint32_t count = orders.is_listed || topic->config.tiered ? topic->partition_count : 0;
    for (; ++*steps < STEPS_PER_TURN && tending->partition < count; tending->partition++) {
        struct esk_partition *partition = esk_shard_find(
            tending->shard->log, esk_partition_group(&topic->groups, tending->partition));
        if (partition != NULL) {
            orders.owner.partition = tending->partition;
            esk_upkeep_tend(tending->upkeep, partition, topic->name, &orders);
        }
    }
    return *steps < STEPS_PER_TURN;
}

static void tend_some(struct esk_mail *mail) {
    struct eski_tending *tending = ESK_CONTAINER(mail, struct eski_tending, mail);
    struct esk_broker_shard *shard = tending->shard;
    size_t steps = 0, next = tending->position;
    for (void *topic; shard->catalogue.archive.phase != ESK_ARCHIVE_RESTORING &&
                      esk_map_next(&shard->catalogue.by_uuid, &next, NULL, &topic);) {
        if (!tend_topic(tending, topic, &steps)) {
            eski_post(shard, mail, tend_some);
            return;
        }
        tending->position = next;
        tending->partition = 0;
    }
    esk_upkeep_end_round(tending->upkeep);
    eski_operation_end(shard);
    if (!shard->stopping) {
        esk_timer_start(shard->loop, &tending->timer,
                        esk_loop_now_ns(shard->loop) +
                            esk_tier_tick_ns(shard->broker->archivist->tier));
    }
}

static void begin_tick(struct esk_timer *timer) {
    struct eski_tending *tending = ESK_CONTAINER(timer, struct eski_tending, timer);
    struct esk_broker_shard *shard = tending->shard;
    struct eski_archivist *archivist = shard->broker->archivist;
    if (shard == archivist->zero && !archivist->is_round_out &&
        !esk_uuid_is_none(shard->catalogue.uuid.bytes)) {
        archivist->is_round_out = true;
        archivist->round.run = make_round;
        eski_operation_begin(shard);
        esk_post(archivist->worker, &archivist->round);
    }
    tending->position = tending->partition = 0;
    eski_operation_begin(shard);
    tend_some(&tending->mail);
}

/* --- life --- */

static struct eski_archivist *create_archivist(struct esk_broker_shard *zero) {
    const struct esk_broker_options *options = &zero->broker->options;
    struct eski_archivist *archivist = esk_alloc_zeroed(1, sizeof(*archivist));
    archivist->zero = zero;
    archivist->tier = esk_tier_create(options->tier, options->platform, options->log);
    archivist->worker = esk_worker_create(options->platform, "archivist", 1);
    archivist->inquirers = esk_worker_create(options->platform, "tier inquirer", INQUIRERS);
    archivist->reporter = esk_worker_create(options->platform, "tier reporter", 1);
    archivist->tendings = esk_alloc_zeroed(zero->broker->shard_count, sizeof(struct eski_tending));
    const struct esk_tier_metrics *tier = &archivist->tier->metrics;
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_UPLOADS_TOTAL, NULL, &tier->uploads);
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_UPLOADED_BYTES_TOTAL, NULL,
                    &tier->uploaded_bytes);
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_DOWNLOADED_BYTES_TOTAL, NULL,
                    &tier->downloaded_bytes);
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_DELETIONS_TOTAL, NULL, &tier->deletions);
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_ERRORS_TOTAL, NULL, &tier->errors);
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_CACHE_BYTES, NULL, &tier->cache_bytes);
    esk_metrics_add(zero->metrics, ESK_METRIC_TIER_CLAIMED, NULL, &tier->is_writable);
    return archivist;
}

void esk_broker_tier_prepare(struct esk_broker_shard *shard) {
    struct esk_broker *broker = shard->broker;
    if (broker->options.tier == NULL) {
        return;
    }
    if (shard->index == 0) {
        broker->archivist = create_archivist(shard);
    }
    const struct esk_upkeep_options options = {
        .tier = broker->archivist->tier,
        .cache_bytes = broker->options.memory_bytes / CACHE_SHARE / broker->shard_count,
        .operations = &shard->operations,
        .metrics = shard->metrics,
    };
    broker->archivist->tendings[shard->index] = (struct eski_tending){
        .shard = shard, .upkeep = esk_upkeep_create(shard->log, &options), .timer.run = begin_tick};
}

void esk_broker_tier_start(struct esk_broker_shard *shard) {
    if (shard->broker->archivist != NULL) {
        begin_tick(&shard->broker->archivist->tendings[shard->index].timer);
    }
    esk_broker_tier_warn_if_off(shard);
}

void esk_broker_tier_warn_if_off(struct esk_broker_shard *shard) {
    struct esk_broker *broker = shard->broker;
    if (shard->index == 0 && broker->options.tier == NULL && !broker->has_missed_tier &&
        shard->catalogue.archive.topic_count > 0) {
        broker->has_missed_tier = true;
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "tier-off",
                "topics use cold storage, and this node runs without --tier: the partitions that "
                "it leads have no uploads and no cold reads",
                esk_field_u64("topics", shard->catalogue.archive.topic_count));
    }
}

void esk_broker_tier_stop(struct esk_broker_shard *shard) {
    struct eski_archivist *archivist = shard->broker->archivist;
    if (archivist != NULL) {
        atomic_store(&archivist->tier->options.store->is_closing, true);
        esk_timer_stop(shard->loop, &archivist->tendings[shard->index].timer);
        esk_upkeep_stop(archivist->tendings[shard->index].upkeep);
    }
}

enum esk_err esk_broker_tier_check_stop(struct esk_broker *broker, struct esk_error *error) {
    struct eski_archivist *archivist = broker->archivist;
    if (archivist == NULL || atomic_load(&archivist->tier->calls_out) == 0) {
        return ESK_OK;
    }
    uint64_t now_ns = esk_monotonic_ns(broker->options.platform);
    archivist->stopped_ns = archivist->stopped_ns != 0 ? archivist->stopped_ns : now_ns;
    return now_ns - archivist->stopped_ns < STOP_PATIENCE_NS
               ? ESK_OK
               : esk_fail(error, ESK_ERR_COLD_STORAGE,
                          "cold storage hangs: the next start takes the rest from the journal");
}

void esk_broker_tier_destroy(struct esk_broker *broker) {
    struct eski_archivist *archivist = broker->archivist;
    if (archivist == NULL) {
        return;
    }
    esk_worker_destroy(broker->options.platform, archivist->worker);
    esk_worker_destroy(broker->options.platform, archivist->inquirers);
    esk_worker_destroy(broker->options.platform, archivist->reporter);
    esk_tier_destroy(archivist->tier);
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        esk_upkeep_destroy(archivist->tendings[i].upkeep);
    }
    free(archivist->tendings);
    free(archivist);
}
