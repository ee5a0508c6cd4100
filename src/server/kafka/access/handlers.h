/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers of the APIs for authentication, ACLs and quotas. */
#ifndef ESK_SERVER_KAFKA_ACCESS_HANDLERS_H
#define ESK_SERVER_KAFKA_ACCESS_HANDLERS_H

#include "server/kafka/protocol/call.h"

#endif
