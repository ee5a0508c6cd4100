/* SPDX-License-Identifier: Apache-2.0 */
/* Injects bit rot and misdirected writes into a journal at rest. If a surviving frame proves that
 * the damaged frame was durable, recovery must refuse to start and name the file and position.
 * Later damage is indistinguishable from a torn tail. */
#pragma once

#include "run.h"

struct journal_damage {
    bool done;
    bool refused; /* Recovery must refuse; otherwise it must truncate. */
    /* The frame is unproven but the first of its file, so both outcomes are allowed. */
    bool may_refuse;
    char file[64];     /* The damaged file's name. */
    uint64_t position; /* The frame's position, or 0 for a file header. */
    bool names_position;
    struct sim_inode *inode;
    uint8_t *before; /* The original bytes of the device and the media, for the repair. */
    uint64_t at, size;
    uint64_t truncated_from; /* The size before a truncation; 0 if there was none. */
};

/* Damages a random frame or header of the journal in `folder`. `below` chooses damage that recovery
 * must refuse. damage->done stays false if there is nothing to damage. */
void journal_damage_inject(struct sim_run *run, const char *folder, bool below,
                           struct journal_damage *damage);
void journal_damage_repair(struct journal_damage *damage);

/* Simulates a power loss that tears a block while it is being rewritten. For each group's last
 * batch reference after its checkpoint, garbles the batch's edge (its bytes in the last, partial
 * block) in the segment below `groups`. */
void journal_damage_tear_edges(struct sim_run *run, const char *folder, const char *groups);
