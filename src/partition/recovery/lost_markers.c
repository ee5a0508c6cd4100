/* SPDX-License-Identifier: Apache-2.0 */
/* A marker ends only its own transaction. If the state is derived from a log that lacks offsets,
 * a transaction that was open before them may have had its marker there, and the producer's next
 * marker would then decide it. So its records before the lost offsets are aborted, unless the
 * serial numbers show that it went on:
 *
 *     marker 6, records, (lost), records, marker 7     one transaction
 *     marker 6, records, (lost), records, marker 8     the first records are aborted
 *
 * A fetch supplies the abort marker that the log then lacks (broker/consume/fetch_item.c). */
#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/holes.h"
#include "partition/recovery/recovery.h"
#include "recovery/plan.h"

#include <stdlib.h>

/* Records of a producer, and the lost offsets after them, which may have had their marker. */
struct stretch {
    uint64_t first_offset;
    uint64_t lost_start, lost_end;
};

struct producer {
    uint64_t marker_serial;      /* That of its last ended transaction; 0 if it is unknown. */
    struct esk_buffer stretches; /* Those of its open transaction. */
    uint64_t later_offset;       /* Of its first batch after them; 0 if there is none. */
};

static struct producer *obtain(struct esk_partition *partition, uint64_t producer_id) {
    struct producer *producer = esk_u64_map_get(&partition->recovery->producers, producer_id);
    if (producer == nullptr) {
        producer = esk_alloc(sizeof(*producer));
        esk_u64_map_put(&partition->recovery->producers, producer_id, producer);
    }
    return producer;
}

static bool has_serial(const struct esk_participant *open) {
    return !open->is_rebuilt && open->serial > ESK_REBUILT_SERIAL;
}

static void abort_stretch(struct esk_aborted *aborted, uint64_t producer_id,
                          const struct stretch *stretch) {
    /* The transactions share a marker's offset only if too few offsets are lost. */
    uint64_t offset = stretch->lost_end - 1;
    while (offset > ESK_MAX(stretch->lost_start, stretch->first_offset + 1) &&
           esk_aborted_has_marker_in(aborted, offset, offset + 1)) {
        offset--;
    }
    esk_aborted_add(aborted, &(struct esk_aborted_range){producer_id, stretch->first_offset, offset,
                                                         ESKI_STABLE_OFFSET_OF_GUESS});
}

/* The later records, if there are any, become a transaction of their own. */
static void abort_stretches(struct esk_partition *partition, uint64_t producer_id,
                            const struct producer *producer) {
    struct eski_transactions *transactions = &partition->producers.transactions;
    const struct stretch *stretches = (const void *)producer->stretches.data;
    for (size_t i = 0; i < producer->stretches.size / sizeof(*stretches); i++) {
        abort_stretch(&transactions->aborted, producer_id, &stretches[i]);
    }
    eski_producers_count_aborted(&partition->producers);
    partition->recovery->has_rebuilt_state = true;
    if (producer->later_offset > 0) {
        esk_participants_begin_later(&transactions->participants, producer_id,
                                     producer->later_offset);
    } else {
        esk_participants_remove(&transactions->participants, producer_id);
    }
}

void eski_markers_note_loss(struct esk_partition *partition, uint64_t start_offset,
                            uint64_t end_offset) {
    /* In a running cluster, the offsets stay damaged, and a repair may still find their batches. */
    if (!eski_keeps_all(partition->shard) &&
        esk_log_shard_has_level(partition->shard, ESK_LEVEL_HOLES)) {
        esk_offset_set_add(&partition->producers.transactions.unread, start_offset, end_offset);
        partition->recovery->has_rebuilt_state = true;
    }
    ESK_PARTICIPANTS_EACH(open, &partition->producers.transactions.participants.open) {
        struct producer *producer = obtain(partition, open->producer_id);
        const struct stretch stretch = {producer->stretches.size > 0 ? producer->later_offset
                                                                     : open->first_offset,
                                        start_offset, end_offset};
        if (producer->stretches.size == 0 || producer->later_offset > 0) {
            const struct esk_plan_transaction noted = {open->producer_id, stretch.first_offset};
            esk_buffer_append(&partition->recovery->undecided, &noted, sizeof(noted));
            esk_buffer_append(&producer->stretches, &stretch, sizeof(stretch));
        }
        producer->later_offset = 0;
    }
}

void eski_markers_precede(struct esk_partition *partition, const struct esk_batch_header *header,
                          uint64_t serial) {
    struct esk_participants *participants = &partition->producers.transactions.participants;
    const bool is_marker = (header->attributes & ESK_BATCH_CONTROL) != 0;
    struct producer *producer = obtain(partition, (uint64_t)header->producer_id);
    const struct esk_participant *row =
        esk_u64_map_get(&participants->by_id, (uint64_t)header->producer_id);
    if (row == nullptr || !row->is_open) {
        producer->marker_serial = row != nullptr ? row->serial : 0;
        producer->stretches.size = 0;
        return;
    }
    if (!is_marker && serial <= ESK_REBUILT_SERIAL) {
        producer->later_offset = producer->later_offset ?: (uint64_t)header->base_offset;
        return;
    }
    if (producer->stretches.size > 0) {
        const uint64_t own = has_serial(row) ? row->serial : producer->marker_serial + 1;
        if (((own ^ serial) & INT32_MAX) != 0) { /* A marker's batch has only these bits. */
            abort_stretches(partition, row->producer_id, producer);
        }
    }
    producer->stretches.size = 0;
}

/* A reconciliation decides the other open transactions. In a running cluster, any marker would end
 * a rebuilt one. */
void eski_markers_settle(struct esk_partition *partition) {
    size_t position = 0;
    uint64_t id;
    for (void *value; esk_u64_map_next(&partition->recovery->producers, &position, &id, &value);) {
        const struct producer *producer = value;
        const struct esk_participant *open =
            esk_participants_find_open(&partition->producers.transactions.participants, id);
        if (open != nullptr && producer->stretches.size > 0 &&
            (producer->later_offset > 0 ||
             (open->is_rebuilt && !eski_keeps_all(partition->shard)))) {
            abort_stretches(partition, id, producer);
        }
    }
    eski_markers_forget(partition->recovery);
}

void eski_markers_forget(struct eski_partition_recovery *recovery) {
    size_t position = 0;
    for (void *value; esk_u64_map_next(&recovery->producers, &position, nullptr, &value);) {
        esk_buffer_fini(&((struct producer *)value)->stretches);
        free(value);
    }
    esk_u64_map_fini(&recovery->producers);
    recovery->producers = (struct esk_u64_map){};
}
