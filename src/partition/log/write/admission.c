/* SPDX-License-Identifier: Apache-2.0 */
/* Decides in which order submits become entries. admission.h defines the queues. A submit holds
 * nothing while it waits, and takes all its room at once (room.c).
 *
 * The shard is busy while it has more unwritten batches than the disk needs for its full rate, and
 * while its tails or its journal are nearly full. Batches then take turns by connection
 * (flow_queue.h), so the rest of the room is left to the light producers. Batches that name no
 * connection queue by topic, because ES01 merges the frames of connections and other nodes forward
 * them.
 *
 * Whatever frees room wakes the waiting shards (storage/space/waiters.h). Only the space that
 * another program frees causes no event, so a timer looks for that. */
#include "partition/log/raft/raft.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "model/entries.h"
#include "partition/mirrored.h"

#define NEARLY_FULL 0.875
/* Each partition that waits for the disk may gather this many times range_bytes_min, because small
 * direct writes would use up a cloud volume's operations. */
#define GATHERED_RANGES 4
#define WATCH_NS ESK_NS_PER_S

/* Consumers and coordinators wait for these submits, so they overtake batches. The batches of a
 * marker's transaction were acknowledged, or else they fail their verification. */
static bool is_urgent(const struct esk_submit *submit) {
    return !esk_entry_has_batch(submit->kind) || eski_submit_is_marker(submit);
}

static struct esk_submit *submit_at(struct esk_link *link) {
    return link != nullptr ? ESK_CONTAINER(link, struct esk_submit, link) : nullptr;
}

/* --- Deciding whether batches must take turns --- */

static uint64_t flow_of(const struct esk_submit *submit) {
    return submit->connection_id != 0 ? submit->connection_id : eski_topic_flow(submit->partition);
}

/* Without a batch to write to its segment, a wait for checkpoints might never end. */
static bool is_nearly_full(const struct esk_log_shard *shard) {
    double unwritten = (double)shard->admission.tail_bytes - (double)shard->replicas.open_bytes;
    return unwritten > NEARLY_FULL * (double)shard->options.tail_bytes_max ||
           (unwritten > 0 && esk_journal_fullness(shard->journal) > NEARLY_FULL);
}

static bool holds_enough_for_the_disk(const struct esk_log_shard *shard) {
    const struct eski_direct_writer *writer = &shard->direct_writer;
    return writer->own_held_bytes >
           2 * eski_disk_window_bytes(shard) +
               writer->holding_count * GATHERED_RANGES * shard->options.range_bytes_min;
}

/* The segment writer, the journal and admission each notice a full disk by themselves. */
bool eski_shard_lacks_disk_space(const struct esk_log_shard *shard) {
    return shard->segment_writer.stuck || esk_journal_frames_left(shard->journal) != UINT64_MAX ||
           !esk_log_shard_has_space(shard) || esk_counter_get(&shard->metrics.is_full) != 0;
}

/* A shard that cannot write refuses batches, because their turns might never come. */
static bool is_busy(const struct esk_log_shard *shard, const struct esk_submit *batch) {
    bool has_backlog =
        holds_enough_for_the_disk(shard) ||
        (batch->block->size > shard->admission.credit_bytes && is_nearly_full(shard));
    return has_backlog && !shard->stopping && !shard->failed && !eski_shard_lacks_disk_space(shard);
}

bool eski_admission_awaits_room(const struct esk_log_shard *shard) {
    const struct eski_write_admission *admission = &shard->admission;
    return !esk_list_empty(&admission->groups) ||
           (admission->waiting_count > 0 && (admission->lacks_room || is_nearly_full(shard)));
}

/* --- Waiting and waking --- */

static bool has_waiters(const struct esk_log_shard *shard) {
    const struct eski_write_admission *admission = &shard->admission;
    return admission->waiting_count > 0 || !esk_list_empty(&admission->groups) ||
           !esk_list_empty(&admission->proposers);
}

static struct esk_waiters *waiters_of(const struct esk_log_shard *shard) {
    return esk_account_waiters(shard->options.storage->account);
}

static void on_wake(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, admission.waiter.mail);
    shard->admission.is_awaiting = has_waiters(shard) && !shard->stopping;
    if (shard->admission.is_awaiting) {
        eski_gate_enter(shard);
        esk_waiters_add(waiters_of(shard), &shard->admission.waiter);
    }
    eski_shard_advance(shard);
    eski_gate_leave(shard);
}

void eski_admission_wake(const struct esk_log_shard *shard) {
    esk_waiters_wake(waiters_of(shard));
}

void eski_admission_credit(struct esk_log_shard *shard, uint64_t freed_bytes) {
    if (shard->admission.waiting_count > 0 && is_nearly_full(shard)) {
        shard->admission.credit_bytes += freed_bytes / 2;
    }
}

static void on_watch(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, admission.timer);
    shard->admission.is_watching = false;
    if (shard->failed) {
        return;
    }
    if (esk_counter_get(&shard->metrics.is_full) != 0) {
        eski_room_poll(shard);
    }
    if (has_waiters(shard) || esk_counter_get(&shard->metrics.is_full) != 0) {
        eski_admission_watch(shard);
        eski_shard_advance(shard);
    }
}

void eski_admission_watch(struct esk_log_shard *shard) {
    if (!shard->admission.is_watching && !shard->stopping) {
        shard->admission.is_watching = true;
        esk_timer_start(shard->loop, &shard->admission.timer,
                        esk_loop_now_ns(shard->loop) + WATCH_NS);
    }
}

static void begin_wait(struct esk_log_shard *shard) {
    if (!shard->admission.is_awaiting) {
        shard->admission.is_awaiting = true;
        eski_gate_enter(shard);
        esk_post(&shard->loop->executor, &shard->admission.waiter.mail);
    }
    eski_admission_watch(shard);
}

/* --- Entering and leaving the queues --- */

static void enter_shard_queue(struct esk_submit *submit) {
    struct esk_log_shard *shard = submit->partition->shard;
    if (is_urgent(submit)) {
        esk_list_append(&shard->admission.urgent, &submit->link);
    } else {
        eski_flow_wait(&shard->admission.batches, flow_of(submit), &submit->link);
    }
    esk_list_append(&submit->partition->waiting, &submit->partition_link);
    shard->admission.waiting_count++;
    begin_wait(shard);
    eski_segment_writer_kick(shard);
}

static void leave_queue(struct esk_submit *submit) {
    struct eski_write_admission *admission = &submit->partition->shard->admission;
    if (!esk_list_empty(&submit->partition_link) && --admission->waiting_count == 0) {
        admission->credit_bytes = 0;
    }
    esk_list_remove(&submit->partition_link);
    esk_list_remove(&submit->link);
}

/* Returns the link before which the submit belongs in its group's queue. */
static struct esk_link *place_in_group(const struct esk_submit *submit) {
    struct esk_link *queue = &submit->partition->replica->queue;
    if (!eski_submit_is_marker(submit)) {
        return queue;
    }
    struct esk_link *link = queue->next;
    while (link != queue && is_urgent(submit_at(link))) {
        link = link->next;
    }
    return link;
}

/* Moves the submit to its group's queue and returns true, unless the group can take it now. */
static bool enter_group_queue(struct esk_submit *submit) {
    struct eski_replica *replica = submit->partition->replica;
    struct esk_link *place = replica != nullptr ? place_in_group(submit) : nullptr;
    if (replica == nullptr ||
        (place == replica->queue.next && eski_proposal_check(submit) == ESKI_PROPOSAL_FITS)) {
        return false;
    }
    leave_queue(submit);
    esk_list_append(place, &submit->link);
    eski_partition_mark_ready(submit->partition);
    return true;
}

void eski_admission_drop(struct esk_partition *partition, enum esk_err why) {
    struct esk_link *link;
    while (partition->replica != nullptr && (link = esk_list_first(&partition->replica->queue))) {
        esk_list_remove(link);
        eski_submit_fail(submit_at(link), why);
    }
    if (partition->replica != nullptr) {
        esk_list_remove(&partition->replica->wait_link);
    }
    while ((link = esk_list_first(&partition->waiting)) != nullptr) {
        struct esk_submit *submit = ESK_CONTAINER(link, struct esk_submit, partition_link);
        leave_queue(submit);
        eski_submit_fail(submit, why);
    }
    eski_admission_wake(partition->shard); /* Others may have waited behind these submits. */
}

/* --- Admitting a submit whose turn it is --- */

/* Returns whether some node could not read the entry. This is no assertion, because the node that
 * asked for the entry may have learned of a raised level first. */
static bool is_above_level(const struct esk_log_shard *shard, const struct esk_submit *submit) {
    if (submit->kind != ESK_ENTRY_OFFSETS || submit->block->size < 2) {
        return false;
    }
    const struct esk_kind_rules *rules = &esk_offsets_kinds[submit->block->data[0]];
    const uint8_t version = submit->block->data[1];
    const uint8_t level = version < sizeof rules->levels ? rules->levels[version] : 0;
    return level > ESK_BASELINE_LEVEL && !esk_log_shard_has_level(shard, level);
}

/* Returns why the partition does not accept the submit, whatever room there is, or ESK_OK. */
static enum esk_err find_refusal(const struct esk_submit *submit) {
    const struct esk_partition *partition = submit->partition;
    if (esk_partition_awaits_gap(partition)) {
        return ESK_ERR_NOT_LEADER;
    }
    if (eski_is_leading(partition) && partition->settings.mirror_phase != ESK_MIRROR_NONE &&
        submit->kind != ESK_ENTRY_MIRRORED_BATCH && esk_partition_is_mirrored(partition)) {
        return eski_mirrored_refusal(partition);
    }
    if (!eski_is_leading(partition) || partition->shard->stopping ||
        (submit->sequences != nullptr && eski_sequences_are_stale(submit->sequences))) {
        return eski_leadership_refusal(partition);
    }
    return is_above_level(partition->shard, submit) ? ESK_ERR_UNAVAILABLE : ESK_OK;
}

/* Appends or fails the submit, or passes it on to its group's queue. Returns false if the shard has
 * no room for it, and then leaves it where it is. */
static bool try_to_admit(struct esk_submit *submit, bool is_first_in_group) {
    enum esk_err err = find_refusal(submit);
    if (err != ESK_OK) {
        leave_queue(submit);
        eski_submit_fail(submit, err);
        return true;
    }
    eski_downtime_prepare_write(submit->partition);
    if (!is_first_in_group && enter_group_queue(submit)) {
        return true;
    }
    /* This precedes the room, so that a full disk does not hide that a record was written. */
    if (submit->keyed != nullptr && !eski_keyed_batch_check(submit)) {
        leave_queue(submit);
        eski_keyed_batch_end(submit);
        return true;
    }
    err = eski_room_take(submit);
    if (err == ESK_ERR_AGAIN) {
        return false;
    }
    leave_queue(submit);
    if (err == ESK_OK) {
        eski_submit_now(submit);
    } else {
        eski_room_refuse(submit, err);
    }
    return true;
}

/* A group that already waits for the same thing keeps its place. */
static void await_in_shard(struct eski_replica *replica, bool lacks_room) {
    struct esk_log_shard *shard = replica->partition->shard;
    if (esk_list_empty(&replica->wait_link) || replica->lacks_room != lacks_room) {
        replica->lacks_room = lacks_room;
        esk_list_remove(&replica->wait_link);
        esk_list_append(lacks_room ? &shard->admission.groups : &shard->admission.proposers,
                        &replica->wait_link);
        begin_wait(shard);
    }
}

static void serve_group(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    for (struct esk_submit *submit; (submit = submit_at(esk_list_first(&replica->queue)));) {
        const enum eski_proposal_verdict verdict = eski_proposal_check(submit);
        if (verdict == ESKI_PROPOSAL_AWAITS_GROUP) {
            break;
        }
        if (verdict == ESKI_PROPOSAL_AWAITS_NODE || !try_to_admit(submit, true)) {
            await_in_shard(replica, verdict == ESKI_PROPOSAL_FITS);
            return;
        }
        esk_list_remove(&replica->wait_link);
    }
    esk_list_remove(&replica->wait_link);
}

/* Serves the list's groups in turn. Returns false if the first one must go on waiting. */
static bool serve_groups(struct esk_link *list) {
    for (struct esk_link *link; (link = esk_list_first(list)) != nullptr;) {
        struct esk_partition *partition =
            ESK_CONTAINER(link, struct eski_replica, wait_link)->partition;
        serve_group(partition);
        if (esk_list_first(list) == link) {
            return false;
        }
    }
    return true;
}

static void serve_waiting_groups(struct eski_write_admission *admission) {
    if (serve_groups(&admission->groups)) {
        (void)serve_groups(&admission->proposers);
    }
}

/* The waiting groups go first. A group with a long queue would otherwise take what each of its
 * commits frees, before the shard is woken. */
void eski_admission_serve_group(struct esk_partition *partition) {
    if (!esk_list_empty(&partition->replica->queue)) {
        serve_waiting_groups(&partition->shard->admission);
    }
    serve_group(partition);
}

/* Returns false if a submit lacks room. */
static bool serve_queues(struct esk_log_shard *shard) {
    struct eski_write_admission *admission = &shard->admission;
    struct esk_submit *submit;
    while ((submit = submit_at(esk_list_first(&admission->urgent))) != nullptr) {
        if (!try_to_admit(submit, false)) {
            return false;
        }
    }
    serve_waiting_groups(admission);
    while (esk_list_empty(&admission->groups) &&
           (submit = submit_at(eski_flow_queue_first(&admission->batches))) != nullptr &&
           !is_busy(shard, submit)) {
        const uint64_t flow = flow_of(submit), bytes = submit->block->size;
        if (!try_to_admit(submit, false)) {
            return false;
        }
        eski_flow_charge(&admission->batches, flow, bytes);
        admission->credit_bytes -= ESK_MIN(admission->credit_bytes, bytes);
    }
    return true;
}

void eski_admission_serve(struct esk_log_shard *shard) {
    if (has_waiters(shard)) {
        shard->admission.lacks_room = !serve_queues(shard);
    }
    if (shard->admission.waiting_count > 0 && is_nearly_full(shard)) {
        (void)eski_segment_writer_delay(shard);
    }
}

/* Returns true, and charges a batch to its flow, if the submit need not wait for its turn. */
static bool try_to_pass(struct esk_log_shard *shard, const struct esk_submit *submit) {
    struct eski_write_admission *admission = &shard->admission;
    if (is_urgent(submit)) {
        return esk_list_empty(&admission->urgent);
    }
    if (admission->waiting_count == 0 && esk_list_empty(&admission->groups) &&
        !is_busy(shard, submit)) {
        eski_flow_charge(&admission->batches, flow_of(submit), submit->block->size);
        return true;
    }
    bool passes = eski_flow_try_pass(&admission->batches, flow_of(submit), submit->block->size);
    esk_counter_add(&shard->metrics.throttled_batches, !passes);
    return passes;
}

void esk_partition_submit(struct esk_partition *partition, struct esk_submit *submit) {
    struct esk_log_shard *shard = partition->shard;
    eski_assert_in_loop(shard);
    ESK_ASSERT(esk_entry_has_batch(submit->kind) || partition->machine != nullptr);
    ESK_ASSERT((submit->kind == ESK_ENTRY_PRODUCER) == (submit->sequences != nullptr));
    submit->partition = partition;
    submit->refuse_deadline_ns = 0;
    esk_list_init(&submit->link);
    esk_list_init(&submit->partition_link);
    if (eski_is_leading(partition) && !shard->stopping && !try_to_pass(shard, submit)) {
        enter_shard_queue(submit);
    } else if (!try_to_admit(submit, false)) {
        shard->admission.lacks_room = true;
        enter_shard_queue(submit);
    }
}

/* --- Starting and stopping --- */

void eski_admission_init(struct esk_log_shard *shard, uint64_t allowance_bytes) {
    struct eski_write_admission *admission = &shard->admission;
    esk_list_init(&admission->urgent);
    eski_flow_queue_init(&admission->batches, allowance_bytes);
    esk_list_init(&admission->groups);
    esk_list_init(&admission->proposers);
    esk_list_init(&admission->state_writes);
    admission->waiter =
        (struct esk_waiter){.executor = &shard->loop->executor, .mail.run = on_wake};
    esk_list_init(&admission->waiter.link);
    admission->timer.run = on_watch;
}

void eski_admission_stop(struct esk_log_shard *shard) {
    eski_admission_serve(shard);
    esk_timer_stop(shard->loop, &shard->admission.timer);
    if (esk_waiters_remove(waiters_of(shard), &shard->admission.waiter)) {
        shard->admission.is_awaiting = false;
        eski_gate_leave(shard);
    }
}

void eski_admission_fini(struct esk_log_shard *shard) {
    (void)esk_waiters_remove(waiters_of(shard), &shard->admission.waiter);
    eski_flow_queue_fini(&shard->admission.batches);
    eski_state_writes_fini(shard);
}
