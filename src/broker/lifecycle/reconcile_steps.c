/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the writes and reads of a reconciliation, which the starting thread posts to the loops of
 * their partitions. */
#include "broker/lifecycle/reconcile_private.h"

#include "partition/tier.h"
#include "partition/transactions.h"

#include <inttypes.h>
#include <stdlib.h>

#define POLL_NS UINT64_C(200000)
/* The number of offsets in the first range that a search for a transaction marker reads. */
#define SEARCH_OFFSETS_MIN 64
#define SEARCH_READ_BYTES (256u << 10)

struct step {
    struct esk_mail mail; /* mail.run performs the step. */
    struct esk_broker_shard *shard;
    struct esk_partition *partition;
    struct esk_block *payload;
    struct esk_marker marker;
    struct esk_submit submit;
    struct esk_read read;
    /* A marker search is reading the offsets [range_start, range_end). */
    uint64_t range_start, range_end;
    bool is_last_range;
    bool *commits;
    bool found_commit;
    enum esk_err err;
    atomic_bool is_done;
};

static struct step *add_step(struct eski_reconciliation *work, uint64_t group_id,
                             void (*run)(struct esk_mail *mail)) {
    struct step *step = esk_alloc_zeroed(1, sizeof(*step));
    step->mail.run = run;
    step->shard = eski_owner(work->broker, group_id);
    step->partition = esk_log_shard_find(step->shard->owned->log, group_id);
    ESK_ASSERT(step->partition != nullptr);
    esk_buffer_append(&work->steps, &step, sizeof(struct step *));
    return step;
}

static void announce_done(struct esk_mail *mail) {
    atomic_store(&ESK_CONTAINER(mail, struct step, mail)->is_done, true);
}

/* Completes the step through a mail, so that the partition finishes its current work before the
 * starting thread continues. */
static void end_step(struct step *step, enum esk_err err) {
    step->err = err;
    eski_post(step->shard, &step->mail, announce_done);
}

static void on_submitted(struct esk_submit *submit, enum esk_err err) {
    end_step(ESK_CONTAINER(submit, struct step, submit), err);
}

static void change_offsets(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    step->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS, .strict = true, .block = step->payload, .done = on_submitted};
    esk_partition_submit(step->partition, &step->submit);
}

void eski_step_change_offsets(struct eski_reconciliation *work, uint32_t offset_partition,
                              struct esk_block *payload) {
    add_step(work, ESK_FIRST_OFFSET_GROUP + (uint64_t)offset_partition, change_offsets)->payload =
        payload;
}

static void change_manifest(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    struct esk_manifest_entry entry;
    ESK_ASSERT(esk_manifest_entry_decode(esk_slice(step->payload->data, step->payload->size),
                                         &entry, nullptr) == ESK_OK);
    step->submit.done = on_submitted;
    esk_partition_submit_manifest_entry(step->partition, &entry, &step->submit);
    esk_block_release(step->payload);
}

void eski_step_change_manifest(struct eski_reconciliation *work, uint64_t group_id,
                               struct esk_block *payload) {
    add_step(work, group_id, change_manifest)->payload = payload;
}

static void write_marker(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    uint64_t number = esk_partition_group_id(step->partition) - ESK_FIRST_OFFSET_GROUP;
    if (number < step->shard->broker->options.offset_partitions) {
        step->payload =
            esk_staged_marker_payload(&step->marker, esk_partition_time_ms(step->partition));
        change_offsets(mail);
        return;
    }
    step->submit.done = on_submitted;
    esk_partition_write_marker(step->partition, &step->marker, &step->submit);
}

void eski_step_write_marker(struct eski_reconciliation *work, uint64_t group_id,
                            const struct esk_marker *marker) {
    add_step(work, group_id, write_marker)->marker = *marker;
}

/* Determines whether the marker was a commit. Compaction removes commit markers and keeps abort
 * markers, so a removed marker counts as a commit. An unreadable marker proves nothing, and must
 * not prevent the start. */
static void on_marker_read(struct esk_read *read, enum esk_err err) {
    struct step *step = ESK_CONTAINER(read, struct step, read);
    struct esk_batch_header header;
    step->found_commit = err == ESK_OK && read->offset >= read->start_offset;
    if (step->found_commit && read->part_count > 0) {
        const struct esk_read_part *part = &read->parts[0];
        const uint8_t *batch = part->block->data + part->position;
        step->found_commit =
            esk_batch_parse(esk_slice(batch, part->size), &header, nullptr) == ESK_OK &&
            ((uint64_t)header.base_offset > read->offset || header.record_count == 0 ||
             esk_marker_batch_commits(esk_slice(batch, header.size_bytes)));
    }
    esk_read_release(read);
    end_step(step, ESK_OK);
}

static void read_marker(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    esk_partition_read(step->partition, &step->read);
}

void eski_step_read_marker(struct eski_reconciliation *work, uint64_t group_id, uint64_t offset,
                           bool *commits) {
    struct step *step = add_step(work, group_id, read_marker);
    step->commits = commits;
    step->read = (struct esk_read){.offset = offset,
                                   .bytes_max = 1,
                                   .records_max = 1,
                                   .as_stored = true,
                                   .done = on_marker_read};
}

/* --- Searching a log for a transaction's commit marker ---
 *
 * A log can only be read forwards. The search reads the last offsets first, and then ranges of
 * twice the length further back. It ends with a range that has this or an earlier marker of the
 * producer. */

/* Returns the offset after the batch. */
static uint64_t inspect_batch(struct step *step, const struct esk_batch_header *header,
                              struct esk_slice batch) {
    if ((header->attributes & ESK_BATCH_CONTROL) && header->record_count > 0 &&
        (uint64_t)header->producer_id == step->marker.producer_id) {
        uint32_t serial = esk_marker_batch_serial(batch);
        uint64_t wanted = step->marker.serial & INT32_MAX;
        step->is_last_range |= serial <= wanted;
        step->found_commit |= serial != 0 && serial == wanted && esk_marker_batch_commits(batch);
    }
    return (uint64_t)header->base_offset + (uint32_t)header->last_offset_delta + 1;
}

static void on_range_read(struct esk_read *read, enum esk_err err);

static void read_range(struct step *step, uint64_t offset) {
    step->read = (struct esk_read){.offset = offset,
                                   .bytes_max = SEARCH_READ_BYTES,
                                   .records_max = UINT32_MAX,
                                   .as_stored = true,
                                   .done = on_range_read};
    eski_post(step->shard, &step->mail, read_marker);
}

static void begin_earlier_range(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    uint64_t start = esk_partition_tier_stats(step->partition).local_offset;
    uint64_t length = 2 * (step->range_end - step->range_start) + SEARCH_OFFSETS_MIN;
    if (step->is_last_range || step->range_start <= start) {
        end_step(step, ESK_OK);
        return;
    }
    step->range_end = step->range_start;
    step->range_start = step->range_end - start > length ? step->range_end - length : start;
    read_range(step, step->range_start);
}

/* Continues the search. Unreadable batches are treated as containing no marker. */
static void on_range_read(struct esk_read *read, enum esk_err err) {
    struct step *step = ESK_CONTAINER(read, struct step, read);
    uint64_t next = read->offset;
    for (uint32_t p = 0; err == ESK_OK && p < read->part_count; p++) {
        const struct esk_read_part *part = &read->parts[p];
        const uint8_t *bytes = part->block->data + part->position;
        struct esk_batch_header header;
        for (uint32_t at = 0;
             at < part->size &&
             esk_batch_parse(esk_slice(bytes + at, part->size - at), &header, nullptr) == ESK_OK;
             at += header.size_bytes) {
            next = inspect_batch(step, &header, esk_slice(bytes + at, header.size_bytes));
        }
    }
    bool has_more = next > read->offset && next < step->range_end && !step->found_commit;
    esk_read_release(read);
    if (has_more) {
        read_range(step, next);
    } else {
        eski_post(step->shard, &step->mail, begin_earlier_range);
    }
}

void eski_step_search_marker(struct eski_reconciliation *work, uint64_t group_id,
                             const struct esk_marker *wanted, uint64_t end_offset, bool *commits) {
    struct step *step = add_step(work, group_id, begin_earlier_range);
    step->marker = *wanted;
    step->commits = commits;
    step->range_start = step->range_end = end_offset;
}

/* --- Running the queued steps in the shards' loops --- */

enum esk_err eski_steps_run(struct eski_reconciliation *work, struct esk_error *error) {
    struct esk_broker *broker = work->broker;
    struct step **steps = (void *)work->steps.data;
    size_t count = work->steps.size / sizeof(struct step *);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < count; i++) {
        esk_post(&steps[i]->shard->loop->executor, &steps[i]->mail);
    }
    for (size_t i = 0; i < count; i++) {
        while (!atomic_load(&steps[i]->is_done)) {
            /* After a fatal error the steps are not freed, because the loops may still use them.
             * The process is about to exit. */
            if (atomic_load(&broker->failed)) {
                return esk_fail(error, ESK_ERR_IO, "%s", broker->failure.text);
            }
            esk_pause(broker->options.platform, POLL_NS);
        }
        if (steps[i]->found_commit) {
            *steps[i]->commits = true;
        }
        if (err == ESK_OK && steps[i]->err != ESK_OK) {
            err = eski_explain(steps[i]->err, error);
            esk_wrap(error, "reconcile group %" PRIu64,
                     esk_partition_group_id(steps[i]->partition));
        }
        free(steps[i]);
    }
    work->steps.size = 0;
    return err;
}
