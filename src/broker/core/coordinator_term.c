/* SPDX-License-Identifier: Apache-2.0 */
/* A coordinator term is tied to one Raft term of its partition, and each check queries the
 * partition. Coordinators are notified of a term's end from a timer, never from inside the
 * partition's own work. */
#include "broker/core/coordinator_term.h"
#include "partition/replicas.h"

#include "broker/core/broker_private.h"

#define COORDINATORS_MAX 8
#define ENDING_POLL_NS 2000000

enum term_state { TERM_NONE, TERM_ACTIVE, TERM_ENDING };

struct eski_coordinator_terms {
    struct esk_broker_shard *shard; /* nullptr until the shard serves. */
    const struct esk_coordinator_ops *coordinators[COORDINATORS_MAX];
    size_t coordinator_count;
    struct esk_timer timer;
    struct term {
        enum term_state state;
        int32_t epoch;
    } of[]; /* Indexed by offset partition. */
};

void esk_coordinator_register(struct esk_broker *broker,
                              const struct esk_coordinator_ops *coordinator_ops) {
    size_t bytes = sizeof(struct eski_coordinator_terms) +
                   broker->options.offset_partitions * sizeof(struct term);
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        if (owned->coordinator_terms == nullptr) {
            owned->coordinator_terms = esk_alloc_zeroed(1, bytes);
        }
        struct eski_coordinator_terms *coordinator_terms = owned->coordinator_terms;
        size_t at = 0;
        while (at < coordinator_terms->coordinator_count &&
               coordinator_terms->coordinators[at] != coordinator_ops) {
            at++;
        }
        ESK_ASSERT(at < COORDINATORS_MAX);
        coordinator_terms->coordinators[at] = coordinator_ops;
        coordinator_terms->coordinator_count += at == coordinator_terms->coordinator_count;
    }
}

static struct esk_partition *log_of(const struct esk_broker_shard *shard, uint32_t partition) {
    return esk_log_shard_find(shard->owned->log, ESK_FIRST_OFFSET_GROUP + partition);
}

/* Returns the leader epoch, or -1 if this shard does not lead the partition. */
static int32_t led_epoch(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_partition *log = log_of(shard, partition);
    return log != nullptr && esk_partition_leads(log) ? esk_partition_leader_epoch(log) : -1;
}

bool esk_coordinator_term_is_active(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct term *term = &shard->owned->coordinator_terms->of[partition];
    return term->state == TERM_ACTIVE && term->epoch == led_epoch(shard, partition);
}

static void refuse_submit(struct esk_mail *mail) {
    struct esk_submit *submit = ESK_CONTAINER(mail, struct esk_submit, mail);
    submit->done(submit, ESK_ERR_NOT_LEADER);
}

void esk_coordinator_term_submit(struct esk_broker_shard *shard, uint32_t partition,
                                 struct esk_submit *submit) {
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    if (esk_coordinator_term_is_active(shard, partition)) {
        esk_partition_submit(log_of(shard, partition), submit);
        return;
    }
    esk_block_release(submit->block);
    submit->block = nullptr;
    eski_post(shard, &submit->mail, refuse_submit);
}

int64_t esk_coordinator_term_time_ms(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_partition *log = log_of(shard, partition);
    return log == nullptr ? 0 : esk_partition_time_ms(log);
}

static void update_term(struct eski_coordinator_terms *coordinator_terms, uint32_t partition) {
    struct esk_broker_shard *shard = coordinator_terms->shard;
    struct term *term = &coordinator_terms->of[partition];
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    if (term->state != TERM_NONE && !esk_coordinator_term_is_active(shard, partition)) {
        bool is_over = true;
        term->state = TERM_ENDING;
        for (size_t i = 0; i < coordinator_terms->coordinator_count; i++) {
            is_over &= coordinator_terms->coordinators[i]->end(shard, partition);
        }
        if (!is_over) {
            esk_timer_start(shard->loop, &coordinator_terms->timer,
                            esk_loop_now_ns(shard->loop) + ENDING_POLL_NS);
            return;
        }
        term->state = TERM_NONE;
    }
    if (term->state == TERM_NONE && led_epoch(shard, partition) >= 0) {
        *term = (struct term){TERM_ACTIVE, led_epoch(shard, partition)};
        for (size_t i = 0; i < coordinator_terms->coordinator_count; i++) {
            coordinator_terms->coordinators[i]->begin(shard, partition);
        }
    }
}

static void review_all(struct esk_timer *timer) {
    struct eski_coordinator_terms *coordinator_terms =
        ESK_CONTAINER(timer, struct eski_coordinator_terms, timer);
    for (uint32_t i = 0; i < coordinator_terms->shard->broker->options.offset_partitions; i++) {
        update_term(coordinator_terms, i);
    }
}

void esk_coordinator_terms_start(struct esk_broker_shard *shard) {
    shard->owned->coordinator_terms->shard = shard;
    shard->owned->coordinator_terms->timer.run = review_all;
    review_all(&shard->owned->coordinator_terms->timer);
}

void esk_coordinator_terms_update(struct esk_broker_shard *shard) {
    if (shard->owned->coordinator_terms->shard != nullptr && !shard->stopping) {
        esk_timer_start(shard->loop, &shard->owned->coordinator_terms->timer,
                        esk_loop_now_ns(shard->loop));
    }
}

void esk_coordinator_terms_stop(struct esk_broker_shard *shard) {
    esk_timer_stop(shard->loop, &shard->owned->coordinator_terms->timer);
}
