/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the percent-encoded parts and query parameters of a request target. Does no I/O. */
#pragma once

#include "base/memory.h"

/* Decodes %XX escapes. *decoded is the input itself if there are none, and otherwise a copy in the
 * arena. Returns false if a % lacks two hex digits or the arena has reached its limit. */
bool esk_http_percent_decode(struct esk_slice encoded, struct esk_arena *arena,
                             struct esk_slice *decoded);

/* Removes the next "name=value" from the front of *query, or returns false at the end. The name and
 * value are still encoded. A parameter without "=" has an empty value, and empty parameters are
 * skipped. */
bool esk_http_query_next(struct esk_slice *query, struct esk_slice *name, struct esk_slice *value);

/* Works like esk_http_percent_decode, and also decodes "+" as a space. */
bool esk_http_query_decode(struct esk_slice encoded, struct esk_arena *arena,
                           struct esk_slice *decoded);
