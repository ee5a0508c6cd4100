/* SPDX-License-Identifier: Apache-2.0 */
/* The file `summaries` of a Raft group repeats the headers of its sealed segments' index files, so
 * that a start need not read these files. It only saves work: it is never synced, may lack segments
 * or name removed ones, and loads as empty if it is damaged. A summary is valid for as long as the
 * segment file with its base offset and revision exists. All calls but the codec's block. */
#pragma once

#include "storage/segment/segment.h"

struct esk_summaries {
    struct esk_segment_summary *items; /* By ascending base offset. The owner frees the array. */
    size_t count;
};

void esk_summaries_encode(struct esk_buffer *buffer, uint64_t group_id,
                          const struct esk_summaries *summaries);
/* Returns no summaries if the bytes are malformed, of another version or of another group. */
struct esk_summaries esk_summaries_parse(struct esk_slice bytes, uint64_t group_id);
/* Returns the summary of exactly this file, or nullptr. */
const struct esk_segment_summary *esk_summaries_find(const struct esk_summaries *summaries,
                                                     const struct esk_segment_file *file);

/* Replaces the file, or leaves it unchanged if that fails. Spends no reserved disk space. */
void esk_summaries_store(const struct esk_storage *storage, uint64_t group_id,
                         const struct esk_summaries *summaries);
struct esk_summaries esk_summaries_load(const struct esk_storage *storage, uint64_t group_id);
/* Removes the file durably. A missing file is not an error. */
enum esk_err esk_summaries_remove(const struct esk_storage *storage, uint64_t group_id,
                                  struct esk_error *error);
