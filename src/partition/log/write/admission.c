/* SPDX-License-Identifier: Apache-2.0 */
/* Admits submits when there is space in the journal, in the memory for tails, in the ballast, and
 * above the watermark (claims.c).
 *
 * A submit that waits for space makes all later submits of the shard wait too. Admitted bytes stay
 * reserved in the ballast until they are in a segment. On a full disk, writes fail with
 * ESK_ERR_NO_SPACE, but deletions pass, because the journal reserves space for them. After the
 * first refusal a timer polls for space, so that the first write after space is freed succeeds, and
 * the log and /readyz show the current state.
 *
 * A group with several replicas has its own queue before the shard's, for submits that wait for a
 * majority or for a leadership transfer. Its uncommitted entries have a separate limit, so they do
 * not take tail memory from other partitions. Its leader refuses batches while a majority of the
 * voters lacks room, because all later entries would wait for them, including those that free
 * space. */
#include "partition/log/raft/raft.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "model/entries.h"
#include "model/record_batch.h"
#include "observe/limits.h"
#include "storage/space/ballast.h"

#include <stdlib.h>

/* The least time between warnings about a full disk: 10 s. */
#define LOG_NO_SPACE_NS UINT64_C(10000000000)
/* How often submits that wait for disk space are retried: 20 ms. */
#define ROOM_RETRY_NS UINT64_C(20000000)
/* How long a submit may wait on a full disk before it fails with ESK_ERR_NO_SPACE: 2 s, enough to
 * create a journal file. */
#define REFUSAL_WAITS_NS UINT64_C(2000000000)
/* How often a full disk is checked for free space when no submit waits: 1 s. */
#define FULL_RETRY_NS ESK_NS_PER_S

static void count_tail_bytes(struct esk_log_shard *shard, uint64_t size) {
    shard->admission.tail_bytes += size;
    shard->admission.admitted++;
    esk_counter_set(&shard->metrics.tail_bytes, shard->admission.tail_bytes);
    eski_batch_cache_trim(shard);
}

/* Looks for space even after ESK_ERR_NO_SPACE, because some may have been freed. */
static void request_space(struct esk_log_shard *shard, uint64_t size, struct esk_space files) {
    shard->admission.refused = (struct eski_wanted_space){size, files};
    eski_space_request(shard);
}

/* Takes `size` bytes of the ballast if the journal and the memory for tails have room too. */
static enum esk_err take_ballast(struct esk_log_shard *shard, uint64_t size, bool frees_room) {
    if (shard->failed) {
        return ESK_ERR_UNAVAILABLE;
    }
    enum esk_err err;
    if (!esk_journal_has_room(shard->journal, &err) && !(err == ESK_ERR_NO_SPACE && frees_room)) {
        return err == ESK_ERR_AGAIN ? eski_segment_writer_delay(shard) : err;
    }
    if (size == 0) {
        return ESK_OK;
    }
    if (size > ESK_LARGE_ENTRY_BYTES) {
        esk_counter_set(&shard->metrics.large_write_until_ns,
                        esk_loop_now_ns(shard->loop) + 2 * esk_transfer_ns(size));
    }
    uint64_t open_bytes = shard->replicas.open_bytes;
    /* A large batch must not wait for empty tails, because other leaders keep filling them. */
    uint64_t needed =
        size > ESK_LARGE_ENTRY_BYTES ? ESK_MIN(size, shard->options.tail_bytes_max / 2) : size;
    if (shard->admission.tail_bytes > open_bytes &&
        shard->admission.tail_bytes - open_bytes + needed > shard->options.tail_bytes_max) {
        return shard->segment_writer.stuck ? ESK_ERR_NO_SPACE : eski_segment_writer_delay(shard);
    }
    shard->segment_writer.waits_since_ns = 0;
    err = esk_ballast_take(shard->options.storage->ballast, size);
    if (err == ESK_OK) {
        return ESK_OK;
    }
    request_space(shard, size, (struct esk_space){0});
    /* The ballast does not grow below the watermark, so waiting for that would never end. */
    return esk_account_is_short(shard->options.storage->account) ? ESK_ERR_NO_SPACE : err;
}

/* Reserves space for a batch of `size` bytes, or for an entry without a batch if `size` is 0.
 * Returns ESK_OK if the entry is admitted and ESK_ERR_AGAIN if it must wait. */
static enum esk_err try_to_admit(struct esk_partition *partition, uint64_t size, bool frees_room) {
    struct esk_log_shard *shard = partition->shard;
    enum esk_err err = take_ballast(shard, size, frees_room);
    if (err != ESK_OK || size == 0) {
        return err;
    }
    err = eski_claims_admit(partition, size);
    if (err != ESK_OK) {
        esk_ballast_give(shard->options.storage->ballast, size);
        request_space(shard, size, eski_claims_first_files(partition));
        return err;
    }
    shard->admission.reserved_bytes += size;
    count_tail_bytes(shard, size);
    return ESK_OK;
}

/* Admits a batch below the watermark, and without a part of the ballast. */
static void overdraw(struct esk_log_shard *shard, uint64_t size) {
    esk_account_claim(shard->options.storage->account, (struct esk_space){size, 0});
    count_tail_bytes(shard, size);
}

static bool is_marker(const struct esk_block *batch) {
    return (esk_load_u16(batch->data + ESK_BATCH_AT_ATTRIBUTES) & ESK_BATCH_CONTROL) != 0;
}

static bool is_marker_submit(const struct esk_submit *submit) {
    return submit->is_idempotent && is_marker(submit->block);
}

static uint64_t producer_of(const struct esk_block *batch) {
    return esk_load_u64(batch->data + ESK_BATCH_AT_PRODUCER_ID);
}

/* Returns whether the marker's producer has an open transaction here, or a batch in flight. */
static bool has_records_to_end(const struct esk_submit *marker) {
    struct esk_partition *partition = marker->partition;
    const uint64_t id = producer_of(marker->block);
    for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
         pending != NULL; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->batch_bytes > 0 && producer_of(pending->entry.block) == id) {
            return true;
        }
    }
    return esk_participants_find_open(&partition->producers.transactions.participants, id) != NULL;
}

/* Returns whether the submit is the marker of a transaction that has records here. Consumers and
 * compaction wait for it, so it passes the watermark. There is at most one for each admitted batch.
 * Full followers of release 0.5 store it when the leader asks them to. */
static bool ends_open_transaction(const struct esk_submit *submit) {
    const struct esk_partition *partition = submit->partition;
    return is_marker_submit(submit) && has_records_to_end(submit) &&
           (partition->replica == NULL ||
            esk_log_shard_has_level(partition->shard, ESK_LEVEL_FULL_VOTERS));
}

/* Fails a submit for lack of disk space, unless it is a marker that has no records to end. Nothing
 * limits the number of such markers, so they succeed without being written. */
static void refuse_for_space(struct esk_submit *submit) {
    struct esk_partition *partition = submit->partition;
    if (!is_marker_submit(submit) || has_records_to_end(submit)) {
        eski_submit_fail(submit, ESK_ERR_NO_SPACE);
        return;
    }
    eski_transactions_skip_marker(&partition->producers.transactions, producer_of(submit->block),
                                  submit->verification_guard.serial);
    esk_block_release(submit->block);
    submit->block = NULL;
    eski_submit_end_confirmed(partition, submit, ESK_OK);
}

static uint64_t no_room_count(const struct esk_log_shard *shard) {
    return shard->admission.no_room_count + esk_journal_no_room_count(shard->journal);
}

/* Tries to admit a submit. The disk may no longer be full since the last failed allocation. So a
 * refusal is delayed until an allocation that began after the submit has failed, which takes two
 * failures. The first write after space is freed therefore succeeds. */
static enum esk_err admit(struct esk_log_shard *shard, struct esk_submit *submit) {
    uint64_t size = esk_entry_has_batch(submit->kind) ? submit->block->size : 0;
    enum esk_err err = eski_partition_takes_entries(submit->partition)
                           ? try_to_admit(submit->partition, size, submit->frees_room)
                           : eski_leadership_refusal(submit->partition);
    if (err != ESK_ERR_NO_SPACE) {
        return err;
    }
    enum esk_err journal_err;
    if (ends_open_transaction(submit) && esk_journal_has_room(shard->journal, &journal_err)) {
        overdraw(shard, size);
        return ESK_OK;
    }
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    uint64_t tries = no_room_count(shard);
    if (submit->refuse_deadline_ns == 0) {
        submit->refuse_deadline_ns = now_ns + REFUSAL_WAITS_NS;
        submit->refused_after = tries + 2;
    }
    return tries < submit->refused_after && now_ns < submit->refuse_deadline_ns ? ESK_ERR_AGAIN
                                                                                : err;
}

static void watch_room(struct esk_log_shard *shard) {
    esk_timer_start(shard->loop, &shard->admission.full_timer,
                    esk_loop_now_ns(shard->loop) + FULL_RETRY_NS);
}

/* The journal and the flushes retry by themselves, and this timer measures the disk. Space counts
 * as available when none of them has failed since the last poll. */
void eski_room_poll(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, admission.full_timer);
    if (shard->failed || shard->stopping) {
        return;
    }
    uint64_t tries = no_room_count(shard);
    if (tries != shard->admission.no_room_seen || shard->admission.job.is_running) {
        shard->admission.no_room_seen = tries;
        eski_space_request(shard);
        watch_room(shard);
        return;
    }
    esk_counter_set(&shard->metrics.is_full, 0);
    shard->admission.claims.blocked_bytes = 0;
    shard->admission.no_space_logged_ns = 0;
    ESK_LOG(shard->options.log, ESK_LOG_INFO, "produce_space",
            "there is room on the disk: produces are accepted again",
            esk_field_u64("shard", shard->options.journal.shard));
}

/* Records a refusal for a full disk, and logs a warning at first and then periodically. */
static void log_no_space(struct esk_log_shard *shard, enum esk_err err) {
    uint64_t now = esk_loop_now_ns(shard->loop);
    if (err == ESK_ERR_NO_SPACE) {
        esk_limit_refuse(ESK_LIMIT_DISK_SPACE);
    }
    if (err == ESK_ERR_NO_SPACE && esk_counter_get(&shard->metrics.is_full) == 0) {
        esk_counter_set(&shard->metrics.is_full, 1);
        shard->admission.no_room_seen = UINT64_MAX;
        watch_room(shard);
    }
    if (err == ESK_ERR_NO_SPACE && now >= shard->admission.no_space_logged_ns) {
        shard->admission.no_space_logged_ns = now + LOG_NO_SPACE_NS;
        ESK_LOG(
            shard->options.log, ESK_LOG_WARN, "produce_no_space",
            "the disk is full, or has no inodes left: produces are refused until there is room; "
            "add space, or delete records",
            esk_field_u64("shard", shard->options.journal.shard));
    }
}

static void wait_for_room(struct esk_log_shard *shard) {
    esk_timer_start(shard->loop, &shard->admission.room_timer,
                    esk_loop_now_ns(shard->loop) + ROOM_RETRY_NS);
    eski_segment_writer_kick(shard);
}

/* Returns whether a follower takes a batch below the watermark, because the batch would otherwise
 * block the group (replication/full_majority.c), and the watermark has room for it. The leader
 * refuses further batches. It still appends markers, so a follower takes those like the entries
 * that delete data. */
static bool must_overdraw(const struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    if (pending->batch_bytes > 0 && is_marker(pending->entry.block)) {
        return true;
    }
    enum esk_err err;
    return pending->entry.entry.index <= partition->replica->overdraw_index &&
           esk_journal_has_room(partition->shard->journal, &err) &&
           (eski_claims_take_blocked(partition, pending->batch_bytes) ||
            ESK_MUTATED(FOLLOWER_OVERDRAWS));
}

enum esk_err eski_admit_arrived(const struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    uint8_t kind = pending->entry.entry.kind;
    bool may_free_room =
        pending->batch_bytes == 0 && (partition->machine == NULL || partition->applies_durably ||
                                      kind == ESK_ENTRY_CONFIGURATION);
    enum esk_err err = kind == ESK_ENTRY_TERM
                           ? ESK_OK
                           : try_to_admit(partition, pending->batch_bytes, may_free_room);
    if (err == ESK_ERR_NO_SPACE && must_overdraw(pending)) {
        overdraw(partition->shard, pending->batch_bytes);
        return ESK_OK;
    }
    if (err != ESK_OK) {
        log_no_space(partition->shard, err);
        partition->shard->admission.refused_leader_ns = esk_loop_now_ns(partition->shard->loop);
        eski_segment_writer_kick(partition->shard);
    }
    return err;
}

bool eski_admission_prepare(struct esk_log_shard *shard, uint64_t size) {
    enum esk_err err = take_ballast(shard, size, false);
    if (err == ESK_OK) {
        esk_ballast_give(shard->options.storage->ballast, size);
        shard->admission.admitted++; /* The ballast must not shrink before the batch takes it. */
    } else {
        shard->admission.refused_leader_ns = esk_loop_now_ns(shard->loop);
        eski_segment_writer_kick(shard);
    }
    return err != ESK_ERR_AGAIN;
}

static void complete_admission(struct esk_submit *submit, enum esk_err err) {
    if (err == ESK_OK) {
        eski_submit_now(submit);
        return;
    }
    /* One very large batch does not make the disk count as full until that batch would fit. */
    struct eski_wanted_space *refused = &submit->partition->shard->admission.refused;
    refused->batch_bytes = ESK_MIN(refused->batch_bytes, ESKI_OPEN_BYTES_MAX);
    log_no_space(submit->partition->shard, err);
    /* A leader with a full disk transfers its leadership. */
    eski_partition_mark_ready(submit->partition);
    if (err == ESK_ERR_NO_SPACE) {
        refuse_for_space(submit);
    } else {
        eski_submit_fail(submit, err);
    }
}

static uint64_t weight_bytes(const struct esk_submit *submit) {
    return 1 + (submit->block == NULL ? 0 : (uint64_t)submit->block->size);
}

static void take_out(struct esk_submit *submit, enum esk_err err) {
    struct esk_partition *partition = submit->partition;
    esk_list_remove(&submit->link);
    partition->leadership.waiting_bytes -= weight_bytes(submit);
    if (submit->awaits_proposal) {
        eski_proposals_remove(partition->shard, weight_bytes(submit));
    }
    complete_admission(submit, err);
    eski_partition_release(partition);
}

void eski_waiting_kick(struct esk_log_shard *shard) {
    struct esk_link *link;
    while ((link = esk_list_first(&shard->admission.waiting)) != NULL) {
        struct esk_submit *submit = ESK_CONTAINER(link, struct esk_submit, link);
        enum esk_err err = admit(shard, submit);
        if (err == ESK_ERR_AGAIN) {
            wait_for_room(shard);
            break;
        }
        take_out(submit, err);
    }
    eski_throttle_kick(shard);
}

void eski_waiting_drop_refused(struct esk_log_shard *shard) {
    struct esk_link *next;
    for (struct esk_link *link = shard->admission.waiting.next; link != &shard->admission.waiting;
         link = next) {
        struct esk_submit *submit = ESK_CONTAINER(link, struct esk_submit, link);
        next = link->next;
        if (eski_is_removed(submit->partition)) {
            take_out(submit, ESK_ERR_NOT_FOUND);
        } else if (!eski_is_leading(submit->partition)) {
            take_out(submit, eski_leadership_refusal(submit->partition));
        }
    }
}

static bool majority_cannot_store(const struct esk_submit *submit) {
    return esk_entry_has_batch(submit->kind) && eski_majority_lacks_room(submit->partition) &&
           !ends_open_transaction(submit);
}

static void enter_shard(struct esk_submit *submit) {
    struct esk_partition *partition = submit->partition;
    struct esk_log_shard *shard = partition->shard;
    if (majority_cannot_store(submit)) {
        esk_limit_refuse(ESK_LIMIT_DISK_SPACE);
        refuse_for_space(submit);
        return;
    }
    enum esk_err err =
        esk_list_empty(&shard->admission.waiting) ? admit(shard, submit) : ESK_ERR_AGAIN;
    if (err != ESK_ERR_AGAIN) {
        complete_admission(submit, err);
        return;
    }
    eski_partition_retain(partition);
    partition->leadership.waiting_bytes += weight_bytes(submit);
    submit->awaits_proposal = partition->replica != NULL && esk_entry_has_batch(submit->kind);
    if (submit->awaits_proposal) {
        eski_proposals_add(shard, weight_bytes(submit));
    }
    esk_list_append(&shard->admission.waiting, &submit->link);
    wait_for_room(shard);
}

uint64_t eski_shard_open_bytes_max(const struct esk_log_shard *shard) {
    return ESK_MIN(shard->options.journal.held_bytes_max / 4, shard->options.tail_bytes_max / 2);
}

static bool group_has_room(struct esk_partition *partition, const struct esk_submit *submit) {
    const struct esk_log_shard *shard = partition->shard;
    uint64_t shard_max = eski_shard_open_bytes_max(shard);
    uint64_t group_max = ESK_MIN(shard_max / 4, ESKI_OPEN_BYTES_MAX);
    uint64_t bytes = partition->replica->backlog.open_bytes + partition->leadership.waiting_bytes;
    if (partition->replica->transferee != 0 || !eski_majority_lives(partition)) {
        return false;
    }
    bool fits =
        bytes == 0 || ESK_MUTATED(OPEN_ENTRIES_UNBOUNDED) ||
        (bytes + weight_bytes(submit) <= group_max && shard->replicas.open_bytes < shard_max);
    /* A batch that will be refused does not wait for its turn. */
    return (fits && (!esk_entry_has_batch(submit->kind) || is_marker_submit(submit) ||
                     eski_proposal_fits(partition, submit->block->size))) ||
           majority_cannot_store(submit);
}

void eski_submit_queue_kick(struct esk_partition *partition) {
    struct esk_link *link;
    while ((link = esk_list_first(&partition->replica->queue)) != NULL &&
           group_has_room(partition, ESK_CONTAINER(link, struct esk_submit, link))) {
        esk_list_remove(link);
        enter_shard(ESK_CONTAINER(link, struct esk_submit, link));
    }
}

/* Returns whether some node could not read the entry. This is no assertion, because the node that
 * asked for the entry may have learned of a raised level first. */
static bool is_above_level(const struct esk_log_shard *shard, const struct esk_submit *submit) {
    if (submit->kind != ESK_ENTRY_OFFSETS || submit->block->size < 2) {
        return false;
    }
    const struct esk_kind_rules *rules = &esk_offsets_kinds[submit->block->data[0]];
    const uint8_t version = submit->block->data[1];
    const uint8_t level = version < sizeof rules->levels ? rules->levels[version] : 0;
    return level > ESK_LEVEL_CLUSTER && !esk_log_shard_has_level(shard, level);
}

void eski_admission_enter(struct esk_submit *submit) {
    struct esk_partition *partition = submit->partition;
    struct esk_log_shard *shard = partition->shard;
    submit->refuse_deadline_ns = 0;
    ESK_ASSERT(esk_entry_has_batch(submit->kind) || partition->machine != NULL);
    ESK_ASSERT((submit->kind == ESK_ENTRY_PRODUCER) == (submit->sequences != NULL));
    struct eski_replica *replica = partition->replica;
    if (esk_partition_awaits_gap(partition)) {
        eski_submit_fail(submit, ESK_ERR_NOT_LEADER);
        return;
    }
    if (eski_is_leading(partition)) {
        if (partition->settings.mirror_phase != ESK_MIRROR_NONE &&
            submit->kind != ESK_ENTRY_MIRRORED_BATCH && eski_submit_refuse_mirrored(submit)) {
            return;
        }
        eski_downtime_prepare_write(partition);
    }
    if (!eski_is_leading(partition) || shard->stopping ||
        (submit->sequences != NULL && eski_sequences_are_stale(submit->sequences))) {
        eski_submit_fail(submit, eski_leadership_refusal(partition));
    } else if (is_above_level(shard, submit)) {
        eski_submit_fail(submit, ESK_ERR_UNAVAILABLE);
    } else if (replica == NULL ||
               (esk_list_empty(&replica->queue) && group_has_room(partition, submit))) {
        enter_shard(submit);
    } else {
        esk_list_append(&replica->queue, &submit->link);
        eski_partition_mark_ready(partition);
    }
}
