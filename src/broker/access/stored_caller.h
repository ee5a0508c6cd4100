/* SPDX-License-Identifier: Apache-2.0 */
/* The stored form of the caller who has set a dead-letter topic. This release only stores it, for
 * the nodes of release 0.11, which check that caller's rights before each dead letter. */
#pragma once

#include "broker/access/caller.h"

/* Appends the stored form, which is one line of text without the line feed:
 * SOURCE:OWNER:ADDRESS:NAME, with the owner id and the address in hexadecimal. The groups of a
 * token follow the name, as in identity/user_groups.h. Call it in the shard's loop. */
void esk_caller_store(const struct esk_caller *caller, struct esk_buffer *out);
