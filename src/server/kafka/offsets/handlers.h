/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers of the APIs for a log's offsets and producers. */
#ifndef ESK_SERVER_KAFKA_OFFSETS_HANDLERS_H
#define ESK_SERVER_KAFKA_OFFSETS_HANDLERS_H

#include "server/kafka/protocol/call.h"

#endif
