/* SPDX-License-Identifier: Apache-2.0 */
/* A leader of release 0.10 confirms any record with a used sequence as a duplicate, and leaves the
 * comparison to the node that has the HTTP request. This is needed only below
 * ESK_LEVEL_ENCODED_RETRIES, and goes with that gate. */
#pragma once

#include "server/http/calls/calls_private.h"

/* Checks a successful produce with a producer_id. `done` gets ESK_ERR_SEQUENCE_TOO_LOW if a
 * duplicate has another key or value than its original. It may run before this returns. */
void eski_duplicates_verify(struct esk_request *request, struct esk_produce *produce,
                            void (*done)(struct esk_produce *produce, enum esk_err err));
