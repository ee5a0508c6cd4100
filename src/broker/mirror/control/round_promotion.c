/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a promotion that wait for the remaining records and write the catalogue entry. Equal
 * ends do not prove equal records, so each leader must also have completed a fetch, with its checks
 * for divergence, that it sent after the promotion began. */
#include "broker/mirror/control/round_private.h"

#include "base/time_units.h"

#include <inttypes.h>

#define WAIT_MS_MIN 2000 /* Time for a fetch, even if the earlier steps were slow. */

void eski_round_fail_moved(struct eski_round *round, const struct esk_mirror_partition *row) {
    eski_round_fail(round, ESK_ERR_CONFLICT,
                    "%s/%u still receives records on the source; stop its producers first",
                    row->topic, row->partition);
}

static void fail_lagging(struct eski_round *round, const struct esk_mirror_partition *row,
                         int64_t end_offset) {
    if (row->error[0] != '\0') {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "%s/%u is not being copied: %s", row->topic,
                        row->partition, row->error);
    } else {
        eski_round_fail(round, ESK_ERR_CONFLICT,
                        "%s/%u lags: it is copied up to offset %" PRIu64 " of %" PRId64
                        "; wait with esk mirror status --wait",
                        row->topic, row->partition, row->copied_offset, end_offset);
    }
}

/* Returns false if the partition must be awaited. Fails the round if waiting will not help. */
static bool check_partition(struct eski_round *round, const struct esk_mirror_partition *row,
                            int64_t end_offset) {
    if (row->phase != ESK_MIRROR_FOLLOWING || row->state == ESK_MIRROR_PARTITION_PROMOTED) {
        return true;
    }
    if (!row->is_known) {
        return false;
    }
    if (end_offset < 0) {
        return true; /* A dry run has already said why the end is unknown. */
    }
    if (row->state == ESK_MIRROR_PARTITION_FAILED) {
        eski_round_fail(round, ESK_ERR_CONFLICT, "%s/%u has failed: %s", row->topic, row->partition,
                        row->error);
    } else if (row->source_end_offset > end_offset) {
        eski_round_fail_moved(round, row);
    } else if (row->source_stable_offset >= 0 &&
               row->source_stable_offset < row->source_end_offset) {
        eski_round_fail(round, ESK_ERR_CONFLICT, ESKI_OPEN_TRANSACTION, row->topic, row->partition,
                        row->source_stable_offset);
        round->is_transient = true; /* A marker is written after its producer has finished. */
    } else {
        return row->copied_offset == (uint64_t)end_offset && row->is_confirmed;
    }
    return true;
}

static void check_copy(struct eski_mirror_table *table) {
    struct eski_round *round = ESK_CONTAINER(table, struct eski_round, table);
    uint64_t now_ns = esk_loop_now_ns(table->shard->loop);
    size_t awaited = SIZE_MAX;
    for (size_t i = 0; i < table->count && !eski_round_is_refused(round); i++) {
        struct esk_mirror_partition *row = &table->rows[i];
        row->is_settled = row->is_settled || check_partition(round, row, round->ends[i]);
        /* A refusal names a partition that lacks records, if there is one. */
        if (!row->is_settled &&
            (awaited == SIZE_MAX || row->copied_offset != (uint64_t)round->ends[i])) {
            awaited = i;
        }
    }
    bool is_late =
        now_ns >= round->lag_deadline_ns && now_ns - round->ends_ns >= WAIT_MS_MIN * ESK_NS_PER_MS;
    for (size_t i = 0; is_late && i < table->count; i++) {
        if (round->is_dry_run ? !table->rows[i].is_settled : i == awaited) {
            fail_lagging(round, &table->rows[i], round->ends[i]);
        }
    }
    if (awaited == SIZE_MAX || is_late || eski_round_is_refused(round) || round->is_cancelled) {
        eski_round_release(round);
    } else {
        esk_timer_start(table->shard->loop, &round->timer,
                        now_ns + ESKI_MIRROR_POLL_MS * ESK_NS_PER_MS);
    }
}

static void query_leaders(struct esk_timer *timer) {
    eski_mirror_table_query(&ESK_CONTAINER(timer, struct eski_round, timer)->table, check_copy);
}

void eski_round_await_copy(struct eski_round *round) {
    const struct esk_catalogue_mirror_defined *settings = &round->mirror.settings;
    if (round->table.count == 0 && !esk_mirror_is_switched(&round->mirror) && !settings->acls &&
        settings->schema_registry.size == 0) {
        eski_round_fail(round, ESK_ERR_CONFLICT, ESKI_NO_TOPIC);
        return;
    }
    round->table.awaited_ns = round->ends_ns;
    round->holds++;
    round->timer.run = query_leaders;
    query_leaders(&round->timer);
}

static void promoted(struct esk_change *change, enum esk_err err) {
    struct eski_round *round = ESK_CONTAINER(change, struct eski_round, promotion.change);
    if (err != ESK_OK) {
        eski_round_fail(round, err, "%s", change->error.text);
    }
    eski_round_release(round);
}

void eski_round_promote(struct eski_round *round) {
    if (round->is_dry_run) {
        return;
    }
    round->promotion = (struct eski_mirror_switch){.change.done = promoted,
                                                   .mirror_id = round->step.mirror_id,
                                                   .phase = ESK_MIRROR_PROMOTED,
                                                   .is_whole = round->chosen.size == 0,
                                                   .stays_open = round->has_pending_topics,
                                                   .table = &round->table};
    round->holds++;
    eski_mirror_switch_submit(&round->promotion);
}
