/* SPDX-License-Identifier: Apache-2.0 */
/* The producer lock for produces with sequences (sequences.h).
 *
 * At most one produce holds a producer's lock on a partition. Only the holder validates and
 * submits, so the result of the validation still holds when the entry gets its index. The lock is
 * released at that point, before the entry is durable, and the next produce is validated against
 * the in-flight state. */
#include "partition/log/raft/raft.h"

#include "base/assert.h"
#include "base/mutation.h"

static void taken_run(struct esk_mail *mail) {
    struct esk_sequences *sequences = ESK_CONTAINER(mail, struct esk_sequences, mail);
    struct esk_partition *partition = sequences->partition;
    enum esk_err err = sequences->err;
    if (err == ESK_OK && (eski_is_removed(partition) || eski_sequences_are_stale(sequences))) {
        err = eski_is_removed(partition) ? ESK_ERR_NOT_FOUND : eski_leadership_refusal(partition);
        esk_sequences_unlock(sequences);
    }
    sequences->taken(sequences, err);
}

static void notify(struct esk_sequences *sequences, enum esk_err err) {
    sequences->err = err;
    sequences->mail.run = taken_run;
    esk_post(&sequences->partition->shard->loop->executor, &sequences->mail);
}

bool esk_sequences_lock(struct esk_partition *partition, struct esk_sequences *sequences) {
    eski_assert_in_loop(partition->shard);
    sequences->partition = partition;
    sequences->resignations = partition->producers.resignations;
    if (partition->replica != nullptr && !eski_is_leading(partition)) {
        notify(sequences, eski_leadership_refusal(partition));
        return false;
    }
    struct eski_producer *producer =
        eski_producer_obtain(&partition->producers, sequences->producer_id);
    sequences->producer = producer;
    eski_partition_retain(partition);
    if (producer->holder == nullptr) {
        producer->holder = sequences;
        return true;
    }
    ESK_REACHED(SEQUENCES_IN_LINE);
    partition->queued++;
    esk_list_append(&producer->queue, &sequences->link);
    return false;
}

void esk_sequences_unlock(struct esk_sequences *sequences) {
    struct eski_producer *producer = sequences->producer;
    ESK_ASSERT(producer->holder == sequences);
    struct esk_link *link = esk_list_first(&producer->queue);
    producer->holder = nullptr;
    if (link != nullptr) {
        producer->holder = ESK_CONTAINER(link, struct esk_sequences, link);
        esk_list_remove(link);
        sequences->partition->queued--;
        notify(producer->holder, ESK_OK);
    }
    eski_producer_release(producer);
    eski_partition_release(sequences->partition);
}

bool esk_sequences_are_void(const struct esk_sequences *sequences) {
    return eski_is_removed(sequences->partition);
}

void eski_sequences_submitted(struct esk_sequences *sequences, uint64_t base_offset) {
    eski_producer_accept(sequences->producer, sequences->first, sequences->new_count, base_offset);
    sequences->producer->low = sequences->low;
    esk_sequences_unlock(sequences);
}

/* --- Making duplicates wait for their in-flight originals --- */

void esk_sequences_await(struct esk_sequences *sequences, struct esk_submit *submit) {
    struct esk_partition *partition = sequences->partition;
    submit->partition = partition;
    submit->sequences = sequences;
    submit->base_offset = 0;
    if (eski_is_removed(partition)) {
        eski_submit_end(submit, ESK_ERR_NOT_FOUND);
    } else if (eski_sequences_are_stale(sequences)) {
        eski_submit_end(submit, eski_leadership_refusal(partition));
    } else if (sequences->producer->applied_next >= sequences->awaited) {
        eski_submit_end(submit, ESK_OK);
    } else {
        ESK_REACHED(RETRY_AWAITED);
        eski_partition_retain(partition);
        esk_list_append(&partition->awaits, &submit->link);
    }
}

static bool is_original_applied(const struct esk_submit *submit) {
    const struct esk_sequences *sequences = submit->sequences;
    return sequences == nullptr ? submit->base_offset < submit->partition->next_offset
                                : sequences->producer->applied_next >= sequences->awaited;
}

void eski_await_original(struct esk_submit *submit) {
    if (is_original_applied(submit) || ESK_MUTATED(REPEAT_BEFORE_DURABLE)) {
        eski_submit_end(submit, ESK_OK);
        return;
    }
    ESK_REACHED(REPEAT_AWAITED);
    eski_partition_retain(submit->partition);
    esk_list_append(&submit->partition->awaits, &submit->link);
}

void eski_awaits_wake(struct esk_partition *partition) {
    struct esk_link *next;
    for (struct esk_link *link = partition->awaits.next; link != &partition->awaits; link = next) {
        struct esk_submit *submit = ESK_CONTAINER(link, struct esk_submit, link);
        next = link->next;
        if (is_original_applied(submit)) {
            esk_list_remove(link);
            eski_submit_end(submit, ESK_OK);
            eski_partition_release(partition);
        }
    }
}

void eski_awaits_end(struct esk_partition *partition, enum esk_err err) {
    struct esk_link *link;
    while ((link = esk_list_first(&partition->awaits)) != nullptr) {
        esk_list_remove(link);
        eski_submit_end(ESK_CONTAINER(link, struct esk_submit, link), err);
        eski_partition_release(partition);
    }
}

void eski_sequences_end(struct esk_partition *partition) {
    struct esk_link *link;
    struct esk_link *next;
    eski_awaits_end(partition, ESK_ERR_NOT_FOUND);
    for (link = partition->producers.list.next;
         partition->queued > 0 && link != &partition->producers.list; link = next) {
        struct eski_producer *producer = ESK_CONTAINER(link, struct eski_producer, link);
        struct esk_link *waiting;
        next = link->next;
        while ((waiting = esk_list_first(&producer->queue)) != nullptr) {
            struct esk_sequences *sequences = ESK_CONTAINER(waiting, struct esk_sequences, link);
            esk_list_remove(waiting);
            partition->queued--;
            notify(sequences, ESK_ERR_NOT_FOUND);
            eski_partition_release(partition); /* The caller still holds a reference. */
        }
    }
}

/* --- Listing and forgetting a shard's producers --- */

size_t esk_log_shard_producer_views(const struct esk_log_shard *shard, uint64_t producer_id,
                                    size_t from, struct esk_producer_view *views, size_t most) {
    eski_assert_in_loop(shard);
    return eski_producer_views(&shard->producers, producer_id, from, views, most);
}

bool esk_log_shard_forget_producer(struct esk_log_shard *shard, uint64_t producer_id,
                                   size_t *budget) {
    eski_assert_in_loop(shard);
    return eski_producer_forget(&shard->producers, producer_id, budget);
}

void esk_log_shard_forget_unknown_producers(struct esk_log_shard *shard,
                                            bool (*keeps)(void *context, uint64_t producer_id),
                                            void *context) {
    eski_producers_forget_unknown(&shard->producers, keeps, context);
}

void esk_partition_producer_states(const struct esk_partition *partition, size_t most,
                                   struct esk_buffer *views) {
    eski_assert_in_loop(partition->shard);
    const struct esk_link *head = &partition->producers.states;
    for (struct esk_link *link = head->previous; link != head && most-- > 0;
         link = link->previous) {
        eski_producer_state_view(ESK_CONTAINER(link, struct eski_producer_state, in_partition),
                                 views);
    }
}

void esk_log_shard_producer_states(const struct esk_log_shard *shard, size_t most,
                                   struct esk_buffer *views) {
    eski_assert_in_loop(shard);
    for (size_t list = 0; list < ESKI_STATE_LISTS; list++) {
        const struct esk_link *head = &shard->producers.states[list];
        for (struct esk_link *link = head->previous; link != head && most > 0;
             link = link->previous, most--) {
            eski_producer_state_view(ESK_CONTAINER(link, struct eski_producer_state, in_shard),
                                     views);
        }
    }
}

struct esk_limit_usage esk_log_shard_producer_usage(const struct esk_log_shard *shard) {
    eski_shard_expire_keys(shard, 0);
    return (struct esk_limit_usage){shard->producers.bytes, shard->producers.bytes_max};
}

struct esk_limit_usage esk_log_shard_producer_state_usage(struct esk_log_shard *shard) {
    eski_assert_in_loop(shard);
    return eski_producer_state_usage(&shard->producers);
}
