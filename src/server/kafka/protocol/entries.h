/* SPDX-License-Identifier: Apache-2.0 */
/* The loop of the requests that wait for the broker once for each entry, such as a topic, group or
 * user. It runs one entry at a time, so a request has one operation in flight however large it is.
 *
 * The loop skips all remaining entries, with an error that the client may retry, when:
 * - the broker is stopping;
 * - an entry has waited in vain for a majority, since each further entry could wait as long;
 * - the call is expedited, because its client has left or its memory blocks other requests. */
#ifndef ESK_SERVER_KAFKA_PROTOCOL_ENTRIES_H
#define ESK_SERVER_KAFKA_PROTOCOL_ENTRIES_H

#include "server/kafka/protocol/call.h"

struct esk_kafka_entries;

struct esk_kafka_entries_ops {
    /* Handles the entry `index`. Returns true if it has started an operation, whose end must call
     * esk_kafka_entries_resume. */
    bool (*begin)(struct esk_kafka_entries *entries);
    /* Replaces `begin` for a skipped entry. NULL if the response already has the error. */
    void (*skip)(struct esk_kafka_entries *entries);
    void (*finish)(struct esk_kafka_entries *entries); /* Ends the call, now or later. */
    /* If false, an expedited call still runs its first ESK_KAFKA_STEP_ENTRIES entries. */
    bool has_costly_entries;
};

struct esk_kafka_entries {
    struct esk_kafka_call *call;
    const struct esk_kafka_entries_ops *ops;
    int32_t index, count;
    struct esk_error refusal; /* Why entries are skipped; its code is ESK_OK until then. */
    bool is_interrupted;      /* That reason is a stop, or that the call was expedited. */
    /* Internal state: */
    bool has_waited;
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
/* Continues with the next entry. `err` is the result of the current entry's operation. */
void esk_kafka_entries_resume(struct esk_kafka_entries *entries, enum esk_err err);
bool esk_kafka_entries_are_expedited(const struct esk_kafka_entries *entries);

#endif
