/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/commands/segment_transactions.h"

#include "model/transaction.h"

void esk_segment_transactions_init(struct esk_segment_transactions *transactions) {
    *transactions = (struct esk_segment_transactions){};
    esk_u64_map_init(&transactions->open);
    esk_u64_map_init(&transactions->outcomes);
}

void esk_segment_transactions_fini(struct esk_segment_transactions *transactions) {
    esk_u64_map_fini(&transactions->open);
    esk_u64_map_fini(&transactions->outcomes);
}

void esk_segment_transactions_rewind(struct esk_segment_transactions *transactions) {
    esk_u64_map_fini(&transactions->open);
    esk_u64_map_init(&transactions->open);
}

enum esk_batch_outcome esk_segment_transactions_take(struct esk_segment_transactions *transactions,
                                                     uint64_t group_id, uint64_t place,
                                                     const struct esk_batch_header *header,
                                                     struct esk_slice batch) {
    /* The missing batches may have included markers, so a later marker proves nothing. */
    if (group_id != transactions->group_id ||
        (uint64_t)header->base_offset != transactions->next_offset) {
        esk_segment_transactions_rewind(transactions);
    }
    transactions->group_id = group_id;
    transactions->next_offset = esk_batch_end_offset(header);
    if ((header->attributes & ESK_BATCH_TRANSACTIONAL) == 0) {
        return ESK_BATCH_COMMITTED;
    }
    const uint64_t producer_id = (uint64_t)header->producer_id;
    uint64_t first = (uintptr_t)esk_u64_map_get(&transactions->open, producer_id);
    if ((header->attributes & ESK_BATCH_CONTROL) == 0 && first == 0) {
        first = place;
        esk_u64_map_put(&transactions->open, producer_id, (void *)(uintptr_t)first);
    } else if ((header->attributes & ESK_BATCH_CONTROL) != 0 && first != 0) {
        const uintptr_t outcome = header->record_count == 0         ? ESK_BATCH_UNDECIDED
                                  : esk_marker_batch_commits(batch) ? ESK_BATCH_COMMITTED
                                                                    : ESK_BATCH_ABORTED;
        (void)esk_u64_map_remove(&transactions->open, producer_id);
        if (outcome != ESK_BATCH_UNDECIDED) {
            esk_u64_map_put(&transactions->outcomes, first, (void *)outcome);
        }
    }
    return (enum esk_batch_outcome)(uintptr_t)esk_u64_map_get(&transactions->outcomes, first);
}
