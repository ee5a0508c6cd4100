/* SPDX-License-Identifier: Apache-2.0 */
/* Generates the atlas's minimal example of a message: numbers are 0, booleans false, and strings
 * and bytes empty. Each array has one element, nullable structs are present, tagged fields are
 * omitted, and records are one empty batch of 61 bytes. May run on any thread. */
#pragma once

#include "base/memory.h"
#include "wire/kafka/schema.h"

/* Appends the example. A request or response gets its size and header, a record that Kafka stores
 * in a log gets its int16 prefix (esk_kafka_prefix), and other data is bare. `version` must be a
 * version of the message. */
void esk_atlas_smallest(const struct esk_kafka_message *message, int16_t version,
                        struct esk_buffer *output);
