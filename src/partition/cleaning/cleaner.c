/* SPDX-License-Identifier: Apache-2.0 */
/* Creates a shard's cleaning state, and forwards the log's callbacks to retention, compaction and
 * the tier scheduler. The terms are defined in cleaning.h. */
#include "partition/cleaning/pass_private.h"

#include <stdlib.h>

static void init(struct eski_passes *passes, const struct eski_pass_kind *kind) {
    passes->kind = kind;
    esk_list_init(&passes->waiting);
    esk_list_init(&passes->served);
}

struct eski_cleaning *eski_cleaning_create(void) {
    struct eski_cleaning *cleaning = esk_alloc_zeroed(1, sizeof(*cleaning));
    init(&cleaning->retention, &eski_retention_kind);
    init(&cleaning->compaction, &eski_compaction_kind);
    return cleaning;
}

void eski_cleaning_destroy(struct eski_cleaning *cleaning, struct esk_platform *platform) {
    if (cleaning->compactor != nullptr) {
        esk_worker_destroy(platform, cleaning->compactor);
    }
    free(cleaning->erasures);
    free(cleaning);
}

static void on_checkpoint(struct esk_partition *partition) {
    if (!eski_is_removed(partition) && !eski_cleaning_is_stopping(partition->shard)) {
        /* The log start may already be past segments that were not checkpointed until now. */
        eski_log_start_applied(partition);
        eski_holes_check(partition);
    }
    eski_retention_resume(partition);
    eski_compaction_on_checkpoint(partition);
    const struct eski_cleaning *cleaning = partition->shard->cleaning;
    if (cleaning->tier_scheduler != nullptr) {
        cleaning->notify_tier_scheduler(cleaning->tier_scheduler, partition);
    }
}

static void stop(struct esk_log_shard *shard) {
    eski_retention_stop(shard);
    eski_compaction_stop(shard);
}

const struct eski_cleaner eski_cleaner = {
    .log_start_applied = eski_log_start_applied,
    .holes_added = eski_holes_check,
    .on_checkpoint = on_checkpoint,
    .stop = stop,
};
