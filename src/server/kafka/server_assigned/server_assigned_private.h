/* SPDX-License-Identifier: Apache-2.0 */
/* Code shared by the consumer group and streams group handlers. Results are allocated in the call's
 * arena. */
#pragma once

#include "broker/groups/server_assigned.h"
#include "server/kafka/groups/translation_private.h"
#include "server/kafka/server_assigned/handlers.h"
#include "server/kafka/topics/topics_private.h"

/* --- heartbeats.c --- */

struct eski_heartbeat {
    struct esk_kafka_call *call;
    struct esk_server_assigned_operation operation;
    /* Builds the response and calls eski_heartbeat_answer, immediately or later. */
    void (*respond)(struct eski_heartbeat *heartbeat, struct eski_outcome outcome);
};
/* Creates a heartbeat from `member_call`, adding the connection's client id and host. */
struct eski_heartbeat *eski_heartbeat_create(struct esk_kafka_call *call, struct esk_slice group,
                                             const struct esk_server_assigned_call *member_call);
/* Checks the rules common to both heartbeat APIs; a violation gives INVALID_REQUEST. `needs_name`
 * requires a member id even on a join. */
struct eski_outcome eski_heartbeat_check(const struct eski_heartbeat *heartbeat, bool needs_name);
/* Sends the heartbeat to the coordinator, or responds immediately if `outcome` is an error. */
void eski_heartbeat_send(struct eski_heartbeat *heartbeat, struct eski_outcome outcome);
/* Returns the heartbeat interval for a member that remains in the group. */
int32_t eski_heartbeat_interval_ms(const struct eski_heartbeat *heartbeat,
                                   const struct esk_member_state *member_state);
bool eski_heartbeat_sends_assignment(const struct eski_heartbeat *heartbeat,
                                     const struct esk_member_state *member_state);
void eski_heartbeat_answer(struct eski_heartbeat *heartbeat, const void *response);

struct eski_outcome eski_kafka_group_outcome(struct esk_kafka_call *call, enum esk_err err,
                                             const struct esk_error *error);
struct eski_outcome eski_require_readable(struct esk_kafka_call *call, struct esk_slice topic);

/* --- partition_lists.c: partition sets as the protocol's per-topic lists --- */

struct eski_partition_list {
    struct esk_slice name; /* A topic name or subtopology id. */
    struct esk_kafka_uuid uuid;
    int32_t *partitions;
    int32_t count;
};
struct eski_partition_lists {
    struct eski_partition_list *items;
    int32_t count;
};
/* Splits a partition set by topic, omitting deleted topics and topics that the caller may not
 * read. */
struct eski_partition_lists eski_topic_partition_lists(struct esk_kafka_call *call,
                                                       const struct esk_topic_directory *directory,
                                                       struct esk_slice partition_set);
/* Splits a task set by subtopology. `role` is 0 for active tasks or ESK_TOPIC_STANDBY for standby
 * tasks. */
struct eski_partition_lists eski_task_partition_lists(struct esk_kafka_call *call,
                                                      struct esk_slice layout,
                                                      struct esk_slice partition_set,
                                                      uint64_t role);
/* Converts an encoded string list (groups/member_state.h) to an array. */
struct esk_slice *eski_texts_of(struct esk_kafka_call *call, struct esk_slice list, int32_t *count);

/* --- streams_topology.c --- */

struct eski_outcome
eski_topology_read(struct esk_kafka_call *call,
                   const struct esk_kafka_streams_group_heartbeat_request_topology *topology,
                   struct esk_slice *bytes);
/* Returns TOPIC_AUTHORIZATION_FAILED unless the caller may read every topic of the topology. */
struct eski_outcome eski_topology_require_readable(struct esk_kafka_call *call,
                                                   struct esk_slice rows);
/* Creates the topology's missing internal topics, with the checks of CreateTopics for this caller.
 * `done` receives the first error, if any. */
void eski_topology_create_topics(struct esk_kafka_call *call, struct esk_slice layout,
                                 void (*done)(void *context, struct eski_outcome refusal),
                                 void *context);

/* --- descriptions.c: describing a request's groups --- */

struct eski_description_ops {
    bool is_streams;
    size_t group_bytes;
    /* Fills in one group of the response. If `outcome` is an error, only the group name in
     * `operation` is valid. */
    void (*show)(struct esk_kafka_call *call, const struct esk_server_assigned_operation *operation,
                 struct eski_outcome outcome, void *group);
    void (*answer)(struct esk_kafka_call *call, const void *groups);
};
void eski_describe_each(struct esk_kafka_call *call, const struct eski_description_ops *ops,
                        const struct esk_slice *names, int32_t count);
