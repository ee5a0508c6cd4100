/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the key that `esk key create --if-not-exists` has found with the command's options. */
#pragma once

#include "esk/cli/session.h"

/* Says what differs, and returns an enum esk_exit: ESK_EXIT_FAILED only if a given option differs.
 * It sends a request, which replaces the session's last response. */
int esk_existing_key_compare(struct esk_session *session);
/* Reads a value of --expires, and returns whether it is valid. *ms is a duration, a time in the
 * future, or 0 for never. */
bool esk_key_expiry_read(const char *text, int64_t *ms, bool *is_duration);
