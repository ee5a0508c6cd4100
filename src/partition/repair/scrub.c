/* SPDX-License-Identifier: Apache-2.0 */
/* The scrubber: a pass over a shard's partitions that reads each snapshot, index and segment with
 * the checks of an ordinary read. It hands a file that fails them to the repair, waits for one
 * attempt, and continues with the next file. A segment that an older release compacted takes the
 * same way, to get checksums for its batch headers. The terms are defined in repair_private.h.
 *
 * The scrubber holds no reference to a partition, so retention, compaction and deletion never wait
 * for it. It reads one chunk at a time on a helper thread, and pauses between chunks to limit its
 * rate. */
#include "partition/repair/repair_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "storage/repair/patch.h"

#include <stdlib.h>

/* The longest delay between the shard's start and its first background scrub. */
#define FIRST_PASS_MS 60000
#define CHUNKS_PER_SECOND 8

struct scrub {
    struct eski_pass pass; /* pass.everything is set for a requested pass. */
    struct esk_scrub_totals totals;
    bool is_visiting, is_job_out;
    struct eski_file_name file;
    uint64_t next_offset;         /* Segments that end at or below this offset are done. */
    uint64_t end_offset;          /* The partition's end offset when its scrub began. */
    struct eski_segment_read *io; /* nullptr between segments. */
    bool is_first_chunk, bypasses_cache;
    const struct eski_damage *awaited;
    /* The results of the last job. */
    bool is_file_done, lacks_checksums;
    uint64_t bytes;
    enum esk_err err;
};

static struct scrub *running(const struct esk_log_shard *shard) {
    return (struct scrub *)shard->repairs->scrubs.running;
}

static void continue_after(struct scrub *scrub, uint64_t pause_ns) {
    struct esk_loop *loop = scrub->pass.shard->loop;
    esk_timer_start(loop, &scrub->pass.timer, esk_loop_now_ns(loop) + pause_ns);
}

/* Returns the current rate limit in bytes per second, or 0 for no limit. */
static uint64_t rate_of(const struct scrub *scrub) {
    return scrub->pass.everything ? 0 : scrub->pass.shard->options.scrub_bytes_per_second;
}

static void close_segment(struct scrub *scrub) {
    if (scrub->io != nullptr) {
        eski_segment_read_destroy(scrub->io);
        scrub->io = nullptr;
    }
}

/* --- Verifying files on a helper thread --- */

/* Opens the segment and checks its index. Cached pages would hide damage on the device, and the
 * scrubbed pages would evict pages that readers need. The file's pages are therefore dropped before
 * and after the scrub, unless the segment is in use. */
static enum esk_err open_segment(struct scrub *scrub, struct esk_error *error) {
    struct eski_segment_read *io = scrub->io;
    enum esk_err err = esk_segment_open_revision(io->storage, io->group_id, io->base_offset,
                                                 io->revision, &io->file, error);
    if (err == ESK_OK && io->sealed) {
        err = esk_segment_check_index(io->storage, io->group_id, io->base_offset, io->revision,
                                      error);
    }
    if (err == ESK_OK && scrub->bypasses_cache) {
        esk_segment_drop_cache(io->file);
    }
    return err;
}

static enum esk_err check_chunk(struct scrub *scrub) {
    struct eski_segment_read *io = scrub->io;
    struct esk_error error;
    enum esk_err err = scrub->is_first_chunk ? open_segment(scrub, &error) : ESK_OK;
    scrub->is_first_chunk = false;
    err = err == ESK_OK ? eski_verify_next(io, &error) : err;
    scrub->bytes = io->to - io->from;
    scrub->is_file_done = err != ESK_OK || scrub->bytes == 0 || !eski_segment_read_advance(io);
    scrub->lacks_checksums = eski_lacks_header_checksums(io);
    if (scrub->is_file_done && scrub->bypasses_cache && io->file != nullptr) {
        esk_segment_drop_cache(io->file);
    }
    return err;
}

static void run_job(struct eski_job *job) {
    struct scrub *scrub = ESK_CONTAINER(job, struct scrub, pass.job);
    const struct esk_log_shard *shard = scrub->pass.shard;
    struct esk_error error;
    scrub->bytes = 0;
    scrub->is_file_done = true;
    scrub->lacks_checksums = false;
    scrub->err = scrub->file.is_snapshot ? eski_snapshot_verify(shard->options.storage, scrub->file,
                                                                &scrub->bytes, &error)
                                         : check_chunk(scrub);
    if (scrub->is_file_done) {
        close_segment(scrub);
    }
}

/* --- Scheduling the scrub's jobs in the shard's loop --- */

/* Returns true if the pass must end early: the shard is stopping, or this is a background pass and
 * a requested pass is waiting. */
static bool is_cut_short(const struct scrub *scrub) {
    const struct esk_log_shard *shard = scrub->pass.shard;
    return eski_cleaning_is_stopping(shard) ||
           (!scrub->pass.everything && !esk_list_empty(&shard->repairs->scrubs.waiting));
}

static void job_returned(struct eski_job *job) {
    struct scrub *scrub = ESK_CONTAINER(job, struct scrub, pass.job);
    struct esk_log_shard *shard = scrub->pass.shard;
    struct eski_damage *damage = nullptr;
    scrub->is_job_out = false;
    scrub->totals.files_checked += scrub->is_file_done;
    scrub->totals.bytes_checked += scrub->bytes;
    esk_counter_add(&shard->metrics.scrub_bytes, scrub->bytes);
    /* Also recheck an intact file that is listed as damaged, since an operator may have restored
     * it. */
    if (scrub->is_file_done) {
        damage = scrub->err != ESK_OK || scrub->lacks_checksums
                     ? eski_damage_report(shard, scrub->file)
                     : eski_damage_find(shard, scrub->file);
    }
    uint64_t rate = rate_of(scrub);
    uint64_t cost = ESK_MAX(scrub->bytes, ESKI_SEGMENT_READ_BYTES_MIN);
    if (is_cut_short(scrub)) {
        continue_after(scrub, 0);
    } else if (damage != nullptr) {
        scrub->awaited = damage;
        eski_damage_await(shard, damage);
    } else {
        continue_after(scrub, rate == 0 ? 0 : cost * 1000 * ESK_NS_PER_MS / rate);
    }
}

static void start_job(struct scrub *scrub) {
    scrub->is_job_out = true;
    eski_job_start(&scrub->pass.job, scrub->pass.shard->options.helpers, run_job, job_returned);
}

void eski_scrub_record_outcome(struct esk_log_shard *shard, const struct eski_damage *damage,
                               enum eski_repair_outcome outcome) {
    struct scrub *scrub = running(shard);
    if (scrub != nullptr && scrub->awaited == damage) {
        scrub->awaited = nullptr;
        scrub->totals.files_repaired += outcome == ESKI_REPAIR_DONE;
        scrub->totals.files_damaged += outcome == ESKI_REPAIR_FAILED && damage->is_confirmed;
        continue_after(scrub, 0);
    }
}

/* Starts reading the partition's next segment. Returns false if there is none. */
static bool open_next_segment(struct scrub *scrub, struct esk_partition *partition) {
    while (partition->machine == nullptr && scrub->next_offset < scrub->end_offset) {
        uint64_t start = ESK_MAX(scrub->next_offset, partition->log_start);
        const struct eski_segment *segment = eski_segment_at(partition, start);
        scrub->next_offset = segment->sealed ? segment->end_offset : UINT64_MAX;
        scrub->file = (struct eski_file_name){.group_id = partition->group_id,
                                              .number = segment->base_offset,
                                              .revision = segment->revision};
        if (eski_segment_named(partition, scrub->file) != nullptr) {
            scrub->io =
                eski_segment_read_create(partition, segment, ESK_MAX(start, segment->base_offset));
            scrub->is_first_chunk = true;
            scrub->bypasses_cache = segment->synced == segment->written &&
                                    (segment->file == nullptr || partition->bytes_out == 0);
            return true;
        }
    }
    return false;
}

static void take_step(struct esk_timer *timer) {
    struct scrub *scrub = ESK_CONTAINER(timer, struct scrub, pass.timer);
    struct esk_partition *partition = esk_log_shard_find(scrub->pass.shard, scrub->file.group_id);
    scrub->awaited = nullptr;
    if (is_cut_short(scrub)) {
        scrub->pass.next = scrub->pass.count;
        partition = nullptr;
    }
    if (partition == nullptr ||
        (scrub->io != nullptr && eski_segment_named(partition, scrub->file) == nullptr)) {
        close_segment(scrub);
    }
    if (partition == nullptr || (scrub->io == nullptr && !open_next_segment(scrub, partition))) {
        scrub->is_visiting = false;
        eski_pass_walk_on(&scrub->pass);
        return;
    }
    uint64_t size = rate_of(scrub) / CHUNKS_PER_SECOND;
    size = size == 0 || size > ESKI_SEGMENT_READ_BYTES_MAX ? ESKI_SEGMENT_READ_BYTES_MAX : size;
    scrub->io->size = ESK_MAX(size, ESKI_SEGMENT_READ_BYTES_MIN);
    start_job(scrub);
}

/* --- The scrub as a pass over the shard --- */

static bool visit(struct eski_pass *pass, struct esk_partition *partition) {
    struct scrub *scrub = (struct scrub *)pass;
    uint64_t snapshot_index = partition->checkpoint.snapshot_index;
    if (!eski_is_serving(partition) || (snapshot_index == 0 && partition->next_offset == 0)) {
        return true;
    }
    scrub->is_visiting = true;
    scrub->next_offset = 0;
    scrub->end_offset = partition->next_offset;
    scrub->file = (struct eski_file_name){
        .group_id = partition->group_id, .number = snapshot_index, .is_snapshot = true};
    if (snapshot_index > 0) {
        start_job(scrub);
    } else {
        continue_after(scrub, 0);
    }
    return false;
}

/* Shuffles the partitions, so that all of them are eventually scrubbed even on a node that restarts
 * before a pass completes. */
static void begin_scrub(struct eski_pass *pass) {
    uint64_t random = 0;
    esk_random_bytes(pass->shard->platform, &random, sizeof(random));
    for (size_t i = pass->count; i > 1; i--) {
        random = random * UINT64_C(6364136223846793005) + 1; /* Knuth's MMIX multiplier. */
        size_t other = (size_t)(random >> 32) % i;
        uint64_t group_id = pass->group_ids[other];
        pass->group_ids[other] = pass->group_ids[i - 1];
        pass->group_ids[i - 1] = group_id;
    }
    pass->timer.run = take_step;
}

static void walked(struct eski_pass *pass) {
    esk_counter_add(&pass->shard->metrics.scrub_passes, !is_cut_short((struct scrub *)pass));
    eski_pass_finish(pass);
}

static void answer(const struct eski_pass *pass, struct esk_link *asked) {
    struct esk_scrub_pass *waiter = ESK_CONTAINER(asked, struct esk_scrub_pass, link);
    waiter->totals = ((const struct scrub *)pass)->totals;
    waiter->is_complete = !eski_cleaning_is_stopping(pass->shard);
    waiter->done(waiter);
}

static void schedule_background(struct esk_log_shard *shard, uint64_t after_ms) {
    if (shard->options.scrub_bytes_per_second > 0 && !eski_cleaning_is_stopping(shard)) {
        esk_timer_start(shard->loop, &shard->repairs->scrub_timer,
                        esk_loop_now_ns(shard->loop) + after_ms * ESK_NS_PER_MS);
    }
}

static void background_done(struct esk_scrub_pass *pass) {
    struct esk_log_shard *shard = ESK_CONTAINER(pass, struct eski_repairs, background_scrub)->shard;
    schedule_background(shard, shard->options.scrub_interval_ms);
}

static void background_is_due(struct esk_timer *timer) {
    struct eski_repairs *repairs = ESK_CONTAINER(timer, struct eski_repairs, scrub_timer);
    eski_pass_request(&repairs->scrubs, repairs->shard, &repairs->background_scrub.link);
}

static bool is_requested(const struct esk_link *asked) {
    return ESK_CONTAINER(asked, struct esk_scrub_pass, link)->done != background_done;
}

static const struct eski_pass_kind scrub_kind = {
    .size = sizeof(struct scrub),
    .wants_everything = is_requested,
    .begin = begin_scrub,
    .visit = visit,
    .walked = walked,
    .answer = answer,
};

/* Wakes a pass that must end early from its pause or from its wait for a repair. */
static void wake_if_cut_short(const struct esk_log_shard *shard) {
    struct scrub *scrub = running(shard);
    if (scrub != nullptr && scrub->is_visiting && !scrub->is_job_out && is_cut_short(scrub)) {
        continue_after(scrub, 0);
    }
}

void esk_log_shard_run_scrub(struct esk_log_shard *shard, struct esk_scrub_pass *pass) {
    eski_pass_request(&shard->repairs->scrubs, shard, &pass->link);
    wake_if_cut_short(shard);
}

void eski_scrub_init(struct esk_log_shard *shard) {
    struct eski_repairs *repairs = shard->repairs;
    repairs->scrubs.kind = &scrub_kind;
    esk_list_init(&repairs->scrubs.waiting);
    esk_list_init(&repairs->scrubs.served);
    repairs->background_scrub.done = background_done;
    repairs->scrub_timer.run = background_is_due;
}

void eski_scrub_start(struct esk_log_shard *shard) {
    uint64_t interval_ms = shard->options.scrub_interval_ms;
    schedule_background(shard, ESK_MIN(interval_ms, FIRST_PASS_MS));
}

void eski_scrub_stop(struct esk_log_shard *shard) {
    esk_timer_stop(shard->loop, &shard->repairs->scrub_timer);
    wake_if_cut_short(shard);
}
