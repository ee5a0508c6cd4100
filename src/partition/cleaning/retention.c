/* SPDX-License-Identifier: Apache-2.0 */
/* Retention by age and size. A pass visits every partition of the shard, a few in each mail, and
 * submits a log start entry where sealed segments have expired. The segments are dropped when that
 * entry is applied, so replicas agree, and the writer thread then deletes their files. The active
 * segment is never dropped: when it is old enough, a pass seals it with a roll entry, and a later
 * pass drops it. With seal_expired, the same pass waits for the checkpoint and drops it. The terms
 * are defined in pass_private.h and log/segment_state.h.
 *
 * Ages are measured on the partition's clock (log/clock.c).
 *
 * A retention that nobody chose deletes nothing by age during the visits. The pass then asks how
 * which of their expired segments have unfinished jobs (passes.h). The log start stops at the first
 * of those, and the later ones without such a job become holes (partition/holes.h).
 *
 * Only segments that are sealed, stored and wholly below the last checkpoint are dropped, so a
 * journal replay never needs a deleted file. */
#include "partition/cleaning/pass_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "partition/cleaning/leftovers_private.h"
#include "partition/cleaning/tier_retention_private.h"
#include "partition/holes.h"
#include "partition/log/gaps.h"
#include "partition/log/raft/raft.h"
#include "partition/mirrored.h"

#include <stdlib.h>

/* The longest that a pass waits for checkpoints: 10 s. */
#define TIMEOUT_NS UINT64_C(10000000000)
/* How long a segment of expired records stays active unless segment_ms differs from its default. */
#define EXPIRED_OPEN_MS_MAX INT64_C(3600000)
#define RANGES_PER_PARTITION 1024 /* In one query for unfinished jobs. */
#define RANGES_PER_QUERY 65536
#define TIMELINES_PER_PASS 200
#define EXPIRED_KEYS_PER_PASS 200000 /* In one partition. They take a few milliseconds. */

/* The state of the running retention pass. */
struct eski_retention {
    struct eski_pass pass; /* With `everything`, expired segments are checkpointed first. */
    struct esk_link waits; /* The partitions whose checkpoints or releases the pass waits for. */
    /* The number of submitted entries, file deletions and checkpoints that the pass still waits
     * for. */
    size_t waiting;
    bool walked;
    bool is_late; /* The time to wait for checkpoints is over. */
    uint64_t segments_deleted;
    uint64_t bytes_freed;
    uint64_t open_segments;
    struct esk_buffer holds; /* An array of struct esk_retention_hold, for `query`. */
    size_t range_count;
    struct esk_hold_query query;
    struct esk_u64_map answers; /* The answered holds, by their Raft group ids. */
};

/* A file of a dropped segment. */
struct dropped {
    uint64_t base_offset;
    uint32_t revision;
};

/* A job for the writer thread that deletes the files of dropped segments. */
struct deletion {
    struct eski_job job;
    struct dropped *files;
    size_t count;
    bool counted; /* The running pass waits for this job. */
    enum esk_err err;
    struct esk_error error;
};

/* An entry that a pass has submitted, such as a log start or a roll. */
struct entry {
    struct esk_submit submit;
    struct eski_retention *retention;
};

static struct eski_retention *running(const struct esk_log_shard *shard) {
    return (struct eski_retention *)shard->cleaning->retention.running;
}

static void end_wait(struct eski_retention *retention) {
    ESK_ASSERT(retention->waiting > 0);
    retention->waiting--;
}

static void finish_if_done(struct eski_retention *retention) {
    struct esk_log_shard *shard = retention->pass.shard;
    if (retention->walked && retention->waiting == 0) {
        eski_ballast_shrink_if_idle(shard);
        esk_counter_add(&shard->metrics.cleanup_passes, 1);
        struct esk_retention_hold *holds = (void *)retention->holds.data;
        for (size_t i = 0; i < retention->holds.size / sizeof(*holds); i++) {
            esk_buffer_fini(&holds[i].ranges);
            esk_offset_set_fini(&holds[i].unheld);
        }
        esk_buffer_fini(&retention->holds);
        esk_u64_map_fini(&retention->answers);
        eski_pass_finish(&retention->pass);
    } else if (retention->walked && shard->failed) {
        eski_pass_leave_gate(&retention->pass); /* Its submits never complete. */
    }
}

static void files_deleted(struct eski_job *job) {
    struct deletion *deletion = ESK_CONTAINER(job, struct deletion, job);
    struct esk_log_shard *shard = job->shard;
    ESK_REACHED(RETENTION);
    /* This may be a failed sync, which can have lost other writes too. */
    if (deletion->err == ESK_ERR_IO) {
        eski_shard_fail(shard, &deletion->error);
    } else if (deletion->err != ESK_OK) { /* The next pass tries again (leftovers.c). */
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "segment-not-removed",
                "a segment beyond retention could not be removed; check the disk and the file's "
                "permissions",
                esk_field_text("detail", deletion->error.text));
    }
    bool counted = deletion->counted;
    free(deletion->files);
    free(deletion);
    if (counted) {
        end_wait(running(shard));
        finish_if_done(running(shard));
    }
}

static void delete_files(struct eski_job *job) {
    struct deletion *deletion = ESK_CONTAINER(job, struct deletion, job);
    for (size_t i = 0;
         i < deletion->count && deletion->err == ESK_OK && !atomic_load(&job->shard->files_stay);
         i++) {
        deletion->err = esk_segment_remove(job->shard->options.storage, job->partition->group_id,
                                           deletion->files[i].base_offset,
                                           deletion->files[i].revision, &deletion->error);
    }
}

bool eski_segment_is_checkpointed(const struct esk_partition *partition,
                                  const struct eski_segment *segment) {
    return segment->stored && (segment->end_offset <= partition->checkpoint.segment_offset ||
                               ESK_MUTATED(CLEANING_ABOVE_CHECKPOINT));
}

size_t eski_checkpointed_segments(const struct esk_partition *partition) {
    size_t count = 0;
    while (count + 1 < partition->segment_count &&
           eski_segment_is_checkpointed(partition, partition->segments[count])) {
        count++;
    }
    return count;
}

/* Returns how many leading segments can be dropped: those that are checkpointed and either expired
 * or needed only in the object store. The count stops before the first segment that compaction is
 * using. */
static size_t droppable(const struct esk_partition *partition) {
    size_t count = 0;
    while (count + 1 < partition->segment_count) {
        const struct eski_segment *segment = partition->segments[count];
        if (!eski_segment_is_checkpointed(partition, segment) ||
            segment->end_offset > eski_files_start(partition) || segment->compacting) {
            break;
        }
        count++;
    }
    return count;
}

/* Returns how many of the first `expired` segments, counted from the last, are kept because a
 * follower has yet to copy them. They may take a quarter of the size of the other segments, or be a
 * single segment. Beyond that, the follower continues from the new log start. It copies in order of
 * offsets, so all that it has copied by then has expired too. */
static size_t held_for_senders(const struct esk_partition *partition, size_t expired) {
    if (expired == 0 || !eski_partition_is_sending_snapshot(partition) ||
        esk_counter_get(&partition->shard->metrics.is_full) != 0) {
        return 0;
    }
    uint64_t held_bytes = 0, retained_bytes = 0;
    size_t held = 0;
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (i >= expired) {
            retained_bytes += segment->bytes;
        } else if (segment->base_offset >= partition->replica->unsent_offset) {
            held_bytes += segment->bytes;
            held++;
        }
    }
    return held == 1 || held_bytes <= retained_bytes / 4 ? held : 0;
}

/* Asserts that neither a journal replay nor a reader needs the segment's file. */
static void check_deletable(const struct esk_partition *partition,
                            const struct eski_segment *segment) {
    ESK_ASSERT(segment->sealed);
    ESK_ASSERT(segment->end_offset <= partition->checkpoint.segment_offset);
    ESK_ASSERT(segment->end_offset <= eski_files_start(partition));
}

void eski_log_start_applied(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    size_t count = droppable(partition);
    count -= held_for_senders(partition, count);
    if (count == 0 || shard->journal == nullptr ||
        !eski_file_lock_allows(partition, ESKI_USE_RETENTION)) {
        /* Recovery deletes leftover files itself, and a repair calls this function again when it
         * ends. */
        return;
    }
    struct deletion *deletion = esk_alloc_zeroed(1, sizeof(*deletion));
    deletion->job = eski_partition_job(partition);
    deletion->files = esk_alloc(count * sizeof(struct dropped));
    deletion->count = count;
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        check_deletable(partition, segment);
        deletion->files[i] = (struct dropped){segment->base_offset, segment->revision};
        bytes += segment->bytes;
        esk_counter_add(&shard->metrics.cleanup_records,
                        segment->end_offset <= partition->log_start && !eski_segment_is_gap(segment)
                            ? segment->end_offset - segment->base_offset
                            : 0);
    }
    eski_segments_drop(partition, count);
    eski_claims_update(partition);
    esk_counter_add(&shard->metrics.cleanup_bytes, bytes);
    struct eski_retention *retention = running(shard);
    if (retention != nullptr) {
        deletion->counted = true;
        retention->waiting++;
        retention->segments_deleted += count;
        retention->bytes_freed += bytes;
    }
    eski_job_start(&deletion->job, shard->writer, delete_files, files_deleted);
}

bool eski_segment_is_old(const struct esk_partition *partition, const struct eski_segment *segment,
                         int64_t now_ms) {
    int64_t retention_ms = partition->settings.retention_ms;
    return retention_ms >= 0 && now_ms - segment->timestamp_ms > retention_ms;
}

static bool may_be_held(const struct esk_partition *partition) {
    return !esk_retention_is_chosen(&partition->settings) &&
           partition->shard->options.find_holds != nullptr;
}

/* Returns the offset from which on no record may be deleted for its age. */
static uint64_t held_offset(const struct eski_retention *retention,
                            const struct esk_partition *partition) {
    const struct esk_retention_hold *hold =
        esk_u64_map_get(&retention->answers, partition->group_id);
    return !may_be_held(partition) ? ESK_NOT_HELD : hold != nullptr ? hold->offset : 0;
}

uint64_t esk_partition_held_bytes(const struct esk_partition *partition,
                                  const struct esk_retention_hold *hold) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set holes = {0};
    esk_offset_set_add_all(&holes, &partition->producers.holes);
    esk_offset_set_add_all(&holes, &hold->unheld);
    int64_t now_ms = esk_partition_time_ms(partition);
    uint64_t end = ESK_MAX(hold->offset, partition->log_start);
    uint64_t bytes = eski_remote_expired_bytes(partition, &holes, &end);
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->end_offset > end && eski_segment_is_old(partition, segment, now_ms) &&
            !esk_offset_set_covers(&holes, segment->base_offset, segment->end_offset)) {
            bytes += segment->bytes;
        }
    }
    return bytes;
}

/* Returns the log start that the retention settings call for, limited to checkpointed segments.
 * Sets *unsettled if more segments have expired but are not checkpointed. */
static uint64_t wanted_start(const struct esk_partition *partition, int64_t now_ms, uint64_t held,
                             bool *unsettled) {
    const struct esk_topic_config *settings = &partition->settings;
    uint64_t start = partition->log_start;
    uint64_t bytes = 0;
    /* The log start of a mirrored partition follows that of its source. */
    if (esk_partition_is_mirrored(partition) || !eski_remote_expire(partition, held, &start)) {
        return start;
    }
    for (size_t i = 0; i < partition->segment_count; i++) {
        bytes += partition->segments[i]->bytes;
    }
    for (size_t i = 0; i + 1 < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        /* A segment that compaction has emptied goes with the next one that expires. Moving the log
         * start past it would reset the consumers in it, and they would miss the later records. */
        if (segment->bytes == 0 &&
            !esk_offset_set_covers(&partition->producers.holes, segment->base_offset,
                                   segment->end_offset)) {
            continue;
        }
        bool old = eski_segment_is_old(partition, segment, now_ms) && segment->end_offset <= held;
        bool large = eski_rest_reaches(bytes - segment->bytes, settings->retention_bytes);
        if (!old && !large && segment->end_offset > start) {
            break;
        }
        if (!eski_segment_is_checkpointed(partition, segment)) {
            *unsettled = true;
            break;
        }
        bytes -= segment->bytes;
        start = ESK_MAX(segment->end_offset, start);
    }
    return start;
}

/* Makes the pass wait for eski_retention_resume, and then check the partition again. */
static void await_partition(struct eski_retention *retention, struct esk_partition *partition) {
    if (!retention->is_late && esk_list_empty(&partition->retention_wait) &&
        !eski_is_removed(partition) && !eski_cleaning_is_stopping(partition->shard)) {
        esk_list_append(&retention->waits, &partition->retention_wait);
        retention->waiting++;
    }
}

/* Requests a checkpoint, after which the partition's sealed segments can be dropped. Either this
 * pass waits for the checkpoint, or the next pass uses it. */
static void request_checkpoint(struct eski_retention *retention, struct esk_partition *partition,
                               bool waits) {
    eski_segment_writer_request_checkpoint(partition);
    if (waits) {
        await_partition(retention, partition);
    }
}

static void entry_done(struct esk_submit *submit, enum esk_err err) {
    struct entry *entry = ESK_CONTAINER(submit, struct entry, submit);
    struct eski_retention *retention = entry->retention;
    /* After an error, the partition may no longer exist. */
    if (err == ESK_OK && submit->kind == ESK_ENTRY_SEGMENT_ROLL) {
        ESK_REACHED(SEGMENT_SEALED_BY_AGE);
        request_checkpoint(retention, submit->partition, submit->partition->settings.seal_expired);
    }
    free(entry);
    end_wait(retention);
    finish_if_done(retention);
}

static struct esk_submit *begin_entry(struct eski_retention *retention,
                                      struct esk_partition *partition, enum esk_entry_kind kind) {
    struct entry *entry = esk_alloc_zeroed(1, sizeof(*entry));
    entry->retention = retention;
    entry->submit.partition = partition;
    entry->submit.kind = kind;
    entry->submit.done = entry_done;
    retention->waiting++;
    return &entry->submit;
}

static bool has_segment_ms(const struct esk_topic_config *settings) {
    return (settings->given & ESK_SETTING_BIT(ESK_SETTING_SEGMENT_MS)) != 0;
}

/* A client that writes back the settings that it has read sets segment_ms to a default: the usual
 * one, or a tiered topic's day. That is no choice to keep expired records. */
static int64_t expired_open_ms(const struct esk_topic_config *settings) {
    const bool is_default =
        !has_segment_ms(settings) ||
        settings->segment_ms == esk_topic_settings[ESK_SETTING_SEGMENT_MS].preset.number ||
        (settings->tiered && settings->segment_ms == ESK_MS_PER_DAY);
    return is_default ? ESK_MIN(settings->segment_ms, EXPIRED_OPEN_MS_MAX) : settings->segment_ms;
}

bool eski_open_segment_is_due(const struct esk_partition *partition) {
    const struct esk_topic_config *settings = &partition->settings;
    const struct eski_segment *segment = eski_active_segment(partition);
    int64_t now_ms = esk_partition_time_ms(partition);
    int64_t open_ms = now_ms - segment->begun_ms;
    if (segment->bytes == 0 || partition->submit.segment_offset > segment->base_offset) {
        return false;
    }
    bool has_expired = (settings->cleanup_policy & ESK_CLEANUP_DELETE) != 0 &&
                       partition->submit.segment_bytes == segment->bytes &&
                       eski_segment_is_old(partition, segment, now_ms);
    bool is_overdue = (settings->cleanup_policy & ESK_CLEANUP_COMPACT) != 0 &&
                      open_ms > settings->max_compaction_lag_ms;
    const struct esk_tier *tier = partition->shard->reads.tier;
    bool uploads = tier != nullptr && settings->tiered && !ESK_MUTATED(TIER_NEVER_SEALED);
    int64_t usual_ms = uploads ? (int64_t)tier->options.seal_ms
                               : esk_topic_settings[ESK_SETTING_SEGMENT_MS].preset.number;
    int64_t open_ms_max = has_segment_ms(settings) ? settings->segment_ms : usual_ms;
    return is_overdue || (has_expired && settings->seal_expired) ||
           open_ms > (has_expired ? expired_open_ms(settings) : open_ms_max);
}

/* Returns whether this node applies retention to the partition. */
static bool is_retained_here(const struct esk_partition *partition) {
    return partition->machine == nullptr &&
           (partition->settings.cleanup_policy & ESK_CLEANUP_DELETE) != 0 &&
           eski_partition_takes_entries(partition);
}

/* Returns whether passes would seal the active segment and delete it, if their entries committed.
 */
static bool would_drop_open_segment(const struct esk_partition *partition, int64_t now_ms) {
    const struct esk_topic_config *settings = &partition->settings;
    const struct eski_segment *segment = eski_active_segment(partition);
    return !esk_partition_is_mirrored(partition) &&
           eski_segment_is_old(partition, segment, now_ms) &&
           (settings->seal_expired || now_ms - segment->begun_ms > expired_open_ms(settings));
}

/* Applies the local retention of a tiered partition, whose log will begin at `start`. */
static void release_local_segments(struct eski_retention *retention,
                                   struct esk_partition *partition, uint64_t start) {
    const struct eski_cleaning *cleaning = partition->shard->cleaning;
    struct esk_manifest_entry released = {.verb = ESK_MANIFEST_RELEASED,
                                          .offset = eski_local_retention_offset(partition)};
    if (released.offset <= start || released.offset <= eski_files_start(partition)) {
        return;
    }
    enum eski_release_verdict verdict =
        cleaning->request_release(cleaning->tier_scheduler, partition);
    if (verdict == ESKI_RELEASE_NOW) {
        esk_partition_submit_manifest_entry(partition, &released,
                                            begin_entry(retention, partition, ESK_ENTRY_MANIFEST));
    } else if (verdict == ESKI_RELEASE_SOON && retention->pass.everything) {
        await_partition(retention, partition);
    }
}

static void check_partition(struct eski_retention *retention, struct esk_partition *partition) {
    if (partition->machine != nullptr ||
        !(partition->settings.cleanup_policy & ESK_CLEANUP_DELETE)) {
        return;
    }
    if (!eski_partition_takes_entries(partition) && !esk_partition_is_blocked_leader(partition)) {
        return;
    }
    bool unsettled = false;
    int64_t now_ms = esk_partition_time_ms(partition);
    uint64_t held = held_offset(retention, partition);
    uint64_t start = wanted_start(partition, now_ms, held, &unsettled);
    eski_log_start_want(partition, start);
    if (esk_partition_is_blocked_leader(partition) &&
        start >= eski_active_segment(partition)->base_offset && held >= partition->next_offset &&
        would_drop_open_segment(partition, now_ms)) {
        eski_log_start_want(partition, partition->next_offset);
    }
    if (!eski_partition_takes_entries(partition)) {
        if (unsettled) {
            request_checkpoint(retention, partition, false);
        }
        return;
    }
    if (unsettled) {
        request_checkpoint(retention, partition,
                           retention->pass.everything || partition->settings.seal_expired);
    }
    if (start > partition->log_start) {
        eski_submit_internal(partition, ESK_ENTRY_LOG_START, eski_offset_payload(start),
                             begin_entry(retention, partition, ESK_ENTRY_LOG_START));
    }
    release_local_segments(retention, partition, start);
}

void eski_retention_resume(struct esk_partition *partition) {
    struct eski_retention *retention = running(partition->shard);
    if (esk_list_empty(&partition->retention_wait)) {
        return;
    }
    esk_list_remove(&partition->retention_wait);
    if (!eski_is_removed(partition) && !eski_cleaning_is_stopping(partition->shard)) {
        check_partition(retention, partition);
    }
    end_wait(retention);
    finish_if_done(retention);
}

static void wait_over(struct esk_timer *timer) {
    struct eski_retention *retention = ESK_CONTAINER(timer, struct eski_retention, pass.timer);
    struct esk_link *link;
    retention->is_late = true;
    while ((link = esk_list_first(&retention->waits)) != nullptr) {
        esk_list_remove(link);
        end_wait(retention);
    }
    finish_if_done(retention);
}

void eski_retention_stop(struct esk_log_shard *shard) {
    struct eski_retention *retention = running(shard);
    if (retention != nullptr) {
        esk_timer_start(shard->loop, &retention->pass.timer, esk_loop_now_ns(shard->loop));
    }
}

/* --- Running a retention pass over the shard --- */

static void begin_retention(struct eski_pass *pass) {
    struct esk_loop *loop = pass->shard->loop;
    esk_list_init(&((struct eski_retention *)pass)->waits);
    esk_u64_map_init(&((struct eski_retention *)pass)->answers);
    eski_leftovers_retry_pool(pass->shard);
    pass->timer.run = wait_over;
    esk_timer_start(loop, &pass->timer, esk_loop_now_ns(loop) + TIMEOUT_NS);
}

static void expire_idle_producers(struct eski_retention *retention,
                                  struct esk_partition *partition) {
    uint64_t idle_index = eski_producer_state_idle_index(
        &partition->producers,
        esk_partition_time_ms(partition) - partition->shard->options.producer_expiry_ms);
    if (idle_index > 0 && eski_partition_takes_entries(partition)) {
        eski_submit_internal(partition, ESK_ENTRY_EXPIRE_PRODUCERS, eski_offset_payload(idle_index),
                             begin_entry(retention, partition, ESK_ENTRY_EXPIRE_PRODUCERS));
    }
}

/* Returns whether this pass keeps an active segment that is too old or too large. */
static bool open_segment_has_expired(const struct esk_partition *partition) {
    if (!is_retained_here(partition) || esk_partition_is_mirrored(partition)) {
        return false;
    }
    const struct esk_topic_config *settings = &partition->settings;
    const struct eski_segment *segment = eski_active_segment(partition);
    if (eski_segment_is_old(partition, segment, esk_partition_time_ms(partition))) {
        return segment->bytes > 0 && !settings->seal_expired;
    }
    return settings->retention_bytes >= 0 && segment->bytes > (uint64_t)settings->retention_bytes;
}

/* In a shard with many partitions, each pass saves another part of the timelines. */
static void save_timeline(struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    uint64_t turn = esk_counter_get(&shard->metrics.cleanup_passes) +
                    esk_crc32c(0, &partition->group_id, sizeof(partition->group_id));
    if (turn % (1 + shard->partitions.count / TIMELINES_PER_PASS) == 0) {
        eski_timeline_save(partition);
    }
}

/* Returns whether this leader would delete records for their age, if no queue held them. */
static bool needs_hold(const struct esk_partition *partition) {
    if (!may_be_held(partition) || partition->machine != nullptr ||
        !(partition->settings.cleanup_policy & ESK_CLEANUP_DELETE) ||
        esk_partition_is_mirrored(partition) ||
        (!eski_partition_takes_entries(partition) && !esk_partition_is_blocked_leader(partition))) {
        return false;
    }
    /* The log start must also pass a hole whose segments or objects have stayed. */
    return (partition->producers.holes.count > 0 && partition->settings.retention_ms >= 0) ||
           esk_partition_held_bytes(partition, &(struct esk_retention_hold){0}) > 0;
}

/* If a partition has many expired segments, each pass asks for the next ones. */
static void add_to_query(struct eski_retention *retention, struct esk_partition *partition) {
    struct esk_retention_hold hold = {.group_id = partition->group_id};
    const size_t most = retention->range_count < RANGES_PER_QUERY ? RANGES_PER_PARTITION : 16;
    (void)esk_partition_list_expired(partition, partition->cleaned.asked_offset, most,
                                     &hold.ranges);
    const struct esk_offset_range *ranges = (const void *)hold.ranges.data;
    const size_t count = hold.ranges.size / sizeof(*ranges);
    partition->cleaned.asked_offset = count == most ? ranges[count - 1].end : 0;
    retention->range_count += count;
    esk_buffer_append(&retention->holds, &hold, sizeof(hold));
}

/* The settings may have changed since the query. */
static void make_holes(struct eski_retention *retention, struct esk_partition *partition,
                       struct esk_retention_hold *hold) {
    if (hold->unheld.count == 0 || !is_retained_here(partition) || !may_be_held(partition) ||
        esk_partition_is_mirrored(partition)) {
        return;
    }
    esk_partition_choose_holes(partition, &hold->unheld);
    esk_offset_set_remove(&hold->unheld, 0, hold->offset);
    if (hold->unheld.count > 0) {
        esk_partition_add_holes(partition, &hold->unheld,
                                begin_entry(retention, partition, ESK_ENTRY_HOLES));
    }
}

static bool visit(struct eski_pass *pass, struct esk_partition *partition) {
    struct eski_retention *retention = (struct eski_retention *)pass;
    retention->open_segments += open_segment_has_expired(partition);
    check_partition(retention, partition);
    if (needs_hold(partition)) {
        add_to_query(retention, partition);
    }
    eski_holes_check(partition);
    if (is_retained_here(partition) && eski_open_segment_is_due(partition)) {
        eski_submit_roll(partition, begin_entry(retention, partition, ESK_ENTRY_SEGMENT_ROLL));
    }
    expire_idle_producers(retention, partition);
    (void)eski_partition_expire_keys(partition, EXPIRED_KEYS_PER_PASS);
    eski_segment_writer_mark_clock(partition);
    save_timeline(partition);
    eski_leftovers_retry_partition(partition);
    return true;
}

static void holds_found(struct esk_hold_query *query) {
    struct eski_retention *retention = ESK_CONTAINER(query, struct eski_retention, query);
    struct esk_log_shard *shard = retention->pass.shard;
    for (size_t i = 0; i < query->count && !eski_cleaning_is_stopping(shard); i++) {
        struct esk_partition *partition = esk_log_shard_find(shard, query->holds[i].group_id);
        if (partition != nullptr) {
            esk_u64_map_put(&retention->answers, partition->group_id, &query->holds[i]);
            check_partition(retention, partition);
            make_holes(retention, partition, &query->holds[i]);
        }
    }
    end_wait(retention);
    finish_if_done(retention);
}

static void walked(struct eski_pass *pass) {
    struct eski_retention *retention = (struct eski_retention *)pass;
    const struct esk_log_shard_options *options = &pass->shard->options;
    if (options->find_holds != nullptr && !eski_cleaning_is_stopping(pass->shard)) {
        retention->query = (struct esk_hold_query){
            (void *)retention->holds.data,
            retention->holds.size / sizeof(struct esk_retention_hold), holds_found};
        retention->waiting++;
        options->find_holds(options->peers_context, &retention->query);
    }
    retention->walked = true;
    finish_if_done(retention);
}

static bool wants_everything(const struct esk_link *asked) {
    return ESK_CONTAINER(asked, struct esk_retention_pass, link)->everything;
}

static void answer(const struct eski_pass *pass, struct esk_link *asked) {
    const struct eski_retention *retention = (const struct eski_retention *)pass;
    struct esk_retention_pass *waiter = ESK_CONTAINER(asked, struct esk_retention_pass, link);
    waiter->segments_deleted = retention->segments_deleted;
    waiter->bytes_freed = retention->bytes_freed;
    waiter->open_segments = retention->open_segments;
    waiter->done(waiter);
}

const struct eski_pass_kind eski_retention_kind = {
    .size = sizeof(struct eski_retention),
    .wants_everything = wants_everything,
    .begin = begin_retention,
    .visit = visit,
    .walked = walked,
    .answer = answer,
};

void esk_log_shard_run_retention(struct esk_log_shard *shard, struct esk_retention_pass *pass) {
    pass->segments_deleted = 0;
    pass->bytes_freed = 0;
    pass->open_segments = 0;
    eski_pass_request(&shard->cleaning->retention, shard, &pass->link);
}
