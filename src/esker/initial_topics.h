/* SPDX-License-Identifier: Apache-2.0 */
/* The topics of --topic. A list has items NAME[:PARTITIONS[:POLICY]], separated by commas.
 * A space alone is refused, because "orders 3" would otherwise name two topics. */
#pragma once

#include "base/error.h"

#include <stddef.h>

struct esk_broker;

/* Returns ESK_ERR_INVALID if the list is empty, or has an invalid name or partition count. */
enum esk_err esk_initial_topics_check(const char *list, struct esk_error *error);

/* Creates the missing topics of the list, which may be nullptr and is borrowed until the broker has
 * stopped. The topics in its last `kafka_bytes` get Kafka's retention, and the others keep
 * everything. Blocks the main thread, also while a cluster has no majority. Returns ESK_OK early if
 * a stop is requested, and otherwise the errors of esk_broker_topic_create. */
enum esk_err esk_initial_topics_create(struct esk_broker *broker, const char *list,
                                       size_t kafka_bytes, struct esk_error *error);
