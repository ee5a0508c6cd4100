/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a share group's dead letters (KIP-1191), in the group's coordinator.
 *
 * Invariant: in a group with a dead-letter topic, a failed record is finished only after its dead
 * letter has committed. Until then the stored window lists the record as archiving. A writer works
 * in rounds, and each step is durable before the next step begins:
 *
 *   1. list the archiving records of one partition   (a call, answered after its batch's entry)
 *   2. read them
 *   3. check the topic, and produce                  (flushed, whatever the flush setting)
 *   4. finish the records                            (a call)
 *
 * A writer stores nothing. After a crash or a change of coordinator, the next writer starts at step
 * 1. If step 3 had committed and step 4 had not, or the outcome of step 3 was unknown, the topic
 * gets a letter twice. A failed step is tried again for as long as the records are archiving. */
#pragma once

#include "broker/consume/walk.h"
#include "broker/produce/produce.h"
#include "broker/queues/call.h"

#define ESKI_DEAD_LETTERS_PER_ROUND 1000 /* One round covers at most this many offsets. */

/* --- The writers (dead_letter_writer.c) --- */

/* Makes sure that a group with a dead-letter topic has a writer, which lives as long as the group
 * has unfinished records. With `is_due`, the next round begins without a pause. */
void eski_dead_letters_watch(struct esk_broker_shard *shard, struct esk_slice group, bool is_due);
/* Ends the writers of an offset partition, or all writers if the shard is stopping. Returns false
 * while one of them is still in a round. */
bool eski_dead_letters_end(struct esk_broker_shard *shard, uint32_t partition);
/* Sets the call's dead_letter_topic and dead_letter_error, in the call's arena. */
void eski_dead_letters_describe(const struct esk_broker_shard *shard, struct esk_queue_call *call);

/* --- The letters (dead_letter_batch.c) --- */

/* Returns whether the group's letters have copies of their records. */
bool eski_dead_letters_copy(const struct esk_broker_shard *shard, struct esk_slice group);
/* Checks that the group's dead-letter topic can receive its letters. */
enum esk_err eski_dead_letters_check(const struct esk_broker_shard *shard, struct esk_slice group,
                                     struct esk_error *error);
/* Makes these checks, and builds a sealed produce with the letters for the item's ranges. The
 * ranges are cut down to the records that got a letter. `source` is the read of those records, or
 * nullptr if they could not be read. The produce's topic is allocated in `arena`. After an error,
 * which is in produce->error, the caller still calls esk_produce_end. */
enum esk_err eski_dead_letters_build(struct esk_broker_shard *shard, struct esk_slice group,
                                     struct esk_queue_item *item, const struct esk_consume *source,
                                     struct esk_arena *arena, struct esk_produce *produce);
