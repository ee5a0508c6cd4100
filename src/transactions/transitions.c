/* SPDX-License-Identifier: Apache-2.0 */
#include "transactions/transitions.h"

#include "model/producer_id.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <stdlib.h>

/* A producer's highest epoch. INT16_MAX is reserved for its last markers. */
#define EPOCH_MAX (INT16_MAX - 1)

static const struct esk_producer_id_and_epoch nobody = {-1, -1};

/* The changes of phase that a command may cause, as [from][to]. No command changes COMMITTING or
 * ABORTING, because the decision is final: the driver completes those phases by writing the
 * markers. ABORTING without ONGOING before it is the abort of an empty transaction. */
static const bool phase_may_follow[ESK_TRANSACTION_PHASES][ESK_TRANSACTION_PHASES] = {
    [ESK_TRANSACTION_EMPTY] = {[ESK_TRANSACTION_EMPTY] = true,
                               [ESK_TRANSACTION_ONGOING] = true,
                               [ESK_TRANSACTION_ABORTING] = true},
    [ESK_TRANSACTION_ONGOING] = {[ESK_TRANSACTION_ONGOING] = true,
                                 [ESK_TRANSACTION_COMMITTING] = true,
                                 [ESK_TRANSACTION_ABORTING] = true},
    [ESK_TRANSACTION_COMMITTED] = {[ESK_TRANSACTION_EMPTY] = true,
                                   [ESK_TRANSACTION_ONGOING] = true,
                                   [ESK_TRANSACTION_ABORTING] = true},
    [ESK_TRANSACTION_ABORTED] = {[ESK_TRANSACTION_EMPTY] = true,
                                 [ESK_TRANSACTION_ONGOING] = true,
                                 [ESK_TRANSACTION_ABORTING] = true},
};

struct decision {
    const struct esk_transaction *state;
    const struct esk_transaction_command *command;
    int64_t fresh_id;
    struct esk_transaction_transition transition; /* Its `next` starts as a copy of `state`. */
};

static bool is_asked_by(const struct decision *decision, struct esk_producer_id_and_epoch who) {
    return who.id >= 0 && decision->command->producer.id == who.id &&
           decision->command->producer.epoch == who.epoch;
}

static enum esk_err check_producer(const struct decision *decision) {
    if (is_asked_by(decision, decision->state->producer)) {
        return ESK_OK;
    }
    return decision->command->producer.id == decision->state->producer.id ||
                   is_asked_by(decision, decision->state->previous)
               ? ESK_ERR_PRODUCER_EPOCH
               : ESK_ERR_PRODUCER_UNKNOWN;
}

/* Bumps the producer's epoch. When the epochs are exhausted, the producer continues under a new
 * id. */
static void raise_epoch(struct decision *decision) {
    struct esk_transaction *next = &decision->transition.next;
    next->previous = next->producer;
    next->marked =
        (struct esk_producer_id_and_epoch){next->producer.id, (int16_t)(next->producer.epoch + 1)};
    if (next->producer.id >= 0 && next->producer.epoch < EPOCH_MAX) {
        next->producer.epoch++;
    } else if (decision->fresh_id >= 0) {
        uint64_t owner =
            decision->state->owner != 0 ? decision->state->owner : decision->command->owner;
        uint64_t id = esk_producer_id_make((uint64_t)decision->fresh_id, owner);
        next->producer = (struct esk_producer_id_and_epoch){(int64_t)id, 0};
    } else {
        decision->transition.step = ESK_TRANSITION_NEEDS_ID;
    }
}

static void begin_transaction(struct esk_transaction *next) {
    next->phase = ESK_TRANSACTION_ONGOING;
    next->serial++;
    next->started_ms = next->changed_ms;
    next->previous = nobody;
}

static void end_transaction(struct decision *decision, bool commits, bool raises_epoch) {
    struct esk_transaction *next = &decision->transition.next;
    decision->transition.step = ESK_TRANSITION_STORE;
    next->phase = commits ? ESK_TRANSACTION_COMMITTING : ESK_TRANSACTION_ABORTING;
    next->marked = next->producer;
    if (raises_epoch) {
        raise_epoch(decision);
    }
}

static enum esk_err decide_init(struct decision *decision) {
    const struct esk_transaction *state = decision->state;
    struct esk_transaction *next = &decision->transition.next;
    bool is_successor = decision->command->producer.id < 0 || state->producer.id < 0;
    bool is_raised = is_asked_by(decision, state->previous);
    if (!is_successor && !is_raised && !is_asked_by(decision, state->producer)) {
        return ESK_ERR_PRODUCER_EPOCH;
    }
    if (esk_transaction_is_ending(state->phase)) {
        return ESK_ERR_TRANSACTION_BUSY;
    }
    if (state->phase == ESK_TRANSACTION_ONGOING) {
        decision->transition.step = ESK_TRANSITION_STORE_FIRST;
        next->phase = ESK_TRANSACTION_ABORTING;
    } else {
        decision->transition.step = ESK_TRANSITION_STORE;
        next->phase = ESK_TRANSACTION_EMPTY;
        next->started_ms = -1;
        next->timeout_ms = decision->command->timeout_ms;
        next->owner = state->owner != 0 ? state->owner : decision->command->owner;
    }
    if (!is_raised) {
        raise_epoch(decision);
    }
    next->previous = decision->command->producer;
    return ESK_OK;
}

static int compare_group_ids(const void *a, const void *b) {
    return *(const uint64_t *)a < *(const uint64_t *)b
               ? -1
               : *(const uint64_t *)a > *(const uint64_t *)b;
}

static void list_missing_groups(struct decision *decision) {
    struct esk_transaction *next = &decision->transition.next;
    struct esk_buffer missing = {0};
    for (size_t i = 0; i < decision->command->group_count; i++) {
        if (!esk_transaction_has_raft_group(decision->state, decision->command->groups[i])) {
            esk_buffer_append(&missing, &decision->command->groups[i], sizeof(uint64_t));
        }
    }
    size_t count = missing.size / sizeof(uint64_t);
    next->groups = (void *)missing.data;
    if (count > 1) {
        qsort(next->groups, count, sizeof(uint64_t), compare_group_ids);
    }
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || next->groups[i] != next->groups[i - 1]) {
            next->groups[next->group_count++] = next->groups[i];
        }
    }
}

static enum esk_err decide_partitions(struct decision *decision) {
    bool is_ongoing = decision->state->phase == ESK_TRANSACTION_ONGOING;
    enum esk_err err = check_producer(decision);
    if (err != ESK_OK) {
        return err;
    }
    if (esk_transaction_is_ending(decision->state->phase)) {
        return ESK_ERR_TRANSACTION_BUSY;
    }
    list_missing_groups(decision);
    if (is_ongoing && decision->transition.next.group_count == 0) {
        return ESK_OK;
    }
    if (decision->command->action == ESK_TRANSACTION_VERIFY) {
        return ESK_ERR_TRANSACTION_STATE;
    }
    decision->transition.step = ESK_TRANSITION_STORE;
    if (!is_ongoing) {
        begin_transaction(&decision->transition.next);
    }
    return ESK_OK;
}

static bool is_decided_as(enum esk_transaction_phase phase, bool commits) {
    return commits ? phase == ESK_TRANSACTION_COMMITTING || phase == ESK_TRANSACTION_COMMITTED
                   : phase == ESK_TRANSACTION_ABORTING || phase == ESK_TRANSACTION_ABORTED;
}

static enum esk_err decide_end(struct decision *decision) {
    enum esk_transaction_phase phase = decision->state->phase;
    bool commits = decision->command->action == ESK_TRANSACTION_COMMIT;
    bool raises_epoch = decision->command->raises_epoch;
    struct esk_producer_id_and_epoch last_to_end =
        raises_epoch ? decision->state->previous : decision->state->producer;
    if (phase > ESK_TRANSACTION_ONGOING && is_asked_by(decision, last_to_end)) {
        return is_decided_as(phase, commits) ? ESK_OK : ESK_ERR_TRANSACTION_STATE;
    }
    enum esk_err err = check_producer(decision);
    if (err != ESK_OK) {
        return err;
    }
    if (esk_transaction_is_ending(phase)) {
        return ESK_ERR_TRANSACTION_BUSY;
    }
    if (phase != ESK_TRANSACTION_ONGOING) {
        if (commits || !raises_epoch) {
            return ESK_ERR_TRANSACTION_STATE;
        }
        /* Abort an empty transaction, because the producer's first write may still be in flight. */
        begin_transaction(&decision->transition.next);
    }
    end_transaction(decision, commits, raises_epoch);
    return ESK_OK;
}

static enum esk_err decide_cancel(struct decision *decision) {
    if (decision->state->phase != ESK_TRANSACTION_ONGOING) {
        return decision->state->phase == ESK_TRANSACTION_ABORTING ? ESK_OK
                                                                  : ESK_ERR_TRANSACTION_STATE;
    }
    enum esk_err err = decision->command->producer.id < 0 ? ESK_OK : check_producer(decision);
    if (err == ESK_OK) {
        end_transaction(decision, false, !ESK_MUTATED(ABORT_KEEPS_EPOCH));
    }
    return err;
}

static enum esk_err decide_named_cancel(struct decision *decision) {
    return decision->state->serial == decision->command->serial ? decide_cancel(decision)
                                                                : ESK_ERR_TRANSACTION_STATE;
}

static void check_decision(const struct decision *decision) {
    const struct esk_transaction_transition *transition = &decision->transition;
    if (transition->step == ESK_TRANSITION_ANSWER) {
        ESK_ASSERT(transition->next.phase == decision->state->phase);
        return;
    }
    ESK_ASSERT(transition->err == ESK_OK); /* A refused command stores nothing. */
    ESK_ASSERT(phase_may_follow[decision->state->phase][transition->next.phase]);
}

struct esk_transaction_transition
esk_transaction_decide(const struct esk_transaction *state,
                       const struct esk_transaction_command *command, int64_t fresh_id,
                       int64_t now_ms) {
    static enum esk_err (*const deciders[ESK_TRANSACTION_ACTION_COUNT])(struct decision *) = {
        [ESK_TRANSACTION_INIT] = decide_init,
        [ESK_TRANSACTION_ADD_PARTITIONS] = decide_partitions,
        [ESK_TRANSACTION_VERIFY] = decide_partitions,
        [ESK_TRANSACTION_COMMIT] = decide_end,
        [ESK_TRANSACTION_ABORT] = decide_end,
        [ESK_TRANSACTION_CANCEL] = decide_cancel,
        [ESK_TRANSACTION_CANCEL_NAMED] = decide_named_cancel,
    };
    const struct esk_transaction unknown = {.producer = nobody, .previous = nobody};
    if (state == nullptr && command->action != ESK_TRANSACTION_INIT) {
        bool cancels = command->action == ESK_TRANSACTION_CANCEL ||
                       command->action == ESK_TRANSACTION_CANCEL_NAMED;
        return (struct esk_transaction_transition){.err = cancels ? ESK_ERR_NOT_FOUND
                                                                  : ESK_ERR_PRODUCER_UNKNOWN};
    }
    state = state != nullptr ? state : &unknown;
    if (state->owner != 0 && state->owner != command->owner && !command->admin) {
        return (struct esk_transaction_transition){.err = ESK_ERR_FORBIDDEN};
    }
    struct decision decision = {state, command, fresh_id, {.next = *state}};
    decision.transition.next.groups = nullptr;
    decision.transition.next.group_count = 0;
    decision.transition.next.changed_ms = now_ms;
    if (state->owner == 0 && command->owner == ESK_OWNER_ACLS) {
        /* A producer that runs during an upgrade sends no further InitProducerId. */
        decision.transition.next.owner = ESK_OWNER_ACLS;
    }
    decision.transition.err = deciders[command->action](&decision);
    check_decision(&decision);
    return decision.transition;
}
