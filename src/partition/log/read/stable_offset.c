/* SPDX-License-Identifier: Apache-2.0 */
/* Gives readers a partition's last stable offset and transaction state. */
#include "base/min_max.h"
#include "base/mutation.h"
#include "partition/log/log.h"
#include "partition/producers/mirrored_state.h"
#include "partition/transactions.h"

uint64_t esk_partition_stable_offset(const struct esk_partition *partition) {
    uint64_t stable = ESK_MUTATED(STABLE_IS_END)
                          ? partition->next_offset
                          : eski_transactions_stable_offset(&partition->producers.transactions,
                                                            partition->next_offset);
    if (partition->producers.copy != nullptr) {
        stable = eski_mirrored_stable_offset(partition->producers.copy, stable);
    }
    return ESK_MAX(stable, partition->log_start);
}

const struct esk_aborted *esk_partition_aborted(const struct esk_partition *partition) {
    return &partition->producers.transactions.aborted;
}

const struct esk_participants *esk_partition_participants(const struct esk_partition *partition) {
    return &partition->producers.transactions.participants;
}
