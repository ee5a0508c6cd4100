/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which tombstones a compaction round may remove. A tombstone stays for
 * tombstone_retention_ms after every replica has removed the older records of its key. A consumer
 * that reads the log within that time therefore gets the tombstone of each value that it has seen,
 * whichever replicas serve it. */
#include "partition/cleaning/compact_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "partition/transactions.h"

/* Returns the offset up to which the other replicas are compacted. */
static uint64_t others_cleaned_offset(const struct esk_partition *partition) {
    bool waits_for_replicas = partition->replica != nullptr && !ESK_MUTATED(TOMBSTONE_GOES_EARLY);
    return waits_for_replicas ? partition->replica->all_cleaned_offset : UINT64_MAX;
}

/* Returns the offset of the last committed record, which must stay, or UINT64_MAX if there is none.
 * Clients such as Faust read until they get it. Without it, a fetch would also need a marker to
 * reach the log end (broker/consume/fetch_item.c), which some clients show as a record. An erasure
 * needs no exception, because a tombstone has no value, and trimmed records are always removed. */
static uint64_t kept_last_offset(struct esk_partition *partition) {
    eski_timeline_update(partition);
    uint64_t end = esk_timeline_records_end(&partition->times.timeline,
                                            esk_partition_stable_offset(partition));
    bool has_none = end <= partition->segments[0]->base_offset || ESK_MUTATED(LAST_BATCH_GOES);
    return has_none ? UINT64_MAX : end - 1;
}

static bool has_tombstones_in(const struct eski_compaction *compaction, uint64_t from,
                              uint64_t to) {
    for (size_t i = 0; from < to && i < compaction->input_count; i++) {
        const struct esk_compaction_input *input = &compaction->inputs[i];
        if (input->horizon_ms != ESK_HORIZON_NONE && input->end_offset > from &&
            input->base_offset < to) {
            return true;
        }
    }
    return false;
}

static bool has_passed_horizon(const struct esk_partition *partition,
                               const struct esk_compaction_input *input, int64_t now_ms) {
    return input->horizon_ms != ESK_HORIZON_NONE && input->horizon_ms <= now_ms &&
           input->end_offset <= partition->cleaned.offset;
}

/* Requests that all replicas compact past the tombstones whose delete horizon has passed. Otherwise
 * a replica with little new data might never do so. */
static void request_compaction_of_replicas(struct eski_compaction *compaction, int64_t now_ms) {
    struct esk_partition *partition = compaction->partition;
    for (size_t i = 0; i < compaction->input_count; i++) {
        const struct esk_compaction_input *input = &compaction->inputs[i];
        if (has_passed_horizon(partition, input, now_ms) &&
            input->end_offset > partition->cleaned.offset_wanted) {
            partition->cleaned.offset_wanted = input->end_offset;
        }
    }
}

void eski_tombstones_plan(struct eski_compaction *compaction, int64_t now_ms) {
    struct eski_cleaned_state *cleaned = &compaction->partition->cleaned;
    int64_t retention_ms = compaction->partition->settings.tombstone_retention_ms;
    uint64_t others = others_cleaned_offset(compaction->partition);
    uint64_t last = kept_last_offset(compaction->partition);
    request_compaction_of_replicas(compaction, now_ms);
    compaction->tombstones_stay_from = ESK_MIN(others, last);
    if (retention_ms == 0) {
        return;
    }
    const struct esk_cleaned_step step = {ESK_MIN(others, cleaned->offset), now_ms};
    uint64_t end = esk_cleaned_history_end(cleaned->history);
    if (step.offset > end) {
        esk_cleaned_history_add(cleaned->history, step, retention_ms);
        cleaned->is_history_unsaved |= has_tombstones_in(compaction, end, step.offset);
    }
    uint64_t expired = esk_cleaned_history_expired(cleaned->history, now_ms, retention_ms);
    compaction->tombstones_stay_from = ESK_MIN(expired, compaction->tombstones_stay_from);
}

bool eski_tombstones_are_due(const struct eski_compaction *compaction,
                             const struct esk_compaction_input *input, int64_t now_ms) {
    uint64_t stay_from = compaction->tombstones_stay_from;
    /* A merged segment may reach beyond stay_from. It gets one round each time that offset rises.
     */
    bool is_partly_due =
        input->base_offset < stay_from && compaction->partition->cleaned.swept_offset < stay_from;
    return has_passed_horizon(compaction->partition, input, now_ms) &&
           (input->end_offset <= stay_from || is_partly_due);
}
