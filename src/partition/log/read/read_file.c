/* SPDX-License-Identifier: Apache-2.0 */
/* Reads from segment files. Data is copied from the page cache in the reader's loop, or by a helper
 * if it is not cached or the file is not open. The terms are defined in partition/read.h and
 * segment_read_private.h.
 *
 * A large read whose reader is another shard moves to that shard's loop, and the partition's loop
 * does not touch the read until it returns. A read that finds enough data completes in the reader's
 * loop, and only its segment read returns.
 *
 * The first file read of a small read copies and verifies little more than the batches of its
 * result. If that is not enough, as among aborted transactions, the next ones have the usual size.
 *
 * Each block is reserved before it is allocated (platform/read_memory.h). A read that waits for
 * memory holds neither a block nor a file, and then starts over.
 *
 * The offsets and CRC of every batch are verified before the batch is returned. A damaged batch is
 * reported for repair, and is read from another replica or from tiered storage. Without another
 * copy, the batches before the damage are served, and a read that starts at the damage fails with
 * ESK_ERR_CORRUPT naming the segment. */
#include "partition/log/read/segment_read_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "observe/limits.h"
#include "partition/log/name.h"
#include "partition/log/raft/raft.h"
#include "storage/segment/readahead.h"

/* How often a read that waits for a helper checks whether another node should serve it. */
#define HELPER_CHECK_NS (1000 * ESK_NS_PER_MS)
/* A read that begins at most this far before the end of the log's files is at the log end. */
#define LOG_END_BYTES (2 * ESKI_SEGMENT_READ_BYTES_MAX)

/* Keeps the file and index that the helper loaded, if the segment still exists. */
static void keep_opened(struct eski_segment_read *io) {
    struct esk_partition *partition = io->read->partition;
    if (eski_is_removed(partition)) {
        return;
    }
    struct eski_segment *segment = eski_segment_at(partition, io->base_offset);
    if (segment->base_offset != io->base_offset || segment->revision != io->revision) {
        return; /* Retention dropped the segment meanwhile, or compaction rewrote it. */
    }
    if (io->opened) {
        eski_segment_keep_file(partition->shard, segment, esk_segment_retain(io->file));
    }
    if (io->indexed && io->index.is_rebuilt) { /* The repair stores a new index file. */
        partition->shard->repairer->suspect(partition, io->base_offset);
    }
    if (io->indexed) {
        eski_segment_offer_index(partition, segment, &io->index, io->bytes_end);
    }
}

static bool is_gone(const struct eski_segment_read *io) {
    const struct esk_partition *partition = io->read->partition;
    if (eski_is_removed(partition)) {
        return true;
    }
    const struct eski_segment *segment = eski_segment_at(partition, io->base_offset);
    return segment->base_offset != io->base_offset || segment->revision != io->revision;
}

/* --- The memory of a read's blocks --- */

/* Reserves the block for the next file read. Returns false if it is refused. */
static bool reserve_block(struct eski_segment_read *io) {
    struct esk_read *read = io->read;
    uint64_t bytes = eski_segment_read_size(io);
    if (bytes > io->block_bytes_max) {
        if (!esk_reserve(&read->memory, io->pool, bytes - io->block_bytes_max,
                         read->part_count == 0 ? read->first_need : ESK_OPTIONAL)) {
            return false;
        }
        io->block_bytes_max = bytes;
    }
    return true;
}

/* Ends the use of the reserved bytes beyond kept_bytes. */
static void unreserve_block(struct eski_segment_read *io, uint64_t kept_bytes) {
    io->read->memory.used[io->pool] -= io->block_bytes_max - kept_bytes;
    io->block_bytes_max = 0;
}

static void on_memory(struct esk_mail *mail) {
    struct esk_read *read = ESK_CONTAINER(mail, struct esk_read, memory.mail);
    eski_read_later(&read->partition->shard->reads.queue, read);
}

/* Destroys `io`, whose block was refused. The read ends, or waits for memory and starts over. */
static void give_way(struct eski_segment_read *io) {
    struct esk_read *read = io->read;
    keep_opened(io);
    unreserve_block(io, 0);
    eski_segment_read_destroy(io);
    if (read->memory.wanted_bytes == 0 || read->never_waits) {
        eski_read_finish(read, ESK_OK);
    } else {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
        esk_reservation_wait(&read->memory, &read->partition->shard->loop->executor, on_memory);
    }
}

/* --- Taking the result of a file read --- */

static bool is_fetch(const struct esk_read *read) {
    return read->as_stored && read->is_for_consumer;
}

/* Adds the batches that were found to the read. */
static void add_to_read(struct eski_segment_read *io) {
    struct esk_read *read = io->read;
    uint32_t part_count = read->part_count;
    eski_read_add(read, io->block, io->from, io->to - io->from, io->records, io->content,
                  io->next_offset);
    bool is_kept = read->part_count > part_count; /* All batches may be aborted. */
    unreserve_block(io, is_kept ? io->block->capacity : 0);
    if (is_kept && is_fetch(read) &&
        read->content + (io->block->size - io->to) >= read->bytes_max) {
        read->content += io->block->size - io->to; /* A fetch has no room for the cut batch. */
    }
    if (is_kept && read->lists_origins) {
        const struct esk_read_origin origin = {io->block, esk_segment_retain(io->file),
                                               io->position};
        esk_buffer_append(&read->origins, &origin, sizeof origin);
    }
}

static void explain_failure(const struct eski_segment_read *io) {
    struct esk_read *read = io->read;
    const struct eski_partition_name name = eski_partition_name(io->shard, io->group_id);
    read->error = io->error;
    /* A missing file is damage. To a reader, ESK_ERR_NOT_FOUND means a deleted partition. */
    read->error.code = io->err == ESK_ERR_NOT_FOUND ? ESK_ERR_CORRUPT : io->err;
    esk_wrap(
        &read->error,
        "topic %s, partition %u: cannot read offset %llu in the segment of offsets %llu to %llu",
        name.topic, name.partition, (unsigned long long)read->next_offset,
        (unsigned long long)io->base_offset,
        (unsigned long long)eski_segment_at(read->partition, io->base_offset)->end_offset - 1);
}

/* Reports the damage. Returns true if the read continues with another copy of the batches. */
static bool recover_from_damage(struct esk_read *read) {
    const struct eski_repairer *repairer = read->partition->shard->repairer;
    if (!ESK_MUTATED(DAMAGE_NOT_REPORTED)) {
        repairer->suspect(read->partition, read->next_offset);
    }
    eski_read_release_idle(read);
    return !read->own_copy_only && !ESK_MUTATED(DAMAGE_FAILS_READ) &&
           repairer->read_other_copy(read);
}

/* Adds the result of `io` to its read, and destroys `io`. Returns true if the read continues. */
static bool take_result(struct eski_segment_read *io) {
    struct esk_read *read = io->read;
    enum esk_err err = io->err;
    bool gone = is_gone(io);
    keep_opened(io);
    if (err == ESK_OK && io->to == io->from) {
        read->next_offset = io->next_offset; /* Skip a gap that extends to the segment's end. */
    } else if (err == ESK_OK) {
        add_to_read(io);
    } else if (!gone) {
        explain_failure(io);
    }
    unreserve_block(io, 0);
    eski_segment_read_destroy(io);
    if (err != ESK_OK && !gone) {
        if (!eski_is_damage(err) || !recover_from_damage(read)) {
            eski_read_finish(read, read->error.code);
        }
        return false;
    }
    if (eski_is_removed(read->partition)) {
        eski_read_finish(read, ESK_ERR_NOT_FOUND);
        return false;
    }
    return true;
}

static bool is_better_served_elsewhere(const struct esk_read *read) {
    const struct esk_partition *partition = read->partition;
    return partition->shard->reads.is_impaired && !read->own_copy_only &&
           !eski_is_leading(partition) && eski_majority_lives(partition);
}

/* A call into a hung disk cannot be cancelled, so the read ends without it. */
static void check_helper(struct esk_timer *timer) {
    struct eski_segment_read *io = ESK_CONTAINER(timer, struct eski_segment_read, timer);
    struct esk_read *read = io->read;
    if (!is_better_served_elsewhere(read)) {
        esk_timer_start(io->shard->loop, timer, esk_loop_now_ns(io->shard->loop) + HELPER_CHECK_NS);
        return;
    }
    read->memory.used[io->pool] -= io->block_bytes_max;
    io->read = nullptr;
    eski_read_finish(read, esk_fail(&read->error, ESK_ERR_NOT_LEADER,
                                    "this node's disk does not respond; retry at the leader"));
}

static void to_helper(struct eski_segment_read *io);

static void io_done(struct eski_job *job) {
    struct eski_segment_read *io = ESK_CONTAINER(job, struct eski_segment_read, job);
    struct esk_read *read = io->read;
    esk_timer_stop(io->shard->loop, &io->timer);
    if (read == nullptr) {
        eski_segment_read_destroy(io);
    } else if (io->err == ESK_ERR_TOO_LARGE && io->needed_bytes > io->block_bytes_max) {
        to_helper(io);
    } else if (take_result(io)) {
        eski_read_later(&read->partition->shard->reads.queue, read);
    }
}

static void io_run(struct eski_job *job) {
    struct eski_segment_read *io = ESK_CONTAINER(job, struct eski_segment_read, job);
    io->err = eski_segment_read_blocking(io);
}

static void to_helper(struct eski_segment_read *io) {
    io->size = ESK_MAX(io->size, esk_readahead_read_bytes_min(io->storage));
    io->read->memory.wanted_bytes = 0; /* The loop that copied may have been refused already. */
    if (!reserve_block(io)) {
        give_way(io);
        return;
    }
    io->from = io->to = io->records = io->content = 0;
    if (io->partition->replica != nullptr) {
        struct esk_loop *loop = io->shard->loop;
        io->timer.run = check_helper;
        esk_timer_start(loop, &io->timer, esk_loop_now_ns(loop) + HELPER_CHECK_NS);
    }
    esk_counter_add(&io->shard->metrics.reads[ESK_READ_PATH_HELPER], 1);
    io->job = eski_partition_job(io->partition);
    eski_job_start(&io->job, io->shard->options.helpers, io_run, io_done);
}

/* Sets the size of the next file read to about as many bytes as the read still needs, but to at
 * least `least`. */
static void set_size(struct eski_segment_read *io, uint64_t least) {
    const struct esk_read *read = io->read;
    uint64_t size = read->bytes_max > read->content ? read->bytes_max - read->content : 0;
    uint64_t records = read->records_max > read->records ? read->records_max - read->records : 0;
    size = ESK_MIN(size, records * io->record_bytes);
    size = ESK_MIN(size, ESKI_SEGMENT_READ_BYTES_MAX);
    io->size = ESK_MAX(size, least);
}

/* A read that verifies headers must end where the checksums of an excerpt end. */
static void seek(struct eski_segment_read *io, const struct eski_segment *segment) {
    struct esk_index index = segment->index;
    if (!segment->index_ready && index.head_count > 0 && segment->excerpt_end != UINT64_MAX) {
        index.head_count = --index.count;
        io->bytes_end = index.entries[index.count].position;
        io->end_offset = segment->excerpt_end;
    }
    eski_segment_read_seek(io, &index);
}

/* Shortens the file read to the index entries that hold the wanted records. */
static void shorten(struct eski_segment_read *io, const struct esk_index *index) {
    const size_t after =
        esk_index_count_up_to(index, io->offset - io->base_offset + io->records_max - 1);
    const uint64_t end = after < index->count ? index->entries[after].position : io->bytes_end;
    const uint64_t needed =
        ESK_MIN(end - io->position, ESK_MIN(io->content_max, io->size) + ESK_INDEX_INTERVAL_BYTES);
    io->size = esk_readahead_small_read_bytes(io->file, io->position, needed, io->size);
}

static struct eski_segment_read *io_create(struct esk_read *read, struct eski_segment *segment) {
    struct eski_segment_read *io =
        eski_segment_read_create(read->partition, segment, read->next_offset);
    io->read = read;
    io->block_bytes_max = 0;
    io->flags = ESK_READ_ONCE;
    if (segment->file == nullptr) {
        io->file = nullptr;
    } else {
        io->file = esk_segment_retain(segment->file);
    }
    /* The first batch needs no index, but the first read of a stored segment verifies its file.
     * The fetch after this one can be expected only with the index. */
    bool needs_index = segment->stored || read->next_offset > segment->base_offset ||
                       (is_fetch(read) && segment->written > LOG_END_BYTES);
    io->load_index = !eski_segment_begin_read(segment, read->next_offset) && needs_index;
    io->record_bytes = segment->bytes / (segment->end_offset - segment->base_offset + 1) + 1;
    set_size(io, esk_readahead_read_bytes_min(io->storage));
    if (!is_fetch(read) && read->next_offset == read->offset) {
        io->records_max = read->records_max;
        io->content_max = read->bytes_max;
    }
    if (!io->load_index) {
        seek(io, segment);
    }
    if (!io->load_index && io->file != nullptr && io->records_max > 0 &&
        io->size <= ESKI_SEGMENT_READ_BYTES_MIN) {
        shorten(io, &segment->index);
    }
    read->is_backlog |= segment->end_offset < read->partition->flush.offset ||
                        segment->written - io->position > LOG_END_BYTES;
    io->pool = read->is_for_consumer ? esk_read_pool(read->is_backlog) : ESK_POOL_INTERNAL_READS;
    return io;
}

/* --- Copying from the page cache in an event loop --- */

static void count_away(const struct eski_segment_read *io) {
    esk_counter_add(&io->shard->metrics.reads[ESK_READ_PATH_OTHER_SHARD], io->err != ESK_ERR_AGAIN);
}

/* Ends a read that has completed in the reader's loop. */
static void reader_done(struct esk_mail *mail) {
    struct eski_segment_read *io = ESK_CONTAINER(mail, struct eski_segment_read, mail);
    struct esk_partition *partition = io->partition;
    struct esk_log_shard *shard = io->shard;
    count_away(io);
    partition->records_out += io->records;
    partition->bytes_out += io->to;
    eski_segment_read_destroy(io);
    eski_partition_release(partition);
    eski_gate_leave(shard);
}

static void reader_returned(struct esk_mail *mail) {
    struct eski_segment_read *io = ESK_CONTAINER(mail, struct eski_segment_read, mail);
    struct esk_read *read = io->read;
    struct esk_log_shard *shard = io->shard;
    read->away = false;
    count_away(io);
    if (io->err == ESK_ERR_AGAIN) {
        to_helper(io);
    } else if (take_result(io)) {
        eski_read_later(&read->partition->shard->reads.queue, read);
    }
    eski_gate_leave(shard);
}

/* Ends the copying, when `io` yields no more or the read needs no more. Returns true if the read
 * continues now. */
static bool copied(struct esk_read *read, struct eski_segment_read *io) {
    read->io = nullptr;
    if (!read->away) {
        if (io->err != ESK_ERR_AGAIN) {
            esk_counter_add(&io->shard->metrics.reads[ESK_READ_PATH_PAGE_CACHE], 1);
            return take_result(io);
        }
        to_helper(io);
        return false;
    }
    if (eski_read_satisfied(read)) {
        unreserve_block(io, 0);
        io->records = read->records;
        io->to = read->bytes;
        io->mail.run = reader_done;
        esk_aborted_fini(&read->aborted);
        read->done(read, ESK_OK); /* The callback may free the read. */
    } else {
        io->mail.run = reader_returned;
    }
    esk_post(&io->shard->loop->executor, &io->mail);
    return false;
}

bool eski_read_copy(struct esk_read *read) {
    struct esk_read_queue *queue = read->away ? read->reader : &read->partition->shard->reads.queue;
    struct eski_segment_read *io = read->io;
    while (queue->bytes == 0 || queue->bytes + io->size <= eski_read_bytes_per_iteration(read)) {
        uint64_t asked = io->size;
        io->err = reserve_block(io) ? eski_segment_read_bytes(io, io->flags | ESK_READ_NOWAIT)
                                    : ESK_ERR_AGAIN;
        if (io->err == ESK_ERR_TOO_LARGE) {
            continue; /* The next batch is larger than the index showed, so more is reserved. */
        }
        if (io->err != ESK_OK || io->to == io->from) {
            /* If a batch was only partly cached, the helper must not read that batch alone. */
            io->size = ESK_MAX(io->size, asked);
            return copied(read, io);
        }
        queue->bytes += io->to - io->from;
        add_to_read(io);
        if (!eski_segment_read_advance(io) || eski_read_is_complete(read)) {
            return copied(read, io);
        }
        /* If io->size changed, it is the size of a batch that was only partly read. */
        set_size(io, io->size == asked ? ESKI_SEGMENT_READ_BYTES_MIN : io->size);
    }
    eski_read_later(queue, read);
    return false;
}

static void copy_in_reader(struct esk_mail *mail) {
    struct eski_segment_read *io = ESK_CONTAINER(mail, struct eski_segment_read, mail);
    (void)eski_read_copy(io->read);
}

static void send_to_reader(struct esk_read *read) {
    read->away = true;
    eski_gate_enter(read->partition->shard);
    read->io->mail.run = copy_in_reader;
    esk_post(&read->reader->loop->executor, &read->io->mail);
}

bool eski_read_from_segment(struct esk_read *read) {
    struct esk_log_shard *shard = read->partition->shard;
    struct eski_segment *segment = eski_segment_at(read->partition, read->next_offset);
    struct eski_segment_read *io = io_create(read, segment);
    eski_batch_cache_note_miss(read->partition);
    if (io->file == nullptr || io->load_index) {
        to_helper(io);
        return false;
    }
    esk_list_remove(&segment->recent);
    esk_list_append(&shard->files.recent, &segment->recent);
    eski_segment_touch_index(shard, segment);
    read->io = io;
    if (read->reader == nullptr || read->reader == &shard->reads.queue ||
        io->size <= ESKI_SEGMENT_READ_BYTES_MIN) {
        return eski_read_copy(read);
    }
    send_to_reader(read);
    return false;
}
