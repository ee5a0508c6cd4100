/* SPDX-License-Identifier: Apache-2.0 */
/* The ballast is a preallocated file that guarantees disk space for admitted writes, even if
 * another program takes what the account (account.h) has left free. A committed
 * entry cannot be rejected, so the bytes that are admitted but not yet written never exceed the
 * ballast. Produce requests take bytes from an atomic counter on any loop, and writers give them
 * back. The file starts at 16 MiB, grows in steps up to 512 MiB, and shrinks when idle. On a full
 * disk the pool is emptied first, and then esk_ballast_spend frees the ballast. */
#pragma once

#include "base/error.h"
#include "platform/platform.h"

struct esk_ballast;

#define ESK_BALLAST_STEP_BYTES (16u << 20)
#define ESK_BALLAST_BYTES_MAX (512u << 20) /* The journal's limit on unapplied bytes. */

/* Creates the ballast without allocating its file. The first esk_ballast_grow does that, after the
 * first response. The bounds are parameters so that simulations can use small values. */
struct esk_ballast *esk_ballast_create(struct esk_platform *platform, const char *path,
                                       uint64_t step_bytes, uint64_t bytes_max);
void esk_ballast_destroy(struct esk_ballast *ballast);
/* Keeps a quarter of a step from batches. Once the ballast is spent, that space remains for
 * indexes, snapshots and a small journal file, so that checkpoints still recycle the journal. Call
 * it once, before any other use. */
void esk_ballast_keep_headroom(struct esk_ballast *ballast);

/* Admits `bytes`, at most bytes_max, on any loop. Returns ESK_ERR_AGAIN if the ballast is too
 * small, in which case the caller waits for a worker to run esk_ballast_grow. Returns
 * ESK_ERR_NO_SPACE if the last growth failed or the ballast was spent. Up to one step is admitted
 * before the file exists. */
enum esk_err esk_ballast_take(struct esk_ballast *ballast, uint64_t bytes);
void esk_ballast_give(struct esk_ballast *ballast, uint64_t bytes);
/* Counts the uncommitted entries that this node has proposed as a leader, or takes them off the
 * count with a negative number. Any loop may call this function and the next. */
void esk_ballast_count_proposed(struct esk_ballast *ballast, int64_t bytes);
/* Returns how many eighths of bytes_max those entries fill. */
uint64_t esk_ballast_proposed_eighths(struct esk_ballast *ballast);
/* Returns the ballast bytes that no admitted write has reserved. Any thread may call it. */
uint64_t esk_ballast_unclaimed(struct esk_ballast *ballast);
/* Returns the `more` to pass to esk_ballast_grow so that the ballast grows before writes must wait.
 * Returns 0 if at most half is taken, the ballast is at its maximum, or the last growth failed. Any
 * loop may call it. */
uint64_t esk_ballast_wanted(struct esk_ballast *ballast);
/* Returns the bytes that esk_ballast_grow would allocate beyond the first step. Any thread may call
 * this function and the next four. */
uint64_t esk_ballast_growth(struct esk_ballast *ballast, uint64_t more);
/* Returns the bytes that the file lacks of its first step. */
uint64_t esk_ballast_lacking(struct esk_ballast *ballast);
/* Returns the bytes of the file beyond its first step, which it gives back when it is idle. */
uint64_t esk_ballast_surplus(struct esk_ballast *ballast);
/* Returns the largest batch that fits in room_bytes together with the growth that it needs of an
 * idle ballast. */
uint64_t esk_ballast_largest_batch(const struct esk_ballast *ballast, uint64_t room_bytes);
uint64_t esk_ballast_step_bytes(const struct esk_ballast *ballast);

/* Notes that the ballast is not idle before that monotonic time. Any loop may call both. */
void esk_ballast_expect_until(struct esk_ballast *ballast, uint64_t time_ns);
bool esk_ballast_expects_batch(struct esk_ballast *ballast, uint64_t now_ns);

/* Counts the file of an earlier run, after shrinking it to one step. Blocks; call it before the
 * first growth. A file that cannot be used counts as empty. */
void esk_ballast_adopt(struct esk_ballast *ballast);
/* Grows the file, on a worker, to cover the admitted bytes plus `more`, up to bytes_max. Grows by
 * one step if the disk has no space for all of that. After ESK_ERR_NO_SPACE it may be called again
 * at any time; the partition layer does so on a timer through esk_account_update.
 * ESK_ERR_AGAIN means that bytes_max is reached and writers must give bytes back first. */
enum esk_err esk_ballast_grow(struct esk_ballast *ballast, uint64_t more, struct esk_error *error);
/* Frees the ballast's disk blocks, so that the admitted writes succeed. Runs on a worker. */
enum esk_err esk_ballast_spend(struct esk_ballast *ballast, struct esk_error *error);
/* Shrinks an idle ballast to one step, or to the steps that admitted bytes need. Runs on a
 * worker. */
enum esk_err esk_ballast_shrink(struct esk_ballast *ballast, struct esk_error *error);
