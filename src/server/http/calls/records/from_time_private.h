/* SPDX-License-Identifier: Apache-2.0 */
/* Reads that start at a timestamp instead of an offset. */
#pragma once

#include "server/http/calls/calls_private.h"

/* Sets *timestamp_ms from the query, or to -1 if it is absent. Returns ESK_ERR_INVALID if both an
 * offset and a timestamp are given. */
enum esk_err eski_from_time_read(const struct esk_query_parameter *offset,
                                 const struct esk_query_parameter *time, int64_t *timestamp_ms,
                                 struct esk_error *error);
/* Sets the consume's offset to the first record at or after the timestamp, or to the log's end, and
 * then calls `proceed`. With timestamp -1 it only calls `proceed`. On an error it responds to the
 * request instead. */
void eski_from_time_run(struct esk_request *request, struct esk_consume *consume,
                        int64_t timestamp_ms, void (*proceed)(struct esk_request *request));
