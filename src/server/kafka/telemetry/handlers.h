/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for client telemetry (KIP-714). */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_get_telemetry_subscriptions(struct esk_kafka_call *call);
void esk_kafka_push_telemetry(struct esk_kafka_call *call);
