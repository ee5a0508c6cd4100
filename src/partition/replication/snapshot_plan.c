/* SPDX-License-Identifier: Apache-2.0 */
/* Implements snapshot_plan.h. A follower's log can be continued in two ways:
 * - If the leader has the follower's active segment unchanged, its bytes are appended to that file.
 * - Otherwise the follower seals its active segment, and the rest of the leader's compacted segment
 *   becomes a new one. A follower with 100..129 gets 130..199 of a segment that covers 0..199.
 *
 * The follower keeps records that the leader has removed, until it compacts them itself. That is
 * safe if the reason for each removal reaches it. A newer record of the key does. A tombstone and
 * an aborted transaction do too, because the leader keeps them until every member has compacted
 * past them (cleaned_offsets.c). Commit markers may be gone, but the snapshot's producer state
 * closes those transactions.
 *
 * A log that ends within an aborted transaction is not continued with compacted segments. Without
 * its snapshot, such a transaction would look committed (note_removal_below in rebuild.c).
 *
 * A follower with data of release 0.2 takes a full snapshot instead of such segments. */
#include "partition/replication/snapshot_plan.h"

#include "base/mutation.h"
#include "partition/log/gaps.h"
#include "partition/log/tier.h"

/* Returns the position in the snapshot's list of the last segment that begins at or below
 * `offset`, or 0 if there is none. */
static size_t find_segment(const struct eski_partition_snapshot *snapshot, uint64_t offset) {
    size_t at = snapshot->segment_count - 1;
    while (at > 0 && snapshot->segments[at].base_offset > offset) {
        at--;
    }
    return at;
}

static void continue_at(struct eski_partition_snapshot *snapshot, size_t first,
                        uint64_t held_bytes) {
    snapshot->segment_count -= first;
    memmove(snapshot->segments, snapshot->segments + first,
            snapshot->segment_count * sizeof(*snapshot->segments));
    snapshot->replaces = false;
    snapshot->held_bytes = held_bytes;
}

static void list_all(const struct esk_partition *partition,
                     struct eski_partition_snapshot *snapshot) {
    size_t first = partition->segment_count - 1;
    while (first > 0 && partition->segments[first]->base_offset > partition->log_start) {
        first--;
    }
    snapshot->replaces = true;
    snapshot->begun_ms = eski_active_segment(partition)->begun_ms;
    snapshot->limit_bytes = eski_active_segment(partition)->limit_bytes;
    snapshot->segment_count = partition->segment_count - first;
    /* A continuation may need one more. */
    snapshot->segments = esk_alloc((snapshot->segment_count + 1) * sizeof(*snapshot->segments));
    for (size_t i = 0; i < snapshot->segment_count; i++) {
        snapshot->segments[i] = eski_segment_summary(partition->segments[first + i]);
    }
}

/* A follower counts as full only while it refuses appends. If a continuation has not fitted, it
 * sends PULL in place of PULL_FROM. */
static bool lacks_room(const struct esk_partition *partition,
                       const struct eski_replica_message *pull) {
    return eski_replica_health(partition->shard, pull->raft.from).is_full ||
           pull->kind == ESKI_REPLICA_SNAPSHOT_PULL;
}

const struct eski_segment *eski_snapshot_plan(const struct esk_partition *partition,
                                              const struct eski_replica_message *pull,
                                              struct eski_partition_snapshot *snapshot) {
    list_all(partition, snapshot);
    if (lacks_room(partition, pull) &&
        eski_follower_may_lack_release(partition, pull->applied_index)) {
        return nullptr;
    }
    bool accepts_compacted =
        pull->kind == ESKI_REPLICA_SNAPSHOT_PULL_FROM &&
        pull->offset >= partition->replica->all_cleaned_offset &&
        !esk_aborted_spans(&partition->producers.transactions.aborted, pull->offset);
    size_t at = find_segment(snapshot, pull->segment_offset);
    const struct esk_segment_summary *segment = &snapshot->segments[at];
    /* The segment is shorter than the follower's if a continuation has sealed it early. */
    bool extends = segment->base_offset == pull->segment_offset && segment->revision == 0 &&
                   segment->bytes >= pull->segment_bytes;
    for (size_t i = at; !accepts_compacted && i < snapshot->segment_count; i++) {
        extends &= snapshot->segments[i].revision == 0;
    }
    if (extends) {
        continue_at(snapshot, at, pull->segment_bytes);
        return nullptr;
    }
    segment = &snapshot->segments[find_segment(snapshot, pull->offset)];
    if (!accepts_compacted || pull->segment_offset > pull->offset ||
        (pull->segment_offset == pull->offset) != (pull->segment_bytes == 0)) {
        return nullptr;
    }
    if (segment->base_offset == pull->offset) {
        eski_snapshot_plan_continuation(pull, 0, snapshot);
    }
    return segment->base_offset < pull->offset && snapshot->replaces && segment->revision > 0
               ? eski_segment_at(partition, pull->offset)
               : nullptr;
}

/* Equal segments let later snapshots continue a log, so they are given up only for a follower that
 * asks for a replacement, as it does when it lacks room. */
const struct eski_segment *
eski_snapshot_plan_trimmed(const struct esk_partition *partition,
                           const struct eski_replica_message *pull,
                           const struct eski_partition_snapshot *snapshot) {
    const struct eski_segment *first =
        eski_segment_at(partition, snapshot->segments[0].base_offset);
    bool is_trimmed = pull->kind == ESKI_REPLICA_SNAPSHOT_PULL && snapshot->held_bytes == 0 &&
                      first->base_offset < snapshot->log_start && first->written > 0 &&
                      !eski_segment_is_gap(first) && eski_manifest_of(partition) == nullptr;
    return is_trimmed && !ESK_MUTATED(SNAPSHOT_HAS_TRIMMED) ? first : nullptr;
}

void eski_snapshot_plan_rest(uint64_t offset, uint64_t position,
                             struct eski_partition_snapshot *snapshot) {
    struct esk_segment_summary *first = snapshot->segments;
    snapshot->replaces = true;
    first->base_offset = offset;
    first->bytes -= position;
    first->largest_ms = first->bytes > 0 ? INT64_MIN : -1;
    first->timestamp_ms = first->bytes > 0 ? first->timestamp_ms : -1;
    if (snapshot->segment_count == 1) {
        snapshot->limit_bytes = eski_limit_after(snapshot->limit_bytes, position);
    }
}

void eski_snapshot_plan_continuation(const struct eski_replica_message *pull, uint64_t position,
                                     struct eski_partition_snapshot *snapshot) {
    continue_at(snapshot, find_segment(snapshot, pull->offset), pull->segment_bytes);
    struct esk_segment_summary *first = snapshot->segments;
    if (first->base_offset < pull->offset) {
        first->base_offset = pull->offset;
        first->bytes -= position;
        first->largest_ms = INT64_MIN;
    }
    if (pull->segment_bytes > 0) {
        memmove(first + 1, first, snapshot->segment_count++ * sizeof(*first));
        /* The follower's records are at most as new as those that follow them. */
        *first = (struct esk_segment_summary){
            .base_offset = pull->segment_offset,
            .end_offset = pull->offset,
            .bytes = pull->segment_bytes,
            .timestamp_ms = first[1].timestamp_ms >= 0 ? first[1].timestamp_ms : snapshot->begun_ms,
            .horizon_ms = ESK_HORIZON_NONE,
            .largest_ms = INT64_MIN};
    }
}
