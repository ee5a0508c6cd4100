/* SPDX-License-Identifier: Apache-2.0 */
/* The account of disk space. Whatever the broker may still have to write has a claim here: admitted
 * batches, each partition's next files, a step of compaction, and copies in progress. The sum of
 * the claims, plus what the ballast lacks of its first step, is the watermark. Work that can be
 * refused gets a claim only from the free space above the watermark, so the broker never fills its
 * own disk.
 *
 * Loops decide by the last measurement, which workers renew. The account cannot foresee other
 * programs, nor see a quota that statvfs does not report. The ballast (ballast.h) covers those. */
#pragma once

#include "platform/probe.h"
#include "storage/segment/segment.h"
#include "storage/space/room_grants.h"
#include "storage/space/waiters.h"

/* Each journal claims at least this share of the ballast's step, which is 1 MiB, for the batches
 * that leaders send before they learn that the disk is full. */
#define ESK_BLOCKED_SHARE 16

/* An amount of disk space. */
struct esk_space {
    uint64_t bytes;
    uint64_t inodes;
};

/* Creates an account that grants everything until its first measurement. Without a probe, it
 * ignores inodes. */
struct esk_account *esk_account_create(const struct esk_probe *probe);
void esk_account_destroy(struct esk_account *account);

/* --- Calls that any thread may make, and that do not block --- */

/* Claims space above the watermark. Returns ESK_ERR_AGAIN if that needs an esk_account_update
 * first, and ESK_ERR_NO_SPACE if the last update found too little. */
enum esk_err esk_account_try_claim(struct esk_account *account, struct esk_space space);
/* Claims space for a write that cannot be refused. */
void esk_account_claim(struct esk_account *account, struct esk_space space);
/* Ends a claim, because its data is written or is no longer needed. */
void esk_account_release(struct esk_account *account, struct esk_space space);
/* Returns whether the last update found too little space. */
bool esk_account_is_short(struct esk_account *account);
/* Returns how many more inodes the last update would have needed. */
uint64_t esk_account_lacking_inodes(struct esk_account *account);
/* Marks claimed inodes as spare, or unmarks them with a negative count. They are for files that may
 * never be needed, so their lack stops only the work that claims inodes itself. */
void esk_account_count_spare_inodes(struct esk_account *account, int64_t count);
/* Returns whether so much was claimed since the last measurement that another one is due. */
bool esk_account_is_stale(struct esk_account *account);
/* Returns the bytes of batches that each of `leader_count` other nodes may send. It is not 0. */
uint64_t esk_account_grant_bytes(const struct esk_storage *storage, uint32_t leader_count);
/* Returns the largest batch for which esk_account_update can make room. It is not 0. */
uint64_t esk_account_largest_batch(const struct esk_storage *storage);
/* These two functions return further state that all shards of the node share. */
struct esk_room_grants *esk_account_grants(struct esk_account *account);
struct esk_waiters *esk_account_waiters(struct esk_account *account);

/* --- Calls that block, and run on a worker --- */

struct esk_space esk_account_watermark(const struct esk_storage *storage);
/* Measures the disk, and returns the free space above the watermark. */
struct esk_space esk_account_measure(const struct esk_storage *storage);
/* Measures the disk, and makes room for a batch of batch_bytes and for the `files` that it needs.
 * Both may be 0. Grows the ballast as far as the watermark allows. If space is short, it empties
 * the pool and shrinks the ballast instead, and then calls the storage's `reclaim`. After
 * ESK_ERR_NO_SPACE, esk_account_try_claim fails until an update succeeds. Also returns the errors
 * of esk_ballast_grow. */
enum esk_err esk_account_update(const struct esk_storage *storage, uint64_t batch_bytes,
                                struct esk_space files, struct esk_error *error);
/* Claims the bytes for a copy of files, and returns 0. If they do not fit above the watermark even
 * without the pool, it claims nothing and returns how many are lacking. */
uint64_t esk_account_claim_copy(const struct esk_storage *storage, uint64_t bytes);
