/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the subjects that a DENY hides among a schema's direct and indirect references. Call these
 * functions in the shard's loop, with the schema's references as `links`. They do not block. */
#pragma once

#include "broker/access/caller.h"

/* Returns ESK_ERR_FORBIDDEN if a DENY on a referenced subject or on its topic matches. */
enum esk_err esk_broker_schema_check_links(const struct esk_broker_shard *shard,
                                           const struct esk_caller *caller, struct esk_slice links,
                                           struct esk_error *error);
/* Returns whether records may be decoded and encoded with these references. Only a DENY on a
 * subject itself counts, because a producer may be denied Read on every topic. */
bool esk_broker_schema_may_use_links(const struct esk_broker_shard *shard,
                                     const struct esk_caller *caller, struct esk_slice links);
