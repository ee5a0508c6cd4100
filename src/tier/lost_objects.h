/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the objects that a manifest lists and the store has lost. */
#pragma once

#include "model/offset_set.h"
#include "tier/manifest_items.h"
#include "tier/transfer.h"

/* Removes from `items` the lost objects with offsets in `range`, and adds those offsets to the
 * empty set `lost`. A page that lists such an object is replaced by its other objects. Blocks.
 * After an error of the store, `items` is unchanged. */
enum esk_err esk_remote_remove_lost(const struct esk_remote_location *location,
                                    struct esk_manifest_items *items, struct esk_offset_range range,
                                    struct esk_offset_set *lost, struct esk_error *error);
