/* SPDX-License-Identifier: Apache-2.0 */
/* Shares the broker's cap on a response among the partitions of a Fetch without a session.
 *
 * A client expects every partition to be served while its own MaxBytes has room, so librdkafka
 * hardly changes their order. After the broker has capped a response, the connection therefore
 * remembers when each partition last got records, and serves those first that have waited longest.
 * Dividing each response instead would make the reads small, and would fail for large batches. */
#pragma once

#include "broker/consume/fetch.h"
#include "server/kafka/records/fetch_session_private.h"

/* Sets each entry's `row` to its place in the serving order. Returns false if that is the list's
 * own order. */
bool eski_fetch_order_assign(struct esk_kafka_call *call, const struct eski_fetch_list *list);
/* Notes which partitions got records. The fetch's items are in the order of the entries' `row`. */
void eski_fetch_order_note(struct esk_kafka_call *call, const struct eski_fetch_list *list,
                           const struct esk_fetch *fetch);
