/* SPDX-License-Identifier: Apache-2.0 */
/* A tail flush is a job that writes a partition's applied state to files (tail_flush.c,
 * tail_flush_run.c). It holds the lock on the files (file_lock.h) from its creation until it is
 * finished. */
#pragma once

#include "partition/log/state.h"

struct eski_tail_flush;
/* Creates a flush of up to bytes_max of the tail, or of a state machine's snapshot. With `sync`,
 * the files are synced so that a checkpoint may follow. Returns nullptr if nothing can be flushed
 * now. */
struct eski_tail_flush *eski_tail_flush_create(struct esk_partition *partition, uint64_t bytes_max,
                                               bool sync);
/* Like eski_tail_flush_create with `sync`, for another worker than the shard's writer thread. */
struct eski_tail_flush *eski_tail_flush_create_concurrent(struct esk_partition *partition);
/* Creates a direct write: a flush that durably writes the tail and the pending batches up to and
 * including `last`. If the tail is very long, the flush writes only part of it and no pending
 * batch. The files must allow a direct write, and every pending entry up to `last` must have a
 * batch. */
struct eski_tail_flush *eski_tail_flush_create_range(struct esk_partition *partition,
                                                     const struct eski_pending_entry *last);
/* Executes the flush as a job on `worker`, and then runs `done` in the shard's loop. */
void eski_tail_flush_start(struct eski_tail_flush *flush, struct esk_executor *worker,
                           eski_job_step *done);
/* Encodes about bytes_max more of the producer state that the flush stores. Returns false if more
 * remains. Called in the shard's loop before the flush is executed. */
bool eski_tail_flush_encode(struct eski_tail_flush *flush, size_t bytes_max);
/* Performs the file operations. Blocks, so it runs in a worker. */
enum esk_err eski_tail_flush_execute(struct eski_tail_flush *flush);
/* Records what was written in the partition. If it sets *checkpoint, the caller must store *state
 * in the journal. */
enum esk_err eski_tail_flush_finish(struct eski_tail_flush *flush, bool *checkpoint,
                                    struct esk_raft_group_state *state, struct esk_error *error);
void eski_tail_flush_destroy(struct eski_tail_flush *flush);
/* Returns whether the partition has durable, applied entries after its newest checkpoint. */
bool eski_partition_dirty(const struct esk_partition *partition);
