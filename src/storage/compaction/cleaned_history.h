/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers since when all replicas of a log have been compacted up to which offset. A consumer may
 * have read a deleted value until then, so a tombstone's retention counts from that time.
 *
 * The delete horizon in a batch does not suffice, because followers and mirrors copy it while they
 * still have the deleted values. The functions do no I/O. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define ESK_CLEANED_STEPS_MAX 12

/* A zeroed struct is an empty history, which keeps all tombstones. */
struct esk_cleaned_history {
    size_t count;
    struct esk_cleaned_step {
        uint64_t offset;
        int64_t time_ms;            /* On the partition's clock. */
    } steps[ESK_CLEANED_STEPS_MAX]; /* In ascending order of offsets. */
};

/* Returns the offset of the newest step, or 0. */
uint64_t esk_cleaned_history_end(const struct esk_cleaned_history *history);
/* Adds a step, whose offset must exceed the history's end. The step may replace its predecessor,
 * whose tombstones then stay longer by at most a tenth of retention_ms. */
void esk_cleaned_history_add(struct esk_cleaned_history *history, struct esk_cleaned_step step,
                             int64_t retention_ms);
/* Returns the offset below which all replicas have been compacted for at least retention_ms. */
uint64_t esk_cleaned_history_expired(const struct esk_cleaned_history *history, int64_t now_ms,
                                     int64_t retention_ms);
