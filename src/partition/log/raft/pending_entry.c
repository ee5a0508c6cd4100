/* SPDX-License-Identifier: Apache-2.0 */
/* Manages entries from the time they get an index, on leaders and followers. An entry is freed when
 * it is durable and has been applied or truncated. It holds a reference to its partition only while
 * the journal is writing it. */
#include "partition/log/raft/raft.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/record_batch.h"

#include <stdlib.h>

struct eski_pending_entry *eski_pending_create(struct esk_partition *partition,
                                               enum esk_entry_kind kind, struct esk_block *block) {
    /* Unlike malloc, calloc does not use the thread cache. */
    struct eski_pending_entry *pending = esk_alloc(sizeof(*pending));
    *pending = (struct eski_pending_entry){
        .partition = partition,
        .entry = {.block = block, .entry.kind = kind},
    };
    return pending;
}

struct eski_pending_entry *eski_pending_copy(struct esk_partition *partition,
                                             const struct esk_entry *entry) {
    struct esk_batch_header header = {0};
    bool has_batch = esk_entry_has_batch(entry->kind);
    if (has_batch && (partition->machine != nullptr ||
                      esk_batch_parse(entry->payload, &header, nullptr) != ESK_OK ||
                      header.last_offset_delta < 0)) {
        return nullptr;
    }
    struct esk_block *block = esk_block_copy(entry->payload);
    struct eski_pending_entry *pending = eski_pending_create(partition, entry->kind, block);
    pending->entry.entry = *entry;
    pending->entry.entry.payload.data = block->data;
    if (has_batch) {
        pending->batch_bytes = block->size = header.size_bytes;
        pending->entry.base_offset = (uint64_t)header.base_offset;
        pending->entry.record_count = (uint32_t)header.last_offset_delta + 1;
        pending->entry.timestamp_ms = esk_partition_time_ms(partition);
    }
    return pending;
}

void eski_pending_destroy(struct eski_pending_entry *pending) {
    eski_tail_bytes_release(pending->partition->shard, pending->batch_bytes);
    esk_block_release(pending->entry.block);
    free(pending);
}

/* Records write activity for this shard and for the node. The shared value changes in every turn of
 * the loop that persists entries, because the node's counter must rise after the last of them. */
static void record_active(struct esk_log_shard *shard) {
    uint64_t now = esk_loop_now_ns(shard->loop);
    if (shard->options.active_ns != nullptr && shard->segment_writer.active_ns != now) {
        atomic_store_explicit(shard->options.active_ns, now, memory_order_relaxed);
    }
    shard->segment_writer.active_ns = now;
}

static void on_persisted(struct esk_journal_append *append) {
    struct esk_partition *partition =
        ESK_CONTAINER(append, struct eski_pending_entry, append)->partition;
    if (partition->shard->failed) {
        return;
    }
    partition->shard->admission.persisted++;
    record_active(partition->shard);
    esk_raft_group_entry_stored(partition->group);
    if (partition->replica == nullptr) {
        eski_partition_advance(partition, nullptr);
    } else {
        eski_partition_mark_ready(partition);
    }
}

static void on_durable(struct esk_journal_append *append) {
    struct eski_pending_entry *pending = ESK_CONTAINER(append, struct eski_pending_entry, append);
    struct esk_partition *partition = pending->partition;
    struct esk_log_shard *shard = partition->shard;
    if (!pending->is_void) {
        partition->durable_index = append->entry.index;
        partition->durable_term = append->entry.term;
    }
    pending->durable = true;
    ESK_ASSERT(shard->admission.in_journal > 0);
    shard->admission.in_journal--;
    eski_direct_writer_on_durable(pending);
    if (append->records > 0) {
        eski_space_update_if_due(shard);
    }
    if (pending->is_void) {
        eski_pending_destroy(pending);
    } else if (pending->applied) {
        esk_list_remove(&pending->link);
        free(pending);
    }
    if (!eski_is_removed(partition)) {
        eski_segment_writer_track_tail(partition);
    }
    eski_partition_release(partition);
    eski_segment_writer_kick(shard);
}

/* Returns the byte position that the next batch will have in its segment. */
static uint64_t end_position(const struct esk_partition *partition) {
    if (partition->unapplied == nullptr) {
        return partition->machine == nullptr ? eski_active_segment(partition)->bytes : 0;
    }
    const struct eski_pending_entry *last =
        ESK_CONTAINER(partition->pending.previous, struct eski_pending_entry, link);
    return last->entry.entry.kind == ESK_ENTRY_SEGMENT_ROLL ? 0
                                                            : last->position + last->batch_bytes;
}

void eski_pending_link(struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    pending->position = end_position(partition);
    esk_list_append(&partition->pending, &pending->link);
    if (partition->unapplied == nullptr) {
        partition->unapplied = &pending->link;
    }
}

void eski_pending_reposition(struct esk_partition *partition) {
    uint64_t position = eski_active_segment(partition)->bytes;
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        pending->position = position;
        position = pending->entry.entry.kind == ESK_ENTRY_SEGMENT_ROLL
                       ? 0
                       : position + pending->batch_bytes;
    }
}

void eski_pending_store(struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    pending->append.group_id = partition->group_id;
    pending->append.entry = pending->entry.entry;
    pending->append.records =
        pending->batch_bytes > 0
            ? esk_load_u32(pending->entry.block->data + ESK_BATCH_AT_RECORD_COUNT)
            : pending->entry.record_count;
    pending->append.persisted = on_persisted;
    pending->append.durable = on_durable;
    esk_counter_add(&partition->shard->metrics.received_bytes, pending->batch_bytes);
    eski_pending_link(pending);
    if (partition->replica != nullptr) {
        pending->append.strict = !ESK_MUTATED(REPLICA_COUNTS_UNDURABLE);
        eski_backlog_add(partition->replica, &pending->entry);
        eski_partition_mark_ready(partition);
    }
    eski_direct_writer_take(pending);
}

void eski_pending_cut(struct esk_partition *partition, uint64_t index) {
    struct eski_pending_entry *pending;
    if (eski_backlog_at(&partition->replica->backlog, index) == nullptr) {
        return;
    }
    eski_direct_writer_cut(partition, index);
    partition->early.last_index = ESK_MIN(partition->early.last_index, index - 1);
    while ((pending = eski_pending_at(partition, partition->pending.previous)) != nullptr &&
           pending->entry.entry.index >= index) {
        ESK_ASSERT(!pending->applied);
        ESK_ASSERT(pending->submit == nullptr);
        if (partition->unapplied == &pending->link) {
            partition->unapplied = nullptr;
        }
        esk_list_remove(&pending->link);
        pending->is_void = true;
        if (pending->durable) {
            eski_pending_destroy(pending);
        }
    }
    if (partition->durable_index >= index) {
        partition->durable_index = index - 1;
        partition->durable_term =
            pending == nullptr ? partition->applied_term : pending->entry.entry.term;
    }
    eski_backlog_cut(partition->replica, index);
}

struct esk_entry *eski_pending_entries(const struct esk_partition *partition, size_t *count) {
    struct esk_buffer entries = {0};
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        esk_buffer_append(&entries, &pending->entry.entry, sizeof(struct esk_entry));
    }
    *count = entries.size / sizeof(struct esk_entry);
    return (struct esk_entry *)(void *)entries.data;
}

bool eski_pending_relocate(struct esk_partition *partition) {
    size_t count;
    ESK_CLEANUP_FREE struct esk_entry *entries = eski_pending_entries(partition, &count);
    eski_direct_writer_drain(partition);
    return count == 0 ||
           esk_journal_relocate(partition->shard->journal, partition->group_id, entries, count);
}
