/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a received snapshot to a follower's files, and then loads it into the partition. */
#pragma once

#include "model/batch_cursor.h"
#include "partition/replication/replication_private.h"
#include "storage/repair/set_aside.h"

/* The offsets [from, to), from a segment's first damaged batch to the segment's end. */
struct eski_damaged_range {
    uint64_t from, to;
};

/* Owned by a worker while a job is running, and by the loop otherwise. */
struct eski_snapshot_writer {
    const struct esk_storage *storage;
    /* Where the files are written: *storage, or its incoming folders if the snapshot replaces the
     * follower's files. */
    struct esk_storage target;
    uint64_t group_id;
    struct eski_partition_snapshot snapshot;
    /* The first segment extends the existing file of the follower's active segment. */
    bool has_first_file;
    bool has_begun, has_new_names;
    /* If above 0, the free disk space fell short by this much at the start. */
    uint64_t lacking_bytes;
    uint64_t claimed_bytes; /* What the account of disk space holds for the unwritten batches. */
    bool is_dry_run;        /* The chunks are verified, but nothing is written. */
    size_t segment;         /* The index in snapshot.segments of the segment being written. */
    uint64_t segment_position;
    struct esk_segment *file;
    struct esk_slice chunk; /* The borrowed bytes to write next, all of the current segment. */
    uint8_t *stage; /* A borrowed buffer for writes that bypass the page cache, or nullptr. */
    struct esk_batch_stream verifier; /* Verifies the segment being written. */
    struct esk_index index;           /* Of that segment, and at the end of the last one. */
    bool is_indexed;                  /* `index` has all the segment's batches so far. */
    const char
        *damage; /* The fault that the last chunk revealed in the leader's files, or nullptr. */
    uint64_t damage_offset;             /* The offset at which that damage starts. */
    struct eski_damaged_range *damaged; /* One range for each damaged segment so far. */
    size_t damaged_count;
    struct esk_segment_copy *copies; /* The follower's own records in those ranges. */
    size_t copy_count;
};

/* Initializes the writer from a snapshot description, which stays borrowed. Returns false if the
 * description is malformed or does not match the partition's state. Call it in the loop. */
bool eski_snapshot_writer_init(struct eski_snapshot_writer *writer,
                               const struct esk_partition *partition, struct esk_slice description);
void eski_snapshot_writer_fini(struct eski_snapshot_writer *writer);
static inline bool eski_snapshot_writer_is_whole(const struct eski_snapshot_writer *writer) {
    return writer->segment == writer->snapshot.segment_count;
}

/* Writes the pending chunk. With a `stage`, this is a job for the shard's writer thread, as the
 * next two functions always are. */
enum esk_err eski_snapshot_writer_write(struct eski_snapshot_writer *writer,
                                        struct esk_error *error);
/* Removes the files created for the snapshot. */
enum esk_err eski_snapshot_writer_discard(struct eski_snapshot_writer *writer,
                                          struct esk_error *error);
/* Replaces the partition's files with the snapshot's. Call it once the journal has recorded the
 * installation of a snapshot with `replaces` set. */
enum esk_err eski_snapshot_writer_switch(struct eski_snapshot_writer *writer,
                                         struct esk_error *error);
/* Makes a whole snapshot durable. This job needs no order with those of the writer thread. */
enum esk_err eski_snapshot_writer_sync(struct eski_snapshot_writer *writer,
                                       struct esk_error *error);

struct esk_checkpoint eski_snapshot_writer_checkpoint(const struct eski_snapshot_writer *writer);
/* Makes the snapshot the partition's applied state. Nothing else may be using the partition. */
enum esk_err eski_snapshot_writer_adopt(struct eski_snapshot_writer *writer,
                                        struct esk_partition *partition, struct esk_error *error);

/* --- own_records.c: preserving the follower's records where the snapshot is damaged --- */

/* Lists the follower's segments and unapplied batches that overlap the snapshot's damage, and
 * returns true if there are any. Call it once, in the loop, when the snapshot is whole. */
bool eski_own_records_collect(struct eski_snapshot_writer *writer,
                              const struct esk_partition *partition);
/* Copies those records to lost/. This is a job for the shard's writer thread. */
enum esk_err eski_own_records_set_aside(struct eski_snapshot_writer *writer,
                                        struct esk_error *error);
void eski_own_records_fini(struct eski_snapshot_writer *writer);
