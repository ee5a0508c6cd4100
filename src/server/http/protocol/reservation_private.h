/* SPDX-License-Identifier: Apache-2.0 */
/* Memory reservations for large bodies and their parsers. */
#pragma once

#include "server/http/protocol/server_private.h"

/* Returns whether the body needs a reservation before input_bytes more of it are taken. */
bool eski_reservation_is_needed(const struct esk_request *request, size_t input_bytes);
/* Reserves memory for the body. Returns false if the request must wait for the reservation. */
bool eski_reserve_body(struct esk_request *request);
/* Reserves `bytes` for the parser. `granted` runs when they are granted, which may be during the
 * call. */
void eski_reserve_parser(struct esk_request *request, uint64_t bytes,
                         void (*granted)(struct esk_request *request));
/* Like eski_reserve_parser, for the decompressed body, unless the request already has a body
 * reservation. */
void eski_reserve_decompressed(struct esk_request *request,
                               void (*granted)(struct esk_request *request));
/* Cancels the reservations that are not granted yet. */
void eski_reservation_cancel(struct esk_request *request);
void eski_reservation_release(struct esk_request *request); /* Releases all reservations. */

/* body.c: returns the milliseconds left (at least 1) for the next ESK_REQUEST_PACE_BYTES of a body,
 * which may take window_ms. */
uint32_t eski_pace_left_ms(struct esk_request_pace *pace, uint64_t now_ns, uint64_t received_bytes,
                           uint32_t window_ms);
