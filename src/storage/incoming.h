/* SPDX-License-Identifier: Apache-2.0 */
/* The incoming folder of a Raft group receives the files of a snapshot installation, and then
 * replaces the group's folder. The snapshot file in the incoming folder identifies the
 * installation. All calls except esk_incoming_storage block, and may be repeated after a crash at
 * any point. */
#pragma once

#include "storage/segment/segment.h"

/* Returns a copy of `storage` whose paths lead to the incoming folders. */
struct esk_storage esk_incoming_storage(const struct esk_storage *storage);
/* Removes the incoming folder durably. A missing folder is not an error. */
enum esk_err esk_incoming_discard(const struct esk_storage *storage, uint64_t group_id,
                                  struct esk_error *error);
/* Durably replaces the Raft group's folder with its incoming folder. */
enum esk_err esk_incoming_switch(const struct esk_storage *storage, uint64_t group_id,
                                 struct esk_error *error);
/* Switches to the incoming folder at startup if its snapshot is at install_index, and otherwise
 * discards the folder. */
enum esk_err esk_incoming_recover(const struct esk_storage *storage, uint64_t group_id,
                                  uint64_t install_index, struct esk_error *error);
