/* SPDX-License-Identifier: Apache-2.0 */
/* The stored form of the caller who has set a dead-letter topic. It says who the caller was and
 * where it connected from, but has none of its rights, so each check sees the grants and ACLs of
 * that moment. Call these functions in the shard's loop. */
#pragma once

#include "broker/access/caller.h"

/* Appends the stored form, which is one line of text without the line feed:
 * SOURCE:OWNER:ADDRESS:NAME, with the owner id and the address in hexadecimal. The groups of a
 * token follow the name, as in identity/user_groups.h. */
void esk_caller_store(const struct esk_caller *caller, struct esk_buffer *out);
/* Returns whether the stored caller may perform the action now. A key that has replaced the
 * caller's key acts for it. Returns false if the text is malformed. */
bool esk_stored_caller_may(const struct esk_broker_shard *shard, struct esk_slice stored,
                           enum esk_action action, struct esk_slice topic);
