/* SPDX-License-Identifier: Apache-2.0 */
/* Queues requests for cleaning passes, and iterates over a shard's partitions in bounded steps. The
 * terms are defined in pass_private.h. */
#include "partition/cleaning/pass_private.h"

#include <stdlib.h>

/* The most partitions that a pass visits in one loop iteration. A visit costs about 0.1 us for each
 * segment. */
#define PARTITIONS_PER_ITERATION 256

static void walk(struct eski_job *job) {
    struct eski_pass *pass = ESK_CONTAINER(job, struct eski_pass, job);
    struct esk_log_shard *shard = pass->shard;
    size_t end = pass->next + PARTITIONS_PER_ITERATION;
    while (pass->next < pass->count && pass->next < end && !eski_cleaning_is_stopping(shard)) {
        struct esk_partition *partition = esk_log_shard_find(shard, pass->group_ids[pass->next++]);
        if (partition != nullptr && !pass->passes->kind->visit(pass, partition)) {
            return;
        }
    }
    if (pass->next < pass->count && !eski_cleaning_is_stopping(shard)) {
        eski_job_defer(job, walk);
    } else {
        pass->passes->kind->walked(pass);
    }
}

void eski_pass_walk_on(struct eski_pass *pass) {
    eski_job_defer(&pass->job, walk);
}

void eski_pass_leave_gate(struct eski_pass *pass) {
    if (!pass->has_left_gate) {
        pass->has_left_gate = true;
        eski_gate_leave(pass->shard);
    }
}

static void start_pass(struct eski_passes *passes, struct esk_log_shard *shard) {
    struct eski_pass *pass = esk_alloc_zeroed(1, passes->kind->size);
    size_t position = 0;
    void *partition;
    struct esk_link *link;
    pass->passes = passes;
    pass->shard = shard;
    pass->job = eski_shard_job(shard);
    eski_gate_enter(shard);
    pass->group_ids = esk_alloc((shard->partitions.count + 1) * sizeof(uint64_t));
    while (esk_u64_map_next(&shard->partitions, &position, &pass->group_ids[pass->count],
                            &partition)) {
        pass->count++;
    }
    while ((link = esk_list_first(&passes->waiting)) != nullptr) {
        pass->everything |= passes->kind->wants_everything(link);
        esk_list_remove(link);
        esk_list_append(&passes->served, link);
    }
    passes->running = pass;
    passes->kind->begin(pass);
    eski_pass_walk_on(pass);
}

void eski_pass_request(struct eski_passes *passes, struct esk_log_shard *shard,
                       struct esk_link *asked) {
    eski_assert_in_loop(shard);
    esk_list_append(&passes->waiting, asked);
    if (passes->running == nullptr) {
        start_pass(passes, shard);
    }
}

void eski_pass_finish(struct eski_pass *pass) {
    struct eski_passes *passes = pass->passes;
    struct esk_log_shard *shard = pass->shard;
    /* A separate list, so that a request made from a callback waits for the next pass. */
    struct esk_link served;
    struct esk_link *link;
    esk_list_init(&served);
    while ((link = esk_list_first(&passes->served)) != nullptr) {
        esk_list_remove(link);
        esk_list_append(&served, link);
    }
    passes->running = nullptr;
    esk_timer_stop(shard->loop, &pass->timer);
    while ((link = esk_list_first(&served)) != nullptr) {
        esk_list_remove(link);
        passes->kind->answer(pass, link);
    }
    if (!esk_list_empty(&passes->waiting) && passes->running == nullptr) {
        start_pass(passes, shard);
    }
    eski_pass_leave_gate(pass);
    free(pass->group_ids);
    free(pass);
}
