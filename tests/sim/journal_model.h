/* SPDX-License-Identifier: Apache-2.0 */
/* The model of what a journal must recover: the result of some prefix of the appends. The prefix
 * must include every append reported as durable, and every append reported as persisted if only the
 * process died. */
#pragma once

#include "run.h"

#include "journal/journal.h"

#define JOURNAL_MODEL_GROUPS 5
#define JOURNAL_MODEL_ENTRIES_MAX 4096

struct journal_model_entry {
    uint64_t index, term;
    uint64_t payload; /* The unique seed of the payload's bytes. */
    uint32_t size;
    enum esk_entry_kind kind;
};

struct journal_model_group {
    bool known;
    struct esk_raft_group_state state;
    struct journal_model_entry *entries; /* The entries after the checkpoint, in index order. */
    size_t count, capacity;
};

struct journal_model_state {
    struct journal_model_group groups[JOURNAL_MODEL_GROUPS]; /* Indexed by group id - 1. */
};

struct journal_model_op {
    enum {
        JOURNAL_MODEL_ENTRY,
        JOURNAL_MODEL_STATE,
        JOURNAL_MODEL_FORGET,
        JOURNAL_MODEL_OPEN
    } kind;
    uint64_t group_id;
    struct journal_model_entry entry;
    struct esk_raft_group_state state;
    /* For JOURNAL_MODEL_OPEN. */
    struct esk_raft_group_state states[JOURNAL_MODEL_GROUPS];
    size_t state_count;
};

struct journal_model {
    struct journal_model_state base; /* The result of the last recovery. */
    struct journal_model_op **ops;   /* The operations since then, in order. */
    size_t count, capacity;
    size_t persisted, durable;  /* How many of `ops` were reported so. */
    bool persisted_may_be_lost; /* The power failed, or a write-back did. */
    bool all_may_be_lost;       /* A frame was damaged that no other frame proves durable. */
};

void journal_model_state_copy(struct journal_model_state *to,
                              const struct journal_model_state *from);
void journal_model_state_free(struct journal_model_state *image);
void journal_model_state_apply(struct journal_model_state *image,
                               const struct journal_model_op *op);
struct journal_model_op *journal_model_add(struct journal_model *model);
/* Generates an entry's payload from its seed. */
void journal_model_payload(uint64_t seed, uint8_t *bytes, uint32_t size);
/* Returns whether `recovered` is the result of an allowed prefix of the operations, and if so makes
 * it the new base. */
bool journal_model_accept(struct sim_run *run, struct journal_model *model,
                          const struct journal_model_state *recovered);
