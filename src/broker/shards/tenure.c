/* SPDX-License-Identifier: Apache-2.0 */
/* A tenure belongs to one term of its partition. Whether it holds is asked of the partition each
 * time; tenants hear of its end in a turn of their own, never from inside the partition's work. */
#include "broker/shards/tenure.h"
#include "partition/replicas.h"

#include "broker/shards/broker_private.h"

#define TENANTS_MAX 8
#define ENDING_POLL_NS 2000000

enum tenure_state { TENURE_NONE, TENURE_HELD, TENURE_ENDING };

struct eski_tenures {
    struct esk_broker_shard *shard; /* NULL until it serves */
    const struct esk_tenant *tenants[TENANTS_MAX];
    size_t tenant_count;
    struct esk_timer timer;
    struct tenure {
        enum tenure_state state;
        int32_t epoch;
    } of[]; /* by offset partition */
};

void esk_tenant_register(struct esk_broker *broker, const struct esk_tenant *tenant) {
    size_t bytes =
        sizeof(struct eski_tenures) + broker->options.offset_partitions * sizeof(struct tenure);
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        if (broker->shards[i].tenures == NULL) {
            broker->shards[i].tenures = esk_alloc_zeroed(1, bytes);
        }
        struct eski_tenures *tenures = broker->shards[i].tenures;
        size_t at = 0;
        while (at < tenures->tenant_count && tenures->tenants[at] != tenant) {
            at++;
        }
        ESK_ASSERT(at < TENANTS_MAX);
        tenures->tenants[at] = tenant;
        tenures->tenant_count += at == tenures->tenant_count;
    }
}

static struct esk_partition *log_of(const struct esk_broker_shard *shard, uint32_t partition) {
    return esk_shard_find(shard->log, ESK_FIRST_OFFSET_GROUP + partition);
}

/* -1: it does not lead. */
static int32_t led_epoch(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_partition *log = log_of(shard, partition);
    return log != NULL && esk_partition_leads(log) ? esk_partition_leader_epoch(log) : -1;
}

bool esk_tenure_holds(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct tenure *tenure = &shard->tenures->of[partition];
    return tenure->state == TENURE_HELD && tenure->epoch == led_epoch(shard, partition);
}

static void refuse_submit(struct esk_mail *mail) {
    struct esk_submit *submit = ESK_CONTAINER(mail, struct esk_submit, mail);
    submit->done(submit, ESK_ERR_NOT_LEADER);
}

void esk_tenure_submit(struct esk_broker_shard *shard, uint32_t partition,
                       struct esk_submit *submit) {
    if (esk_tenure_holds(shard, partition)) {
        esk_partition_submit(log_of(shard, partition), submit);
        return;
    }
    esk_block_release(submit->block);
    submit->block = NULL;
    eski_post(shard, &submit->mail, refuse_submit);
}

int64_t esk_tenure_time_ms(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_partition *log = log_of(shard, partition);
    return log == NULL ? 0 : esk_partition_time_ms(log);
}

static void review_tenure(struct eski_tenures *tenures, uint32_t partition) {
    struct esk_broker_shard *shard = tenures->shard;
    struct tenure *tenure = &tenures->of[partition];
    if (tenure->state != TENURE_NONE && !esk_tenure_holds(shard, partition)) {
        bool is_over = true;
        tenure->state = TENURE_ENDING;
        for (size_t i = 0; i < tenures->tenant_count; i++) {
            is_over &= tenures->tenants[i]->end(shard, partition);
        }
        if (!is_over) {
            esk_timer_start(shard->loop, &tenures->timer,
                            esk_loop_now_ns(shard->loop) + ENDING_POLL_NS);
            return;
        }
        tenure->state = TENURE_NONE;
    }
    if (tenure->state == TENURE_NONE && led_epoch(shard, partition) >= 0) {
        *tenure = (struct tenure){TENURE_HELD, led_epoch(shard, partition)};
        for (size_t i = 0; i < tenures->tenant_count; i++) {
            tenures->tenants[i]->begin(shard, partition);
        }
    }
}

static void review_all(struct esk_timer *timer) {
    struct eski_tenures *tenures = ESK_CONTAINER(timer, struct eski_tenures, timer);
    for (uint32_t i = 0; i < tenures->shard->broker->options.offset_partitions; i++) {
        review_tenure(tenures, i);
    }
}

void esk_tenures_start(struct esk_broker_shard *shard) {
    shard->tenures->shard = shard;
    shard->tenures->timer.run = review_all;
    review_all(&shard->tenures->timer);
}

void esk_tenures_review(struct esk_broker_shard *shard) {
    if (shard->tenures->shard != NULL && !shard->stopping) {
        esk_timer_start(shard->loop, &shard->tenures->timer, esk_loop_now_ns(shard->loop));
    }
}

void esk_tenures_stop(struct esk_broker_shard *shard) {
    esk_timer_stop(shard->loop, &shard->tenures->timer);
}
