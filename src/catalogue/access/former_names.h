/* SPDX-License-Identifier: Apache-2.0 */
/* The former names of API keys, by which a DENY follows a key through its rotations.
 *
 * A key_created entry names only the replaced key and the first key of the chain. From
 * ESK_LEVEL_FORMER_KEY_NAMES on, a new key also inherits the name and the former names of the
 * replaced key. That key may be revoked later, so a snapshot stores the result in key_former_names
 * entries. In both cases the names are staged in struct esk_keys until the key_created entry is
 * applied. */
#pragma once

#include "catalogue/access/keys.h"

void esk_former_names_stage(struct esk_keys *keys, uint64_t key_id, struct esk_slice names);
/* Stages the names that a key inherits, unless a snapshot has staged names for that key. */
void esk_former_names_inherit(struct esk_keys *keys,
                              const struct esk_catalogue_key_created *created);
/* Fills the empty buffer with all former names of a new key, and drops its staged names. */
void esk_former_names_take(struct esk_keys *keys, const struct esk_catalogue_key_created *created,
                           struct esk_buffer *names);
void esk_former_names_drop_staged(struct esk_keys *keys);
/* Emits the key_former_names payloads, which must precede those of esk_keys_snapshot. */
void esk_former_names_snapshot(const struct esk_keys *keys,
                               void (*emit)(void *context, struct esk_slice payload),
                               void *context);
