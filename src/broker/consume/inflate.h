/* SPDX-License-Identifier: Apache-2.0 */
/* The second step of a consume that brought compressed batches, for whoever walks it in a loop. An
 * operation as in broker.h. */
#ifndef ESK_BROKER_CONSUME_INFLATE_H
#define ESK_BROKER_CONSUME_INFLATE_H

#include "broker/consume/walk.h"

/* From the consume's `done`, which then comes once more. The parts are replaced by plain batches of
 * only the records within its limits; for a walk alone: they have no checksum and no producer.
 * An error leaves no parts: those of a walk, or ESK_ERR_UNAVAILABLE with retry_after_s while memory
 * for requests is used up. */
void esk_broker_inflate(struct esk_broker_shard *shard, struct esk_consume *consume);

#endif
