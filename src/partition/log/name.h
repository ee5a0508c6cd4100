/* SPDX-License-Identifier: Apache-2.0 */
/* Names a Raft group in users' terms, for log lines and errors. Call it in the shard's loop. */
#pragma once

#include "partition/log/log.h"

struct eski_partition_name {
    const char *topic; /* Borrowed until the next loop iteration. */
    uint32_t partition;
};

/* Looks the name up by passing `context` to the shard's topic_of. */
static inline struct eski_partition_name eski_partition_name_in(const struct esk_log_shard *shard,
                                                                void *context, uint64_t group_id) {
    const struct esk_log_shard_options *options = &shard->options;
    struct eski_partition_name name = {0};
    if (options->topic_of != nullptr) {
        name.topic = options->topic_of(context, group_id, &name.partition);
    }
    return name.topic != nullptr ? name : (struct eski_partition_name){"(unknown)", 0};
}

static inline struct eski_partition_name eski_partition_name(const struct esk_log_shard *shard,
                                                             uint64_t group_id) {
    return eski_partition_name_in(shard, shard->options.peers_context, group_id);
}

static inline const char *eski_node_name(const struct esk_log_shard *shard, uint32_t node) {
    return shard->options.node_name_of != nullptr
               ? shard->options.node_name_of(shard->options.peers_context, node)
               : "";
}
