/* SPDX-License-Identifier: Apache-2.0 */
/* The sparse index of a segment maps offsets to positions and timestamps to offsets. */
#pragma once

#include "base/error.h"

#include <stddef.h>
#include <stdint.h>

struct esk_segment;

/* The batch bytes between two entries, as in Kafka's default. */
#define ESK_INDEX_INTERVAL_BYTES 4096

struct esk_index_entry {
    uint32_t offset_delta; /* A batch's base offset, relative to that of the segment. */
    uint32_t position;     /* The position of that batch among the segment's batch bytes. */
    int64_t timestamp_ms;  /* The largest timestamp up to and including that batch. */
};

/* How much of an index the file of active_index.h has. All members are 0 if it has nothing. */
struct esk_index_saved {
    uint64_t end_position; /* The position after the last batch that the file covers. */
    uint32_t file_bytes;
    uint32_t crc; /* The checksum of the file's last block. */
};

/* The index of one segment. The active segment's index grows with each batch. Not thread-safe. */
struct esk_index {
    struct esk_index_entry *entries;
    size_t count;
    size_t capacity;
    int64_t timestamp_ms; /* The largest timestamp added; -1 if none. */
    /* Loaded from a file older than version 3, which has the partition clock's times instead of
     * record timestamps. */
    bool has_clock_times;
    /* Damage follows the last entry, so the next batch must get its own entry. */
    bool ends_in_damage;
    /* For each entry, the checksum of the batch headers from that entry's batch up to, but
     * excluding, the next entry's. Only a compacted segment has them, since its offsets have gaps.
     * head_count is `count`, or 0. */
    uint32_t *head_crcs;
    size_t head_count;
    bool is_rebuilt;   /* A load found the index file missing or damaged, and left it so. */
    bool has_damage;   /* An entry marks the first readable batch after damage. */
    uint8_t thinnings; /* How often esk_index_thin has doubled the interval between entries. */
    /* The header checksum and the position of the batch that esk_index_add_batch got last. */
    uint32_t last_head_crc;
    uint64_t last_position;
    struct esk_index_saved saved;
};
void esk_index_init(struct esk_index *index);
void esk_index_fini(struct esk_index *index);
/* Registers a batch with its largest timestamp. Creates one entry per ESK_INDEX_INTERVAL_BYTES. */
void esk_index_add(struct esk_index *index, uint64_t offset_delta, uint64_t position,
                   int64_t timestamp_ms);
/* Works like esk_index_add, with the batch's header. An active segment's index needs this call. */
void esk_index_add_batch(struct esk_index *index, uint64_t offset_delta, uint64_t position,
                         const uint8_t *head);
/* Returns the memory that the entries and checksums take. */
size_t esk_index_bytes(const struct esk_index *index);
/* Halves the index's memory by dropping every second entry, and doubles the interval of later
 * entries. Returns false and changes nothing if the index has checksums or marks damage. */
bool esk_index_thin(struct esk_index *index);
/* Adds the batch's header to the checksums. Call it after each esk_index_add for a compacted
 * segment. */
void esk_index_add_head(struct esk_index *index, const uint8_t *batch);
/* Extends a checksum, initially 0, over a batch's header up to and including the last offset
 * delta. */
uint32_t esk_index_head_crc(uint32_t crc, const uint8_t *batch);
/* Returns whether the batch headers in `bytes` match the entry's checksum. `bytes` must hold all
 * batches from this entry up to the next. */
bool esk_index_heads_match(const struct esk_index *index, size_t entry, const uint8_t *bytes,
                           size_t size);
/* Copies `count` entries from `first` on, with their checksums, into an empty index. */
void esk_index_copy_part(const struct esk_index *index, size_t first, size_t count,
                         struct esk_index *part);
/* Returns the number of entries that begin at or before offset_delta. */
size_t esk_index_count_up_to(const struct esk_index *index, uint64_t offset_delta);
/* Returns the last entry that begins at or before offset_delta, or the segment's start if there is
 * none. */
struct esk_index_entry esk_index_find(const struct esk_index *index, uint64_t offset_delta);
/* Returns an offset delta before which all records are older than timestamp_ms. */
uint64_t esk_index_find_time(const struct esk_index *index, int64_t timestamp_ms);
/* Builds an index by reading the batch headers in the first bytes_end batch bytes, whose records
 * are below end_offset. Damaged headers are logged and skipped. Blocks, and fails only if the file
 * cannot be read. */
enum esk_err esk_index_build(struct esk_segment *segment, uint64_t end_offset, uint64_t bytes_end,
                             struct esk_index *index, struct esk_error *error);
/* Works like esk_index_build, but reads only the batches that the file of active_index.h lacks. */
enum esk_err esk_index_resume(struct esk_segment *segment, uint64_t end_offset, uint64_t bytes_end,
                              struct esk_index *index, struct esk_error *error);
/* Does the same for a writer that has just appended the batches from written_position on, and has
 * no time for a long scan. Returns false, with an empty index, if the file lacks many earlier
 * batches or the segment is damaged. */
bool esk_index_try_resume(struct esk_segment *segment, uint64_t end_offset,
                          uint64_t written_position, uint64_t bytes_end, struct esk_index *index);
