/* SPDX-License-Identifier: Apache-2.0 */
/* Deletes the records below the leader's log start on a follower that is short of space. The
 * entries that would do so come after batches for which the follower has no room. If all its
 * records are trimmed, the follower also seals its active segment alone, so that it can delete that
 * too.
 *
 * Its next segment is the rest of the other replicas' active segment, and has the rest of its size
 * limit. The next roll entry aligns the replicas again. A crash before the checkpoint undoes the
 * seal. */
#include "partition/replication/snapshot_plan.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "partition/log/tier.h"
#include "partition/salvage.h"

#include <stdlib.h>

struct state_write {
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    struct esk_partition *partition;
    uint64_t added_bytes; /* The backlog's, which shows whether batches have arrived since. */
};

static void on_persisted(struct esk_journal_append *append) {
    (void)append; /* Only the `durable` callback matters. */
}

static void on_durable(struct esk_journal_append *append) {
    struct state_write *write = ESK_CONTAINER(append, struct state_write, append);
    struct esk_partition *partition = write->partition;
    struct esk_log_shard *shard = partition->shard;
    partition->replica->prepares_seal = false;
    if (eski_is_serving(partition) &&
        write->added_bytes == partition->replica->backlog.added_bytes) {
        struct eski_segment *active = eski_active_segment(partition);
        active->direct_end = ESK_MIN(active->direct_end, active->bytes);
    }
    shard->admission.in_journal--;
    eski_partition_release(partition);
    eski_state_write_free(write);
    eski_shard_step_stop(shard);
}

/* Stores the replica's state. The journal must have a whole copy of each unapplied batch before it.
 * Once it is durable, the segment's copies of those batches no longer count. */
static void store_state(struct esk_partition *partition) {
    struct state_write *write = eski_state_write_alloc(partition->shard, sizeof *write);
    *write = (struct state_write){.append = {.group_id = partition->group_id,
                                             .state = &write->state,
                                             .part = ESK_STATE_WHOLE,
                                             .strict = true,
                                             .persisted = on_persisted,
                                             .durable = on_durable},
                                  .partition = partition,
                                  .added_bytes = partition->replica->backlog.added_bytes};
    partition->replica->prepares_seal = true;
    eski_partition_state(partition, &write->state);
    eski_partition_append(partition, &write->append);
}

/* The state has the partition's checkpoint, so no newer one may be on its way. */
static bool is_at_rest(const struct esk_partition *partition) {
    return eski_is_serving(partition) && partition->replica->install == nullptr &&
           !partition->replica->prepares_seal &&
           eski_file_lock_allows(partition, ESKI_USE_CHECKPOINT) &&
           !eski_file_lock_has(partition, ESKI_USE_REPAIR) &&
           partition->durable_index == esk_raft_group_last_index(partition->group);
}

static void roll_alone(struct esk_partition *partition) {
    const struct eski_segment *sealed = eski_active_segment(partition);
    eski_segment_roll(partition, partition->applied_index);
    eski_active_segment(partition)->limit_bytes =
        eski_limit_after(sealed->limit_bytes, sealed->bytes);
    eski_pending_reposition(partition);
    partition->direct_write.lone_roll_offset = partition->next_offset;
}

static void seal(struct esk_partition *partition) {
    const struct eski_segment *active = eski_active_segment(partition);
    if (active->bytes == 0 || eski_manifest_of(partition) != nullptr || !is_at_rest(partition)) {
        return;
    }
    if (active->direct_end <= active->bytes) {
        roll_alone(partition);
    } else if (eski_pending_relocate(partition)) {
        store_state(partition); /* The segment ends in batches that are not applied. */
    }
}

bool eski_trimmed_records_follow(const struct esk_partition *partition, uint64_t log_start) {
    return log_start > esk_partition_stored_end(partition) &&
           eski_manifest_of(partition) == nullptr && !ESK_MUTATED(TRIMMED_SEGMENT_KEPT);
}

bool eski_follower_may_lack_release(const struct esk_partition *partition, uint64_t index) {
    return eski_files_start(partition) > partition->log_start &&
           index < eski_manifest_of(partition)->index;
}

void eski_trimmed_records_drop(struct esk_partition *partition, uint64_t log_start) {
    if (partition->machine != nullptr) {
        return;
    }
    partition->replica->needs_replacement |= eski_trimmed_records_follow(partition, log_start);
    if (log_start >= partition->next_offset && !ESK_MUTATED(TRIMMED_SEGMENT_KEPT)) {
        seal(partition);
    }
    eski_segment_writer_raise_log_start(partition,
                                        ESK_MIN(log_start, partition->checkpoint.segment_offset));
    if (partition->direct_write.lone_roll_offset != 0) {
        eski_segment_writer_request_checkpoint(partition);
    }
}
