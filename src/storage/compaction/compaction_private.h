/* SPDX-License-Identifier: Apache-2.0 */
/* Reads segments batch by batch, for both building the key map and rewriting. */
#pragma once

#include "model/batch_cursor.h"
#include "model/limits.h"
#include "storage/compaction/compaction.h"

/* A segment being read from its first batch to its last. */
struct eski_scan {
    struct esk_batch_cursor cursor;
    struct esk_segment *segment;
    struct esk_compaction_progress *progress;
    uint8_t *buffer;
    size_t capacity;
    size_t held;           /* The number of bytes in `buffer`. */
    size_t at;             /* How many of those bytes were already returned. */
    bool to_end_mark;      /* The input's size is unknown, so the scan stops at the end mark. */
    bool reads_short_file; /* The batches before a premature end of the file are returned. */
    /* Loaded only for a compacted segment, for its batch header checksums. */
    struct esk_index index;
    size_t entry;      /* The index entry that covers the next batch. */
    uint32_t head_crc; /* The checksum of that entry's batch headers so far. */
};

/* Opens the segment, reusing the buffer of an earlier scan. `scan` must be zeroed before its first
 * use. */
enum esk_err eski_scan_begin(struct eski_scan *scan, const struct esk_storage *storage,
                             uint64_t group_id, const struct esk_compaction_input *input,
                             struct esk_compaction_progress *progress, struct esk_error *error);
/* Returns the next batch after checking its offsets and CRC, or an empty slice at the end. The
 * batch is valid until the next call. Pauses according to `progress`, and returns
 * ESK_ERR_UNAVAILABLE if progress->stop is set. */
enum esk_err eski_scan_next(struct eski_scan *scan, struct esk_slice *batch,
                            struct esk_batch_header *header, struct esk_error *error);
/* After ESK_ERR_CORRUPT, returns the next intact batch like eski_scan_next, or an empty slice if
 * there is none or the file cannot be read. */
void eski_scan_resume(struct eski_scan *scan, struct esk_slice *batch,
                      struct esk_batch_header *header);
void eski_scan_end(struct eski_scan *scan); /* Closes the segment. */
void eski_scan_fini(struct eski_scan *scan);

/* Hashes a batch's keys several records before their use, so that their map slots are
 * prefetched. */
/* How many keys are hashed ahead: about the number of cache misses that a core can overlap. */
#define ESKI_PREFETCH_DEPTH 16
struct eski_hash_prefetch {
    const struct esk_key_map *map;
    struct esk_record_iterator iterator;
    struct esk_hash128 hashes[ESKI_PREFETCH_DEPTH]; /* Zero for records without a key. */
    uint32_t made, used;
};
static inline struct eski_hash_prefetch
eski_hash_prefetch(const struct esk_key_map *map, struct esk_slice records, int32_t count) {
    return (struct eski_hash_prefetch){.map = map, .iterator = esk_record_iterator(records, count)};
}
/* Returns the key hash of the next record, which must exist. */
static inline struct esk_hash128 eski_hash_prefetch_next(struct eski_hash_prefetch *ahead) {
    struct esk_record record;
    while (ahead->made - ahead->used < ESKI_PREFETCH_DEPTH &&
           esk_record_next(&ahead->iterator, &record)) {
        struct esk_hash128 *hash = &ahead->hashes[ahead->made++ % ESKI_PREFETCH_DEPTH];
        *hash = (struct esk_hash128){0, 0};
        if (record.key.data != nullptr) {
            *hash = esk_key_map_hash(ahead->map, record.key);
        }
    }
    return ahead->hashes[ahead->used++ % ESKI_PREFETCH_DEPTH];
}

/* Counts the bytes. Returns ESK_ERR_UNAVAILABLE if progress->stop is set. */
enum esk_err eski_compaction_advance(struct esk_compaction_progress *progress, uint64_t bytes,
                                     struct esk_error *error);

/* Gives a batch's records, in the worker's turn if they are large (base/large_work.h). Returns
 * ESK_ERR_UNSUPPORTED if the machine has too little memory to compact the batch. */
enum esk_err eski_compaction_open_batch(struct esk_slice batch,
                                        const struct esk_batch_header *header,
                                        struct esk_buffer *inflated, struct esk_slice *records,
                                        struct esk_error *error);
/* Ends the turn. Call it after each eski_compaction_open_batch, before any file I/O. */
void eski_compaction_close_batch(struct esk_buffer *inflated);
