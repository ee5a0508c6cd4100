/* SPDX-License-Identifier: Apache-2.0 */
/* The table of Kafka APIs that Esker serves, to be passed as esk_kafka_options.apis. */
#pragma once

#include "server/kafka/protocol/server.h"

extern const struct esk_kafka_api esk_kafka_apis[];
