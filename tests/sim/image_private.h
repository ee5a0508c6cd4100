/* SPDX-License-Identifier: Apache-2.0 */
/* Functions that image.c shares with image_crash.c. */
#pragma once

#include "image.h"

void simi_entries_set(struct sim_entries *entries, const char *name, struct sim_inode *inode);
void simi_change_apply(struct sim_inode *folder, const struct sim_change *change);
/* Returns whether the two changes concern the same file or name. */
bool simi_change_depends(const struct sim_change *later, const struct sim_change *earlier);
void simi_inode_reserve(struct sim_inode *inode, uint64_t size); /* Grows the page arrays. */
