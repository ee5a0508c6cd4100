/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the batches of a source's Fetch response, and compares them with a copy. The functions do
 * no I/O, but they decompress, so they run on helper threads. */
#pragma once

#include "base/map.h"
#include "model/mirrored_state.h"
#include "model/record_batch.h"
#include "wire/kafka/messages.h"

/* Consecutive batches of one log. A zeroed struct is empty. */
struct esk_mirror_batches {
    struct esk_mirrored_batch *at;
    size_t count, capacity;
    uint64_t bytes;
    uint64_t end_offset; /* The log has no further batch below this offset. */
};

/* Appends a copy of the batch, and moves end_offset behind it. lacks_delays may always be false. */
void esk_mirror_batches_add(struct esk_mirror_batches *batches, struct esk_slice batch,
                            enum esk_mirrored_role role, bool lacks_delays);
void esk_mirror_batches_fini(struct esk_mirror_batches *batches); /* Leaves them empty. */
struct esk_batch_header esk_mirror_batch_header(const struct esk_mirror_batches *batches, size_t i);

/* Fills the empty `batches` from an untrusted response to a fetch with read_committed. Ignores the
 * batches that end below from_offset, and an incomplete last batch. Returns ESK_ERR_TOO_LARGE for
 * an intact batch beyond Esker's limits, and another error for malformed input. The batches before
 * the fault remain valid. */
enum esk_err esk_mirror_batches_read(const struct esk_kafka_fetch_response_partition_data *data,
                                     uint64_t from_offset, struct esk_mirror_batches *batches,
                                     struct esk_error *error);

/* Compaction explains a record that one side lacks only if a later record has its key. These are
 * the keys that still wait for such a record. */
struct esk_mirror_keys {
    struct esk_u64_map open; /* By the key's hash. */
    size_t count_max;
    /* The copy lacks a tombstone, so the keys that both sides hold are needed too. */
    bool has_all;
    uint64_t redo_offset; /* No keys were added from here on; UINT64_MAX if all were. */
    /* That side has records behind the copied ones, which may explain what it lacks. */
    bool is_source_longer, is_copy_longer;
};

struct esk_mirror_comparison {
    uint64_t from_offset, end_offset;
    uint64_t counted_offset;      /* Records below it have been compared, and only change `keys`. */
    uint64_t stable_offset;       /* The copy knows the outcomes of transactions only below it. */
    struct esk_mirror_keys *keys; /* nullptr unless the topic is compacted. */
    /* Retention makes holes at different times and places on both sides. So one side may lack a
     * record that is below this offset, or whose timestamp is positive and below expired_ms. */
    uint64_t holes_end_offset;
    int64_t expired_ms;
    uint64_t *fault_offsets;
    uint32_t faults_max;
    uint32_t fault_count; /* Output. */
    uint64_t records;     /* Output: the records that both sides hold, without markers. */
};
/* Compares the offset, timestamp, key, value, headers and outcome of each record. */
void esk_mirror_compare(const struct esk_mirror_batches *source,
                        const struct esk_mirror_batches *copy,
                        struct esk_mirror_comparison *comparison);
/* Adds the faults of the keys that are still open at the end of the copy. */
void esk_mirror_compare_end(struct esk_mirror_comparison *comparison);
