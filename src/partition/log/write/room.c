/* SPDX-License-Identifier: Apache-2.0 */
/* Takes a shard's room for an entry: in the journal, in the memory for tails, in the ballast, and
 * above the watermark (claims.c). admission.c decides whose turn it is.
 *
 * Admitted bytes stay reserved in the ballast until they are in a segment. On a full disk, writes
 * fail with ESK_ERR_NO_SPACE, but deletions pass, because the journal reserves space for them. A
 * leader also refuses batches while a majority of the voters lacks room, because all later entries
 * would wait for them, including those that free space. */
#include "partition/log/raft/raft.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/entries.h"
#include "model/record_batch.h"
#include "observe/limits.h"
#include "storage/space/ballast.h"

/* The least time between warnings about a full disk: 10 s. */
#define LOG_NO_SPACE_NS UINT64_C(10000000000)
/* How long a submit may wait on a full disk before it fails with ESK_ERR_NO_SPACE: 2 s, enough to
 * create a journal file. */
#define REFUSAL_WAITS_NS UINT64_C(2000000000)
/* A leader sends a refused batch again within this time: 3 s. */
#define RESEND_NS UINT64_C(3000000000)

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
        request_space(shard, size, eski_claims_new_files(partition, size));
        return err;
    }
    shard->admission.reserved_bytes += size;
    count_tail_bytes(shard, size);
    return ESK_OK;
}

void eski_room_overdraw(struct esk_log_shard *shard, uint64_t size) {
    esk_account_claim(shard->options.storage->account, (struct esk_space){size, 0});
    count_tail_bytes(shard, size);
}

static bool is_marker(const struct esk_block *batch) {
    return (esk_load_u16(batch->data + ESK_BATCH_AT_ATTRIBUTES) & ESK_BATCH_CONTROL) != 0;
}

bool eski_submit_is_marker(const struct esk_submit *submit) {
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
         pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
        if (pending->batch_bytes > 0 && producer_of(pending->entry.block) == id) {
            return true;
        }
    }
    return esk_participants_find_open(&partition->producers.transactions.participants, id) !=
           nullptr;
}

/* Returns whether the submit is the marker of a transaction that has records here. Consumers and
 * compaction wait for it, so it passes the watermark. There is at most one for each admitted batch.
 * Full followers store it when the leader asks them to. */
static bool ends_open_transaction(const struct esk_submit *submit) {
    return eski_submit_is_marker(submit) && has_records_to_end(submit);
}

/* Fails a submit for lack of disk space, unless it is a marker that has no records to end. Nothing
 * limits the number of such markers, so they succeed without being written. */
static void refuse_for_space(struct esk_submit *submit) {
    struct esk_partition *partition = submit->partition;
    if (!eski_submit_is_marker(submit) || has_records_to_end(submit)) {
        eski_submit_fail(submit, ESK_ERR_NO_SPACE);
        return;
    }
    eski_transactions_skip_marker(&partition->producers.transactions, producer_of(submit->block),
                                  submit->verification_guard.serial);
    esk_block_release(submit->block);
    submit->block = nullptr;
    eski_submit_end_confirmed(partition, submit, ESK_OK);
}

static uint64_t no_room_count(const struct esk_log_shard *shard) {
    return shard->admission.no_room_count + esk_journal_no_room_count(shard->journal);
}

bool eski_majority_cannot_store(const struct esk_submit *submit) {
    return esk_entry_has_batch(submit->kind) &&
           (eski_majority_lacks_room(submit->partition) || eski_proposal_is_too_large(submit)) &&
           !ends_open_transaction(submit);
}

/* The disk may no longer be full since the last failed allocation. So a refusal is delayed until an
 * allocation that began after the submit has failed, which takes two failures. The first write
 * after space is freed therefore succeeds. */
enum esk_err eski_room_take(struct esk_submit *submit) {
    struct esk_log_shard *shard = submit->partition->shard;
    if (eski_majority_cannot_store(submit)) {
        return ESK_ERR_NO_SPACE;
    }
    uint64_t size = esk_entry_has_batch(submit->kind) ? submit->block->size : 0;
    enum esk_err err = eski_partition_takes_entries(submit->partition)
                           ? try_to_admit(submit->partition, size, submit->frees_room)
                           : eski_leadership_refusal(submit->partition);
    if (err != ESK_ERR_NO_SPACE) {
        return err;
    }
    enum esk_err journal_err;
    if (ends_open_transaction(submit) && esk_journal_has_room(shard->journal, &journal_err)) {
        eski_room_overdraw(shard, size);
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

/* The journal and the flushes retry by themselves, and this function measures the disk. Space
 * counts as available when none of them has failed since the last poll. */
void eski_room_poll(struct esk_log_shard *shard) {
    uint64_t tries = no_room_count(shard);
    if (tries != shard->admission.no_room_seen || shard->admission.job.is_running) {
        shard->admission.no_room_seen = tries;
        eski_space_request(shard);
        return;
    }
    esk_counter_set(&shard->metrics.is_full, 0);
    shard->admission.claims.blocked_bytes = 0;
    shard->admission.no_space_logged_ns = 0;
    ESK_LOG(shard->options.log, ESK_LOG_INFO, "produce_space",
            "there is room on the disk: produces are accepted again",
            esk_field_u64("shard", shard->options.journal.shard));
}

static void warn(struct esk_log_shard *shard, const char *text, const char *name, uint64_t number) {
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    if (now_ns >= shard->admission.no_space_logged_ns) {
        shard->admission.no_space_logged_ns = now_ns + LOG_NO_SPACE_NS;
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "produce_no_space", text,
                esk_field_u64("shard", shard->options.journal.shard), esk_field_u64(name, number));
    }
}

/* Records a refusal for a full disk, and logs a warning at first and then periodically. */
static void log_no_space(struct esk_log_shard *shard, enum esk_err err) {
    if (err != ESK_ERR_NO_SPACE) {
        return;
    }
    esk_limit_refuse(ESK_LIMIT_DISK_SPACE);
    if (esk_counter_get(&shard->metrics.is_full) == 0) {
        esk_counter_set(&shard->metrics.is_full, 1);
        shard->admission.no_room_seen = UINT64_MAX;
        eski_admission_watch(shard);
    }
    uint64_t inodes = esk_account_lacking_inodes(shard->options.storage->account);
    warn(shard,
         inodes > 0
             ? "the disk has too few free inodes: produces are refused until there are enough; "
               "delete files or topics"
             : "the disk is full: produces are refused until there is room; "
               "add space, or delete records",
         "lacking_inodes", inodes);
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
    enum esk_entry_kind kind = pending->entry.entry.kind;
    bool may_free_room =
        pending->batch_bytes == 0 && (partition->machine == nullptr || partition->applies_durably ||
                                      kind == ESK_ENTRY_CONFIGURATION);
    enum esk_err err = kind == ESK_ENTRY_TERM
                           ? ESK_OK
                           : try_to_admit(partition, pending->batch_bytes, may_free_room);
    if (err == ESK_ERR_NO_SPACE && must_overdraw(pending)) {
        eski_room_overdraw(partition->shard, pending->batch_bytes);
        return ESK_OK;
    }
    if (err == ESK_ERR_AGAIN) { /* No idle shard may undo the ballast's growth for this batch. */
        esk_ballast_expect_until(partition->shard->options.storage->ballast,
                                 esk_loop_now_ns(partition->shard->loop) + RESEND_NS);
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

void eski_room_refuse(struct esk_submit *submit, enum esk_err err) {
    struct esk_log_shard *shard = submit->partition->shard;
    if (eski_majority_cannot_store(submit)) {
        esk_limit_refuse(ESK_LIMIT_DISK_SPACE);
        if (eski_proposal_is_too_large(submit)) { /* No follower learns of this batch. */
            warn(shard,
                 "a batch is refused, because too few followers have room for its size; "
                 "add space on their nodes, or delete records",
                 "batch_bytes", submit->block->size);
        }
    } else {
        /* One very large batch does not make the disk count as full until that batch would fit. */
        struct eski_wanted_space *refused = &shard->admission.refused;
        refused->batch_bytes = ESK_MIN(refused->batch_bytes, ESKI_OPEN_BYTES_MAX);
        log_no_space(shard, err);
        /* A leader with a full disk transfers its leadership. */
        eski_partition_mark_ready(submit->partition);
    }
    if (err == ESK_ERR_NO_SPACE) {
        refuse_for_space(submit);
    } else {
        eski_submit_fail(submit, err);
    }
}
