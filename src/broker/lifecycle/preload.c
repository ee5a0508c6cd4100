/* SPDX-License-Identifier: Apache-2.0 */
/* Implements preload_private.h. */
#include "broker/lifecycle/preload_private.h"

#include "base/min_max.h"
#include "storage/segment/preload.h"

#include <stdlib.h>

/* Behind the journals' large reads, a small one takes 10 ms on a volume that allows 3,000 a second.
 */
#define THREADS 32
/* For fewer partitions in a journal, the threads would save little. */
#define PARTITIONS_MIN 8

/* One thread's part of a journal's Raft groups: the one at `first`, and every THREADS-th after it.
 */
struct share {
    struct esk_mail mail;
    struct eski_preload *preload;
    const struct esk_journal_recovery *journal;
    size_t first;
};

static bool has_segments(const struct esk_journal_recovery *journal, size_t index) {
    const struct esk_raft_group_state *state = esk_journal_recovery_state(journal, index);
    return state->checkpoint.next_offset > 0 ||
           esk_journal_recovery_reference_index(journal, state->group_id) > 0;
}

static void load_share(struct esk_mail *mail) {
    struct share *share = ESK_CONTAINER(mail, struct share, mail);
    struct eski_preload *preload = share->preload;
    size_t count = esk_journal_recovery_count(share->journal);
    for (size_t i = share->first; i < count && preload->bytes < preload->bytes_max; i += THREADS) {
        const struct esk_raft_group_state *state = esk_journal_recovery_state(share->journal, i);
        if (has_segments(share->journal, i)) {
            preload->bytes +=
                esk_raft_group_files_preload(preload->storage, state->group_id, &state->checkpoint);
        }
    }
    free(share);
}

void eski_preload_add_journal(struct eski_preload *preload,
                              const struct esk_journal_recovery *journal) {
    size_t group_count = esk_journal_recovery_count(journal);
    size_t partition_count = 0;
    for (size_t i = 0; i < group_count; i++) {
        partition_count += has_segments(journal, i);
    }
    if (partition_count < PARTITIONS_MIN) {
        return;
    }
    if (preload->workers == nullptr) {
        preload->workers = esk_worker_create(preload->storage->platform, "preloader",
                                             ESK_MIN(preload->open_files_max, THREADS));
    }
    for (size_t i = 0; i < THREADS && i < group_count; i++) {
        struct share *share = esk_alloc(sizeof(*share));
        *share = (struct share){{.run = load_share}, preload, journal, i};
        esk_post(preload->workers, &share->mail);
    }
}

void eski_preload_finish(struct eski_preload *preload) {
    if (preload->workers != nullptr) {
        esk_worker_destroy(preload->storage->platform, preload->workers);
    }
}
