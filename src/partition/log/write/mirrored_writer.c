/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the result of a mirror's fetch into entries, and ends the mirroring after the promotion.
 *
 * A write runs in steps. Each step derives its entries from the applied state, and waits until they
 * are applied. A new leader can therefore continue after any entry. Each batch is a conditional
 * append, so a batch that is refused also stops those after it.
 *
 * Segments stay free of gaps, because empty batches (fillers) cover the unused offsets. */
#include "partition/mirrored.h"

#include "base/min_max.h"
#include "model/record_batch.h"
#include "partition/log/log.h"
#include "partition/producers/mirrored_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define STEP_BATCHES_MAX 1024
/* The widest gap between two batches, which takes 8,192 fillers. */
#define GAP_OFFSETS_MAX (UINT64_C(1) << 44)

struct job {
    struct esk_mirrored_write *write;
    struct esk_partition *partition;
    uint32_t resignations; /* Identifies the period of leadership. */
    size_t next_batch;
    uint64_t offset; /* The log's end after the entries of this step. */
    size_t waiting;  /* The entries of this step that are not applied. */
    enum esk_err err;
    struct esk_mail mail;
};

struct job_entry {
    struct esk_submit submit;
    struct job *job;
};

const struct esk_mirrored_state *
esk_partition_mirrored_state(const struct esk_partition *partition) {
    return partition->producers.copy != nullptr ? &partition->producers.copy->state : nullptr;
}

/* The log decides where it can, because this node's catalogue may be older or newer. */
bool esk_partition_is_mirrored(const struct esk_partition *partition) {
    const struct esk_mirrored_state *state = esk_partition_mirrored_state(partition);
    return state != nullptr ? state->stage != ESK_MIRRORED_ENDED
                            : partition->settings.mirror_phase == ESK_MIRROR_FOLLOWING;
}

int64_t esk_partition_mirrored_time_ms(const struct esk_partition *partition) {
    int64_t own_ms = esk_partition_time_ms(partition);
    int64_t wall_ms = esk_wall_ms(partition->shard->platform);
    return ESK_MAX(own_ms, wall_ms);
}

static bool must_end(const struct esk_partition *partition) {
    return partition->settings.mirror_phase != ESK_MIRROR_FOLLOWING ||
           partition->producers.copy->state.stage == ESK_MIRRORED_ENDING;
}

/* A log that was rebuilt from its files or from tiered storage may lack aborted transactions. */
static bool has_lost_position(const struct esk_partition *partition) {
    const struct esk_mirrored_state *state = &partition->producers.copy->state;
    return state->stage == ESK_MIRRORED_FOLLOWING && state->end_offset != partition->next_offset;
}

bool esk_partition_mirrored_is_due(const struct esk_partition *partition) {
    return esk_partition_is_mirrored(partition) &&
           (partition->producers.copy == nullptr || must_end(partition) ||
            has_lost_position(partition));
}

/* --- Submitting the entries of a step --- */

static void on_applied(struct esk_submit *submit, enum esk_err err) {
    struct job_entry *entry = ESK_CONTAINER(submit, struct job_entry, submit);
    struct job *job = entry->job;
    free(entry);
    job->err = job->err != ESK_OK ? job->err : err;
    if (--job->waiting == 0) {
        esk_post(&job->partition->shard->loop->executor, &job->mail);
    }
}

/* On a full disk the write waits, because the next step needs the entry's outcome. */
static void keep_waiting(struct esk_submit *) {
}

static struct esk_submit *begin_entry(struct job *job) {
    struct job_entry *entry = esk_alloc(sizeof(*entry));
    *entry = (struct job_entry){.submit = {.done = on_applied, .late = keep_waiting}, .job = job};
    job->waiting++;
    return &entry->submit;
}

static void submit_state(struct job *job, const struct esk_mirrored_state *state) {
    eski_submit_internal(job->partition, ESK_ENTRY_MIRRORED_STATE,
                         eski_mirrored_state_payload(state), begin_entry(job));
}

static void submit_failure(struct job *job, const char *reason) {
    struct esk_mirrored_state state = job->partition->producers.copy->state;
    state.stage = ESK_MIRRORED_FAILED;
    state.end_offset = job->partition->next_offset;
    snprintf(state.failure, sizeof(state.failure), "%.*s", (int)sizeof(state.failure) - 1, reason);
    submit_state(job, &state);
}

static uint64_t base_of(struct esk_mirrored_batch batch) {
    return esk_load_u64(batch.block->data + ESK_BATCH_AT_BASE_OFFSET);
}

static void submit_batch(struct job *job, struct esk_mirrored_batch batch, int64_t complete_ms) {
    ESK_ASSERT(batch.block->size <= ESK_MIRRORED_BATCH_BYTES_MAX);
    struct esk_submit *submit = begin_entry(job);
    eski_mirrored_trailer_write(batch, complete_ms);
    submit->kind = ESK_ENTRY_MIRRORED_BATCH;
    submit->block = batch.block;
    submit->lacks_delays = batch.lacks_delays;
    submit->record_count = esk_load_u32(batch.block->data + ESK_BATCH_AT_LAST_DELTA) + 1;
    submit->is_conditional = true;
    submit->expected_offset = base_of(batch);
    job->offset = submit->expected_offset + submit->record_count;
    esk_partition_submit(job->partition, submit);
}

static void submit_fillers(struct job *job, uint64_t end_offset) {
    while (job->offset < end_offset) {
        uint64_t count = end_offset - job->offset;
        struct esk_block *block =
            esk_block_create(ESK_BATCH_HEADER_BYTES + ESK_MIRRORED_TRAILER_BYTES);
        block->size = ESK_BATCH_HEADER_BYTES;
        esk_batch_write_empty(block->data, ESK_MIN(count, ESK_BATCH_OFFSETS_MAX));
        esk_batch_patch(block->data, (int64_t)job->offset, -1);
        submit_batch(job, (struct esk_mirrored_batch){.block = block, .role = ESK_MIRRORED_PLAIN},
                     job->partition->producers.copy->state.complete_ms);
    }
}

/* --- Ending the mirroring --- */

static void step_end(struct job *job) {
    struct esk_partition *partition = job->partition;
    const struct esk_participants *aborting = &partition->producers.copy->aborting;
    struct esk_mirrored_state state = partition->producers.copy->state;
    if (state.stage != ESK_MIRRORED_ENDING) {
        bool has_gap = partition->settings.mirror_phase == ESK_MIRROR_FAILED_OVER;
        state.resume_offset = job->offset + aborting->by_id.count + (has_gap ? ESK_RESTORE_GAP : 0);
    } else {
        ESK_PARTICIPANTS_EACH(row, &aborting->open) {
            const struct esk_marker marker = {.producer_id = row->producer_id, .epoch = row->epoch};
            struct esk_block *block =
                esk_marker_batch(&marker, esk_wall_ms(partition->shard->platform));
            block = esk_block_grow(block, block->capacity + ESK_MIRRORED_TRAILER_BYTES);
            esk_batch_patch(block->data, (int64_t)job->offset, -1);
            submit_batch(
                job, (struct esk_mirrored_batch){.block = block, .role = ESK_MIRRORED_ABORT_MARKER},
                0);
        }
        submit_fillers(job, state.resume_offset);
    }
    if (job->waiting == 0) {
        if (job->offset - eski_active_segment(partition)->base_offset > ESK_BATCH_OFFSETS_MAX) {
            eski_submit_roll(partition, nullptr); /* The segment holds only the gap. */
        }
        state.stage = state.resume_offset > job->offset ? ESK_MIRRORED_ENDING : ESK_MIRRORED_ENDED;
        submit_state(job, &state);
    }
}

/* --- Storing the result of a fetch --- */

/* Returns the offset at which the write continues. */
static uint64_t next_offset(const struct job *job) {
    const struct esk_mirrored_write *write = job->write;
    if (job->next_batch < write->batch_count) {
        return base_of(write->batches[job->next_batch]);
    }
    return ESK_MAX(write->gap_end_offset, job->offset);
}

/* Returns the offset from which the source's log is stored. The log start may be inside a batch. */
static uint64_t first_offset(const struct job *job) {
    uint64_t start = job->write->source_start_offset;
    return ESK_MIN(start, next_offset(job));
}

static bool is_gap_too_wide(const struct job *job) {
    return next_offset(job) > job->offset + GAP_OFFSETS_MAX;
}

/* Begins at the source's log start, or continues there after it has overtaken this log. */
static void submit_start(struct job *job) {
    struct esk_mirrored_state state = job->partition->producers.copy->state;
    if (state.has_started) {
        state.skipped_offset = job->offset;
        state.skipped_end_offset = job->write->source_start_offset;
    }
    if (job->offset > job->partition->log_start) {
        eski_submit_log_start(job->partition, job->offset, nullptr);
    }
    state.has_started = true;
    state.end_offset = job->offset == 0 ? first_offset(job) : job->offset;
    state.last = (struct esk_mirrored_last_batch){0};
    submit_state(job, &state);
}

/* Returns whether the source has lost the marker of an aborted transaction. Consumers would then
 * drop the producer's later records, or wait at the last stable offset forever. */
static bool lacks_marker(const struct job *job) {
    const struct esk_participants *aborting = &job->partition->producers.copy->aborting;
    const struct esk_mirrored_write *write = job->write;
    struct esk_u64_map ended;
    bool lacks = aborting->by_id.count > 0 && job->offset == write->source_end_offset;
    esk_u64_map_init(&ended);
    for (size_t i = job->next_batch;
         i < write->batch_count && ended.count < aborting->by_id.count && !lacks; i++) {
        struct esk_block *block = write->batches[i].block;
        struct esk_batch_header header;
        ESK_ASSERT(esk_batch_parse_stored(block->data, block->size, &header) == nullptr);
        uint64_t id = (uint64_t)header.producer_id;
        if ((header.attributes & ESK_BATCH_TRANSACTIONAL) && header.record_count > 0 &&
            write->batches[i].role != ESK_MIRRORED_ABORTED &&
            esk_participants_find_open(aborting, id) != nullptr &&
            esk_u64_map_put(&ended, id, block) == nullptr) {
            lacks = write->batches[i].role != ESK_MIRRORED_ABORT_MARKER;
        }
    }
    esk_u64_map_fini(&ended);
    return lacks;
}

static void submit_batches(struct job *job) {
    struct esk_mirrored_write *write = job->write;
    int64_t complete_ms = job->partition->producers.copy->state.complete_ms;
    while (job->waiting < STEP_BATCHES_MAX && !is_gap_too_wide(job)) {
        submit_fillers(job, next_offset(job));
        if (job->next_batch == write->batch_count) {
            return;
        }
        struct esk_mirrored_batch batch = write->batches[job->next_batch++];
        submit_batch(job, batch,
                     job->next_batch == write->batch_count ? write->complete_ms : complete_ms);
    }
}

static void step_follow(struct job *job) {
    const struct esk_mirrored_write *write = job->write;
    struct esk_mirrored_state state = job->partition->producers.copy->state;
    uint64_t start = first_offset(job);
    bool must_start = state.has_started
                          ? start > job->offset && start > state.skipped_end_offset
                          : start > 0 || write->source_start_offset == 0 || write->batch_count > 0;
    char text[ESK_MIRRORED_FAILURE_BYTES];
    if (must_start && (job->offset == 0 || !is_gap_too_wide(job))) {
        submit_start(job);
    } else if (is_gap_too_wide(job)) {
        snprintf(text, sizeof(text),
                 "the source skips from offset %" PRIu64 " to %" PRIu64
                 ", which exceeds the limit of 2^44 offsets",
                 job->offset, next_offset(job));
        submit_failure(job, text);
    } else if (lacks_marker(job)) {
        submit_failure(job, "the source no longer has the marker of an aborted transaction");
    } else if (job->next_batch < write->batch_count || next_offset(job) > job->offset) {
        submit_batches(job);
    } else if (start > job->partition->log_start) {
        eski_submit_log_start(job->partition, start, begin_entry(job));
    } else if (write->complete_ms > 0 && write->complete_ms != state.complete_ms) {
        state.complete_ms = write->complete_ms;
        submit_state(job, &state);
    }
}

static void step(struct job *job) {
    struct esk_partition *partition = job->partition;
    const struct esk_mirrored_state *state = esk_partition_mirrored_state(partition);
    ESK_ASSERT(partition->submit.offset == partition->next_offset);
    job->offset = partition->next_offset;
    if (state == nullptr) {
        submit_state(job, &(struct esk_mirrored_state){
                              .stage = ESK_MIRRORED_FOLLOWING,
                              .complete_ms = esk_partition_mirrored_time_ms(partition)});
    } else if (has_lost_position(partition)) {
        submit_failure(job, "a recovery has lost the position of the copy");
    } else if (must_end(partition)) {
        step_end(job);
    } else if (state->stage == ESK_MIRRORED_FOLLOWING) {
        if (job->write->is_from_source) {
            step_follow(job);
        }
        if (job->waiting == 0 && job->write->failure != nullptr) {
            submit_failure(job, job->write->failure);
        }
    }
}

static void continue_job(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_partition *partition = job->partition;
    struct esk_mirrored_write *write = job->write;
    /* A client's batch is in flight only if the promotion came before the first mirrored entry. */
    bool may_write = eski_partition_takes_entries(partition) && !partition->shard->stopping &&
                     !partition->shard->failed &&
                     partition->producers.resignations == job->resignations &&
                     partition->submit.offset == partition->next_offset;
    enum esk_err err = job->err == ESK_OK && !may_write ? ESK_ERR_NOT_LEADER : job->err;
    if (err == ESK_OK && esk_partition_is_mirrored(partition)) {
        step(job);
    }
    if (job->waiting > 0) {
        return;
    }
    for (size_t i = job->next_batch; i < write->batch_count; i++) {
        esk_block_release(write->batches[i].block);
    }
    free(job);
    eski_partition_release(partition);
    write->done(write, err);
}

void esk_partition_write_mirrored(struct esk_partition *partition,
                                  struct esk_mirrored_write *write) {
    eski_assert_in_loop(partition->shard);
    struct job *job = esk_alloc(sizeof(*job));
    *job = (struct job){.write = write,
                        .partition = partition,
                        .resignations = partition->producers.resignations,
                        .mail.run = continue_job};
    eski_partition_retain(partition);
    esk_post(&partition->shard->loop->executor, &job->mail);
}
