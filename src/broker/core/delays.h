/* SPDX-License-Identifier: Apache-2.0 */
/* The clock of delayed jobs (model/delayed_job.h), and the check that every protocol makes before
 * it stores one. Any thread may call the functions, and none blocks. */
#pragma once

#include "base/error.h"

#include <stdatomic.h>
#include <stdint.h>

#define ESK_FULL_TOPICS_MAX 256

struct esk_broker;
struct esk_broker_shard;
struct esk_topic_config;

/* A zeroed struct is valid. Only shard 0 writes it. */
struct esk_delay_state {
    /* The time that a majority of the nodes confirms (model/cluster_time.h), as distances from the
     * monotonic clock; 0 if there is none. */
    _Atomic int64_t earliest_ms, latest_ms;
    /* The topics that accept no delayed jobs until a time of the monotonic clock. */
    struct {
        _Atomic uint64_t topic;
        _Atomic int64_t until_ms;
    } full_topics[ESK_FULL_TOPICS_MAX];
    atomic_size_t full_topic_count;
};

/* Returns the time by which jobs become due. It is the system clock, unless a majority of the nodes
 * contradicts that. */
int64_t esk_delays_now_ms(const struct esk_broker_shard *shard);
/* Notes the time that a majority of the nodes confirms now, or 0 to trust the system clock. */
void esk_delays_set_agreed_time(struct esk_broker *broker, int64_t earliest_ms, int64_t latest_ms);

/* Checks a produce whose last job is due at latest_ms, which may be ESK_DELIVER_AT_INVALID. Returns
 * ESK_ERR_INVALID, or ESK_ERR_LIMIT if a queue has no memory for the topic's delayed jobs. */
enum esk_err esk_delays_check(const struct esk_broker_shard *shard, uint64_t topic,
                              const struct esk_topic_config *config, int64_t latest_ms,
                              struct esk_error *error);
/* Makes this node refuse the topic's delayed jobs for a few seconds. Call it in shard 0's loop. */
void esk_delays_refuse(struct esk_broker *broker, uint64_t topic);
