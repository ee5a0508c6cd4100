/* SPDX-License-Identifier: Apache-2.0 */
/* What the routes share that can respond although some partitions of a topic are unavailable. */
#include "base/min_max.h"
#include "broker/report/health.h"
#include "server/http/calls/api_topics.h"
#include "server/http/calls/calls_private.h"

void eski_topic_faults_add(struct eski_topic_faults *faults, uint32_t partition,
                           enum esk_partition_condition condition, bool is_unreadable,
                           bool is_unconfirmed) {
    faults->worst = ESK_MAX(faults->worst, condition);
    if (is_unreadable || is_unconfirmed) {
        esk_buffer_append(is_unreadable ? &faults->unreadable : &faults->unconfirmed, &partition,
                          sizeof partition);
    }
    if (esk_condition_is_unwritable(condition)) {
        esk_buffer_append(&faults->unwritable, &partition, sizeof partition);
    }
}

struct esk_output_topic_faults eski_topic_faults_output(const struct eski_topic_faults *faults) {
    const bool has_unwritable = faults->unwritable.size > 0;
    return (struct esk_output_topic_faults){
        .unavailable_partitions = eski_partitions(&faults->unreadable),
        .unconfirmed_partitions = eski_partitions(&faults->unconfirmed),
        .unwritable_partitions = eski_partitions(&faults->unwritable),
        .condition =
            esk_text(has_unwritable ? esk_partition_condition_name(faults->worst) : nullptr),
    };
}

void eski_topic_faults_fini(struct eski_topic_faults *faults) {
    esk_buffer_fini(&faults->unreadable);
    esk_buffer_fini(&faults->unconfirmed);
    esk_buffer_fini(&faults->unwritable);
}

void eski_note_unconfirmed(struct esk_request *request, struct esk_slice topic, int64_t partition) {
    request->response.is_unconfirmed |=
        esk_broker_topic_is_unconfirmed(request->broker, topic, partition);
}
