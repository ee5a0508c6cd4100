/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's side of a trim's two steps: finding the end of the extent, and deleting up to it.
 *
 * A deposed leader would find too low an end, so a read barrier confirms it. A leader that full
 * disks keep from committing passes no barrier, and answers from its log. The end may then cover
 * uncommitted records, whose offsets another leader can give to new records. The second step
 * therefore stops at the first record of a later leader epoch. */
#include "broker/offsets/trim_leader_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "partition/trim.h"

static struct esk_partition *find_partition(const struct eski_served_trim *served) {
    return esk_log_shard_find(served->shard->owned->log, served->group_id);
}

/* Returns the partition after a wait that ended with `err`, or fails the query and returns nullptr.
 */
static struct esk_partition *resume_or_fail(struct eski_served_trim *served, enum esk_err err) {
    struct esk_partition *partition = find_partition(served);
    if (err == ESK_OK && partition != nullptr) {
        return partition;
    }
    if (partition == nullptr) {
        err = eski_missing_partition(served->shard);
    } else {
        served->query->trim.blocking_node = esk_partition_blocking_node(partition);
    }
    /* A leader whose commits have just resumed takes the trim a moment later. */
    served->done(served, err == ESK_ERR_NO_QUORUM ? ESK_ERR_NOT_LEADER : err);
    return nullptr;
}

/* --- Finding the end of the extent --- */

static void on_time_found(struct esk_search *search, enum esk_err err) {
    struct eski_served_trim *served = ESK_CONTAINER(search, struct eski_served_trim, search);
    served->query->offset =
        search->is_found ? ESK_MIN(search->offset, served->end_offset) : served->end_offset;
    served->done(served, err);
}

static void settle_extent(struct eski_served_trim *served, struct esk_partition *partition) {
    struct esk_offset_query *query = served->query;
    if (query->kind == ESK_OFFSET_TIME) {
        served->search = (struct esk_search){
            .kind = ESK_SEARCH_TIME, .value = query->value, .done = on_time_found};
        esk_partition_search(partition, &served->search);
    } else {
        query->offset = served->end_offset;
        served->done(served, ESK_OK);
    }
}

/* --- Deleting the extent --- */

static void on_trimmed(struct esk_submit *submit, enum esk_err err) {
    struct eski_served_trim *served = ESK_CONTAINER(submit, struct eski_served_trim, submit);
    struct esk_offset_query *query = served->query;
    /* Only a replica that leads knows where the epoch ends, so the query must be repeated. */
    if (err == ESK_OK && !served->was_leading && query->trim.epoch != 0) {
        err = ESK_ERR_NOT_LEADER;
    }
    if (resume_or_fail(served, err) != nullptr) {
        query->offset = query->start_offset = ESK_MAX(served->end_offset, query->start_offset);
        query->high_watermark = ESK_MAX(query->start_offset, query->high_watermark);
        served->done(served, ESK_OK);
    }
}

static void submit_trim(struct eski_served_trim *served, struct esk_partition *partition) {
    served->submit.done = on_trimmed;
    esk_partition_trim(partition, served->end_offset, &served->submit);
}

static void on_epoch_end_found(struct esk_search *search, enum esk_err err) {
    struct eski_served_trim *served = ESK_CONTAINER(search, struct eski_served_trim, search);
    struct esk_partition *partition = resume_or_fail(served, err);
    if (partition != nullptr) {
        served->end_offset = ESK_MIN(search->offset, served->end_offset);
        submit_trim(served, partition);
    }
}

static void delete_extent(struct eski_served_trim *served, struct esk_partition *partition) {
    const int32_t epoch = served->query->trim.epoch;
    served->was_leading = esk_partition_leads(partition);
    served->end_offset = (uint64_t)served->query->value;
    if (ESK_MUTATED(TRIM_SETTLES_AGAIN) && served->end_offset == served->query->start_offset) {
        served->end_offset = served->query->high_watermark;
    }
    if (epoch != 0 && !served->was_leading) { /* This log may lack the uncommitted records. */
        served->end_offset =
            ESK_MIN(served->end_offset, esk_partition_trim_end(partition, ESK_TRIM_ANY_TIME));
    }
    if (epoch != 0 && esk_partition_has_passed_epoch(partition, epoch)) {
        served->search = (struct esk_search){
            .kind = ESK_SEARCH_EPOCH_END, .value = epoch, .done = on_epoch_end_found};
        esk_partition_search(partition, &served->search);
    } else {
        submit_trim(served, partition);
    }
}

/* --- Confirming the leader first --- */

static void run_step(struct eski_served_trim *served, struct esk_partition *partition) {
    if (served->query->kind == ESK_OFFSET_TRIM) {
        delete_extent(served, partition);
    } else {
        settle_extent(served, partition);
    }
}

static bool names_offset_beyond_end(const struct eski_served_trim *served) {
    const struct esk_offset_query *query = served->query;
    return query->kind != ESK_OFFSET_TIME && query->value != -1 &&
           (uint64_t)query->value > served->end_offset;
}

static void on_read_barrier(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct eski_served_trim *served =
        ESK_CONTAINER(read_barrier, struct eski_served_trim, read_barrier);
    struct esk_partition *partition = resume_or_fail(served, err);
    if (partition == nullptr) {
        return;
    }
    served->query->trim.blocking_node = 0;
    if (names_offset_beyond_end(served)) { /* See model/offset_range.h. */
        served->query->high_watermark = served->end_offset =
            esk_partition_trim_end(partition, ESK_TRIM_ANY_TIME);
    }
    run_step(served, partition);
}

static void run_without_barrier(struct esk_mail *mail) {
    struct eski_served_trim *served = ESK_CONTAINER(mail, struct eski_served_trim, mail);
    struct esk_partition *partition = resume_or_fail(served, ESK_OK);
    if (partition != nullptr) {
        run_step(served, partition);
    }
}

static bool needs_read_barrier(const struct eski_served_trim *served,
                               const struct esk_partition *partition) {
    if (esk_broker_is_standalone(served->shard)) {
        return false;
    }
    if (esk_partition_leads(partition) && names_offset_beyond_end(served)) {
        return true;
    }
    return served->query->kind != ESK_OFFSET_TRIM && !esk_partition_is_blocked_leader(partition);
}

void eski_trim_serve(struct eski_served_trim *served, struct esk_partition *partition) {
    struct esk_offset_query *query = served->query;
    served->group_id = esk_partition_group_id(partition);
    served->end_offset = esk_partition_trim_end(
        partition, query->kind == ESK_OFFSET_TIME ? query->value : ESK_TRIM_ANY_TIME);
    query->trim.blocking_node = esk_partition_blocking_node(partition);
    if (needs_read_barrier(served, partition)) {
        served->read_barrier.done = on_read_barrier;
        esk_partition_read_barrier(partition, &served->read_barrier);
    } else {
        eski_post(served->shard, &served->mail, run_without_barrier);
    }
}
