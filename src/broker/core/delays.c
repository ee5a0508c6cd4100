/* SPDX-License-Identifier: Apache-2.0 */
/* The agreed time is kept relative to the monotonic clock, so that a step of this node's system
 * clock is overruled at once, and not only after the next comparison. */
#include "broker/core/delays.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "model/delayed_job.h"
#include "observe/limits.h"

#include <inttypes.h>

#define CLOCK_NOISE_MS 1000 /* The readings of other nodes can be about this old. */
#define REFUSAL_MS 5000     /* A queue without memory repeats its refusal every second. */

static int64_t monotonic_ms(const struct esk_broker *broker) {
    return (int64_t)(esk_monotonic_ns(broker->options.platform) / ESK_NS_PER_MS);
}

int64_t esk_delays_now_ms(const struct esk_broker_shard *shard) {
    const struct esk_broker *broker = shard->broker;
    const int64_t wall_ms = esk_wall_ms(broker->options.platform);
    const int64_t earliest_ms = atomic_load(&broker->delays.earliest_ms);
    if (earliest_ms == 0) {
        return wall_ms;
    }
    const int64_t latest_ms = atomic_load(&broker->delays.latest_ms), now_ms = monotonic_ms(broker);
    if (wall_ms < now_ms + earliest_ms - CLOCK_NOISE_MS) {
        return now_ms + earliest_ms;
    }
    return wall_ms > now_ms + latest_ms + CLOCK_NOISE_MS ? now_ms + latest_ms : wall_ms;
}

void esk_delays_set_agreed_time(struct esk_broker *broker, int64_t earliest_ms, int64_t latest_ms) {
    const int64_t now_ms = monotonic_ms(broker);
    atomic_store(&broker->delays.latest_ms, latest_ms - now_ms);
    atomic_store(&broker->delays.earliest_ms, earliest_ms > 0 ? earliest_ms - now_ms : 0);
}

static bool is_full(const struct esk_broker *broker, uint64_t topic) {
    const struct esk_delay_state *state = &broker->delays;
    for (size_t i = 0; i < atomic_load(&state->full_topic_count); i++) {
        if (atomic_load(&state->full_topics[i].topic) == topic) {
            return atomic_load(&state->full_topics[i].until_ms) > monotonic_ms(broker);
        }
    }
    return false;
}

void esk_delays_refuse(struct esk_broker *broker, uint64_t topic) {
    struct esk_delay_state *state = &broker->delays;
    const size_t count = atomic_load(&state->full_topic_count);
    size_t at = 0, oldest = 0;
    for (; at < count && atomic_load(&state->full_topics[at].topic) != topic; at++) {
        if (atomic_load(&state->full_topics[at].until_ms) <
            atomic_load(&state->full_topics[oldest].until_ms)) {
            oldest = at;
        }
    }
    at = at < ESK_FULL_TOPICS_MAX ? at : oldest;
    atomic_store(&state->full_topics[at].topic, topic);
    atomic_store(&state->full_topics[at].until_ms, monotonic_ms(broker) + REFUSAL_MS);
    atomic_store(&state->full_topic_count, count + (at == count));
}

enum esk_err esk_delays_check(const struct esk_broker_shard *shard, uint64_t topic,
                              const struct esk_topic_config *config, int64_t latest_ms,
                              struct esk_error *error) {
    if (latest_ms == ESK_DELIVER_AT_INVALID) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the header " ESK_DELIVER_AT_HEADER " must have decimal digits that give "
                        "milliseconds since 1970, not seconds or a duration");
    }
    const int64_t delay_ms = latest_ms > 0 ? latest_ms - esk_delays_now_ms(shard) : 0;
    if (delay_ms <= 0) {
        return ESK_OK;
    }
    if (delay_ms > ESK_JOB_DELAY_MS_MAX + CLOCK_NOISE_MS) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a job is due in %" PRId64 " ms, but a delay can be at most %" PRId64
                        " ms, which is 366 days",
                        delay_ms, ESK_JOB_DELAY_MS_MAX);
    }
    if (is_full(shard->broker, topic)) {
        esk_limit_refuse(ESK_LIMIT_DELAYED_JOB_MEMORY);
        return esk_fail(error, ESK_ERR_LIMIT,
                        "a queue of this topic has no memory for more delayed jobs; let its "
                        "workers finish some, or raise --memory");
    }
    return esk_topic_config_check_delay(config, delay_ms, error);
}
