/* SPDX-License-Identifier: Apache-2.0 */
/* Read memory: the node's memory for records on their way from a log to a reader. A reader reserves
 * it before it allocates or keeps a block, and releases it when the last byte has left.
 *
 * The memory is divided into pools, so that one kind of reader never waits for another kind. A
 * *transient* pool is held only while the broker works, never while it waits for a client. A
 * response that waits for its client gives up its memory when another reader waits for that memory
 * (server/connection/spill.c).
 *
 * A reader first asks for its *essential* bytes: one batch or one record. All further bytes are
 * *optional*, and are refused when the pool is short, which makes the response smaller. A reader
 * that is refused its essential bytes releases all that it holds, and waits in the pool's queue.
 * No waiter holds memory, so waiting cannot deadlock. Essential bytes above half a pool are granted
 * beside the pool, to one reader at a time, so a batch of any size is read and delays no small one.
 *
 * Any thread may call these functions, but only one at a time for one reservation. None blocks. */
#pragma once

#include "base/list.h"
#include "platform/executor.h"

enum esk_read_pool {
    /* The transient pools: */
    ESK_POOL_BACKLOG_READS, /* File reads for consumers that are behind. */
    ESK_POOL_LOG_END_READS, /* File reads for consumers at the log end. */
    /* Responses that other nodes will send. Serving another node never needs this pool. */
    ESK_POOL_FORWARDED_READS,
    ESK_POOL_INTERNAL_READS, /* Offset lookups, repairs and the verification of mirrors. */
    /* The pools for responses that their clients have not read yet: */
    ESK_POOL_BACKLOG_RESPONSES,
    ESK_POOL_LOG_END_RESPONSES,
    ESK_READ_POOLS,
};
#define ESK_TRANSIENT_POOLS ESK_POOL_BACKLOG_RESPONSES

static inline enum esk_read_pool esk_read_pool(bool is_backlog) {
    return is_backlog ? ESK_POOL_BACKLOG_READS : ESK_POOL_LOG_END_READS;
}

static inline enum esk_read_pool esk_response_pool(bool is_backlog) {
    return is_backlog ? ESK_POOL_BACKLOG_RESPONSES : ESK_POOL_LOG_END_RESPONSES;
}

/* A reader may use this much without asking a pool, so a small response never waits. A socket takes
 * such a response at once, and the bytes count as the memory of the connection. */
#define ESK_UNRESERVED_BYTES (32u << 10)

struct esk_block;
struct esk_read_memory;

struct esk_read_memory *esk_read_memory_create(const uint64_t bytes_max[ESK_READ_POOLS]);
void esk_read_memory_destroy(struct esk_read_memory *memory); /* Does nothing for nullptr. */
/* Returns the bytes that are reserved in a pool. They may exceed its size by one large batch. */
uint64_t esk_read_memory_used(struct esk_read_memory *memory, enum esk_read_pool pool);
/* Returns whether a reader waits for a pool of responses. */
bool esk_read_memory_is_awaited(struct esk_read_memory *memory);
/* Returns whether a pool of responses is awaited, or is so full that responses shrink. */
bool esk_read_memory_is_short(struct esk_read_memory *memory);

enum esk_urgency { ESK_ESSENTIAL, ESK_OPTIONAL };

/* One reader's memory. It must be zeroed, except for the first three members. */
struct esk_reservation {
    struct esk_read_memory *memory; /* If nullptr, all requests succeed. */
    bool reserves_all;              /* ESK_UNRESERVED_BYTES does not apply. */
    /* Essential bytes of transient pools up to this size are granted even beyond the pool's size,
     * because the reader has waited for as much in another pool. A wait sets it. */
    uint64_t credit_bytes;
    bool is_shrunk;    /* Output: optional bytes were refused. */
    bool is_contended; /* Output: bytes were refused while other readers held some of the pool. */
    /* Output: what to wait for after essential bytes were refused, and otherwise 0 bytes. */
    enum esk_read_pool wanted_pool;
    uint64_t wanted_bytes;
    uint64_t used[ESK_READ_POOLS]; /* The bytes that the reader has asked for. */
    /* Internal state: */
    /* The bytes that were taken from each pool, and those of a large batch beside it. */
    uint64_t held[ESK_READ_POOLS][2];
    struct eski_block_use *shared; /* A list of the blocks from esk_reserve_shared. */
    uint64_t due;                  /* Orders the waiters of a pool. */
    struct esk_link link;
    struct esk_executor *waiter;
    struct esk_mail mail;
};

/* Asks for `bytes` more. Returns false, with nothing more reserved, if that would have to wait. */
bool esk_reserve(struct esk_reservation *reservation, enum esk_read_pool pool, uint64_t bytes,
                 enum esk_urgency need);
/* A socket takes a smaller block almost at once, so it is not worth sharing its charge. */
#define ESK_SHARED_BYTES_MIN (128u << 10)
/* Works like esk_reserve for the first block of a response, which other responses may hold too. The
 * block is charged once for all of them, and is not part of `used`. It stays referenced until
 * esk_reservation_release. The reader must ask the pool for no further essential bytes. */
bool esk_reserve_shared(struct esk_reservation *reservation, enum esk_read_pool pool,
                        struct esk_block *block, enum esk_urgency need);
/* Sets the use of a pool to the bytes that turned out to be needed, even if the pool is full. It is
 * for sizes that could only be estimated in advance. */
void esk_reservation_correct(struct esk_reservation *reservation, enum esk_read_pool pool,
                             uint64_t bytes);
/* Returns the bytes in use in all transient pools. */
uint64_t esk_reservation_transient_bytes(const struct esk_reservation *reservation);
/* Returns whether any memory was taken from a pool. */
bool esk_reservation_is_held(const struct esk_reservation *reservation);
/* Returns how many of a response's bytes other readers wait for. A shared block is divided among
 * its readers. */
uint64_t esk_reservation_awaited_bytes(const struct esk_reservation *reservation);
/* Moves all memory and outputs of `from` to `to`. */
void esk_reservation_merge(struct esk_reservation *to, struct esk_reservation *from);
/* Returns the memory that is held but not used. */
void esk_reservation_trim(struct esk_reservation *reservation);
void esk_reservation_release_transient(struct esk_reservation *reservation);
/* Returns all memory, and clears the credit. The outputs stay. */
void esk_reservation_release(struct esk_reservation *reservation);

/* Releases all memory, and waits for wanted_bytes of wanted_pool. `run` is then called on `waiter`
 * with &reservation->mail, exactly once and never from inside this call. The bytes are then held
 * but not used, so that the reader can start over and ask for them again. */
void esk_reservation_wait(struct esk_reservation *reservation, struct esk_executor *waiter,
                          void (*run)(struct esk_mail *mail));
/* Ends a wait soon, with or without the memory. Call it on `waiter`, before `run`. */
void esk_reservation_expedite(struct esk_reservation *reservation);
