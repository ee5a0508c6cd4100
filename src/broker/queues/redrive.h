/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a share group's dead jobs back to their topics, with the caller's rights. The operation
 * follows the conventions of broker.h. One call works for a few seconds, and returns a cursor if
 * letters remain. docs/reference/queue-rules.md has the rules. */
#pragma once

#include "base/error.h"
#include "base/map.h"
#include "base/memory.h"

struct esk_broker_shard;
struct esk_caller;

#define ESK_REDRIVE_LETTERS_MAX 100000 /* The most letters of one call. */

struct esk_redrive_cursor {
    bool is_set;
    uint64_t partition, offset;
    /* The partition's end when the redrive reached it, or 0 before that. Jobs that die again during
     * the redrive lie beyond it. */
    uint64_t end;
};

/* Offsets of the dead-letter topic whose jobs were not sent. */
struct esk_redrive_unsent {
    uint32_t partition;
    uint64_t offset, count;
    const char *reason, *outcome, *message;
};

struct esk_redrive {
    struct esk_slice group;
    struct esk_slice from; /* Input and output. Empty selects the group's dead-letter topic. */
    const struct esk_caller *caller;
    bool is_dry_run;
    bool sends_doubtful;
    bool is_forced; /* Also sends the jobs that another group would see. */
    bool discards;  /* Gives up the letters that would be kept for a later redrive. */
    /* Sends nothing, but leaves the letter at the cursor out of all later redrives. */
    bool marks_handled;
    /* nullptr, or the offset before which the redrive ends in each of the first end_count
     * partitions. Further partitions are then left out. */
    const uint64_t *ends;
    size_t end_count;
    uint32_t letters_max;
    struct esk_redrive_cursor cursor; /* Input and output. */
    /* The outputs are valid after an error too, and describe the work before the error. */
    void (*done)(struct esk_redrive *redrive, enum esk_err err);
    /* Outputs: */
    uint64_t sent_count;
    uint64_t foreign_count;   /* The letters of other groups. */
    struct esk_map topics;    /* The set of the names of the topics that got jobs. */
    struct esk_buffer unsent; /* An array of struct esk_redrive_unsent. */
    const char *needs_force;  /* In a dry run, why the redrive would be refused; or nullptr. */
    uint32_t retry_after_s;   /* How long the caller's quota delays the next call. */
    struct esk_arena arena;
    struct esk_error error;
};
/* The caller zeroes the outputs, and calls esk_redrive_fini after `done`. Fails with
 * ESK_ERR_CONFLICT if another redrive of the group does not end in time or if it needs is_forced,
 * and with the errors of consumes, produces and commits. */
void esk_broker_redrive(struct esk_broker_shard *shard, struct esk_redrive *redrive);
void esk_redrive_fini(struct esk_redrive *redrive);

extern const struct esk_rpc_kind esk_redrive_lock_rpc;
