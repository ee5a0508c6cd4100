/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a start, in the main thread before the loops run. */
#ifndef ESK_BROKER_LIFECYCLE_START_PRIVATE_H
#define ESK_BROKER_LIFECYCLE_START_PRIVATE_H

#include "broker/shards/broker_private.h"

/* shards.c: the shards' views, still empty. */
void eski_shards_create(struct esk_broker *broker, uint32_t count);
void eski_shards_destroy(struct esk_broker *broker);
/* Every shard's copy of the catalogue, with the cursors of shard 0's; tombstones too. */
void eski_catalogue_copy(struct esk_broker *broker);

/* recovery.c: opens the storage and recovers everything into the layout that the options ask for.
 * Makes the shards. */
enum esk_err eski_layout_recover(struct esk_broker *broker, struct esk_error *error);

void eski_asks_register(struct esk_broker *broker); /* asks.c */

#endif
