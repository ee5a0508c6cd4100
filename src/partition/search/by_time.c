/* SPDX-License-Identifier: Apache-2.0 */
/* Finds offsets by record timestamps, which may be in any order. Each segment's largest timestamp
 * is in memory, so earlier segments are skipped without I/O. The index of the matching segment
 * narrows the search to a few kilobytes, batch headers identify the batch, and only that batch is
 * decompressed.
 *
 * After a start, the largest timestamp is unknown for the active segment and for segments with
 * index files older than version 3. The first search that reaches such a segment loads the active
 * segment's index, or reads the batch headers.
 *
 * In tiered storage, the read itself skips the manifest pages, objects and blocks whose timestamps
 * are all too early. */
#include "partition/search/job_private.h"

#include "base/min_max.h"
#include "model/limits.h"
#include "partition/log/tier.h"

#define READ_BYTES (32u << 10)

/* The data that a helper needs to search a segment whose index is not in memory. */
struct unloaded_segment {
    uint64_t base_offset, end_offset, written;
    uint32_t revision;
    bool stored;
    /* The helper's results. */
    int64_t largest_ms;
    uint64_t offset_delta;
    enum esk_err err;
};

struct time_job {
    struct eski_search_job job;
    int64_t wanted_ms;
    uint64_t cursor;       /* The wanted record is at or after this offset. */
    uint64_t end_offset;   /* The log end when the search began. */
    uint64_t narrowed_end; /* The end offset of the last segment whose index was consulted. */
    bool takes_later;      /* A match only raises wanted_ms, and the search continues. */
    eski_search_step *after_load;
    struct unloaded_segment unloaded;
};

/* --- Loading a segment's index to narrow the search --- */

static void load_index(struct eski_search_job *job) {
    struct time_job *timed = (struct time_job *)job;
    struct unloaded_segment *unloaded = &timed->unloaded;
    const struct esk_storage *storage = job->partition->shard->options.storage;
    uint64_t group_id = job->partition->group_id;
    struct esk_error *error = &job->search->error;
    struct esk_segment_summary summary;
    struct esk_segment *file = nullptr;
    struct esk_index index;
    esk_index_init(&index);
    if (!unloaded->stored ||
        esk_segment_load(storage, group_id, unloaded->base_offset, &summary, &index, error) !=
            ESK_OK ||
        summary.revision != unloaded->revision || index.has_clock_times) {
        unloaded->err = esk_segment_open_revision(storage, group_id, unloaded->base_offset,
                                                  unloaded->revision, &file, error);
        if (unloaded->err == ESK_OK) {
            unloaded->err =
                esk_index_resume(file, unloaded->end_offset, unloaded->written, &index, error);
            esk_segment_release(file);
        }
    }
    if (unloaded->err == ESK_OK) {
        unloaded->largest_ms = index.timestamp_ms;
        unloaded->offset_delta = esk_index_find_time(&index, timed->wanted_ms);
    }
    if (unloaded->stored) {
        esk_index_fini(&index);
    } else {
        job->active_index = index;
    }
}

static void narrow_to(struct time_job *timed, const struct eski_segment *segment,
                      uint64_t offset_delta) {
    uint64_t offset = segment->base_offset + offset_delta;
    timed->cursor = ESK_MAX(offset, timed->cursor);
    timed->narrowed_end = segment->end_offset;
}

static void index_loaded(struct eski_search_job *job) {
    struct time_job *timed = (struct time_job *)job;
    const struct unloaded_segment *unloaded = &timed->unloaded;
    struct eski_segment *segment = eski_segment_at(job->partition, unloaded->base_offset);
    bool is_same =
        segment->base_offset == unloaded->base_offset && segment->revision == unloaded->revision;
    if (is_same && unloaded->err != ESK_OK) {
        job->err = unloaded->err;
        eski_search_finish(job);
        return;
    }
    if (is_same) {
        segment->largest_unknown = false;
        segment->largest_ms = ESK_MAX(unloaded->largest_ms, segment->largest_ms);
        narrow_to(timed, segment, unloaded->offset_delta);
    }
    if (is_same && !segment->stored) {
        eski_segment_offer_index(job->partition, segment, &job->active_index, unloaded->written);
    }
    esk_index_fini(&job->active_index);
    timed->after_load(job);
}

static void search_segment_index(struct time_job *timed, const struct eski_segment *segment,
                                 eski_search_step *next) {
    timed->unloaded = (struct unloaded_segment){
        .base_offset = segment->base_offset,
        .end_offset = segment->end_offset,
        .written = segment->written,
        .revision = segment->revision,
        .stored = segment->stored,
    };
    timed->after_load = next;
    eski_search_in_helper(&timed->job, load_index, index_loaded);
}

/* --- Scanning records --- */

static bool is_answered(const struct time_job *timed) {
    const struct esk_search *search = timed->job.search;
    return search->is_found && (!timed->takes_later || search->timestamp_ms == INT64_MAX);
}

static void scan_records(struct time_job *timed, const struct esk_batch_header *header,
                         struct esk_slice records) {
    struct esk_search *search = timed->job.search;
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    struct esk_record record;
    while (!is_answered(timed) && esk_record_next(&iterator, &record)) {
        uint64_t offset = (uint64_t)header->base_offset + (uint32_t)record.offset_delta;
        int64_t timestamp_ms = esk_record_timestamp_ms(header, &record);
        if (offset >= timed->cursor && timestamp_ms >= timed->wanted_ms) {
            search->is_found = true;
            search->offset = offset;
            search->timestamp_ms = timestamp_ms;
            search->leader_epoch = header->leader_epoch;
            timed->wanted_ms = timestamp_ms + (timestamp_ms < INT64_MAX);
        }
    }
}

static void scan_batches(struct eski_search_job *job) {
    struct time_job *timed = (struct time_job *)job;
    struct eski_read_walk walk = {0};
    struct esk_buffer inflated;
    struct esk_slice records;
    esk_buffer_init(&inflated);
    while (job->err == ESK_OK && !is_answered(timed) && eski_read_walk_next(&walk, &job->read)) {
        if (walk.header.max_timestamp_ms < timed->wanted_ms) {
            continue;
        }
        job->err = esk_batch_records(walk.batch, &walk.header, ESK_INFLATED_BYTES_MAX, &inflated,
                                     &records, &job->search->error);
        if (job->err == ESK_OK) {
            scan_records(timed, &walk.header, records);
        }
    }
    esk_buffer_fini(&inflated);
    timed->cursor = job->read.next_offset;
}

/* --- Advancing the search from segment to segment --- */

static void seek_time(struct eski_search_job *job);

/* Scans a short read in the loop, where that costs less than the change of threads, unless it has
 * to be decompressed. */
static void scan_read(struct eski_search_job *job) {
    struct eski_read_walk walk = {0};
    bool is_cheap = job->read.bytes <= READ_BYTES;
    while (is_cheap && eski_read_walk_next(&walk, &job->read)) {
        is_cheap = esk_batch_codec(&walk.header) == ESK_CODEC_NONE;
    }
    if (!is_cheap) {
        eski_search_in_helper(job, scan_batches, seek_time);
        return;
    }
    scan_batches(job);
    if (job->err == ESK_OK) {
        seek_time(job);
    } else {
        eski_search_finish(job);
    }
}

/* Moves the cursor to the next segment that may hold a match, and returns that segment or nullptr.
 */
static const struct eski_segment *skip_earlier_segments(struct time_job *timed) {
    const struct esk_partition *partition = timed->job.partition;
    timed->cursor = ESK_MAX(timed->cursor, partition->log_start);
    while (timed->cursor < timed->end_offset) {
        const struct eski_segment *segment = eski_segment_at(partition, timed->cursor);
        if (timed->cursor < segment->base_offset || segment->largest_unknown ||
            segment->largest_ms >= timed->wanted_ms) {
            return segment;
        }
        timed->cursor = segment->end_offset;
    }
    return nullptr;
}

/* Restarts the search, for the largest timestamp of the segments and objects that begin at `from`
 * or later. */
static void want_largest(struct time_job *timed, uint64_t from) {
    const struct esk_partition *partition = timed->job.partition;
    timed->wanted_ms = 0;
    timed->cursor = timed->narrowed_end = 0;
    timed->end_offset = partition->next_offset;
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    for (size_t i = 0; manifest != nullptr && i < manifest->items.count; i++) {
        const struct esk_manifest_item *item = &manifest->items.at[i];
        if (item->name.base_offset >= from && item->end_offset > partition->log_start) {
            timed->wanted_ms = esk_tier_later_ms(timed->wanted_ms, item->largest_ms);
        }
    }
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->base_offset >= from && segment->largest_ms > timed->wanted_ms) {
            timed->wanted_ms = segment->largest_ms;
        }
    }
}

static void seek_time(struct eski_search_job *job) {
    struct time_job *timed = (struct time_job *)job;
    const struct eski_segment *segment =
        is_answered(timed) ? nullptr : skip_earlier_segments(timed);
    if (segment == nullptr && job->search->kind == ESK_SEARCH_LARGEST_TIME &&
        !job->search->is_found && !timed->takes_later) {
        /* The record with the largest timestamp lies below the log start, so the rest of the first
         * segment must be scanned. */
        timed->takes_later = true;
        want_largest(timed, job->partition->log_start);
        segment = skip_earlier_segments(timed);
    }
    if (segment == nullptr) {
        eski_search_finish(job);
        return;
    }
    job->since_ms = timed->wanted_ms;
    if (timed->cursor >= timed->narrowed_end && timed->cursor >= segment->base_offset) {
        if (segment->largest_unknown || !segment->index_ready || segment->index.has_clock_times) {
            search_segment_index(timed, segment, seek_time);
            return;
        }
        narrow_to(timed, segment, esk_index_find_time(&segment->index, timed->wanted_ms));
    }
    eski_search_read(job, timed->cursor, READ_BYTES, scan_read);
}

static void learn_largest(struct eski_search_job *job) {
    struct time_job *timed = (struct time_job *)job;
    const struct esk_partition *partition = job->partition;
    for (size_t i = 0; i < partition->segment_count; i++) {
        if (partition->segments[i]->largest_unknown) {
            search_segment_index(timed, partition->segments[i], learn_largest);
            return;
        }
    }
    want_largest(timed, 0);
    seek_time(job);
}

void eski_search_by_time(struct esk_partition *partition, struct esk_search *search) {
    struct time_job *timed = esk_alloc_zeroed(1, sizeof(*timed));
    timed->wanted_ms = ESK_MAX(search->value, 0);
    timed->end_offset = partition->next_offset;
    eski_search_begin(&timed->job, partition, search,
                      search->kind == ESK_SEARCH_TIME ? seek_time : learn_largest);
}
