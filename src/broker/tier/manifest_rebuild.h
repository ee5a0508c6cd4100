/* SPDX-License-Identifier: Apache-2.0 */
/* Rebuilds a partition from the copy of its manifest in the object store. Any thread may use these
 * functions. */
#pragma once

#include "catalogue/tier_state.h"
#include "groups/offsets/recovered_logs.h"
#include "model/offset_set.h"
#include "tier/manifest.h"
#include "tier/tier.h"

/* Returns whether the store answers, and has no claim of the cluster. Blocks. */
bool esk_tier_is_unclaimed(struct esk_tier *tier, struct esk_uuid cluster);
/* Returns `err`, the outcome of a listing below cluster `number` of tier_state, but ESK_OK if that
 * is an ancestor of which a mounted folder store has nothing. Blocks. */
enum esk_err esk_tier_unless_ancestor_is_gone(struct esk_tier *tier,
                                              const struct esk_tier_state *tier_state,
                                              size_t number, enum esk_err err);
/* Returns `err`, the outcome of a read below the cluster's prefix, but ESK_ERR_NOT_FOUND if the
 * read has failed because a folder store has nothing of that cluster. Blocks. */
enum esk_err esk_tier_absent_if_unclaimed(struct esk_tier *tier, struct esk_uuid cluster,
                                          enum esk_err err);

/* Downloads the partition's manifest from the first cluster in tier_state that has one, or returns
 * ESK_ERR_NOT_FOUND. Blocks. `copy` points into `bytes`. */
enum esk_err esk_manifest_fetch(struct esk_tier *tier, const struct esk_tier_state *tier_state,
                                const struct esk_remote_owner *owner, struct esk_buffer *bytes,
                                struct esk_uploaded_manifest *copy, struct esk_error *error);

/* Sets the log's start_offset, end_offset and markers_end_offset to what the manifest covers, and
 * raises its highest_epoch. */
void esk_manifest_describe(const struct esk_uploaded_manifest *copy, struct esk_recovered_log *log);

/* Returns false for the object of a gap in the offsets, which has only an empty batch. */
bool esk_manifest_item_has_records(const struct esk_manifest_item *item);
/* Adds the offsets that the manifest shows to have no records, such as those that recoveries have
 * skipped. It does not show a gap within a manifest page. */
void esk_manifest_find_gaps(const struct esk_manifest *manifest, struct esk_offset_set *gaps);

/* Creates the log entries that give an empty partition this manifest, after esk_manifest_inherit.
 * `submit` takes ownership of each payload, and an error from it ends the call. Returns
 * ESK_ERR_TOO_LARGE if the manifest does not fit in an entry. */
enum esk_err esk_manifest_entries(struct esk_uploaded_manifest copy,
                                  enum esk_err (*submit)(void *context, struct esk_block *payload),
                                  void *context, struct esk_error *error);
