/* SPDX-License-Identifier: Apache-2.0 */
/* Frees a full follower's active segment when the leader has trimmed all its records. The entry
 * that seals the segment comes after batches for which the follower has no room, so the follower
 * seals the segment by itself. It then adopts the leader's log start as usual (receive.c), which
 * deletes the segment.
 *
 * Its segments then differ from those that the entries describe, so it accepts no more appends, and
 * waits for a snapshot. That is safe for the same reason as in install_snapshot.c: its log ends
 * before a committed entry. The journal gets that state before the checkpoint that has the seal. */
#include "partition/replication/replication_private.h"

#include "partition/log/tier.h"

#include <stdlib.h>

struct state_write {
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    struct esk_partition *partition;
};

static void on_persisted(struct esk_journal_append *append) {
    (void)append; /* Only the order in the journal matters. */
}

static void on_durable(struct esk_journal_append *append) {
    struct state_write *write = ESK_CONTAINER(append, struct state_write, append);
    struct esk_log_shard *shard = write->partition->shard;
    shard->admission.in_journal--;
    eski_partition_release(write->partition);
    free(write);
    eski_shard_step_stop(shard);
}

/* The state has the partition's checkpoint, so no newer one may be on its way. */
static bool is_at_rest(const struct esk_partition *partition) {
    return eski_is_serving(partition) && partition->replica->install == NULL &&
           esk_list_empty(&partition->pending) &&
           eski_file_lock_allows(partition, ESKI_USE_CHECKPOINT) &&
           !eski_file_lock_has(partition, ESKI_USE_REPAIR) &&
           partition->applied_index == esk_raft_group_last_index(partition->group);
}

void eski_trimmed_records_seal(struct esk_partition *partition) {
    if (partition->machine != NULL || eski_active_segment(partition)->bytes == 0 ||
        eski_manifest_of(partition) != NULL || !is_at_rest(partition) ||
        !esk_log_shard_has_level(partition->shard, ESK_LEVEL_FOLLOWER_TRIMS)) {
        return;
    }
    struct state_write *write = esk_alloc(sizeof *write);
    *write = (struct state_write){.append = {.group_id = partition->group_id,
                                             .state = &write->state,
                                             .part = ESK_STATE_WHOLE,
                                             .strict = true,
                                             .persisted = on_persisted,
                                             .durable = on_durable},
                                  .partition = partition};
    partition->recovered.install_index = ESK_SNAPSHOT_AWAITED;
    eski_partition_state(partition, &write->state);
    eski_partition_append(partition, &write->append);
    eski_segment_roll(partition, partition->applied_index);
    eski_segment_writer_request_checkpoint(partition);
}
