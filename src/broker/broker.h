/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's protocol-independent API: topics, produce, consume and consumer groups. Every
 * protocol server calls these functions on the shard that serves the connection. The functions
 * route the work to the shards that own the partitions, and call `done` exactly once, in the
 * caller's loop.
 *
 * An operation struct belongs to the caller and must stay valid until `done` has run. Inputs are
 * borrowed for as long. `done` is never called from inside the starting call. An error's text may
 * be shown to the client, except for ESK_ERR_INTERNAL, ESK_ERR_IO and ESK_ERR_CORRUPT: the protocol
 * server logs those texts and sends the client an id instead.
 *
 * API keys, group members, schemas and the like have their own headers in the subfolders. */
#pragma once

#include "broker/consume/consume.h"
#include "broker/core/memory.h"
#include "broker/core/shards.h"
#include "broker/groups/commits.h"
#include "broker/lifecycle/start.h"
#include "broker/produce/produce.h"
#include "broker/report/scrape.h"
#include "broker/topics/topics.h"
