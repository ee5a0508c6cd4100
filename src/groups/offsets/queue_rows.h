/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and applies the field `windows` of the entry queue_stored
 * (docs/internals/format-groups.md). A window is a share group's delivery state for one partition's
 * unfinished records. Its row has the form of a committed offset: the offset is the window's start,
 * and the metadata is the rest of the window (queues/window.h). The start, or an
 * earlier delayed job (queue_schedules.h), is also the group's ordinary committed offset, so lag
 * queries, seeks and deletions need no special case for share groups. */
#pragma once

#include "groups/offsets/commits.h"
#include "queues/window.h"

struct esk_consumer_group_state;

/* Appends a row. Rows must be sorted by topic and partition. A row with the offset ESK_NO_COMMIT
 * removes the window. */
void esk_queue_row_encode(const struct esk_committed *row, struct esk_buffer *out);
/* Appends a struct esk_committed, which borrows from `bytes`, to `rows` for each encoded row.
 * Returns ESK_ERR_CORRUPT if a row is malformed or out of order. */
enum esk_err esk_queue_rows_decode(struct esk_slice bytes, struct esk_buffer *rows,
                                   struct esk_error *error);
/* Validates the rows' windows, and appends each window's index to `indexes`, preceded by its size
 * as a u32. `group` is nullptr if it does not exist yet. Returns ESK_ERR_CORRUPT for an invalid
 * window. */
enum esk_err esk_queue_rows_index(const struct esk_consumer_group_state *group,
                                  const struct esk_buffer *rows, struct esk_buffer *indexes,
                                  struct esk_error *error);
/* Applies the rows to the group, and may modify `rows`. The group's `windows` keep only the rows
 * that have more than a start offset. */
void esk_queue_rows_apply(struct esk_consumer_group_state *group, struct esk_buffer *rows,
                          const struct esk_buffer *indexes);
/* Returns the share group's window for the partition, in its encoded form, borrowed until the next
 * entry is applied. The result is all zero if the partition has no records in flight. */
struct esk_queue_encoded esk_queue_rows_find(const struct esk_consumer_group_state *group,
                                             uint64_t topic, uint32_t partition);
/* Drops the in-flight records of partitions whose commits were changed externally, as by a seek. */
void esk_queue_rows_forget(struct esk_commits *windows, const struct esk_committed *moved,
                           size_t count);
/* Builds the payload of a queue_stored entry. The caller owns the block. */
struct esk_block *esk_queue_rows_payload(struct esk_slice group, struct esk_slice rows);
/* The same for a new group, which gets has_safe_defaults. */
struct esk_block *esk_queue_created_payload(struct esk_slice group, struct esk_slice rows);
/* The same for a copy of a group, which keeps its defaults. */
struct esk_block *esk_queue_state_payload(const struct esk_consumer_group_state *group,
                                          struct esk_slice rows);

/* Appends a row for the field `patches` of the entry queue_patched. Its metadata is a u64 that
 * identifies the stored window, followed by a patch for that window (queues/patch.h). If the u64 is
 * 0, the whole window follows instead. */
void esk_queue_patch_encode(const struct esk_consumer_group_state *group,
                            const struct esk_committed *row, struct esk_buffer *out);
/* Applies the patches and appends the resulting full rows, as input for esk_queue_rows_decode. A
 * patch for a window that is no longer stored is skipped: an entry that reset the window or deleted
 * the topic came first, and the result is the same as if that entry had come second. Returns
 * ESK_ERR_CORRUPT for malformed patches. */
enum esk_err esk_queue_patches_expand(const struct esk_commits *windows, struct esk_slice patches,
                                      struct esk_buffer *rows, struct esk_error *error);
/* Builds the payload of a queue_patched entry. The caller owns the block. */
struct esk_block *esk_queue_patches_payload(struct esk_slice group, struct esk_slice patches);
/* Builds the payload of a queue_counted entry. `totals` are rows as in queue_totals (offsets.h).
 * The caller owns the block. */
struct esk_block *esk_queue_totals_payload(struct esk_slice group, struct esk_slice patches,
                                           struct esk_slice totals);
