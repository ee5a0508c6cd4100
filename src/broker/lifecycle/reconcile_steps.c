/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the writes and reads of a reconciliation, which the starting thread posts to the loops of
 * their partitions. */
#include "broker/lifecycle/reconcile_private.h"

#include "broker/transactions/marker_search.h"
#include "partition/tier.h"
#include "partition/transactions.h"

#include <inttypes.h>
#include <stdlib.h>

#define POLL_NS UINT64_C(200000)

struct step {
    struct esk_mail mail; /* mail.run performs the step. */
    struct esk_broker_shard *shard;
    struct esk_partition *partition;
    struct esk_block *payload;
    struct esk_marker marker;
    struct esk_submit submit;
    struct esk_marker_search search;
    uint64_t offset; /* Where the marker is, or where the search for it ends. */
    bool *commits;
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

static void on_searched(struct esk_marker_search *search) {
    end_step(ESK_CONTAINER(search, struct step, search), ESK_OK);
}

static struct step *add_search(struct eski_reconciliation *work, uint64_t group_id,
                               void (*run)(struct esk_mail *mail), uint64_t offset, bool *commits) {
    struct step *step = add_step(work, group_id, run);
    step->search =
        (struct esk_marker_search){.shard = step->shard, .group_id = group_id, .done = on_searched};
    step->offset = offset;
    step->commits = commits;
    return step;
}

static void read_marker(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    esk_marker_read(&step->search, step->offset);
}

void eski_step_read_marker(struct eski_reconciliation *work, uint64_t group_id, uint64_t offset,
                           bool *commits) {
    add_search(work, group_id, read_marker, offset, commits);
}

static void search_marker(struct esk_mail *mail) {
    struct step *step = ESK_CONTAINER(mail, struct step, mail);
    esk_marker_search(&step->search, step->offset);
}

void eski_step_search_marker(struct eski_reconciliation *work, uint64_t group_id,
                             const struct esk_marker *wanted, uint64_t end_offset, bool *commits) {
    struct step *step = add_search(work, group_id, search_marker, end_offset, commits);
    step->search.producer_id = wanted->producer_id;
    step->search.serial = wanted->serial;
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
        if (steps[i]->search.outcome == ESK_MARKER_COMMITS) {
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
