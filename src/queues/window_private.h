/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of window.c from which acquisition.c and parking.c build their changes. */
#pragma once

#include "queues/window.h"

/* Decodes the blocks that may have records locked by the holder at the offsets [first, end). Holder
 * 0 matches all runs. */
void eski_window_decode_range(struct esk_queue_window *window, uint64_t holder, uint64_t first,
                              uint64_t end);
/* Decodes the next block with available records, if it lies before run number `at`. The search
 * continues at *block. Returns whether run number `at` exists afterwards. */
bool eski_window_reach_run(struct esk_queue_window *window, size_t at, size_t *block);
/* Splits the run that spans the offset, if any. Returns the index of the first run that starts at
 * or after the offset. */
size_t eski_window_split_at(struct esk_queue_window *window, uint64_t offset);
void eski_window_insert_run(struct esk_queue_window *window, size_t at, struct esk_queue_run run);
/* Returns whether an acknowledgement applies to the run. */
bool eski_run_is_acknowledged(const struct esk_queue_run *run, uint64_t holder,
                              enum esk_ack_type outcome);
/* Moves next_offset to `end`, if that is higher, and then past the cancelled jobs that follow. */
void eski_window_pass_to(struct esk_queue_window *window, uint64_t end);
