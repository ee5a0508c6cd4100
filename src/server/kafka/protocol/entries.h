/* SPDX-License-Identifier: Apache-2.0 */
/* The loop of the requests that wait for the broker once for each entry, such as a topic, group or
 * user. It begins the entries in their order, in rounds of at most `width` operations, which can
 * share a flush. A round begins when the previous one has ended, so a request's memory and the work
 * that a stop waits for are bounded however large the request is.
 *
 * The loop skips all remaining entries, with an error that the client may retry, when:
 * - the broker is stopping;
 * - an entry has waited in vain for a majority, since each further entry could wait as long;
 * - the call is expedited, because its client has left or its memory blocks other requests. */
#pragma once

#include "server/kafka/protocol/call.h"

struct esk_kafka_entries;

struct esk_kafka_entries_ops {
    /* Handles the entry `index`. Returns true if it has started an operation, whose end must call
     * esk_kafka_entries_resume. With a width above 1, `index` has changed by then, and the
     * operation must not end inside this call. */
    bool (*begin)(struct esk_kafka_entries *entries);
    /* Replaces `begin` for a skipped entry. nullptr if the response already has the error. */
    void (*skip)(struct esk_kafka_entries *entries);
    void (*finish)(struct esk_kafka_entries *entries); /* Ends the call, now or later. */
    /* If false, an expedited call still runs its first ESK_KAFKA_STEP_ENTRIES entries. */
    bool has_costly_entries;
};

struct esk_kafka_entries {
    struct esk_kafka_call *call;
    const struct esk_kafka_entries_ops *ops;
    int32_t index, count;
    uint32_t width;           /* Initially 1. The caller may raise it, and then keeps it above 1. */
    uint32_t running;         /* The operations of the current round that have not ended. */
    bool is_postponed;        /* See esk_kafka_entries_postpone. */
    struct esk_error refusal; /* Why entries are skipped; its code is ESK_OK until then. */
    bool is_interrupted;      /* That reason is a stop, or that the call was expedited. */
    /* Internal state: */
    bool has_waited;
    struct eski_entry_slot *slots, **free_slot;
    uint64_t subject_bits[32]; /* A subject whose bit is clear has not occurred in this round. */
    uint64_t began_ns;
    struct esk_mail mail;
};

/* Prepares a zeroed struct, or a finished one for further entries of the same call, whose refusal
 * then still applies. Takes over call->expedite. */
void esk_kafka_entries_init(struct esk_kafka_entries *entries, struct esk_kafka_call *call,
                            const struct esk_kafka_entries_ops *ops, int32_t count);
/* Starts the loop. The call may end inside this function and inside the next two. */
void esk_kafka_entries_run(struct esk_kafka_entries *entries);
/* Starts the loop after a wait that all entries depend on. Skips them unless `err` is ESK_OK. */
void esk_kafka_entries_run_after(struct esk_kafka_entries *entries, enum esk_err err);
/* Reports the result of an entry's operation. The last of a round starts the next round. */
void esk_kafka_entries_resume(struct esk_kafka_entries *entries, enum esk_err err);
bool esk_kafka_entries_are_expedited(const struct esk_kafka_entries *entries);

/* --- For `begin`, if the width may exceed 1 --- */

/* Returns `size` bytes for the state of the entry's operation, which last until the next round.
 * They are zeroed or hold an earlier entry's state. All entries must call this, with one size. */
void *esk_kafka_entries_state(struct esk_kafka_entries *entries, size_t size);
/* For an entry that depends on earlier ones. Returns true if some of those are running. `begin`
 * must then return false, and is called for the same entry in the next round. */
bool esk_kafka_entries_postpone(struct esk_kafka_entries *entries);
/* The same, but only if a running entry has given the same `subject`, which is an id or a hash.
 * Call it after esk_kafka_entries_state. */
bool esk_kafka_entries_postpone_repeat(struct esk_kafka_entries *entries, uint64_t subject);
