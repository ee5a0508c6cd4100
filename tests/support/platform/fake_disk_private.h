/* SPDX-License-Identifier: Apache-2.0 */
/* What the fake disk's paths (fake_disk.c) and its open files (fake_file.c) share. */
#pragma once

#include "support/platform/fake_disk.h"

/* Begins a call. Returns ESK_OK with the lock held, or the injected failure without it. */
enum esk_err fake_step(struct fake_disk *disk, enum fake_call call, struct esk_error *error);

/* Ends a call by releasing the lock, and returns err. */
enum esk_err fake_done(struct fake_disk *disk, enum esk_err err);

/* Opens the node with the ESK_FILE_ flags. The caller holds the lock. */
struct esk_file *fake_file_create(struct fake_disk *disk, struct fake_node *node, unsigned flags);

/* Replaces the file's cached contents with its device contents. */
void fake_revert(struct fake_disk *disk, struct fake_node *node);
