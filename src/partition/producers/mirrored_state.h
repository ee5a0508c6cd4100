/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated state of a mirrored partition, which is stored with its producer state. The
 * source's producer ids may equal local ones, so its producers get no sequences and no serials. */
#pragma once

#include "model/entry.h"
#include "model/mirrored_state.h"
#include "model/participants.h"
#include "partition/producers/windows.h"

#define ESKI_COPY_KIND 9 /* The kind of the copy's part in a snapshot. */

struct eski_mirrored {
    struct esk_mirrored_state state;
    struct esk_participants aborting; /* The aborted transactions whose markers are missing. */
    uint64_t index;                   /* The Raft index of the last entry that was applied here. */
};

void eski_mirrored_destroy(struct eski_mirrored *copy); /* Does nothing for nullptr. */
uint64_t eski_mirrored_stable_offset(const struct eski_mirrored *copy, uint64_t end_offset);

/* Writes the trailer of an ESK_ENTRY_MIRRORED_BATCH after the batch, which still has the source's
 * leader epoch. */
void eski_mirrored_trailer_write(struct esk_mirrored_batch batch, int64_t complete_ms);
/* Returns the payload of an ESK_ENTRY_MIRRORED_STATE, which the caller owns. */
struct esk_block *eski_mirrored_state_payload(const struct esk_mirrored_state *state);

/* The following functions return ESK_ERR_CORRUPT or ESK_ERR_VERSION for bytes that they cannot
 * read. An entry that a snapshot already includes changes nothing. */

/* The payload's first batch_bytes hold the batch, or only its header. */
enum esk_err eski_mirrored_apply_batch(struct eski_producers *producers,
                                       const struct esk_entry *entry, size_t batch_bytes,
                                       struct esk_error *error);
/* Sets *end_offset to the copy's end according to the entry. */
enum esk_err eski_mirrored_apply_state(struct eski_producers *producers,
                                       const struct esk_entry *entry, uint64_t *end_offset,
                                       struct esk_error *error);

/* Appends the copy's part of a snapshot, unless `copy` is nullptr. */
void eski_mirrored_encode(const struct eski_mirrored *copy, struct esk_buffer *buffer);
enum esk_err eski_mirrored_decode(struct eski_producers *producers, struct esk_slice part,
                                  struct esk_error *error);
