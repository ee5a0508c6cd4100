/* SPDX-License-Identifier: Apache-2.0 */
/* Detects new records that count as duplicates, because their producer has used their sequence
 * numbers before. That happens when a producer restarts and keeps its id. */
#ifndef ESK_SERVER_HTTP_CALLS_RECORDS_DUPLICATES_PRIVATE_H
#define ESK_SERVER_HTTP_CALLS_RECORDS_DUPLICATES_PRIVATE_H

#include "server/http/calls/calls_private.h"

/* Works like esk_broker_produce for an array of records with a producer_id. If a duplicate has
 * another key or value than its original, the request gets a warning, and with strict handling the
 * produce fails with ESK_ERR_INVALID. Call it in the request's loop. `is_encoded` says that the
 * broker has encoded the records with schemas. */
void eski_produce_and_compare(struct esk_request *request, struct esk_produce *produce,
                              bool is_encoded);

#endif
