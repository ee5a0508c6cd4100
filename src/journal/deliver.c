/* SPDX-License-Identifier: Apache-2.0 */
/* Handles completed writes and syncs. The written and durable positions advance strictly in the
 * order in which frames were built, even if writes complete out of order, and append callbacks run
 * in that order. In relaxed mode syncs run separately from writes, and a sync makes durable what
 * had been written when it began. */
#include "journal/journal_private.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "platform/disk_scheduler.h"

/* The most append callbacks in one eski_deliver; the rest run from a mail to the same loop. */
#define CALLBACKS_MAX 256

static void frames_advance(struct esk_journal *journal) {
    while (journal->commit.frame_count > 0 &&
           journal->commit.frames[journal->commit.frame_first].written) {
        struct eski_frame *frame = &journal->commit.frames[journal->commit.frame_first];
        journal->commit.frame_first = (journal->commit.frame_first + 1) % ESKI_FRAMES_MAX;
        journal->commit.frame_count--;
        if (journal->commit.written_sequence == journal->commit.durable_sequence) {
            journal->sync.unsynced_since_ns = esk_loop_now_ns(journal->options.loop);
        }
        ESK_ASSERT(frame->end_position >= journal->commit.written_position);
        journal->commit.written_sequence = frame->sequence;
        journal->commit.written_position = frame->end_position;
        journal->sync.records_written += frame->records;
        journal->sync.strict_written = journal->sync.strict_written || frame->strict;
        if (journal->mode != ESKI_MODE_RELAXED) {
            journal->commit.durable_sequence = journal->commit.written_sequence;
            journal->commit.durable_position = journal->commit.written_position;
        }
    }
}

static void write_done(struct esk_journal *journal, struct eski_write_slot *slot) {
    if (slot->stalled) {
        slot->stalled = false;
        journal->commit.stalled--;
    }
    slot->frame->written = true;
    esk_counter_add(&journal->options.metrics->written_bytes, slot->size);
    if (slot->frame != &journal->commit.frames[journal->commit.frame_first]) {
        ESK_REACHED(LATER_WRITE_FIRST);
        if (ESK_MUTATED(LATER_BEFORE_EARLIER)) {
            journal->commit.written_position = journal->commit.durable_position =
                slot->frame->end_position;
        }
    }
    slot->frame = nullptr;
    frames_advance(journal);
}

/* Handles a write that found the disk full. The frame stays in its slot and is later rewritten at
 * the same position, which is safe because neither it nor any later frame was acknowledged. */
static void write_stalled(struct esk_journal *journal, struct eski_write_slot *slot) {
    ESK_REACHED(JOURNAL_NO_SPACE);
    if (eski_journal_is_closing(journal)) {
        ESK_LOG(journal->options.log, ESK_LOG_WARN, "journal_no_space",
                "the disk has no room for the final writes of the shutdown",
                esk_field_text("error", slot->error.text));
        eski_journal_set_state(journal, ESKI_JOURNAL_CLOSING_FAILED);
        return;
    }
    journal->no_room_count++;
    eski_files_make_room(journal);
    if (slot->stalled) {
        return;
    }
    if (journal->commit.stalled++ == 0) {
        ESK_LOG(journal->options.log, ESK_LOG_WARN, "journal_no_space", slot->error.text,
                esk_field_u64("shard", journal->options.shard));
    }
    slot->stalled = true;
}

void eski_flushed(struct eski_write_slot *slot) {
    struct esk_journal *journal = slot->journal;
    ESK_ASSERT(slot->busy);
    slot->busy = false;
    if (slot->syncing || journal->mode != ESKI_MODE_RELAXED) {
        esk_counter_add(&journal->options.metrics->flushes, 1);
        esk_histogram_record(&journal->options.metrics->flush_duration_ns, slot->duration_ns);
    }
    if (slot->result == ESK_OK &&
        (slot->syncing ? journal->sync.is_awaited : journal->mode != ESKI_MODE_RELAXED)) {
        uint64_t bytes =
            slot->syncing ? journal->sync.position - journal->commit.durable_position : slot->size;
        esk_disk_report_flush(journal->options.scheduler, bytes, slot->duration_ns);
    }
    if (slot->syncing) {
        journal->sync.is_running = false;
    }
    journal->active_ns = esk_loop_now_ns(journal->options.loop);
    atomic_store_explicit(&journal->unfinished_since_ns,
                          --journal->commit.slots_busy > 0 ? journal->active_ns : 0,
                          memory_order_relaxed);
    if (eski_journal_has_failed(journal)) {
        eski_journal_advance(journal);
        return;
    }
    if (eski_is_resource_shortage(slot->result) && !slot->result_final) {
        write_stalled(journal, slot);
    } else if (slot->result != ESK_OK) {
        eski_journal_fail(journal, &slot->error);
    } else if (slot->syncing) {
        journal->commit.durable_sequence = journal->sync.sequence;
        journal->commit.durable_position = journal->sync.position;
    } else {
        write_done(journal, slot);
    }
    eski_deliver(journal);
    eski_journal_advance(journal);
}

/* --- Calling the `persisted` and `durable` callbacks of appends --- */

static void deliver_in_loop(struct esk_mail *mail) {
    struct esk_journal *journal = ESK_CONTAINER(mail, struct esk_journal, commit.deliver_mail);
    journal->commit.deliver_posted = false;
    eski_deliver(journal);
    eski_journal_advance(journal);
}

void eski_deliver(struct esk_journal *journal) {
    uint64_t written = journal->commit.written_position;
    uint64_t durable = journal->commit.durable_position;
    ESK_ASSERT(durable <= written);
    ESK_ASSERT(written <= journal->commit.built_position);
    ESK_ASSERT(journal->commit.built_position <= journal->commit.position);
    if (ESK_MUTATED(ANSWER_BEFORE_DURABLE)) {
        written = durable = journal->commit.built_position;
    }
    for (int i = 0; !eski_journal_has_failed(journal) && !esk_list_empty(&journal->commit.pending);
         i++) {
        struct esk_journal_append *first =
            ESK_CONTAINER(journal->commit.pending.next, struct esk_journal_append, link);
        struct esk_journal_append *next =
            journal->commit.unpersisted
                ? ESK_CONTAINER(journal->commit.unpersisted, struct esk_journal_append, link)
                : nullptr;
        bool notify_durable = first != next && first->position <= durable;
        bool tell_persisted = next && next->position <= (next->strict ? durable : written);
        if (!notify_durable && !tell_persisted) {
            return;
        }
        if (i == CALLBACKS_MAX) {
            if (!journal->commit.deliver_posted) {
                journal->commit.deliver_posted = true;
                journal->commit.deliver_mail.run = deliver_in_loop;
                esk_post(&journal->options.loop->executor, &journal->commit.deliver_mail);
            }
            return;
        }
        if (notify_durable) {
            esk_list_remove(&first->link);
            first->durable(first);
        } else {
            struct esk_link *behind = next->link.next;
            journal->commit.unpersisted = behind == &journal->commit.pending ? nullptr : behind;
            if (next->position > durable) {
                ESK_REACHED(RELAXED_FLUSH);
            }
            next->persisted(next);
        }
    }
}

/* --- Scheduling syncs in relaxed mode --- */

static struct eski_file *older_file(const struct esk_journal *journal) {
    struct esk_link *link = journal->rotation.current->link.previous;
    return link == &journal->rotation.files ? nullptr : ESK_CONTAINER(link, struct eski_file, link);
}

uint64_t eski_sync_due_ns(const struct esk_journal *journal) {
    if (journal->mode != ESKI_MODE_RELAXED || journal->sync.is_running ||
        journal->commit.written_sequence == journal->commit.durable_sequence) {
        return UINT64_MAX;
    }
    uint32_t every = journal->options.flush_every_records;
    const struct eski_file *older = older_file(journal);
    if (journal->sync.strict_written || eski_journal_is_closing(journal) ||
        (every > 0 && journal->sync.records_written >= every) ||
        (older && older->last_sequence > journal->commit.durable_sequence)) {
        return 0;
    }
    return journal->sync.unsynced_since_ns + journal->options.flush_interval_ms * ESK_NS_PER_MS;
}

void eski_sync_start(struct esk_journal *journal) {
    struct eski_write_slot *slot = eski_slot_free(journal);
    if (!slot || eski_journal_has_failed(journal) ||
        eski_sync_due_ns(journal) > esk_loop_now_ns(journal->options.loop)) {
        return;
    }
    struct eski_file *older = older_file(journal);
    size_t count = 0;
    slot->files[1] = nullptr;
    if (older && older->last_sequence > journal->commit.durable_sequence) {
        slot->files[count++] = older;
    }
    if (journal->rotation.current->last_sequence > journal->commit.durable_sequence) {
        slot->files[count++] = journal->rotation.current;
    }
    ESK_ASSERT(count > 0);
    slot->syncing = true;
    journal->sync.is_running = true;
    journal->sync.sequence = journal->commit.written_sequence;
    journal->sync.position = journal->commit.written_position;
    journal->sync.is_awaited = journal->sync.strict_written;
    journal->sync.strict_written = false;
    journal->sync.records_written = 0;
    journal->sync.unsynced_since_ns = esk_loop_now_ns(journal->options.loop);
    eski_slot_post(slot);
}
