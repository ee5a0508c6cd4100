/* SPDX-License-Identifier: Apache-2.0 */
/* A redrive's progress in one partition of a dead-letter topic. It is stored as a committed offset,
 * whose metadata lists the letters below that offset that a later redrive must try again. The text
 * "kept 5 1 3" means the offsets 5, 6 and 9. Removing an offset never makes that text longer.
 * "handled 40 17" may follow, with the letters from that offset on that no redrive must send.
 *
 * These functions do no I/O, and any thread may call them. */
#pragma once

#include "base/memory.h"

#define ESK_REDRIVE_METADATA_BYTES_MAX 4096
/* This many always leave room for a kept letter, without which no redrive could advance. */
#define ESK_REDRIVE_HANDLED_MAX 200

struct esk_redrive_progress {
    uint64_t position; /* The first offset that no redrive has examined. */
    size_t kept_count;
    size_t text_bytes; /* An upper bound on the size of the metadata. */
    uint64_t kept[ESK_REDRIVE_METADATA_BYTES_MAX / 2]; /* In ascending order. */
    size_t handled_count;
    uint64_t handled[ESK_REDRIVE_HANDLED_MAX];
};

/* Reads a commit. Any client may have written the metadata, so the list ends at its first fault. */
void esk_redrive_progress_decode(uint64_t position, struct esk_slice metadata,
                                 struct esk_redrive_progress *progress);
/* Appends the metadata, which omits kept offsets from `position` on, and handled ones below it. */
void esk_redrive_progress_encode(const struct esk_redrive_progress *progress,
                                 struct esk_buffer *metadata);
/* Adds an offset above all kept offsets. Returns false if the metadata would be too long. */
bool esk_redrive_progress_keep(struct esk_redrive_progress *progress, uint64_t offset);
/* Removes an offset from the list, if it is there. */
void esk_redrive_progress_finish(struct esk_redrive_progress *progress, uint64_t offset);
/* Leaves a letter out of all later redrives. Returns false if the metadata has no room. */
bool esk_redrive_progress_handle(struct esk_redrive_progress *progress, uint64_t offset);
/* Returns the first offset from `offset` on that is kept, or was neither examined nor handled. */
uint64_t esk_redrive_progress_next(const struct esk_redrive_progress *progress, uint64_t offset);

/* Removes a decimal number, and one following `separator` if there is one, from the front of
 * `text`. Returns false if there is no number, or if it exceeds INT64_MAX. */
bool esk_redrive_take_number(struct esk_slice *text, char separator, uint64_t *number);
