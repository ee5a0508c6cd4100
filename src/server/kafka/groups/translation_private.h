/* SPDX-License-Identifier: Apache-2.0 */
/* Conversions between the broker's group types and errors and Kafka's, shared by the handlers. */
#pragma once

#include "base/list.h"
#include "broker/groups/request.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/protocol/reads.h"

#define ESKI_TOPIC_IDS_VERSION 10 /* First OffsetCommit and OffsetFetch version with topic ids. */

static inline struct esk_slice eski_never_null(struct esk_slice text) {
    return text.data != nullptr ? text : esk_slice("", 0);
}

/* Returns a request that carries the decision about the operation that the API needs on the group.
 * If that is a refusal, the group counts as foreign, and the request fails with ESK_ERR_FORBIDDEN.
 */
struct esk_group_request
eski_kafka_group_request(struct esk_kafka_call *call, struct esk_slice group,
                         void (*done)(struct esk_group_request *request, enum esk_err err));
/* The same for the group that the read names. */
struct esk_group_request eski_kafka_group_read(const struct esk_kafka_read *read,
                                               void (*done)(struct esk_group_request *request,
                                                            enum esk_err err));
#define ESKI_GROUP_REFUSED                                                                         \
    "the group belongs to another key or user, or the ACLs do not allow its use"
/* Returns the Kafka error for the result of a group operation, and counts a failure in the metrics.
 * `error` may be nullptr. */
int16_t eski_kafka_group_code(struct esk_kafka_call *call, enum esk_err err,
                              const struct esk_error *error);
/* Checks that the caller may read or change a topic's committed offsets. Returns NONE,
 * UNKNOWN_TOPIC_ID or TOPIC_AUTHORIZATION_FAILED. In versions with topic ids, `id` is not nullptr
 * and *name is set to the topic's name. */
int16_t eski_kafka_commit_topic(struct esk_kafka_call *call, const struct esk_kafka_uuid *id,
                                struct esk_slice *name);

#define ESKI_OPERATIONS_NOT_ASKED INT32_MIN
/* Returns the caller's authorized operations (KIP-430) on a group. */
int32_t eski_kafka_group_operations(const struct esk_kafka_call *call, struct esk_slice group);

extern const char *const eski_kafka_group_state_names[]; /* Indexed by enum esk_group_phase. */

/* Returns the caller's rules for topics, encoded for ESK_ATTRIBUTE_READABLE, in the
 * call's arena. */
struct esk_slice eski_kafka_readable(struct esk_kafka_call *call);
