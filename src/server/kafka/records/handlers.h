/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for Produce and Fetch. */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_produce(struct esk_kafka_call *call);
void esk_kafka_fetch(struct esk_kafka_call *call);
