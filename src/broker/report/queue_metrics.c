/* SPDX-License-Identifier: Apache-2.0 */
/* The samples of one family must be adjacent in a scrape, so each family has its own buffer. */
#include "broker/report/queue_metrics_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/groups/signs.h"
#include "broker/queues/call.h"
#include "observe/exposition.h"

static const enum esk_metric families[ESKI_QUEUE_FAMILIES] = {
    ESK_METRIC_QUEUE_IN_FLIGHT_RECORDS,      ESK_METRIC_QUEUE_DELAYED_RECORDS,
    ESK_METRIC_QUEUE_ARCHIVING_RECORDS,      ESK_METRIC_QUEUE_DEAD_RECORDS_TOTAL,
    ESK_METRIC_QUEUE_REMOVED_RECORDS_TOTAL,  ESK_METRIC_QUEUE_ACCEPTED_RECORDS_TOTAL,
    ESK_METRIC_QUEUE_RELEASED_RECORDS_TOTAL,
};

size_t eski_queue_metrics_add(struct eski_queue_metrics *metrics,
                              const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              const struct esk_consumer_group_state *state) {
    if (!state->is_queue) {
        return 0;
    }
    const struct esk_slice group = esk_consumer_group_name(state);
    const struct esk_queue_totals totals = esk_queue_totals_of(shard, caller, state);
    const uint64_t values[ESKI_QUEUE_FAMILIES] = {totals.held,    totals.delayed, totals.archiving,
                                                  totals.dead,    totals.removed, totals.accepted,
                                                  totals.released};
    struct esk_buffer labels = {0};
    esk_metrics_labels(&labels, families[0], &group);
    for (size_t i = 0; i < ESKI_QUEUE_FAMILIES; i++) {
        esk_metrics_sample(&metrics->samples[i], families[i], esk_buffer_slice(&labels), values[i]);
    }
    esk_buffer_fini(&labels);
    return state->windows.count;
}

void eski_queue_metrics_finish(struct eski_queue_metrics *metrics, struct esk_buffer *out) {
    for (size_t i = 0; i < ESKI_QUEUE_FAMILIES; i++) {
        esk_metrics_family(out, families[i]);
        esk_buffer_append(out, metrics->samples[i].data, metrics->samples[i].size);
        esk_buffer_fini(&metrics->samples[i]);
    }
}

struct eski_queue_backlog eski_queue_backlog_of(const struct esk_broker_shard *shard,
                                                const struct esk_consumer_group_state *state,
                                                uint64_t topic, uint32_t partition) {
    struct esk_partition_signs signs = {0};
    (void)esk_queue_signs_of(shard, state, topic, partition, &signs);
    return (struct eski_queue_backlog){signs.has_delays, signs.next_offset, signs.due_age_ms,
                                       signs.available, signs.skipped_ahead};
}

uint64_t eski_backlog_waiting(const struct eski_queue_backlog *backlog,
                              const struct esk_offset_query *bounds, const struct esk_lag *lag) {
    const uint64_t undelivered =
        (uint64_t)ESK_MAX(esk_partition_lag(bounds, backlog->next_offset, 0).records, 0);
    const uint64_t waiting =
        backlog->available + undelivered - ESK_MIN(undelivered, backlog->skipped_ahead);
    return ESK_MIN(waiting, (uint64_t)ESK_MAX(lag->records, 0));
}

uint64_t eski_backlog_age_ns(const struct eski_queue_backlog *backlog,
                             const struct esk_offset_query *bounds, const struct esk_lag *lag) {
    uint64_t age_ms = (uint64_t)lag->age_ms;
    if (backlog->has_delays) {
        age_ms = ESK_MAX((uint64_t)esk_partition_lag(bounds, backlog->next_offset, 0).age_ms,
                         ESK_MIN(backlog->due_age_ms, age_ms));
    }
    return age_ms * ESK_NS_PER_MS;
}
