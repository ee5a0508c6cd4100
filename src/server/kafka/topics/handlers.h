/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers of the APIs for topics, their configuration, and the cluster. */
#ifndef ESK_SERVER_KAFKA_TOPICS_HANDLERS_H
#define ESK_SERVER_KAFKA_TOPICS_HANDLERS_H

#include "server/kafka/protocol/call.h"

#endif
