/* SPDX-License-Identifier: Apache-2.0 */
/* The codecs of the audits that a donor sends, and of the list of records that a restore has not
 * taken over. The collector sends that list, and the donor stores it as the file `uncollected`.
 * docs/internals/copies.md has its bytes. The functions are pure. */
#pragma once

#include "base/serde.h"
#include "partition/audit.h"

struct eski_audits {
    struct esk_replica_audit *items;
    size_t count;
};

/* Encodes or decodes audits, and returns false if decoded ones are invalid. */
bool eski_audits_serde(struct esk_serde *serde, struct eski_audits *audits);

struct eski_record_range {
    uint64_t group_id, start_offset, end_offset;
};

/* Appends the range, or extends the last one if they are adjacent. */
void eski_record_ranges_add(struct esk_buffer *ranges, struct eski_record_range range);

struct eski_uncollected {
    int64_t time_ms; /* Names the folders in lost/, so that a repeated attempt uses the same. */
    struct eski_record_range *ranges;
    size_t count;
};

void eski_uncollected_encode(struct eski_uncollected *uncollected, struct esk_buffer *out);
/* Returns false if the bytes are damaged or have an unknown version. The arena has no limit. */
bool eski_uncollected_decode(struct esk_slice bytes, struct esk_arena *arena,
                             struct eski_uncollected *uncollected);
