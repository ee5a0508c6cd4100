/* SPDX-License-Identifier: Apache-2.0 */
/* Warnings about stored settings that begin to take effect when the feature level rises. */
#include "broker/cluster/registration_private.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

#include <stdlib.h>

void eski_warn_of_upgrade(const struct esk_broker_shard *shard0) {
    if (esk_broker_has_level(shard0->broker, ESK_LEVEL_REPAIR)) {
        return;
    }
    size_t count;
    const struct esk_topic **topics = esk_catalogue_sorted(&shard0->catalogue, &count);
    for (size_t i = 0; i < count; i++) {
        uint32_t voters = esk_broker_voters(shard0, topics[i]->topic_id).count;
        if (esk_min_in_sync_above_majority(&topics[i]->config, voters) > 0) {
            ESK_LOG(shard0->broker->options.log, ESK_LOG_WARN, "min-insync-takes-effect",
                    "min.insync.replicas of this topic is above the majority of its replicas. It "
                    "was ignored so far; once all nodes are upgraded, produces with acks=all are "
                    "refused while fewer replicas are in sync, also during a restart",
                    esk_field_text("topic", topics[i]->name),
                    esk_field_i64("min_insync_replicas", topics[i]->config.min_insync_replicas),
                    esk_field_u64("majority", voters / 2 + 1));
        }
    }
    free(topics);
}
