/* SPDX-License-Identifier: Apache-2.0 */
/* The life cycle of the history recorder. */
#pragma once

#include "broker/core/broker_private.h"

/* Starts the recorder, in shard 0's loop. A broker without options.probe records nothing. */
void eski_history_start(struct esk_broker_shard *shard0);
/* Stops the recorder. Any stopping shard's loop may call it, also repeatedly. */
void eski_history_stop(struct esk_broker_shard *shard);
/* Frees the recorder, once the loops no longer use the broker. */
void eski_history_destroy(struct esk_broker *broker);
