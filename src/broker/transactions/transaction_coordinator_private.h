/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory state that the transaction coordinator keeps during a coordinator term, in addition
 * to the replicated transaction table (transactions/table.h). There is one driver for each
 * transactional id that has an open transaction or a request. Everything runs in the loop of the
 * offset partition's shard. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/transactions/transactions.h"
#include "observe/limits.h"

enum eski_transaction_outcome { ESKI_COMMITTED, ESKI_ABORTED, ESKI_TIMED_OUT, ESKI_OUTCOMES };

/* The transaction coordinator's state in one shard. */
struct eski_transaction_coordinator {
    struct esk_broker_shard *shard;
    struct esk_map by_id;
    struct esk_timer expiry_timer;
    uint32_t expiry_partition; /* The offset partition that the expiry scan is in. */
    /* The last transactional id that the expiry scan visited there; the scan resumes with the next
     * id after it. */
    struct esk_buffer expiry_cursor;
    /* The holds with which a backup delays decisions (hold.c), keyed by offset partition. */
    struct esk_u64_map holds;
    bool is_stopped;
    struct esk_counter outcomes[ESKI_OUTCOMES];
    struct esk_counter open_count, oldest_ns; /* Gauges, as of the last metrics scrape. */
};

struct eski_transaction_driver {
    struct esk_broker_shard *shard;
    uint32_t partition;
    struct esk_link queue; /* The waiting requests. */
    bool is_busy;          /* An entry, markers or a producer id allocation are in flight. */
    bool is_stalled;       /* The log entry in flight is waiting for disk space. */
    bool grants;           /* The entry in flight fulfils the first request in the queue. */
    /* The outcome that the entry in flight decides, or ESKI_OUTCOMES for none. */
    enum eski_transaction_outcome outcome;
    struct esk_submit submit;
    struct esk_timer timer;
    int64_t fresh_id; /* An unused producer id, or -1. */
    /* The serial number of the transaction whose markers are all durable. */
    uint64_t marked_serial;
    uint64_t timed_serial; /* The serial number of the transaction that deadline_ns applies to. */
    uint64_t deadline_ns;  /* When that transaction times out. */
    /* When the producer last added an offset partition. If a group coordinator has verified a
     * commit since then, the Raft group id and the leader epoch of its partition; otherwise the id
     * is 0. */
    uint64_t offsets_added_ns, verified_group_id;
    int32_t verified_epoch;
    size_t id_size;
    uint8_t id[];
};

static inline struct esk_slice
eski_transaction_driver_id(const struct eski_transaction_driver *driver) {
    return esk_slice(driver->id, driver->id_size);
}

/* Call init before the loops run, stop in the loop while the broker stops, and fini afterwards
 * (transaction_coordinator.c). */

void eski_transaction_coordinator_init(struct esk_broker_shard *shard);
void eski_transaction_coordinator_stop(struct esk_broker_shard *shard);
void eski_transaction_coordinator_fini(struct esk_broker_shard *shard);

/* --- The driver that serves one transactional id (driver.c) --- */

struct eski_transaction_driver *eski_transaction_driver_obtain(struct esk_broker_shard *shard,
                                                               uint32_t partition,
                                                               struct esk_slice id);
/* Starts whatever work is due, unless the driver is busy. Frees the driver if it has no work or the
 * coordinator term has ended. */
void eski_transaction_driver_run(struct eski_transaction_driver *driver);
/* Gets the id's state, or returns false if it has none. The transaction is reported as completed as
 * soon as all its markers are durable, even if that is not stored yet. The state's `groups` are
 * borrowed until the next entry is applied. */
bool eski_transaction_driver_state(const struct eski_transaction_driver *driver,
                                   struct esk_transaction *state);

/* --- Whether a transaction's offsets have arrived (overdue_offsets.c) --- */

/* Records a command that adds or verifies an offset partition, and ignores any other. */
void eski_overdue_offsets_note(struct eski_transaction_driver *driver,
                               const struct esk_transaction_command *command);
/* Serves a request with only_checks_offsets, and returns its result. */
enum esk_err eski_overdue_offsets_check(struct esk_transaction_request *request);

/* --- Expiry and memory budget of transactional ids (expiry.c) --- */

/* Starts the periodic scan for expired ids; later calls do nothing. */
void eski_id_expiry_start(struct esk_broker_shard *shard);
enum eski_id_expiry { ESKI_ID_KEPT, ESKI_ID_EXPIRED, ESKI_ID_EVICTED /* early, for memory */ };
/* Returns what is to become of an idle id, by the offset partition's clock. */
enum eski_id_expiry eski_id_expiry_of(const struct esk_broker_shard *shard, uint32_t partition,
                                      const struct esk_transaction *state);
/* Returns the memory use and budget in bytes, summed over the shard's offset partitions. */
struct esk_limit_usage eski_transactional_id_memory(const struct esk_broker_shard *shard);

/* --- Holding back transaction decisions during a backup (hold.c) --- */

/* Works like esk_coordinator_term_submit, but defers the entry while a backup holds back the offset
 * partition's transaction decisions. */
void eski_hold_submit(struct esk_broker_shard *shard, uint32_t partition,
                      struct esk_submit *submit);
/* Ends the offset partition's hold, if it has one. */
void eski_hold_end(struct esk_broker_shard *shard, uint32_t partition);

/* --- Writing transaction markers (markers.c) --- */

extern const struct esk_rpc_kind eski_transaction_marker_rpc;
/* Sends a marker to each of the transaction's partitions, of which there must be at least one.
 * `done` is never called before this function returns. */
void eski_markers_send(struct eski_transaction_driver *driver, const struct esk_transaction *state,
                       void (*done)(struct eski_transaction_driver *driver, uint64_t serial,
                                    enum esk_err err));

/* --- Listings and metrics of transactions (views.c) --- */

extern const struct esk_rpc_kind eski_transaction_listing_rpc;
void eski_transaction_coordinator_register_metrics(struct esk_broker_shard *shard);
void eski_transaction_coordinator_refresh_metrics(struct esk_broker_shard *shard);

/* Carries a client's request to the coordinator (transaction_coordinator.c). */
extern const struct esk_rpc_kind eski_transaction_rpc;
