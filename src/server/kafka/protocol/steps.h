/* SPDX-License-Identifier: Apache-2.0 */
/* Spreads the entries of a large request over several loop iterations, so that other clients are
 * served in between. A request of an ordinary size is handled at once. */
#pragma once

#include "server/kafka/protocol/call.h"

#define ESK_KAFKA_STEP_ENTRIES 2000

/* Calls `visit` for each index below `count`, and then `done`. The catalogue may change between two
 * calls, so `visit` must copy what it keeps. */
void esk_kafka_each(struct esk_kafka_call *call, int32_t count, void *context,
                    void (*visit)(void *context, int32_t index), void (*done)(void *context));
/* Works like esk_kafka_answer, but encodes a response with many entries on a helper thread. The
 * response must be in the call's arena, and may point only to data that lives as long as the call.
 */
void esk_kafka_answer_entries(struct esk_kafka_call *call, int32_t count, const void *response);
