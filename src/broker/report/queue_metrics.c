/* SPDX-License-Identifier: Apache-2.0 */
/* The samples of one family must be adjacent in a scrape, so each family has its own buffer. */
#include "broker/report/queue_metrics_private.h"

#include "broker/queues/call.h"
#include "observe/exposition.h"

static const enum esk_metric families[ESKI_QUEUE_FAMILIES] = {
    ESK_METRIC_QUEUE_IN_FLIGHT_RECORDS,     ESK_METRIC_QUEUE_DELAYED_RECORDS,
    ESK_METRIC_QUEUE_ARCHIVING_RECORDS,     ESK_METRIC_QUEUE_DEAD_RECORDS_TOTAL,
    ESK_METRIC_QUEUE_REMOVED_RECORDS_TOTAL,
};

size_t eski_queue_metrics_add(struct eski_queue_metrics *metrics,
                              const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              const struct esk_consumer_group_state *state) {
    if (!state->is_queue) {
        return 0;
    }
    const struct esk_slice group = esk_consumer_group_name(state);
    const struct esk_queue_totals totals = esk_queue_totals_of(shard, caller, state);
    const uint64_t values[ESKI_QUEUE_FAMILIES] = {totals.held, totals.delayed, totals.archiving,
                                                  totals.dead, totals.removed};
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
