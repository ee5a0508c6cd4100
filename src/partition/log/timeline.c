/* SPDX-License-Identifier: Apache-2.0 */
/* Implements timeline.h. The writer thread stores the file, which orders it with a removal of the
 * partition and with a snapshot installation. */
#include "partition/log/timeline.h"

#include "base/min_max.h"
#include "partition/log/gaps.h"
#include "partition/log/tier.h"
#include "storage/index/timeline_file.h"

#include <stdlib.h>

/* A replayed batch whose timestamp is this much older than the previous write has a wrong one. */
#define TIMESTAMP_SLACK_MS 60000

static int64_t last_write_ms(const struct esk_timeline *timeline) {
    return timeline->count > 0 ? timeline->spans[timeline->count - 1].last_ms : 0;
}

/* --- Describing offsets by their segments and objects --- */

/* Adds the part of a segment or an object that the timeline lacks. begun_ms may be 0. */
static void add_stored(struct esk_partition *partition, struct esk_timeline_span span,
                       int64_t begun_ms) {
    struct esk_timeline *timeline = &partition->times.timeline;
    uint64_t width = span.end_offset - span.first_offset;
    span.first_offset = ESK_MAX(span.first_offset, timeline->end_offset);
    if (span.first_offset >= span.end_offset || span.bytes <= ESK_BATCH_HEADER_BYTES) {
        return;
    }
    int64_t now_ms = esk_partition_time_ms(partition);
    span.records = span.end_offset - span.first_offset;
    span.bytes = (uint64_t)((double)span.bytes * (double)span.records / (double)width);
    span.last_ms = ESK_MIN(span.last_ms, now_ms);
    span.first_ms = ESK_MAX(last_write_ms(timeline), begun_ms <= span.last_ms ? begun_ms : 0);
    span.first_ms = span.first_ms > 0 ? span.first_ms : span.last_ms;
    span.producer_id = -1;
    esk_timeline_add(timeline, span, partition->log_start, now_ms);
}

static void add_missing(struct esk_partition *partition) {
    struct esk_timeline *timeline = &partition->times.timeline;
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    for (uint32_t i = 0; i < timeline->count; i++) {
        timeline->spans[i].producer_id = -1; /* The markers may be among the missing offsets. */
    }
    for (size_t i = 0; manifest != nullptr && i < manifest->items.count; i++) {
        const struct esk_manifest_item *item = &manifest->items.at[i];
        if (item->end_offset <= partition->next_offset &&
            eski_is_remote(partition, item->name.base_offset)) {
            add_stored(partition,
                       (struct esk_timeline_span){item->name.base_offset, item->end_offset,
                                                  .bytes = item->batch_bytes,
                                                  .last_ms = item->newest.own_ms},
                       0);
        }
    }
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        add_stored(partition,
                   (struct esk_timeline_span){segment->base_offset, segment->end_offset,
                                              .bytes = segment->bytes,
                                              .last_ms = segment->timestamp_ms},
                   segment->begun_ms);
    }
}

void eski_timeline_update(struct esk_partition *partition) {
    struct esk_timeline *timeline = &partition->times.timeline;
    if (timeline->end_offset == partition->next_offset || partition->segment_count == 0) {
        return;
    }
    if (timeline->end_offset < partition->next_offset) {
        add_missing(partition);
    } else {
        esk_timeline_cut(timeline, partition->next_offset);
        partition->times.is_unsaved = true;
    }
    timeline->end_offset = partition->next_offset;
    timeline->is_end_unsure = partition->producers.transactions.index > 0 ||
                              (partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) != 0 ||
                              eski_is_remote(partition, partition->next_offset - 1) ||
                              partition->producers.copy != nullptr ||
                              partition->producers.holes.count > 0;
}

void eski_timeline_compacted(struct esk_partition *partition, uint64_t end_offset) {
    struct esk_timeline *timeline = &partition->times.timeline;
    if (esk_timeline_records_end(timeline, UINT64_MAX) <= end_offset) {
        timeline->is_end_unsure = partition->times.is_unsaved = true;
    }
}

/* --- Adding applied batches --- */

/* The journal has no write times, except for idempotent producers. So a replayed batch that the
 * file does not cover is dated by its timestamp, if that lies between the previous write and now.
 */
static int64_t write_time_ms(const struct esk_partition *partition, const struct eski_entry *entry,
                             int64_t submitted_ms) {
    if (submitted_ms == 0 && partition->state == ESKI_PARTITION_RECOVERING) {
        int64_t wall_ms = esk_wall_ms(partition->shard->platform);
        int64_t timestamp_ms = esk_batch_largest_ms(entry->block->data);
        if (timestamp_ms > 0 && timestamp_ms <= wall_ms) {
            submitted_ms = esk_partition_time_ms(partition) - (wall_ms - timestamp_ms);
        }
    }
    int64_t least_ms = last_write_ms(&partition->times.timeline);
    least_ms = least_ms > 0 ? least_ms : partition->segments[0]->begun_ms;
    return submitted_ms > 0 && submitted_ms > least_ms - TIMESTAMP_SLACK_MS
               ? ESK_MIN(ESK_MAX(submitted_ms, least_ms), entry->timestamp_ms)
               : entry->timestamp_ms;
}

void eski_timeline_apply(struct esk_partition *partition, const struct eski_entry *entry,
                         int64_t submitted_ms) {
    struct esk_timeline *timeline = &partition->times.timeline;
    const uint8_t *batch = entry->block->data;
    uint64_t end_offset = entry->base_offset + entry->record_count;
    if (end_offset <= timeline->end_offset) {
        return; /* The file already covers this replayed batch. */
    }
    eski_timeline_update(partition);
    uint16_t attributes = esk_load_u16(batch + ESK_BATCH_AT_ATTRIBUTES);
    int64_t producer_id = (int64_t)esk_load_u64(batch + ESK_BATCH_AT_PRODUCER_ID);
    bool has_records = esk_load_u32(batch + ESK_BATCH_AT_RECORD_COUNT) > 0;
    if (attributes & ESK_BATCH_CONTROL) {
        /* The outcome is unknown if only the header is here, or a mirror's source has cleaned it.
         */
        bool is_whole = has_records && entry->block->size > ESK_BATCH_HEADER_BYTES;
        bool commits = !is_whole || esk_marker_batch_commits(esk_slice(batch, entry->block->size));
        if (producer_id >= 0) {
            esk_timeline_end_transaction(timeline, producer_id, commits);
        }
        timeline->is_end_unsure |= !is_whole;
    } else if (has_records) {
        int64_t time_ms = write_time_ms(partition, entry, submitted_ms);
        const struct esk_timeline_span span = {
            .first_offset = entry->base_offset,
            .end_offset = end_offset,
            .records = entry->record_count,
            .bytes = entry->direct_bytes > 0 ? entry->direct_bytes : entry->block->size,
            .first_ms = time_ms,
            .last_ms = time_ms,
            .producer_id = (attributes & ESK_BATCH_TRANSACTIONAL) ? producer_id : -1,
        };
        esk_timeline_add(timeline, span, partition->log_start, entry->timestamp_ms);
    }
    timeline->end_offset = end_offset;
    partition->times.is_unsaved = true;
}

/* --- Loading and saving the file --- */

struct save {
    struct eski_job job;
    struct esk_buffer bytes;
};

void eski_timeline_load(struct esk_partition *partition) {
    if (partition->segment_count > 0 && partition->next_offset > 0) {
        partition->times.timeline =
            esk_timeline_file_load(partition->shard->options.storage, partition->group_id);
    }
}

static void on_stored(struct eski_job *job) {
    struct save *save = ESK_CONTAINER(job, struct save, job);
    esk_buffer_fini(&save->bytes);
    free(save);
}

static void store(struct eski_job *job) {
    if (!atomic_load(&job->shard->files_stay)) {
        esk_timeline_file_store(job->shard->options.storage, job->partition->group_id,
                                esk_buffer_slice(&ESK_CONTAINER(job, struct save, job)->bytes));
    }
}

void eski_timeline_save(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    /* Until its first checkpoint with records, a partition may have no folder. */
    if (!partition->times.is_unsaved || partition->checkpoint.next_offset == 0 ||
        !eski_is_serving(partition) || shard->closing || shard->failed ||
        !esk_log_shard_has_space(shard)) {
        return;
    }
    struct save *save = esk_alloc(sizeof(*save));
    *save = (struct save){.job = eski_partition_job(partition)};
    esk_timeline_encode(&partition->times.timeline, partition->group_id, &save->bytes);
    partition->times.is_unsaved = false;
    eski_job_start(&save->job, shard->writer, store, on_stored);
}
