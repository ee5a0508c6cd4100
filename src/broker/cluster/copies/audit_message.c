/* SPDX-License-Identifier: Apache-2.0 */
/* The codecs of audits and of the file `uncollected`; see audit_message.h. */
#include "broker/cluster/copies/audit_message.h"

#include "base/hash.h"

#define CRC_BYTES 4

static const uint8_t uncollected_prefix[] = {'E', 'S', 'K', 'U', 0, 0, 0, 1};

static void serde_run(struct esk_serde *serde, struct esk_run *run) {
    ESK_SERDE(serde, run->kind);
    ESK_SERDE(serde, run->revision);
    ESK_SERDE(serde, run->start_offset);
    ESK_SERDE(serde, run->end_offset);
    ESK_SERDE(serde, run->epoch);
    ESK_SERDE(serde, run->segment_offset);
    ESK_SERDE(serde, run->position);
    ESK_SERDE(serde, run->bytes);
    esk_serde_require(serde, run->kind <= ESK_RUN_COMPACTED_DAMAGED &&
                                 run->start_offset <= run->end_offset &&
                                 run->position <= INT64_MAX && run->bytes <= INT64_MAX);
}

bool eski_audits_serde(struct esk_serde *serde, struct eski_audits *audits) {
    ESK_SERDE_ARRAY(serde, audits->items, audits->count);
    for (size_t i = 0; i < audits->count; i++) {
        struct esk_replica_audit *audit = &audits->items[i];
        ESK_SERDE(serde, audit->group_id);
        ESK_SERDE(serde, audit->term);
        ESK_SERDE(serde, audit->last_term);
        ESK_SERDE(serde, audit->last_index);
        ESK_SERDE(serde, audit->log_start);
        ESK_SERDE(serde, audit->files_start);
        ESK_SERDE(serde, audit->written_end);
        ESK_SERDE(serde, audit->committed_end);
        ESK_SERDE(serde, audit->end_offset);
        ESK_SERDE(serde, audit->end_segment_offset);
        ESK_SERDE(serde, audit->end_position);
        ESK_SERDE(serde, audit->is_lost);
        ESK_SERDE(serde, audit->may_be_salvaged);
        ESK_SERDE(serde, audit->is_mirrored);
        ESK_SERDE(serde, audit->is_loadable);
        ESK_SERDE(serde, audit->is_incoming);
        ESK_SERDE_ARRAY(serde, audit->runs, audit->run_count);
        for (size_t r = 0; r < audit->run_count; r++) {
            serde_run(serde, &audit->runs[r]);
        }
    }
    return !serde->in.failed;
}

void eski_record_ranges_add(struct esk_buffer *ranges, struct eski_record_range range) {
    struct eski_record_range *last =
        ranges->size > 0 ? (void *)(ranges->data + ranges->size - sizeof(range)) : nullptr;
    if (last != nullptr && last->group_id == range.group_id &&
        last->end_offset == range.start_offset) {
        last->end_offset = range.end_offset;
    } else {
        esk_buffer_append(ranges, &range, sizeof(range));
    }
}

static void serde_uncollected(struct esk_serde *serde, struct eski_uncollected *uncollected) {
    ESK_SERDE(serde, uncollected->time_ms);
    ESK_SERDE_ARRAY(serde, uncollected->ranges, uncollected->count);
    for (size_t i = 0; i < uncollected->count; i++) {
        ESK_SERDE(serde, uncollected->ranges[i].group_id);
        ESK_SERDE(serde, uncollected->ranges[i].start_offset);
        ESK_SERDE(serde, uncollected->ranges[i].end_offset);
    }
}

void eski_uncollected_encode(struct eski_uncollected *uncollected, struct esk_buffer *out) {
    size_t start = out->size;
    esk_buffer_append(out, uncollected_prefix, sizeof(uncollected_prefix));
    serde_uncollected(&(struct esk_serde){.out = out}, uncollected);
    esk_buffer_u32(out, esk_crc32c(0, out->data + start, out->size - start));
}

bool eski_uncollected_decode(struct esk_slice bytes, struct esk_arena *arena,
                             struct eski_uncollected *uncollected) {
    const size_t prefix_size = sizeof(uncollected_prefix);
    if (bytes.size < prefix_size + CRC_BYTES) {
        return false;
    }
    size_t size = bytes.size - CRC_BYTES;
    if (memcmp(bytes.data, uncollected_prefix, prefix_size) != 0 ||
        esk_load_u32(bytes.data + size) != esk_crc32c(0, bytes.data, size)) {
        return false;
    }
    struct esk_serde serde = {
        .in = esk_reader(esk_slice(bytes.data + prefix_size, size - prefix_size)), .arena = arena};
    serde_uncollected(&serde, uncollected);
    return !serde.in.failed;
}
