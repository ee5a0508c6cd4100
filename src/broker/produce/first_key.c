/* SPDX-License-Identifier: Apache-2.0 */
/* Holds back the first keys that HTTP and ES01 clients send to a topic, until the topic's
 * partitioner is settled (broker/metadata/adoption.h). The shard's later produces to that topic
 * wait behind them, and so keep their order. With one partition, the partitioner does not matter.
 */
#include "broker/metadata/adoption.h"
#include "broker/produce/produce_private.h"

#include <stdlib.h>

struct waiter {
    const struct eski_produce_job *job;
    struct esk_mail *resume;
    enum esk_err *err;
};

/* The waiting produces of one topic in one shard. */
struct eski_key_wait {
    struct eski_key_wait *next;
    struct esk_broker_shard *shard;
    uint64_t topic_id;
    struct esk_buffer waiters;
};

static struct eski_key_wait **find_wait(struct esk_broker_shard *shard, uint64_t topic_id) {
    struct eski_key_wait **place = &shard->key_waits;
    while (*place != nullptr && (*place)->topic_id != topic_id) {
        place = &(*place)->next;
    }
    return place;
}

static const struct esk_topic *topic_of(const struct eski_produce_job *job) {
    const struct esk_topic *topic = esk_catalogue_topic(&job->home->catalogue, job->groups.first);
    return topic != nullptr && !topic->deleted ? topic : nullptr;
}

static bool needs_settlement(const struct eski_produce_job *job) {
    if (!job->adopts_partitioner || !job->has_keys || job->partition_count == 1) {
        return false;
    }
    const struct esk_topic *topic = topic_of(job);
    return topic != nullptr && topic->config.adopts_partitioner;
}

bool eski_first_key_must_wait(const struct eski_produce_job *job) {
    return *find_wait(job->home, job->groups.first) != nullptr || needs_settlement(job);
}

bool esk_produce_may_be_misrouted(const struct esk_produce *produce) {
    const struct eski_produce_job *job = produce->job;
    return job != nullptr && job->adopts_partitioner && job->has_hashed_keys &&
           job->partition_count > 1;
}

bool eski_first_key_is_misrouted(const struct eski_produce_job *job) {
    const struct esk_topic *topic =
        esk_produce_may_be_misrouted(job->produce) ? topic_of(job) : nullptr;
    return topic != nullptr && topic->config.partitioner != job->partitioner;
}

static void resume_all(void *context, enum esk_err err) {
    struct eski_key_wait *wait = context;
    const struct waiter *waiters = (const void *)wait->waiters.data;
    *find_wait(wait->shard, wait->topic_id) = wait->next;
    for (size_t i = 0; i < wait->waiters.size / sizeof *waiters; i++) {
        if (err != ESK_OK && needs_settlement(waiters[i].job)) {
            struct esk_error *error = &waiters[i].job->produce->error;
            *waiters[i].err =
                err == ESK_ERR_NO_SPACE || err == ESK_ERR_AGAIN
                    ? eski_explain(ESK_ERR_NO_SPACE, error)
                    : esk_fail(error, ESK_ERR_UNAVAILABLE,
                               "the topic's first key needs a change of the cluster's metadata, "
                               "which has no majority; try again");
        }
        waiters[i].resume->run(waiters[i].resume);
    }
    esk_buffer_fini(&wait->waiters);
    free(wait);
}

void eski_first_key_wait(const struct eski_produce_job *job, struct esk_mail *resume,
                         enum esk_err *err) {
    struct eski_key_wait **place = find_wait(job->home, job->groups.first);
    if (*place == nullptr) {
        *place = esk_alloc(sizeof **place);
        **place = (struct eski_key_wait){.shard = job->home, .topic_id = job->groups.first};
        esk_adoption_settle(job->home, job->groups.first, job->partitioner, resume_all, *place);
    }
    esk_buffer_append(&(*place)->waiters, &(struct waiter){job, resume, err},
                      sizeof(struct waiter));
}
