/* SPDX-License-Identifier: Apache-2.0 */
/* Logs the topics whose max.message.bytes this node cannot honour. Kafka's admin responses have no
 * place for a warning, and each node may have other options. */
#include "broker/core/broker_private.h"
#include "broker/core/size_limits.h"
#include "broker/topics/topics_private.h"

#include <stdlib.h>

#define LOGGED_TOPICS_MAX 10

bool eski_topic_warn_of_size(const struct esk_broker_shard *shard, const struct esk_topic *topic) {
    struct esk_error warning;
    if (topic == nullptr || !esk_topic_size_is_unreachable(shard, &topic->config, &warning)) {
        return false;
    }
    ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "message-size-unreachable", warning.text,
            esk_field_text("topic", topic->name));
    return true;
}

void eski_topics_warn_of_sizes(const struct esk_broker_shard *shard) {
    size_t count;
    const struct esk_topic **topics = esk_catalogue_sorted(&shard->catalogue, &count);
    for (size_t i = 0, logged = 0; i < count && logged < LOGGED_TOPICS_MAX; i++) {
        logged += eski_topic_warn_of_size(shard, topics[i]);
    }
    free(topics);
}
