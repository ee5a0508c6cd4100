/* SPDX-License-Identifier: Apache-2.0 */
/* Implements deferral.h. Appends are deferred if their sizes add up to the size of the queue, so
 * any other append ends the wait without a call. */
#include "journal/deferral.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "journal/journal_private.h"

static void on_timer(struct esk_timer *timer) {
    if (!ESK_MUTATED(DEFERRAL_UNBOUNDED)) {
        esk_journal_expedite(ESK_CONTAINER(timer, struct esk_journal, commit.deferral_timer));
    }
}

/* The timer is due at the next whole millisecond, because a sleeping loop may be late by another
 * one. */
void esk_journal_defer(struct esk_journal *journal, const struct esk_journal_append *append) {
    struct eski_journal_commit *commit = &journal->commit;
    if (append->position <= commit->built_position) {
        return;
    }
    if (commit->deferred_bytes == 0) {
        const uint64_t now_ms = esk_loop_now_ns(journal->options.loop) / ESK_NS_PER_MS;
        commit->deferral_timer.run = on_timer;
        esk_timer_start(journal->options.loop, &commit->deferral_timer,
                        (now_ms + 1) * ESK_NS_PER_MS);
    }
    commit->deferred_bytes += eski_append_size(append);
}

void eski_deferral_end(struct esk_journal *journal) {
    if (journal->commit.deferred_bytes > 0) {
        journal->commit.deferred_bytes = 0;
        esk_timer_stop(journal->options.loop, &journal->commit.deferral_timer);
    }
}

void esk_journal_expedite(struct esk_journal *journal) {
    eski_deferral_end(journal);
    eski_build_schedule(journal);
}

bool esk_journal_is_deferring(const struct esk_journal *journal) {
    const struct eski_journal_commit *commit = &journal->commit;
    return commit->deferred_bytes > 0 && commit->deferred_bytes < ESKI_SECOND_WRITE_BYTES &&
           commit->deferred_bytes == commit->position - commit->built_position;
}
