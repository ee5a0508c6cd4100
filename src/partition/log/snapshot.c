/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's applied state in the form that recovery and snapshot installation load: a
 * checkpoint, segments that are durable in their files, and a snapshot of either the state machine
 * or the producer state. The terms are defined in state.h. */
#include "partition/log/log.h"

#include "partition/producers/key_window.h"

struct esk_raft_group_state eski_first_state(const struct esk_log_shard *shard,
                                             const struct esk_partition_spec *spec) {
    uint64_t replica = spec->replica != 0 ? spec->replica : esk_replica_id(shard->options.node, 0);
    return (struct esk_raft_group_state){
        .group_id = spec->group_id,
        .replica = replica,
        .voted_for = spec->is_lost ? ESK_VOTE_LOST : 0,
        .configuration =
            spec->replica != 0 ? spec->initial_members : esk_configuration_of_one(replica),
        .checkpoint = {.segment_timestamp_ms = -1,
                       .segment_limit_bytes = spec->settings.segment_bytes},
    };
}

void eski_partition_raise_first_term(struct esk_partition *partition,
                                     const struct esk_partition_spec *spec) {
    if (spec->initial_members.count > 0 && partition->recovered.term == 0) {
        partition->recovered.term = spec->restart_epoch;
    }
}

void eski_partition_reset_to(struct esk_partition *partition,
                             const struct esk_checkpoint *checkpoint) {
    partition->checkpoint = *checkpoint;
    partition->applied_index = partition->durable_index = checkpoint->applied_index;
    partition->applied_term = partition->durable_term = checkpoint->applied_term;
    partition->next_offset = partition->flush.offset = checkpoint->next_offset;
    partition->log_start = checkpoint->log_start_offset;
}

struct eski_segment *eski_segment_add_stored(struct esk_partition *partition,
                                             const struct esk_segment_summary *summary) {
    struct eski_segment *segment = eski_segment_add(partition, summary->base_offset);
    segment->end_offset = summary->end_offset;
    segment->bytes = segment->written = segment->synced = segment->indexed = summary->bytes;
    segment->timestamp_ms = segment->written_timestamp_ms = summary->timestamp_ms;
    segment->sealed = segment->stored = segment->on_disk = true;
    segment->index_ready = false;
    segment->revision = summary->revision;
    segment->horizon_ms = summary->horizon_ms;
    segment->largest_ms = summary->largest_ms;
    segment->largest_unknown = summary->largest_ms == INT64_MIN;
    return segment;
}

struct esk_segment_summary eski_segment_summary(const struct eski_segment *segment) {
    return (struct esk_segment_summary){
        .base_offset = segment->base_offset,
        .end_offset = segment->end_offset,
        .bytes = segment->bytes,
        .timestamp_ms = segment->timestamp_ms,
        .horizon_ms = segment->horizon_ms,
        .revision = segment->revision,
        .largest_ms = segment->largest_unknown ? INT64_MIN : segment->largest_ms,
    };
}

static void emit_payload(void *context, struct esk_slice payload) {
    struct esk_buffer *buffer = context;
    esk_buffer_u32(buffer, (uint32_t)payload.size);
    esk_buffer_append(buffer, payload.data, payload.size);
}

void eski_applied_encode(struct esk_partition *partition, struct esk_buffer *buffer) {
    struct eski_producers *producers = &partition->producers;
    if (partition->machine != nullptr) {
        partition->machine->ops->snapshot(partition->machine, emit_payload, buffer);
        return;
    }
    /* Save the cursors, because a tail flush may be partway through encoding the producers. */
    struct esk_link *cursor = producers->cursor;
    struct esk_link *state_cursor = producers->state_cursor;
    struct eski_key_window *keys = producers->keys;
    const struct eski_key_cursor key_cursor =
        keys != nullptr ? keys->cursor : (struct eski_key_cursor){0};
    eski_producers_begin_snapshot(producers, buffer);
    ESK_ASSERT(eski_producers_encode(producers, buffer, SIZE_MAX));
    producers->cursor = cursor;
    producers->state_cursor = state_cursor;
    if (keys != nullptr) {
        keys->cursor = key_cursor;
    }
}

enum esk_err eski_applied_decode(struct esk_partition *partition, uint64_t index,
                                 struct esk_slice bytes, struct esk_error *error) {
    struct esk_state_machine *machine = partition->machine;
    struct esk_reader reader = esk_reader(bytes);
    enum esk_err err =
        machine == nullptr ? eski_producers_decode(&partition->producers, bytes, error) : ESK_OK;
    while (machine != nullptr && err == ESK_OK && esk_reader_left(&reader) > 0) {
        struct esk_entry entry = {.index = index, .kind = machine->entry_kind};
        entry.payload = esk_read_bytes(&reader, esk_read_u32(&reader));
        err = reader.failed ? esk_fail(error, ESK_ERR_CORRUPT, "it ends within an entry")
                            : machine->ops->apply(machine, &entry, error);
    }
    (void)eski_partition_expire_keys(partition, SIZE_MAX); /* A snapshot may be old. */
    if (err != ESK_OK) {
        esk_wrap(error, "snapshot %llu of group %016llx", (unsigned long long)index,
                 (unsigned long long)partition->group_id);
    }
    return err;
}
