/* SPDX-License-Identifier: Apache-2.0 */
/* The loop of the requests that read many groups or transactional ids from their coordinators. The
 * reads run in rounds (entries.h), and a round visits each shard once (broker/rpc/bundle.c).
 *
 * A request may name a large group any number of times, so two things are bounded:
 * - The response. Once it is full, the remaining entries keep COORDINATOR_NOT_AVAILABLE, and the
 *   client retries them.
 * - The copies that a round holds. A round has no name twice, so it never holds more than the
 *   coordinators do. The rounds also become narrower once an entry has turned out to be large. */
#pragma once

#include "server/kafka/protocol/call.h"

/* The first member of a handler's state for one entry. That state is reused for later entries. */
struct esk_kafka_read {
    struct esk_kafka_call *call;
    int32_t index;
    void *result; /* The entry's element of the response. */
    struct esk_slice name;
    bool is_one_of_many;
    /* The arena of the operations that the coordinator fills, which `begin` may set. It is emptied
     * when the read ends, so the response must copy from it to the call's arena. */
    struct esk_arena *arena;
    /* Memory outside the call's arena that the result keeps. The handler may set it for the end of
     * the read, which charges it. */
    size_t kept_bytes;
    /* Internal state: */
    struct eski_reads *reads;
    struct esk_kafka_read *next;
};

struct esk_kafka_reads_ops {
    size_t read_bytes, result_bytes; /* The sizes of the handler's state and of a result. */
    /* Fills in an entry's result with COORDINATOR_NOT_AVAILABLE, and returns the entry's name. */
    struct esk_slice (*prepare)(struct esk_kafka_call *call, int32_t index, void *result);
    /* Returns true if it has started an operation, which must lead to esk_kafka_read_end in a later
     * mail. Otherwise the result is complete. */
    bool (*begin)(struct esk_kafka_read *read);
    void (*answer)(struct esk_kafka_call *call, const void *results, int32_t count);
};

/* Reads `count` entries, and has the call answered, which may happen inside this function. `ops` is
 * borrowed until then. Takes over call->expedite. */
void esk_kafka_reads_run(struct esk_kafka_call *call, const struct esk_kafka_reads_ops *ops,
                         int32_t count);
/* Returns whether the response has reached its bound, so that the read must add nothing to it. */
bool esk_kafka_read_lacks_room(const struct esk_kafka_read *read);
/* Ends the read with the result of its operation. The call may end inside this function. */
void esk_kafka_read_end(struct esk_kafka_read *read, enum esk_err err);
