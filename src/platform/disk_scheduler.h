/* SPDX-License-Identifier: Apache-2.0 */
/* Shares the data folder's disk between the journals, which never wait, and bulk work, which needs
 * a permit for each transfer. The permits in use fit in a window (disk_window.h). When no journal
 * has flushed for ten seconds, there is no latency to protect, and the window is unbounded.
 *
 * Waiting threads get bytes in proportion to the weights of their work (self-clocked fair
 * queueing), so a small transfer overtakes large ones, and none starves. A thread waits outside of
 * any file call, so disk_timer.h does not count the wait as a stall. A thread must not ask for a
 * second permit. If no transfer ends for a quarter of a second, the permits in use stop counting,
 * so that a call that hangs holds up no other work.
 *
 * Any thread may call the functions. A transfer with nullptr for its scheduler gets its whole
 * permit at once, which suits small appends and recovery. The decisions are in disk_queue.c. */
#pragma once

#include "platform/platform.h"

/* Each value is a weight. */
enum esk_disk_work {
    ESK_DISK_PRODUCE = 1, /* Direct writes, which have many threads. */
    ESK_DISK_READ = 4,
    ESK_DISK_BACKGROUND_WRITE = 8, /* Most of these free memory, journal files or disk space. */
};

#define ESK_DISK_UNIT_BYTES (256u << 10)

/* The sizes from which all thresholds of bulk work derive. Tests and the simulation make them
 * small. */
struct esk_disk_sizes {
    uint32_t unit_bytes;    /* The smallest window. A transfer up to this size is never split. */
    uint32_t chunk_bytes;   /* What the readahead loads at once: whole blocks, up to a huge page. */
    uint32_t flush_ns_min;  /* Makes a disk count as at least this slow (disk_load.h); usually 0. */
    bool needs_compression; /* Makes it count as short of bandwidth (disk_compression.h). */
};

struct esk_disk_permit {
    size_t bytes;    /* The wanted bytes, or a smaller multiple of ESK_FILE_ALIGNMENT. */
    bool is_bounded; /* A buffered write must reach the device before its permit is released. */
    uint64_t generation;
};

struct esk_disk_scheduler_stats {
    uint64_t window_bytes;          /* The size that the window has while it is bounded. */
    uint64_t bulk_bytes, waited_ns; /* The totals of all permits. */
    size_t waiting_count;
};

struct esk_disk_scheduler;
/* Borrows the platform's clock. If `sizes` is nullptr, they are ESK_DISK_UNIT_BYTES and a huge
 * page.
 */
struct esk_disk_scheduler *esk_disk_scheduler_create(struct esk_platform *platform,
                                                     const struct esk_disk_sizes *sizes);
void esk_disk_scheduler_destroy(struct esk_disk_scheduler *scheduler);
struct esk_disk_sizes esk_disk_sizes(const struct esk_disk_scheduler *scheduler);

/* Blocks until the first part of a transfer may begin. It is for workers only. */
struct esk_disk_permit esk_disk_acquire(struct esk_disk_scheduler *scheduler,
                                        enum esk_disk_work work, size_t wanted_bytes);
/* Works like esk_disk_acquire, but splits the transfer only if it exceeds the whole window. */
struct esk_disk_permit esk_disk_acquire_whole(struct esk_disk_scheduler *scheduler,
                                              enum esk_disk_work work, size_t wanted_bytes);
void esk_disk_release(struct esk_disk_scheduler *scheduler, struct esk_disk_permit permit);
/* Writes to a file with ESK_FILE_DIRECT, with as many permits as that takes. */
enum esk_err esk_disk_write(struct esk_disk_scheduler *scheduler, enum esk_disk_work work,
                            struct esk_file *file, struct esk_slice bytes, uint64_t position,
                            struct esk_error *error);
/* Works like a blocking esk_file_read, with as many permits as that takes. */
enum esk_err esk_disk_read(struct esk_disk_scheduler *scheduler, struct esk_file *file,
                           void *buffer, size_t size, uint64_t position, unsigned flags,
                           size_t *got, struct esk_error *error);

/* Reports a journal's flush for which a client has waited. */
void esk_disk_report_flush(struct esk_disk_scheduler *scheduler, uint64_t bytes,
                           uint64_t duration_ns);
/* Reports that a batch has arrived, and whether its topic has a backlog. It takes no lock. */
void esk_disk_report_batch(struct esk_disk_scheduler *scheduler, bool is_bulk, uint64_t now_ns);
/* Returns the disk's measure of load (disk_load.h), which the scheduler owns. */
struct esk_disk_load *esk_disk_load_of(struct esk_disk_scheduler *scheduler);
/* These two return the windows without taking a lock. */
uint64_t esk_disk_window_bytes(const struct esk_disk_scheduler *scheduler);
uint64_t esk_disk_journal_window_bytes(const struct esk_disk_scheduler *scheduler);
/* Returns whether a batch has arrived in the last ten seconds. */
bool esk_disk_has_producers(const struct esk_disk_scheduler *scheduler, uint64_t now_ns);
/* Returns whether bulk work has lately waited nearly all the time, so the disk is the limit. */
bool esk_disk_is_saturated(const struct esk_disk_scheduler *scheduler, uint64_t now_ns);
struct esk_disk_scheduler_stats esk_disk_scheduler_stats(struct esk_disk_scheduler *scheduler);
