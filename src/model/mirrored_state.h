/* SPDX-License-Identifier: Apache-2.0 */
/* What a mirrored partition knows about the source's log and its own progress. */
#pragma once

#include "base/memory.h"
#include "model/limits.h"

/* The spare capacity that the block of a mirrored batch needs. */
#define ESK_MIRRORED_TRAILER_BYTES 14
#define ESK_MIRRORED_BATCH_BYTES_MAX (ESK_BATCH_ENTRY_BYTES_MAX - ESK_MIRRORED_TRAILER_BYTES)
/* The highest offset that is mirrored, which leaves room for a fail-over and for later records. */
#define ESK_MIRRORED_OFFSET_MAX (INT64_C(1) << 62)
#define ESK_MIRRORED_FAILURE_BYTES 256

/* The numbers are stored. A stage changes only to a higher one. */
enum esk_mirrored_stage : uint8_t {
    ESK_MIRRORED_FOLLOWING = 1,
    ESK_MIRRORED_FAILED,
    ESK_MIRRORED_ENDING, /* Abort markers and the gap of a fail-over are being written. */
    ESK_MIRRORED_ENDED,  /* The partition accepts writes. */
};

/* What a batch means for consumers with read_committed. The numbers are stored. */
enum esk_mirrored_role : uint8_t {
    ESK_MIRRORED_PLAIN,
    ESK_MIRRORED_ABORTED,
    ESK_MIRRORED_ABORT_MARKER,
};

/* A valid batch with the source's offsets and leader epoch. */
struct esk_mirrored_batch {
    struct esk_block *block;
    enum esk_mirrored_role role;
    bool lacks_delays; /* It is known that no record is a delayed job. */
};

/* The last mirrored batch that has records. All members are 0 if there is none. */
struct esk_mirrored_last_batch {
    uint64_t base_offset, end_offset;
    uint32_t crc, record_count;
    int32_t source_epoch; /* Negative if the batch had none. */
};

struct esk_mirrored_state {
    enum esk_mirrored_stage stage;
    bool has_started;       /* The source's log start has been seen. */
    uint64_t end_offset;    /* The end of the mirrored records. It changes only in
                               ESK_MIRRORED_FOLLOWING. */
    uint64_t resume_offset; /* From ESK_MIRRORED_ENDING on, the offset of the first local record. */
    /* The partition has all that the source had at this time of esk_partition_mirrored_time_ms. */
    int64_t complete_ms;
    struct esk_mirrored_last_batch last;
    /* The offsets that the source last deleted before they were mirrored; 0 if it never did. */
    uint64_t skipped_offset, skipped_end_offset;
    char failure[ESK_MIRRORED_FAILURE_BYTES];
};
