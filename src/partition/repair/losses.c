/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what a plan must say about a replica: the offsets that its damaged segments have lost, and
 * the transactions that its log does not decide. */
#include "partition/holes.h"

#include "partition/cleaning/compact_private.h"
#include "partition/repair/repair_private.h"
#include "partition/replicas.h"
#include "partition/salvage.h"
#include "partition/transactions.h"
#include "storage/repair/holes.h"

#include <stdlib.h>

struct damaged_segment {
    struct esk_compaction_input input;
    struct esk_set_aside_fill fill;
};

struct scan {
    struct eski_job job;
    struct esk_damage_search *search;
    struct esk_buffer segments; /* An array of struct damaged_segment. */
    enum esk_err err;
};

static void scan_files(struct eski_job *job) {
    struct scan *scan = ESK_CONTAINER(job, struct scan, job);
    struct esk_damage_search *search = scan->search;
    const struct esk_storage *storage = job->shard->options.storage;
    const uint64_t group_id = job->partition->group_id;
    const struct damaged_segment *segments = (const void *)scan->segments.data;
    const bool writes = false;
    for (size_t i = 0; scan->err == ESK_OK && i < scan->segments.size / sizeof(*segments); i++) {
        scan->err = esk_segment_find_lost(storage, group_id, &segments[i].input, &search->lost,
                                          &search->error);
        if (scan->err == ESK_OK && segments[i].fill.segment.bytes > 0) {
            scan->err = esk_set_aside_fill(storage, group_id, &segments[i].fill, writes,
                                           &search->set_aside, &search->error);
        }
    }
    search->folders = esk_set_aside_pattern(storage, group_id);
}

/* A file that was replaced during the scan looks lost. */
static void on_scanned(struct eski_job *job) {
    struct scan *scan = ESK_CONTAINER(job, struct scan, job);
    const struct esk_partition *partition = job->partition;
    const struct damaged_segment *segments = (const void *)scan->segments.data;
    struct esk_damage_search *search = scan->search;
    const enum esk_err err = scan->err;
    esk_offset_set_remove(&search->lost, 0, partition->log_start);
    esk_offset_set_remove(&search->set_aside, 0, partition->log_start);
    for (size_t i = 0; i < scan->segments.size / sizeof(*segments); i++) {
        const struct esk_compaction_input *input = &segments[i].input;
        const struct eski_file_name file = {partition->group_id, input->base_offset,
                                            .revision = input->revision};
        struct eski_damage *damage = eski_damage_find(partition->shard, file);
        if (!eski_is_serving(partition) || eski_segment_named(partition, file) == nullptr) {
            esk_offset_set_remove(&search->lost, input->base_offset, input->end_offset);
            esk_offset_set_remove(&search->set_aside, input->base_offset, input->end_offset);
        } else if (search->fills && damage != nullptr &&
                   esk_offset_set_count_in(&search->set_aside, input->base_offset,
                                           input->end_offset) > 0) {
            eski_damage_fill(partition->shard, damage);
        }
    }
    esk_offset_set_add_all(&search->unfillable, &search->lost);
    for (size_t i = 0; i < scan->segments.size / sizeof(*segments); i++) {
        const struct esk_set_aside_fill *fill = &segments[i].fill;
        if (!fill->skips_transactions) {
            esk_offset_set_remove(&search->unfillable, fill->segment.base_offset,
                                  fill->segment.end_offset);
        }
    }
    esk_buffer_fini(&scan->segments);
    free(scan);
    search->done(search, err);
}

void esk_partition_search_damage(struct esk_partition *partition,
                                 struct esk_damage_search *search) {
    struct esk_log_shard *shard = partition->shard;
    struct esk_buffer segments = {0};
    for (size_t i = 0; i < partition->segment_count; i++) {
        if (shard->repairer->is_damaged(partition, partition->segments[i])) {
            const struct damaged_segment segment = {
                eski_segment_written_part(partition, partition->segments[i]),
                eski_set_aside_request(partition, i)};
            esk_buffer_append(&segments, &segment, sizeof(segment));
        }
    }
    const bool is_sound = segments.size == 0 && partition->next_offset > 0 &&
                          !esk_partition_is_lost(partition) && esk_partition_leader(partition) != 0;
    if (is_sound || eski_cleaning_is_stopping(shard)) {
        esk_buffer_fini(&segments);
        search->done(search, ESK_OK);
        return;
    }
    struct scan *scan = esk_alloc(sizeof(*scan));
    *scan = (struct scan){eski_partition_job(partition), search, .segments = segments};
    eski_job_start(&scan->job, eski_compactor_of(shard), scan_files, on_scanned);
}

void esk_partition_list_undecided(const struct esk_partition *partition, struct esk_buffer *out) {
    struct esk_participants open;
    esk_participants_init(&open);
    ESK_PARTICIPANTS_EACH(row, &esk_partition_participants(partition)->open) {
        esk_participants_put(&open, row);
    }
    for (const struct eski_pending_entry *pending =
             eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->entry.entry.kind != ESK_ENTRY_IDEMPOTENT_BATCH) {
            continue;
        }
        const uint8_t *batch = pending->entry.block->data;
        const uint16_t attributes = esk_load_u16(batch + ESK_BATCH_AT_ATTRIBUTES);
        const struct esk_participant row = {.producer_id =
                                                esk_load_u64(batch + ESK_BATCH_AT_PRODUCER_ID),
                                            .is_open = !(attributes & ESK_BATCH_CONTROL),
                                            .first_offset = pending->entry.base_offset};
        if ((attributes & ESK_BATCH_TRANSACTIONAL) &&
            (!row.is_open || esk_participants_find_open(&open, row.producer_id) == nullptr)) {
            esk_participants_put(&open, &row);
        }
    }
    ESK_PARTICIPANTS_EACH(row, &open.open) {
        const struct esk_plan_transaction transaction = {row->producer_id, row->first_offset};
        esk_buffer_append(out, &transaction, sizeof(transaction));
    }
    esk_participants_fini(&open);
    const struct esk_aborted *aborted = esk_partition_aborted(partition);
    for (size_t i = 0; i < aborted->count && esk_partition_is_lost(partition); i++) {
        const struct esk_aborted_range *range = &aborted->ranges[i];
        const struct esk_plan_transaction guessed = {range->producer_id, range->first_offset};
        esk_buffer_append(out, &guessed,
                          range->stable_offset == ESKI_STABLE_OFFSET_OF_GUESS ? sizeof(guessed)
                                                                              : 0);
    }
}
