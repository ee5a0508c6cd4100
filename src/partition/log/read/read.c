/* SPDX-License-Identifier: Apache-2.0 */
/* Reads whole batches from a partition: by reference from the memory tail or the batch cache, or
 * from segment files through read_file.c. A read at the log end waits in the partition's list of
 * reads. The terms are defined in partition/read.h. */
#include "partition/log/read/segment_read_private.h"

#include "base/time_units.h"
#include "model/record_batch.h"
#include "partition/log/raft/raft.h"
#include "partition/log/tier.h"
#include "partition/span.h"

#define STEPS_PER_ITERATION 16 /* The most segments that one read visits in a loop iteration. */

/* --- Reading from the memory tail or the batch cache --- */

static void read_memory(struct esk_read *read, const struct esk_tail *tail) {
    for (size_t i = esk_tail_find(tail, read->next_offset);
         i < tail->count && !eski_read_is_complete(read); i++) {
        const struct esk_tail_batch *batch = esk_tail_at(tail, i);
        uint64_t size = batch->block->size;
        uint64_t before = read->next_offset - batch->base_offset;
        uint64_t records = batch->record_count > before ? batch->record_count - before : 0;
        uint64_t content = eski_read_content(size, batch->record_count, records);
        eski_read_add(read, batch->block, 0, size, records, content, batch->end_offset);
    }
}

/* --- Running a read step by step, and waiting for records --- */

static void stop_waiting(struct esk_read *read) {
    if (read->waiting) {
        read->waiting = false;
        esk_list_remove(&read->link);
        esk_timer_stop(read->partition->shard->loop, &read->timer);
    }
}

static void wait_over(struct esk_timer *timer) {
    struct esk_read *read = ESK_CONTAINER(timer, struct esk_read, timer);
    stop_waiting(read);
    eski_read_finish(read, ESK_OK);
}

static void wait_for_records(struct esk_read *read) {
    struct esk_partition *partition = read->partition;
    struct esk_loop *loop = partition->shard->loop;
    eski_read_release_idle(read);
    read->waiting = true;
    esk_list_append(&partition->reads, &read->link);
    read->timer.run = wait_over;
    esk_timer_start(loop, &read->timer, read->deadline_ns);
}

/* Performs one step of the read. Returns true if another step can follow now. */
static bool step(struct esk_read *read) {
    struct esk_partition *partition = read->partition;
    if (eski_read_satisfied(read)) {
        eski_read_finish(read, ESK_OK);
        return false;
    }
    if (read->next_offset < partition->log_start) {
        read->next_offset = partition->log_start;
    }
    eski_read_update_bounds(read);
    if (read->next_offset >= read->high_watermark) {
        read->next_offset = read->high_watermark;
        /* A snapshot installation cannot begin while a read waits. */
        if (read->part_count == 0 && read->wait_ms > 0 && !partition->shard->no_waits &&
            partition->state != ESKI_PARTITION_INSTALLING) {
            read->offset = read->high_watermark; /* Wait for the next records that arrive. */
            wait_for_records(read);
        } else {
            eski_read_finish(read, ESK_OK);
        }
        return false;
    }
    const struct esk_tail *batches = eski_batches_in_memory(partition, read->next_offset);
    if (batches != nullptr) {
        enum esk_read_path path =
            batches == &partition->tail ? ESK_READ_PATH_TAIL : ESK_READ_PATH_BATCH_CACHE;
        esk_counter_add(&partition->shard->metrics.reads[path], 1);
        read_memory(read, batches);
        if (batches != &partition->tail) {
            return true; /* The tail continues after the cached batches. */
        }
        if (read->part_count == 0) {
            return true; /* All batches were filtered out. */
        }
        eski_read_finish(read, ESK_OK);
        return false;
    }
    return eski_is_remote(partition, read->next_offset) ? eski_read_remote(read)
                                                        : eski_read_from_segment(read);
}

/* Continues the read as far as the budget of this loop iteration allows. */
static void read_on(struct esk_read *read) {
    struct esk_read_queue *queue = &read->partition->shard->reads.queue;
    for (int i = 0; i < STEPS_PER_ITERATION && queue->bytes < eski_read_bytes_per_iteration(read);
         i++) {
        if (!step(read)) {
            return;
        }
    }
    eski_read_later(queue, read);
}

static void reads_go_on(struct esk_mail *mail) {
    struct esk_read_queue *queue = ESK_CONTAINER(mail, struct esk_read_queue, mail);
    struct esk_link *link;
    queue->posted = false;
    queue->bytes = queue->span_bytes = 0;
    while (!queue->posted && (link = esk_list_first(&queue->later))) {
        struct esk_read *read = ESK_CONTAINER(link, struct esk_read, link);
        esk_list_remove(link);
        if (read->io == nullptr && eski_is_removed(read->partition)) {
            eski_read_finish(read, ESK_ERR_NOT_FOUND);
        } else if (read->io == nullptr || eski_read_copy(read)) {
            read_on(read);
        }
    }
}

void esk_read_queue_init(struct esk_read_queue *queue, struct esk_loop *loop) {
    *queue = (struct esk_read_queue){.loop = loop, .mail.run = reads_go_on};
    esk_list_init(&queue->later);
}

struct esk_read_queue *esk_log_shard_read_queue(struct esk_log_shard *shard) {
    return &shard->reads.queue;
}

void esk_partition_read(struct esk_partition *partition, struct esk_read *read) {
    eski_assert_in_loop(partition->shard);
    read->partition = partition;
    read->parts = nullptr;
    read->part_count = read->part_capacity = 0;
    read->bytes = 0;
    read->records = read->content = 0;
    read->waiting = read->away = read->is_backlog = false;
    read->memory.memory = partition->shard->options.read_memory;
    read->memory.wanted_bytes = 0;
    read->io = nullptr;
    read->aborted = (struct esk_aborted){0};
    read->deadline_ns =
        esk_loop_now_ns(partition->shard->loop) + (uint64_t)read->wait_ms * ESK_NS_PER_MS;
    read->next_offset = read->offset;
    esk_list_init(&read->link);
    eski_partition_retain(partition);
    if (!eski_is_serving(partition) || partition->machine != nullptr ||
        esk_raft_group_is_lost(partition->group) || eski_awaits_snapshot(partition)) {
        eski_read_finish(read, ESK_ERR_UNAVAILABLE);
        return;
    }
    eski_batch_cache_note_read(partition);
    read_on(read);
}

void esk_partition_read_cancel(struct esk_read *read) {
    if (read->waiting) {
        eski_assert_in_loop(read->partition->shard);
        stop_waiting(read);
        eski_read_finish(read, ESK_OK);
    } else {
        read->wait_ms = 0;
    }
}

void eski_watches_notify(struct esk_partition *partition) {
    struct esk_link *link;
    while ((link = esk_list_first(&partition->watches)) != nullptr) {
        struct esk_watch *watch = ESK_CONTAINER(link, struct esk_watch, link);
        esk_list_remove(link);
        watch->changed(watch);
    }
}

void eski_reads_wake(struct esk_partition *partition) {
    eski_watches_notify(partition);
    struct esk_link *link = partition->reads.next;
    while (link != &partition->reads) {
        struct esk_read *read = ESK_CONTAINER(link, struct esk_read, link);
        link = link->next;
        if (read->next_offset < eski_read_end(read)) {
            stop_waiting(read);
            read_on(read);
        }
    }
}

void eski_reads_end(struct esk_partition *partition, enum esk_err err) {
    struct esk_link *link;
    eski_watches_notify(partition);
    while ((link = esk_list_first(&partition->reads)) != nullptr) {
        struct esk_read *read = ESK_CONTAINER(link, struct esk_read, link);
        stop_waiting(read);
        eski_read_finish(read, err);
    }
}
