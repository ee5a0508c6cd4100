/* SPDX-License-Identifier: Apache-2.0 */
/* Topic lookups for the APIs that also serve the offsets view, __consumer_offsets. They run in the
 * call's loop. */
#pragma once

#include "broker/offsets/offsets_view.h"
#include "broker/topics/topics.h"
#include "server/kafka/protocol/call.h"

/* Returns false unless `name` stands for the offsets view. */
bool esk_kafka_find_offsets_view(const struct esk_kafka_call *call, struct esk_slice name,
                                 struct esk_topic_view *view);
/* Work like esk_broker_topic_find and esk_broker_topic_find_uuid, and also find the view. */
bool esk_kafka_find_topic(const struct esk_kafka_call *call, struct esk_slice name,
                          struct esk_topic_view *view);
bool esk_kafka_find_topic_uuid(const struct esk_kafka_call *call,
                               const uint8_t uuid[ESK_UUID_BYTES], struct esk_topic_view *view);

/* Returns ESK_ERR_FORBIDDEN if `topic` is the offsets view and no ACL with exactly that name allows
 * the operation. The view shows every group's commits, so grants, prefixes and "*" are not enough.
 * Returns ESK_OK for other topics, and for an admin key. `error` may be nullptr. */
enum esk_err esk_kafka_check_offsets_view(const struct esk_kafka_call *call,
                                          enum esk_acl_operation operation, struct esk_slice topic,
                                          struct esk_error *error);
/* Works like esk_kafka_authorize_topic, and also applies the check above. */
enum esk_err esk_kafka_authorize_topic_or_view(struct esk_kafka_call *call, struct esk_slice topic,
                                               struct esk_error *error);
