/* SPDX-License-Identifier: Apache-2.0 */
/* The options and metrics of a shard's journal. journal.h has the calls. */
#pragma once

#include "base/error.h"
#include "observe/log.h"
#include "observe/metrics.h"
#include "platform/platform.h"

/* Written by the journal's loop and read by metrics scrapes. */
struct esk_journal_metrics {
    struct esk_counter flushes;
    struct esk_counter written_bytes; /* The total size of the frames written. */
    struct esk_counter saved_bytes;   /* By how much compression has reduced that. */
    struct esk_histogram flush_duration_ns;
    struct esk_histogram commit_records;
};

/* The values are in the order of the option's choices. */
enum esk_journal_compression {
    ESK_JOURNAL_COMPRESSION_AUTO, /* See platform/disk_compression.h. */
    ESK_JOURNAL_COMPRESSION_OFF,
    ESK_JOURNAL_COMPRESSION_ON,
};

struct esk_journal_options {
    struct esk_platform *platform;
    struct esk_disk_scheduler *scheduler; /* Only a recovery needs none. */
    struct esk_loop *loop;                /* The loop that owns the journal. */
    const char *folder;  /* Exclusive to this journal; esk_journal_open creates it if missing. */
    uint32_t shard;      /* The shard number, for metrics and messages. */
    uint64_t file_bytes; /* The largest size of a journal file; 64 MiB by default. */
    /* The limit on bytes not yet recyclable; above it, esk_journal_has_room returns false. */
    uint64_t held_bytes_max;
    /* The memory in which a recovery keeps frames for the replay, which reads the others again. */
    uint64_t replay_bytes_max;
    /* The most payload bytes in one frame, unless a single entry is larger. */
    uint32_t frame_bytes_max;
    unsigned writes_max;           /* The most writes in flight; normally 2. */
    bool has_single_direct_writes; /* A synchronous direct write must not overlap with another. */
    enum esk_journal_compression compression;
    /* The flush policy. 1 makes every write durable before it is acknowledged. Other values select
     * relaxed mode: N > 1 syncs after N records, and 0 syncs only by flush_interval_ms. */
    uint32_t flush_every_records;
    /* In relaxed mode, the interval at which written entries are synced. */
    uint32_t flush_interval_ms;
    /* The time within which the journal starts to erase a deleted Raft group's data from its files.
     * It is also the minimum time between two erasures, each of which writes a whole new file. With
     * 0, the data stays until the files are reused. */
    uint32_t erase_interval_ms;
    bool creates_evidence; /* Otherwise only an existing evidence file is updated. */
    const struct esk_log *log;
    struct esk_journal_metrics *metrics;
    /* Called on a worker after a write returned *err. Returns true to retry the write because the
     * disk was full and space has been freed. *tries starts at 0. A failure to free space replaces
     * *err. May be nullptr if there is no space to free. */
    bool (*make_room)(void *context, unsigned *tries, enum esk_err *err, struct esk_error *error);
    /* Called on a worker around the growth of a file. claim_room returns how many of the bytes the
     * file may take, and release_room gets that number. Both may be nullptr. */
    uint64_t (*claim_room)(void *context, uint64_t bytes);
    void (*release_room)(void *context, uint64_t bytes);
    void *room_context;
    /* The following callbacks run in the loop. */
    /* Called once after a fatal error; the broker must then exit. */
    void (*failed)(void *context, const struct esk_error *error);
    void (*room)(void *context);    /* Called when esk_journal_has_room becomes true again. */
    void (*no_room)(void *context); /* Called when esk_journal_no_room_count has risen. */
    void *context;
};
