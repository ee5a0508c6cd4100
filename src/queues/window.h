/* SPDX-License-Identifier: Apache-2.0 */
/* A window is a share group's progress in one partition (a share-partition in KIP-932). It consists
 * of the first offset that was never delivered, and of the unfinished records below that offset,
 * stored as runs of records with the same state. All other earlier records are finished, so one
 * slow record does not hold back the rest.
 *
 *   new --> held --> accepted
 *           | ^ |
 *           | | +--> rejected, or at the delivery limit --> [archiving] --> dead
 *           | +-------------------------------+
 *           +--> released, or lock expired    |
 *                --> [delayed] --> available -+
 *
 * A delayed job goes from new or held into the schedule (schedule.h) without a delivery being
 * counted, and returns as available when it is due. So does a postponed job, if there is room.
 *
 * In a group with a dead-letter topic, a record is archiving until its dead letter has committed.
 *
 * A plain value without clock or disk; its bytes are in docs/internals/format-groups.md. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "queues/schedule.h"

#define ESK_QUEUE_PENDING_MAX 10000 /* The highest limit on a window's unfinished records. */
/* This many records that wait for a retry do not count towards that limit. */
#define ESK_QUEUE_DELAYED_MAX 20000
#define ESK_QUEUE_TRACKED_MAX (ESK_QUEUE_PENDING_MAX + ESK_QUEUE_DELAYED_MAX)
#define ESK_QUEUE_DELAY_MS_MAX 604800000 /* The longest delay within a window: seven days. */
#define ESK_QUEUE_REASON_BYTES_MAX 256   /* Of the text in which a worker explains a failure. */
#define ESK_QUEUE_DELIVERIES_MAX 127     /* The count of deliveries stops here. */
#define ESK_QUEUE_UNLIMITED UINT8_MAX    /* As deliveries_max: no record is given up. */
#define ESK_QUEUE_SUSPECT_DELIVERIES 2   /* See acquisition.c. */
#define ESK_QUEUE_FAILING_DELIVERIES 10  /* From this count on, the status names a job. */
/* A flag bit in a holder id. Such a holder's locks end when the coordinator's epoch changes,
 * because its connection may have ended too. */
#define ESK_HOLDER_IS_SESSION UINT64_C(1)
/* The highest six bits of a session's holder id are its gateway: a number for the process that has
 * the worker's connection, or 0. They are no part of the worker's identity. */
#define ESK_HOLDER_GATEWAY_SHIFT 58
#define ESK_QUEUE_GATEWAYS 64

/* Returns the holder id without its gateway. */
static inline uint64_t esk_holder_identity(uint64_t holder) {
    return holder & ESK_HOLDER_IS_SESSION ? holder % (UINT64_C(1) << ESK_HOLDER_GATEWAY_SHIFT)
                                          : holder;
}
/* Returns a bit set with the holder's gateway, or 0 if the holder is no session. */
static inline uint64_t esk_holder_gateway_bit(uint64_t holder) {
    return (holder & ESK_HOLDER_IS_SESSION) << (holder >> ESK_HOLDER_GATEWAY_SHIFT);
}

/* These values are sent between nodes. ACCEPT to RENEW have the numbers of Kafka's acknowledge
 * types. */
enum esk_ack_type : uint8_t {
    ESK_ACK_TYPE_NONE,
    ESK_ACK_TYPE_ACCEPT,
    ESK_ACK_TYPE_RELEASE,
    ESK_ACK_TYPE_REJECT,
    ESK_ACK_TYPE_RENEW,
    ESK_ACK_TYPE_UNSENT, /* Acquired but not sent to the client, so the delivery is not counted. */
    /* The log has no records in the range, which may extend beyond what was acquired. */
    ESK_ACK_TYPE_GAP,
    ESK_ACK_TYPE_ARCHIVED, /* The dead letters have committed. Never sent between nodes. */
    /* Only a node of release 0.11 sends this, in place of PARK, until it knows of feature level 10.
     */
    ESK_ACK_TYPE_NOT_DUE,
    ESK_ACK_TYPE_POSTPONE, /* Like RELEASE, but the delivery is not counted. */
    /* The records are delayed jobs that are not due, so they wait in the schedule, and no delivery
     * is counted. The range may extend beyond what was acquired. */
    ESK_ACK_TYPE_PARK,
};

struct esk_queue_range {
    uint64_t first;
    uint64_t end;       /* Exclusive. */
    uint8_t deliveries; /* In an acquired range: the delivery count, including this delivery. */
    enum esk_ack_type outcome; /* Only in an acknowledged range. */
    /* When the records are due: since 1970 with ESK_ACK_TYPE_PARK, and from now on with
     * ESK_ACK_TYPE_NOT_DUE. */
    int64_t time_ms;
};

/* The value of `deliveries` that marks a run of records as finished, until normalizing the window
 * drops the run. */
#define ESK_QUEUE_RUN_DONE UINT8_MAX
/* A flag in a stored run's delivery count: the run ends with a reason. */
#define ESK_QUEUE_RUN_HAS_REASON 0x80
/* A flag in a stored run's deadline: the stored holder is the former one. */
#define ESK_QUEUE_RUN_HAS_LAPSED (UINT64_C(1) << 62)

/* Values of until_ms in a run without a holder. The first two are stored and mark the run as
 * archiving. The third marks a released run until normalizing the window applies the back-off. */
#define ESK_QUEUE_UNTIL_REJECTED UINT64_MAX
#define ESK_QUEUE_UNTIL_EXHAUSTED (UINT64_MAX - 1)
#define ESK_QUEUE_UNTIL_BACKOFF (UINT64_MAX - 2)

struct esk_queue_run {
    uint64_t first;
    uint64_t end;
    uint64_t holder;   /* The holder of the lock, or 0. */
    uint64_t until_ms; /* The end of the lock or the delay; 0 if the records are available. */
    uint8_t deliveries;
    /* Why the records failed. Only an archiving run keeps its reason. It is borrowed from the
     * stored window or from an acknowledgement. */
    struct esk_slice reason;
    /* The holder whose lock has ended, or 0. It may still acknowledge the records. */
    uint64_t former_holder;
    bool is_postponed; /* Since the window was decoded. */
};

static inline bool esk_queue_run_is_archiving(const struct esk_queue_run *run) {
    return run->holder == 0 && run->until_ms >= ESK_QUEUE_UNTIL_EXHAUSTED;
}

/* The numbers of unfinished records by state. */
struct esk_queue_counts {
    uint32_t available, held, delayed, archiving;
};

/* After immediate_count failed deliveries without a pause, the n-th further one delays a record by
 * initial_ms * factor^(n-1), and at most by max_ms. */
struct esk_queue_backoff {
    uint32_t initial_ms; /* 0 means no back-off. */
    uint32_t factor_thousandths;
    uint32_t max_ms;
    uint8_t immediate_count;
};

/* Returns the delay after a record has failed in delivery number `deliveries`. */
uint64_t esk_queue_backoff_ms(const struct esk_queue_backoff *backoff, uint8_t deliveries);

struct esk_queue_limits {
    uint64_t now_ms;
    uint32_t epoch; /* The coordinator's leader epoch. */
    uint32_t pending_max;
    uint8_t deliveries_max;
    /* The shortest lock duration for a record's last allowed delivery, so that a record is not
     * given up while the broker itself is still reading it. */
    uint32_t last_lock_ms_min;
    uint32_t delayed_max; /* The delayed records that do not count towards pending_max. */
    struct esk_queue_backoff backoff;
    bool has_dead_letters;
    bool is_ordered;         /* Only the first unfinished job is delivered. See acquisition.c. */
    int64_t wall_ms;         /* The time by which the jobs in a schedule become due. */
    uint64_t ended_gateways; /* A bit set. The locks that were taken through these have ended. */
};

/* A window as it is stored, with its index (index.h) if it has one. */
struct esk_queue_encoded {
    uint64_t start;
    struct esk_slice bytes;
    const struct esk_queue_block *blocks;
    size_t block_count;
};

struct esk_queue_window {
    uint64_t next_offset;
    /* The decoded runs, which are ascending, disjoint and below next_offset. */
    struct esk_queue_run *runs;
    size_t count;
    size_t capacity;
    struct esk_queue_encoded stored; /* Borrowed. Its blocks are decoded on demand. */
    bool *is_decoded;                /* One flag for each block. */
    bool is_same_epoch;
    size_t decoded_count; /* The number of runs decoded so far. */
    struct esk_schedule_edit schedule;
    /* What has happened since the window was decoded: */
    bool is_changed, is_restarted;
    uint32_t accepted_suspects; /* See acquisition.c. */
    bool has_failed_suspects;
    bool has_postponed;
    uint64_t accepted, released; /* By their workers. */
    uint64_t given_up;           /* Records that reached the delivery limit. */
    uint64_t first_given_up;
    uint64_t dead;    /* Records that finished without success. */
    uint64_t removed; /* Unfinished offsets that were found to be below the log start. */
};
void esk_queue_window_fini(struct esk_queue_window *window);

/* The next three functions leave out the jobs in the schedule. The first one returns the first
 * unfinished offset. */
uint64_t esk_queue_window_start(const struct esk_queue_window *window);
uint64_t esk_queue_window_pending(const struct esk_queue_window *window);
struct esk_queue_counts esk_queue_window_counts(const struct esk_queue_window *window);
/* Appends a struct esk_queue_range to `ranges` for the first archiving records, within `span`
 * offsets. The outcome is ESK_ACK_TYPE_REJECT, or ESK_ACK_TYPE_RELEASE for the delivery limit. */
void esk_queue_window_list_archiving(struct esk_queue_window *window, uint64_t span,
                                     struct esk_buffer *ranges);
/* Returns the reason of the run that begins at an offset which that function has listed. */
struct esk_slice esk_queue_window_reason(const struct esk_queue_window *window, uint64_t offset);

/* Ends expired locks and delays, gives up records at the delivery limit, drops finished runs and
 * merges equal neighbours. Call it after decoding or acknowledging, before any other use of the
 * window. */
void esk_queue_window_normalize(struct esk_queue_window *window,
                                const struct esk_queue_limits *rules);

/* Whose turn it is in a window with stubborn or postponed records. See acquisition.c. */
struct esk_queue_turn {
    uint64_t retry_offset; /* The stubborn records below it have had their turn. */
    bool is_for_others;    /* The last acquisition was a lone stubborn record. */
    bool is_for_new;       /* The last acquisition began with a job that had returned. */
    uint8_t rounds_left;   /* The rounds that end before all jobs go by their offsets again. */
    uint64_t round_first, round_end; /* These offsets have yet to get their turn in this round. */
};
void esk_queue_turn_note_postponement(struct esk_queue_turn *turn);

/* The state of one worker's (lock holder's) acquisition of records, which may span the windows of
 * several partitions. */
struct esk_queue_acquisition {
    uint64_t holder;
    uint64_t until_ms;
    bool only_extends; /* A renewal leaves a lock that ends after until_ms as it is. */
    uint32_t records_left;
    uint32_t record_count; /* The records acquired so far. */
    bool has_suspects;     /* See acquisition.c. */
    /* How many suspects in the window at hand were accepted since the last one failed. */
    uint32_t accepted_suspects;
    struct esk_queue_turn turn; /* Of the window at hand. Acquiring records advances it. */
    /* When released records become available again; 0 applies the group's back-off. */
    uint64_t available_ms;
    uint64_t postponed_ms;   /* Takes the place of an available_ms of 0 for postponed records. */
    struct esk_slice reason; /* Why released or rejected records failed; may be empty. */
};
/* Returns how many more records may be unfinished. */
uint64_t esk_queue_window_room(const struct esk_queue_window *window,
                               const struct esk_queue_limits *rules);
/* Locks records at the offsets [log_start, log_end), and appends their ascending struct
 * esk_queue_range to `ranges` (acquisition.c). */
void esk_queue_window_acquire(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                              uint64_t log_start, uint64_t log_end,
                              struct esk_queue_acquisition *acquisition, struct esk_buffer *ranges);
/* Locks up to `room` records that were never delivered, and looks at no other. So it can stand for
 * that function while no job is available or due, and needs no normalizing after an acceptance. */
void esk_queue_window_acquire_new(struct esk_queue_window *window,
                                  const struct esk_queue_limits *rules, uint64_t log_end,
                                  uint64_t room, struct esk_queue_acquisition *acquisition,
                                  struct esk_buffer *ranges);

bool esk_queue_window_holds(struct esk_queue_window *window, uint64_t holder, uint64_t first,
                            uint64_t end);
/* Applies the range's ack type to the records in the range that the acquisition's holder has
 * locked, or was the last to lock. Returns the number of those records. */
uint64_t esk_queue_window_acknowledge(struct esk_queue_window *window,
                                      const struct esk_queue_acquisition *acquisition,
                                      struct esk_queue_range range);

/* Returns the number of records that have reached ESK_QUEUE_FAILING_DELIVERIES and will be tried
 * again, and sets *offset to the first of them. */
uint32_t esk_queue_window_find_failing(struct esk_queue_window *window, uint64_t *offset);
/* Returns whether the first unfinished record waits after a failed delivery. */
bool esk_queue_window_starts_with_retry(struct esk_queue_window *window);

/* Drops the offsets [first, end), which retention has removed, and counts them as `removed`.
 * Archiving records and the records of other holders stay. `holder` may be 0. */
void esk_queue_window_drop_removed(struct esk_queue_window *window, uint64_t holder, uint64_t first,
                                   uint64_t end);

/* Appends the encoding of a normalized window, excluding its start offset. A window without runs
 * appends nothing. */
void esk_queue_window_encode(const struct esk_queue_window *window, uint32_t epoch,
                             struct esk_buffer *out);
/* Decodes a window, or returns ESK_ERR_CORRUPT. The caller frees the window in either case. */
enum esk_err esk_queue_window_decode(uint64_t start, struct esk_slice bytes, uint32_t epoch,
                                     struct esk_queue_window *window);
/* Opens a window that has already been validated. Runs are decoded only when an operation needs
 * them. The window borrows the bytes and the index. */
void esk_queue_window_open(const struct esk_queue_encoded *stored, uint32_t epoch,
                           struct esk_queue_window *window);
