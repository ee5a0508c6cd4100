/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers of the APIs for consumer groups and their commits. */
#ifndef ESK_SERVER_KAFKA_GROUPS_HANDLERS_H
#define ESK_SERVER_KAFKA_GROUPS_HANDLERS_H

#include "server/kafka/protocol/call.h"

#endif
