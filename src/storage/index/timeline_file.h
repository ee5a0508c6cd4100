/* SPDX-License-Identifier: Apache-2.0 */
/* The file `timeline` of a Raft group keeps the write times of its records across a restart. Only
 * reports of lag depend on it, so it is never synced, and loads as empty if it is missing or
 * damaged. Both calls block. */
#pragma once

#include "model/timeline.h"
#include "storage/segment/segment.h"

/* Replaces the file with the output of esk_timeline_encode, or leaves it unchanged on failure. */
void esk_timeline_file_store(const struct esk_storage *storage, uint64_t group_id,
                             struct esk_slice bytes);
struct esk_timeline esk_timeline_file_load(const struct esk_storage *storage, uint64_t group_id);
